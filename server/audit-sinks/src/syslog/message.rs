//! RFC 5424 messages. Verification uses the message text: a checkpoint as ASCII JSON, or the exact bytes of
//! an entry. The structured data are for searching.
//!
//! A receiver cuts a long message without a word, so a long entry is sent in parts.

use quorate_audit_log::copies::CopyDelivery;
use quorate_audit_verify::tree::leaf;
use quorate_model::{
    Timestamp,
    audit::{Entry, Outcome},
};
use serde_json::json;

/// "log audit" in the list of facilities of RFC 5424.
const FACILITY: u8 = 13;
const WARNING: u8 = 4;
const INFORMATIONAL: u8 = 6;
/// The project has no enterprise number; this one is reserved for examples.
const OWN: &str = "quorate@32473";
const MAX_HOSTNAME: usize = 255;
const MAX_MSGID: usize = 32;
/// Maximum length of a structured data value, since receivers may have small limits.
const MAX_VALUE: usize = 200;
const MAX_SEQUENCE: u32 = 2_147_483_647;
/// rsyslog cuts messages at 8 kB by default.
const MAX_MESSAGE_BYTES: usize = 8_000;
/// Leaves room for the longest header and structured data.
const MAX_PART_BYTES: usize = 3_800;
/// Marks a text that is not plain ASCII.
const BOM: &str = "\u{feff}";

/// The sender, and its number of sent messages.
pub struct Sender {
    hostname: String,
    process: u32,
    sequence: u32,
}

impl Default for Sender {
    fn default() -> Self {
        let name = quorate_limits::read_text("/proc/sys/kernel/hostname").unwrap_or_default();
        Self {
            hostname: printable(name.trim(), MAX_HOSTNAME),
            process: std::process::id(),
            sequence: 0,
        }
    }
}

impl Sender {
    pub fn checkpoint(&mut self, delivery: &CopyDelivery, note: &str, time: Timestamp) -> Vec<u8> {
        let own = [
            ("log", delivery.log.clone()),
            ("size", delivery.size.to_string()),
        ];
        let text = ascii(&json!({ "quorate_checkpoint": note }).to_string());
        let header = self.header(INFORMATIONAL, &time.to_string(), "checkpoint");
        format!("{header} {} {text}", self.data(&own)).into_bytes()
    }

    /// `bytes` is the entry as stored. One message, or one for each part of a long entry.
    pub fn entry(&mut self, log: &str, seq: u64, bytes: &[u8]) -> Vec<Vec<u8>> {
        let entry: Option<Entry> = serde_json::from_slice(bytes).ok();
        let mut own = vec![("log", log.to_owned())];
        let (mut severity, mut time, mut kind) =
            (INFORMATIONAL, "-".to_owned(), "entry".to_owned());
        if let Some(entry) = &entry {
            time = entry.time.to_string();
            kind = json!(entry.kind).as_str().unwrap_or("entry").to_owned();
            own.push(("seq", entry.seq.to_string()));
            own.push(("action", entry.action.clone()));
            own.push(("actor", entry.actor.name.clone()));
            if let Some(cluster) = &entry.cluster {
                own.push(("cluster", cluster.0.clone()));
            }
            if let Some(outcome) = entry.outcome {
                own.push(("outcome", json!(outcome).as_str().unwrap_or("-").to_owned()));
                if outcome != Outcome::Succeeded {
                    severity = WARNING;
                }
            }
        }
        let header = self.header(severity, &time, &kind);
        let mark = if bytes.is_ascii() { "" } else { BOM };
        let sequence = self.sequence;
        let mut message = format!("{header} {} {mark}", self.data(&own)).into_bytes();
        message.extend_from_slice(bytes);
        if message.len() <= MAX_MESSAGE_BYTES {
            return vec![message];
        }
        // A gap in the numbers would look like a lost message.
        self.sequence = sequence;
        let message = |part: String| format!("{header} {} {part}", self.data(&own)).into_bytes();
        parts(seq, bytes).into_iter().map(message).collect()
    }

