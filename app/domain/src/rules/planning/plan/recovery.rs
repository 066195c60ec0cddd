//! Plans a recovery: chooses the source and the method, and refuses what would heal or do harm.
//!
//! Unlike other plans, it cannot judge its steps by a projected cluster, because there is no cluster. So it
//! fixes what the result must be, and the executor compares the nodes with that.

use quorate_model::{
    Check, Class, ClusterView, Deployment, Goal, IssueCode, LeaderStatus, Level, Member,
    MemberState, MemberView, Plan, PlanState, ReasonCode, RecoveryMethod, RecoveryOptions,
    RecoveryProcedure, RecoverySource, RestorableSnapshot, Role, SourceKind, Timestamp, Verb,
    Verdict, capability,
};

use super::{assemble_recovery, invalid, refusal};
use crate::{rules::observe::groups::GroupTable, state::ClusterState, text};

pub(super) mod proof;
mod sources;
mod steps;
mod survivors;
mod tasks;
pub(super) mod undo;
mod upload;

pub use proof::{cluster_id_of, contradiction};
pub use sources::options;
use survivors::Survivor;
pub use survivors::members;
pub(crate) use upload::slow_upload;

/// What a recovery is based on.
#[derive(Clone, Copy, Debug)]
pub struct RecoverySituation<'a> {
    /// A cluster, one group, or a program with many groups.
    pub view: &'a ClusterView,
    /// What `view` was rendered from.
    pub state: &'a ClusterState,
    /// Of the program, also if `view` shows one of its groups.
    pub group_table: Option<&'a GroupTable>,
    /// Newest first.
    pub snapshots: &'a [RestorableSnapshot],
    pub credential_created_at: Option<Timestamp>,
    /// The cluster's recent plans that have ended, newest first.
    pub ended_plans: &'a [Plan],
    /// Otherwise the plan is only printed, and a person takes every step.
    pub has_server: bool,
    pub now: Timestamp,
}

impl RecoverySituation<'_> {
    fn has_recover_template(&self) -> bool {
        let deployment = &self.state.registration.hosts.deployment;
        matches!(deployment, Deployment::Custom(templates) if templates.recover.is_some())
    }
}

#[derive(Clone, Copy)]
enum ChosenSource<'a> {
    Member(&'a Survivor),
    Snapshot(&'a RestorableSnapshot),
}

/// The decisions of one recovery.
struct Choice<'a> {
    situation: &'a RecoverySituation<'a>,
    survivors: &'a [Survivor],
    source: ChosenSource<'a>,
    method: RecoveryMethod,
    with: &'a [String],
}

/// Whether the cluster, or every group of the program, takes writes under its known history.
pub(super) fn has_leader(view: &ClusterView) -> bool {
    match &view.groups {
        Some(groups) => {
            let count = |class| groups.classes.get(&class).copied().unwrap_or(0);
            view.verdict != Verdict::Unknown && LOST.into_iter().all(|class| count(class) == 0)
        }
        None => view.leader.status == LeaderStatus::Agreed && view.quorum.holds(),
    }
}

fn unsealing_heals(view: &ClusterView) -> bool {
    let could_vote = |member: &&MemberView| {
        member.votes() && (member.answering || member.state == MemberState::Sealed)
    };
    let could_vote = u32::try_from(view.members.iter().filter(could_vote).count());
    let needed = view.quorum.majority.max(1);
    view.quorum.answering < needed && could_vote.is_ok_and(|count| count >= needed)
}

const LOST: [Class; 3] = [Class::NoQuorum, Class::NoLeader, Class::Unknown];

