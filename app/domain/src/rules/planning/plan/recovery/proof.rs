//! What the probes of a recovery prove: whether the cluster is the planned one, and whether a retired node
//! that runs has joined it or has returned with its former data.

use quorate_model::{
    ChangeState, ClusterView, Member, Mismatch, NodeProbe, NodeState, Plan, PlanStep,
    PlanStepState, Recovery, RecoveryMethod, RecoveryObservations, RecoveryProof,
    RecoveryStep as Step, Task,
};
use sha1::{Digest as _, Sha1};

use super::{super::StepEvidence, has_leader};
use crate::text;

/// The ID that etcd gives a cluster with these peer URLs and this token.
#[must_use]
pub fn cluster_id_of(members: &[Member], token: &str) -> String {
    let id = |input: &[u8]| -> [u8; 8] {
        Sha1::digest(input)
            .first_chunk()
            .copied()
            .unwrap_or_default()
    };
    let member_id = |member: &Member| {
        let mut urls: Vec<&str> = member.address.split(',').collect();
        urls.sort_unstable();
        id((urls.concat() + token).as_bytes())
    };
    let mut member_ids: Vec<[u8; 8]> = members.iter().map(member_id).collect();
    member_ids.sort_unstable();
    format!("{:016x}", u64::from_be_bytes(id(member_ids.as_flattened())))
}

/// What the probes show against a person's confirmation of the current step.
#[must_use]
pub fn contradiction(plan: &Plan, evidence: &StepEvidence<'_>) -> Option<String> {
    let (_, current) = plan.current()?;
    let Task::Recover { step, address } = &current.task else {
        return None;
    };
    let nodes = Nodes::new(plan, plan.recovery.as_deref()?, evidence);
    let name = current.label();
    let address = address.as_deref()?;
    let state = nodes.at(address)?.state;
    match step {
        Step::Retire if nodes.has_returned(address) => Some(text::still_runs(name)),
        Step::Stop if state.has_data(evidence.view.kind) => Some(text::still_runs(name)),
        Step::Empty if state != NodeState::Empty => Some(text::not_empty_yet(name)),
        Step::Load if state == NodeState::Empty => Some(text::still_empty(name)),
        _ => None,
    }
}

/// Saves what later decisions need of these probes, and why the current step ends without its work.
pub(crate) fn remember(plan: &mut Plan, evidence: &StepEvidence<'_>) {
    let recovery = plan.recovery.as_deref();
    let observed = recovery.map(|recovery| Nodes::new(plan, recovery, evidence).observed);
    let Some((recovery, observed)) = plan.recovery.as_mut().zip(observed) else {
        return;
    };
    let current = plan
        .steps
        .iter_mut()
        .find(|step| step.state != PlanStepState::Done);
    if let Some(PlanStep {
        task: Task::Recover {
            step,
            address: Some(address),
        },
        detail,
        ..
    }) = current
    {
        match (*step, evidence.change) {
            (Step::Retire, _) if observed.joined.contains(address) => {
                *detail = text::has_rejoined()
            }
            (Step::Save, Some(change)) if change.state == ChangeState::Succeeded => detail.clear(),
            (Step::Save, Some(change)) if change.state.is_final() => {
                *detail = text::not_saved(change.text.as_deref())
            }
            _ => {}
        }
    }
    recovery.observed = observed;
}

/// Where a retired node stands at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// It is stopped or empty.
    Off,
    /// The leader of the planned members lists it, and it names no other.
    InCluster,
    /// It may be on its way into that cluster.
    Joining,
    /// It runs with data of its own, outside that cluster.
    Returned,
}

/// The planned and the retired nodes at one moment.
pub(crate) struct Nodes<'a> {
    recovery: &'a Recovery,
    view: &'a ClusterView,
    probes: &'a [NodeProbe],
    has_begun: bool,
    /// Of the cluster that the planned members are in.
    leader: Option<&'a NodeProbe>,
    /// Includes this moment.
    observed: RecoveryObservations,
}

impl<'a> Nodes<'a> {
    pub(crate) fn new(plan: &Plan, recovery: &'a Recovery, evidence: &StepEvidence<'a>) -> Self {
        let mut nodes = Self {
            recovery,
            view: evidence.view,
            probes: evidence.probes,
            has_begun: plan.has_begun_to_rewrite(),
            leader: None,
            observed: recovery.observed.clone(),
        };
        // Otherwise the former cluster still runs, as it should.
        if recovery.was_lost || nodes.has_begun || recovery.method == RecoveryMethod::Restore {
            nodes.leader = nodes.find_leader();
        }
        nodes.observe();
        nodes
    }

