//! The loss of a member, and of a zone.

use std::collections::BTreeMap;

use quorate_model::{Action, MemberId, NextStep, Verdict};

use super::{Gap, Judged, ReadinessFacts, missing, unknown};
use crate::{
    rules::{
        observe::{groups::GroupTable, zones},
        planning::maintenance::member_zones,
        preflight::{self, projected_quorum},
    },
    text::{PLACEHOLDER, readiness as words},
};

impl ReadinessFacts<'_> {
    pub(super) fn member_loss(&self) -> Judged {
        self.require_known_state()?;
        let view = self.view();
        if let Some(table) = self.situation.group_table {
            for host in view.groups.iter().flat_map(|groups| &groups.hosts) {
                self.require_groups_survive(
                    table,
                    host.id.as_str(),
                    std::slice::from_ref(&host.id),
                )?;
            }
            return Ok(words::any_host_may_fail());
        }
        self.accept(&preflight::check_state(view), &[])?;
        let quorum = projected_quorum::with_only(view, |_| true);
        match quorum.tolerates.min(view.quorum.tolerates) {
            Some(failures @ 1..) => Ok(words::tolerates(failures)),
            _ => Err(missing(words::tolerates_none(&quorum), self.repair_step())),
        }
    }

    fn require_groups_survive(
        &self,
        table: &GroupTable,
        lost: &str,
        hosts: &[MemberId],
    ) -> Judged<()> {
        let reservations = self.view().maintenance.iter();
        let reserved: Vec<_> = reservations
            .map(|reservation| reservation.member.clone())
            .collect();
        let impact = table.without(hosts, &reserved);
        let step = match (impact.too_small.first(), impact.without_quorum.first()) {
            (_, Some(_)) => self.repair_step(),
            (Some(group), None) => words::spread_group(group, lost),
            (None, None) => return Ok(()),
        };
        let count = impact.too_small.len() + impact.without_quorum.len();
        Err(missing(words::groups_depend_on(lost, count), step))
    }

    pub(super) fn zone_loss(&self) -> Judged {
        self.require_known_state()?;
        let view = self.view();
        let mut by_zone: BTreeMap<&str, Vec<MemberId>> = BTreeMap::new();
        let mut unplaced = Vec::new();
        for (id, zone) in member_zones(view, self.registration()) {
            match zone.filter(|zone| !zone.starts_with(PLACEHOLDER)) {
                Some(zone) => by_zone.entry(zone).or_default().push(id.clone()),
                None if view.member(id).is_none_or(|member| member.votes()) => unplaced.push(id),
                None => {}
            }
        }
        if let Some(zone) = by_zone.keys().next()
            && by_zone.len() == 1
            && unplaced.is_empty()
        {
            return Err(Gap::NotApplicable(words::only_zone(zone)));
        }
        for (zone, members) in &by_zone {
            if let Some(table) = self.situation.group_table {
                self.require_groups_survive(table, zone, members)?;
            } else if !zones::survived(view, &view.quorum.configs).contains(zone)
                || !projected_quorum::with_only(view, |id| !members.contains(id)).holds()
            {
                return Err(missing(
                    words::zone_is_critical(zone),
                    self.spread_step(zone, members),
                ));
            }
        }
        if unplaced.is_empty() {
            return Ok(words::any_zone_may_fail(by_zone.len()));
        }
        let step = words::set_zones(view, self.registration(), &unplaced);
        Err(unknown(words::zones_unknown(view, &unplaced), Some(step)))
    }

    fn spread_step(&self, zone: &str, members: &[MemberId]) -> NextStep {
        let view = self.view();
        let voters = view
            .members
            .iter()
            .filter(|member| member.votes() && members.contains(&member.id));
        let leaving = voters.min_by_key(|voter| view.is_led_by(&voter.id));
        let is_healthy = view.verdict == Verdict::Ok && self.are_all_voters_available();
        let Some(leaving) = leaving.filter(|_| is_healthy) else {
            return self.repair_step();
        };
        // A learner helps only if no zone is critical after the exchange.
        let successor = view.members.iter().find(|learner| {
            let mut voters = view.quorum.configs.concat();
            voters.retain(|id| *id != leaving.id);
            voters.push(learner.id.clone());
            let promotion = Action::Promote {
                member: learner.id.clone(),
            };
            learner.zone.is_some()
                && preflight::refusal_while_running(view, &promotion).is_none()
                && zones::survived(view, &[voters]).len() == view.zones.len()
        });
        words::leave_zone(view, self.registration(), zone, leaving, successor)
    }
}
