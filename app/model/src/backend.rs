//! How backends differ, as data. Rules read these values and never compare a `Kind`.

use crate::{ETCD_CLIENT_PORT, Kind, RestoreLevel, STABLE_MS};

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
    /// The first major and minor version that can prepare its data for the minor version before it.
    pub downgrades_since: Option<(u64, u64)>,
}

impl MembershipRules {
    /// The request to add a member can name its ID. Otherwise the node or the cluster chooses it.
    #[must_use]
    pub const fn takes_id(self) -> bool {
        !self.displaces_same_id && !self.starts_after_adding
    }

    /// Quorate can make an empty, running node a learner, and needs only its API address for that.
    #[must_use]
    pub const fn adds_running_nodes(self) -> bool {
        self.adds_by_api_address && !self.joins_as_voter
    }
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
    /// A leader reports which members it has lost.
    pub reports_failures: bool,
    /// The longest election with default settings.
    pub election_ms: u64,
    /// How long a member must replicate without a break before it counts as back.
    pub stable_ms: u64,
    /// How long a new member must be in sync before a plan goes on. etcd accepts the next change only
    /// after its leader has been connected to all voters for five seconds.
    pub in_sync_ms: u64,
    /// A member's own index includes entries whose acknowledgement never reached the leader.
    pub needs_index_from_leader: bool,
    pub ignores_lost_leader_as_learner: bool,
    /// Snapshots stay in the cluster, unless it offers a download: use `capability::keeps_snapshots`.
    pub keeps_snapshots: bool,
    /// A follower can serve a snapshot, which spares the leader.
    pub has_follower_snapshots: bool,
    /// A member serves a snapshot without a leader. Vault redirects to the one that it has lost.
    pub serves_snapshot_alone: bool,
    /// Raft is a library in a program that reports its own name.
    pub is_named_by_program: bool,
    /// Its store returns unused space only by a defragmentation.
    pub has_defragmentation: bool,
    /// kubeadm runs it as a static pod.
    pub is_part_of_kubeadm: bool,
    /// It writes each request for its metrics to its audit log.
    pub logs_metrics_requests: bool,
    /// It issues tokens through auth methods such as AppRole.
    pub has_auth_methods: bool,
    /// One program may run many Raft groups.
    pub can_have_groups: bool,
    /// It runs inside Quorate: it needs no seeds, and the lag of its members is a setting.
    pub is_simulated: bool,
    /// The most that a restore test can prove; `None` if there is no such test.
    pub best_restore_level: Option<RestoreLevel>,
}

/// How a backend gets its data back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecoveryRules {
    pub has_plan: bool,
    /// Only the host program can rewrite its data, with a command from the configuration.
    pub needs_own_command: bool,
    /// A running node takes a snapshot through its API, and no tool loads one offline.
    pub restores_by_api: bool,
    /// A tool builds each voter from the applied data. Otherwise one node starts, with its whole log.
    pub rebuilds_all_voters: bool,
    pub gets_new_id: bool,
    /// The log goes on from the index of the source.
    pub keeps_index: bool,
    pub keeps_alarms: bool,
    pub has_seal: bool,
    /// After a start without a quorum, it accepts connections and responds to nothing.
    pub is_mute_without_quorum: bool,
    /// The file in the data directory that a member locks while it runs.
    pub database_file: Option<&'static str>,
}

impl Kind {
    #[must_use]
    pub fn recovery_rules(self) -> RecoveryRules {
        let planned = RecoveryRules {
            has_plan: true,
            ..RecoveryRules::default()
        };
        match self {
            Self::Agent => RecoveryRules {
                needs_own_command: true,
                ..planned
            },
            Self::Openbao | Self::Vault => RecoveryRules {
                restores_by_api: true,
                keeps_index: true,
                has_seal: true,
                database_file: Some("raft/raft.db"),
                ..planned
            },
            Self::Etcd => RecoveryRules {
                rebuilds_all_voters: true,
                gets_new_id: true,
                keeps_alarms: true,
                is_mute_without_quorum: true,
                database_file: Some("member/snap/db"),
                ..planned
            },
            Self::Openziti | Self::Raftadmin | Self::Simulated => RecoveryRules::default(),
        }
    }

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
                downgrades_since: Some((3, 6)),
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
            reports_failures: !matches!(self, Self::Raftadmin),
            election_ms: 5_000,
            stable_ms: STABLE_MS,
            in_sync_ms: 6_000,
            needs_index_from_leader: false,
            ignores_lost_leader_as_learner: false,
            keeps_snapshots: false,
            has_follower_snapshots: false,
            serves_snapshot_alone: !matches!(self, Self::Vault),
            is_named_by_program: false,
            has_defragmentation: false,
            is_part_of_kubeadm: false,
            logs_metrics_requests: false,
            has_auth_methods: false,
            can_have_groups: false,
            is_simulated: false,
            best_restore_level: None,
        };
        match self {
            Self::Agent => BackendProfile {
                can_have_groups: true,
                keeps_snapshots: true,
                is_named_by_program: true,
                ..usual
            },
            // Members call their leader every 5 s; autopilot applies the same 10 s.
            Self::Openbao | Self::Vault => BackendProfile {
                contact_lost_ms: Some(10_000),
                is_contact_evidence: false,
                election_ms: 13_000,
                logs_metrics_requests: true,
                has_auth_methods: true,
                best_restore_level: Some(RestoreLevel::Decrypts),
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
                best_restore_level: Some(RestoreLevel::Loads),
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
            // Nothing in it needs time to settle.
            Self::Simulated => BackendProfile {
                stable_ms: 2_000,
                in_sync_ms: 1_000,
                is_named_by_program: true,
                is_simulated: true,
                best_restore_level: Some(RestoreLevel::Decrypts),
                ..usual
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Kind;

    /// The scenarios run on simulated clusters, so they cannot show the documented times.
    #[test]
    fn only_simulated_clusters_settle_sooner() {
        for profile in Kind::ALL.map(Kind::profile) {
            let is_documented = (profile.stable_ms, profile.in_sync_ms) == (10_000, 6_000);
            assert_eq!(is_documented, !profile.is_simulated);
        }
    }
}
