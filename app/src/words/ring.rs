//! The text alternative of the ring.

pub const NOTHING_KNOWN: &str = "The members are unknown.";
pub const IN_SYNC: &str = "in sync";
pub const CHANGED: &str = "changed";
pub const LAGGING: &str = "catching up";
pub const ANSWERING: &str = "answering with unknown lag";
pub const SILENT: &str = "not replicating";
pub const UNKNOWN: &str = "unknown";
pub const IN_MAINTENANCE: &str = "in maintenance";
pub const LEARNER: &str = "learner";
pub const LEARNERS: &str = "learners";
pub const JOINT: &str = "joint configuration with two sets of voters";

/// "4 of 5 voters are replicating, 3 are needed:"
#[must_use]
pub fn replicating(replicating: u32, voters: u32, majority: u32) -> String {
    let needed = if majority == 1 { "is" } else { "are" };
    format!("{replicating} of {voters} voters are replicating, {majority} {needed} needed:")
}
