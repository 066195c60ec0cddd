//! Text for the page of a recovery, and for the forms of its plan that have failed.

use quorate_model::Timestamp;

pub const REMEDIES: &str = "Try this first: it loses nothing";
pub const NEW_MACHINES: &str = "Addresses of new machines, separated by commas (optional)";
pub const NEW_MACHINES_HINT: &str =
    "Without addresses, the machines of the former members are used.";
pub const NEW_ADDRESS: &str = "New Raft address of this member (optional)";
pub const NEW_ADDRESS_HINT: &str = "Only if it has moved since it joined the cluster.";
pub const UNDO: &str = "The members return to the data that they had before the recovery.";
pub const START_UNDO: &str = "Undo the recovery";
pub const MEMBERS_BACK: &str = "Names of members that are back, separated by commas (optional)";
pub const MEMBERS_BACK_HINT: &str =
    "Members that were down before the recovery are started only if you name them.";
pub const PREVIEW: &str = "A preview: run no command yet";
pub const CHOOSE: &str = "Choose a source";
pub const CHOOSE_SNAPSHOT: &str = "To return to earlier data, choose a snapshot.";
pub const NO_SNAPSHOT: &str = "Quorate has no snapshot to restore.";
pub const CHOOSE_MEMBER: &str =
    "To prepare for a lost quorum, choose a member and print its runbook.";
pub const CHOOSE_ANY: &str = "You can still choose a source to see its checks and steps.";
pub const NO_PLAN: &str = "No plan is possible";
pub const START_TITLE: &str = "Start";
pub const START: &str = "Start recovery";
pub const RESTORE: &str = "Restore";
pub const START_EFFECT: &str =
    "Starting cancels other plans and ends all maintenance of this cluster.";
pub const WHY_ROLE: &str = "You need the role admin on this cluster to start a recovery.";
pub const WRONG_NAME: &str = "The name that you typed is not the name of this cluster.";
pub const NOT_CONFIRMED: &str = "The step was not confirmed";
pub const NOT_UPLOADED: &str = "The snapshot was not uploaded";
pub const NO_FILE: (&str, &str) = (
    "The request contains no file.",
    "Choose the decrypted snapshot, then upload it again.",
);

#[must_use]
pub fn title(place: &str) -> String {
    format!("Recovery of {place}")
}

/// A printed runbook must show its age.
#[must_use]
pub fn as_of(at: Timestamp) -> String {
    format!("Based on the status of {}.", at.in_words())
}
