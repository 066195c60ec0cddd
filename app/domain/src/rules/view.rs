//! Renders the state of a cluster at a given moment. Pure: call it again when time has passed, so
//! that an old poll never passes for a current one.

use quorate_model::{
    ActionVerdict, Answer, ClusterName, ClusterSummary, ClusterView, Issue, IssueCode, LagSource,
    Leader, LeaderStatus, Member, MemberState, MemberView, Note, Observation, PictureMember,
    PolicyState, PolicyStatus, Quorum, Registration, Timestamp, Unseal, Verdict, Zone,
    ZoneRoundTrip,
};

use crate::{
    rules::{
        issues,
        observe::{
            leader,
            leader::CLAIM_HOLDS_MS,
            links, readiness,
            readiness::Evidence,
            status::{ClusterStatus, MemberStatus},
            traffic::zone_round_trips,
            zones::zones,
        },
    },
    state::{ClusterState, Memory},
    text,
};

mod actions;
mod next_steps;

pub(crate) use actions::verdict_of;

/// Renders the state at `now`.
#[must_use]
pub fn render(state: &ClusterState, now: Timestamp) -> ClusterView {
    let mut view = initial_view(state);
    if let Some(observation) = &state.observation {
        let status = ClusterStatus::new(
            &state.registration,
            observation,
            &state.memory,
            &state.work,
            now,
        );
        apply_status(&mut view, &status);
    }
    actions::add_actions(&mut view);
    next_steps::check_next_steps(&mut view);
    view
}

/// The row of a view in the cluster list.
#[must_use]
pub fn summary(view: &ClusterView) -> ClusterSummary {
    ClusterSummary {
        name: view.name.clone(),
        kind: view.kind,
        title: view.title.clone(),
        version: view.version.clone(),
        tags: view.tags.clone(),
        zones: view.zones.iter().map(|it| it.name.clone()).collect(),
        sentence: view.sentence.clone(),
        verdict: view.verdict,
        leader: view.leader.clone(),
        quorum: view.quorum.clone(),
        worst_lag: view.worst_lag,
        issues: view.issues.clone(),
        age_ms: view.age_ms,
        members: view
            .members
            .iter()
            .map(|member| PictureMember::of(member, false))
            .collect(),
        lag_history: worst_lag_history(view),
        work: text::open_work(view),
    }
}

/// The largest lag of any member at each sample, aligned at the newest.
fn worst_lag_history(view: &ClusterView) -> Vec<u64> {
    let length = view
        .members
        .iter()
        .map(|member| member.lag_history.len())
        .max()
        .unwrap_or(0);
    let mut worst = vec![0; length];
    for member in &view.members {
        for (place, lag) in worst.iter_mut().rev().zip(member.lag_history.iter().rev()) {
            *place = (*place).max(*lag);
        }
    }
    worst
}

/// The view before the first poll, from the configuration only.
fn initial_view(state: &ClusterState) -> ClusterView {
    let Registration {
        name,
        kind,
        tags,
        thresholds,
        read_only,
        ..
    } = &state.registration;
    ClusterView {
        name: name.clone(),
        kind: *kind,
        title: kind.title().to_owned(),
        version: None,
        tags: tags.clone(),
        revision: None,
        observed_at: None,
        age_ms: None,
        sentence: text::never_polled(),
        leader_sentence: String::new(),
        verdict: Verdict::Unknown,
        leader: Leader {
            status: LeaderStatus::Unknown,
            member: None,
            term: None,
            votes: std::collections::BTreeMap::new(),
            since: None,
        },
        quorum: Quorum::default(),
        members: Vec::new(),
        issues: Vec::new(),
        capabilities: Vec::new(),
        actions: Vec::new(),
        worst_lag: None,
        running_change: state.running_change.clone(),
        maintenance: state.work.maintenance.clone(),
        plan: state.work.plan.clone(),
        policy: state.work.policy.clone(),
        removes_after_ms: None,
        downgrade_to: None,
        needs_unseal_keys: false,
        is_seal_untested: false,
        thresholds: *thresholds,
        read_only: *read_only,
        tolerance_history: state.memory.tolerance_history.clone(),
        last_snapshot_at: state.memory.last_snapshot_at,
        snapshots: state.memory.snapshots.clone(),
        zones: Vec::new(),
        zone_round_trips: Vec::new(),
        round_trip_text: None,
        group: None,
        groups: None,
    }
}

