//! Quorate gets SIGKILL at each step of a recovery, and continues at that step.

use quorate_test_base::wait;
use quorate_test_support::openbao::Seal;
use serde_json::{Value, json};

use super::{
    follow::{Administrator, Backups, is_open, name_of, recovery},
    openbao::start,
};
use crate::plans::{machines::Openbao, site::current};

fn position(plan: &Value) -> Option<usize> {
    current(plan).map(|(at, _)| at)
}

/// Kills Quorate once at each step that lasts until the next read. Returns the names of these steps.
async fn kill_at_each_step(admin: &mut Administrator<Openbao>) -> Vec<String> {
    let mut killed_at = Vec::new();
    let mut last = None;
    loop {
        // A manual step has begun when the plan waits.
        let has_begun = |plan: &Value| {
            current(plan).is_some_and(|(at, step)| {
                Some(at) != last && (step["command"].is_null() || plan["state"] == "waiting")
            })
        };
        admin.follow_until(has_begun).await;
        if admin.plan["state"] == "paused" {
            // The result of an interrupted restore is unknown, and a person decides to repeat it.
            assert_eq!(name_of(admin.step()), "restore");
            assert_eq!(admin.restores().len(), 1, "it was sent again by itself");
            let resume = format!("/plans/{}/resume", admin.plan["id"].as_str().unwrap());
            admin.site.post(&resume, &json!({}), 200).await;
            continue;
        }
        if !is_open(&admin.plan) {
            return killed_at;
        }
        let before = admin.plan.clone();
        let name = name_of(admin.step()).to_owned();
        if name == "restore" {
            let has_arrived = async || (!admin.restores().is_empty()).then_some(());
            wait::for_some("the leader has the request", 60, has_arrived).await;
        }
        admin.kill_console().await;
        admin.read().await;
        last = position(&before);
        let done = |plan: &Value| plan["steps"].as_array().unwrap()[..last.unwrap()].to_vec();
        assert_eq!(done(&admin.plan), done(&before), "at {name}");
        if before["state"] == "waiting" {
            assert_eq!(position(&admin.plan), last, "at {name}");
        }
        killed_at.push(name);
    }
}

async fn recover_despite_kills(admin: &mut Administrator<Openbao>, options: Value, steps: &[&str]) {
    admin.submit(recovery(options)).await;
    let killed_at = kill_at_each_step(admin).await;
    eprintln!("killed at {killed_at:?}");
    admin.follow_to_end("succeeded").await;
    for step in steps {
        assert!(
            killed_at.iter().any(|killed| killed == step),
            "not at {step}"
        );
    }
    admin.check_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_from_a_survivor_continues_after_each_kill() {
    let mut admin = start(Seal::Shamir, Backups::Plain).await;
    admin.lose_majority().await;
    // The other steps may end between two reads.
    let steps = ["retire", "stop", "rewrite", "unseal"];
    recover_despite_kills(&mut admin, json!({}), &steps).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_continues_after_each_kill_and_only_a_person_repeats_it() {
    let mut admin = start(Seal::Static, Backups::Plain).await;
    let options = json!({ "from_snapshot": admin.write_past_snapshot().await });
    recover_despite_kills(&mut admin, options, &["restore"]).await;
    assert_eq!(admin.restores().len(), 2);
}
