//! Text for the activity list: elections, findings, changes and snapshots.

use quorate_domain::{cluster::MemberId, event::EventKind, job::ChangeState, timestamp::Timestamp};

use super::cluster::first_sentence;

pub const ACTIVITY: &str = "Activity";
pub const NO_ACTIVITY: &str = "No activity yet.";
pub const UTC: &str = "UTC";

/// "14:02"
#[must_use]
pub fn minute(at: Timestamp) -> String {
    let clock = at.clock();
    clock.get(..5).unwrap_or(&clock).to_owned()
}

/// A line of the activity list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventText {
    /// A person or a member, in bold.
    pub subject: String,
    pub what: String,
    /// Details, in a second line.
    pub below: String,
}

/// `name` returns the name of a member.
#[must_use]
pub fn event_text(what: &EventKind, name: impl Fn(&MemberId) -> String) -> EventText {
    let of = |subject: String, what: &str, below: String| EventText {
        subject,
        what: what.to_owned(),
        below,
    };
    match what {
        EventKind::LeaderAgreed { member, term } => {
            let term = term.map(|term| format!("term {term}"));
            of(name(member), "became the leader", term.unwrap_or_default())
        }
        EventKind::LeaderLost { member } => of(name(member), "lost leadership", String::new()),
        EventKind::FindingRaised { text, member, .. } => {
            let (first, rest) = first_sentence(text);
            about(member.as_ref().map(&name), &first, rest)
        }
        EventKind::FindingCleared { text, .. } => {
            let (first, _) = first_sentence(text);
            let what = first.trim_end_matches('.');
            of("Resolved:".to_owned(), what, String::new())
        }
        EventKind::MembershipChanged { text } => of(String::new(), text, String::new()),
        EventKind::Policy { text } => {
            let (first, rest) = first_sentence(text);
            about(None, &first, rest)
        }
        EventKind::Change {
            state,
            text,
            actor,
            ticket,
            ..
        } => {
            let (title, outcome) = text.split_once(": ").unwrap_or((text, ""));
            // The verb in the past tense says that it has succeeded.
            let state_text = match state {
                ChangeState::Succeeded => "",
                state => super::change_state(*state),
            };
            let below = [ticket.as_deref().unwrap_or_default(), state_text, outcome];
            let below: Vec<&str> = below.into_iter().filter(|part| !part.is_empty()).collect();
            let title = request_text(title, *state);
            of(actor.clone(), &title, below.join(" · "))
        }
    }
}

/// A finding. If it begins with the name of its member, the name is the subject.
fn about(member: Option<String>, text: &str, below: String) -> EventText {
    let text = text.trim_end_matches('.');
    let parts = member.and_then(|name| {
        let what = text.strip_prefix(&name)?.strip_prefix(' ')?.to_owned();
        Some((name, what))
    });
    let (subject, what) = parts.unwrap_or_else(|| (String::new(), text.to_owned()));
    EventText {
        subject,
        what,
        below,
    }
}

/// A request as it follows the requester's name: "promoted node-5 to voter", or, if it was not
/// done, "requested: Promote node-5 to voter".
fn request_text(title: &str, state: ChangeState) -> String {
    const VERBS: [(&str, &str); 11] = [
        ("Add", "added"),
        ("Promote", "promoted"),
        ("Demote", "demoted"),
        ("Remove", "removed"),
        ("Transfer", "transferred"),
        ("Take", "took"),
        ("Defragment", "defragmented"),
        ("Check", "checked"),
        ("Compact", "compacted"),
        ("Disarm", "disarmed"),
        ("Accept", "accepted"),
    ];
    let (first, rest) = title.split_once(' ').unwrap_or((title, ""));
    match VERBS.iter().find(|(verb, _)| *verb == first) {
        Some((_, past)) if state == ChangeState::Succeeded => format!("{past} {rest}"),
        _ => format!("requested: {title}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_text_follows_requester_name() {
        let text = |state| {
            let change = EventKind::Change {
                id: quorate_domain::job::ChangeId("c-1".to_owned()),
                state,
                text: "Promote node-5 to voter in demo: it is a voter.".to_owned(),
                actor: "operator-1".to_owned(),
                ticket: Some("CHG-1".to_owned()),
            };
            let text = event_text(&change, ToString::to_string);
            assert_eq!(text.subject, "operator-1");
            (text.what, text.below)
        };
        assert_eq!(
            text(ChangeState::Succeeded),
            (
                "promoted node-5 to voter in demo".to_owned(),
                "CHG-1 · it is a voter.".to_owned()
            )
        );
        assert_eq!(
            text(ChangeState::Failed),
            (
                "requested: Promote node-5 to voter in demo".to_owned(),
                "CHG-1 · Failed · it is a voter.".to_owned()
            )
        );
    }

    #[test]
    fn finding_begins_with_name_of_its_member() {
        let what = EventKind::FindingRaised {
            severity: quorate_domain::health::Severity::Warning,
            code: quorate_domain::health::FindingCode::MemberUnreachable,
            member: Some(MemberId::from("n2")),
            text: "n2 is unreachable. No response for 41 s.".to_owned(),
        };
        let text = event_text(&what, ToString::to_string);
        let lines = [text.subject, text.what, text.below];
        assert_eq!(lines, ["n2", "is unreachable", "No response for 41 s."]);
    }
}
