//! Runs one change: the checks, one call to the core with a timeout, and its outcome.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
};

use openraft::{
    ChangeMembers, Precondition, RaftTypeConfig,
    alias::LogIdOf,
    errors::{ChangeMembershipError, ClientWriteError, ForwardReason, RaftError},
    raft::ClientWriteResponse,
    storage::RaftStateMachine,
};
use tokio::time::{Duration, Instant, sleep, timeout};

use crate::{
    Host, NewMember, Refusal, gate,
    gate::Limits,
    raft_core::Core,
    view,
    wire::{ChangeRequest, GroupView, LeaderHint, Outcome, Receipt, Role, Verb},
};

/// How often a condition is checked while waiting for it.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// How long a new member may take to identify itself.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(3);

type WriteError<C> = RaftError<C, ClientWriteError<C>>;

impl<C, SM, H> Core<C, SM, H>
where
    C: RaftTypeConfig<Term = u64>,
    SM: RaftStateMachine<C>,
    H: Host<C>,
{
    pub(crate) async fn run_change(&self, request: ChangeRequest) -> Result<Receipt, Refusal> {
        if request.action == Verb::Snapshot {
            return self.take_snapshot().await;
        }
        // One deadline for all checks, so that no change starts long after its caller has given up.
        let end = Instant::now() + self.options.change_timeout;
        let Ok(_guard) = self.change_lock.try_lock() else {
            return Err(Refusal::in_progress("Another change runs on this group."));
        };
        let Some(expected) = request.expected_revision.as_deref() else {
            return Err(Refusal::malformed(
                "`expected_revision` is needed for this action.",
            ));
        };
        gate::leading(&self.poll_until(end).await, Some(expected))?;
        match request.action {
            Verb::AddLearner => self.add_learner(&request, expected, end).await,
            Verb::Transfer => {
                self.transfer(required_member(&request)?, expected, end)
                    .await
            }
            verb => {
                self.change_role(verb, required_member(&request)?, expected, end)
                    .await
            }
        }
    }

    fn limits(&self, requested: Instant) -> Limits {
        Limits {
            promote_lag: self.options.promote_lag,
            transfer_lag: self.options.transfer_lag,
            since_request_ms: view::millis(requested.elapsed()),
        }
    }

    /// Polls until `verb` on `member` is allowed, as long as waiting can resolve the refusal.
    async fn wait_until_allowed(
        &self,
        verb: Verb,
        member: &str,
        expected: &str,
        end: Instant,
    ) -> Result<GroupView, Refusal> {
        let requested = Instant::now();
        loop {
            // Measured before the poll, so that its result is certainly newer.
            let limits = self.limits(requested);
            let view = self.poll_until(end).await;
            gate::leading(&view, Some(expected))?;
            match gate::allows(&view, verb, member, limits) {
                Ok(()) => return Ok(view),
                Err(refusal)
                    if refusal.may_pass() && requested.elapsed() < self.options.retry_timeout =>
                {
                    // Only answers after the request count, and the next regular heartbeat may be
                    // far away. If the core has stopped, the next poll reports it.
                    let _ = self.request(self.raft.trigger().heartbeat(), end).await;
                    sleep(POLL_INTERVAL).await;
                }
                Err(refusal) => return Err(refusal),
            }
        }
    }

    async fn change_role(
        &self,
        verb: Verb,
        member: &str,
        expected: &str,
        end: Instant,
    ) -> Result<Receipt, Refusal> {
        let view = self.wait_until_allowed(verb, member, expected, end).await?;
        let id = self.id(member)?;
        let ids = BTreeSet::from([id]);
        let votes = view
            .membership
            .members
            .iter()
            .any(|m| m.id == member && m.role == Role::Voter);
        let (members, retain) = match verb {
            Verb::Promote => (ChangeMembers::AddVoterIds(ids), true),
            Verb::Demote => (ChangeMembers::RemoveVoters(ids), true),
            _ if votes => (ChangeMembers::RemoveVoters(ids), false),
            _ => (ChangeMembers::RemoveNodes(ids), true),
        };
        self.write(verb, member, members, retain, expected).await
    }

    async fn add_learner(
        &self,
        request: &ChangeRequest,
        expected: &str,
        end: Instant,
    ) -> Result<Receipt, Refusal> {
        let Some(address) = request.address.as_deref() else {
            return Err(Refusal::malformed(
                "`address` is needed: the address of the new member.",
            ));
        };
        let new_member = self.identify(address).await?;
        let member = self.host.member_of(&new_member.id);
        self.check_new_member(&new_member, &member, request.member.as_deref())?;
        self.wait_until_allowed(Verb::AddLearner, &member, expected, end)
            .await?;
        let nodes = BTreeMap::from([(new_member.id, new_member.node)]);
        self.write(
            Verb::AddLearner,
            &member,
            ChangeMembers::AddNodes(nodes),
            true,
            expected,
        )
        .await
    }

    async fn identify(&self, address: &str) -> Result<NewMember<C>, Refusal> {
        let response = timeout(CONTACT_TIMEOUT, self.host.contact(address.to_owned())).await;
        let response = response.unwrap_or_else(|_| Err("no answer in time".to_owned()));
        response.map_err(|why| {
            Refusal::rule(
                "newcomer-silent",
                format!("No new member answers at {address}: {why}."),
            )
        })
    }

    fn check_new_member(
        &self,
        new_member: &NewMember<C>,
        member: &str,
        wanted: Option<&str>,
    ) -> Result<(), Refusal> {
        if let Some(wanted) = wanted.filter(|wanted| *wanted != member) {
            let text = format!("The member at this address is {member}, not {wanted}.");
            return Err(Refusal::rule("newcomer-other-id", text));
        }
        let ours = self.host.cluster_id();
        if new_member.cluster_id.is_some() && new_member.cluster_id != ours {
            let text = format!("{member} belongs to another cluster.");
            return Err(Refusal::rule("newcomer-other-cluster", text));
        }
        if !new_member.empty {
            let text = format!("{member} holds a log already; a new member must be empty.");
            return Err(Refusal::rule("newcomer-not-empty", text));
        }
        Ok(())
    }

    /// The only call that changes a membership. The core compares the membership with the expected
    /// one first.
    async fn write(
        &self,
        verb: Verb,
        member: &str,
        members: ChangeMembers<C::NodeId, C::Node>,
        retain: bool,
        expected: &str,
    ) -> Result<Receipt, Refusal> {
        let last = self.membership_log_id(expected)?;
        let same = Precondition::LastMembershipLogId {
            last_membership_log_id: last,
        };
        let call = self.raft.change_membership_if(members, retain, [same]);
        let limit = self.options.change_timeout;
        match timeout(limit, call).await {
            Ok(Ok(response)) => Ok(self.receipt(verb, member, &response)),
            Ok(Err(error)) => Err(self.refusal(error)),
            Err(_) => Err(Refusal::unknown(format!(
                "The core did not say within {} ms whether the change was committed.",
                limit.as_millis()
            ))),
        }
    }

    /// The log id behind a revision, from the metrics: exactly the value that the core compares.
    fn membership_log_id(&self, expected: &str) -> Result<Option<LogIdOf<C>>, Refusal> {
        let stored = self.metrics().membership_config;
        let now = view::revision::<C>(&stored);
        if now == expected {
            Ok(stored.log_id().clone())
        } else {
            Err(Refusal::moved(&now))
        }
    }

    fn receipt(&self, verb: Verb, member: &str, response: &ClientWriteResponse<C>) -> Receipt {
        let metrics = self.metrics();
        Receipt {
            action: verb,
            member: Some(member.to_owned()),
            outcome: Outcome::Done,
            revision: view::log_id_text::<C>(Some(&response.log_id)),
            leader: metrics.current_leader.map(|id| self.host.member_of(&id)),
            term: metrics.current_term,
            snapshot: None,
        }
    }

    fn refusal(&self, error: WriteError<C>) -> Refusal {
        match error {
            RaftError::Fatal(fatal) => {
                Refusal::unknown(format!("The core ended while the change ran: {fatal}."))
            }
            RaftError::APIError(error) => self.refusal_by_core(error),
        }
    }

    fn refusal_by_core(&self, error: ClientWriteError<C>) -> Refusal {
        match error {
            ClientWriteError::ForwardToLeader(forward) => match forward.reason {
                ForwardReason::LeaseExpired => Refusal::no_quorum(),
                ForwardReason::LeadershipTransfer => {
                    Refusal::in_progress("Leadership is being handed over.")
                }
                ForwardReason::NotLeader => Refusal::not_leader(forward.leader_id.map(|id| {
                    let agent_address = forward
                        .leader_node
                        .as_ref()
                        .and_then(|node| self.host.agent_address(node));
                    LeaderHint {
                        member: self.host.member_of(&id),
                        agent_address,
                    }
                })),
            },
            ClientWriteError::LogEntryDiscarded(_) => {
                Refusal::unknown("Leadership moved while the change was being written.")
            }
            ClientWriteError::PreconditionFailed(_) => {
                Refusal::moved(&view::revision::<C>(&self.metrics().membership_config))
            }
            ClientWriteError::ChangeMembershipError(error) => membership_refusal::<C>(&error),
        }
    }

    pub(crate) fn id(&self, member: &str) -> Result<C::NodeId, Refusal> {
        let id = self.host.id_of(member);
        id.ok_or_else(|| Refusal::unknown_member(member))
    }

    /// Requests a snapshot and waits until it exists: the request itself proves nothing.
    pub(crate) async fn take_snapshot(&self) -> Result<Receipt, Refusal> {
        let Ok(_guard) = self.snapshot_lock.try_lock() else {
            return Err(Refusal::in_progress("Another snapshot is being taken."));
        };
        let end = Instant::now() + self.options.change_timeout;
        let before = self.poll_until(end).await;
        if let Some(fault) = &before.fault {
            return Err(Refusal::stopped(fault));
        }
        if before.applied_index.is_none() {
            return Err(Refusal::rule(
                "nothing-applied",
                "There is nothing to take a snapshot of yet.",
            ));
        }
        if before.snapshot.map(|mark| mark.index) != before.applied_index {
            self.request(self.raft.trigger().snapshot(), end).await?;
        }
        self.await_snapshot(before.applied_index.unwrap_or(0), end)
            .await
    }

    /// A core that is busy, for example with a snapshot, has not stopped: it may answer until `end`.
    fn core_timeout(&self, end: Instant) -> Duration {
        let left = end.saturating_duration_since(Instant::now());
        left.max(self.options.health_timeout)
    }

    async fn poll_until(&self, end: Instant) -> GroupView {
        self.poll_within(self.core_timeout(end)).await
    }

    /// Sends a request to the core, which only confirms that it has received it.
    async fn request<E: Display>(
        &self,
        call: impl Future<Output = Result<(), E>>,
        end: Instant,
    ) -> Result<(), Refusal> {
        match timeout(self.core_timeout(end), call).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(fatal)) => Err(Refusal::stopped(&fatal.to_string())),
            Err(_) => Err(Refusal::unknown(
                "The core did not take the request in time.",
            )),
        }
    }

    async fn await_snapshot(&self, covered: u64, end: Instant) -> Result<Receipt, Refusal> {
        loop {
            let view = self.poll_until(end).await;
            if let Some(mark) = view.snapshot.filter(|mark| mark.index >= covered) {
                return Ok(Receipt {
                    action: Verb::Snapshot,
                    member: Some(view.member),
                    outcome: Outcome::Done,
                    revision: view.membership.revision,
                    leader: view.leader,
                    term: view.term,
                    snapshot: Some(mark),
                });
            }
            if let Some(fault) = &view.fault {
                return Err(Refusal::stopped(fault));
            }
            if Instant::now() >= end {
                return Err(Refusal::unknown(
                    "The snapshot was asked for and not seen in time.",
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// openraft's own call always returns success at once, even if it does nothing or stops all writes
    /// for seconds. So the agent makes the call only when the target can take over, and then polls for
    /// the result.
    async fn transfer(
        &self,
        target: &str,
        expected: &str,
        end: Instant,
    ) -> Result<Receipt, Refusal> {
        let before = self
            .wait_until_allowed(Verb::Transfer, target, expected, end)
            .await?;
        let id = self.id(target)?;
        self.request(self.raft.trigger().transfer_leader(id), end)
            .await?;
        self.await_new_leader(&before, target).await
    }

    async fn await_new_leader(&self, before: &GroupView, target: &str) -> Result<Receipt, Refusal> {
        let wait = Duration::from_millis(before.election_timeout_ms.saturating_mul(2));
        let end = Instant::now() + wait;
        loop {
            let now = self.poll().await;
            if let Some(leader) = new_leader(before, &now) {
                let outcome = if leader == target {
                    Outcome::Done
                } else {
                    Outcome::Other
                };
                return Ok(receipt(now, target, outcome));
            }
            if Instant::now() >= end {
                return Err(transfer_outcome_unknown(before, &now, target));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn required_member(request: &ChangeRequest) -> Result<&str, Refusal> {
    request
        .member
        .as_deref()
        .ok_or_else(|| Refusal::malformed("`member` is needed for this action."))
}

fn membership_refusal<C: RaftTypeConfig>(
    error: &ChangeMembershipError<openraft::alias::CommittedLeaderIdOf<C>, C::NodeId>,
) -> Refusal {
    let code = match error {
        ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_) => {
            return Refusal::in_progress(error.to_string());
        }
        ChangeMembershipError::EmptyMembership(_) => "last-voter",
        ChangeMembershipError::LearnerNotFound(_) => "member-unknown",
        ChangeMembershipError::UnsupportedMembershipTransition(_)
        | ChangeMembershipError::NodeMetadataChanged(_) => "refused-by-core",
    };
    Refusal::rule(code, error.to_string())
}

/// The leader of a newer term than that of `before`, once it is known.
fn new_leader(before: &GroupView, now: &GroupView) -> Option<String> {
    if now.term <= before.term {
        return None;
    }
    now.leader.clone()
}

fn receipt(now: GroupView, target: &str, outcome: Outcome) -> Receipt {
    Receipt {
        action: Verb::Transfer,
        member: Some(target.to_owned()),
        outcome,
        revision: now.membership.revision,
        leader: now.leader,
        term: now.term,
        snapshot: None,
    }
}

fn transfer_outcome_unknown(before: &GroupView, now: &GroupView, target: &str) -> Refusal {
    if now.claims_leadership && now.term == before.term {
        let text = format!("{target} did not take over; {} still leads.", now.member);
        return Refusal::rule("transfer-not-taken", text);
    }
    Refusal::unknown("Leadership was let go of and no new leader was seen in time.")
}
