//! What a backend kind and version supports, and the reason where it does not.

use serde::{Deserialize, Serialize};

use crate::types::Verb;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capability {
    pub action: Verb,
    pub supported: bool,
    /// Why it is not supported, or how it differs, in words.
    pub note: Option<String>,
    /// Whether a transfer may name its target. Always true for other actions.
    pub target: bool,
}

/// The capability for `verb`, if the backend reports one.
#[must_use]
pub fn of(capabilities: &[Capability], verb: Verb) -> Option<&Capability> {
    capabilities
        .iter()
        .find(|capability| capability.action == verb)
}
