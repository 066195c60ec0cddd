//! Converts openraft's metrics to the protocol's types and computes ages.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use openraft::{
    Instant, LogId, RaftMetrics, RaftTypeConfig, ServerState,
    alias::{LogIdOf, SerdeInstantOf, StoredMembershipOf},
    async_runtime::watch::WatchReceiver,
    storage::RaftStateMachine,
};
use tokio::{sync::mpsc, time::timeout};

use crate::{
    GROUP, Host, RequestCounter, Rights,
    raft_core::Core,
    wire::{
        Capability, GroupSummary, GroupView, Identity, LeaderHint, LogPosition, Member, Membership,
        PROTOCOL, Progress, Role, State, Verb,
    },
};

/// The openraft version that this agent is built against.
const LIBRARY_VERSION: &str = "0.10.0-alpha.37";

impl<C, SM, H> Core<C, SM, H>
where
    C: RaftTypeConfig<Term = u64>,
    SM: RaftStateMachine<C>,
    H: Host<C>,
{
    pub(crate) fn build_identity(&self, rights: Rights) -> Identity {
        Identity {
            protocol: PROTOCOL,
            implementation: "openraft".to_owned(),
            library_version: LIBRARY_VERSION.to_owned(),
            agent_version: env!("CARGO_PKG_VERSION").to_owned(),
            program: self.host.program(),
            cluster_id: self.host.cluster_id(),
            member: self.host.member_of(self.raft.node_id()),
            instance: self.host.instance(),
            rights: rights.names(),
            capabilities: capabilities(self.host.export_snapshot().is_some()),
        }
    }

    /// This node's own view of the group. Checks health with a call to the core.
    pub(crate) async fn poll(&self) -> GroupView {
        self.poll_within(self.options.health_timeout).await
    }

    /// Like [`Core::poll`], if the core may take `limit` to answer.
    pub(crate) async fn poll_within(&self, limit: Duration) -> GroupView {
        // The metrics of a core that panicked stay at their last good values, so they prove nothing.
        let health = self.health(limit).await;
        let metrics = self.metrics();
        let fault = health.as_ref().err().cloned().or_else(|| stopped(&metrics));
        let membership = self.membership(&metrics);
        let me = self.host.member_of(self.raft.node_id());
        let config = self.raft.config();
        let state = state(&metrics, &fault, &health, &membership);
        let quorum_evidence_ms = quorum_evidence(&metrics, &membership, &me);
        GroupView {
            group: GROUP.to_owned(),
            instance: self.host.instance(),
            state,
            term: metrics.current_term,
            leader: metrics
                .current_leader
                .as_ref()
                .map(|id| self.host.member_of(id)),
            claims_leadership: state == State::Leader && quorum_evidence_ms.is_some(),
            quorum_evidence_ms,
            election_timeout_ms: config.election_timeout_max,
            heartbeat_interval_ms: config.heartbeat_interval,
            last_index: metrics.last_log_index,
            commit_index: index::<C>(metrics.local_committed.as_ref()),
            applied_index: index::<C>(metrics.last_applied.as_ref()),
            snapshot: metrics.snapshot.as_ref().map(|id| self.log_position(id)),
            voter: membership
                .members
                .iter()
                .any(|m| m.id == me && m.role == Role::Voter),
            progress: self.progress(&metrics, &me),
            burned: self
                .host
                .burned()
                .iter()
                .map(|id| self.host.member_of(id))
                .collect(),
            requests: self.options.requests.as_ref().map(RequestCounter::requests),
            zone: self.options.zone.clone(),
            membership,
            member: me,
            fault,
        }
    }

    pub(crate) fn metrics(&self) -> RaftMetrics<C> {
        self.raft.metrics().borrow_watched().clone()
    }

    /// Whether the core answers: `Ok(initialised)`, or the reason why it does not.
    async fn health(&self, limit: Duration) -> Result<bool, String> {
        match tokio::time::timeout(limit, self.raft.is_initialized()).await {
            Ok(Ok(initialized)) => Ok(initialized),
            Ok(Err(fatal)) => Err(format!("the core ended: {fatal}")),
            Err(_) => Err(format!(
                "the core did not answer within {} ms",
                limit.as_millis()
            )),
        }
    }

    pub(crate) fn members(&self, stored: &StoredMembershipOf<C>) -> Vec<Member> {
        let voters: Vec<C::NodeId> = stored.voter_ids().collect();
        let member = |(id, node): (&C::NodeId, &C::Node)| Member {
            id: self.host.member_of(id),
            name: self.host.member_of(id),
            address: self.host.raft_address(node),
            agent_address: self.host.agent_address(node),
            role: if voters.contains(id) {
                Role::Voter
            } else {
                Role::Learner
            },
        };
        stored.nodes().map(member).collect()
    }

    fn membership(&self, metrics: &RaftMetrics<C>) -> Membership {
        let stored = &metrics.membership_config;
        Membership {
            revision: revision::<C>(stored),
            committed: stored == &metrics.committed_membership_config,
            members: self.members(stored),
            configs: stored
                .get_joint_config()
                .iter()
                .map(|set| set.iter().map(|id| self.host.member_of(id)).collect())
                .collect(),
        }
    }

    fn progress(&self, metrics: &RaftMetrics<C>, me: &str) -> BTreeMap<String, Progress> {
        let Some(replication) = &metrics.replication else {
            return BTreeMap::new();
        };
        let contact = |id: &C::NodeId| {
            let at = metrics.heartbeat.as_ref()?.get(id)?.as_ref()?;
            Some(age_ms::<C>(at))
        };
        let known = replication.iter().map(|(id, matched)| {
            let known = Progress {
                matched_index: index::<C>(matched.as_ref()),
                last_contact_ms: contact(id),
            };
            (self.host.member_of(id), known)
        });
        known.filter(|(member, _)| member != me).collect()
    }

    pub(crate) fn log_position(&self, id: &LogIdOf<C>) -> LogPosition {
        LogPosition {
            term: self.host.term_of(id.committed_leader_id()),
            index: id.index(),
        }
    }
}

