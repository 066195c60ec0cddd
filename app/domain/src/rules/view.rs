//! Renders the state of a cluster at a given moment. Pure: call it again when time has passed, so
//! that an old poll never passes for a current one.
//!
//! It judges the actions that it offers and the changes that issues advise, so that no button leads
//! to a refusal.

use quorate_model::{
    Action, ActionVerdict, Answer, Check, ClusterName, ClusterSummary, ClusterView, Hazard, Issue,
    IssueCode, Leader, LeaderStatus, Level, Member, MemberState, MemberView, NextStep, Note,
    Observation, PictureMember, Quorum, ReasonCode, Registration, Timestamp, Unseal, Verb, Verdict,
    capability,
};

use crate::{
    rules::{
        issues,
        observe::{
            leader,
            leader::CLAIM_HOLDS_MS,
            links, serving,
            serving::ReadinessEvidence,
            status::{ClusterStatus, MemberStatus},
            traffic::zone_round_trips,
            zones::zones,
        },
        preflight,
    },
    state::{ClusterState, Memory},
    text,
};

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
    add_actions(&mut view);
    check_next_steps(&mut view);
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
        zones: view.zones.iter().map(|zone| zone.name.clone()).collect(),
        sentence: view.sentence.clone(),
        verdict: view.verdict,
        leader: view.leader.clone(),
        quorum: view.quorum.clone(),
        worst_lag: view.worst_lag,
        issues: view.issues.clone(),
        age_ms: view.age_ms,
        members: view.members.iter().map(PictureMember::of).collect(),
        lag_history: worst_lag_history(view),
        work: text::open_work(view),
        proposal: super::urgency::proposal(view)
            .filter(|_| view.quorum.holds())
            .cloned(),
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
        lock: state.work.effective_lock().clone(),
        setups: std::collections::BTreeMap::new(),
        cluster_id: state.memory.lineage.cluster_id.clone(),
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
    view.setups = observation.setups();
    view.observed_at = Some(observation.taken_at);
    view.age_ms = Some(status.age_ms());
    view.quorum = issues::safe_quorum(status, &found);
    view.sentence = if status.is_stale() {
        text::poll_is_old(status.age_ms())
    } else if let Some(sentence) = found.iter().find_map(lineage_sentence) {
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
        let reserved = status
            .members
            .iter()
            .filter(|member| member.maintenance.is_some());
        let names: Vec<&str> = reserved.map(|member| member.member.label()).collect();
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
fn lineage_sentence(issue: &Issue) -> Option<String> {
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
    let is_split = |issue: &Issue| issue.code == IssueCode::ClusterSplit && issue.member.is_none();
    let is_silent = |member: &MemberStatus<'_>| {
        matches!(
            member.report.map(|report| &report.answer),
            Some(Answer::Silent(_))
        )
    };
    let voters = status
        .members
        .iter()
        .filter(|member| member.member.role.votes());
    let may_respond = voters.filter(|voter| !is_silent(voter)).count();
    let majority = status.quorum.majority;
    if found.iter().any(is_split) {
        text::WhyUnknown::Split
    } else if found
        .iter()
        .any(|issue| issue.code == IssueCode::ClusterReplaced)
    {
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
    let readiness = serving::readiness(ReadinessEvidence {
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
        maintenance: row.maintenance.map(|reservation| reservation.id.clone()),
        term: says.and_then(|says| says.term),
        last_index: says
            .and_then(|says| says.last_index)
            .or_else(|| memory.last_index.get(&member.id).copied()),
        applied_index: says
            .and_then(|says| says.applied_index)
            .or_else(|| memory.last_applied.get(&member.id).copied()),
        lag: row.lag.map(|(lag, _)| lag),
        lag_source: row.lag.map(|(_, source)| source),
        last_contact_ms: progress.and_then(|progress| progress.last_contact_ms),
        age_ms: row.age_ms.filter(|_| !row.has_never_run()),
        answering: row.answering,
        is_lost: status.leader.member.is_some()
            && !agreed
            && !row.participation.counts
            && progress.is_some_and(|progress| progress.is_lost),
        cannot_reach: links::unreached(status, row).map(|ids| ids.into_iter().cloned().collect()),
        store_full: says
            .and_then(|says| says.store)
            .is_some_and(|store| store.is_full()),
        store: says.and_then(|says| says.store),
        response: row.report.and_then(|report| report.response.status),
        unseal: row.report.and_then(|report| report.response.unseal),
        participation: row.participation.clone(),
        readiness,
        reads: serving::reads(readiness, agreed),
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
        requests_per_second: traffic.map(|traffic| traffic.requests_per_second),
        reads_per_second: traffic.map(|traffic| traffic.reads_per_second),
    }
}

fn texts_about(member: &Member, found: &[Issue]) -> Vec<String> {
    found
        .iter()
        .filter(|issue| issue.member.as_ref() == Some(&member.id))
        // They are already shown as `maintenance` and `policy`.
        .filter(|issue| !matches!(issue.code, IssueCode::InMaintenance | IssueCode::PolicyActs))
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

/// Whether a cluster counts as an issue: in the summary sentence, in the filter, and for the alarm
/// in the navigation.
#[must_use]
pub fn needs_attention(cluster: &ClusterSummary) -> bool {
    cluster.verdict != Verdict::Ok
}

/// Adds the allowed actions for each member and for the whole cluster.
fn add_actions(view: &mut ClusterView) {
    let rows: Vec<Vec<ActionVerdict>> = view
        .members
        .iter()
        .map(|member| row_actions(view, member))
        .collect();
    view.actions = vec![
        verdict_of(
            view,
            &Action::AddLearner {
                address: String::new(),
                member: None,
            },
        ),
        verdict_of(view, &Action::Snapshot),
        transfer_away(view),
    ];
    if capability::of(&view.capabilities, Verb::CheckIntegrity).is_some() {
        let check = verdict_of(view, &Action::CheckIntegrity);
        view.actions.push(check);
    }
    if capability::of(&view.capabilities, Verb::Compact).is_some() {
        let compact = verdict_of(view, &Action::Compact);
        view.actions.push(compact);
    }
    if view.issue(IssueCode::BackendAlarm).is_some() {
        let disarm = verdict_of(view, &Action::Disarm);
        view.actions.push(disarm);
    }
    if view.issues.iter().any(Issue::awaits_acceptance) {
        let accept = verdict_of(view, &Action::AcceptCluster);
        view.actions.push(accept);
    }
    for (member, actions) in view.members.iter_mut().zip(rows) {
        member.actions = actions;
    }
}

/// The verbs that apply to a row. A refused one stays, with its reason.
fn row_actions(view: &ClusterView, member: &MemberView) -> Vec<ActionVerdict> {
    let id = || member.id.clone();
    let promote = || verdict_of(view, &Action::Promote { member: id() });
    let demote = || verdict_of(view, &Action::Demote { member: id() });
    let remove = || verdict_of(view, &Action::Remove { member: id() });
    let mut row = Vec::new();
    if view.is_led_by(&member.id) {
        row.push(transfer_away(view));
    } else if member.votes() && preflight::can_choose_leader(view) {
        row.push(verdict_of(view, &Action::Transfer { member: Some(id()) }));
    }
    // The opposite action cancels a pending role change.
    if !member.votes() || member.wanted_role.is_some() {
        row.push(promote());
    }
    if member.votes() || member.wanted_role.is_some() {
        row.push(demote());
    }
    row.push(remove());
    if capability::of(&view.capabilities, Verb::Defragment).is_some() {
        row.push(verdict_of(view, &Action::Defragment { member: id() }));
    }
    row
}

/// Whether leadership can be moved at all.
fn transfer_away(view: &ClusterView) -> ActionVerdict {
    verdict_of(view, &preflight::transfer_away(view))
}

pub(crate) fn verdict_of(view: &ClusterView, action: &Action) -> ActionVerdict {
    let checks = preflight::check(view, action);
    let against = || checks.iter().filter(|check| check.level > Level::Allow);
    ActionVerdict {
        action: action.verb(),
        verdict: preflight::worst(&checks),
        reasons: against().map(|check| check.code).collect(),
        text: against().next().map(|check| check.text.clone()),
    }
}

fn check_next_steps(view: &mut ClusterView) {
    let checked: Vec<Vec<NextStep>> = view
        .issues
        .iter()
        .map(|issue| checked_next_steps(view, issue))
        .collect();
    for (issue, next_steps) in view.issues.iter_mut().zip(checked) {
        if issue.next_steps != next_steps {
            issue.edit_next_steps(|steps| *steps = next_steps);
        }
    }
}

/// Names the successor in transfers. If a change lacks voters, the steps that bring them back come
/// first. If a change would still be refused, its step says why, and neither it nor the later ones are
/// offered.
fn checked_next_steps(view: &ClusterView, issue: &Issue) -> Vec<NextStep> {
    let mut steps = issue.next_steps.clone();
    for step in &mut steps {
        if step.action == Some(Action::Transfer { member: None }) {
            step.action = Some(preflight::transfer_away(view));
        }
    }
    // A preview polls again, so an old poll says nothing about it.
    if view.age_ms.is_some_and(|age| age > CLAIM_HOLDS_MS) {
        return steps;
    }
    let mut refused = first_refused(view, &steps);
    let lacks_voters =
        matches!(&refused, Some((_, refusal)) if refusal.code == ReasonCode::QuorumWouldBeLost);
    if lacks_voters && !is_about_missing_voter(view, issue) {
        steps = [bring_back_or_remove_voters(view), steps].concat();
        refused = first_refused(view, &steps);
    }
    if let Some((refused_at, refusal)) = refused {
        for (at, step) in steps.iter_mut().enumerate().skip(refused_at) {
            if at == refused_at {
                step.text = text::step_refused(&step.text, &refusal.text);
            }
            (step.action, step.plan) = (None, None);
        }
    }
    steps
}

/// The position of the first change with a refusal that the changes before it do not lift.
fn first_refused(view: &ClusterView, steps: &[NextStep]) -> Option<(usize, Check)> {
    let mut earlier = Vec::new();
    for (at, step) in steps.iter().enumerate() {
        let Some(action) = &step.action else { continue };
        let refusal = preflight::check(view, action)
            .into_iter()
            .find(|check| check.level == Level::Refuse && !is_lifted(view, check.code, &earlier));
        if let Some(refusal) = refusal {
            return Some((at, refusal));
        }
        earlier.push(action);
    }
    None
}

/// Whether a refusal ends with the `earlier` changes.
fn is_lifted(view: &ClusterView, code: ReasonCode, earlier: &[&Action]) -> bool {
    let mut changes = earlier.iter();
    match code {
        // The running change is usually one of these steps.
        ReasonCode::ChangeRunning | ReasonCode::PlanRunning => true,
        ReasonCode::IsLeader => changes.any(|action| matches!(action, Action::Transfer { .. })),
        // These depend on who is a member. The poll after the removal judges them again.
        ReasonCode::QuorumWouldBeLost | ReasonCode::DataDiffers | ReasonCode::ViewsDiffer => {
            changes.any(|action| matches!(action, Action::Remove { .. }))
        }
        ReasonCode::StoreFull => view.members.iter().filter(|full| full.store_full).all(|full| {
            earlier.iter().any(|action| matches!(action, Action::Defragment { member } | Action::Remove { member } if *member == full.id))
        }),
        _ => false,
    }
}

fn is_about_missing_voter(view: &ClusterView, issue: &Issue) -> bool {
    let member = issue.member.as_ref().and_then(|id| view.member(id));
    issue.code.hazard() == Some(Hazard::Unavailable)
        && member.is_some_and(|member| member.votes() && !member.takes_part())
}

/// The advice for each missing voter, up to its removal. Its replacement can wait.
fn bring_back_or_remove_voters(view: &ClusterView) -> Vec<NextStep> {
    let issues = view.issues.iter();
    let missing = issues.filter(|issue| is_about_missing_voter(view, issue));
    let parts = missing.filter_map(|issue| {
        let mut parts = issue
            .next_steps
            .split_inclusive(|step| step.action.is_some());
        parts.next()
    });
    parts.flatten().cloned().collect()
}

#[cfg(test)]
mod tests;
