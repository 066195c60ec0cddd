//! An error as clients receive it: RFC 9457 with a stable code and a hint.

use serde::{Deserialize, Serialize};

use crate::{Check, StopVerdict};

/// `application/problem+json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{title}")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Problem {
    /// HTTP status.
    pub status: u16,
    /// Stable, kebab-case.
    pub code: String,
    /// What happened, in one sentence.
    pub title: String,
    /// Details, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// What to do.
    pub hint: String,
    #[serde(default)]
    pub request_id: String,
    /// For `refused`: the checks; for `cluster-moved`: the differences.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<Check>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub moved: Vec<String>,
    /// For `maintenance-blocked`: the clusters that are not ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blocking: Vec<StopVerdict>,
    /// For `step-up-needed`: the URL where the user verifies their identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step_up: Option<String>,
}

impl Problem {
    #[must_use]
    pub fn new(status: u16, code: &str, title: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            status,
            code: code.to_owned(),
            title: title.into(),
            detail: None,
            hint: hint.into(),
            request_id: String::new(),
            checks: Vec::new(),
            moved: Vec::new(),
            blocking: Vec::new(),
            step_up: None,
        }
    }

    /// The title and the hint on one line. Not every title ends with a full stop.
    #[must_use]
    pub fn with_hint(&self) -> String {
        format!("{}. {}", self.title.trim_end_matches('.'), self.hint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_full_stop_separates_title_and_hint() {
        for title in ["A plan is open", "A plan is open."] {
            let problem = Problem::new(409, "busy", title, "Wait.");
            assert_eq!(problem.with_hint(), "A plan is open. Wait.");
        }
    }
}