    pub(crate) fn at(&self, address: &str) -> Option<&'a NodeProbe> {
        self.probes.iter().find(|probe| probe.address == address)
    }

    fn of(&self, member: &Member) -> Option<&'a NodeProbe> {
        self.at(member.api_address.as_deref()?)
    }

    fn probed(&self, members: &'a [Member]) -> Vec<(&'a Member, &'a NodeProbe)> {
        members
            .iter()
            .filter_map(|member| Some((member, self.of(member)?)))
            .collect()
    }

    fn find_leader(&self) -> Option<&'a NodeProbe> {
        let planned = self.probed(&self.recovery.members);
        if let Some(&(_, own)) = planned.iter().find(|(_, probe)| leads(probe)) {
            return Some(own).filter(|own| !own.members.is_empty());
        }
        let is_followed = |leader: &&NodeProbe| {
            planned
                .iter()
                .any(|(_, probe)| probe.state == NodeState::Running && follows(probe, leader))
        };
        let retired = self
            .probed(&self.recovery.retired)
            .into_iter()
            .map(|(_, probe)| probe);
        retired
            .filter(|probe| leads(probe) && !probe.members.is_empty())
            .find(is_followed)
    }

    fn observe(&mut self) {
        let retired = self.probed(&self.recovery.retired);
        for (_, probe) in &retired {
            if probe.state == NodeState::Stopped {
                self.observed.emptied.remove(&probe.address);
            } else if probe.state == NodeState::Empty
                && self.view.kind.membership_rules().join.may_need_unseal()
            {
                self.observed.emptied.insert(probe.address.clone());
            }
        }
        let Some(leader) = self.leader else {
            return;
        };
        let all = &self.recovery.retired;
        let had_voters = all.iter().any(|member| member.role.votes());
        let mut unchanged: Vec<&Member> = all
            .iter()
            .filter(|member| member.role.votes() == had_voters)
            .collect();
        unchanged.retain(|former| {
            !self.is_cleared(former)
                && leader
                    .members
                    .iter()
                    .any(|member| member.id == former.id && member.role == former.role)
        });
        if unchanged.is_empty() {
            self.observed.has_new_membership = true;
        } else if unchanged
            .iter()
            .any(|former| leader.id.as_ref() == Some(&former.id))
        {
            // Former voters depose a recovered leader, and overwrite its membership.
            self.observed.has_new_membership = false;
        }
        for (member, probe) in retired {
            if self.observed.has_new_membership
                && probe.state == NodeState::Running
                && self.standing(member, probe) == Standing::InCluster
            {
                self.observed.joined.insert(probe.address.clone());
            }
        }
    }

    /// Its former data is known to be gone.
    pub(crate) fn is_cleared(&self, member: &Member) -> bool {
        let mut address = member.api_address.iter();
        address.any(|address| {
            self.observed.emptied.contains(address) || self.observed.joined.contains(address)
        })
    }

    /// The names of the retired nodes that have started empty, and now run with the data of a leader.
    pub(crate) fn restarted_empty(&self) -> Vec<&'a str> {
        self.probed(&self.recovery.retired)
            .into_iter()
            .filter(|(member, probe)| {
                self.is_cleared(member) && probe.state.has_data(self.view.kind)
            })
            .map(|(member, _)| member.label())
            .collect()
    }

    pub(crate) fn has_joined(&self, address: &str) -> bool {
        self.observed.joined.contains(address) && !self.has_returned(address)
    }

    fn is_in_cluster(&self, member: &Member, probe: &NodeProbe) -> bool {
        self.is_listed(member) && self.leader.is_some_and(|leader| follows(probe, leader))
    }

    fn is_listed(&self, member: &Member) -> bool {
        self.leader.is_some_and(|leader| {
            leader
                .members
                .iter()
                .any(|listed| self.is_entry_of(member, listed))
        })
    }

    /// An ID that a node has generated changes when it is emptied.
    fn is_entry_of(&self, member: &Member, listed: &Member) -> bool {
        listed.address == member.address
            || self.of(member).and_then(|probe| probe.id.as_ref()) == Some(&listed.id)
    }

    pub(crate) fn has_returned(&self, address: &str) -> bool {
        self.probed(&self.recovery.retired)
            .into_iter()
            .find(|(_, probe)| probe.address == address)
            .is_some_and(|(member, probe)| self.standing(member, probe) == Standing::Returned)
    }

    fn standing(&self, member: &Member, probe: &NodeProbe) -> Standing {
        match probe.state {
            state if !state.has_data(self.view.kind) => Standing::Off,
            _ if self.is_in_cluster(member, probe) => Standing::InCluster,
            // An empty node reports this too, once `retry_join` has reached a leader. Neither can do harm while
            // it is sealed, and an issue warns before it is unsealed.
            NodeState::Sealed if self.may_have_led() || self.is_cleared(member) => {
                Standing::Joining
            }
            NodeState::Sealed => Standing::Returned,
            // The leader's own probe may be a moment older, or may have failed.
            _ if self.names_planned_leader(probe) => Standing::Joining,
            // An election is under way.
            _ if self.leader.is_none() && self.is_cleared(member) => Standing::Joining,
            // Leadership has moved between two probes.
            _ if self.is_listed(member) && self.observed.joined.contains(&probe.address) => {
                Standing::Joining
            }
            _ => Standing::Returned,
        }
    }

    /// Whether the recovered cluster may have had a leader by now.
    fn may_have_led(&self) -> bool {
        let planned = self.probed(&self.recovery.members);
        let runs = planned
            .iter()
            .any(|(_, node)| matches!(node.state, NodeState::Running | NodeState::Denied));
        self.observed.has_new_membership || (self.has_begun && runs)
    }

    fn names_planned_leader(&self, probe: &NodeProbe) -> bool {
        let planned = self.probed(&self.recovery.members);
        self.has_begun
            && planned.iter().any(|(member, node)| {
                probe.leader.as_ref() == Some(node.id.as_ref().unwrap_or(&member.id))
            })
    }

    /// Retired members take part, and may have brought their data. They must not be emptied either.
    pub(crate) fn has_former_members(&self) -> bool {
        !self.observed.has_new_membership
            && self
                .probed(&self.recovery.retired)
                .into_iter()
                .any(|(member, probe)| {
                    probe.state == NodeState::Running
                        && self.standing(member, probe) == Standing::InCluster
                })
    }

    /// Compares what the planned members report with what the plan has fixed.
    pub(crate) fn compare(&self) -> Result<(), Mismatch> {
        let recovery = self.recovery;
        let mut running = Vec::new();
        for member in &recovery.members {
            match self.of(member) {
                Some(probe) if probe.state == NodeState::Running => running.push((member, probe)),
                Some(probe) if probe.state == NodeState::Denied => return Err(Mismatch::Denied),
                // It may have been down before. The usual issues report it.
                _ if recovery.method == RecoveryMethod::Restore => {}
                _ => return Err(Mismatch::NotRunning(member.label().to_owned())),
            }
        }
        if recovery.proof == RecoveryProof::FormerData {
            return self.compare_with_former(&running);
        }
        if let Some(leader) = self.leader {
            self.compare_members(leader)?;
        }
        for (member, probe) in &running {
            self.compare_data(member, probe)?;
        }
        if self.view.groups.is_some() {
            return has_leader(self.view)
                .then_some(())
                .ok_or(Mismatch::NoLeader);
        }
        let leader = self.leader.ok_or(Mismatch::NoLeader)?;
        if !self.observed.has_new_membership {
            return Err(Mismatch::OtherMembers(leader.members.clone()));
        }
        if leader.index < recovery.lowest_index {
            return Err(leader
                .index
                .map_or(Mismatch::NoLeader, |_| Mismatch::OlderData));
        }
        let agree = running
            .iter()
            .all(|(_, probe)| probe.leader == leader.leader);
        agree.then_some(()).ok_or(Mismatch::NoLeader)
    }

    /// Restored data has another cluster ID or other members. Empty members can have both, but not the index.
    fn compare_with_former(&self, running: &[(&Member, &NodeProbe)]) -> Result<(), Mismatch> {
        let former = &self.recovery.way_back;
        let is_below = |own: Option<u64>, lowest| own.is_some() && own < lowest;
        let has_former_members = |probe: &NodeProbe| {
            probe.members.len() == former.members.len()
                && former
                    .members
                    .iter()
                    .all(|member| probe.members.iter().any(|listed| listed.id == member.id))
        };
        let mut leader = None;
        for (member, probe) in running {
            let has_other_id = probe
                .cluster_id
                .as_ref()
                .zip(former.cluster_id.as_ref())
                .is_some_and(|(own, known)| own != known);
            let is_leader = leads(probe) && !probe.members.is_empty();
            let has_other_data = !has_former_members(probe)
                || is_below(probe.index, former.index)
                || is_below(probe.revision, former.revision);
            if has_other_id || (is_leader && has_other_data) {
                return Err(Mismatch::NotSwitchedBack(member.label().to_owned()));
            }
            leader = leader.or(is_leader.then_some(probe));
        }
        // A figure that the leader has not reported proves nothing.
        let is_proven = leader.is_some_and(|leader| {
            leader.index >= former.index
                && leader.revision >= former.revision
                && running.iter().all(|(_, probe)| probe.leader == leader.id)
        });
        is_proven.then_some(()).ok_or(Mismatch::NoLeader)
    }

    fn compare_data(&self, member: &Member, probe: &NodeProbe) -> Result<(), Mismatch> {
        let recovery = self.recovery;
        let name = member.label().to_owned();
        match &recovery.proof {
            RecoveryProof::ClusterId(id) if probe.cluster_id.as_ref() != Some(id) => {
                return Err(Mismatch::NotPlannedId(name));
            }
            RecoveryProof::ClusterId(_) => {}
            RecoveryProof::Record(record) if !probe.recoveries.contains(record) => {
                return Err(Mismatch::NoRecord(name));
            }
            _ if recovery.cluster_id.is_some() && probe.cluster_id != recovery.cluster_id => {
                return Err(Mismatch::OtherClusterId(name));
            }
            RecoveryProof::Record(_) => {}
            // `compare` requires `has_new_membership`.
            RecoveryProof::Membership => {}
            // Only an empty node ends `Step::Empty`, and `compare` requires `lowest_index`.
            RecoveryProof::EmptyNode => {}
            // The driver reports the change of `Step::Restore` as accepted only with this proof.
            RecoveryProof::Marker => {}
            // See `compare_with_former`.
            RecoveryProof::FormerData => {}
        }
        if probe.revision < recovery.lowest_revision {
            return Err(match probe.revision {
                Some(_) => Mismatch::LowRevision(name),
                None => Mismatch::NotRunning(name),
            });
        }
        // Each later revision takes an entry of the new log. So do the first election, and the entry and the
        // start of each member.
        let own_entries = u64::try_from(2 * recovery.members.len() + 1).unwrap_or(0);
        let writes = probe.index.map(|index| index.saturating_sub(own_entries));
        match recovery.first_revision.zip(writes) {
            Some((first, writes)) if probe.revision > Some(first.saturating_add(writes)) => {
                Err(Mismatch::HighRevision(name))
            }
            _ => Ok(()),
        }
    }

    /// Roles are compared later, because an autopilot may still change them.
    fn compare_members(&self, leader: &NodeProbe) -> Result<(), Mismatch> {
        let Recovery {
            members, retired, ..
        } = self.recovery;
        let is_listed = |planned: &Member| {
            planned.address.is_empty()
                || leader
                    .members
                    .iter()
                    .any(|listed| listed.address == planned.address)
        };
        // With `retry_join`, new machines take the places of the retired ones. They need the seal's keys for it.
        let joins_by_itself = self.view.kind.membership_rules().join.may_need_unseal();
        let may_be_back = |former: &&Member| joins_by_itself || self.is_listed(former);
        let sizes = members.len()..=members.len() + retired.iter().filter(may_be_back).count();
        if sizes.contains(&leader.members.len()) && members.iter().all(is_listed) {
            Ok(())
        } else {
            Err(Mismatch::OtherMembers(leader.members.clone()))
        }
    }
}

fn leads(probe: &NodeProbe) -> bool {
    probe.state == NodeState::Running && probe.id.is_some() && probe.leader == probe.id
}

/// Nothing contradicts it. A node that has just joined reports neither a leader nor a cluster ID.
fn follows(probe: &NodeProbe, leader: &NodeProbe) -> bool {
    (probe.cluster_id.is_none() || probe.cluster_id == leader.cluster_id)
        && (probe.leader.is_none() || probe.leader == leader.id)
}
