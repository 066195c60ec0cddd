//! Entries as CSV (RFC 4180) for spreadsheets, without cells that a spreadsheet would run as a formula.
//!
//! Cells that begin with `=`, `+`, `-`, `@`, a tab, a line end or NUL (or the full-width forms of the first
//! four) get a `'` prefix, as do cells that already begin with `'`. Removing one leading `'` always restores
//! the original. The JSON lines remain the authoritative records.

use quorate_model::audit::Entry;
use serde::Serialize;
use serde_json::Value;

pub const HEADER: &str = "seq,time,kind,action,outcome,issuer,subject,name,means,peer,user_agent,\
request_id,session,cluster,member,change,intent_seq,reason,ticket,text,seen,sent,received,\
client,group,origin,assurance,grants,approvals,step_up,running_ms,took_ms,clock_synced,\
schema,writer,mapping_version,severity,category,id\r\n";

/// One line of the table with its line end.
#[must_use]
pub fn row(entry: &Entry) -> String {
    let mut row = String::with_capacity(512);
    row.push_str(&entry.seq.to_string());
    cell(&mut row, &entry.time.to_string());
    cell(&mut row, entry.kind.as_str());
    cell(&mut row, &entry.action);
    cell(
        &mut row,
        entry.outcome.map_or("", |outcome| outcome.as_str()),
    );
    cell(&mut row, &entry.actor.issuer);
    cell(&mut row, &entry.actor.subject);
    cell(&mut row, &entry.actor.name);
    cell(&mut row, &enum_name(&entry.actor.means));
    let source = &entry.source;
    for text in [
        &source.peer,
        &source.user_agent,
        &source.request_id,
        &source.session,
    ] {
        cell(&mut row, text.as_deref().unwrap_or_default());
    }
    for text in [
        entry.cluster.as_ref().map(|cluster| &cluster.0),
        entry.member.as_ref().map(|member| &member.0),
        entry.change.as_ref().map(|change| &change.0),
    ] {
        cell(&mut row, text.map_or("", String::as_str));
    }
    cell(&mut row, &number(entry.intent_seq));
    for text in [&entry.reason, &entry.ticket] {
        cell(&mut row, text.as_deref().unwrap_or_default());
    }
    cell(&mut row, &entry.text);
    for value in [&entry.seen, &entry.sent, &entry.received] {
        cell(&mut row, &json(value));
    }
    cell(&mut row, source.client.as_deref().unwrap_or_default());
    cell(&mut row, entry.group.as_deref().unwrap_or_default());
    context_cells(&mut row, entry);
    row.push_str("\r\n");
    row
}

/// The columns from `origin` on. New columns go after all others, so that programs that address columns by
/// position keep working.
fn context_cells(row: &mut String, entry: &Entry) {
    cell(
        row,
        &entry
            .origin
            .map(|origin| enum_name(&origin))
            .unwrap_or_default(),
    );
    cell(
        row,
        entry
            .source
            .assurance
            .map_or("", |assurance| assurance.as_str()),
    );
    cell(row, &list(&entry.grants));
    cell(row, &list(&entry.approvals));
    cell(
        row,
        &json(entry.seen.get("step_up").unwrap_or(&Value::Null)),
    );
    cell(row, &number(entry.running_ms));
    cell(row, &number(entry.took_ms));
    let synced = entry
        .clock_synced
        .map(|is_synced| if is_synced { "yes" } else { "no" });
    cell(row, synced.unwrap_or_default());
    cell(row, &number(entry.schema.map(u64::from)));
    for text in [
        &entry.writer,
        &entry.mapping_version,
        &entry.severity,
        &entry.category,
        &entry.id,
    ] {
        cell(row, text.as_deref().unwrap_or_default());
    }
}

fn number(number: Option<u64>) -> String {
    number.map(|number| number.to_string()).unwrap_or_default()
}

/// As JSON; empty for an empty list.
fn list<T: Serialize>(all: &[T]) -> String {
    match all {
        [] => String::new(),
        some => serde_json::to_string(some).unwrap_or_default(),
    }
}

/// The serialized name of an enum value.
fn enum_name(value: &impl Serialize) -> String {
    match serde_json::to_value(value) {
        Ok(Value::String(enum_name)) => enum_name,
        _ => String::new(),
    }
}

fn json(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        value => value.to_string(),
    }
}

fn cell(row: &mut String, text: &str) {
    row.push(',');
    let guard = if may_be_formula(text) { "'" } else { "" };
    let quoted = text.contains(['"', ',', ';', '\r', '\n', '\t']) || text.trim() != text;
    if quoted {
        row.push('"');
        row.push_str(guard);
        row.push_str(&text.replace('"', "\"\""));
        row.push('"');
    } else {
        row.push_str(guard);
        row.push_str(text);
    }
}

fn may_be_formula(text: &str) -> bool {
    text.starts_with([
        '=', '+', '-', '@', '\t', '\r', '\n', '\0', '\'', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}',
        '\u{ff20}',
    ])
}

