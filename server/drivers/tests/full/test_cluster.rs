//! A real cluster with members that tests can make fail, and checks that compare what the driver
//! reports with what each member itself reports.

use std::{path::Path, sync::Arc};

use quorate_domain::lag;
use quorate_driver_api::Driver;
use quorate_model::{Action, NodeReport, Observation, Role};
use quorate_test_base::wait;
use quorate_test_support::contract::checks::{DEADLINE, claims, observe_until, report};

/// For busy machines.
pub const TIMEOUT_SECONDS: u64 = 120;

/// How a member fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Partitioned from the other members; clients still reach it.
    CutOff,
    /// Its process is stopped: it accepts connections and never responds.
    Frozen,
    Killed,
}

/// A member and its fault.
#[derive(Clone, Debug)]
pub struct FaultyMember {
    pub member: String,
    pub fault: Fault,
}

impl FaultyMember {
    /// Whether clients get a response.
    pub fn can_answer(&self) -> bool {
        self.fault == Fault::CutOff
    }
}

/// (id, votes), sorted by id.
pub type Members = Vec<(String, bool)>;

/// The state that a member itself reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftStatus {
    pub members: Members,
    /// The leader that the member reports.
    pub leader: Option<String>,
    pub last_index: u64,
    pub applied_index: u64,
}

/// A real cluster with members that can fail. Its methods bypass the driver.
pub trait TestCluster {
    /// Refusals that a busy machine causes. None of them changed anything.
    const TRANSIENT_REFUSALS: &'static [&'static str];

    fn driver(&self) -> &Arc<dyn Driver>;
    fn dir(&self) -> &Path;
    /// The fault lasts until `repair`. A frozen member can be killed later.
    async fn fail(&mut self, member: &str, fault: Fault);
    /// Reconnects partitioned members, resumes frozen ones and restarts dead ones with their data.
    async fn repair(&mut self);
    /// `None` if the member does not respond.
    async fn raft_status(&self, member: &str) -> Option<RaftStatus>;
    /// Writes at least this many entries through the leader.
    async fn write(&self, leader: &str, entries: u64);
    /// Starts a node that is not a member yet and returns the action that adds it.
    async fn new_member(&mut self) -> Action;
}

/// The members that this member reports.
pub async fn members<S: TestCluster>(cluster: &S, member: &str) -> Option<Members> {
    Some(cluster.raft_status(member).await?.members)
}

/// Like `members` for a healthy member, with retries until it responds.
pub async fn wait_for_members<S: TestCluster>(cluster: &S, member: &str) -> Members {
    let what = format!("{member} responds");
    wait::for_some(&what, TIMEOUT_SECONDS, async || {
        members(cluster, member).await
    })
    .await
}

pub async fn follower<S: TestCluster>(cluster: &S) -> String {
    let observation = settled(cluster).await;
    let rows = member_votes(&observation);
    let mut voters = rows.into_iter().filter(|(_, votes)| *votes);
    let (found, _) = voters.find(|(id, _)| claims(&observation) != [id]).unwrap();
    found
}

/// Waits until one member leads and all members respond and name it.
pub async fn settled<S: TestCluster>(cluster: &S) -> Observation {
    observe_until(
        cluster.driver(),
        "all name one leader",
        TIMEOUT_SECONDS,
        |observation| {
            let [leader] = claims(observation)[..] else {
                return false;
            };
            let names = |node: &NodeReport| {
                let named = node.says.as_ref()?.names_leader.as_ref()?;
                Some(named.as_str() == leader)
            };
            let members = member_votes(observation);
            let all = !members.is_empty() && observation.nodes.len() == members.len();
            all && observation
                .nodes
                .iter()
                .all(|node| names(node) == Some(true))
        },
    )
    .await
}

/// The leader that all healthy members name, as they report it themselves.
pub async fn leader_except<S: TestCluster>(cluster: &S, faulty: Option<&FaultyMember>) -> String {
    let fails = |id: &str| faulty.is_some_and(|faulty| faulty.member == id);
    wait::for_ok("a leader", TIMEOUT_SECONDS, async || {
        let observation = cluster.driver().observe(DEADLINE).await;
        let members = member_votes(&observation);
        let mut named = Vec::new();
        for (id, _) in members.iter().filter(|(id, _)| !fails(id)) {
            named.push(
                cluster
                    .raft_status(id)
                    .await
                    .and_then(|raft_status| raft_status.leader),
            );
        }
        named.dedup();
        if let [Some(leader)] = &named[..]
            && !fails(leader)
        {
            return Ok(leader.clone());
        }
        Err(format!("no leader except {faulty:?}: {named:?}"))
    })
    .await
}

