//! What to do about an issue, in working order.

use serde::{Deserialize, Serialize};

use crate::{Action, Goal, newer::if_known};

/// One step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct NextStep {
    /// A full sentence.
    pub text: String,
    /// A shell command for the machine that the sentence names.
    pub command: Option<String>,
    /// A change that Quorate can make right away.
    #[serde(default, deserialize_with = "if_known")]
    pub action: Option<Action>,
    /// A plan that Quorate can run. If its `with` is empty, the user fills it in.
    #[serde(
        default,
        deserialize_with = "if_known",
        skip_serializing_if = "Option::is_none"
    )]
    pub plan: Option<Goal>,
    /// The section of the recovery guide that has the details.
    #[serde(default, deserialize_with = "if_known")]
    pub guide: Option<GuideSection>,
}

/// A section of the recovery guide: a fragment of the page `/docs/recovery`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum GuideSection {
    QuorumIsLost,
    TheClusterHasSplit,
    TheDataWentBack,
}

impl GuideSection {
    /// The path of the whole guide.
    pub const PATH: &str = "/docs/recovery";

    /// The fragment of the section's URL.
    #[must_use]
    pub const fn anchor(self) -> &'static str {
        match self {
            Self::QuorumIsLost => "quorum-is-lost",
            Self::TheClusterHasSplit => "the-cluster-has-split",
            Self::TheDataWentBack => "the-data-went-back",
        }
    }
}

impl NextStep {
    /// Its command is too long for a list or a message.
    #[must_use]
    pub fn has_script(&self) -> bool {
        const MOST_LINES: usize = 12;
        self.command
            .as_ref()
            .is_some_and(|command| command.lines().count() > MOST_LINES)
    }

    /// A step outside Quorate.
    #[must_use]
    pub fn manual(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            ..Self::default()
        }
    }

    /// A step outside Quorate that the recovery guide explains.
    #[must_use]
    pub fn guided(text: impl Into<String>, section: GuideSection) -> Self {
        Self {
            guide: Some(section),
            ..Self::manual(text)
        }
    }

    /// A change that Quorate makes.
    #[must_use]
    pub fn change(text: impl Into<String>, action: Action) -> Self {
        Self {
            action: Some(action),
            ..Self::manual(text)
        }
    }

    #[must_use]
    pub fn command(text: impl Into<String>, command: String) -> Self {
        Self {
            command: Some(command),
            ..Self::manual(text)
        }
    }
}

/// A problem and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    pub text: String,
    pub next_steps: Vec<NextStep>,
}

impl Statement {
    #[must_use]
    pub fn new(text: impl Into<String>, next_steps: Vec<NextStep>) -> Self {
        Self {
            text: text.into(),
            next_steps,
        }
    }

    /// All steps as one text; `None` without a step.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        let texts: Vec<&str> = self
            .next_steps
            .iter()
            .map(|step| step.text.as_str())
            .collect();
        (!texts.is_empty()).then(|| texts.join(" "))
    }
}
