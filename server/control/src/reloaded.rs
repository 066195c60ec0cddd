//! What a reload changes, in names and keys. It contains no values.

use std::fmt;

use quorate_domain::text::listed;
use serde::{Deserialize, Serialize};

/// The difference between two configurations. An item is a named block (`cluster blue`) or a section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reloaded {
    pub added: Vec<String>,
    pub changed: Vec<String>,
    pub removed: Vec<String>,
    /// The keys that differ from those at the start, and that only a restart applies.
    pub needs_restart: Vec<String>,
}

impl fmt::Display for Reloaded {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Reloaded the configuration.")?;
        let parts = [
            ("Added", &self.added),
            ("Changed", &self.changed),
            ("Removed", &self.removed),
            ("Restart Quorate to apply", &self.needs_restart),
        ];
        let mut parts = parts.iter().filter(|it| !it.1.is_empty()).peekable();
        if parts.peek().is_none() {
            return out.write_str(" No key has changed.");
        }
        parts.try_for_each(|(verb, items)| write!(out, " {verb} {}.", listed(items)))
    }
}
