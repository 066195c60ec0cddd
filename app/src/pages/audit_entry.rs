//! One audit entry: a readable form first, then the exact stored bytes.

use leptos::prelude::*;
use leptos_router::hooks::use_params_map;
use quorate_model::{
    Level, Problem,
    audit::{Entry, Row},
};
use serde_json::{Map, Value};

use crate::{
    api,
    api::{RequestFailure, audit::AuditEntry},
    base::{change_path, path},
    components::{
        change_dialog::checks,
        links::{cluster_link, entry_link},
        page_head::PageHead,
        panel::{Panel, text_panel},
        states::{ErrorState, LoadingState},
        timestamp::moment_utc,
    },
    pages::audit::rows::{means, name, outcome},
    reactive::memo,
    words as common,
    words::{audit as words, audit_fields, figures},
};

#[component]
pub fn AuditEntryPage() -> impl IntoView {
    let parameters = use_params_map();
    let seq = memo(move || parameters.with(|map| map.get("seq")).unwrap_or_default());
    let entry = Resource::new(
        move || seq.get(),
        |seq| async move {
            match seq.parse() {
                Ok(seq) => api::audit::entry(seq).await,
                Err(_) => Err(no_number(&seq)),
            }
        },
    );
    let title = move || {
        seq.get()
            .parse()
            .map_or_else(|_| common::AUDIT_ENTRY.to_owned(), words::entry_title)
    };
    let sentence = move || match entry.get() {
        Some(Ok(found)) => found.row.entry.text,
        _ => String::new(),
    };
    view! {
        <Transition fallback=|| view! { <LoadingState/> }>
            <PageHead title=Signal::derive(title) sentence=Signal::derive(sentence)/>
            {move || entry.get().map(|result| match result {
                Ok(found) => entry_details(&found, &seq.get()),
                Err(failure) => view! { <ErrorState problem=failure.0/> }.into_any(),
            })}
        </Transition>
    }
}

fn no_number(seq: &str) -> RequestFailure {
    let (title, hint) = words::NO_NUMBER;
    let mut problem = Problem::new(404, "not-found", title, hint);
    problem.detail = Some(seq.to_owned());
    RequestFailure(problem)
}

/// Everything recorded for one entry. A row contains an intent and its outcome; `seq` selects the
/// one that the page shows.
#[must_use]
pub fn entry_details(found: &AuditEntry, seq: &str) -> AnyView {
    let row = &found.row;
    let entry = match &row.outcome {
        Some(outcome) if outcome.seq.to_string() == seq => outcome,
        _ => &row.entry,
    };
    view! {
        <div class="columns">
            <div>
                {summary(row, entry)}
                {recorded("seen", words::SEEN, &entry.seen)}
                {recorded("sent", words::SENT, &entry.sent)}
                {recorded("received", words::RECEIVED, &entry.received)}
            </div>
            <div>
                {proof(entry, &found.stored)}
                {technical_details(entry)}
            </div>
        </div>
    }
    .into_any()
}

fn summary(row: &Row, entry: &Entry) -> AnyView {
    let change = entry.change.as_ref();
    let change =
        change.map(|id| view! { <a href=change_path(&id.0)>{words::ALL_OF_CHANGE}</a> }.into_any());
    let member = entry.member.as_ref().map(|member| member.0.clone());
    let facts = [
        (words::WHEN, Some(moment_utc(entry.time))),
        (words::WHO, text(Some(name(entry)))),
        (words::IDENTIFIED_BY, text(means(entry).map(str::to_owned))),
        (
            words::ACTION,
            text(Some(audit_fields::field(&entry.action))),
        ),
        (words::OUTCOME, outcome(row)),
        (words::TOOK, text(entry.took_ms.map(figures::duration))),
        (words::REASON, text(entry.reason.clone())),
        (words::TICKET, text(entry.ticket.clone())),
        (words::CLUSTER, entry.cluster.as_ref().map(cluster_link)),
        (words::MEMBER, text(member)),
        (words::CHANGE, change),
        (words::PARTNER, partner(row, entry)),
    ];
    facts_panel("who", words::WHO_AND_WHY, facts)
}

fn technical_details(entry: &Entry) -> AnyView {
    let source = &entry.source;
    let subject = format!("{}/{}", entry.actor.issuer, entry.actor.subject);
    let clock = entry
        .clock_synced
        .map(|is_synced| words::clock(is_synced).to_owned());
    let assurance = source.assurance.map(|how| how.as_str().to_owned());
    let facts = [
        (words::KIND, text(Some(words::kind(entry.kind).to_owned()))),
        (words::SUBJECT, code(Some(&subject))),
        (words::ASSURANCE, text(assurance)),
        (words::CLIENT, code(source.client.as_ref())),
        (words::PEER, code(source.peer.as_ref())),
        (words::USER_AGENT, text(source.user_agent.clone())),
        (words::SESSION, code(source.session.as_ref())),
        (words::REQUEST_ID, code(source.request_id.as_ref())),
        (words::ENTRY_ID, code(entry.id.as_ref())),
        (words::CLOCK, text(clock)),
    ];
    facts_panel("details", words::DETAILS, facts)
}

