//! Polls a healthy cluster and carries out every verb.

use std::sync::Arc;

use quorate_domain::groups::GroupTable;
use quorate_driver_api::{Applied, Driver, SnapshotTarget};
use quorate_model::{Action, Class, Revision, Role, Step, Verb, capability};
use quorate_test_base::wait;
use quorate_test_support::{
    contract::{
        checks,
        checks::{
            DEADLINE, ExpectedCluster, apply, apply_until_accepted, observe_until, report, role,
        },
        conformance::AgentUnderTest,
        groups,
    },
    dragonboat::{
        Hosts, TOKEN,
        driving::{add, driver, driver_of, id, leader, settled},
    },
};

/// Dragonboat refuses a transfer shortly after a member started; nothing changes then. On a busy
/// machine the transfer may cause an election that another member wins. So this retries.
async fn transfer(driver: &Arc<dyn Driver>, hosts: &Hosts, to: &str) {
    let limit = wait::seconds(60).every_ms(100);
    wait::for_ok("the target leads", limit, async || {
        let action = Action::Transfer {
            member: Some(id(to)),
        };
        let applied = apply(driver, action, hosts.dir.path()).await;
        if let Applied::Refused { code, .. } = &applied {
            let is_transient = checks::TRANSIENT_REFUSALS.contains(&code.as_str())
                || ["already-leader", "majority-at-risk", "transfer-not-taken"]
                    .contains(&code.as_str());
            assert!(is_transient, "{applied:?}");
        }
        if leader(&settled(driver).await) == to {
            return Ok(());
        }
        Err(format!("{applied:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dragonboat_agent_conforms_in_every_role() {
    assert_conforms(12).await;
}

async fn assert_conforms(groups: u32) {
    let hosts = Hosts::start(groups);
    let driver = driver(&hosts, "host-1");
    settled(&driver).await;
    let spare = AgentUnderTest::new(&hosts.origin("host-4"), TOKEN);
    spare.conforms().await.unwrap();
    add(&driver, &hosts).await;
    for host in ["host-1", "host-2", "host-3", "host-4"] {
        let subject = AgentUnderTest::new(&hosts.origin(host), TOKEN);
        subject.conforms().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn dragonboat_runs_every_verb() {
    run_every_verb(3).await;
}

async fn run_every_verb(groups: u32) {
    let hosts = Hosts::start(groups);
    let driver = driver(&hosts, "host-2");
    let observation = settled(&driver).await;
    let demote = capability::of(&observation.capabilities, Verb::Demote).unwrap();
    assert!(!demote.supported && demote.note.is_some());

    add(&driver, &hosts).await;
    let promote = Action::Promote {
        member: id("host-4"),
    };
    apply_until_accepted(&driver, promote, hosts.dir.path()).await;
    observe_until(&driver, "it votes", 30, |observation| {
        role(observation, "host-4") == Some(Role::Voter)
    })
    .await;
    transfer(&driver, &hosts, "host-4").await;

    hosts.switch("host-4", "write?shard=1&n=3").await;
    let receipt = apply_until_accepted(&driver, Action::Snapshot, hosts.dir.path()).await;
    let snapshot = receipt.snapshot.unwrap();
    assert!(snapshot.file.is_none() && snapshot.index.is_some_and(|index| index > 3));
    assert_eq!(snapshot.member.as_deref(), Some("host-4"));

    let remove = Action::Remove {
        member: id("host-1"),
    };
    apply_until_accepted(&driver, remove, hosts.dir.path()).await;
    let observation = observe_until(&driver, "it is gone", 30, |observation| {
        role(observation, "host-1").is_none()
    })
    .await;
    assert_eq!(observation.membership.unwrap().members.len(), 3);
    checks::rejects_unknown_member(&driver, hosts.dir.path()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_of_program_has_all_groups() {
    let hosts = Hosts::start(12);
    let program = driver_of(vec![hosts.origin("host-1")]);
    let are_healthy = |fleet: &GroupTable| fleet.count(Class::Ok) == 12;
    groups::observe_until(&program, "all groups are healthy", are_healthy).await;
    let observation = program.observe(DEADLINE).await;
    let own = report(&observation, "host-1").says.as_ref().unwrap();
    assert_eq!(own.recovery_command[1], "recover");

    let step = Step {
        action: Action::Snapshot,
        revision: Revision(String::new()),
        leader: None,
        address: None,
    };
    let target = SnapshotTarget::new(hosts.dir.path().join("all.snap"));
    let applied = program.apply(&step, &target).await;
    assert!(matches!(applied, Applied::Accepted(_)), "{applied:?}");
    let archive = std::fs::read(&target.file).unwrap();
    let descriptions = archive
        .windows(10)
        .filter(|window| *window == b"{\"group\":\"");
    assert_eq!(descriptions.count(), 12);
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_same_state_as_dragonboat() {
    let hosts = Hosts::start(3);
    let driver = driver(&hosts, "host-3");
    settled(&driver).await;
    add(&driver, &hosts).await;
    let observation = settled(&driver).await;
    let expected = ExpectedCluster {
        voters: vec!["host-1", "host-2", "host-3"],
        learners: vec!["host-4"],
        leader: leader(&observation),
    };
    checks::assert_reports_healthy_cluster(&driver, &expected).await;
    hosts.switch(&expected.leader, "write?shard=1&n=20").await;
    let mut same = Vec::new();
    for host in ["host-1", "host-2", "host-3", "host-4"] {
        observe_until(&driver, "all have all", 30, |observation| {
            let last = |host: &str| report(observation, host).says.as_ref()?.last_index;
            last(host) == last(&expected.leader) && last(host).is_some_and(|last| last > 20)
        })
        .await;
        same.push(wait_until_reports_match(&driver, &hosts, host).await);
    }
    assert!(same.windows(2).all(|pair| pair[0] == pair[1]), "{same:?}");
}

/// Retries until the driver and Dragonboat report the same. They are read one after the other, and
/// a follower learns the latest commit index one heartbeat later. Returns the leader that
/// Dragonboat reports.
async fn wait_until_reports_match(
    driver: &Arc<dyn Driver>,
    hosts: &Hosts,
    host: &str,
) -> serde_json::Value {
    let limit = wait::seconds(30).every_ms(100);
    wait::for_ok("the reports match", limit, async || {
        let actual = hosts.raft_status(host).await;
        let observation = driver.observe(DEADLINE).await;
        let own = actual["Info"]["ReplicaID"].to_string();
        let listed = actual["Membership"]["Nodes"][&own].is_string();
        let ccid = actual["Membership"]["ConfigChangeID"].to_string();
        let same = report(&observation, host)
            .says
            .as_ref()
            .is_some_and(|status| {
                status.term.map(|term| term.0) == actual["Term"].as_u64()
                    && status.last_index == actual["Last"].as_u64()
                    && status.commit_index == actual["Last"].as_u64()
                    && status
                        .revision
                        .as_ref()
                        .is_some_and(|revision| revision.0 == ccid)
                    && listed == (host != "host-4")
            });
        if same {
            return Ok(actual["Leader"].clone());
        }
        Err(format!(
            "{host}: {actual:#} is reported as {observation:#?}"
        ))
    })
    .await
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn dragonboat_agent_conforms_among_200_groups() {
        assert_conforms(200).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn dragonboat_runs_every_verb_among_200_groups() {
        run_every_verb(200).await;
    }
}