/// Restores the text of an escaped cell.
#[must_use]
pub fn original(cell: &str) -> &str {
    cell.strip_prefix('\'').unwrap_or(cell)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;
    use quorate_model::{
        AccessRole, Actor, Assurance, AuthMethod, Grant, Origin, Source, Timestamp,
        audit::EntryKind,
    };

    use super::*;

    fn entry(text: &str) -> Entry {
        let some = || Some(text.to_owned());
        Entry {
            seq: 7,
            time: Timestamp::from_unix_ms(0),
            kind: EntryKind::Intent,
            action: text.to_owned(),
            actor: Actor {
                issuer: text.to_owned(),
                subject: text.to_owned(),
                name: text.to_owned(),
                means: AuthMethod::SignInLink,
            },
            source: Source {
                peer: some(),
                user_agent: some(),
                request_id: some(),
                session: some(),
                client: some(),
                assurance: None,
            },
            cluster: some().map(|name| name.as_str().into()),
            group: some(),
            member: some().map(|member| member.as_str().into()),
            change: None,
            intent_seq: None,
            outcome: None,
            reason: some(),
            ticket: some(),
            text: text.to_owned(),
            seen: serde_json::json!({ "step_up": text }),
            sent: serde_json::json!({ "a": text }),
            received: Value::String(text.to_owned()),
            origin: None,
            grants: Vec::new(),
            approvals: Vec::new(),
            running_ms: None,
            schema: None,
            writer: some(),
            mapping_version: some(),
            severity: some(),
            category: some(),
            id: some(),
            took_ms: None,
            clock_synced: None,
            sealed: Vec::new(),
        }
    }

    /// An independent RFC 4180 parser.
    fn cells(line: &str) -> Vec<String> {
        let (mut cells, mut cell, mut inside) = (Vec::new(), String::new(), false);
        let line = line.strip_suffix("\r\n").unwrap();
        let mut rest = line.chars().peekable();
        while let Some(c) = rest.next() {
            match (c, inside) {
                ('"', true) if rest.peek() == Some(&'"') => {
                    rest.next();
                    cell.push('"');
                }
                ('"', _) => inside = !inside,
                (',', false) => cells.push(std::mem::take(&mut cell)),
                (c, _) => cell.push(c),
            }
        }
        cells.push(cell);
        cells
    }

    #[test]
    fn csv_header_names_every_column() {
        let names = cells(HEADER);
        assert_eq!(names.len(), cells(&row(&entry("a"))).len());
        assert_eq!(names[0], "seq");
        assert_eq!(cells(&row(&entry("a")))[8], "sign_in_link");
    }

    #[test]
    fn newer_entry_fields_have_their_own_columns() {
        let mut entry = entry("a");
        entry.origin = Some(Origin::Token);
        entry.source.assurance = Some(Assurance::Mtls);
        entry.grants = vec![Grant::everywhere(AccessRole::Operator)];
        entry.seen = serde_json::json!({ "step_up": { "means": "passkey" } });
        (entry.running_ms, entry.took_ms, entry.clock_synced) = (Some(7), Some(12), Some(false));
        entry.schema = Some(3);
        let (names, cells) = (cells(HEADER), cells(&row(&entry)));
        for (name, expected) in [
            ("origin", "token"),
            ("assurance", "mtls"),
            ("approvals", ""),
            ("step_up", r#"{"means":"passkey"}"#),
            ("running_ms", "7"),
            ("took_ms", "12"),
            ("clock_synced", "no"),
            ("schema", "3"),
            ("severity", "a"),
        ] {
            let at = names.iter().position(|column| column == name).unwrap();
            assert_eq!(cells[at], expected, "{name}");
        }
        let at = names.iter().position(|column| column == "grants").unwrap();
        let grants: Vec<Grant> = serde_json::from_str(&cells[at]).unwrap();
        assert_eq!(grants, entry.grants);
    }

    /// CSV injection: ASVS 1.2.10.
    #[test]
    fn escapes_formulas_and_restores_every_text() {
        for payload in [
            "=HYPERLINK(\"http://evil\",\"x\")",
            "=cmd|' /C calc'!A0",
            "+1+1",
            "-2+3",
            "@SUM(1+1)",
            "\t=1",
            "\r=1",
            "\0=1",
            "'=1",
            "''",
            "\u{ff1d}1+1",
            "plain",
            " leading",
            "a;b",
            "a\"b",
            "",
        ] {
            check(payload);
        }
    }

    fn check(payload: &str) {
        let cells = cells(&row(&entry(payload)));
        // Text cells: action, issuer, subject, name, peer to session, cluster, member, reason, ticket, text,
        // client, group, writer, mapping, severity, category, id.
        for at in [
            3, 5, 6, 7, 9, 10, 11, 12, 13, 14, 17, 18, 19, 23, 24, 34, 35, 36, 37, 38,
        ] {
            let cell = cells.get(at).unwrap();
            assert!(
                !cell.starts_with(['=', '+', '-', '@', '\t', '\r', '\0', '\u{ff1d}']),
                "{cell:?}"
            );
            assert_eq!(original(cell), payload);
        }
    }

    proptest! {
        #[test]
        fn arbitrary_text_round_trips_through_csv(payload in "[-=+@'\"\t,;a-z\r\n ]{0,12}") {
            check(&payload);
        }
    }
}
