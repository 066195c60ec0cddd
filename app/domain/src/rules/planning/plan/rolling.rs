//! Plans that visit each member once: restarts, upgrades and defragmentation. Broken members come
//! first, because the others cannot stop without them. The leader comes last.

use quorate_model::{
    Action, ClusterView, Expect, Goal, HostState, MachineAction, MachineTask, MemberId,
    MemberState, MemberView, ReasonCode, Registration, Release, Task, UpgradePath,
};

use super::{
    draft::{Draft, Planned, Who},
    invalid, refusal, tasks, upgrade_conditions,
};
use crate::{
    rules::{
        observe::groups::GroupTable,
        planning::{maintenance, maintenance::Stop, project::Edit},
    },
    text,
};

/// Why the backend forbids the upgrade of `goal` now; empty for any other goal. No step checks that again. The
/// planner may hide it behind a refusal that passes, such as an election.
#[must_use]
pub fn upgrade_refusals(
    goal: &Goal,
    view: &ClusterView,
    registration: &Registration,
) -> Vec<String> {
    let Goal::Restart {
        version: Some(version),
        ..
    } = goal
    else {
        return Vec::new();
    };
    let refusals = Draft::new(view, registration).check_upgrade(version).err();
    refusals
        .into_iter()
        .flatten()
        .filter(|check| check.code == ReasonCode::UnsupportedUpgrade)
        .map(|check| check.text)
        .collect()
}

