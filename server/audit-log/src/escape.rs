//! Sanitizes untrusted text before it is stored: limits its length and escapes control characters.

use quorate_model::{Actor, Source, is_control_or_bidi};
use serde_json::Value;

use crate::LogError;

/// Maximum number of characters of a text in an entry.
pub const MAX_TEXT: usize = 2_000;
const MAX_USER_AGENT: usize = 256;
pub(crate) const MAX_NAME: usize = 256;
/// Maximum number of characters of all texts in one JSON field.
const MAX_VALUE: usize = 65_536;

/// At most `max_chars` characters of `text`, with control and bidi characters escaped.
pub(crate) fn text(text: &str, max_chars: usize) -> String {
    let mut kept = String::new();
    for (count, character) in text.chars().enumerate() {
        if count == max_chars {
            kept.push('…');
            break;
        }
        if is_control_or_bidi(character) {
            kept.extend(character.escape_unicode());
        } else {
            kept.push(character);
        }
    }
    kept
}

/// Checks that a text is safe to show to other people: one line of at most `max_chars` characters, none
/// of them invisible or able to reorder the text around it.
///
/// # Errors
/// `Invalid`, which names `what` and the character.
pub fn readable(what: &str, text: &str, max_chars: usize) -> Result<(), LogError> {
    let length = text.chars().count();
    if length > max_chars {
        return Err(LogError::invalid(
            format!("the {what} has {length} characters, but only {max_chars} are allowed"),
            "Shorten it, and put the details into the ticket.",
        ));
    }
    match text.chars().find(|letter| is_control_or_bidi(*letter)) {
        None => Ok(()),
        Some(letter) => Err(LogError::invalid(
            format!(
                "the {what} contains U+{:04X}, which is invisible or changes the order of the text",
                u32::from(letter)
            ),
            "Remove this character. Line breaks are not allowed either.",
        )),
    }
}

pub(crate) fn actor(actor: Actor) -> Actor {
    Actor {
        issuer: text(&actor.issuer, MAX_NAME),
        subject: text(&actor.subject, MAX_NAME),
        name: text(&actor.name, MAX_NAME),
        means: actor.means,
    }
}

pub(crate) fn source(source: Source) -> Source {
    Source {
        peer: source.peer.map(|peer| text(&peer, MAX_NAME)),
        client: source.client.map(|client| text(&client, MAX_NAME)),
        user_agent: source.user_agent.map(|agent| text(&agent, MAX_USER_AGENT)),
        request_id: source.request_id.map(|id| text(&id, MAX_NAME)),
        session: source.session.map(|session| text(&session, MAX_NAME)),
        assurance: source.assurance,
    }
}

/// Applies [`text`] to all texts in a JSON value, and truncates a value that is too large.
pub(crate) fn value(value: Value) -> Value {
    let mut left = MAX_VALUE;
    safe(value, &mut left)
}

fn safe(value: Value, left: &mut usize) -> Value {
    match value {
        Value::String(long) => {
            let kept = text(&long, MAX_TEXT.min(*left));
            *left = left.saturating_sub(kept.len());
            Value::String(kept)
        }
        Value::Array(items) => {
            let mut kept = Vec::new();
            for item in items {
                if *left == 0 {
                    kept.push(Value::String("…".to_owned()));
                    break;
                }
                *left = left.saturating_sub(8);
                kept.push(safe(item, left));
            }
            Value::Array(kept)
        }
        Value::Object(fields) => {
            let mut kept = serde_json::Map::new();
            for (name, field) in fields {
                if *left == 0 {
                    kept.insert("…".to_owned(), Value::Null);
                    break;
                }
                let name = text(&name, MAX_NAME);
                *left = left.saturating_sub(name.len() + 8);
                kept.insert(name, safe(field, left));
            }
            Value::Object(kept)
        }
        plain => plain,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_control_and_bidi_characters() {
        assert_eq!(
            text("a\u{1b}[31mb\u{202e}c\n", 99),
            "a\\u{1b}[31mb\\u{202e}c\\u{a}"
        );
    }

    #[test]
    fn rejects_text_with_bidi_or_control_characters() {
        assert!(readable("reason", "disk is broken – nœud 3", 500).is_ok());
        for (text, named) in [("a\u{202e}b", "U+202E"), ("a\nb", "U+000A")] {
            let error = readable("reason", text, 500)
                .err()
                .map(|error| error.to_string());
            assert!(error.is_some_and(|error| error.contains(named)), "{named}");
        }
        assert!(readable("ticket", "12345", 4).is_err());
    }

    #[test]
    fn truncates_long_text_with_ellipsis() {
        assert_eq!(text("abcdef", 3), "abc…");
    }

    #[test]
    fn truncates_huge_value() {
        let huge = Value::Array(vec![Value::String("x".repeat(1_000)); 1_000]);
        let kept = serde_json::to_string(&value(huge)).unwrap_or_default();
        assert!(kept.len() < MAX_VALUE + MAX_TEXT, "{}", kept.len());
    }
}
