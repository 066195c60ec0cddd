//! The machines of a change of members: which ones are used again, and what happens on each.

use std::net::Ipv6Addr;

use quorate_deployments::Reported;
use quorate_model::{
    ClusterView, Deployment, Goal, MachineAction, MachineTask, Member, MemberIds, MemberState,
    MemberView, PeerAddress, Task,
};

use super::{
    draft::{Draft, Planned, Who},
    pods, tasks,
};
use crate::{rules::planning::change::is_new_node_at, text};

/// `goal` with the new and the leaving members that its deployment implies.
pub(super) fn complete(goal: &Goal, view: &ClusterView, deployment: &Deployment) -> Planned<Goal> {
    match (deployment, goal) {
        (Deployment::StatefulSet(set), _) => pods::complete(goal, view, set),
        // Only kubeadm itself can set up another machine.
        (Deployment::Kubeadm, Goal::Replace { member, with }) if with.is_empty() => {
            Ok(Goal::Replace {
                member: member.clone(),
                with: vec![member.clone()],
            })
        }
        _ => Ok(goal.clone()),
    }
}

impl<'a> Draft<'a> {
    /// Whether a node at `address` can only run in place of `member`. A unit runs one member on a machine.
    pub(super) fn needs_place_of(&self, member: &MemberView, address: &str) -> bool {
        let own = || member.address.split(',');
        let is_on_host =
            |own| PeerAddress::host_of(own).eq_ignore_ascii_case(PeerAddress::host_of(address));
        let has_one_unit =
            tasks::is_built_in(self.registration) && !PeerAddress::of(address).is_local();
        is_new_node_at(self.origin, member, address)
            || own().any(|own| own == address)
            || has_one_unit && own().any(is_on_host)
    }

    /// The member whose machine a new one at `address` gets. The host of a group has other groups.
    pub(super) fn predecessor(&self, address: &str) -> Option<&'a MemberView> {
        let mut members = self.origin.members.iter();
        members.find(|member| self.origin.group.is_none() && self.needs_place_of(member, address))
    }

    /// A generated ID is lost with the data.
    pub(super) fn inherited_name(&self, address: &str) -> Option<String> {
        let old = self.predecessor(address)?;
        let is_single_use = self.origin.kind.membership_rules().ids == MemberIds::SingleUse;
        (!is_single_use && !old.id.is_generated(&old.name)).then(|| old.name.clone())
    }

    /// The start of a new member.
    pub(super) fn join_task(&self, address: &str, name: Option<&str>) -> MachineTask {
        let kind = self.view.kind;
        let usual = || {
            let label = name.unwrap_or_else(|| PeerAddress::host_of(address));
            let member = if kind.membership_rules().join.uses_api_address() {
                tasks::member_at(label, "", Some(address))
            } else {
                tasks::member_at(label, address, None)
            };
            let action = MachineAction::Join {
                peers: Vec::new(),
                is_name_chosen: name.is_some(),
            };
            MachineTask::new("", member, action)
        };
        let mut task = text::of_backend(kind)
            .join_task(&self.view, address, name)
            .unwrap_or_else(usual);
        // OpenBao and Vault list only nodes that have run. One that returns empty after the preview must not change
        // the digest.
        let has_run = |old: &&MemberView| {
            old.state != MemberState::NotStarted || kind.membership_rules().join.may_need_unseal()
        };
        let old = self.predecessor(address).filter(has_run);
        task.member.is_new = old.is_none();
        if let Some(api_address) = old.and_then(|old| old.api_address.clone())
            && !kind.membership_rules().join.uses_api_address()
        {
            task.member.api_address = Some(api_address);
        }
        task
    }

    /// Adds the step that stops a removed member, unless another member has its machine by then.
    pub(super) fn keep_off(&mut self, removed: &MemberView) {
        let mut remaining = self.view.members.iter();
        let is_reused = remaining.any(|member| self.needs_place_of(removed, &member.address));
        let starts_at_boot =
            tasks::is_built_in(self.registration) && removed.state != MemberState::NotStarted;
        if is_reused || self.view.group.is_some() || !(removed.answering || starts_at_boot) {
            return;
        }
        let who = Who {
            name: removed.name.clone(),
            id: Some(removed.id.clone()),
            address: removed.address.clone(),
        };
        self.push(Task::StopNode, &who, None);
        let member = tasks::member_of_view(removed);
        self.assign(MachineTask::new("", member, MachineAction::KeepOff));
    }

    /// Puts a check of each new member's machine before all other steps. Templates have nothing to check.
    pub(super) fn check_machines_first(&mut self) {
        if !tasks::is_built_in(self.registration) {
            return;
        }
        let later = std::mem::take(&mut self.steps);
        // The first scaling checks the replicas.
        let scaling = later
            .iter()
            .filter_map(|step| step.machine_task.as_ref())
            .find(|task| matches!(task.action, MachineAction::ScaleDown { .. }));
        if let Some(task) = scaling {
            let pod = task.member.host.clone();
            self.push(
                Task::Check,
                &Who {
                    name: pod.clone(),
                    id: None,
                    address: pod,
                },
                None,
            );
            self.assign(task.as_check());
        }
        for step in &later {
            if let Task::StartNode { address } | Task::StartMember { address } = &step.task
                && let Some(join) = &step.machine_task
            {
                let who = Who {
                    name: step.member.clone().unwrap_or_default(),
                    id: step.member_id.clone(),
                    address: address.clone(),
                };
                self.push(Task::Check, &who, None);
                self.assign(join.as_check());
            }
        }
        self.steps.extend(later);
    }
}

