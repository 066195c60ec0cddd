//! The quorum of a cluster in numbers.

use serde::{Deserialize, Serialize};

use crate::MemberId;

/// A cluster's quorum in numbers. For a joint configuration the tightest set decides.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quorum {
    pub voters: u32,
    /// Voters whose process answers.
    pub answering: u32,
    /// Voters with evidence that the leader replicates to them.
    pub participating: u32,
    pub majority: u32,
    /// How many more participating voters may fail before the majority is lost; negative if it is
    /// lost already. `None` if the membership is unknown.
    pub tolerates: Option<i64>,
    pub configs: Vec<Vec<MemberId>>,
}

impl Quorum {
    /// Enough voters take part in every configuration.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.tolerates.is_some_and(|tolerates| tolerates >= 0)
    }

    /// Two voter sets must agree: a membership change is in progress, or stuck.
    #[must_use]
    pub fn is_joint(&self) -> bool {
        self.configs.len() > 1
    }
}
