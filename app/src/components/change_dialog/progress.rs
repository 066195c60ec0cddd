//! A running change: its steps, what it waits for, its result.

use leptos::prelude::*;
use quorate_domain::{text, text::change_waits_for};
use quorate_model::{Change, ChangeState, StepRecord, StepState};

use super::command::Command;
use crate::{
    base::change_path,
    components::{links::entry_link, tags::ChangeTag},
    reactive::memo,
    words::actions as words,
};

/// The result, or what the change waits for, as one sentence.
#[must_use]
pub fn sentence(change: &Change) -> String {
    if change.state.is_final() {
        return change
            .outcome
            .clone()
            .unwrap_or_else(|| words::outcome(change.state).to_owned());
    }
    let waiting = change.waiting_for.as_deref();
    let waiting = waiting.map(|what| change_waits_for(change.state, what));
    waiting.unwrap_or_else(|| words::outcome(change.state).to_owned())
}

/// The steps with their states and durations.
#[must_use]
pub fn steps(steps: &[StepRecord]) -> AnyView {
    let items: Vec<_> = steps.iter().map(step).collect();
    view! { <ol class="progress-steps">{items}</ol> }.into_any()
}

fn step(step: &StepRecord) -> AnyView {
    let state = match step.state {
        StepState::Pending => "pending",
        StepState::Running => "running",
        StepState::Done => "done",
        StepState::Failed => "failed",
        StepState::Unknown => "unknown",
    };
    let took = match (step.started_at, step.ended_at) {
        (Some(began), Some(ended)) => Some(ended.since(began)),
        _ => None,
    };
    view! {
        <li class="progress-step" data-state=state>
            <span class="progress-mark" aria-hidden="true">{words::step_mark(step.state)}</span>
            <span class="progress-what"><strong>{step.lead.clone()}</strong>" "{step.rest.clone()}</span>
            <span class="progress-state">{words::step_result(step.state, took)}</span>
        </li>
    }
    .into_any()
}

/// The progress of a change in the dialog. Each part is replaced only if it differs, so that a
/// focused link stays focused.
#[component]
pub fn Progress(
    change: Signal<Option<Change>>,
    /// The change is running, but its state cannot be read at the moment.
    #[prop(into)]
    is_stale: Signal<bool>,
) -> impl IntoView {
    let state = memo(move || change.with(|change| change.as_ref().map(|change| change.state)));
    let summary = memo(move || change.with(|change| change.as_ref().map(sentence)));
    let records =
        memo(move || change.with(|change| change.as_ref().map(|change| change.steps.clone())));
    let entries = memo(move || {
        change.with(|change| {
            change
                .as_ref()
                .map(|change| (change.id.0.clone(), change.intent_seq, change.outcome_seq))
        })
    });
    let remaining = move || {
        let over = state.get().is_some_and(ChangeState::is_final);
        over.then(|| change.with_untracked(|change| change.as_ref().map(remaining_steps)))
    };
    let under_way = move || {
        let over = state.get().is_none_or(ChangeState::is_final);
        let lost = is_stale.get().then_some(words::PROGRESS_UNSEEN);
        (!over).then(|| view! { <p class="hint">{lost.unwrap_or(words::RUNS_ON)}</p> })
    };
    view! {
        <div class="progress">
            <p class="progress-sentence" role="status">
                {move || state.get().map(|state| view! { <ChangeTag state/> })}
                " "
                {move || summary.get()}
            </p>
            {move || records.with(|records| records.as_deref().map(steps))}
            {remaining}
            {under_way}
            {move || entries.get().map(|(id, intent, outcome)| links(&id, intent, outcome))}
        </div>
    }
}

/// Remaining manual steps after the change has ended.
#[must_use]
pub fn remaining_steps(change: &Change) -> AnyView {
    let cluster = change.cluster.as_str();
    let now = match change.state {
        ChangeState::Unknown => words::after_unknown(cluster).to_vec(),
        ChangeState::Failed => vec![words::after_failed(cluster)],
        _ => Vec::new(),
    };
    view! {
        {(!now.is_empty()).then(|| notes(words::WHAT_NOW, &now))}
        {(!change.advice().is_empty()).then(|| notes(words::NOTES, change.advice()))}
    }
    .into_any()
}

fn links(id: &str, intent: Option<u64>, outcome: Option<u64>) -> AnyView {
    view! {
        <p class="progress-links">
            <a href=change_path(id)>{words::OPEN_CHANGE}</a>
            {intent.map(|seq| entry_link(seq, words::intent_entry(seq)))}
            {outcome.map(|seq| entry_link(seq, words::outcome_entry(seq)))}
        </p>
    }
    .into_any()
}

/// A sentence, or a command to copy.
fn note_view(note: &str) -> AnyView {
    if text::is_command(note) {
        let command = note.to_owned();
        return view! { <Command command label=words::NEW_MEMBER_COMMAND/> }.into_any();
    }
    crate::components::unbroken::prose(note)
}

/// Sentences under a heading; without one if the panel already has a title.
#[must_use]
pub fn notes(title: &str, notes: &[String]) -> AnyView {
    let items: Vec<_> = notes
        .iter()
        .map(|note| view! { <li>{note_view(note)}</li> })
        .collect();
    let title = (!title.is_empty()).then(|| view! { <h3>{title.to_owned()}</h3> });
    view! { <section class="notes">{title} <ul>{items}</ul></section> }.into_any()
}