/// The address that `entry` stands for. A bare host gets the scheme and the port of a member, preferably of one
/// that leaves. `None` if it is neither an address nor one host.
pub(super) fn full_address(
    view: &ClusterView,
    leaving: &[&MemberView],
    entry: &str,
) -> Option<String> {
    let host = entry.trim_matches(['[', ']']);
    if entry.contains(':') && host.parse::<Ipv6Addr>().is_err() {
        return Some(entry.trim_end_matches('/').to_owned());
    }
    let address_of =
        |member: &MemberView| join_address(view, &member.address, member.api_address.as_deref());
    let host = match view.members_matching(host).as_slice() {
        [] if !Reported::name(host).is_placeholder() => host,
        &[own] => match address_of(own) {
            Some(address) => return Some(address.trim_end_matches('/').to_owned()),
            None => PeerAddress::host_of(&own.address),
        },
        _ => return None,
    };
    let pattern = leaving
        .iter()
        .copied()
        .chain(&view.members)
        .find_map(address_of)?;
    Some(on_host(&pattern, host))
}

/// Completes the address in `[NAME=]HOST` for a recovery, where only `former` may still have the members. What it
/// cannot complete stays as it is.
#[must_use]
pub fn full_entry(view: &ClusterView, former: &[Member], entry: &str) -> String {
    let typed = entry.split_once('=').map_or(entry, |(_, typed)| typed);
    let host = typed.trim_matches(['[', ']']);
    let address_of =
        |member: &Member| join_address(view, &member.address, member.api_address.as_deref());
    let like_former = || {
        if Reported::name(host).is_placeholder() || view.members_matching(host).len() > 1 {
            return None;
        }
        let own = former.iter().find(|member| member.name == host);
        own.and_then(address_of)
            .or_else(|| Some(on_host(&former.iter().find_map(address_of)?, host)))
    };
    let name = entry.strip_suffix(typed).unwrap_or_default();
    full_address(view, &[], typed)
        .or_else(like_former)
        .map_or_else(|| entry.to_owned(), |address| format!("{name}{address}"))
}

/// The one of a member's addresses by which a new member is named.
fn join_address(view: &ClusterView, raft: &str, api: Option<&str>) -> Option<String> {
    if view.kind.membership_rules().join.uses_api_address() {
        api.map(str::to_owned)
    } else {
        raft.split(',').next().map(str::to_owned)
    }
}

/// `host` with the scheme and the port of `pattern`.
fn on_host(pattern: &str, host: &str) -> String {
    let scheme = match pattern.split_once("://") {
        Some((scheme, _)) => format!("{scheme}://"),
        None if pattern.starts_with("tls:") => "tls:".to_owned(),
        None => String::new(),
    };
    let port = PeerAddress::of(pattern)
        .port
        .map(|port| format!(":{port}"))
        .unwrap_or_default();
    if host.contains(':') {
        format!("{scheme}[{host}]{port}")
    } else {
        format!("{scheme}{host}{port}")
    }
}