fn capabilities(has_download: bool) -> Vec<Capability> {
    let can = |action: Verb, note: Option<&str>| Capability {
        action,
        supported: true,
        target: true,
        download: has_download && action == Verb::Snapshot,
        note: note.map(str::to_owned),
    };
    vec![
        can(
            Verb::AddLearner,
            Some("The new member needs an id that was never used before."),
        ),
        can(Verb::Promote, None),
        can(Verb::Demote, None),
        can(
            Verb::Remove,
            Some("The removed process stays up as a quiet learner until it is stopped."),
        ),
        can(
            Verb::Transfer,
            Some("Writes pause for some milliseconds while leadership moves."),
        ),
        can(
            Verb::Snapshot,
            (!has_download)
                .then_some("The node keeps the snapshot itself; there is no content to download."),
        ),
    ]
}

/// The age of the newest acknowledgement by a majority. A leader that was just elected has none yet
/// and claims nothing. A sole voter is its own majority: nobody acknowledges its entries, so
/// openraft's time does not advance while nothing is written.
fn quorum_evidence<C: RaftTypeConfig>(
    metrics: &RaftMetrics<C>,
    membership: &Membership,
    me: &str,
) -> Option<u64> {
    let acked = metrics.last_quorum_acked.as_ref().map(age_ms::<C>)?;
    let alone = |config: &Vec<String>| config.len() == 1 && config[0] == me;
    let alone = !membership.configs.is_empty() && membership.configs.iter().all(alone);
    Some(if alone { 0 } else { acked })
}

