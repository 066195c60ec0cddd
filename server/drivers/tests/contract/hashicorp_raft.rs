//! Polls a healthy cluster and carries out every verb.

use std::sync::Arc;

use quorate_driver_api::Driver;
use quorate_model::{Action, Note, Observation, Role};
use quorate_test_base::wait;
use quorate_test_support::{
    contract::{
        checks,
        checks::{
            DEADLINE, ExpectedCluster, apply_until_accepted, claims, observe_until, report, role,
        },
        conformance::AgentUnderTest,
    },
    hashicorp_raft::{
        Nodes, TOKEN,
        driving::{add, id, leader, other, settled, start_three_voters},
    },
};

#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_agent_conforms_in_every_role() {
    let (mut nodes, driver) = start_three_voters().await;
    add(&driver, &mut nodes, "d").await;
    nodes.new_member("e");
    settled(&driver).await;
    for origin in nodes.origins() {
        let subject = AgentUnderTest::new(&origin, TOKEN);
        subject.conforms().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_runs_every_verb_under_load() {
    let (mut nodes, driver) = start_three_voters().await;
    nodes.load(300).await;
    let dir = nodes.dir.path().to_owned();
    add(&driver, &mut nodes, "d").await;
    observe_until(&driver, "d answers as a learner", 30, |observation| {
        role(observation, "d") == Some(Role::Learner) && report(observation, "d").answered()
    })
    .await;
    apply_until_accepted(&driver, Action::Promote { member: id("d") }, &dir).await;
    let observation = observe_until(&driver, "d votes", 30, |observation| {
        role(observation, "d") == Some(Role::Voter)
    })
    .await;
    let lag = |observation: &Observation| -> u64 {
        let leader = leader(observation);
        let last = report(observation, &leader)
            .says
            .as_ref()
            .unwrap()
            .last_index;
        let matched = observation.progress[&id("d")].last_index;
        last.unwrap().saturating_sub(matched.unwrap())
    };
    assert!(lag(&observation) < 1000, "{}", lag(&observation));

    nodes.load(0).await;
    let transfer = Action::Transfer {
        member: Some(id("d")),
    };
    apply_until_accepted(&driver, transfer, &dir).await;
    let observation = observe_until(&driver, "d leads", 30, |observation| {
        claims(observation) == ["d"]
    })
    .await;
    let victim = other(&observation, &[]);
    let demote = Action::Demote {
        member: id(&victim),
    };
    apply_until_accepted(&driver, demote, &dir).await;
    observe_until(&driver, "it no longer votes", 30, |observation| {
        role(observation, &victim) == Some(Role::Learner)
    })
    .await;
    let receipt = apply_until_accepted(&driver, Action::Snapshot, &dir).await;
    let snapshot = receipt.snapshot.unwrap();
    assert!(snapshot.index.is_some() && snapshot.file.is_some_and(|file| file.is_file()));
    let remove = Action::Remove {
        member: id(&victim),
    };
    apply_until_accepted(&driver, remove, &dir).await;
    let observation = observe_until(&driver, "it is gone", 30, |observation| {
        role(observation, &victim).is_none()
    })
    .await;
    let running = |note: &Note| matches!(note, Note::RemovedStillRunning { member, .. } if member.as_str() == victim);
    assert!(observation.notes.iter().any(running) || report_of(&observation, &victim).is_none());
    checks::rejects_unknown_member(&driver, &dir).await;
}

fn report_of<'a>(
    observation: &'a Observation,
    member: &str,
) -> Option<&'a quorate_model::NodeReport> {
    observation
        .nodes
        .iter()
        .find(|node| node.id.as_str() == member)
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_same_state_as_hashicorp_raft() {
    let (mut nodes, driver) = start_three_voters().await;
    add(&driver, &mut nodes, "d").await;
    let observation = settled(&driver).await;
    let expected = ExpectedCluster {
        voters: vec!["a", "b", "c"],
        learners: vec!["d"],
        leader: leader(&observation),
    };
    observe_until(&driver, "all have applied all", 30, |observation| {
        let applied = |node: &quorate_model::NodeReport| {
            node.says.as_ref().and_then(|status| status.applied_index)
        };
        let first = applied(&observation.nodes[0]);
        observation.nodes.iter().all(|node| applied(node) == first)
    })
    .await;
    checks::assert_reports_healthy_cluster(&driver, &expected).await;
    let compare = async || compare_with_raft(&driver, &nodes).await;
    let limit = wait::seconds(30).every_ms(100);
    wait::for_ok("the reports match", limit, compare).await;
}

/// Compares one poll with the state of Raft right after it. They may differ once if the state
/// changed in between.
async fn compare_with_raft(driver: &Arc<dyn Driver>, nodes: &Nodes) -> Result<(), String> {
    let observation = driver.observe(DEADLINE).await;
    assert_eq!(observation.program.as_deref(), Some("hashicorp-raft"));
    assert!(observation.notes.is_empty(), "{:?}", observation.notes);
    for member in ["a", "b", "c", "d"] {
        let status = nodes.raft_status(member).await;
        let number = |key: &str| status["stats"][key].as_str().unwrap().parse::<u64>().ok();
        let same = report(&observation, member)
            .says
            .as_ref()
            .is_some_and(|reported| {
                reported.term.map(|term| term.0) == number("term")
                    && reported.last_index == number("last_log_index")
                    && reported.commit_index == number("commit_index")
                    && reported.applied_index == number("applied_index")
            });
        let same = same
            && claims(&observation)
                .first()
                .is_some_and(|leader| status["leader"] == *leader)
            && status["servers"]
                .as_array()
                .is_some_and(|servers| servers.len() == 4);
        if !same {
            return Err(format!(
                "{member}: {status:#} is reported as {observation:#?}"
            ));
        }
    }
    for (member, progress) in &observation.progress {
        let status = nodes.raft_status(member.as_str()).await;
        let own = status["stats"]["last_log_index"].as_str().unwrap();
        let matched = progress.last_index.map(|index| index.to_string());
        if progress.last_contact_ms.is_none() || matched.as_deref() != Some(own) {
            return Err(format!("{member}: {progress:?} instead of {own}"));
        }
    }
    if observation.progress.len() == 3 {
        Ok(())
    } else {
        Err(format!("progress of {:?}", observation.progress.keys()))
    }
}