fn apply_status(view: &mut ClusterView, status: &ClusterStatus<'_>) {
    let observation = status.observation;
    let found = issues::issues(status);
    view.kind = observation.kind;
    view.title = title(observation);
    view.version.clone_from(&observation.version);
    view.revision = observation.revision();
    view.removes_after_ms = observation.removes_after_ms();
    view.downgrade_to = observation.downgrade_to();
    view.needs_unseal_keys = observation.notes.contains(&Note::ManualUnseal);
    view.is_seal_untested = observation.notes.contains(&Note::SealUntested);
    view.observed_at = Some(observation.taken_at);
    view.age_ms = Some(status.age_ms());
    view.quorum = issues::safe_quorum(status, &found);
    view.sentence = if status.is_stale() {
        text::poll_is_old(status.age_ms())
    } else if let Some(sentence) = found.iter().find_map(history_sentence) {
        sentence
    } else if status.lacks_leader() && status.quorum.holds() {
        text::sentence_without_leader(&status.quorum)
    } else if status.is_quorum_confirmed() {
        text::sentence_majority_unreachable(&status.quorum)
    } else if !status.quorum.holds() && status.may_hold_quorum() {
        text::sentence_unreported(&status.quorum)
    } else if status.quorum.answering == 0 && status.has_sealed_voter() {
        text::sentence_all_sealed()
    } else {
        let reserved = status.members.iter().filter(|it| it.maintenance.is_some());
        let names: Vec<&str> = reserved.map(|it| it.member.label()).collect();
        text::with_maintenance(text::cluster_sentence(&view.quorum), &names)
    };
    view.leader_sentence = leader_sentence(status, &found);
    view.verdict = issues::verdict(status, &found);
    view.leader = status.leader.clone();
    view.members = status
        .members
        .iter()
        .map(|row| member(status, row, &found))
        .collect();
    view.worst_lag = view
        .members
        .iter()
        .filter(|member| !view.is_led_by(&member.id))
        .filter_map(|member| member.lag)
        .max();
    view.issues = found;
    view.zones = zones(view);
    view.zone_round_trips = zone_round_trips(&view.members, status.memory, status.now);
    view.round_trip_text = text::round_trips(&view.zone_round_trips);
    view.capabilities.clone_from(&observation.capabilities);
}

/// A count of voters would mislead while they do not share the known history.
fn history_sentence(issue: &Issue) -> Option<String> {
    match (issue.code, &issue.member) {
        (IssueCode::ClusterSplit, None) => Some(text::sentence_split()),
        (IssueCode::ClusterReplaced, _) => Some(text::sentence_replaced()),
        _ => None,
    }
}

/// "OpenBao 2.7.2", "openraft 0.10.0-alpha.37"
fn title(observation: &Observation) -> String {
    let backend = text::backend(observation);
    match &observation.version {
        Some(version) => format!("{backend} {version}"),
        None => backend,
    }
}

fn why_leader_is_unknown(status: &ClusterStatus<'_>, found: &[Issue]) -> text::WhyUnknown {
    let is_split = |it: &Issue| it.code == IssueCode::ClusterSplit && it.member.is_none();
    let is_silent = |it: &MemberStatus<'_>| {
        matches!(
            it.report.map(|report| &report.answer),
            Some(Answer::Silent(_))
        )
    };
    let voters = status.members.iter().filter(|it| it.member.role.votes());
    let may_respond = voters.filter(|it| !is_silent(it)).count();
    let majority = status.quorum.majority;
    if found.iter().any(is_split) {
        text::WhyUnknown::Split
    } else if found.iter().any(|it| it.code == IssueCode::ClusterReplaced) {
        text::WhyUnknown::Replaced
    } else if issues::is_unpolled(status) {
        text::WhyUnknown::NoCredential
    } else if status.members.is_empty() {
        text::WhyUnknown::NoMembership
    } else if u32::try_from(may_respond).is_ok_and(|count| count < majority) {
        text::WhyUnknown::Silent
    } else if status.quorum.answering >= majority {
        text::WhyUnknown::Slow
    } else {
        text::WhyUnknown::Unreported
    }
}

