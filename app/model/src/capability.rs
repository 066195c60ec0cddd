//! What a backend kind and version supports, and the reason where it does not.

use serde::{Deserialize, Serialize};

use crate::{Kind, Verb};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Capability {
    pub action: Verb,
    pub supported: bool,
    /// Why it is not supported, or how it differs, in words.
    pub note: Option<String>,
    /// Whether a transfer may name its target. Always true for other actions.
    pub target: bool,
    /// For snapshots: this program offers a download, although others of its kind keep their snapshots.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub adds_download: bool,
}

/// The capability for `verb`, if the backend reports one.
#[must_use]
pub fn of(capabilities: &[Capability], verb: Verb) -> Option<&Capability> {
    capabilities
        .iter()
        .find(|capability| capability.action == verb)
}

/// Whether snapshots stay in the cluster. Otherwise Quorate downloads them.
#[must_use]
pub fn keeps_snapshots(kind: Kind, capabilities: &[Capability]) -> bool {
    let adds_download =
        of(capabilities, Verb::Snapshot).is_some_and(|capability| capability.adds_download);
    kind.profile().snapshots.is_in_cluster() && !adds_download
}
