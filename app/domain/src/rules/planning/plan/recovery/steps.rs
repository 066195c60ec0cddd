//! The result that a recovery must arrive at, and the steps to it.

use quorate_deployments::Reported;
use quorate_model::{
    Check, Member, MemberId, PeerAddress, PlanStep, Recovery, RecoveryMethod, RecoveryObservations,
    RecoveryOptions, RecoveryProcedure, RecoveryProof, RecoveryStep as Step, Role, SnapshotAccess,
    Task,
};
use sha2::{Digest as _, Sha256};

use super::{
    Choice, ChosenSource, LOST, cluster_id_of, invalid, survivors::Survivor, tasks::task_of,
};
use crate::{
    rules::planning::plan::{machines::full_entry, tasks},
    text,
    text::RecoveryFacts,
};

/// A new etcd history starts this far above the old one, so that no client takes its cache for current.
const REVISION_BUMP: u64 = 1_000_000_000;
/// Machines may have to be built first, and a plan that stops halfway helps nobody.
pub(super) const STEP_TIMEOUT_MS: u64 = 24 * 3_600_000;
/// The snapshots among the sources that a plan keeps, in addition to the chosen one.
const LISTED_SNAPSHOTS: usize = 3;

impl Choice<'_> {
    pub(super) fn result(&self, options: RecoveryOptions) -> Result<Recovery, Vec<Check>> {
        let situation = self.situation;
        let source = self.source_id().to_owned();
        let procedure = situation.view.kind.recovery_procedure();
        let lineage = &situation.state.memory.lineage;
        let members = self.members()?;
        let is_retired = |survivor: &&Survivor| {
            members
                .iter()
                .all(|kept| kept.api_address != survivor.member.api_address)
                && self.method != RecoveryMethod::Restore
                && !self.has_other_groups(survivor)
        };
        let retired = self.survivors.iter().filter(is_retired);
        let (index, revision, cluster_id) = match self.source {
            ChosenSource::Member(survivor) => (
                survivor.applied_index,
                survivor.revision,
                lineage.cluster_id.clone(),
            ),
            ChosenSource::Snapshot(snapshot) => (
                snapshot.index,
                snapshot.origin.revision,
                snapshot.origin.cluster_id.clone(),
            ),
        };
        let mut snapshots = 0;
        let mut sources = options.sources;
        sources.retain(|candidate| {
            snapshots += usize::from(candidate.at.is_some());
            candidate.at.is_none() || candidate.id == source || snapshots <= LISTED_SNAPSHOTS
        });
        let bump = self.revision_bump();
        let revision = revision.map(|own| own.saturating_add(bump.unwrap_or(0)));
        Ok(Recovery {
            method: self.method,
            sources,
            source,
            basis: options.basis,
            was_lost: !options.has_leader,
            retired: retired.map(|survivor| survivor.member.clone()).collect(),
            proof: self.proof(&members),
            observed: RecoveryObservations::default(),
            way_back: super::undo::way_back(situation),
            members,
            cluster_id,
            lowest_index: match procedure {
                RecoveryProcedure::SingleSealedNode => index,
                RecoveryProcedure::RebuildVoters
                | RecoveryProcedure::ProgramCommand
                | RecoveryProcedure::Unsupported => None,
            },
            lowest_revision: revision.or(bump),
            first_revision: revision.filter(|_| self.method == RecoveryMethod::Rebuild),
        })
    }

    /// It is rounded, so that writes between the preview and the start change no command.
    fn revision_bump(&self) -> Option<u64> {
        let situation = self.situation;
        if !text::of_backend(situation.view.kind).can_bump_revision(self.version()) {
            return None;
        }
        if self.method == RecoveryMethod::Survivor {
            return Some(REVISION_BUMP);
        }
        let seen = situation
            .state
            .memory
            .lineage
            .highest
            .and_then(|position| position.revision);
        let present = self
            .survivors
            .iter()
            .filter_map(|survivor| survivor.revision);
        // Earlier recoveries may have raised it since the snapshot. The time is above those.
        let highest = present
            .chain(seen)
            .max()
            .unwrap_or(situation.now.unix_ms().unsigned_abs());
        Some((highest / REVISION_BUMP + 2).saturating_mul(REVISION_BUMP))
    }

    /// The same in a preview and in its plan, and different from that of every earlier attempt.
    fn token(&self) -> String {
        let situation = self.situation;
        let view = self.situation.view;
        let lineage = &situation.state.memory.lineage;
        let time = (!situation.has_server).then_some(situation.now);
        let ended = situation.ended_plans;
        // The last recovery may be too long ago for this list.
        let previous = ended
            .iter()
            .find(|plan| plan.recovery.is_some())
            .or(ended.first());
        let attempt = (previous.map(|plan| &plan.id), time, &lineage.cluster_id);
        let input = serde_json::json!([view.name, view.group, self.source_id(), attempt]);
        let digest = Sha256::digest(input.to_string());
        let number = u64::from_be_bytes(digest.first_chunk().copied().unwrap_or_default());
        format!("recovered-{number}")
    }

    fn proof(&self, members: &[Member]) -> RecoveryProof {
        let token = self.token();
        match self.situation.view.kind.recovery_procedure() {
            RecoveryProcedure::RebuildVoters => {
                RecoveryProof::ClusterId(cluster_id_of(members, &token))
            }
            RecoveryProcedure::ProgramCommand => match self.source {
                ChosenSource::Member(_) => RecoveryProof::Record(token),
                ChosenSource::Snapshot(snapshot) => {
                    RecoveryProof::Record(format!("{token}:{}", snapshot.sha256))
                }
            },
            RecoveryProcedure::SingleSealedNode | RecoveryProcedure::Unsupported => {
                match self.source {
                    ChosenSource::Member(_) => RecoveryProof::Membership,
                    ChosenSource::Snapshot(_) if self.method == RecoveryMethod::Restore => {
                        RecoveryProof::Marker
                    }
                    ChosenSource::Snapshot(_) => RecoveryProof::EmptyNode,
                }
            }
        }
    }

    /// Its known Raft address, or the one in `with`.
    fn address_of(&self, survivor: &Member) -> Result<String, Vec<Check>> {
        let [entry, others @ ..] = self.with else {
            return Ok(survivor.address.clone());
        };
        let (name, address) = entry.split_once('=').unwrap_or((&survivor.name, entry));
        let address =
            text::of_backend(self.situation.view.kind).raft_address(address.trim_end_matches('/'));
        let is_valid = |address: &&str| {
            PeerAddress::of(address).port.is_some() && !Reported::address(address).is_placeholder()
        };
        match address.filter(is_valid) {
            Some(address) if others.is_empty() && name == survivor.name => Ok(address.to_owned()),
            _ => Err(invalid(text::not_one_raft_address(
                &survivor.name,
                &survivor.address,
            ))),
        }
    }

    /// The members afterwards. An empty Raft address is unknown.
    fn members(&self) -> Result<Vec<Member>, Vec<Check>> {
        let kind = self.situation.view.kind;
        let as_voter = |survivor: &Survivor| Member {
            role: Role::Voter,
            ..survivor.member.clone()
        };
        let all = || self.survivors.iter().filter(|survivor| !survivor.is_former);
        let former: Vec<Member> = self
            .survivors
            .iter()
            .map(|survivor| survivor.member.clone())
            .collect();
        let voters = all().filter(|survivor| survivor.member.role == Role::Voter);
        let set = self.situation.state.registration.stateful_set();
        let pod_number = |member: &Member| set?.number_of(member.api_address.as_ref()?);
        let members: Vec<Member> = match (self.source, self.method) {
            (ChosenSource::Member(survivor), _) => vec![Member {
                address: self.address_of(&survivor.member)?,
                ..as_voter(survivor)
            }],
            (_, RecoveryMethod::Restore) => {
                let is_member = |member: &Member| self.situation.view.member(&member.id).is_some();
                former
                    .iter()
                    .filter(|member| is_member(member))
                    .cloned()
                    .collect()
            }
            _ if !self.with.is_empty() => {
                let with: Vec<String> = self
                    .with
                    .iter()
                    .map(|entry| full_entry(self.situation.view, &former, entry))
                    .collect();
                text::of_backend(kind)
                    .new_machines(&with, &former)
                    .map_err(|entry| invalid(text::not_a_machine(kind, entry)))?
            }
            _ if kind.recovery_procedure() == RecoveryProcedure::RebuildVoters => {
                voters.map(as_voter).collect()
            }
            // A machine that responds certainly exists.
            _ => {
                let best = all().min_by_key(|survivor| {
                    (
                        pod_number(&survivor.member),
                        !survivor.is_responding && !survivor.is_sealed,
                        survivor.member.role,
                    )
                });
                let unknown = |survivor: &Survivor| Member {
                    address: String::new(),
                    ..as_voter(survivor)
                };
                best.map(unknown).into_iter().collect()
            }
        };
        if let Some(set) = set
            && self.method == RecoveryMethod::Rebuild
            && members.iter().any(|member| pod_number(member) != Some(0))
        {
            return Err(invalid(text::pods::rebuilds_in_first_pod(set)));
        }
        // Only the leader takes part in a restore. A load balancer may hide the others.
        let is_needed = |member: &&Member| {
            self.method != RecoveryMethod::Restore || self.situation.view.is_led_by(&member.id)
        };
        let mut needed = members.iter().filter(is_needed);
        match needed.find(|member| member.api_address.is_none()) {
            Some(member) => Err(invalid(text::no_api_address(&member.name))),
            None if members.is_empty() => Err(invalid(text::no_machine_known())),
            None => Ok(members),
        }
    }

    fn version(&self) -> Option<&str> {
        let own = match self.source {
            ChosenSource::Member(survivor) => survivor.version.as_deref(),
            ChosenSource::Snapshot(snapshot) => snapshot.origin.version.as_deref(),
        };
        let snapshots = self.situation.snapshots.iter();
        let mut saved = snapshots.filter_map(|snapshot| snapshot.origin.version.as_deref());
        self.situation
            .view
            .version
            .as_deref()
            .or(own)
            .or_else(|| saved.next())
    }

    /// The groups of a program that are recovered.
    fn groups(&self) -> Vec<String> {
        let (view, Some(group_table)) = (self.situation.view, self.situation.group_table) else {
            return Vec::new();
        };
        let is_lost = |name: &String| {
            group_table
                .row(name)
                .is_some_and(|row| LOST.contains(&row.class))
        };
        let mut groups: Vec<String> = match (&view.group, self.source) {
            (Some(group), _) => vec![group.clone()],
            (None, ChosenSource::Member(survivor)) => {
                let own = group_table.groups_of(&survivor.member.id).into_iter();
                own.filter(|group| is_lost(group) || super::has_leader(view))
                    .collect()
            }
            (None, ChosenSource::Snapshot(_)) => {
                let hosts = self.survivors.iter();
                hosts
                    .flat_map(|host| group_table.groups_of(&host.member.id))
                    .collect()
            }
        };
        groups.sort();
        groups.dedup();
        groups
    }

    /// Such a host goes on running. Its replicas of the recovered groups are no majority.
    fn has_other_groups(&self, host: &Survivor) -> bool {
        let group_table = self.situation.group_table.filter(|_| host.is_responding);
        group_table.is_some_and(|group_table| {
            let recovered = self.groups();
            let own = group_table.groups_of(&host.member.id);
            own.iter()
                .any(|group| recovered.binary_search(group).is_err())
        })
    }

    /// The steps, and the notes of the plan.
    pub(super) fn steps(
        &self,
        recovery: &Recovery,
    ) -> Result<(Vec<PlanStep>, Vec<String>), Vec<Check>> {
        let situation = self.situation;
        let groups = self.groups();
        // A runbook may be used after a restart, and a sealed node does not open its Raft port.
        let stays_open =
            situation.has_server || !situation.view.kind.recovery_procedure().has_seal();
        let responding = self
            .survivors
            .iter()
            .filter(|survivor| survivor.is_responding && stays_open);
        let addresses = responding.map(|survivor| survivor.member.address.as_str());
        let listening: Vec<&str> = addresses.filter(|address| !address.is_empty()).collect();
        if self.method == RecoveryMethod::Survivor
            && situation.group_table.is_some()
            && groups.is_empty()
        {
            return Err(invalid(text::no_lost_group()));
        }
        let snapshot = match self.source {
            ChosenSource::Snapshot(snapshot) => Some(snapshot),
            ChosenSource::Member(_) => None,
        };
        let facts = RecoveryFacts {
            view: situation.view,
            registration: &situation.state.registration,
            recovery,
            snapshot,
            origin: snapshot
                .or(situation.snapshots.first())
                .map(|snapshot| &snapshot.origin),
            version: self.version(),
            token: &self.token(),
            listening: &listening,
            // Without names, the command takes all groups of the snapshot.
            groups: match (snapshot, &situation.view.group) {
                (Some(_), None) => &[],
                _ => &groups,
            },
            has_new_machines: snapshot.is_some() && !self.with.is_empty(),
            revision_bump: self.revision_bump(),
            has_server: situation.has_server,
        };
        let mut steps = Steps {
            facts: &facts,
            list: Vec::new(),
        };
        match self.method {
            RecoveryMethod::Restore => steps.restore(),
            _ => steps.rewrite(&self.worth_saving(recovery)),
        }
        steps.check_result(&groups, &self.roles_in_doubt(recovery));
        Ok((steps.list, text::recovery_notes(&facts)))
    }

    /// Oldest data first, so that the newest snapshot is the best one.
    fn worth_saving(&self, recovery: &Recovery) -> Vec<&Member> {
        let view = self.situation.view;
        let can_serve = match view.kind.profile().snapshots {
            SnapshotAccess::LeaderOnly => false,
            SnapshotAccess::InCluster
            | SnapshotAccess::LeaderOrSurvivor
            | SnapshotAccess::AnyMember => view.group.is_none(),
        };
        let is_worth = |survivor: &&Survivor| {
            if recovery.was_lost || self.method == RecoveryMethod::Survivor {
                survivor.is_responding
                    && (recovery.was_lost || survivor.member.id.as_str() == recovery.source)
            } else {
                view.is_led_by(&survivor.member.id)
            }
        };
        let mut saved: Vec<&Survivor> = self.survivors.iter().filter(is_worth).collect();
        saved.retain(|survivor| can_serve && survivor.member.api_address.is_some());
        saved.sort_by_key(|survivor| survivor.index);
        saved.into_iter().map(|survivor| &survivor.member).collect()
    }

    /// An autopilot follows the roles in the restored data, not those in the configuration.
    fn roles_in_doubt<'r>(&self, recovery: &'r Recovery) -> Vec<&'r Member> {
        let rules = self.situation.view.kind.membership_rules();
        let was_learner = |id: &MemberId| {
            self.survivors
                .iter()
                .any(|survivor| survivor.member.id == *id && survivor.member.role == Role::Learner)
        };
        let is_in_doubt = |member: &&Member| {
            let is_restored = self.method == RecoveryMethod::Restore && self.situation.has_server;
            rules.learners.has_autopilot()
                && !rules.join.skips_learner()
                && (is_restored || was_learner(&member.id))
        };
        let mut members: Vec<&Member> = recovery.members.iter().filter(is_in_doubt).collect();
        members.sort_by_key(|member| member.role);
        members
    }
}

