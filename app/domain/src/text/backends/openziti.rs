//! Texts for OpenZiti.

use quorate_model::{Action, ClusterView};

use crate::text::changes::removed;

pub(super) struct Openziti;

impl super::BackendTexts for Openziti {
    fn address_hint(&self) -> (&'static str, &'static str) {
        ("Its control address.", "tls:ctrl4.example:6262")
    }

    fn request(&self, view: &ClusterView, action: &Action) -> Option<String> {
        let (name, role) = match action {
            Action::Promote { member } => (view.name_of(member), "voter"),
            Action::Demote { member } => (view.name_of(member), "non-voter"),
            Action::Snapshot => {
                return Some("to copy the model database to the leader's disk".to_owned());
            }
            _ => return None,
        };
        Some(format!(
            "to remove {name} and add it again as a {role}, in one call"
        ))
    }

    fn notes(&self, view: &ClusterView, action: &Action) -> Option<Vec<String>> {
        match action {
            Action::Remove { member } => Some(removed(view, member, "")),
            _ => None,
        }
    }

    fn without_recovery_plan(&self, _view: &ClusterView) -> String {
        "OpenZiti keeps its snapshots on the controllers, so Quorate has no recovery plan for it. While it has a leader, `ziti agent cluster restore-from-db` restores a copy of the database; every controller then exits and must be started again. Without a quorum, version 2.1 has `ziti ops cluster recover`, and 2.0 has nothing. See docs/recovery.md.".to_owned()
    }

    fn unhealthy_warning(&self, report: &str) -> String {
        report.to_owned()
    }
}