/// The driver reports the same members, votes, reachable nodes and leader as the members
/// themselves.
pub async fn assert_report_matches<S: TestCluster>(cluster: &S, faulty: Option<&FaultyMember>) {
    let silent =
        |id: &str| faulty.is_some_and(|faulty| faulty.member == id && !faulty.can_answer());
    wait::for_ok("the reports match", TIMEOUT_SECONDS, async || {
        let leader = leader_except(cluster, faulty).await;
        let before = members(cluster, &leader).await;
        let named = async || {
            let mut named = Vec::new();
            for (id, _) in before.iter().flatten().filter(|(id, _)| !silent(id)) {
                let raft_status = cluster.raft_status(id).await;
                named.push((
                    id.clone(),
                    raft_status.and_then(|raft_status| raft_status.leader),
                ));
            }
            named
        };
        let first = named().await;
        let observation = cluster.driver().observe(DEADLINE).await;
        let second = named().await;
        let after = members(cluster, &leader).await;
        let as_they_are = |node: &NodeReport| node.answered() != silent(node.id.as_str());
        let answered = observation.nodes.iter().all(as_they_are);
        if let Some(now) = after.filter(|after| Some(after) == before.as_ref())
            && first == second
            && answered
        {
            let reported = difference(&observation, &now, &first);
            if reported.is_none() {
                return Ok(());
            }
            return Err(format!("{reported:?} of {first:?}: {observation:#?}"));
        }
        Err(format!(
            "the state never settles: {first:?} {second:?} {observation:#?}"
        ))
    })
    .await;
}

/// The difference between what the driver and the members report.
fn difference(
    observation: &Observation,
    members: &[(String, bool)],
    named: &[(String, Option<String>)],
) -> Option<String> {
    if member_votes(observation) != members {
        return Some(format!("members {:?}", member_votes(observation)));
    }
    let reported = |id: &str| {
        let status = report(observation, id).says.as_ref()?;
        status.names_leader.as_ref().map(|leader| leader.0.clone())
    };
    let other = named.iter().find(|(id, leader)| reported(id) != *leader)?;
    Some(format!("{} names {:?}", other.0, reported(&other.0)))
}

/// The reported lag is between the values that the members report before and after the poll.
pub async fn assert_lag_matches<S: TestCluster>(cluster: &S, faulty: &FaultyMember) {
    let id = faulty.member.as_str();
    wait::for_ok("the lag matches", TIMEOUT_SECONDS, async || {
        let leader = leader_except(cluster, Some(faulty)).await;
        let both = async || {
            let leader = cluster.raft_status(&leader).await.unwrap();
            (leader, cluster.raft_status(id).await.unwrap())
        };
        let before = both().await;
        let observation = cluster.driver().observe(DEADLINE).await;
        let after = both().await;
        let least = before.0.applied_index.saturating_sub(after.1.last_index);
        let most = after.0.last_index.saturating_sub(before.1.applied_index);
        let reported = lag_of(&observation, id);
        if reported.is_some_and(|lag| (least..=most).contains(&lag)) {
            return Ok(());
        }
        Err(format!(
            "{reported:?} of {least}..={most}: {observation:#?}"
        ))
    })
    .await;
}

pub fn lag_of(observation: &Observation, id: &str) -> Option<u64> {
    let lag = lag::lag(observation, &id.into()).map(|(lag, _)| lag);
    lag.filter(|_| report(observation, id).answered())
}

/// (id, votes), sorted by id; empty if no node reports the membership.
pub fn member_votes(observation: &Observation) -> Vec<(String, bool)> {
    let members = observation
        .membership
        .iter()
        .flat_map(|membership| &membership.members);
    let mut rows: Vec<(String, bool)> = members
        .map(|member| (member.id.0.clone(), member.role == Role::Voter))
        .collect();
    rows.sort();
    rows
}