/// The steps of a recovery, as a preview. On a cluster that would heal it is a runbook: its checks
/// contain a refusal, and it must not be started.
///
/// # Errors
/// Why the source does not exist or does not fit.
pub fn plan(goal: &Goal, situation: &RecoverySituation<'_>) -> Result<Plan, Vec<Check>> {
    let view = situation.view;
    let Goal::Recover {
        from,
        from_snapshot,
        undo,
        with,
    } = goal
    else {
        return Err(invalid(text::nothing_to_do()));
    };
    match undo {
        Some(_) if from.is_some() || from_snapshot.is_some() => {
            return Err(invalid(text::two_sources()));
        }
        Some(id) => return undo::plan(goal, id, situation),
        None => {}
    }
    let options = options(situation);
    if !options.is_supported {
        return Err(refusal(ReasonCode::NotSupported, options.text));
    }
    let survivors = survivors::of(situation);
    let source = choose(
        situation,
        &survivors,
        &options,
        from.as_deref(),
        from_snapshot.as_deref(),
    )?;
    let restores = view.kind.recovery_procedure().restores_by_api() && options.has_leader;
    let choice = Choice {
        situation,
        survivors: &survivors,
        source,
        method: match source {
            ChosenSource::Member(_) => RecoveryMethod::Survivor,
            ChosenSource::Snapshot(_) if restores => RecoveryMethod::Restore,
            ChosenSource::Snapshot(_) => RecoveryMethod::Rebuild,
        },
        with,
    };
    let mut checks = choice.checks(&options)?;
    let recovery = choice.result(options)?;
    let (steps, notes) = choice.steps(&recovery)?;
    for member in recovery
        .members
        .iter()
        .filter(|_| with.is_empty() && choice.method != RecoveryMethod::Restore)
    {
        if view
            .issue_about(IssueCode::RaftAddressUnreachable, &member.id)
            .is_some()
        {
            let text = text::address_seems_dead(member.label(), &member.address);
            checks.push(Check::new(Level::Refuse, ReasonCode::InvalidGoal, text));
        }
    }
    checks.sort_by_key(|check| std::cmp::Reverse(check.level));
    // A second attempt must not take `latest` for the snapshot that the first one has saved.
    let id = Some(recovery.source.clone());
    let is_member = choice.method == RecoveryMethod::Survivor;
    let goal = Goal::Recover {
        from: id.clone().filter(|_| is_member),
        from_snapshot: id.filter(|_| !is_member),
        undo: None,
        with: with.clone(),
    };
    Ok(Plan {
        checks,
        notes,
        ..assemble_recovery(&goal, view, &situation.state.registration, steps, recovery)
    })
}

/// The checks that do not depend on the source.
fn start_checks(situation: &RecoverySituation<'_>) -> Vec<Check> {
    let view = situation.view;
    let mut checks = Vec::new();
    let mut add = |level, code, text| checks.push(Check::new(level, code, text));
    if view.read_only && situation.has_server {
        add(Level::Refuse, ReasonCode::ReadOnly, text::read_only());
    }
    match &view.plan {
        Some(open) if open.is_recovery => add(
            Level::Refuse,
            ReasonCode::PlanRunning,
            text::plan_is_open(&open.title),
        ),
        Some(open) => {
            let text = text::cancels_plan(&open.title);
            checks.push(Check::new(Level::Warn, ReasonCode::PlanRunning, text).about(&open.id));
        }
        None => {}
    }
    checks
}

fn choose<'a>(
    situation: &RecoverySituation<'a>,
    survivors: &'a [Survivor],
    options: &RecoveryOptions,
    from: Option<&str>,
    from_snapshot: Option<&str>,
) -> Result<ChosenSource<'a>, Vec<Check>> {
    let member = |name: &str| {
        let with = |is_meant: &dyn Fn(&Member) -> bool| -> Vec<&Survivor> {
            survivors
                .iter()
                .filter(|survivor| is_meant(&survivor.member))
                .collect()
        };
        let by_id = with(&|member| member.id.as_str() == name);
        let mut named = with(&|member| member.name == name || member.label() == name);
        if named.is_empty() {
            let on_host = situation.view.members_matching(name);
            named = with(&|member| on_host.iter().any(|listed| listed.id == member.id));
        }
        match (by_id.as_slice(), named.as_slice()) {
            ([one], _) | ([], [one]) => Ok(ChosenSource::Member(one)),
            (_, named) => Err(invalid(text::not_one_member(name, named.len()))),
        }
    };
    let snapshot = |id: &str| {
        let found = situation
            .snapshots
            .iter()
            .find(|snapshot| snapshot.id == id);
        let found = found.map(ChosenSource::Snapshot);
        found.ok_or_else(|| invalid(text::no_such_snapshot(id)))
    };
    let mut available = options.sources.iter().filter(|source| source.is_available);
    match (from, from_snapshot) {
        (Some(_), Some(_)) => Err(invalid(text::two_sources())),
        (Some(name), None) => member(name),
        (None, Some("latest")) => latest(situation).map(ChosenSource::Snapshot),
        (None, Some(id)) => snapshot(id),
        // A healthy cluster never goes back in time unless a snapshot is named.
        (None, None) => match available.find(|source| !options.has_leader || source.at.is_none()) {
            Some(best) if best.kind == SourceKind::Snapshot => snapshot(&best.id),
            Some(best) => member(&best.id),
            None => Err(invalid(text::no_source())),
        },
    }
}

