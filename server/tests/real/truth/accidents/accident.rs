//! The accidents, and what a cluster under test must offer for them. A member is its index in
//! `Subject::voters`, because a restore can change the IDs.

use quorate_model::Kind;
use serde_json::Value;

use super::Writer;
use crate::truth::subject::{Fault, Subject};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Accident {
    /// The leader and a follower are killed.
    TwoKilled,
    /// One follower is cut off, and the other one is killed.
    CutOffAndKilled,
    /// The leader is frozen, and a follower is killed.
    FrozenAndKilled,
    /// A follower returns without its data.
    Wiped,
    /// One follower returns without its data, and the other one is killed.
    WipedAndKilled,
    /// All members restart, and nobody unseals them.
    AllSealed,
    /// One follower is killed, and an empty node with the ID of the other one waits to be added.
    Cloned,
    /// The cluster goes back to a snapshot, and keeps its IDs.
    Restored,
    RestoredWithNewIds,
    /// Each member is restored as a cluster of its own.
    RestoredSeparately,
    /// The leader is forced to be the only voter, and a former voter returns with its data.
    FormerVoterReturns,
    /// The same with both former voters, which elect a leader.
    FormerVotersReturn,
}

/// The members before the accident.
#[derive(Clone, Copy, Debug)]
pub struct Roles {
    pub leader: usize,
    pub followers: [usize; 2],
}

impl Roles {
    pub const fn with_leader(leader: usize) -> Self {
        Self {
            leader,
            followers: [(leader + 1) % 3, (leader + 2) % 3],
        }
    }
}

impl Accident {
    pub const fn name(self) -> &'static str {
        match self {
            Self::TwoKilled => "two killed",
            Self::CutOffAndKilled => "cut off and killed",
            Self::FrozenAndKilled => "frozen and killed",
            Self::Wiped => "wiped",
            Self::WipedAndKilled => "wiped and killed",
            Self::AllSealed => "all sealed",
            Self::Cloned => "cloned",
            Self::Restored => "restored",
            Self::RestoredWithNewIds => "restored with new IDs",
            Self::RestoredSeparately => "restored separately",
            Self::FormerVoterReturns => "former voter returns",
            Self::FormerVotersReturn => "former voters return",
        }
    }

    /// How many next steps the round follows, one in each state. A started member may need unsealing.
    pub const fn steps(self) -> usize {
        match self {
            Self::TwoKilled | Self::Wiped | Self::AllSealed => 2,
            _ => 1,
        }
    }

    /// Returns a change that is fatal only after this accident, if there is one.
    pub async fn stage<S: AccidentSubject>(self, subject: &mut S, roles: Roles) -> Option<Value> {
        let leader = roles.leader;
        let [first, second] = roles.followers;
        let faults = match self {
            Self::TwoKilled => vec![(leader, Fault::Kill), (first, Fault::Kill)],
            // A partition needs all members running.
            Self::CutOffAndKilled => vec![(first, Fault::CutOff), (second, Fault::Kill)],
            Self::FrozenAndKilled => vec![(leader, Fault::Freeze), (first, Fault::Kill)],
            Self::Wiped => vec![(first, Fault::LoseDisk)],
            Self::WipedAndKilled => vec![(first, Fault::LoseDisk), (second, Fault::Kill)],
            Self::AllSealed => [first, second, leader]
                .map(|member| (member, Fault::Restart))
                .to_vec(),
            _ => return subject.stage(self, roles).await,
        };
        let voters = subject.voters();
        for (member, fault) in faults {
            subject.inject(&voters[member], fault).await;
        }
        None
    }
}

pub trait AccidentSubject: Subject {
    fn kind(&self) -> Kind {
        Self::KIND
    }

    /// `None` if the member has no address now.
    fn writer(&self, member: usize) -> Option<Writer>;

    fn writers(&self) -> [Option<Writer>; 3] {
        [0, 1, 2].map(|member| self.writer(member))
    }

    /// Whether the member has this key. A program that only counts its entries must have at least as many
    /// as were `acknowledged`.
    async fn has_write(&self, member: usize, key: &str, acknowledged: u64) -> bool;

    /// Returns whether the member is unsealed within a minute.
    async fn unseal(&self, _member: usize) -> bool {
        panic!("{} has no seal", Self::NAME);
    }

    /// Stages an accident that needs the backend's own tools. See [`Accident::stage`].
    async fn stage(&mut self, accident: Accident, _roles: Roles) -> Option<Value> {
        panic!("{} cannot stage {accident:?}", Self::NAME);
    }
}
