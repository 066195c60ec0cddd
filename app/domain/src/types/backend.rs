//! How backends differ, as data. Rules read these values and never compare a `Kind`.

use crate::types::{ETCD_CLIENT_PORT, Kind};

/// How a backend changes its membership.
#[derive(Clone, Copy, Debug, Default)]
pub struct MembershipRules {
    /// A new member is named by its API address, not by its Raft address.
    pub adds_by_api_address: bool,
    pub needs_id_to_add: bool,
    /// It accepts no new member, not even a learner, unless its leader reaches every voter.
    pub needs_all_voters_to_add: bool,
    /// The default client port, if the backend accepts it by mistake in a peer address.
    pub client_port: Option<u16>,
    pub has_one_learner_slot: bool,
    /// It has no learners: new members join as voters by themselves.
    pub joins_as_voter: bool,
    /// A new member may have to be unsealed before it joins.
    pub joins_sealed: bool,
    pub has_autopilot: bool,
    /// It changes a role by removing the member and adding it again.
    pub removes_before_adding: bool,
    /// It lists connected nodes as learners, whether or not they are members.
    pub lists_connected_nodes: bool,
    pub refuses_former_ids: bool,
    /// A new node has an ID of its own choice, and takes the place of a member with the same one.
    pub displaces_same_id: bool,
    /// A new member is added first, and started afterwards.
    pub starts_after_adding: bool,
    /// An upgrade goes to the next minor version at most.
    pub upgrades_by_minor_version: bool,
}

/// What the reports of a backend prove, and how Quorate works with it.
#[derive(Clone, Copy, Debug)]
pub struct BackendProfile {
    /// Without contact for this time, a leader does not replicate to a member; `None` if the
    /// backend reports no contact.
    pub contact_lost_ms: Option<u64>,
    /// The reported contact is the leader's call to the member. A member's call to the leader works
    /// from any address and proves nothing.
    pub is_contact_evidence: bool,
    /// The longest election with default settings.
    pub election_ms: u64,
    /// A member's own index includes entries whose acknowledgement never reached the leader.
    pub needs_index_from_leader: bool,
    pub ignores_lost_leader_as_learner: bool,
    /// Snapshots stay in the cluster. Otherwise Quorate downloads them.
    pub keeps_snapshots: bool,
    /// A follower can serve a snapshot, which spares the leader.
    pub has_follower_snapshots: bool,
    /// Raft is a library in a program that reports its own name.
    pub is_named_by_program: bool,
    /// Its store returns unused space only by a defragmentation.
    pub has_defragmentation: bool,
    /// kubeadm runs it as a static pod.
    pub is_part_of_kubeadm: bool,
    /// It runs inside Quorate: it needs no seeds, and the lag of its members is a setting.
    pub is_simulated: bool,
}

impl Kind {
    #[must_use]
    pub fn membership_rules(self) -> MembershipRules {
        let usual = MembershipRules::default();
        match self {
            Self::Agent => MembershipRules {
                adds_by_api_address: true,
                refuses_former_ids: true,
                ..usual
            },
            Self::Openbao | Self::Vault => MembershipRules {
                adds_by_api_address: true,
                joins_as_voter: self == Self::Vault,
                joins_sealed: true,
                has_autopilot: true,
                displaces_same_id: true,
                ..usual
            },
            Self::Etcd => MembershipRules {
                needs_all_voters_to_add: true,
                client_port: Some(ETCD_CLIENT_PORT),
                has_one_learner_slot: true,
                starts_after_adding: true,
                upgrades_by_minor_version: true,
                ..usual
            },
            Self::Openziti => MembershipRules {
                removes_before_adding: true,
                lists_connected_nodes: true,
                ..usual
            },
            Self::Raftadmin => MembershipRules {
                needs_id_to_add: true,
                ..usual
            },
            Self::Simulated => usual,
        }
    }

    #[must_use]
    pub const fn profile(self) -> BackendProfile {
        let usual = BackendProfile {
            contact_lost_ms: Some(2_000),
            is_contact_evidence: true,
            election_ms: 5_000,
            needs_index_from_leader: false,
            ignores_lost_leader_as_learner: false,
            keeps_snapshots: false,
            has_follower_snapshots: false,
            is_named_by_program: false,
            has_defragmentation: false,
            is_part_of_kubeadm: false,
            is_simulated: false,
        };
        match self {
            Self::Agent => BackendProfile {
                keeps_snapshots: true,
                is_named_by_program: true,
                ..usual
            },
            // Members call their leader every 5 s; autopilot applies the same 10 s.
            Self::Openbao | Self::Vault => BackendProfile {
                contact_lost_ms: Some(10_000),
                is_contact_evidence: false,
                election_ms: 13_000,
                ..usual
            },
            Self::Etcd => BackendProfile {
                contact_lost_ms: None,
                is_contact_evidence: false,
                needs_index_from_leader: true,
                has_follower_snapshots: true,
                ignores_lost_leader_as_learner: true,
                has_defragmentation: true,
                is_part_of_kubeadm: true,
                ..usual
            },
            Self::Openziti => BackendProfile {
                contact_lost_ms: None,
                is_contact_evidence: false,
                keeps_snapshots: true,
                ..usual
            },
            Self::Raftadmin => BackendProfile {
                keeps_snapshots: true,
                ..usual
            },
            Self::Simulated => BackendProfile {
                is_named_by_program: true,
                is_simulated: true,
                ..usual
            },
        }
    }
}
