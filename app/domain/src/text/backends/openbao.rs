//! Texts and commands for OpenBao and Vault.

use crate::text::changes::{removed, start_before_adding};
use crate::text::command::quoted;
use crate::types::{Action, ClusterView};

pub(super) struct Openbao {
    pub program: &'static str,
}

impl super::BackendTexts for Openbao {
    fn address_hint(&self) -> (&'static str, &'static str) {
        ("Its API address.", "https://10.20.0.4:8200")
    }

    fn request(&self, view: &ClusterView, action: &Action) -> Option<String> {
        let (verb, member) = match action {
            Action::AddLearner { address, .. } => {
                return Some(format!("at {address} to join the cluster as a non-voter"));
            }
            Action::Promote { member } => ("clear", view.name_of(member)),
            Action::Demote { member } => ("set", view.name_of(member)),
            _ => return None,
        };
        Some(format!("to {verb} the non-voter flag of {member}"))
    }

    fn notes(&self, view: &ClusterView, action: &Action) -> Option<Vec<String>> {
        match action {
            Action::AddLearner { address, .. } => Some(vec![
                start_before_adding(address),
                "With a Shamir seal, the new node joins only after you unseal it at its own address. Do that while this change is running.".to_owned(),
            ]),
            Action::Remove { member } => Some(removed(view, member, "")),
            Action::Promote { .. } | Action::Demote { .. } => Some(vec![format!(
                "{} applies role changes in the background, usually within 10 seconds. Under constant writes it can take longer.",
                view.backend()
            )]),
            _ => None,
        }
    }

    fn unseal_command(&self, address: &str) -> Option<String> {
        let (program, address) = (self.program, quoted(address));
        Some(format!("{program} operator unseal -address={address}"))
    }

    fn trailing_logs_command(&self, address: &str) -> Option<String> {
        let (program, address) = (self.program, quoted(address));
        Some(format!(
            "{program} operator raft autopilot set-config -address={address} -max-trailing-logs=10000"
        ))
    }
}
