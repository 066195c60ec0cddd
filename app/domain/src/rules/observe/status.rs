//! The status of each member at `now`, computed once for issues and rendering.

use quorate_model::{
    Answer, Divergence, LagSource, Leader, LeaderStatus, Member, MemberId, MemberState, Membership,
    NodeReport, Note, Observation, OpenWork, Participation, Quorum, Registration, Reservation,
    ResponseStatus, SelfReport, Timestamp,
};

use crate::{
    rules::observe::{
        lag, leader, leader::active_report, participation, participation::Connection, quorum,
    },
    state::Memory,
    text,
};

/// How long an answer counts towards the quorum, in milliseconds: the time between two polls of a
/// cluster on the fleet page (5 s), plus two seconds for the poll itself.
pub const ANSWER_HOLDS_MS: u64 = 7_000;

/// Around an election the reports of one poll are from different moments. A member that took part
/// may appear not to follow the leader for this long before it stops counting, in milliseconds.
const ELECTION_SETTLES_MS: u64 = 1_000;

/// The longest time without a leader during a leadership transfer, in milliseconds.
pub(crate) const TRANSFER_MS: u64 = 3_000;

/// How long a leader counts as new, in milliseconds.
const NEW_LEADER_MS: u64 = 10_000;

/// Under a leader that has led for longer, two polls that agree are enough, in milliseconds.
const NEXT_POLL_MS: u64 = 300;

/// A member that does not follow the leader within this time after its restart has not taken part
/// since then, in milliseconds.
const RESTART_SETTLES_MS: u64 = 10_000;

/// How long a member may take from its return until it takes part, in milliseconds.
pub(crate) const STARTING_MS: u64 = 15_000;

/// The status of a cluster at one moment.
pub(crate) struct ClusterStatus<'a> {
    pub registration: &'a Registration,
    pub observation: &'a Observation,
    pub memory: &'a Memory,
    pub work: &'a OpenWork,
    pub now: Timestamp,
    pub leader: Leader,
    pub quorum: Quorum,
    pub members: Vec<MemberStatus<'a>>,
}

/// The status of a member at one moment.
pub(crate) struct MemberStatus<'a> {
    pub member: &'a Member,
    pub report: Option<&'a NodeReport>,
    pub answering: bool,
    /// Age of its last answer, in this poll or an earlier one.
    pub age_ms: Option<u64>,
    /// How long it has not answered, if it did not answer the newest poll.
    pub silent_ms: Option<u64>,
    pub lag: Option<(u64, LagSource)>,
    pub lagging: bool,
    pub participation: Participation,
    pub state: MemberState,
    pub maintenance: Option<&'a Reservation>,
}

impl<'a> ClusterStatus<'a> {
    pub(crate) fn new(
        registration: &'a Registration,
        observation: &'a Observation,
        memory: &'a Memory,
        work: &'a OpenWork,
        now: Timestamp,
    ) -> Self {
        let mut leader = leader::leader(observation, now);
        if leader.status == LeaderStatus::Agreed && leader.member == memory.leader {
            leader.since = memory.leader_since;
        }
        let mut status = Self {
            registration,
            observation,
            memory,
            work,
            now,
            leader,
            quorum: Quorum::default(),
            members: Vec::new(),
        };
        if let Some(membership) = &observation.membership {
            status.members = membership
                .members
                .iter()
                .map(|member| status.member_status(member))
                .collect();
            status.members.sort_by_cached_key(|status| {
                (natural_key(status.member.label()), status.member.id.clone())
            });
            status.quorum = status.quorum_of(membership);
            if status.lacks_leader() {
                // It is unknown whether the members are electing one.
                let tolerates = &mut status.quorum.tolerates;
                *tolerates = tolerates.map(|tolerates| tolerates.min(0));
            }
        }
        status
    }

    /// The poll is too old to describe the current state.
    pub(crate) fn is_stale(&self) -> bool {
        self.age_ms() > ANSWER_HOLDS_MS
    }

    pub(crate) fn age_ms(&self) -> u64 {
        self.now.since(self.observation.taken_at)
    }

