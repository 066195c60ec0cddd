//! How backends differ. Rules read these values and never compare a `Kind`.
//!
//! Nothing here has a default or a wildcard, so a new kind does not compile until each question has an answer.

use crate::{ETCD_CLIENT_PORT, Kind, RestoreLevel, STABLE_MS};

/// How a backend changes its membership.
#[derive(Clone, Copy, Debug)]
pub struct MembershipRules {
    pub join: JoinMethod,
    pub ids: MemberIds,
    pub learners: Learners,
    pub upgrades: UpgradePath,
    /// The default client port, if the backend accepts it by mistake in a peer address.
    pub client_port: Option<u16>,
}

/// How a node becomes a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinMethod {
    /// Quorate adds a running node as a learner, by its Raft address.
    AddByRaftAddress,
    /// Quorate adds a running node as a learner, by its API address.
    AddByApiAddress,
    /// Quorate adds a running node by its API address. It becomes a learner once it is unsealed.
    AddThenUnseal,
    /// Quorate adds a Raft address as a learner, and the node starts afterwards.
    AddThenStart,
    /// The node joins by itself, and becomes a voter once it is unsealed.
    JoinAsVoter,
}

impl JoinMethod {
    /// A new member is named by its API address, not by its Raft address.
    #[must_use]
    pub const fn uses_api_address(self) -> bool {
        match self {
            Self::AddByApiAddress | Self::AddThenUnseal | Self::JoinAsVoter => true,
            Self::AddByRaftAddress | Self::AddThenStart => false,
        }
    }

    /// Quorate can make an empty, running node a learner, and needs only its API address for that.
    #[must_use]
    pub const fn adds_running_nodes(self) -> bool {
        match self {
            Self::AddByApiAddress | Self::AddThenUnseal => true,
            Self::AddByRaftAddress | Self::AddThenStart | Self::JoinAsVoter => false,
        }
    }

    /// A new member may have to be unsealed before it joins.
    #[must_use]
    pub const fn may_need_unseal(self) -> bool {
        match self {
            Self::AddThenUnseal | Self::JoinAsVoter => true,
            Self::AddByRaftAddress | Self::AddByApiAddress | Self::AddThenStart => false,
        }
    }

    /// Quorate cannot add a learner.
    #[must_use]
    pub const fn skips_learner(self) -> bool {
        match self {
            Self::JoinAsVoter => true,
            Self::AddByRaftAddress
            | Self::AddByApiAddress
            | Self::AddThenUnseal
            | Self::AddThenStart => false,
        }
    }
}

/// Where the ID of a new member comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberIds {
    /// The request to add the member may name it.
    Optional,
    /// The request must name it.
    Required,
    /// The request may name it, but the cluster refuses the ID of a former member.
    SingleUse,
    /// The node chooses it, and takes the place of a member with the same one.
    ChosenByNode,
    /// The cluster assigns a new one.
    ChosenByCluster,
}

impl MemberIds {
    /// The request to add a member can name its ID.
    #[must_use]
    pub const fn can_be_requested(self) -> bool {
        match self {
            Self::Optional | Self::Required | Self::SingleUse => true,
            Self::ChosenByNode | Self::ChosenByCluster => false,
        }
    }

    /// A member that was emptied can join again with the same ID.
    #[must_use]
    pub const fn can_be_reused(self) -> bool {
        match self {
            Self::Optional | Self::Required | Self::ChosenByNode => true,
            Self::SingleUse | Self::ChosenByCluster => false,
        }
    }
}

/// What a backend does with members that do not vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Learners {
    /// There can be any number, and they keep their role until a change.
    Unlimited,
    /// There can be one, and adding it needs a leader that reaches every voter.
    OneAtATime,
    /// Autopilot may promote them.
    Autopilot,
    /// Each connected node is listed as a learner, whether or not it is a member.
    ConnectedNodes,
}

impl Learners {
    /// The backend may promote a learner without a request.
    #[must_use]
    pub const fn has_autopilot(self) -> bool {
        match self {
            Self::Autopilot => true,
            Self::Unlimited | Self::OneAtATime | Self::ConnectedNodes => false,
        }
    }

    /// A listed learner may be no member, and one that is disconnected is not listed.
    #[must_use]
    pub const fn lists_connected_nodes(self) -> bool {
        match self {
            Self::ConnectedNodes => true,
            Self::Unlimited | Self::OneAtATime | Self::Autopilot => false,
        }
    }
}

/// Which versions a member can move to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradePath {
    Any,
    /// The next minor version at most.
    ByMinorVersion {
        /// The first major and minor version that can prepare its data for the minor version before it.
        downgrades_since: (u64, u64),
        /// What the upgrade guide of each major and minor version requires.
        conditions: &'static [((u64, u64), UpgradeCondition)],
    },
}

