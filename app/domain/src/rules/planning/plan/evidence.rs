//! What the server knows about the current step of a plan.

use quorate_model::{
    Action, ChangeState, ClusterView, Maintenance, MemberId, NodeProbe, Registration,
};

use crate::rules::observe::groups::GroupTable;

/// What is known about the current step.
#[derive(Clone, Copy, Debug)]
pub struct StepEvidence<'a> {
    /// Of the step's group, if it has one.
    pub view: &'a ClusterView,
    pub registration: &'a Registration,
    pub group_table: Option<&'a GroupTable>,
    pub change: Option<&'a StepChange>,
    /// The newest maintenance of the plan, up to this step.
    pub maintenance: Option<&'a Maintenance>,
    /// For [`quorate_model::Task::StartNode`]: the node accepts connections.
    pub is_listening: bool,
    /// For a recovery: what its members and its retired members report now.
    pub probes: &'a [NodeProbe],
    /// For a recovery: a user has uploaded its snapshot.
    pub has_upload: bool,
    /// The addresses of the plan's new and retired members that do not match `join_allowed`.
    pub not_allowed: &'a [String],
}

/// The change that the step has started in its present attempt.
#[derive(Clone, Debug)]
pub struct StepChange {
    pub action: Action,
    pub state: ChangeState,
    /// It has ended without a request to the cluster.
    pub is_unsent: bool,
    /// It waits until a change from outside has settled, and has sent nothing yet.
    pub is_delayed: bool,
    /// It has failed because the new node is not empty.
    pub has_found_data: bool,
    /// What it waits for, or its outcome.
    pub text: Option<String>,
    /// The ID that the backend gave a new member.
    pub new_member: Option<MemberId>,
}
