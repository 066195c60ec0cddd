//! A recovery while a voter is in maintenance.

use quorate_test_console::console;
use serde_json::{Value, json};

use crate::{
    plans::{
        machines::{Etcd, Machines as _},
        site::Site,
    },
    recovery::follow::recovery,
};

#[tokio::test(flavor = "multi_thread")]
async fn request_and_approval_of_a_recovery_end_no_maintenance() {
    let machines = Etcd::with_shape(Etcd::shape()).await;
    let mut site = Site::start_with(
        machines,
        "[[approvals]]\nactions = [\"recover\"]\nclusters = [\"real\"]\n",
    )
    .await;
    let approver = site.program.create_token("approver", "approver").await;
    let address = site.program.address.clone();
    let vote = async |plan: &Value, verb: &str| {
        let url = format!(
            "{address}/api/v1/plans/{}/{verb}",
            plan["id"].as_str().unwrap()
        );
        let request = console::client().post(url).bearer_auth(&approver);
        console::json(
            request
                .json(&json!({ "reason": "x" }))
                .send()
                .await
                .unwrap(),
        )
        .await
    };
    let (code, output) = site
        .program
        .ctl(&["snapshot", "real", "--reason", "x", "--yes", "--wait"])
        .await;
    assert_eq!(code, 0, "{output}");
    let goal = recovery(json!({ "from_snapshot": "latest" }));
    let mut state = site.state().await;
    state.voters.retain(|name| *name != state.leader);
    let stop =
        |at: usize| json!({ "cluster": "real", "members": [state.voters[at]], "reason": "x" });

    // Nobody has approved the end of a maintenance that is newer than the request.
    let plan = site.submit(goal.clone()).await;
    let maintenance = site.post("/maintenance", &stop(0), 201).await;
    let id = maintenance["id"].as_str().unwrap();
    assert_eq!(vote(&plan, "approve").await["code"], "cluster-moved");

    let plan = site.submit(goal.clone()).await;
    assert!(plan["checks"].to_string().contains(id), "{plan:#}");
    site.post("/maintenance", &stop(1), 422).await;
    assert_eq!(vote(&plan, "deny").await["state"], "denied");
    site.post("/maintenance", &stop(1), 422).await;

    // The one stop that was granted leaves a cluster that takes writes.
    let plan = site.submit(goal).await;
    site.hooks.machines.kill(&state.voters[0]);
    site.client.write(3).await;
    let path = format!("/maintenance/{id}");
    assert_eq!(site.get(&path).await["state"], "active");
    assert_eq!(vote(&plan, "approve").await["state"], "running");
    assert_eq!(site.get(&path).await["state"], "active");
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_ends_only_when_the_cluster_is_recovered() {
    let mut admin = super::start(Etcd::shape()).await;
    let source = json!({ "from_snapshot": admin.write_past_snapshot().await });
    let mut state = admin.site.state().await;
    state.voters.retain(|name| *name != state.leader);
    let stop =
        |at: usize| json!({ "cluster": "real", "members": [state.voters[at]], "reason": "x" });
    let maintenance = admin.site.post("/maintenance", &stop(0), 201).await;
    let path = format!("/maintenance/{}", maintenance["id"].as_str().unwrap());

    admin.submit(recovery(source.clone())).await;
    admin.follow_to("check").await;
    admin.cancel().await;
    assert_eq!(admin.site.get(&path).await["state"], "active");
    admin.site.post("/maintenance", &stop(1), 422).await;

    admin.recover(source).await;
    assert_eq!(admin.site.get(&path).await["state"], "ended");
}
