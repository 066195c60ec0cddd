//! The three steps of a restart: the maintenance, the restart itself, and the member's return.

use quorate_model::{
    Expect, Goal, Maintenance, MemberView, Quorum, Release, StopReason, Task, WaitReason,
};

use super::{Executor, Next, Work};
use crate::{
    rules::planning::{maintenance, maintenance::Stop},
    text,
};

impl Executor<'_> {
    pub(super) fn restart(&self) -> Next {
        let id = self.id();
        let own = self.evidence.maintenance;
        let own = own.filter(|it| it.members.iter().any(|member| member.id == id));
        let is_granted = own.is_some_and(Maintenance::is_granted);
        let is_reserving = self.step.task == Task::Reserve;
        if is_reserving && is_granted {
            return Next::Finish(None);
        }
        if !is_reserving {
            if let Some(next) = own.and_then(|own| self.after_proof(own)) {
                return next;
            }
            if !is_granted {
                return Next::Stop(StopReason::MaintenanceEnded);
            }
        }
        let stop = Stop {
            members: std::slice::from_ref(&id),
            maintenance: own.map(|it| it.id.as_str()),
            may_transfer: true,
            ..Stop::default()
        };
        // Another member may fail between the grant and the restart.
        let verdict = maintenance::check(self.view, self.evidence.fleet, &stop);
        let is_running = self.member().is_none_or(MemberView::takes_part);
        let obstacle = match self.obstacle(&verdict.checks, &verdict.during.quorum) {
            Some(WaitReason::LowTolerance) if !is_running => None,
            None if is_running && !is_reserving && self.is_below_plan(&verdict.during.quorum) => {
                Some(WaitReason::LowTolerance)
            }
            other => other,
        };
        match obstacle {
            Some(reason) => Next::Wait(reason),
            // A new grant would discard the proof of the running command.
            None if self.step.claimed => Next::Wait(WaitReason::Person),
            // After an election, repeating the request moves leadership away again.
            None if is_reserving || maintenance::transfer(self.view, stop.members).is_some() => {
                Next::Start(Work::Maintenance(id))
            }
            None => Next::Wait(WaitReason::Person),
        }
    }

    /// `None` while the member still has to be restarted.
    fn after_proof(&self, own: &Maintenance) -> Option<Next> {
        let is_released = own.released_at.is_some();
        if own.unproven().is_some() || (own.request.expect == Expect::Nothing && !is_released) {
            return None;
        }
        if self.step.claimed && !is_released {
            // The command may restart it once more.
            let text = text::waits_for_command(self.view.label_of(&self.id()));
            let progress = WaitReason::Progress(Some(text));
            return Some(Next::Wait(progress));
        }
        match self.judge_version() {
            // A crash is no upgrade.
            Next::Stop(_) if !is_released => None,
            // The poll may be older than the restart.
            Next::Stop(_) if own.is_granted() => {
                Some(Next::Wait(self.unseal().unwrap_or(WaitReason::NotInSync)))
            }
            // It may have crashed again, and be waiting for the new version.
            Next::Wait(WaitReason::NotInSync) if !is_released => None,
            next => Some(next),
        }
    }

    /// The present tolerance is no measure here: it counts the reserved member as stopped already.
    fn is_below_plan(&self, during: &Quorum) -> bool {
        let votes = self.member().is_none_or(MemberView::votes);
        votes
            && during
                .tolerates
                .is_some_and(|it| it < self.plan.lowest_tolerance)
    }

    pub(super) fn await_return(&self) -> Next {
        if let Some(open) = self.evidence.maintenance.filter(|it| it.ended_at.is_none()) {
            let progress = WaitReason::Progress(open.waiting_for.clone());
            return Next::Wait(self.unseal().unwrap_or(progress));
        }
        // A maintenance also ends by force.
        if !maintenance::is_back(&self.id(), self.view, self.evidence.fleet) {
            return Next::Wait(self.unseal().unwrap_or(WaitReason::NotInSync));
        }
        self.judge_version()
    }

    fn judge_version(&self) -> Next {
        let Goal::Restart {
            version: Some(wanted),
            ..
        } = &self.plan.goal
        else {
            return Next::Finish(None);
        };
        let is_wanted = |version| Release::parse(wanted).is_some_and(|it| it.includes(version));
        match self.member().and_then(|it| it.version.as_deref()) {
            Some(version) if is_wanted(version) => Next::Finish(None),
            Some(version) => Next::Stop(StopReason::OtherVersion(version.to_owned())),
            None => Next::Wait(self.unseal().unwrap_or(WaitReason::NotInSync)),
        }
    }
}
