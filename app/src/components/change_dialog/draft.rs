//! The state of the form, and why it cannot be submitted yet. Pure.

use quorate_model::{Action, Level, MemberId, Verb};

use crate::words::actions as words;

/// The fields that define the action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActionInput {
    pub verb: Verb,
    /// The member of the button; for a transfer, the selected target.
    pub member: Option<MemberId>,
    pub address: String,
    /// The expected ID of a new member.
    pub id: String,
}

impl ActionInput {
    /// The fields for a button's action.
    #[must_use]
    pub fn of(action: &Action) -> Self {
        let (address, id) = match action {
            Action::AddLearner { address, member } => (address.clone(), member.clone()),
            _ => (String::new(), None),
        };
        Self {
            verb: action.verb(),
            member: action.member().cloned(),
            address,
            id: id.map(|id| id.0).unwrap_or_default(),
        }
    }

    /// The action to preview; `None` while a field is missing.
    #[must_use]
    pub fn action(&self) -> Option<Action> {
        let member = self.member.clone();
        Some(match self.verb {
            Verb::AddLearner => Action::AddLearner {
                address: non_empty(&self.address)?,
                member: non_empty(&self.id).map(MemberId),
            },
            Verb::Promote => Action::Promote { member: member? },
            Verb::Demote => Action::Demote { member: member? },
            Verb::Remove => Action::Remove { member: member? },
            Verb::Transfer => Action::Transfer { member },
            Verb::Snapshot => Action::Snapshot,
            Verb::Defragment => Action::Defragment { member: member? },
            Verb::CheckIntegrity => Action::CheckIntegrity,
            Verb::Compact => Action::Compact,
            Verb::Disarm => Action::Disarm,
            Verb::AcceptCluster => Action::AcceptCluster,
            // Only a plan can request it.
            Verb::Recover => return None,
        })
    }
}

/// The trimmed value of a field; `None` if it is empty.
#[must_use]
pub fn non_empty(text: &str) -> Option<String> {
    let text = text.trim();
    (!text.is_empty()).then(|| text.to_owned())
}

/// The state of the preview.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PreviewStatus {
    /// The address is still missing.
    NoAddress,
    /// The address is there, but the preview has not been requested.
    NotPreviewed,
    Loading,
    /// The preview failed.
    Failed,
    /// The preview is there, with its worst check.
    Ready(Level),
}

/// Everything that enables or disables the confirm button.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChangeForm<'a> {
    pub preview: PreviewStatus,
    pub moved: bool,
    pub sending: bool,
    pub reason: &'a str,
    pub ticket: &'a str,
    /// For a removal: the name to type, and the typed text.
    pub name: Option<(&'a str, &'a str)>,
}

impl ChangeForm<'_> {
    /// The first reason why the change cannot be confirmed; `None` if it can.
    #[must_use]
    pub fn disabled_reason(&self) -> Option<&'static str> {
        match self.preview {
            PreviewStatus::NoAddress => return Some(words::WHY_ADDRESS),
            PreviewStatus::NotPreviewed => return Some(words::WHY_NOT_PREVIEWED),
            PreviewStatus::Loading => return Some(words::WHY_LOADING),
            PreviewStatus::Failed => return Some(words::WHY_NO_PREVIEW),
            PreviewStatus::Ready(Level::Refuse) => return Some(words::WHY_REFUSED),
            PreviewStatus::Ready(Level::Allow | Level::Warn) => {}
        }
        let reason = self.reason.trim();
        let named = self
            .name
            .is_none_or(|(name, typed_name)| typed_name.trim() == name);
        if self.sending {
            Some(words::WHY_SENDING)
        } else if self.moved {
            Some(words::WHY_MOVED)
        } else if !named {
            Some(words::WHY_NAME)
        } else if reason.is_empty() {
            Some(words::WHY_REASON)
        } else if reason.chars().count() > words::REASON_LIMIT {
            Some(words::WHY_REASON_LONG)
        } else if self.ticket.trim().chars().count() > words::TICKET_LIMIT {
            Some(words::WHY_TICKET_LONG)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const READY: ChangeForm<'static> = ChangeForm {
        preview: PreviewStatus::Ready(Level::Warn),
        moved: false,
        sending: false,
        reason: "Third region goes live",
        ticket: "",
        name: None,
    };

    #[test]
    fn change_with_warning_can_be_confirmed() {
        assert_eq!(READY.disabled_reason(), None);
    }

    #[test]
    fn each_obstacle_has_its_text() {
        let long = "x".repeat(words::REASON_LIMIT + 1);
        let cases = [
            (
                ChangeForm {
                    preview: PreviewStatus::NoAddress,
                    ..READY
                },
                words::WHY_ADDRESS,
            ),
            (
                ChangeForm {
                    preview: PreviewStatus::Loading,
                    ..READY
                },
                words::WHY_LOADING,
            ),
            (
                ChangeForm {
                    preview: PreviewStatus::Failed,
                    ..READY
                },
                words::WHY_NO_PREVIEW,
            ),
            (
                ChangeForm {
                    preview: PreviewStatus::Ready(Level::Refuse),
                    ..READY
                },
                words::WHY_REFUSED,
            ),
            (
                ChangeForm {
                    moved: true,
                    ..READY
                },
                words::WHY_MOVED,
            ),
            (
                ChangeForm {
                    sending: true,
                    ..READY
                },
                words::WHY_SENDING,
            ),
            (
                ChangeForm {
                    reason: "  ",
                    ..READY
                },
                words::WHY_REASON,
            ),
            (
                ChangeForm {
                    reason: &long,
                    ..READY
                },
                words::WHY_REASON_LONG,
            ),
            (
                ChangeForm {
                    ticket: &long,
                    ..READY
                },
                words::WHY_TICKET_LONG,
            ),
            (
                ChangeForm {
                    name: Some(("node-2", "node-")),
                    ..READY
                },
                words::WHY_NAME,
            ),
        ];
        for (draft, why) in cases {
            assert_eq!(draft.disabled_reason(), Some(why));
        }
    }

    #[test]
    fn removal_needs_the_exact_name() {
        assert_eq!(
            ChangeForm {
                name: Some(("node-2", " node-2 ")),
                ..READY
            }
            .disabled_reason(),
            None
        );
        assert!(
            ChangeForm {
                name: Some(("node-2", "NODE-2")),
                ..READY
            }
            .disabled_reason()
            .is_some()
        );
    }

    #[test]
    fn adding_a_learner_needs_an_address() {
        let input = ActionInput::of(&Action::AddLearner {
            address: String::new(),
            member: None,
        });
        assert_eq!(input.action(), None);
        let input = ActionInput {
            address: " http://127.0.0.1:1 ".to_owned(),
            id: " ".to_owned(),
            ..input
        };
        let there = Action::AddLearner {
            address: "http://127.0.0.1:1".to_owned(),
            member: None,
        };
        assert_eq!(input.action(), Some(there));
    }

    #[test]
    fn transfer_needs_no_target() {
        let action = Action::Transfer { member: None };
        assert_eq!(ActionInput::of(&action).action(), Some(action));
    }
}
