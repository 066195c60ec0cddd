//! Two instances on one PostgreSQL: the active one fails, the database fails, and the database is put back.
//! Changes are counted by the cluster that receives them.

mod api;
mod database;
mod nginx;
mod pair;
mod relay;
mod rounds;
mod standby;
mod work;

use std::time::Duration;

/// In seconds. Generous, for slow and busy machines.
const TIMEOUT: u64 = 120;
const SIMULATED: &str = "[[clusters]]\nname = \"blue\"\nkind = \"simulated\"\n";

async fn sleep_ms(milliseconds: u64) {
    tokio::time::sleep(Duration::from_millis(milliseconds)).await;
}

mod defaults {
    use super::{SIMULATED, pair::Pair};

    /// What a standby logs before it waits for the last requests of a failed instance.
    const WAITING: &str = "taking over as soon as";

    #[tokio::test(flavor = "multi_thread")]
    async fn session_survives_handover_and_kill() {
        let mut pair = Pair::start(SIMULATED).await;
        let session = pair.sign_in(0, &pair.api(0), "operator-1").await;

        pair.instances[0].process.stop().await;
        pair.wait_until_ready(1).await;
        assert!(!pair.instances[1].process.log().contains(WAITING));
        assert_eq!(pair.api(1).open_page(&session).await, 200);

        pair.instances[0].start();
        pair.wait_until_standby(0).await;
        pair.instances[1].process.kill();
        pair.wait_until_ready(0).await;
        assert!(pair.instances[0].process.log().contains(WAITING));
        assert_eq!(pair.api(0).open_page(&session).await, 200);
    }
}
