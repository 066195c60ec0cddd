//! Restarting and replacing members, and what the scripts of a plan need to know about their machines.

use quorate_model::{
    Check, ClusterView, DAY_MS, Deployment, Goal, Installation, Level, LockState, MemberView, Plan,
    ReasonCode, Task, Verb, is_at_host,
};

use super::{Gap, Judged, ReadinessFacts, missing, unknown};
use crate::{
    rules::planning::{
        plan::{self, Subject},
        project::after_loss,
    },
    text::{self, readiness as words},
};

/// Quorate does not see what changes on a machine after its inspection.
const INSPECTION_HOLDS_DAYS: u64 = 90;

const REPLACING: [Verb; 3] = [Verb::Remove, Verb::AddLearner, Verb::Promote];

fn new_addresses(plan: &Plan) -> impl Iterator<Item = &str> {
    plan.steps.iter().filter_map(|step| match &step.task {
        Task::AddLearner { address } | Task::Join { address } => Some(address.as_str()),
        _ => None,
    })
}

impl<'a> ReadinessFacts<'a> {
    fn plan(&self, goal: &Goal, view: &ClusterView, verbs: &[Verb]) -> Judged<Plan> {
        let subject = Subject {
            view,
            registration: self.registration(),
            group_table: self.situation.group_table,
            groups: &[],
        };
        self.planned(plan::plan(goal, &subject), verbs)
    }

    pub(super) fn restart(&self) -> Judged {
        self.require_known_state()?;
        let view = self.view();
        let plan = self.plan(&Goal::restart(None), view, &[Verb::Transfer])?;
        let installations = self.require_machines(&plan)?;
        let mut disabled = installations.clone();
        disabled.retain(|own| !own.starts_at_boot);
        if !disabled.is_empty() {
            return Err(missing(
                words::not_enabled(&disabled),
                words::enable(view, &disabled),
            ));
        }
        let lacks_uid = |own: &&Installation| own.pod.is_some() && own.stateful_set_uid().is_none();
        if installations.iter().any(lacks_uid) {
            return Err(missing(words::uid_unknown(), words::inspect(view)));
        }
        if view.is_seal_untested {
            return Err(unknown(
                words::seal_untested(),
                self.permission_step(&[Verb::Snapshot]),
            ));
        }
        // The planner also accepts a restart that has to wait for a failed voter.
        self.member_loss().map_err(|gap| match gap {
            _ if !view.maintenance.is_empty() => unknown(words::during_maintenance(), None),
            Gap::Missing(why, step) => Gap::Missing(words::restart_must_wait(&why), step),
            other => other,
        })?;
        Ok(words::restarts(view, &installations, self.situation.now))
    }

    pub(super) fn replace(&self) -> Judged {
        self.require_known_state()?;
        let view = self.view();
        if view.read_only {
            self.accept(
                &[Check::new(
                    Level::Refuse,
                    ReasonCode::ReadOnly,
                    text::read_only(),
                )],
                &[],
            )?;
        }
        // It concerns every change, so nothing that only a replacement needs may hide it.
        if view.lock == LockState::Denied
            && let Some(step) = self.permission_step(&REPLACING)
        {
            return Err(missing(text::no_lock(), step));
        }
        if self.joining.examples.is_empty() {
            return Err(self.cannot_join());
        }
        if let Some(groups) = &view.groups {
            // Its planner needs a poll of each group.
            let step = groups
                .hosts
                .first()
                .map(|host| words::preview_replacement(view, &host.id));
            return Err(unknown(words::replacement_of_groups(), step));
        }
        if !view.maintenance.is_empty() {
            return Err(unknown(words::during_maintenance(), None));
        }
        let voters = || view.members.iter().filter(|member| member.votes());
        if voters().count() < 3 {
            return Err(missing(words::too_small_to_replace(), self.repair_step()));
        }
        // A voter that has failed already is the one to replace.
        let plans = match voters().find(|voter| !voter.takes_part()) {
            Some(failed) => vec![self.replacement(view, failed)?],
            None => voters()
                .map(|voter| self.replacement(&after_loss(view, &voter.id), voter))
                .collect::<Judged<Vec<Plan>>>()?,
        };
        for plan in &plans {
            self.require_machines(plan)?;
        }
        self.require_known_permissions()?;
        if plans
            .iter()
            .any(|plan| new_addresses(plan).next().is_none())
        {
            return Ok(words::learner_replaces());
        }
        Ok(words::replaces(self.registration(), &self.joining.rules))
    }

