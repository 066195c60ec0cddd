//! Where an undo differs from other recoveries: its members start one after the other, each with its own data.

use quorate_model::{
    Mismatch, NodeState, PlanStep, PlanStepState, Recovery, RecoveryStep as Step, Task, Unseal,
    WaitReason,
};

use super::{Executor, Next};
use crate::{rules::planning::plan::recovery::proof::Nodes, text};

impl Executor<'_> {
    /// `None` if the step is judged as in every recovery.
    pub(super) fn undo(&self, recovery: &Recovery, nodes: &Nodes<'_>) -> Option<Next> {
        let Task::Recover {
            step: current,
            address,
        } = &self.step.task
        else {
            return None;
        };
        let no_longer_holds = |done: &PlanStep| {
            let Task::Recover { step, address } = &done.task else {
                return false;
            };
            let Some(probe) = address.as_deref().and_then(|address| nodes.at(address)) else {
                return false;
            };
            let stays_off = recovery
                .retired
                .iter()
                .any(|node| node.api_address == *address);
            match step {
                Step::Stop => {
                    probe.state.has_data(self.view.kind)
                        && (stays_off || *current == Step::SwitchBack)
                }
                Step::Unseal => {
                    probe.state == NodeState::Sealed && probe.unseal != Some(Unseal::Automatic)
                }
                _ => false,
            }
        };
        if let Some(at) = self
            .plan
            .steps
            .iter()
            .position(|step| step.state == PlanStepState::Done && no_longer_holds(step))
        {
            return Some(Next::Reopen(at));
        }
        if *current == Step::AwaitLeader && nodes.compare() == Err(Mismatch::NoLeader) {
            return Some(Next::Wait(WaitReason::Progress(Some(
                text::undo::no_leader(),
            ))));
        }
        match (current, nodes.at(address.as_deref()?)?.state) {
            (Step::Start, NodeState::Empty) => {
                Some(self.without_result(Mismatch::NotSwitchedBack(self.step.member.clone()?)))
            }
            // It may report nothing until the next members are unsealed too.
            (Step::Unseal, NodeState::Listening) => Some(Next::Finish(None)),
            _ => None,
        }
    }
}
