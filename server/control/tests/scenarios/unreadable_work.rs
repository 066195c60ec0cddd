//! Rows that held something back are damaged while Quorate is stopped.

use quorate_control::{ControlError, Settings};
use quorate_model::{AccessRole, IssueCode, PlanState, PolicyState};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::{stored::Part, wait};

use crate::{
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, demote, person, settings},
    maintenance::{blocked, grant, host_request, request},
    plans::{self, NEW_NODE, replace, sent, submit, wait_for_state},
    policies::{set_automatic, status},
};

async fn damaged(fixture: Fixture, statement: &str, configure: impl Fn(&mut Settings)) -> Fixture {
    let (directory, cluster) = fixture.stop().await;
    Part::Store.execute(directory.path(), statement).await;
    let fixture = Fixture::again_with(directory, cluster, configure).await;
    fixture.settled().await;
    fixture
}

/// The clusters of the audit entries with this action.
async fn recorded(fixture: &Fixture, action: &str) -> Vec<String> {
    let mut clusters: Vec<_> = fixture
        .entries()
        .await
        .into_iter()
        .filter(|entry| entry.action == action)
        .map(|entry| entry.cluster.unwrap().0)
        .collect();
    clusters.sort();
    clusters
}

#[tokio::test]
async fn block_lasts_until_an_administrator_confirms() {
    for damage in [
        r#"document = replace(document, '"active"', '"resting"')"#,
        "document = substr(document, 1, 40)",
        "requester = '7'",
    ] {
        let fixture = Fixture::small().await;
        grant(&fixture, &request("n2")).await;
        let fixture = damaged(fixture, &format!("UPDATE maintenance SET {damage}"), |_| {}).await;
        let (directory, cluster) = fixture.stop().await;
        let fixture = Fixture::again(directory, cluster).await;
        let refusal = blocked(&fixture, &request("n3")).await;
        assert!(
            refusal.clusters[0].text.contains("cannot read"),
            "{refusal:?}"
        );
        let change = fixture.ask(&fixture.ada, &demote("n3")).await;
        assert!(
            matches!(change, Err(ControlError::Refused { .. })),
            "{change:?}"
        );
        assert_eq!(recorded(&fixture, "work_unreadable").await, [CLUSTER]);

        let blocks = &fixture.control.blocks;
        let olga = person("olga", AccessRole::Operator);
        blocks
            .unblock(&fixture.ada, CLUSTER, "n2 is back")
            .await
            .unwrap();
        assert_eq!(recorded(&fixture, "cluster_unblocked").await, [CLUSTER]);
        let refused = blocks.unblock(&olga, CLUSTER, "").await;
        assert!(matches!(refused, Err(ControlError::NotAllowed { .. })));
        let (directory, cluster) = fixture.stop().await;
        let fixture = Fixture::again(directory, cluster).await;
        fixture.settled().await;
        grant(&fixture, &request("n3")).await;
    }
}

#[tokio::test]
async fn maintenance_of_a_host_blocks_exactly_its_clusters() {
    // Only the first has a member on the host.
    let others = [
        ("green", SimulatedCluster::healthy(3, 0)),
        ("red", SimulatedCluster::healthy(1, 0)),
    ];
    let configure = |all: &mut Settings| {
        for (name, cluster) in &others {
            let mut setup = settings(&all.data_dir, cluster).clusters.remove(0);
            setup.registration.name = (*name).into();
            all.clusters.push(setup);
        }
    };
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 0), configure).await;
    grant(&fixture, &host_request(None)).await;
    let fixture = damaged(fixture, "UPDATE maintenance SET document = '{'", configure).await;
    assert_eq!(
        recorded(&fixture, "work_unreadable").await,
        [CLUSTER, "green"]
    );
    let control = &fixture.control;
    let ada = &fixture.ada;
    control.blocks.unblock(ada, CLUSTER, "").await.unwrap();
    for (name, is_blocked) in [(CLUSTER, false), ("green", true), ("red", false)] {
        let view = control.monitor.view(ada, name).await.unwrap();
        assert_eq!(
            view.issue(IssueCode::WorkUnreadable).is_some(),
            is_blocked,
            "{name}"
        );
    }
}

#[tokio::test]
async fn policy_repairs_nothing_in_a_blocked_cluster() {
    let fixture = Fixture::small().await;
    grant(&fixture, &request("n3")).await;
    fixture.cluster.kill("n3");
    let fixture = damaged(
        fixture,
        "UPDATE maintenance SET document = '{'",
        set_automatic,
    )
    .await;
    let is_held = async || status(&fixture).sentence.contains("unblocks");
    wait::until("the policy waits", WAIT_LIMIT, is_held).await;
    assert_eq!(status(&fixture).state, PolicyState::Waiting);
    assert!(sent(&fixture).is_empty());
    fixture
        .control
        .blocks
        .unblock(&fixture.ada, CLUSTER, "")
        .await
        .unwrap();
    fixture.wait_until_sent().await;
}

#[tokio::test]
async fn malformed_plan_ends_and_blocks_its_cluster() {
    for damage in [
        "substr(document, 1, 200)",
        r#"replace(document, '"state":"waiting"', '"state":"succeeded"')"#,
        r#"replace(document, '"lowest_tolerance":', '"lowest_tolerance":7,"former":')"#,
        r#"replace(document, '"steps":[', '"steps":[],"former":[')"#,
        r#"replace(document, '"task":"promote"', '"task":"remove"')"#,
        r#"replace(document, '"member_id":"n3"', '"member_id":"n2"')"#,
    ] {
        let fixture = plans::fixture(3, 0).await;
        let plan = submit(&fixture, &replace("n3")).await;
        wait_for_state(&fixture, &plan, PlanState::Waiting).await;
        let fixture = damaged(
            fixture,
            &format!("UPDATE plans SET document = {damage}"),
            |_| {},
        )
        .await;
        fixture.cluster.spare(NEW_NODE);
        assert_eq!(fixture.control.plans.open(&fixture.ada), [], "{damage}");
        assert_eq!(recorded(&fixture, "work_unreadable").await, [CLUSTER]);
        let refusal = blocked(&fixture, &request("n2")).await;
        assert!(refusal.clusters[0].text.contains(&plan.id), "{refusal:?}");
        assert!(sent(&fixture).is_empty());
    }
}

#[tokio::test]
async fn unreadable_history_blocks_nothing() {
    let ended = "INSERT INTO maintenance VALUES ('m', 'blue', 0, '{', '{');
                 INSERT INTO plans VALUES ('p', 'blue', 0, '{', '{')";
    let fixture = damaged(Fixture::small().await, ended, |_| {}).await;
    grant(&fixture, &request("n2")).await;
}
