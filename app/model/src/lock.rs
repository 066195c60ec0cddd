//! The lock in a cluster, which keeps two Quorates from changing it at the same time.

use serde::{Deserialize, Serialize};

/// Who changes the cluster, or has allowed members to stop. Other releases read it too, so fields are only added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LockRecord {
    /// The machine of the holder, for people.
    pub host: String,
    /// A random ID of the holder's process.
    pub process: String,
    /// The holder's name for the cluster.
    pub cluster: String,
    /// The ID of a change or a maintenance. The holder finds it in its database after a restart.
    pub work: String,
    /// The IDs of the members that may stop, separated by commas.
    pub members: String,
    /// A grant stays when its holder dies. Any other lock ends by itself.
    #[serde(skip)]
    pub is_grant: bool,
}

/// What Quorate last found out about the lock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum LockState {
    /// No other Quorate is known to hold it.
    #[default]
    Available,
    /// Quorate's credential may not use it.
    Denied,
    HeldByOther(LockRecord),
}
