//! Text for the start page of a user who sees no cluster.

use quorate_model::AccessBlock;

pub const NOTHING_CONNECTED: &str = "No cluster is connected.";
pub const NO_ROLE: &str = "You have no role.";
pub const NOTHING_COVERED: &str = "Your roles do not include any connected cluster.";

pub const ASK: &str = "Ask an administrator of Quorate for access.";

#[must_use]
pub const fn blocked(block: AccessBlock) -> &'static str {
    match block {
        AccessBlock::Disabled => "An administrator has disabled your access.",
        AccessBlock::Denied => "The configuration of Quorate denies you access.",
    }
}

/// What ends the block.
#[must_use]
pub const fn unblock(block: AccessBlock) -> &'static str {
    match block {
        AccessBlock::Disabled => "An administrator can enable you on the Access page.",
        AccessBlock::Denied => {
            "You are in denied_users, or one of your groups is in denied_groups. An administrator can remove that entry."
        }
    }
}

/// The groups that the sign-on proxy or provider reported.
#[must_use]
pub fn groups(groups: &[String]) -> String {
    match groups {
        [] => String::new(),
        groups => format!(
            "Your groups: {}. An administrator can give one of them a role.",
            groups.join(", ")
        ),
    }
}

pub const CONNECT: &str = "Connect the first cluster";
pub const RUN: &str = "On Quorate's machine, run this with the address of one member. It recognizes the backend and finds the other members.";
pub const FOLLOW: &str = "Follow what it prints: the commands that create a credential for Quorate, and the command to run next.";
pub const APPEARS: &str = "Reload this page. Quorate needs no restart.";
pub const WITH_HELM: &str =
    "With the Helm chart, run it with kubectl exec in Quorate's pod, without sudo and --write.";
pub const TRY: &str = "No cluster to connect yet? This command starts a test cluster:";

pub const CONNECT_COMMAND: &str = "sudo quorate connect https://bao-1.example:8200 --write";
pub const TRY_COMMAND: &str = "quorate demo";
