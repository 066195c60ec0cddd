//! `cargo xtask bench change`: how long a change and a grant take on a healthy cluster. To compare with another
//! version, name its program in `QUORATE_TEST_PROGRAM`.

use std::time::{Duration, Instant};

use quorate_model::Kind;
use quorate_test_base::wait;
use serde_json::json;

use super::servers::{Real, end_stop, followers, healthy, read, request_stop, submit};

/// Five changes of the leader would raise an issue.
const ROUNDS: usize = 3;
/// OpenBao's former leader sleeps for 10 s.
const BETWEEN_ROUNDS: Duration = Duration::from_secs(12);

fn summary(mut times: Vec<Duration>) -> String {
    times.sort();
    let (least, median, most) = (times[0], times[ROUNDS / 2], times[ROUNDS - 1]);
    format!("{median:.2?} ({least:.2?} to {most:.2?})")
}

async fn measure(kind: Kind) {
    let cluster = Real::start(kind, 3).await;
    let program = cluster.serve("").await;
    let (mut grants, mut transfers) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        tokio::time::sleep(BETWEEN_ROUNDS).await;
        let view = healthy(&program).await;
        assert_eq!(view["issues"], json!([]));
        let began = Instant::now();
        let granted = request_stop(&program, &followers(&view)[0], json!({})).await;
        grants.push(began.elapsed());
        end_stop(&program, &granted.unwrap()).await;
        // Otherwise the transfer would find the lock still taken.
        tokio::time::sleep(Duration::from_secs(2)).await;

        let began = Instant::now();
        let id = submit(&program, json!({ "action": "transfer" }), &view).await;
        let path = format!("/changes/{}", id.unwrap());
        wait::until("it succeeds", wait::seconds(60).every_ms(20), async || {
            read(&program, &path).await["state"] == "succeeded"
        })
        .await;
        transfers.push(began.elapsed());
    }
    let (grants, transfers) = (summary(grants), summary(transfers));
    eprintln!("{kind:?}: grant of a stop {grants}, transfer {transfers}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_time_of_a_change() {
    tokio::join!(measure(Kind::Etcd), measure(Kind::Openbao));
}