impl Draft<'_> {
    pub(super) fn restart(&mut self, version: Option<&str>, expect: Expect) -> Planned {
        let mut members = self.in_order();
        if let Some(version) = version {
            let target = self.check_upgrade(version)?;
            members.retain(|member| {
                !member
                    .version
                    .as_deref()
                    .is_some_and(|version| target.includes(version))
            });
            if !members.is_empty() {
                self.require(&Action::Snapshot)?;
                self.push(Task::Snapshot, &Who::default(), None);
            }
        }
        for member in members {
            let id = &member.id;
            let verdict = maintenance::check(&self.view, None, &self.stop_of(id));
            if verdict.is_final {
                return Err(refusal(
                    ReasonCode::TooFewVoters,
                    text::restart_needs_three_voters(),
                ));
            }
            self.accept(verdict.checks, &verdict.during.quorum)?;
            self.push_restart(&self.who(id), version, expect);
            if let Some(step) = self
                .steps
                .iter_mut()
                .rfind(|step| step.task == Task::Restart)
            {
                // Without its address, Quorate cannot see it stop.
                step.needs_confirmation |= member.state == MemberState::Unconfirmed;
            }
            if self.view.is_led_by(id) {
                self.lead_elsewhere(id, None);
            }
            self.apply(&Edit::Return(id, version));
        }
        Ok(())
    }

    pub(super) fn restart_hosts(&mut self, group_table: &GroupTable, expect: Expect) -> Planned {
        let mut hosts: Vec<_> = self
            .origin
            .groups
            .iter()
            .flat_map(|groups| &groups.hosts)
            .collect();
        hosts.retain(|host| !group_table.groups_of(&host.id).is_empty());
        hosts.sort_by_key(|host| host.state == HostState::Answering);
        let is_any_broken = hosts.iter().any(|host| host.state != HostState::Answering);
        for host in hosts {
            let mut verdict =
                maintenance::check(&self.view, Some(group_table), &self.stop_of(&host.id));
            // The broken hosts are back by then.
            if is_any_broken && host.state == HostState::Answering {
                verdict
                    .checks
                    .retain(|check| check.code != ReasonCode::QuorumWouldBeLost);
            }
            self.accept(verdict.checks, &verdict.during.quorum)?;
            let who = Who {
                address: host.address.clone(),
                ..self.who(&host.id)
            };
            self.push_restart(&who, None, expect);
        }
        self.lowest = self.lowest.max(0);
        Ok(())
    }

    pub(super) fn defragment(&mut self) -> Planned {
        // Learners do not defragment.
        for member in self.in_order().iter().filter(|member| member.votes()) {
            let id = &member.id;
            if self.view.quorum.voters > 1 {
                self.move_leadership(id)?;
            }
            self.require(&Action::Defragment { member: id.clone() })?;
            for task in [Task::Defragment, Task::AwaitSync { as_voter: true }] {
                self.push(task, &self.who(id), None);
            }
        }
        Ok(())
    }

    fn stop_of<'m>(&self, id: &'m MemberId) -> Stop<'m> {
        Stop {
            members: std::slice::from_ref(id),
            may_transfer: true,
            duration_ms: self.view.thresholds.manual_step_timeout_ms,
            ..Stop::default()
        }
    }

    fn push_restart(&mut self, who: &Who, version: Option<&str>, expect: Expect) {
        self.push(Task::Reserve, who, version);
        self.push(Task::Restart, who, version);
        let mut action = MachineAction::Restart;
        if let Some(step) = self.steps.last_mut() {
            step.needs_confirmation = expect == Expect::Nothing;
            if expect == Expect::Reboot {
                (step.text, step.detail) =
                    text::reboot_step(step.host.as_deref().unwrap_or_default(), version);
                action = MachineAction::Reboot;
            }
        }
        let listed = who.id.as_ref().and_then(|id| self.view.member(id));
        let api_address = listed.and_then(|member| member.api_address.as_deref());
        let member = tasks::member_at(&who.name, &who.address, api_address);
        self.assign(MachineTask::new("", member, action));
        self.push(Task::AwaitReturn, who, version);
    }

    fn in_order(&self) -> Vec<MemberView> {
        let mut members = self.view.members.clone();
        if let Some(set) = self.registration.stateful_set() {
            members.sort_by_key(|member| set.number_of(&member.address));
        }
        members.sort_by_key(|member| {
            let is_healthy = member.takes_part() && member.state == MemberState::InStep;
            (
                self.view.is_led_by(&member.id),
                is_healthy,
                member.takes_part(),
                member.votes(),
            )
        });
        members
    }

    /// The rules are those of the upgrade guides of the backends.
    fn check_upgrade(&mut self, version: &str) -> Planned<Release> {
        let view = self.origin;
        let target =
            Release::parse(version).ok_or_else(|| invalid(text::not_a_version(version)))?;
        let versions = view
            .members
            .iter()
            .filter_map(|member| member.version.as_deref());
        let mut running: Vec<(Release, &str)> = versions
            .filter_map(|version| Some((Release::parse(version)?, version)))
            .collect();
        running.sort();
        let (Some((oldest, oldest_text)), Some((newest, newest_text))) =
            (running.first(), running.last())
        else {
            return Err(invalid(text::versions_unknown()));
        };
        let unsupported = |text| Err(refusal(ReasonCode::UnsupportedUpgrade, text));
        if let Some(enabled) = &view.downgrade_to {
            if Release::parse(enabled).is_some_and(|older| older.includes(version)) {
                return Ok(target);
            }
            if target.series() != newest.series() {
                return unsupported(text::other_downgrade(enabled));
            }
        }
        if *newest > target && !target.includes(newest_text) {
            let (major, minor) = target.series();
            let can_prepare = newest.series() == (major, minor.saturating_add(1))
                && match view.kind.membership_rules().upgrades {
                    UpgradePath::Any => false,
                    UpgradePath::ByMinorVersion {
                        downgrades_since, ..
                    } => newest.series() >= downgrades_since,
                };
            let command =
                text::of_backend(view.kind).downgrade_command(Some(&format!("{major}.{minor}")));
            return unsupported(match command.filter(|_| can_prepare) {
                Some(command) => text::enable_downgrade(newest_text, &command),
                None => text::no_downgrade(newest_text, version),
            });
        }
        if let UpgradePath::ByMinorVersion { conditions, .. } =
            view.kind.membership_rules().upgrades
        {
            let (major, minor) = oldest.series();
            if target.series() > (major, minor + 1) {
                let next = format!("{major}.{}", minor + 1);
                return unsupported(text::skips_version(view.backend(), oldest_text, &next));
            }
            if target.series() > (major, minor) {
                let upgrade = upgrade_conditions::MinorUpgrade {
                    view,
                    oldest,
                    to: target.series(),
                    has_begun: newest.series() > oldest.series(),
                };
                self.accept(upgrade.checks(conditions), &view.quorum)?;
            }
        }
        Ok(target)
    }
}