    /// The voters that do not take part.
    pub(crate) fn away_voters(&self) -> impl Iterator<Item = &MemberStatus<'a>> {
        let voters = self
            .members
            .iter()
            .filter(|member| member.member.role.votes());
        voters.filter(|voter| !voter.participation.counts)
    }

    /// The voters whose state is unknown, because they respond without reporting it or cannot be
    /// polled, could complete the majority.
    pub(crate) fn may_hold_quorum(&self) -> bool {
        let is_undetermined = |member: &&MemberStatus<'_>| {
            let answer = member.report.map(|report| &report.answer);
            matches!(
                answer,
                Some(Answer::Denied(_) | Answer::InvalidResponse(_) | Answer::NotAsked)
            )
        };
        let undetermined = self.away_voters().filter(is_undetermined).count();
        let undetermined = u32::try_from(undetermined).unwrap_or(u32::MAX);
        let quorum = &self.quorum;
        self.is_hidden_by_rate_limit()
            || self.is_quorum_confirmed()
            || (undetermined > 0
                && quorum.participating.saturating_add(undetermined) >= quorum.majority)
    }

    /// A majority works, although Quorate does not reach it.
    pub(crate) fn is_quorum_confirmed(&self) -> bool {
        !self.is_stale()
            && self
                .observation
                .notes
                .iter()
                .any(|note| matches!(note, Note::QuorumConfirmed { .. }))
    }

    /// No leader is agreed, but a rate limit hides voters that may lead a majority.
    pub(crate) fn is_hidden_by_rate_limit(&self) -> bool {
        let reports = self.away_voters().filter_map(|voter| voter.report);
        let limited = reports.filter(|report| report.is_rate_limited()).count();
        let limited = u32::try_from(limited).unwrap_or(u32::MAX);
        self.leader.member.is_none()
            && limited > 0
            && self.quorum.answering.saturating_add(limited) >= self.quorum.majority
    }

    /// A voter responds that it is sealed. Unlike silence, that proves that it takes no part.
    pub(crate) fn has_sealed_voter(&self) -> bool {
        self.away_voters()
            .any(|voter| voter.state == MemberState::Sealed)
    }

    /// The display name of a member.
    pub(crate) fn name<'n>(&'n self, id: &'n MemberId) -> &'n str {
        self.member(id)
            .map_or(id.as_str(), |status| status.member.label())
    }

    /// Why a running member does not take part, as the end of a sentence.
    pub(crate) fn why_not_replicating(&self, member: &MemberStatus<'_>) -> Option<String> {
        let says = member.says();
        let divergence = text::DivergenceDetails {
            reason: member.participation.reason?,
            configured_address: &member.participation.configured_address,
            running_address: member.participation.running_address.as_deref(),
            named: says
                .and_then(|says| says.names_leader.as_ref())
                .map(|id| self.name(id)),
            term: says.and_then(|says| says.term),
            leader_term: self.leader.term,
            is_led: self.leader.member.is_some(),
        };
        Some(text::divergence(&divergence))
    }

    pub(crate) fn member(&self, id: &MemberId) -> Option<&MemberStatus<'a>> {
        self.members.iter().find(|status| status.member.id == *id)
    }

    pub(crate) fn zone(&self, member: &'a Member) -> Option<&'a str> {
        let names = [member.id.as_str(), member.name.as_str()];
        let address = member.address.as_str();
        let addresses = [address, member.api_address.as_deref().unwrap_or(address)];
        let reported = member.zone.as_deref();
        reported.or_else(|| self.registration.zone_of(&names, &addresses))
    }

    fn quorum_of(&self, membership: &Membership) -> Quorum {
        let is =
            |id: &MemberId, test: fn(&MemberStatus<'_>) -> bool| self.member(id).is_some_and(test);
        quorum::count(
            &membership.configs,
            |id| is(id, |member| member.answering),
            |id| is(id, |member| member.participation.counts),
        )
    }

    fn participation(&self, member: &Member, report: Option<&NodeReport>) -> Participation {
        let answering = report.filter(|node| answers(node, self.now));
        let Some((node, status)) = answering.and_then(|node| Some((node, node.says.as_ref()?)))
        else {
            return participation::absent(member);
        };
        let connection = Connection::new(self.observation, member, status);
        let stalled =
            participation::stalled_since(self.memory, &member.id, self.observation).is_some();
        let reason = connection.divergence(&self.leader);
        let reason = reason.or(stalled.then_some(Divergence::NoNewEntries));
        let is_starting = self.is_starting(&member.id);
        let excluded = self.is_excluded(&member.id, reason.is_some());
        let evidence = connection.evidence(&self.leader);
        let evidence = evidence.filter(|_| !stalled && !is_starting);
        let report_age = self.now.since(node.at);
        Participation {
            counts: !excluded && !stalled && !is_starting && reason != Some(Divergence::NoContact),
            reason: reason.or(excluded.then_some(Divergence::NoLeader)),
            evidence,
            evidence_age_ms: evidence.map(|_| report_age + connection.contact_ms().unwrap_or(0)),
            configured_address: member.address.clone(),
            running_address: status.raft_address.clone(),
        }
    }

    /// It has returned to a cluster with a leader, and has no evidence yet.
    fn is_starting(&self, id: &MemberId) -> bool {
        self.leader.member.is_some() && self.memory.away_at.contains_key(id)
    }

    /// Whether a member that answers has not followed the leader for longer than an election
    /// explains.
    fn is_excluded(&self, id: &MemberId, diverges: bool) -> bool {
        let since = self.memory.diverging_since.get(id);
        if self.leader.status != LeaderStatus::Agreed {
            return self.is_leaderless()
                || since.is_some_and(|since| self.has_persisted(id, *since));
        }
        diverges && since.is_some_and(|since| self.has_persisted(id, *since))
    }

    /// No leader was agreed for longer than a planned transfer takes.
    pub(crate) fn lacks_leader(&self) -> bool {
        self.leaderless_ms() > TRANSFER_MS
    }

    /// No leader was agreed for longer than an election takes, so nothing replicates.
    fn is_leaderless(&self) -> bool {
        // A follower waits for up to twice its timeout, and then needs the votes.
        let own_ms = self.observation.election_timeout_ms() * 5 / 2;
        self.leaderless_ms() > self.observation.kind.profile().election_ms.max(own_ms)
    }

    /// How long no leader had been agreed at the newest poll.
    fn leaderless_ms(&self) -> u64 {
        let agreed = self.memory.leader_agreed_at;
        let agreed = agreed.filter(|_| self.leader.status != LeaderStatus::Agreed);
        agreed.map_or(0, |at| self.observation.taken_at.since(at))
    }

    /// While no leader is agreed, the result under the last one still applies.
    fn has_persisted(&self, id: &MemberId, since: Timestamp) -> bool {
        let agreed = self.memory.leader_agreed_at;
        let leader_since = self.memory.leader_observed_since;
        let until = agreed.unwrap_or(since);
        let is_new =
            leader_since.is_none_or(|leader_since| until.since(leader_since) < NEW_LEADER_MS);
        let settles = if is_new {
            ELECTION_SETTLES_MS
        } else {
            NEXT_POLL_MS
        };
        until.since(since) >= settles || self.never_followed(id, since)
    }

    /// It has not followed a leader since it started or was first observed.
    fn never_followed(&self, id: &MemberId, since: Timestamp) -> bool {
        let restarted = self.memory.restarted_at.get(id);
        let leader_is_new = self.memory.leader_since.is_some();
        restarted.is_some_and(|at| *at <= since && since.since(*at) < RESTART_SETTLES_MS)
            || (!leader_is_new && self.memory.leader_observed_since == Some(since))
    }

    fn member_status(&self, member: &'a Member) -> MemberStatus<'a> {
        let report = self
            .observation
            .nodes
            .iter()
            .find(|node| node.id == member.id);
        let lag = lag::lag(self.observation, &member.id);
        let mut status = MemberStatus {
            member,
            report,
            answering: report.is_some_and(|node| answers(node, self.now)),
            age_ms: self.age_of_answer(member, report),
            silent_ms: self.silence(member, report),
            lag,
            lagging: self.is_lagging(member, lag),
            participation: self.participation(member, report),
            state: MemberState::Unknown,
            maintenance: self
                .work
                .maintenance
                .iter()
                .find(|reservation| reservation.member == member.id),
        };
        status.state = self.state_of(&status);
        status
    }

    fn age_of_answer(&self, member: &Member, report: Option<&NodeReport>) -> Option<u64> {
        let in_this_poll = report
            .filter(|node| node.has_responded())
            .map(|node| node.at);
        in_this_poll
            .or_else(|| self.memory.last_answer.get(&member.id).copied())
            .map(|at| self.now.since(at))
    }

    fn silence(&self, member: &Member, report: Option<&NodeReport>) -> Option<u64> {
        let silent = report.filter(|node| matches!(node.answer, Answer::Silent(_)))?;
        let last_answer = self.memory.last_answer.get(&member.id);
        let began = last_answer
            .or_else(|| self.memory.silent_since.get(&member.id))
            .unwrap_or(&silent.at);
        Some(self.now.since(*began))
    }

    fn is_lagging(&self, member: &Member, lag: Option<(u64, LagSource)>) -> bool {
        lag.is_some_and(|(lag, _)| lag > self.registration.thresholds.lag_warn)
            || self.memory.lagging_since.contains_key(&member.id)
    }

    fn maybe_no_member(&self, id: &MemberId) -> bool {
        self.observation
            .notes
            .iter()
            .any(|note| matches!(note, Note::MaybeNoMember { member } if member == id))
    }

    fn state_of(&self, status: &MemberStatus<'_>) -> MemberState {
        let Some(report) = status.report else {
            return MemberState::Unknown;
        };
        if self.is_stale() {
            return MemberState::Unknown;
        }
        match &report.answer {
            Answer::Answered if self.maybe_no_member(&report.id) => MemberState::Unconfirmed,
            Answer::Silent(_) => MemberState::Unreachable,
            Answer::Sealed => MemberState::Sealed,
            Answer::NotStarted => MemberState::NotStarted,
            Answer::NotAsked => MemberState::Unconfirmed,
            Answer::InvalidResponse(_) | Answer::Denied(_) => MemberState::Unknown,
            Answer::Answered if fault(report).is_some() => MemberState::Unreachable,
            Answer::Answered if self.is_quorum_confirmed() => MemberState::Unknown,
            Answer::Answered if self.leader.member.is_none() && self.lacks_leader() => {
                MemberState::NoLeader
            }
            // At another address it never takes part.
            Answer::Answered
                if self.is_starting(&report.id)
                    && status.participation.reason != Some(Divergence::AddressChanged) =>
            {
                MemberState::Starting
            }
            Answer::Answered if !status.participation.counts => MemberState::NotReplicating,
            Answer::Answered if status.lagging => MemberState::CatchingUp,
            // Its lag is unknown: there is no leader, or no report.
            Answer::Answered if status.lag.is_none() => MemberState::Unknown,
            Answer::Answered => MemberState::InStep,
        }
    }
}

impl MemberStatus<'_> {
    /// Its report in the newest poll, if it takes part.
    pub(crate) fn says(&self) -> Option<&SelfReport> {
        self.report.and_then(active_report)
    }

    /// Unlike a refused connection, a timeout does not show that the process has stopped.
    pub(crate) fn has_timed_out(&self) -> bool {
        self.report
            .is_some_and(|report| report.response.status == Some(ResponseStatus::Timeout))
    }

    /// It was added, and its process has never joined.
    pub(crate) fn has_never_run(&self) -> bool {
        self.report
            .is_some_and(|report| report.answer == Answer::NotStarted && report.asked.is_none())
    }

    pub(crate) fn fault(&self) -> Option<&str> {
        self.report.and_then(fault)
    }
}

fn fault(report: &NodeReport) -> Option<&str> {
    report
        .says
        .as_ref()
        .filter(|_| report.answered())?
        .fault
        .as_deref()
}

fn answers(node: &NodeReport, now: Timestamp) -> bool {
    let takes_part = node.answered() && fault(node).is_none();
    takes_part && now.since(node.at) <= ANSWER_HOLDS_MS
}

/// Sorts `node-2` before `node-10`.
fn natural_key(text: &str) -> (String, u64, String) {
    let head = text.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = text
        .get(head.len()..)
        .and_then(|digits| digits.parse().ok())
        .unwrap_or(0);
    (head.to_owned(), number, text.to_owned())
}