struct Steps<'a> {
    facts: &'a RecoveryFacts<'a>,
    list: Vec<PlanStep>,
}

impl Steps<'_> {
    /// A pod is rewritten while it runs, because it may not return after a stop.
    const fn has_pods(&self) -> bool {
        self.facts.registration.stateful_set().is_some()
    }

    fn push(&mut self, step: Step, member: Option<&Member>, group: Option<&String>) {
        let facts = self.facts;
        let task = Task::Recover {
            step,
            address: member.and_then(|member| member.api_address.clone()),
        };
        // A stopped process does not prove that it stays off, nor a running one that it starts at boot.
        let is_unseen = tasks::is_built_in(facts.registration)
            && matches!(step, Step::Stop | Step::Empty)
            || self.has_pods() && step == Step::Rewrite;
        let mut planned = PlanStep {
            host: member.map(|member| tasks::member_of(member).host),
            group: group.or(facts.view.group.as_ref()).cloned(),
            member: member.map(|member| member.name.clone()),
            member_id: member.map(|member| member.id.clone()),
            needs_confirmation: facts.has_server && (step.needs_confirmation() || is_unseen),
            ..PlanStep::new(task, STEP_TIMEOUT_MS)
        };
        let machine_task = member.and_then(|member| task_of(step, member, facts));
        let words = match (machine_task.as_ref().zip(member), step) {
            (Some((task, member)), _) => Some(text::machine_step(step, task, member, facts)),
            (None, Step::Fetch) => {
                let members = facts.recovery.members.iter();
                let receivers = members.filter_map(|member| task_of(Step::Rewrite, member, facts));
                Some(text::fetch_step(&receivers.collect::<Vec<_>>(), facts))
            }
            (None, _) => text::recovery_step(step, member, group, facts),
        };
        let Some(words) = words else { return };
        (planned.text, planned.detail, planned.command) = (words.text, words.detail, words.command);
        if let Some(task) = machine_task {
            tasks::assign(&mut planned, task, facts.view, facts.registration);
        }
        self.list.push(planned);
    }

    fn for_each<'m>(&mut self, step: Step, members: impl IntoIterator<Item = &'m Member>) {
        for member in members {
            self.push(step, Some(member), None);
        }
    }

    fn snapshot(&mut self, text: String, detail: String) {
        if self.facts.has_server {
            self.list.push(PlanStep {
                text,
                detail,
                ..PlanStep::new(Task::Snapshot, STEP_TIMEOUT_MS)
            });
        }
    }

    fn restore(&mut self) {
        let (text, detail) = text::snapshot_of_present();
        self.snapshot(text, detail);
        if self.facts.has_server && self.facts.is_encrypted() {
            self.push(Step::Upload, None, None);
        }
        self.push(Step::Restore, None, None);
    }

    /// Nothing stops before the data is saved, the snapshot is in place and the machines are checked. All
    /// members stop before the first one starts with new data.
    fn rewrite(&mut self, saved: &[&Member]) {
        let facts = self.facts;
        let procedure = self.facts.view.kind.recovery_procedure();
        let members = &facts.recovery.members;
        self.for_each(Step::Save, saved.iter().copied());
        if facts.snapshot.is_some() {
            self.push(Step::Fetch, None, None);
        }
        self.for_each(Step::Check, members);
        self.for_each(Step::Retire, &facts.recovery.retired);
        if facts.snapshot.is_some() && procedure.restores_by_api() {
            for step in [Step::Empty, Step::Load, Step::Stop, Step::Start] {
                self.for_each(step, members);
            }
        } else {
            if !self.has_pods() {
                self.for_each(Step::Stop, members);
            }
            self.for_each(Step::Rewrite, members);
        }
        self.for_each(
            Step::Unseal,
            members.iter().filter(|_| procedure.has_seal()),
        );
    }

    /// A single member leads at any address, and etcd replicates to a member that only dials out.
    fn check_addresses(&mut self) {
        let recovery = self.facts.recovery;
        if recovery.method != RecoveryMethod::Restore {
            let members = recovery.members.iter();
            self.for_each(
                Step::Reach,
                members.filter(|member| !member.address.is_empty()),
            );
        }
    }

    fn check_result(&mut self, groups: &[String], roles_in_doubt: &[&Member]) {
        let view = self.facts.view;
        let mut groups: Vec<Option<&String>> = groups.iter().map(Some).collect();
        if groups.is_empty() || !self.facts.has_server {
            groups = vec![None];
        }
        if !self.facts.has_server {
            self.check_addresses();
        }
        for &group in &groups {
            self.push(Step::AwaitLeader, None, group);
        }
        if view.groups.is_some() && groups != [None] {
            self.push(Step::Adopt, None, None);
        }
        for group in groups {
            self.push(Step::Adopt, None, group);
            self.for_each(Step::KeepRole, roles_in_doubt.iter().copied());
            // The rebuilt data still has its alarms.
            if view.kind.recovery_procedure() == RecoveryProcedure::RebuildVoters {
                self.push(Step::Disarm, None, group);
            }
            if group.is_some() || view.groups.is_none() {
                self.push(Step::Verify, None, group);
            }
        }
        if self.facts.has_server {
            self.check_addresses();
        }
        // Snapshots are of a whole program, whose other groups may still be lost.
        if view.group.is_none() {
            let (text, detail) = text::snapshot_of_result();
            self.snapshot(text, detail);
        }
    }
}