fn stopped<C: RaftTypeConfig>(metrics: &RaftMetrics<C>) -> Option<String> {
    metrics
        .running_state
        .as_ref()
        .err()
        .map(|fatal| format!("the core ended: {fatal}"))
}

fn state<C: RaftTypeConfig>(
    metrics: &RaftMetrics<C>,
    fault: &Option<String>,
    health: &Result<bool, String>,
    membership: &Membership,
) -> State {
    if fault.is_some() {
        return State::Stopped;
    }
    match metrics.state {
        ServerState::Leader => State::Leader,
        ServerState::Follower => State::Follower,
        ServerState::Candidate => State::Candidate,
        ServerState::Learner if membership.members.is_empty() && health == &Ok(false) => {
            State::Outside
        }
        ServerState::Learner => State::Learner,
        ServerState::Shutdown => State::Stopped,
    }
}

/// The log id of the membership entry: exactly the value that openraft compares.
pub(crate) fn revision<C: RaftTypeConfig>(stored: &StoredMembershipOf<C>) -> String {
    log_id_text::<C>(stored.log_id().as_ref())
}

pub(crate) fn log_id_text<C: RaftTypeConfig>(id: Option<&LogIdOf<C>>) -> String {
    id.map_or_else(|| "none".to_owned(), ToString::to_string)
}

fn age_ms<C: RaftTypeConfig>(at: &SerdeInstantOf<C>) -> u64 {
    millis(at.elapsed())
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn index<C: RaftTypeConfig>(id: Option<&LogIdOf<C>>) -> Option<u64> {
    id.map(LogId::index)
}

/// The address of the leader in `view`.
pub(crate) fn leader_hint(view: &GroupView) -> Option<LeaderHint> {
    let member = view.leader.clone()?;
    let known = view.membership.members.iter().find(|m| m.id == member);
    let agent_address = known.and_then(|m| m.agent_address.clone());
    Some(LeaderHint {
        member,
        agent_address,
    })
}

/// The group's line in the bulk state.
pub(crate) fn summary(view: &GroupView) -> GroupSummary {
    let count = |role| {
        let of_role = view
            .membership
            .members
            .iter()
            .filter(|m| m.role == role)
            .count();
        u32::try_from(of_role).unwrap_or(u32::MAX)
    };
    GroupSummary {
        group: view.group.clone(),
        member: view.member.clone(),
        state: view.state,
        term: view.term,
        leader: view.leader.clone(),
        claims_leadership: view.claims_leadership,
        membership_revision: view.membership.revision.clone(),
        voters: count(Role::Voter),
        learners: count(Role::Learner),
        last_index: view.last_index,
        commit_index: view.commit_index,
        fault: view.fault.clone(),
    }
}

/// How often health is checked while nothing changes: a core that panicked sends no event.
const HEALTH_CHECK: Duration = Duration::from_secs(1);

pub(crate) async fn follow<C, SM, H>(core: Arc<Core<C, SM, H>>, views: mpsc::Sender<GroupView>)
where
    C: RaftTypeConfig<Term = u64>,
    SM: RaftStateMachine<C>,
    H: Host<C>,
{
    // This channel reports changes of vote, state, leader and membership, not every entry.
    let mut changes = core.raft.server_metrics();
    let mut sent = None;
    loop {
        changes.borrow_watched();
        let view = core.poll().await;
        let revision = summary(&view).revision();
        let stopped = view.state == State::Stopped;
        if sent.as_ref() != Some(&revision) {
            if views.send(view).await.is_err() {
                return;
            }
            sent = Some(revision);
        }
        let moved = async {
            if stopped
                || timeout(HEALTH_CHECK, changes.changed())
                    .await
                    .is_ok_and(|c| c.is_err())
            {
                // The core has stopped and closed its channel: fall back to slow polling.
                tokio::time::sleep(HEALTH_CHECK).await;
            }
        };
        tokio::select! {
            () = moved => {}
            () = views.closed() => return,
        }
    }
}
