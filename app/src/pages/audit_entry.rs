//! One audit entry: a readable form first, then the exact stored bytes.

use leptos::prelude::*;
use leptos_router::hooks::use_params_map;
use quorate_model::{
    Problem,
    audit::{Entry, Row},
};
use serde_json::Value;

use crate::{
    api::{self, Failure, audit_entry::AuditEntry},
    base::{change_path, path},
    components::{
        links::{cluster_link, entry_link},
        page_head::PageHead,
        panel::{Panel, text_panel},
        states::{ErrorState, LoadingState},
        timestamp::moment_utc,
    },
    pages::audit::rows::{means, name, outcome},
    reactive::memo,
    words::{self as common, audit as words, audit_fields, figures},
};

pub(crate) mod recorded;

use recorded::{is_nothing, readable};

#[component]
pub fn AuditEntryPage() -> impl IntoView {
    let parameters = use_params_map();
    let seq = memo(move || parameters.with(|map| map.get("seq")).unwrap_or_default());
    let entry = Resource::new(
        move || seq.get(),
        |seq| async move {
            match seq.parse() {
                Ok(seq) => api::audit_entry::entry(seq).await,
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

fn no_number(seq: &str) -> Failure {
    let (title, hint) = words::NO_NUMBER;
    let mut problem = Problem::new(404, "not-found", title, hint);
    problem.detail = Some(seq.to_owned());
    Failure(problem)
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
        change.map(|it| view! { <a href=change_path(&it.0)>{words::ALL_OF_CHANGE}</a> }.into_any());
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
    let clock = entry.clock_synced.map(|it| words::clock(it).to_owned());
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
