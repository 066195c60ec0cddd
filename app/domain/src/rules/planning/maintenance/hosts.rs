//! The stop of hosts of a program with many groups: every group must keep its majority.

use quorate_model::{
    HostState, HostView, Level, MemberId, MemberState, Picture, PictureMember, ReasonCode, Role,
};

use super::Judgement;
use crate::{
    rules::observe::{groups::GroupTable, leader::CLAIM_HOLDS_MS},
    text,
};

impl Judgement<'_> {
    pub(super) fn check_hosts(&mut self, fleet: &GroupTable) -> Picture {
        let (view, stop) = (self.view, self.stop);
        let hosts = view.groups.as_ref().map_or(&[][..], |it| &it.hosts);
        let reserved: Vec<MemberId> = view
            .maintenance
            .iter()
            .map(|it| it.member.clone())
            .collect();
        let impact = fleet.without(stop.members, &reserved);
        let stopping: Vec<&HostView> = hosts.iter().filter(|it| self.stops(&it.id)).collect();
        let names: Vec<&str> = stop.members.iter().map(MemberId::as_str).collect();
        if !impact.too_small.is_empty() {
            let text = text::groups_too_small(&names, &impact.too_small);
            self.refuse(ReasonCode::TooFewVoters, text);
        } else if let Some(age) = view.age_ms.filter(|age| *age > CLAIM_HOLDS_MS) {
            self.refuse(ReasonCode::PollTooOld, text::poll_too_old(age));
        } else if stopping.len() < stop.members.len() || stopping.is_empty() {
            self.refuse(ReasonCode::MemberUnknown, text::no_member_to_stop());
        } else {
            let running = stopping.iter().filter(|it| it.votes > Some(0)).count();
            self.check_voters_at_once(running, |_| true);
            if !impact.without_quorum.is_empty() && self.checks.is_empty() {
                let away = hosts.iter().filter(|it| it.state != HostState::Answering);
                let away = away.filter(|it| !stop.members.contains(&it.id));
                self.blocking.extend(away.map(|it| it.id.clone()));
                let text = text::groups_lose_quorum(&names, &impact.without_quorum);
                self.refuse(ReasonCode::QuorumWouldBeLost, text);
            }
        }
        self.moves_leadership = !impact.led.is_empty() && stop.may_transfer && !view.read_only;
        if !impact.led.is_empty() && !self.moves_leadership {
            let text = text::leader_stays(&text::listed(&names));
            self.add(Level::Warn, ReasonCode::LeaderStays, text);
        }
        let member = |host: &HostView| PictureMember {
            id: host.id.clone(),
            name: host.id.to_string(),
            role: Role::Voter,
            state: match host.state {
                HostState::Answering => MemberState::InStep,
                _ => MemberState::Unreachable,
            },
            zone: None,
            changed: false,
            in_maintenance: self.stops(&host.id) || reserved.contains(&host.id),
        };
        Picture {
            quorum: impact.weakest,
            members: hosts.iter().map(member).collect(),
            leader: None,
        }
    }
}
