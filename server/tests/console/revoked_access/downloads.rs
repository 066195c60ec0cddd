//! A download ends with the token that started it.

use quorate_driver_api::{Applied, SnapshotTarget};
use quorate_model::{AccessRole, audit::EntryKind};
use quorate_simulated::{DriverHooks, SimulatedCluster};
use quorate_test_base::wait;
use quorate_test_console::console::{Running, json as body_of};
use serde_json::json;

use super::{call, entries, make_token};

/// More than the system buffers for a client that does not read.
const LARGE: usize = 32 * 1024 * 1024;

fn enlarge_snapshot(target: &SnapshotTarget, applied: &mut Applied) {
    if let Applied::Accepted(receipt) = applied
        && let Some(snapshot) = &mut receipt.snapshot
    {
        std::fs::write(&target.file, vec![7_u8; LARGE]).unwrap();
        snapshot.bytes = u64::try_from(LARGE).ok();
        snapshot.sha256 = Some(
            quorate_object_storage::Digest::of_file(&target.file)
                .unwrap()
                .sha256,
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn download_ends_when_its_token_is_revoked() {
    let console = Running::with(|settings| {
        settings.clusters[0].driver = SimulatedCluster::healthy(3, 1).driver_with(DriverHooks {
            after_apply: Box::new(enlarge_snapshot),
            ..DriverHooks::default()
        });
    })
    .await;
    let admin = console.session(AccessRole::Admin).await;
    let token = make_token(&console, &admin, "backup", "admin").await;
    let snapshot = json!({ "cluster": "sim", "action": { "action": "snapshot" } });
    let preview = body_of(call(&console, &admin, "preview", &snapshot).await).await;
    let change_body = json!({ "change": {
        "cluster": "sim", "action": { "action": "snapshot" }, "reason": "backup",
        "fingerprint": preview["fingerprint"], "ticket": null, "key": "once",
    } });
    let change = body_of(call(&console, &admin, "submit", &change_body).await).await;
    let path = format!(
        "/api/v1/snapshots/{}/content",
        change["id"].as_str().unwrap()
    );
    let mut taken = None;
    wait::until("the snapshot is here", wait::DEFAULT, async || {
        let answer = console.get(&path).bearer_auth(&token).send().await.unwrap();
        let is_available = answer.status() == 200;
        taken = is_available.then_some(answer);
        is_available
    })
    .await;
    let mut taken = taken.unwrap();
    let mut bytes = taken.chunk().await.unwrap().unwrap().len();

    let revoked = call(&console, &admin, "token-revoke", &json!({ "id": "backup" })).await;
    assert_eq!(revoked.status(), 200);
    wait::until("the refusal is on record", wait::DEFAULT, async || {
        let entries = entries(&console.control, "snapshot_downloaded").await;
        entries.iter().any(|entry| entry.kind == EntryKind::Refusal)
    })
    .await;
    let broken = loop {
        match taken.chunk().await {
            Ok(Some(chunk)) => bytes += chunk.len(),
            Ok(None) => break false,
            Err(_) => break true,
        }
    };
    assert!(broken && bytes < LARGE, "{bytes} bytes were sent");
}