/// What must hold before a rolling upgrade to the next minor version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeCondition {
    /// All members run at least this patch release.
    Patch(u64),
    NoAuthentication,
    NoV2Store,
    NoExperimentalFlags,
}

/// The timing of a backend, what its reports prove, and where its snapshots are.
#[derive(Clone, Copy, Debug)]
pub struct BackendProfile {
    pub contact: ContactReport,
    /// The longest election with default settings.
    pub election_ms: u64,
    /// How long a member must replicate without a break before it counts as back.
    pub stable_ms: u64,
    /// How long a new member must be in sync before a plan goes on. etcd accepts the next change only
    /// after its leader has been connected to all voters for five seconds.
    pub in_sync_ms: u64,
    pub snapshots: SnapshotAccess,
    /// The most that a restore test can prove; `None` if there is no such test.
    pub best_restore_level: Option<RestoreLevel>,
}

/// Which contact between the leader and a member the backend reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContactReport {
    Unreported,
    /// The leader's call to the member, which proves that the leader reaches it.
    FromLeader {
        lost_ms: u64,
    },
    /// The member's call to the leader, which works from any address and proves nothing.
    FromMember {
        lost_ms: u64,
    },
}

impl ContactReport {
    /// Without contact for this time, the leader does not replicate to the member.
    #[must_use]
    pub const fn lost_ms(self) -> Option<u64> {
        match self {
            Self::Unreported => None,
            Self::FromLeader { lost_ms } | Self::FromMember { lost_ms } => Some(lost_ms),
        }
    }
}

/// Where Quorate gets a snapshot from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotAccess {
    /// Snapshots stay in the cluster, unless it offers a download.
    InCluster,
    /// A member without a leader redirects to the one that it has lost.
    LeaderOnly,
    /// The leader, or a member that has lost its leader.
    LeaderOrSurvivor,
    /// Also a follower, which spares the leader.
    AnyMember,
}

impl SnapshotAccess {
    /// For a cluster that was polled, use [`crate::capability::keeps_snapshots`].
    #[must_use]
    pub const fn is_in_cluster(self) -> bool {
        match self {
            Self::InCluster => true,
            Self::LeaderOnly | Self::LeaderOrSurvivor | Self::AnyMember => false,
        }
    }
}

/// How a backend gets its data back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoveryProcedure {
    /// Quorate has no plan for it.
    Unsupported,
    /// The host program rewrites the data of one node, with a command from the configuration.
    ProgramCommand,
    /// One node starts with its whole log, or takes a snapshot through its API, and is unsealed. The
    /// log goes on from the index of the source.
    SingleSealedNode,
    /// A tool builds each voter from the applied data, alarms included. The cluster gets a new ID.
    RebuildVoters,
}

impl RecoveryProcedure {
    /// A running node takes a snapshot through its API, and no tool loads one offline.
    #[must_use]
    pub const fn restores_by_api(self) -> bool {
        match self {
            Self::SingleSealedNode => true,
            Self::Unsupported | Self::ProgramCommand | Self::RebuildVoters => false,
        }
    }

    /// A node needs its keys after a start.
    #[must_use]
    pub const fn has_seal(self) -> bool {
        match self {
            Self::SingleSealedNode => true,
            Self::Unsupported | Self::ProgramCommand | Self::RebuildVoters => false,
        }
    }
}

impl Kind {
    #[must_use]
    pub const fn membership_rules(self) -> MembershipRules {
        match self {
            Self::Agent => MembershipRules {
                join: JoinMethod::AddByApiAddress,
                ids: MemberIds::SingleUse,
                learners: Learners::Unlimited,
                upgrades: UpgradePath::Any,
                client_port: None,
            },
            Self::Openbao => MembershipRules {
                join: JoinMethod::AddThenUnseal,
                ids: MemberIds::ChosenByNode,
                learners: Learners::Autopilot,
                upgrades: UpgradePath::Any,
                client_port: None,
            },
            Self::Vault => MembershipRules {
                join: JoinMethod::JoinAsVoter,
                ids: MemberIds::ChosenByNode,
                learners: Learners::Autopilot,
                upgrades: UpgradePath::Any,
                client_port: None,
            },
            Self::Etcd => MembershipRules {
                join: JoinMethod::AddThenStart,
                ids: MemberIds::ChosenByCluster,
                learners: Learners::OneAtATime,
                upgrades: UpgradePath::ByMinorVersion {
                    downgrades_since: (3, 6),
                    conditions: &[
                        ((3, 5), UpgradeCondition::NoAuthentication),
                        ((3, 6), UpgradeCondition::Patch(32)),
                        ((3, 6), UpgradeCondition::NoV2Store),
                        ((3, 7), UpgradeCondition::Patch(11)),
                        ((3, 7), UpgradeCondition::NoExperimentalFlags),
                    ],
                },
                client_port: Some(ETCD_CLIENT_PORT),
            },
            Self::Openziti => MembershipRules {
                join: JoinMethod::AddByRaftAddress,
                ids: MemberIds::Optional,
                learners: Learners::ConnectedNodes,
                upgrades: UpgradePath::Any,
                client_port: None,
            },
            Self::Raftadmin => MembershipRules {
                join: JoinMethod::AddByRaftAddress,
                ids: MemberIds::Required,
                learners: Learners::Unlimited,
                upgrades: UpgradePath::Any,
                client_port: None,
            },
            Self::Simulated => MembershipRules {
                join: JoinMethod::AddByRaftAddress,
                ids: MemberIds::Optional,
                learners: Learners::Unlimited,
                upgrades: UpgradePath::Any,
                client_port: None,
            },
        }
    }

