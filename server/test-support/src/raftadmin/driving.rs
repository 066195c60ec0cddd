//! The driver on real nodes with raftadmin, for the tests of `quorate-drivers`.

use std::sync::Arc;

use quorate_domain::lag;
use quorate_driver_api::{Applied, Driver};
use quorate_drivers::connect;
use quorate_model::{Action, MemberId, Observation, Role};
use quorate_test_base::wait;
use serde_json::Value;

use crate::{
    contract::{
        checks::{DEADLINE, apply, claims, observe_until, report, role},
        raftadmin::connection,
    },
    raftadmin::Nodes,
};

pub fn driver(seeds: Vec<String>) -> Arc<dyn Driver> {
    connect(connection(seeds)).unwrap()
}

pub fn id(member: &str) -> MemberId {
    MemberId::from(member)
}

/// For busy machines.
pub const TIMEOUT_SECONDS: u64 = 90;

/// Waits until one member leads and all members respond and name it.
pub async fn settled(driver: &Arc<dyn Driver>) -> Observation {
    observe_until(
        driver,
        "all name one leader",
        TIMEOUT_SECONDS,
        |observation| {
            let [leader] = claims(observation)[..] else {
                return false;
            };
            observation.nodes.iter().all(|node| {
                let named = node
                    .says
                    .as_ref()
                    .and_then(|report| report.names_leader.as_ref());
                named.is_some_and(|named| named.as_str() == leader)
            })
        },
    )
    .await
}

/// Retries a change until the cluster shows it. On a busy machine leadership may move at any
/// moment. Then the change was not applied or its outcome is unknown, so this polls and sends it
/// again.
pub async fn apply_until_done(
    driver: &Arc<dyn Driver>,
    nodes: &Nodes,
    action: &Action,
    holds: impl Fn(&Observation) -> bool,
) -> Observation {
    let transient = [
        "no-leader",
        "not-leader",
        "leader-not-heard",
        "membership-changed",
        "busy",
        "transfer-in-progress",
    ];
    let what = format!("{action:?}");
    let limit = wait::seconds(TIMEOUT_SECONDS).every_ms(100);
    let shown = wait::for_ok(&what, limit, async || {
        match apply(driver, action.clone(), nodes.dir.path()).await {
            Applied::Accepted(_) => return Ok(None),
            Applied::Refused { code, .. } if transient.contains(&code.as_str()) => {}
            Applied::Unknown { .. } => {}
            other @ Applied::Refused { .. } => panic!("{action:?}: {other:?}"),
        }
        let observation = driver.observe(DEADLINE).await;
        if observation.membership.is_some()
            && !observation.membership_remembered
            && holds(&observation)
        {
            return Ok(Some(observation));
        }
        Err(format!("{observation:#?}"))
    })
    .await;
    match shown {
        Some(observation) => observation,
        None => observe_until(driver, &what, TIMEOUT_SECONDS, holds).await,
    }
}

pub async fn add(driver: &Arc<dyn Driver>, nodes: &mut Nodes, member: &str) {
    let address = nodes.new_member(member);
    let action = Action::AddLearner {
        address,
        member: Some(id(member)),
    };
    apply_until_done(driver, nodes, &action, |observation| {
        role(observation, member) == Some(Role::Learner)
    })
    .await;
    observe_until(
        driver,
        "the learner is level",
        TIMEOUT_SECONDS,
        |observation| {
            report_of(observation, member).is_some_and(|node| node.answered())
                && lag::lag(observation, &id(member)).is_some_and(|(lag, _)| lag <= 100)
        },
    )
    .await;
}

pub async fn promote(driver: &Arc<dyn Driver>, nodes: &Nodes, member: &str) {
    let action = Action::Promote { member: id(member) };
    apply_until_done(driver, nodes, &action, |observation| {
        role(observation, member) == Some(Role::Voter)
    })
    .await;
}

/// Starts a cluster of the voters a, b and c through the driver.
pub async fn start_three_voters() -> (Nodes, Arc<dyn Driver>) {
    let mut nodes = Nodes::start(&[]);
    let driver = driver(nodes.seeds());
    settled(&driver).await;
    for member in ["b", "c"] {
        add(&driver, &mut nodes, member).await;
        promote(&driver, &nodes, member).await;
    }
    nodes.wait_for_same_members().await;
    settled(&driver).await;
    (nodes, driver)
}

pub fn leader(observation: &Observation) -> String {
    claims(observation)[0].to_owned()
}

pub fn report_of<'a>(
    observation: &'a Observation,
    member: &str,
) -> Option<&'a quorate_model::NodeReport> {
    observation
        .nodes
        .iter()
        .find(|node| node.id.as_str() == member)
}

pub fn number(raft_status: &Value, key: &str) -> u64 {
    raft_status["stats"][key].as_str().unwrap().parse().unwrap()
}

/// The driver reports the same roles and leader as Raft. Under load, each index is between the
/// values of Raft before and after the poll.
pub async fn assert_report_matches(driver: &Arc<dyn Driver>, nodes: &Nodes) {
    let raft_status = async || {
        let mut all = Vec::new();
        for member in nodes.running.keys() {
            all.push((member.clone(), nodes.raft_status(member).await));
        }
        all
    };
    let (before, observation, after) = wait::for_ok(
        "a stable leader",
        wait::seconds(TIMEOUT_SECONDS).every_ms(0),
        async || {
            let before = raft_status().await;
            let observation = driver.observe(DEADLINE).await;
            let after = raft_status().await;
            let leadership = |raft_status: &[(String, Value)]| {
                let of =
                    |status: &Value| (status["stats"]["term"].clone(), status["leader"].clone());
                raft_status
                    .iter()
                    .map(|(_, status)| of(status))
                    .collect::<Vec<_>>()
            };
            let answered = observation.nodes.iter().all(|node| node.answered());
            if leadership(&before) == leadership(&after)
                && answered
                && claims(&observation).len() == 1
            {
                return Ok((before, observation, after));
            }
            Err(format!("{observation:#?}"))
        },
    )
    .await;
    let membership = observation.membership.as_ref().unwrap();
    for ((member, before), (_, after)) in before.iter().zip(&after) {
        let status = report(&observation, member).says.as_ref().unwrap();
        let within = |reported: Option<u64>, key: &str| {
            let reported = reported.unwrap_or_else(|| number(before, key));
            let range = number(before, key)..=number(after, key);
            assert!(
                range.contains(&reported),
                "{member} {key}: {reported} of {range:?}"
            );
        };
        within(status.term.map(|term| term.0), "term");
        within(status.last_index, "last_log_index");
        within(status.commit_index, "commit_index");
        within(status.applied_index, "applied_index");
        assert_eq!(before["leader"], leader(&observation), "{member}");
        assert_eq!(
            status.names_leader,
            Some(id(&leader(&observation))),
            "{member}"
        );
    }
    let (_, led) = before
        .iter()
        .find(|(id, _)| *id == leader(&observation))
        .unwrap();
    let theirs = led["servers"].as_array().unwrap();
    assert_eq!(theirs.len(), membership.members.len());
    for server in theirs {
        let member = membership
            .member(&id(server["ID"].as_str().unwrap()))
            .unwrap();
        assert_eq!(server["Address"], member.address);
        assert_eq!(server["Suffrage"] == 0, member.role == Role::Voter);
    }
}