fn leader_sentence(status: &ClusterStatus<'_>, found: &[Issue]) -> String {
    let polled = leader::leader(status.observation, status.observation.taken_at).member;
    let leader = &status.leader;
    let last = leader.member.as_ref().or(polled.as_ref());
    text::leader_sentence(&text::Leading {
        leader,
        name: last.map(|id| status.name(id)),
        for_ms: leader.since.map(|since| status.now.since(since)),
        naming: leader
            .member
            .as_ref()
            .and_then(|id| leader.votes.get(id))
            .map_or(0, Vec::len),
        answering: status.quorum.answering,
        names: &issues::named_leaders(status),
        age_ms: status.age_ms(),
        is_old: status.age_ms() > CLAIM_HOLDS_MS,
        why_unknown: why_leader_is_unknown(status, found),
    })
}

fn member(status: &ClusterStatus<'_>, row: &MemberStatus<'_>, found: &[Issue]) -> MemberView {
    let member = row.member;
    let says = row.says();
    let memory = status.memory;
    let agreed = status.leader.member.as_ref() == Some(&member.id);
    let progress = status.observation.progress.get(&member.id);
    let traffic = memory.recent_traffic(&member.id, status.now);
    let traffic = traffic.filter(|_| row.answering);
    let readiness = readiness::readiness(Evidence {
        answer: row
            .report
            .map(|report| &report.answer)
            .filter(|_| !status.is_stale()),
        alive: row.fault().is_none(),
        leads: agreed,
        names_a_leader: says.is_some_and(|says| says.names_leader.is_some()),
        lag: row.lag.map(|(lag, _)| lag),
        lagging: row.lagging,
    });
    MemberView {
        id: member.id.clone(),
        name: member.name.clone(),
        address: member.address.clone(),
        api_address: member.api_address.clone(),
        host_names: status
            .registration
            .hosts
            .aliases
            .of(member
                .address
                .split(',')
                .chain(member.api_address.as_deref()))
            .to_vec(),
        zone: status.zone(member).map(str::to_owned),
        role: member.role,
        wanted_role: member.wanted_role.filter(|wanted| *wanted != member.role),
        state: row.state,
        state_text: state_text(status, row),
        maintenance: row.maintenance.map(|it| it.id.clone()),
        term: says.and_then(|says| says.term),
        last_index: says
            .and_then(|says| says.last_index)
            .or_else(|| memory.last_index.get(&member.id).copied()),
        applied_index: says
            .and_then(|says| says.applied_index)
            .or_else(|| memory.last_applied.get(&member.id).copied()),
        lag: row.lag.map(|(lag, _)| lag),
        lag_source: row.lag.map(|(_, source)| source),
        last_contact_ms: progress.and_then(|it| it.last_contact_ms),
        age_ms: row.age_ms,
        answering: row.answering,
        is_lost: status.leader.member.is_some()
            && !agreed
            && !row.participation.counts
            && progress.is_some_and(|it| it.is_lost),
        cannot_reach: links::unreached(status, row).map(|ids| ids.into_iter().cloned().collect()),
        store_full: says
            .and_then(|says| says.store)
            .is_some_and(|store| store.is_full()),
        store: says.and_then(|says| says.store),
        response: row.report.and_then(|report| report.response.status),
        unseal: row.report.and_then(|report| report.response.unseal),
        participation: row.participation.clone(),
        readiness,
        reads: readiness::reads(readiness, agreed),
        names_leader: says.and_then(|says| says.names_leader.clone()),
        claims_leadership: says.is_some_and(|says| says.claims_leadership),
        instance: says.and_then(|says| says.instance.clone()),
        version: says
            .and_then(|says| says.version.clone())
            .or_else(|| row.report?.response.sealed_version.clone()),
        issues: texts_about(member, found),
        actions: Vec::new(),
        lag_history: lag_history(memory, member),
        restarted_ms: memory
            .restarted_at
            .get(&member.id)
            .map(|at| status.now.since(*at)),
        requests_per_second: traffic.map(|it| it.requests_per_second),
        reads_per_second: traffic.map(|it| it.reads_per_second),
    }
}

