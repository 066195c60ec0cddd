//! The entries of the command palette: the server finds them, and the browser lists them.

use serde::{Deserialize, Serialize};

use crate::{components::DialogSubject, theme::Theme};

/// What selecting an entry does. None of these changes a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PaletteDestination {
    /// With the base path.
    Page(String),
    /// Like `Page`, for one that only the server renders.
    ServerPage(String),
    /// Opens the page of the cluster, and the dialog on it.
    Dialog(String, DialogSubject),
    Theme(Theme),
    Shortcuts,
    /// Nothing: the entry's detail is the reason.
    Refused,
}

/// One line of the palette.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaletteEntry {
    pub label: String,
    pub detail: String,
    /// "Page", "Cluster", "Member" or "Action".
    pub kind: String,
    pub destination: PaletteDestination,
}

/// The best matches, the best first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matches {
    pub entries: Vec<PaletteEntry>,
    pub has_more: bool,
}
