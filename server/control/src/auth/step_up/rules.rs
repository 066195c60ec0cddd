//! Step-up rules: which actions need a proof, and by which methods. Does not depend on users or
//! proofs.

use std::time::Duration;

use quorate_model::Verb;

use super::{ProtectedAction, RelyingParty};

/// Maximum configurable value of [`StepUpRules::link_wait`], in milliseconds.
pub const LINK_WAIT_LONGEST: u64 = 30 * 24 * 60 * 60_000;
/// One day, so that a colleague on the next shift can notice a sign-in with an unauthorized link.
const LINK_WAIT: Duration = Duration::from_secs(24 * 60 * 60);

/// How users prove their identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Method {
    Passkey,
    /// The account's password, if Quorate stores it.
    Password,
    /// A fresh sign-in at the OpenID provider.
    SignIn,
}

impl Method {
    pub const ALL: [Self; 3] = [Self::Passkey, Self::Password, Self::SignIn];

    /// Name in the configuration and in audit entries.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Passkey => "passkey",
            Self::Password => "password",
            Self::SignIn => "sign-in",
        }
    }
}

/// Which actions need a proof, and by which methods. By default none does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepUpRules {
    pub verbs: Vec<Verb>,
    /// Whether approving another person's change needs a proof.
    pub approvals: bool,
    /// Whether downloading a snapshot needs a proof.
    pub downloads: bool,
    pub methods: Vec<Method>,
    /// Whether API tokens, which cannot prove anything, are exempt.
    pub tokens: bool,
    /// Accepted values of `acr` (how the user authenticated) for a fresh sign-in; empty: any.
    pub acr_values: Vec<String>,
    /// `None`: browsers do not support passkeys at Quorate's address.
    pub site: Option<RelyingParty>,
    /// How long after a sign-in by another person's link newly set credentials are not accepted,
    /// and the two count as one person.
    pub link_wait: Duration,
}

impl Default for StepUpRules {
    fn default() -> Self {
        Self {
            verbs: Vec::new(),
            approvals: false,
            downloads: false,
            methods: Method::ALL.to_vec(),
            tokens: false,
            acr_values: Vec::new(),
            site: None,
            link_wait: LINK_WAIT,
        }
    }
}

impl StepUpRules {
    pub(super) fn guard(&self, protected_action: &ProtectedAction) -> bool {
        match protected_action {
            ProtectedAction::Change { action, .. } => self.verbs.contains(&action.verb()),
            ProtectedAction::Plan { verbs, .. } | ProtectedAction::ResumePlan { verbs, .. } => {
                verbs.iter().any(|verb| self.verbs.contains(verb))
            }
            ProtectedAction::Approve { .. } | ProtectedAction::ApprovePlan { .. } => self.approvals,
            ProtectedAction::Download { .. } => self.downloads,
            ProtectedAction::Acknowledge { .. } => {
                self.approvals || self.downloads || !self.verbs.is_empty()
            }
            // Always needs a proof: a user who could add a passkey or sign in as somebody else
            // without one could then prove everything else. And an erasure is irreversible.
            ProtectedAction::Passkey { .. }
            | ProtectedAction::Link { .. }
            | ProtectedAction::Erase { .. } => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_actions_and_new_passkeys_need_proof() {
        let change = |verb: Verb| {
            let member = || "n3".into();
            let action = match verb {
                Verb::Remove => quorate_model::Action::Remove { member: member() },
                _ => quorate_model::Action::Promote { member: member() },
            };
            ProtectedAction::Change {
                cluster: "blue".into(),
                action,
                request: Box::default(),
            }
        };
        let rules = StepUpRules {
            verbs: vec![Verb::Remove],
            ..StepUpRules::default()
        };
        assert!(rules.guard(&change(Verb::Remove)));
        assert!(!rules.guard(&change(Verb::Promote)));
        assert!(!StepUpRules::default().guard(&change(Verb::Remove)));
        let added = ProtectedAction::Passkey {
            name: "laptop".to_owned(),
        };
        assert!(StepUpRules::default().guard(&added));
    }
}
