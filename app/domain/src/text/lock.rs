//! Sentences about the lock in a cluster.

use quorate_model::{LockRecord, MemberId, NextStep, Registration, Statement};

use super::{end_maintenance, listed, quoted};

/// The path of the lock in OpenBao and Vault.
pub const OPENBAO_LOCK_PATH: &str = "identity/entity/name/quorate-lock";

/// The refusal in a few words.
pub(crate) const LOCKED_BY_OTHER: &str = "another Quorate has locked the cluster";

/// `label_of`: the name of a member.
#[must_use]
pub fn locked_by_other(lock: &LockRecord, label_of: impl Fn(&MemberId) -> String) -> String {
    let holder = match lock.host.as_str() {
        "" => "Another Quorate".to_owned(),
        host => format!("Another Quorate, on {host},"),
    };
    if !lock.is_grant {
        return format!("{holder} is changing this cluster.");
    }
    let names: Vec<String> = lock
        .members
        .split_terminator(',')
        .map(|id| label_of(&id.into()))
        .collect();
    if names.is_empty() {
        format!("{holder} has allowed members to stop.")
    } else {
        format!("{holder} has allowed {} to stop.", listed(&names))
    }
}

pub(crate) fn reserved_by_other(cluster: &Registration, who: &str) -> Statement {
    let step = if cluster.read_only {
        NextStep::manual(
            "Wait for the end of that maintenance. If that Quorate is gone, an administrator unblocks the cluster at a Quorate that may change it.",
        )
    } else {
        NextStep::command(
            "Wait for the end of that maintenance. If that Quorate is gone, make sure that no stop is pending, and unblock the cluster as an administrator.",
            format!("quorate ctl unblock {}", quoted(cluster.name.as_str())),
        )
    };
    Statement::new(
        format!("{who} Stops and changes wait until that has ended."),
        vec![step],
    )
}

/// `own`: the IDs of the maintenances that this Quorate has granted, each with the name of a member.
pub(crate) fn granted_by_both(who: &str, own: &[(&str, &str)]) -> Statement {
    let names: Vec<String> = own.iter().map(|(_, name)| (*name).to_owned()).collect();
    let mut maintenances = own.to_vec();
    maintenances.dedup_by_key(|(id, _)| *id);
    let mut steps: Vec<NextStep> = maintenances
        .iter()
        .map(|(id, name)| end_maintenance(name, id))
        .collect();
    steps.push(NextStep::manual(
        "Or end the maintenance at the other Quorate.",
    ));
    let text = format!(
        "Two Quorates have both granted stops, which together can cost the quorum. {who} This Quorate has allowed {} to stop. End one of the maintenances before anything stops.",
        listed(&names)
    );
    Statement::new(text, steps)
}

pub(crate) fn no_lock() -> String {
    "Quorate's credential may not use the lock in the cluster, so another Quorate could change it at the same time.".to_owned()
}

#[must_use]
pub fn cannot_lock(why: &str) -> String {
    format!("Quorate cannot take the lock in the cluster: {why}.")
}