fn text(text: Option<String>) -> Option<AnyView> {
    text.map(IntoAny::into_any)
}

fn code(text: Option<&String>) -> Option<AnyView> {
    let text = text?.clone();
    Some(view! { <code>{text}</code> }.into_any())
}

/// The facts that are recorded.
fn facts_panel<const N: usize>(
    id: &'static str,
    title: &'static str,
    facts: [(&'static str, Option<AnyView>); N],
) -> AnyView {
    let facts: Vec<_> = facts
        .into_iter()
        .filter_map(|(name, value)| Some(view! { <div><dt>{name}</dt><dd>{value?}</dd></div> }))
        .collect();
    view! { <Panel id=id title=title><dl class="facts">{facts}</dl></Panel> }.into_any()
}

fn proof(entry: &Entry, stored: &str) -> AnyView {
    let file = path(&format!("/audit/{}/proof", entry.seq));
    let content = view! {
        <a class="button" href=file download=true rel="external">{words::PROOF_BUTTON}</a>
        <p class="field-hint">{words::PROOF_HINT}</p>
        <details class="stored-whole">
            <summary>{words::STORED_HINT}</summary>
            <pre class="stored" tabindex="0">{stored.to_owned()}</pre>
        </details>
    };
    text_panel("proof", words::PROOF, content.into_any())
}

/// The counterpart: the outcome of an intent, or the intent of an outcome.
fn partner(row: &Row, entry: &Entry) -> Option<AnyView> {
    if let Some(intent) = entry.intent_seq {
        return Some(entry_link(intent, words::its_intent(intent)));
    }
    let outcome = row
        .outcome
        .as_ref()
        .filter(|outcome| outcome.seq != entry.seq)?;
    Some(entry_link(outcome.seq, words::its_outcome(outcome.seq)))
}

fn recorded(id: &'static str, title: &'static str, value: &Value) -> Option<AnyView> {
    (!is_nothing(value)).then(|| text_panel(id, title, readable(id, value)))
}

/// Whether there is nothing to show: a sign-in, for example, sends nothing to a cluster.
fn is_nothing(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(fields) => fields.values().all(is_nothing),
        Value::Array(items) => items.is_empty(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// Any value under its recorded name.
#[must_use]
fn readable(name: &str, value: &Value) -> AnyView {
    match value {
        Value::Array(items) if items.iter().all(|item| plain(name, item).is_some()) => {
            let items: Vec<_> = items.iter().filter_map(|item| plain(name, item)).collect();
            items.join(", ").into_any()
        }
        Value::Array(items) if let [item] = items.as_slice() => readable(name, item),
        Value::Array(items) => checked(items)
            .or_else(|| table(items))
            .unwrap_or_else(|| list(name, items)),
        Value::Object(fields) => {
            let fields: Vec<_> = ordered(fields)
                .filter(|(_, value)| !is_nothing(value))
                .map(|(name, value)| {
                    view! { <div><dt>{audit_fields::field(name)}</dt><dd>{readable(name, value)}</dd></div> }
                })
                .collect();
            view! { <dl class="recorded">{fields}</dl> }.into_any()
        }
        _ => {
            let text = plain(name, value).unwrap_or_default();
            view! { <span class="recorded-text">{text}</span> }.into_any()
        }
    }
}

/// A value that fits on one line: no list and no table.
fn plain(name: &str, value: &Value) -> Option<String> {
    Some(match value {
        Value::Null => audit_fields::NONE.to_owned(),
        Value::Bool(true) => audit_fields::YES.to_owned(),
        Value::Bool(false) => audit_fields::NO.to_owned(),
        Value::Number(number) => {
            let figure = number
                .as_u64()
                .map_or_else(|| number.to_string(), figures::number);
            match figures::unit(name) {
                Some((_, unit)) => format!("{figure} {unit}"),
                None => figure,
            }
        }
        Value::String(text) if name.ends_with("_at") => moment(text),
        Value::String(text) if audit_fields::IN_WORDS.contains(&name) => {
            audit_fields::in_words(text)
        }
        Value::String(text) => text.clone(),
        Value::Array(_) | Value::Object(_) => return None,
    })
}

/// To the second, like other timestamps on the page.
fn moment(text: &str) -> String {
    match (text.get(..10), text.get(10..11), text.get(11..19)) {
        (Some(day), Some("T"), Some(clock)) if text.ends_with('Z') => format!("{day} {clock} UTC"),
        _ => text.to_owned(),
    }
}

/// Common fields first, the others in recorded order.
fn ordered(fields: &Map<String, Value>) -> impl Iterator<Item = (&String, &Value)> {
    let mut fields: Vec<_> = fields.iter().collect();
    fields.sort_by_key(|(name, _)| audit_fields::place(name));
    fields.into_iter()
}

fn list(name: &str, items: &[Value]) -> AnyView {
    let items: Vec<_> = items
        .iter()
        .map(|item| view! { <li>{readable(name, item)}</li> })
        .collect();
    view! { <ul class="recorded-items">{items}</ul> }.into_any()
}

/// The checks of a change, as its dialog showed them.
fn checked(items: &[Value]) -> Option<AnyView> {
    let items: Option<Vec<_>> = items
        .iter()
        .map(|item| {
            let level = match item.get("level")?.as_str()? {
                "allow" => Level::Allow,
                "warn" => Level::Warn,
                "refuse" => Level::Refuse,
                _ => return None,
            };
            Some(checks::line(level, item.get("text")?.as_str()?))
        })
        .collect();
    Some(view! { <ul class="checks">{items?}</ul> }.into_any())
}

/// A table, if all items have the same keys and no nested values. Empty columns are left out.
fn table(items: &[Value]) -> Option<AnyView> {
    let rows: Vec<_> = items.iter().map(Value::as_object).collect::<Option<_>>()?;
    let first = rows.first()?;
    let alike = |row: &&Map<String, Value>| {
        let flat = row.iter().all(|(name, value)| plain(name, value).is_some());
        flat && row.keys().eq(first.keys())
    };
    if !rows.iter().all(alike) {
        return None;
    }
    let columns: Vec<_> = ordered(first)
        .map(|(name, _)| name)
        .filter(|name| rows.iter().any(|row| !row[*name].is_null()))
        .collect();
    let heads: Vec<_> = columns
        .iter()
        .map(|name| view! { <th scope="col">{audit_fields::field(name)}</th> })
        .collect();
    let cell = |name: &&String, row: &Map<String, Value>| {
        let value = plain(name, &row[*name]).unwrap_or_default();
        view! { <td data-label=audit_fields::field(name)>{value}</td> }
    };
    let rows: Vec<_> = rows
        .iter()
        .map(|row| {
            let cells: Vec<_> = columns.iter().map(|name| cell(name, row)).collect();
            view! { <tr>{cells}</tr> }
        })
        .collect();
    let table = view! {
        <table class="ledger recorded-table">
            <thead><tr>{heads}</tr></thead>
            <tbody>{rows}</tbody>
        </table>
    };
    Some(table.into_any())
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rendered::html;

    fn rendered(value: Value) -> String {
        html(move || readable("", &value))
    }

    #[test]
    fn uniform_items_become_a_table() {
        let table = rendered(json!([{"id": "node-1", "lag": 0}, {"id": "node-2", "lag": null}]));
        assert!(table.contains("<table") && table.contains("node-2"));
        assert!(!rendered(json!([{"id": "node-1"}, {"name": "node-2"}])).contains("<table"));
    }

    #[test]
    fn recorded_texts_are_escaped() {
        let html = rendered(json!({"<b>": "<script>alert(1)</script>"}));
        assert!(!html.contains("<script") && !html.contains("<b>"));
    }

    #[test]
    fn readable_record_labels_fields_and_omits_empty_ones() {
        let html = rendered(json!({
            "age_ms": 1234, "leader_status": "agreed", "wanted_role": null,
            "observed_at": "2026-11-21T22:22:29.110Z", "keep_mb": 5, "something_else": "as_it_is",
            "members": [{"id": "n1", "state": "in_step", "wanted_role": null},
                        {"id": "n2", "state": "unknown", "wanted_role": null}],
        }));
        for there in [
            "1,234 ms",
            "2026-11-21 22:22:29 UTC",
            "5 MB",
            "in sync",
            "Something else",
            "as_it_is",
        ] {
            assert!(html.contains(there), "{there}: {html}");
        }
        for absent in ["age_ms", "leader_status", "in_step", "anted role", "_mb"] {
            assert!(!html.contains(absent), "{absent}: {html}");
        }
    }

    #[test]
    fn recorded_checks_look_like_in_the_dialog() {
        let check =
            json!({"axis": "availability", "code": "even", "level": "warn", "text": "Even."});
        let html = rendered(json!({"checks": [check.clone(), check], "configs": [["n1", "n2"]]}));
        assert!(html.contains("data-level=\"warn\"") && !html.contains("availability"));
        assert!(html.contains("n1, n2"));
    }
}