    fn replacement(&self, view: &ClusterView, old: &MemberView) -> Judged<Plan> {
        let replace = |with: Vec<String>| {
            let goal = Goal::Replace {
                member: old.id.to_string(),
                with,
            };
            self.plan(&goal, view, &REPLACING)
        };
        let plan = match self.registration().hosts.deployment {
            Deployment::Kubeadm | Deployment::StatefulSet(_) => replace(Vec::new())?,
            Deployment::Systemd { .. } | Deployment::Custom(_) => {
                let is_free = |address: &&String| {
                    !view
                        .members
                        .iter()
                        .any(|other| other.id != old.id && other.is_at(address))
                };
                let address = self.joining.examples.iter().find(is_free);
                // A learner may be in the way of a new member, and can take the place itself.
                address
                    .ok_or_else(|| self.cannot_join())
                    .and_then(|address| replace(vec![format!("{}={address}", words::NEW_MEMBER)]))
                    .or_else(|gap| replace(Vec::new()).map_err(|_| gap))?
            }
        };
        if !new_addresses(&plan).all(self.may_join) {
            return Err(self.cannot_join());
        }
        Ok(plan)
    }

    fn cannot_join(&self) -> Gap {
        let rules = &self.joining.rules;
        let step = words::allow_joining(self.registration(), rules, &self.joining.suggested_rules);
        missing(words::cannot_join(rules), step)
    }

    /// A step that adds a machine would be refused until its address may join.
    pub(super) fn with_precondition(&self, gap: Gap) -> Gap {
        if let Gap::Missing(text, step) = &gap
            && words::adds_machine(step)
            && self.joining.examples.is_empty()
            && let Gap::Missing(why, first) = self.cannot_join()
        {
            return Gap::Missing(format!("{text} {why}"), first);
        }
        gap
    }

    /// Requires that the scripts of `plan` are complete, and rest on a recent inspection where one is possible.
    /// Returns the installations of the members.
    pub(super) fn require_machines(&self, plan: &Plan) -> Judged<Vec<&'a Installation>> {
        let (view, registration) = (self.view(), self.registration());
        let hosts = &registration.hosts;
        if view.kind.is_simulated() {
            return Ok(Vec::new());
        }
        if hosts.deployment == Deployment::default() && view.kind.packaged_unit().is_some() {
            return Err(missing(
                words::deployment_unknown(),
                words::set_deployment(registration),
            ));
        }
        if !hosts.deployment.is_built_in() {
            let commands: Vec<&str> = plan
                .steps
                .iter()
                .filter_map(|step| step.command.as_deref())
                .collect();
            return match words::set_templates(registration, &commands) {
                Some(step) => Err(missing(words::templates_missing(), step)),
                None => Ok(Vec::new()),
            };
        }
        let valid_from = self.situation.now.minus_ms(INSPECTION_HOLDS_DAYS * DAY_MS);
        let mut found = Vec::new();
        let mut expired = Vec::new();
        let mut uninspected = Vec::new();
        for member in &view.members {
            // An inspection from before the member has joined shows nothing about it.
            let is_own = |own: &&Installation| {
                is_at_host(&member.address, &own.host)
                    && if own.pod.is_some() {
                        own.starts_at_boot
                    } else {
                        own.has_data
                    }
            };
            match hosts.installations.iter().find(is_own) {
                Some(own) if own.saved_at >= Some(valid_from) => found.push(own),
                Some(own) if own.saved_at.is_some() => expired.push(member.label()),
                _ => uninspected.push(member.label()),
            }
        }
        let why = match (uninspected.is_empty(), expired.is_empty()) {
            (true, true) => return Ok(found),
            (true, false) => words::inspection_is_old(&expired, INSPECTION_HOLDS_DAYS),
            (false, _) => words::not_inspected(&uninspected),
        };
        Err(unknown(why, Some(words::inspect(view))))
    }
}