fn texts_about(member: &Member, found: &[Issue]) -> Vec<String> {
    found
        .iter()
        .filter(|issue| issue.member.as_ref() == Some(&member.id))
        // They are already shown as `maintenance` and `policy`.
        .filter(|it| !matches!(it.code, IssueCode::InMaintenance | IssueCode::PolicyActs))
        .map(|issue| issue.text.clone())
        .collect()
}

fn lag_history(memory: &Memory, member: &Member) -> Vec<u64> {
    memory
        .lag_history
        .get(&member.id)
        .map(|samples| samples.iter().map(|(_, lag)| *lag).collect())
        .unwrap_or_default()
}

/// The status that a member reported, or why it did not answer; `None` if it is in sync.
fn state_text(status: &ClusterStatus<'_>, row: &MemberStatus<'_>) -> Option<String> {
    if status.is_stale() {
        return Some(text::poll_is_old(status.age_ms()));
    }
    if let Some(fault) = row.fault() {
        return Some(fault.to_owned());
    }
    match (row.state, row.report.map(|report| &report.answer)) {
        (MemberState::InStep | MemberState::Starting | MemberState::NoLeader, _) => None,
        (MemberState::NotReplicating, _) => status.why_not_replicating(row),
        (MemberState::CatchingUp, _) => row.lag.map(|(lag, _)| text::behind(lag)),
        (_, Some(Answer::Silent(why))) => Some(text::silent(row.age_ms.and(row.silent_ms), why)),
        (_, Some(Answer::InvalidResponse(why) | Answer::Denied(why))) => Some(why.clone()),
        (_, Some(Answer::Answered)) => Some(text::lag_not_known()),
        (_, Some(Answer::NotAsked)) => Some(text::address_unknown()),
        (_, None) => Some(text::member_not_polled_yet()),
        (_, Some(Answer::Sealed)) => match row.report?.response.unseal? {
            Unseal::Keys(progress) => Some(text::keys_entered(progress)),
            Unseal::Migration | Unseal::Automatic => None,
        },
        (_, Some(Answer::NotStarted)) => None,
    }
}

/// All issues of all clusters and (without a cluster) of Quorate itself: worst first, then
/// longest first.
#[must_use]
pub fn issues_by_severity(
    fleet: &[ClusterSummary],
    console: &[Issue],
) -> Vec<(Option<ClusterName>, Issue)> {
    let of_clusters = fleet.iter().flat_map(|cluster| {
        let issues = cluster.issues.iter();
        issues.map(|issue| (Some(cluster.name.clone()), issue.clone()))
    });
    let own = console.iter().map(|issue| (None, issue.clone()));
    let mut all: Vec<_> = own.chain(of_clusters).collect();
    all.sort_by(|(_, a), (_, b)| b.severity.cmp(&a.severity).then(a.since.cmp(&b.since)));
    all
}

/// A majority answers, but no leader is confirmed. A poll that is merely too old does not count.
#[must_use]
pub const fn is_leaderless(status: LeaderStatus) -> bool {
    matches!(status, LeaderStatus::None | LeaderStatus::Disputed)
}

/// Sorts clusters most at risk first: those of unknown state, then those without quorum, then those
/// without a leader, then others that are at risk, each by lowest fault tolerance.
#[must_use]
pub fn risk_order(cluster: &ClusterSummary) -> impl Ord + use<> {
    let lost = matches!(cluster.verdict, Verdict::Unknown | Verdict::NoQuorum);
    let verdict = if lost { cluster.verdict } else { Verdict::Ok };
    (
        std::cmp::Reverse(verdict),
        !is_leaderless(cluster.leader.status),
        cluster.verdict == Verdict::Ok,
        cluster.quorum.tolerates,
    )
}

/// Whether a cluster counts as a problem: in the summary sentence, in the filter, and for the alarm
/// in the navigation.
#[must_use]
pub fn needs_attention(cluster: &ClusterSummary) -> bool {
    cluster.verdict != Verdict::Ok
}

#[cfg(test)]
mod tests;
