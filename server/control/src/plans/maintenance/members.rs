//! The members that a maintenance covers.

use futures::future::join_all;
use quorate_domain::{
    hosts::{HostMap, KnownHost},
    maintenance,
    maintenance::{Coverage, Uncounted},
    text,
};
use quorate_model::{Expect, Maintenance, MaintenanceRequest, MaintenanceTarget, MemberId};

use super::{Maintenances, has_member, shown_target};
use crate::{
    ControlError, Operator, Result,
    changes::actions::request,
    monitor::{ClusterMonitor, member_names},
};

const MAX_MEMBERS: usize = 64;
/// How many hosts the error about an unknown one lists.
const LISTED_HOSTS: usize = 30;

impl Maintenances {
    fn visible_hosts(&self, operator: &Operator) -> Vec<KnownHost> {
        let mut hosts = self
            .monitor
            .host_map(|cluster| self.monitor.sees(operator, cluster))
            .hosts;
        hosts.retain(|host| !host.members.is_empty());
        hosts
    }

    pub(super) fn sees_all(&self, operator: &Operator, stop: &Maintenance) -> bool {
        stop.members
            .iter()
            .all(|member| self.monitor.sees(operator, &member.cluster))
    }

    /// Gives a new request its members, also those of clusters that the caller may not see: they need the
    /// host just as much. An unknown name is an error: a typing mistake must never get the answer "you may stop it".
    pub(super) async fn find_members(
        &self,
        operator: &Operator,
        new: &mut Maintenance,
    ) -> Result<()> {
        let target = &new.request.target;
        let (what, names) = match target {
            MaintenanceTarget::Members { members, .. } => ("member", members.clone()),
            MaintenanceTarget::Zone { zone, .. } => ("zone", vec![zone.clone()]),
            MaintenanceTarget::Host { host } => ("host", vec![host.clone()]),
            MaintenanceTarget::Pod { namespace, name } => {
                ("pod", vec![name.clone(), namespace.clone()])
            }
        };
        if !(1..=MAX_MEMBERS).contains(&names.len()) {
            return Err(ControlError::invalid(
                format!("a maintenance has 1 to {MAX_MEMBERS} members"),
                "Name the members, a zone or a host.",
            ));
        }
        names
            .iter()
            .try_for_each(|name| request::validate_name(name))?;
        let name = names.into_iter().next().unwrap_or_default();
        if let Some(cluster) = target.cluster() {
            let monitor = self.monitor.visible(operator, cluster.as_str())?;
            self.monitor.fresh(&monitor).await;
        }
        self.look_up(&new.request).await;
        let coverage = self.coverage(&new.request)?;
        let clusters = coverage.members.iter().map(|member| &member.cluster);
        let mut clusters = clusters.chain(coverage.obstacle.as_ref().map(|(cluster, _)| cluster));
        // A hidden host looks like one that does not exist. A hidden pod must not: its eviction would be allowed.
        if matches!(target, MaintenanceTarget::Host { .. })
            && !clusters.any(|cluster| self.monitor.sees(operator, cluster))
        {
            let mut candidates: Vec<String> = self
                .visible_hosts(operator)
                .into_iter()
                .map(|host| host.name)
                .collect();
            if candidates.len() > LISTED_HOSTS {
                candidates.truncate(LISTED_HOSTS);
                candidates.push("or another one of `quorate ctl hosts`".to_owned());
            }
            return Err(ControlError::NotFound {
                what,
                name,
                candidates,
            });
        }
        self.require_one_machine(operator, &new.request)?;
        cover(new, coverage)?;
        if new.members.is_empty() {
            return Err(ControlError::not_found(what, &name));
        }
        Ok(())
    }

    /// Without a boot ID, each machine must be seen to reboot, so a name that fits two would wait forever.
    fn require_one_machine(&self, operator: &Operator, request: &MaintenanceRequest) -> Result<()> {
        if let MaintenanceTarget::Host { host } = &request.target
            && request.expect == Expect::Reboot
            && request.boot_id.is_none()
        {
            let visible = self
                .monitor
                .host_map(|cluster| self.monitor.sees(operator, cluster));
            let candidates = visible.candidates(host);
            if !candidates.is_empty() {
                return Err(ControlError::invalid(
                    format!(
                        "the name {host} fits several hosts: {}",
                        candidates.join(", ")
                    ),
                    "If they are one machine, list them under [[hosts]] in the configuration. Otherwise name the one that reboots.",
                ));
            }
        }
        Ok(())
    }

