//! Backups at random moments, while changes, sign-ins and tokens are written. Each is restored and used.

use std::{cell::Cell, ffi::OsStr, path::Path, time::Duration};

use quorate_control::{Doubt, everywhere};
use quorate_model::AccessRole;
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;
use quorate_test_console::console::{ConsoleParts, Running};
use quorate_test_support::seed;
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use tokio::{process::Command, time::sleep};

use crate::audit_log_replaced::{acknowledge_on_server, assert_suspended, change};

/// Leaves a machine with two cores some time for the backup.
const PAUSE: Duration = Duration::from_millis(5);

/// The last argument is `path`.
async fn quorate(arguments: &[&str], path: impl AsRef<OsStr>) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = command.args(arguments).arg(path).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// How much of each kind of work has succeeded.
#[derive(Default)]
struct Load {
    changes: Cell<u64>,
    sign_ins: Cell<u64>,
    tokens: Cell<u64>,
    is_over: Cell<bool>,
}

impl Load {
    async fn repeat(&self, count: &Cell<u64>, work: impl AsyncFn(u64) -> bool) {
        while !self.is_over.get() {
            let has_succeeded = work(count.get()).await;
            count.set(count.get() + u64::from(has_succeeded));
            sleep(PAUSE).await;
        }
    }

    async fn run(&self, console: &Running, token: &str) {
        let accounts = &console.control.accounts;
        let machine = console.control.access.command_line_operator();
        let changing = self.repeat(&self.changes, async |_: u64| {
            change(console, token).await.0 == 202
        });
        let signing_in = self.repeat(&self.sign_ins, async |number: u64| {
            let link = console
                .account(&format!("user-{number}"), AccessRole::Viewer)
                .await;
            assert_eq!(console.enter(&link).await.status(), 303);
            true
        });
        let creating = self.repeat(&self.tokens, async |number: u64| {
            let name = format!("token-{number}");
            let grants = everywhere(&[AccessRole::Viewer]);
            let life = Duration::from_secs(3_600);
            accounts
                .create_token(&machine, &name, grants, life)
                .await
                .unwrap();
            accounts.revoke_token(&machine, &name).await.unwrap();
            true
        });
        tokio::join!(changing, signing_in, creating);
    }
}

/// `accounts` is the number of those that existed when the backup began.
async fn restore_and_use(file: &Path, accounts: u64, token: &str) {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let printed = quorate(
        &["restore", file.to_str().unwrap(), "--no-key", "--data"],
        &data,
    )
    .await;
    assert!(printed.contains("complete, in order"), "{printed}");
    let console = Running::on(
        ConsoleParts {
            data: folder,
            cluster: SimulatedCluster::healthy(3, 1),
        },
        |_| {},
    )
    .await;
    assert_suspended(&console, token).await;
    let (control, machine) = (
        &console.control,
        console.control.access.command_line_operator(),
    );
    let found = control
        .audit_administration
        .suspicion(&machine, Doubt::Log)
        .await;
    let found = found.unwrap().unwrap();
    // Further issues, such as a log that is older than the store, follow a semicolon.
    assert!(
        found.starts_with("the backup of") && !found.contains(';'),
        "{found}"
    );
    acknowledge_on_server(&console, &["--reason", "a test"]);
    let restored = control.accounts.list(&machine).await.unwrap();
    assert!(u64::try_from(restored.len()).unwrap() >= accounts);
    let read = console.get("/api/v1/clusters").bearer_auth(token).send();
    assert_eq!(read.await.unwrap().status(), 200);
    let verified = quorate(&["audit", "verify"], &data).await;
    assert!(verified.contains("complete, in order"), "{verified}");
    console.stop().await;
}

async fn back_up_under_load(backups: u32) {
    let mut random = StdRng::seed_from_u64(seed());
    let console = Running::start().await;
    let folder = tempfile::tempdir().unwrap();
    let token = console.token(AccessRole::Admin).await;
    let load = Load::default();
    let data = console.data.path().join("data");
    let backing_up = async {
        let counts = [&load.changes, &load.sign_ins, &load.tokens];
        wait::until("all kinds of load run", wait::DEFAULT, async || {
            counts.iter().all(|count| count.get() > 0)
        })
        .await;
        let mut taken = Vec::new();
        for number in 0..backups {
            sleep(Duration::from_millis(random.random_range(0..500))).await;
            let file = folder.path().join(number.to_string());
            let accounts = load.sign_ins.get();
            quorate(
                &["backup", "--out", file.to_str().unwrap(), "--data"],
                &data,
            )
            .await;
            taken.push((file, accounts));
        }
        load.is_over.set(true);
        taken
    };
    let (taken, ()) = tokio::join!(backing_up, load.run(&console, &token));
    console.stop().await;
    for (file, accounts) in taken {
        restore_and_use(&file, accounts, &token).await;
    }
}

mod full {
    #[tokio::test(flavor = "multi_thread")]
    async fn backups_under_load_restore_and_verify() {
        super::back_up_under_load(5).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_backups_under_load_restore_and_verify() {
    back_up_under_load(50).await;
}