    fn header(&self, severity: u8, time: &str, kind: &str) -> String {
        format!(
            "<{}>1 {time} {} quorate {} {}",
            FACILITY * 8 + severity,
            self.hostname,
            self.process,
            printable(kind, MAX_MSGID)
        )
    }

    /// Numbers the messages consecutively.
    fn data(&mut self, own: &[(&str, String)]) -> String {
        self.sequence = match self.sequence {
            MAX_SEQUENCE => 1,
            sequence => sequence + 1,
        };
        let own: String = own
            .iter()
            .map(|(name, value)| format!(" {name}=\"{}\"", escaped(value)))
            .collect();
        format!(
            "[timeQuality tzKnown=\"1\"][origin software=\"quorate\" swVersion=\"{}\"]\
             [meta sequenceId=\"{}\"][{OWN}{own}]",
            escaped(env!("CARGO_PKG_VERSION")),
            self.sequence
        )
    }
}

/// ASCII JSON documents whose texts together are the entry. Each has the entry's leaf hash, which is all that
/// verification needs.
fn parts(seq: u64, bytes: &[u8]) -> Vec<String> {
    let (mut texts, mut text, mut length) = (Vec::new(), String::new(), 0);
    for c in String::from_utf8_lossy(bytes).chars() {
        let escaped_length = match c {
            '"' | '\\' => 2,
            ' '..='~' => 1,
            _ => 6 * c.len_utf16(),
        };
        if length + escaped_length > MAX_PART_BYTES {
            texts.push(std::mem::take(&mut text));
            length = 0;
        }
        text.push(c);
        length += escaped_length;
    }
    texts.push(text);
    let (hash, count) = (leaf(bytes), texts.len());
    // Verification finds a part by its first key.
    let document = |(index, text): (usize, &String)| {
        format!(
            r#"{{"quorate_entry":{seq},"leaf":"{hash}","part":{},"parts":{count},"text":{}}}"#,
            index + 1,
            ascii(&json!(text).to_string())
        )
    };
    texts.iter().enumerate().map(document).collect()
}

/// A valid header field: visible ASCII, not empty.
fn printable(text: &str, max_chars: usize) -> String {
    let some: String = text
        .chars()
        .filter(char::is_ascii_graphic)
        .take(max_chars)
        .collect();
    if some.is_empty() {
        "-".to_owned()
    } else {
        some
    }
}