    #[must_use]
    pub const fn profile(self) -> BackendProfile {
        match self {
            Self::Agent | Self::Raftadmin => BackendProfile {
                contact: ContactReport::FromLeader { lost_ms: 2_000 },
                election_ms: 5_000,
                stable_ms: STABLE_MS,
                in_sync_ms: 6_000,
                snapshots: SnapshotAccess::InCluster,
                best_restore_level: None,
            },
            // Members of OpenBao and Vault call their leader every 5 s; autopilot applies the same 10 s.
            Self::Openbao => BackendProfile {
                contact: ContactReport::FromMember { lost_ms: 10_000 },
                election_ms: 13_000,
                stable_ms: STABLE_MS,
                in_sync_ms: 6_000,
                snapshots: SnapshotAccess::LeaderOrSurvivor,
                best_restore_level: Some(RestoreLevel::Decrypts),
            },
            Self::Vault => BackendProfile {
                contact: ContactReport::FromMember { lost_ms: 10_000 },
                election_ms: 13_000,
                stable_ms: STABLE_MS,
                in_sync_ms: 6_000,
                snapshots: SnapshotAccess::LeaderOnly,
                best_restore_level: Some(RestoreLevel::Decrypts),
            },
            Self::Etcd => BackendProfile {
                contact: ContactReport::Unreported,
                election_ms: 5_000,
                stable_ms: STABLE_MS,
                in_sync_ms: 6_000,
                snapshots: SnapshotAccess::AnyMember,
                best_restore_level: Some(RestoreLevel::Loads),
            },
            Self::Openziti => BackendProfile {
                contact: ContactReport::Unreported,
                election_ms: 5_000,
                stable_ms: STABLE_MS,
                in_sync_ms: 6_000,
                snapshots: SnapshotAccess::InCluster,
                best_restore_level: None,
            },
            // Nothing in it needs time to settle.
            Self::Simulated => BackendProfile {
                contact: ContactReport::FromLeader { lost_ms: 2_000 },
                election_ms: 5_000,
                stable_ms: 2_000,
                in_sync_ms: 1_000,
                snapshots: SnapshotAccess::LeaderOrSurvivor,
                best_restore_level: Some(RestoreLevel::Decrypts),
            },
        }
    }

    #[must_use]
    pub const fn recovery_procedure(self) -> RecoveryProcedure {
        match self {
            Self::Agent => RecoveryProcedure::ProgramCommand,
            Self::Openbao | Self::Vault => RecoveryProcedure::SingleSealedNode,
            Self::Etcd => RecoveryProcedure::RebuildVoters,
            Self::Openziti | Self::Raftadmin | Self::Simulated => RecoveryProcedure::Unsupported,
        }
    }

    /// It changes a role by removing the member and adding it again.
    #[must_use]
    pub const fn removes_before_adding(self) -> bool {
        match self {
            Self::Openziti => true,
            Self::Agent
            | Self::Openbao
            | Self::Vault
            | Self::Etcd
            | Self::Raftadmin
            | Self::Simulated => false,
        }
    }

    /// Some programs of this kind cannot move leadership at all. With the others, only a permission can be missing.
    #[must_use]
    pub const fn may_lack_transfer(self) -> bool {
        match self {
            Self::Agent | Self::Raftadmin => true,
            Self::Openbao | Self::Vault | Self::Etcd | Self::Openziti | Self::Simulated => false,
        }
    }

