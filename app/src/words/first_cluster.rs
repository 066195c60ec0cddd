//! Text for the start page of a user who sees no cluster.

pub const NOTHING_CONNECTED: &str = "No cluster is connected.";
pub const NO_ROLE: &str = "You have no role.";
pub const NOTHING_COVERED: &str = "Your roles do not include any connected cluster.";

pub const ASK: &str = "Ask an administrator of Quorate for access.";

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