/// Escapes a structured data value.
fn escaped(text: &str) -> String {
    let mut out = String::new();
    for c in text.chars().filter(|c| !c.is_control()).take(MAX_VALUE) {
        if matches!(c, '"' | '\\' | ']') {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

/// The same JSON in plain ASCII, which no receiver alters.
fn ascii(json: &str) -> String {
    let mut out = String::new();
    for c in json.chars() {
        if c.is_ascii() {
            out.push(c);
            continue;
        }
        for unit in c.encode_utf16(&mut [0; 2]) {
            out.push_str(&format!("\\u{unit:04x}"));
        }
    }
    out
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_audit_log::copies::DeliveryContent;
    use quorate_audit_verify::external_copies::{Copied, ExternalCopies};

    use super::*;

    fn sender() -> Sender {
        Sender {
            hostname: "raft-1".to_owned(),
            process: 7,
            sequence: MAX_SEQUENCE - 1,
        }
    }

    #[test]
    fn checkpoint_message_is_plain_text_and_round_trips() {
        let note = "log\n7\nroot\n\n\u{2014} log sig\n";
        let time = Timestamp::parse("2026-11-21T14:00:00.250Z").unwrap();
        let delivery = CopyDelivery {
            log: "quorate/\"a]\\b\"".to_owned(),
            size: 7,
            content: DeliveryContent::Checkpoint {
                note: note.to_owned(),
                time,
            },
        };
        let mut sender = sender();
        let text = String::from_utf8(sender.checkpoint(&delivery, note, time)).unwrap();
        assert!(text.is_ascii());
        let begin = "<110>1 2026-11-21T14:00:00.250Z raft-1 quorate 7 checkpoint \
                     [timeQuality tzKnown=\"1\"][origin software=\"quorate\" swVersion=\"";
        assert!(text.starts_with(begin), "{text}");
        let own = "[meta sequenceId=\"2147483647\"][quorate@32473 \
                   log=\"quorate/\\\"a\\]\\\\b\\\"\" size=\"7\"] {";
        assert!(text.contains(own), "{text}");
        let json = &text[text.find(" {").unwrap() + 1..];
        let read: serde_json::Value = serde_json::from_str(json).unwrap();
        assert_eq!(read["quorate_checkpoint"], note);
        // The counter wraps around after its maximum.
        let next = String::from_utf8(sender.checkpoint(&delivery, note, time)).unwrap();
        assert!(next.contains("sequenceId=\"1\""), "{next}");
    }

    #[test]
    fn entry_message_preserves_every_byte() {
        let stored = r#"{"seq":7,"time":"2026-11-21T14:00:00.000Z","kind":"refusal","action":"promote","actor":{"issuer":"local","subject":"0193","name":"a]da","means":"password"},"outcome":"refused","text":"Größe"}"#;
        let message = sender().entry("log", 7, stored.as_bytes()).concat();
        let text = String::from_utf8(message).unwrap();
        assert!(text.starts_with("<108>1 2026-11-21T14:00:00.000Z raft-1 quorate 7 refusal ["));
        assert!(text.contains("actor=\"a\\]da\""), "{text}");
        assert!(text.contains("outcome=\"refused\""), "{text}");
        assert!(text.ends_with(&format!("] {BOM}{stored}")), "{text}");
        // Invalid entries are sent unchanged.
        let text = String::from_utf8(sender().entry("log", 8, b"{}").concat()).unwrap();
        assert!(
            text.starts_with("<110>1 - raft-1 quorate 7 entry ["),
            "{text}"
        );
    }

    #[test]
    fn entry_of_any_length_fits_and_verifies() {
        let wide = "\u{1f600}".repeat(MAX_VALUE);
        for unit in ["a", "\\\"", "\u{f6}", "\u{1f600}", "{\\\"seq\\\":9}"] {
            for count in [0, 500, 1_500, 5_000, 7_900, 20_000] {
                let text = unit.repeat(count);
                let stored = format!(
                    r#"{{"seq":7,"time":"2026-11-21T14:00:00.000Z","kind":"refusal","action":"{wide}","cluster":"{wide}","actor":{{"issuer":"local","subject":"0193","name":"{wide}","means":"password"}},"outcome":"refused","text":"{text}"}}"#
                );
                let mut sender = Sender {
                    hostname: "h".repeat(MAX_HOSTNAME),
                    process: u32::MAX,
                    sequence: 0,
                };
                let messages = sender.entry(&wide, 7, stored.as_bytes());
                assert_eq!(usize::try_from(sender.sequence).unwrap(), messages.len());
                assert!(
                    messages
                        .iter()
                        .all(|message| message.len() <= MAX_MESSAGE_BYTES)
                );
                let lines = String::from_utf8(messages.join(&b'\n')).unwrap();
                assert!(lines.contains("outcome=\"refused\""));
                let leaf = leaf(stored.as_bytes());
                let copies = ExternalCopies::of_reader(String::new(), lines.as_bytes());
                for copied in copies {
                    assert_eq!(copied.unwrap(), Copied::Entry { seq: 7, leaf });
                }

                let text_of = |part: &String| {
                    let part: serde_json::Value = serde_json::from_str(part).unwrap();
                    part["text"].as_str().unwrap().to_owned()
                };
                let joined: String = parts(7, stored.as_bytes()).iter().map(text_of).collect();
                assert_eq!(joined, stored);
            }
        }
    }

    #[test]
    fn header_fields_follow_the_specification() {
        assert_eq!(printable("a b\u{e9}\u{7f}c", 10), "abc");
        assert_eq!(printable(" \n", 10), "-");
        assert_eq!(printable(&"x".repeat(300), MAX_HOSTNAME).len(), 255);
        assert_eq!(escaped("a\nb"), "ab");
        assert_eq!(ascii("\u{2014}\u{1f600}"), "\\u2014\\ud83d\\ude00");
    }
}
