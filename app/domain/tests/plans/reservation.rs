//! The maintenance of a restart step. It is granted without the checks that the server would add, so the
//! executor alone must keep the plan safe.

use quorate_domain::{
    maintenance,
    maintenance::{Sighting, Stability},
};
use quorate_model::{
    Actor, AuthMethod, ClusterView, Expect, MaintainedMember, Maintenance, MaintenanceRequest,
    MaintenanceState, MaintenanceTarget, MemberId, Plan, PortState, Presence, Reservation, Task,
    Timestamp,
};

use crate::{
    cluster::{Cluster, Process},
    poll,
};

const DURATION_MS: u64 = 3_600_000;

#[derive(Clone)]
pub struct Reserved {
    pub maintenance: Maintenance,
    stability: Stability,
}

impl Reserved {
    pub fn grant(cluster: &Cluster, id: &MemberId, now: Timestamp) -> Self {
        let node = &cluster.nodes[cluster.find(id)];
        let member = MaintainedMember {
            cluster: "model".into(),
            id: id.clone(),
            name: id.to_string(),
            host: String::new(),
            instance: poll::instance(cluster, node),
            presence: match node.process {
                Process::Stopped => Presence::Stopped,
                Process::Sealed => Presence::Sealed,
                Process::Running => Presence::Running,
            },
            ..MaintainedMember::default()
        };
        let maintenance = Maintenance {
            id: format!("restart-{id}"),
            state: MaintenanceState::Active,
            title: String::new(),
            request: request(&member),
            members: vec![member],
            requested_by: Actor {
                issuer: String::new(),
                subject: String::new(),
                name: String::new(),
                means: AuthMethod::Password,
            },
            plan: None,
            created_at: now,
            granted_at: Some(now),
            until: Some(now.plus_ms(DURATION_MS)),
            released_at: None,
            end_boot_id: None,
            is_back: false,
            ended_at: None,
            waiting_for: None,
            outcome: None,
            warnings: Vec::new(),
        };
        Self {
            maintenance,
            stability: Stability::default(),
        }
    }

    pub fn reservation(&self) -> Option<Reservation> {
        let maintenance = &self.maintenance;
        maintenance.ended_at.is_none().then(|| Reservation {
            id: maintenance.id.clone(),
            member: maintenance.members[0].id.clone(),
            reason: String::new(),
            by: String::new(),
            until: maintenance.until,
        })
    }

    pub fn update(&mut self, cluster: &Cluster, view: &ClusterView, plan: &Plan, now: Timestamp) {
        let member = &mut self.maintenance.members[0];
        let node = &cluster.nodes[cluster.find(&member.id)];
        member.is_removed |= maintenance::is_removed(&member.id, view, None);
        let sighting = Sighting {
            presence: maintenance::presence(&member.id, view),
            instance: poll::instance(cluster, node),
            port: (node.process == Process::Stopped).then_some(PortState::Closed),
        };
        maintenance::observe(&mut self.maintenance, &[sighting]);
        if plan
            .current()
            .is_some_and(|(_, step)| step.task == Task::AwaitReturn)
        {
            self.maintenance.released_at.get_or_insert(now);
        }
        let member = &self.maintenance.members[0];
        let is_back = self.maintenance.released_at.is_some()
            && member.restart.is_some()
            && maintenance::is_back(&member.id, view, None);
        if self
            .stability
            .update(is_back, view.kind.profile().stable_ms, now)
            || member.is_removed
        {
            self.maintenance.ended_at.get_or_insert(now);
        }
    }
}

fn request(member: &MaintainedMember) -> MaintenanceRequest {
    MaintenanceRequest {
        target: MaintenanceTarget::Members {
            cluster: member.cluster.clone(),
            members: vec![member.name.clone()],
        },
        duration_ms: DURATION_MS,
        reason: String::new(),
        ticket: None,
        holder: None,
        wait_ms: None,
        force: false,
        expect: Expect::Restart,
        boot_id: None,
    }
}
