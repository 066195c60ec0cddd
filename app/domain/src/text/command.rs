//! The command line that makes the same change.

use quorate_deployments::quoted;
use quorate_model::{Action, ClusterView};

/// Placeholder for the reason, which the command line requires as the dialog does.
const NO_REASON_YET: &str = " --reason '…'";

/// `quorate ctl promote vault-eu bao-us1-a --reason '…'`
pub(crate) fn line(view: &ClusterView, action: &Action) -> String {
    let cluster = view.name.as_str();
    let mut words: Vec<&str> = match action {
        Action::AddLearner {
            address,
            member: None,
        } => vec!["add-learner", cluster, argument(address)],
        Action::AddLearner {
            address,
            member: Some(id),
        } => {
            vec![
                "add-learner",
                cluster,
                argument(address),
                "--id",
                argument(id.as_str()),
            ]
        }
        Action::Promote { member } => vec!["promote", cluster, argument(member.as_str())],
        Action::Demote { member } => vec!["demote", cluster, argument(member.as_str())],
        Action::Remove { member } => vec!["remove", cluster, argument(member.as_str())],
        Action::Transfer {
            member: Some(member),
        } => {
            vec!["transfer", cluster, argument(member.as_str())]
        }
        Action::Transfer { member: None } => vec!["transfer", cluster],
        Action::Snapshot => vec!["snapshot", cluster],
        Action::Defragment { member } => vec!["defragment", cluster, argument(member.as_str())],
        Action::CheckIntegrity => vec!["check-integrity", cluster],
        Action::Compact => vec!["compact", cluster],
        Action::Disarm => vec!["disarm", cluster],
        Action::AcceptCluster => vec!["accept-cluster", cluster],
        Action::Recover { .. } => vec!["recover", cluster],
    };
    if let Some(group) = &view.group {
        words.extend(["--group", argument(group)]);
    }
    with_placeholder(&words)
}

/// A reported value for `quorate ctl`, which runs no second shell. `--url=…` would redirect the user's token.
pub(crate) fn argument(value: &str) -> &str {
    if value.starts_with('-') {
        "REPLACE_WITH_NAME"
    } else {
        value
    }
}

/// `quorate ctl` with these arguments, and a placeholder for the reason.
pub(crate) fn with_placeholder(words: &[&str]) -> String {
    without_reason(words) + NO_REASON_YET
}

pub(crate) fn without_reason(words: &[&str]) -> String {
    let quoted: Vec<String> = words.iter().copied().map(quoted).collect();
    format!("quorate ctl {}", quoted.join(" "))
}

/// The command of a plan, for the runner.
pub(crate) fn with_run(command: &str) -> String {
    command.replace(NO_REASON_YET, &format!(" --run{NO_REASON_YET}"))
}

/// A preview's command with the reason and the ticket from the form. Empty fields leave the command
/// unchanged.
#[must_use]
pub fn with_reason(command: &str, reason: &str, ticket: &str) -> String {
    let reason = reason.trim();
    let ticket = ticket.trim();
    let mut line = match command.strip_suffix(NO_REASON_YET) {
        Some(without_reason) if !reason.is_empty() => {
            format!("{without_reason} --reason {}", quoted(reason))
        }
        _ => command.to_owned(),
    };
    if !ticket.is_empty() {
        line = format!("{line} --ticket {}", quoted(ticket));
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_cluster::TestCluster;

    #[test]
    fn command_names_the_group() {
        let mut view = TestCluster::voters(3).view();
        view.group = Some("7".to_owned());
        assert_eq!(
            line(&view, &Action::Snapshot),
            "quorate ctl snapshot vault-eu --group 7 --reason '…'"
        );
    }

    #[test]
    fn command_matches_the_dialog() {
        let view = TestCluster::voters(3).learner("n4").view();
        let promote = Action::Promote {
            member: "n4".into(),
        };
        let without_reason = line(&view, &promote);
        assert_eq!(
            without_reason,
            "quorate ctl promote vault-eu n4 --reason '…'"
        );
        assert_eq!(with_reason(&without_reason, " ", ""), without_reason);
        assert_eq!(
            with_reason(&without_reason, " it's due ", "OPS-7"),
            r"quorate ctl promote vault-eu n4 --reason 'it'\''s due' --ticket OPS-7"
        );
        let add = Action::AddLearner {
            address: "https://10.0.0.5:8200".to_owned(),
            member: Some("n 5's".into()),
        };
        assert_eq!(
            line(&view, &add),
            r"quorate ctl add-learner vault-eu https://10.0.0.5:8200 --id 'n 5'\''s' --reason '…'"
        );
    }
}