/// The newest snapshot. If that is unusable, the user chooses: an older one loses more.
fn latest<'a>(situation: &RecoverySituation<'a>) -> Result<&'a RestorableSnapshot, Vec<Check>> {
    let newest = situation
        .snapshots
        .iter()
        .filter(|snapshot| !sources::is_of_other_cluster(situation, snapshot))
        .max_by_key(|snapshot| snapshot.at)
        .ok_or_else(|| invalid(text::no_usable_snapshot()))?;
    // A recovery first saves the data that it replaces. A user who repeats its command does not mean that copy.
    for plan in situation.ended_plans {
        if let Goal::Recover {
            from_snapshot: Some(source),
            ..
        } = &plan.goal
            && plan.state != PlanState::Succeeded
            && (plan.created_at..=plan.ended_at).contains(&Some(newest.at))
        {
            return Err(invalid(text::latest_is_ambiguous(&newest.id, source)));
        }
    }
    if sources::is_unusable(newest) {
        return Err(invalid(text::latest_is_unusable(&newest.id)));
    }
    Ok(newest)
}

impl Choice<'_> {
    fn source_id(&self) -> &str {
        match self.source {
            ChosenSource::Member(survivor) => survivor.member.id.as_str(),
            ChosenSource::Snapshot(snapshot) => &snapshot.id,
        }
    }

    /// Refusals that depend on the moment are returned with the warnings, so that the runbook exists.
    fn checks(&self, options: &RecoveryOptions) -> Result<Vec<Check>, Vec<Check>> {
        let view = self.situation.view;
        let mut checks = match self.source {
            ChosenSource::Member(survivor) => self.check_survivor(survivor, options)?,
            ChosenSource::Snapshot(snapshot) => self.check_snapshot(snapshot)?,
        };
        let mut add = |level, code, text| checks.push(Check::new(level, code, text));
        // The only member may be unable to lead after it is unsealed, and is its own source.
        let is_alone = view.members.len() == 1 && self.method == RecoveryMethod::Survivor;
        if unsealing_heals(view) && !is_alone {
            add(
                Level::Refuse,
                ReasonCode::WouldHeal,
                text::unsealing_heals(),
            );
        }
        if view.kind.recovery_procedure() == RecoveryProcedure::ProgramCommand
            && !self.situation.has_recover_template()
        {
            add(
                Level::Warn,
                ReasonCode::NotSupported,
                text::no_recover_template(),
            );
        }
        if let Some(issue) = view.issue(IssueCode::MajorityUnreachable) {
            add(Level::Refuse, ReasonCode::WouldHeal, issue.text.clone());
        }
        for check in start_checks(self.situation) {
            add(check.level, check.code, check.text);
        }
        let chosen = options
            .sources
            .iter()
            .find(|source| source.id == self.source_id());
        if let Some(chosen) = chosen.filter(|_| !options.has_leader) {
            let is_better = |source: &&RecoverySource| {
                source.is_available
                    && source.loses_entries.is_some()
                    && source.loses_entries < chosen.loses_entries
            };
            if let Some(better) = options.sources.iter().find(is_better) {
                let text = text::better_source(chosen, better);
                add(Level::Warn, ReasonCode::LosesWrites, text);
            }
            let sealed = self.survivors.iter().filter(|survivor| survivor.is_sealed);
            let sealed: Vec<&str> = sealed.map(|survivor| survivor.member.label()).collect();
            if !sealed.is_empty() {
                add(
                    Level::Warn,
                    ReasonCode::LosesWrites,
                    text::sealed_sources(&sealed),
                );
            }
            if let Some(text) = self.may_heal() {
                add(Level::Warn, ReasonCode::WouldHeal, text);
            }
        }
        Ok(checks)
    }

    fn may_heal(&self) -> Option<String> {
        let RecoverySituation {
            view, state, now, ..
        } = self.situation;
        let agreed_at = state.memory.leader_agreed_at;
        let lost_ms = agreed_at.map(|at| now.since(at));
        let is_recent = |ms: &u64| *ms < view.thresholds.lost_after_ms;
        if view.groups.is_none() && view.quorum.answering >= view.quorum.majority.max(1) {
            Some(text::majority_runs())
        } else {
            lost_ms
                .filter(|ms| is_recent(ms) && self.situation.has_server && view.groups.is_none())
                .map(text::lost_recently)
        }
    }

    fn check_survivor(
        &self,
        survivor: &Survivor,
        options: &RecoveryOptions,
    ) -> Result<Vec<Check>, Vec<Check>> {
        let view = self.situation.view;
        let name = survivor.member.label();
        if survivor.member.role == Role::Witness {
            return Err(invalid(text::witness_has_no_data(name)));
        }
        // The only member takes nothing from anybody: this repairs a recovery with a wrong address.
        let is_alone = view.members.len() == 1;
        let refuse = |text| Check::new(Level::Refuse, ReasonCode::WouldHeal, text);
        let mut checks = Vec::new();
        if options.has_leader && !is_alone {
            checks.push(refuse(text::has_a_leader()));
        }
        if let Some(reported) = survivor
            .unconfirmed_address
            .as_ref()
            .filter(|_| self.with.is_empty())
        {
            let text = text::address_in_doubt(name, &survivor.member.address, reported);
            checks.push(Check::new(Level::Refuse, ReasonCode::InvalidGoal, text));
        }
        if !survivor.is_responding && !survivor.is_sealed {
            let text = text::silent_source(name);
            checks.push(Check::new(Level::Warn, ReasonCode::LosesWrites, text));
        }
        Ok(checks)
    }

    fn check_snapshot(&self, snapshot: &RestorableSnapshot) -> Result<Vec<Check>, Vec<Check>> {
        let situation = self.situation;
        let view = situation.view;
        let origin = &snapshot.origin;
        let procedure = view.kind.recovery_procedure();
        if sources::is_of_other_cluster(situation, snapshot) {
            let text = text::snapshot_of_other_cluster(snapshot);
            return Err(refusal(ReasonCode::OtherCluster, text));
        }
        let most_machines = match self.method {
            RecoveryMethod::Rebuild => match procedure {
                RecoveryProcedure::RebuildVoters => usize::MAX,
                RecoveryProcedure::SingleSealedNode => 1,
                RecoveryProcedure::ProgramCommand | RecoveryProcedure::Unsupported => 0,
            },
            RecoveryMethod::Survivor | RecoveryMethod::Restore | RecoveryMethod::Undo => 0,
        };
        if self.with.len() > most_machines {
            return Err(invalid(text::too_many_machines(most_machines)));
        }
        let mut checks = Vec::new();
        let mut add = |level, code, text| checks.push(Check::new(level, code, text));
        if procedure.has_seal() {
            add(Level::Warn, ReasonCode::NeedsKeys, text::needs_keys(origin));
        }
        let text = text::goes_back(snapshot.at, situation.now);
        add(Level::Warn, ReasonCode::LosesWrites, text);
        let created_at = situation.credential_created_at;
        if created_at.is_some_and(|at| at > snapshot.at) {
            add(Level::Warn, ReasonCode::NeedsKeys, text::token_is_newer());
        }
        if let Some(test) = snapshot.test.as_ref().filter(|test| !test.passed) {
            add(
                Level::Warn,
                ReasonCode::OpenIssue,
                text::test_has_failed(&test.text),
            );
        }
        // Only the upload shows how fast it is, so this must not refuse the last way to the data.
        if let Some(upload) = slow_upload(situation, snapshot) {
            let text = format!("{} {}", upload.risk, upload.remedy);
            add(Level::Warn, ReasonCode::NotSupported, text);
        }
        let restore = capability::of(&view.capabilities, Verb::Recover);
        let restore = restore.filter(|capability| !capability.supported && situation.has_server);
        if let Some(restore) = restore.filter(|_| self.method == RecoveryMethod::Restore) {
            let text = text::not_supported(view.backend(), restore.note.as_deref());
            add(Level::Refuse, ReasonCode::NotSupported, text);
        }
        Ok(checks)
    }
}