    /// A leader reports which members it has lost.
    #[must_use]
    pub const fn reports_failures(self) -> bool {
        match self {
            Self::Agent
            | Self::Openbao
            | Self::Vault
            | Self::Etcd
            | Self::Openziti
            | Self::Simulated => true,
            Self::Raftadmin => false,
        }
    }

    /// A member's own index includes entries whose acknowledgement never reached the leader.
    #[must_use]
    pub const fn needs_index_from_leader(self) -> bool {
        match self {
            Self::Etcd => true,
            Self::Agent
            | Self::Openbao
            | Self::Vault
            | Self::Openziti
            | Self::Raftadmin
            | Self::Simulated => false,
        }
    }

    /// A learner goes on naming a leader that it has lost.
    #[must_use]
    pub const fn ignores_lost_leader_as_learner(self) -> bool {
        match self {
            Self::Etcd => true,
            Self::Agent
            | Self::Openbao
            | Self::Vault
            | Self::Openziti
            | Self::Raftadmin
            | Self::Simulated => false,
        }
    }

    /// After a start without a quorum, it accepts connections and responds to nothing.
    #[must_use]
    pub const fn is_mute_without_quorum(self) -> bool {
        match self {
            Self::Etcd => true,
            Self::Agent
            | Self::Openbao
            | Self::Vault
            | Self::Openziti
            | Self::Raftadmin
            | Self::Simulated => false,
        }
    }

    /// Raft is a library in a program that reports its own name.
    #[must_use]
    pub const fn is_named_by_program(self) -> bool {
        match self {
            Self::Agent | Self::Simulated => true,
            Self::Openbao | Self::Vault | Self::Etcd | Self::Openziti | Self::Raftadmin => false,
        }
    }

    /// Its store returns unused space only by a defragmentation.
    #[must_use]
    pub const fn has_defragmentation(self) -> bool {
        match self {
            Self::Etcd => true,
            Self::Agent
            | Self::Openbao
            | Self::Vault
            | Self::Openziti
            | Self::Raftadmin
            | Self::Simulated => false,
        }
    }

    /// The systemd unit of its package; `None` if Quorate has no scripts for systemd.
    #[must_use]
    pub const fn packaged_unit(self) -> Option<&'static str> {
        match self {
            Self::Etcd => Some("etcd"),
            Self::Openbao => Some("openbao"),
            Self::Vault => Some("vault"),
            Self::Agent | Self::Openziti | Self::Raftadmin | Self::Simulated => None,
        }
    }

    /// Its deployment can be a StatefulSet.
    #[must_use]
    pub const fn has_scripts_for_pods(self) -> bool {
        match self {
            Self::Openbao | Self::Vault => true,
            Self::Agent | Self::Etcd | Self::Openziti | Self::Raftadmin | Self::Simulated => false,
        }
    }

    /// kubeadm runs it as a static pod.
    #[must_use]
    pub const fn is_part_of_kubeadm(self) -> bool {
        match self {
            Self::Etcd => true,
            Self::Agent
            | Self::Openbao
            | Self::Vault
            | Self::Openziti
            | Self::Raftadmin
            | Self::Simulated => false,
        }
    }

    /// It writes each request for its metrics to its audit log.
    #[must_use]
    pub const fn logs_metrics_requests(self) -> bool {
        match self {
            Self::Openbao | Self::Vault => true,
            Self::Agent | Self::Etcd | Self::Openziti | Self::Raftadmin | Self::Simulated => false,
        }
    }

    /// It issues tokens through auth methods such as AppRole.
    #[must_use]
    pub const fn has_auth_methods(self) -> bool {
        match self {
            Self::Openbao | Self::Vault => true,
            Self::Agent | Self::Etcd | Self::Openziti | Self::Raftadmin | Self::Simulated => false,
        }
    }

    /// One program may run many Raft groups.
    #[must_use]
    pub const fn can_have_groups(self) -> bool {
        match self {
            Self::Agent => true,
            Self::Openbao
            | Self::Vault
            | Self::Etcd
            | Self::Openziti
            | Self::Raftadmin
            | Self::Simulated => false,
        }
    }

    /// It runs inside Quorate: it needs no seeds, and the lag of its members is a setting.
    #[must_use]
    pub const fn is_simulated(self) -> bool {
        matches!(self, Self::Simulated)
    }
}

#[cfg(test)]
mod tests {
    use super::Kind;

    /// The scenarios run on simulated clusters, so they cannot show the documented times.
    #[test]
    fn only_simulated_clusters_settle_sooner() {
        for kind in Kind::ALL {
            let profile = kind.profile();
            let is_documented = (profile.stable_ms, profile.in_sync_ms) == (10_000, 6_000);
            assert_eq!(is_documented, !kind.is_simulated());
        }
    }
}