    /// Reads what [`Maintenances::update_members`] needs to know about other clusters and from DNS.
    pub(super) async fn look_up(&self, request: &MaintenanceRequest) {
        let stops_machines = request.target.stops_machines(request.expect);
        if stops_machines {
            let unpolled = self
                .monitor
                .clusters
                .values()
                .filter(|monitor| monitor.age(self.core.now()).is_none());
            join_all(unpolled.map(async |monitor| self.monitor.fresh(&monitor).await)).await;
        }
        match &request.target {
            MaintenanceTarget::Host { host } => {
                self.monitor.resolve_hosts(std::slice::from_ref(host)).await
            }
            MaintenanceTarget::Members { members, .. } if self.coverage(request).is_err() => {
                self.monitor.resolve_hosts(members).await;
            }
            MaintenanceTarget::Members { .. } | MaintenanceTarget::Zone { .. }
                if stops_machines =>
            {
                self.monitor.resolve_hosts(&[]).await
            }
            _ => {}
        }
    }

    /// A zone or a host may have other members than when the request arrived.
    ///
    /// # Errors
    /// `WrongState` if they cannot be counted.
    pub(super) fn update_members(&self, open: &mut Maintenance) -> Result<()> {
        // The checks refuse members that are gone.
        self.coverage(&open.request)
            .map_or(Ok(()), |coverage| cover(open, coverage))
    }

    fn coverage(&self, request: &MaintenanceRequest) -> Result<Coverage> {
        let map = self.monitor.host_map(|_| true);
        let target = &request.target;
        let named = match target
            .cluster()
            .and_then(|cluster| self.monitor.clusters.get(cluster))
        {
            Some(monitor) => self.named_members(&monitor, target, &map)?,
            None => Vec::new(),
        };
        Ok(maintenance::coverage(&map, target, &named, request.expect))
    }

    fn named_members(
        &self,
        monitor: &ClusterMonitor,
        target: &MaintenanceTarget,
        map: &HostMap,
    ) -> Result<Vec<MemberId>> {
        let view = monitor.overview(self.core.now());
        let registration = monitor.registration();
        let listed = || maintenance::member_zones(&view, &registration);
        let find = |name: &String| {
            let id = member_names::member_id(&view, MemberId::from(name.as_str()))?;
            if listed().any(|(listed, _)| *listed == id) {
                return Ok(id);
            }
            let mut on_host = map.members_on(&view.name, name);
            let only = on_host.pop_first().filter(|_| on_host.is_empty());
            only.ok_or_else(|| member_names::no_member(&view, &id))
        };
        match target {
            MaintenanceTarget::Members { members, .. } => members.iter().map(find).collect(),
            MaintenanceTarget::Zone { zone, .. } => Ok(listed()
                .filter(|(_, own)| *own == Some(zone.as_str()))
                .map(|(id, _)| id.clone())
                .collect()),
            MaintenanceTarget::Host { .. } | MaintenanceTarget::Pod { .. } => Ok(Vec::new()),
        }
    }
}

/// Sets the members, the title and the warnings about the host. A grant loses no member, whatever DNS reports later.
pub(super) fn cover(stop: &mut Maintenance, coverage: Coverage) -> Result<()> {
    match coverage.obstacle.filter(|_| !stop.request.force) {
        Some((_, Uncounted::MembersUnknown)) => {
            return Err(ControlError::WrongState {
                what: "a cluster runs there whose members Quorate has never read".to_owned(),
                hint: "Nothing was reserved. Resolve the issue of that cluster first.",
            });
        }
        Some((_, Uncounted::NamespaceUnknown)) => {
            return Err(ControlError::WrongState {
                what: "a member has the name of this pod, and Quorate does not know the namespace of its cluster".to_owned(),
                hint: "Nothing was reserved. Set `namespace` under [clusters.hosts], and reload Quorate.",
            });
        }
        Some((_, Uncounted::PodsUnknown)) => {
            return Err(ControlError::WrongState {
                what: "a member in this namespace has only a generated ID and IP addresses, so it may run in this pod".to_owned(),
                hint: "Nothing was reserved. Let each member announce an address with the name of its pod. Until then, start a maintenance of the member and delete its pod.",
            });
        }
        None => {}
    }
    if !stop.is_granted() && !coverage.members.is_empty() {
        stop.members.clear();
    }
    for member in coverage.members {
        if !has_member(stop, &member.cluster, &member.id) {
            stop.members.push(member);
        }
    }
    stop.warnings = coverage.warnings;
    stop.title = text::maintenance_title(&shown_target(stop));
    Ok(())
}
