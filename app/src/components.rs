//! Components that several pages share. The pages provide the data.

use leptos::prelude::RwSignal;
use quorate_model::{Action, ClusterView, Goal, MemberId};
use serde::{Deserialize, Serialize};

pub mod ask_first;
pub mod banner;
pub mod change_button;
pub mod change_dialog;
pub mod chip;
pub mod decimal;
pub mod figure_row;
pub mod keys_switch;
pub mod layout;
pub mod links;
pub mod next_steps;
pub mod notice;
pub mod open_menu;
pub mod page_head;
pub mod palette;
pub mod panel;
pub mod plan_steps;
pub mod rail;
pub mod recovery_sources;
pub mod ring;
#[cfg(feature = "hydrate")]
mod shortcuts;
pub mod spark;
pub mod states;
pub mod table;
pub mod tags;
pub mod text_field;
pub mod text_filter;
pub mod theme_switch;
pub mod timestamp;
pub mod unbroken;

/// What a dialog is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DialogSubject {
    Change(Action),
    /// With the member that is selected at first.
    Maintenance(Option<MemberId>),
    /// Of this host, in all its clusters.
    HostMaintenance(String),
    /// With the initial values of the fields.
    Plan(Goal),
}

/// The cluster when the button was pressed, and the subject.
pub type DialogRequest = (ClusterView, DialogSubject);

/// The content of the dialog. Setting it opens the dialog; `None` closes it. In context on every
/// page.
pub type DialogTarget = RwSignal<Option<DialogRequest>>;
