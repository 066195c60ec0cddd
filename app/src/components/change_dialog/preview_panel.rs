//! The parts of the dialog that come from the preview: the state it is based on, before → after and
//! checks; below the fields notes, steps and the command.

use leptos::prelude::*;
use quorate_domain::{change, preflight};
use quorate_model::{Level, Preview, Timestamp};

use super::{
    before_after::before_after,
    checks::summarized,
    command::Command,
    dialog_state::{DialogState, PreviewRequest},
    progress::notes,
};
use crate::{
    components::notice::problem_notice,
    live::use_live,
    reactive::memo,
    words::{actions as words, figures},
};

/// The state that the preview is based on, with an age that keeps counting.
#[component]
pub fn BasisLine(state: DialogState) -> impl IntoView {
    let now = use_live().now;
    move || {
        // Once the change is recorded, there is nothing left to decide.
        if state.change.with(Option::is_some) {
            return None;
        }
        let preview = state.preview.read();
        let preview = preview.ready()?;
        Some(basis(preview, state.received_at.get(), now.get()))
    }
}

fn basis(preview: &Preview, received_at: Timestamp, now: Timestamp) -> String {
    let age = preview.age_ms.saturating_add(now.since(received_at));
    words::basis(&figures::duration(age))
}

/// The content above the fields.
pub fn preview_view(state: DialogState, preview: &PreviewRequest) -> AnyView {
    match preview {
        PreviewRequest::NoAddress => {
            view! { <p class="hint">{words::ADDRESS_FIRST}</p> }.into_any()
        }
        PreviewRequest::Loading => {
            view! { <p class="looking">{words::LOADING_PREVIEW}</p> }.into_any()
        }
        PreviewRequest::Failed(failure) => view! {
            {problem_notice(&failure.0, None)}
            <p>
                <button type="button" class="button" on:click=move |_| state.load_preview()>
                    {words::TRY_AGAIN}
                </button>
            </p>
        }
        .into_any(),
        PreviewRequest::Ready(preview) => ready(preview),
    }
}

fn ready(preview: &Preview) -> AnyView {
    let before = &preview.before;
    let after = &preview.after;
    // A snapshot, for example, changes no member.
    let pictures =
        (before != after).then(|| before_after(&[(words::BEFORE, before), (words::AFTER, after)]));
    view! { {pictures} {summarized(&preview.checks)} }.into_any()
}

/// What will be done, if the checks allow it. Below the fields, so that these stay in view.
pub fn steps_view(state: DialogState) -> Option<AnyView> {
    let preview = state.preview.read();
    let allows = |preview: &&Preview| preflight::worst(&preview.checks) != Level::Refuse;
    let preview = preview.ready().filter(allows)?;
    let steps: Vec<_> = preview
        .steps
        .iter()
        .map(|step| view! { <li><strong>{step.lead.clone()}</strong>" "{step.rest.clone()}</li> })
        .collect();
    let command = preview.command.clone();
    let command =
        memo(move || change::with_reason(&command, &state.reason.read(), &state.ticket.read()));
    let details = view! {
        {(!preview.notes.is_empty()).then(|| notes("", &preview.notes))}
        <details class="plan">
            <summary>{words::STEPS_AND_COMMAND}</summary>
            <ol>{steps}</ol>
            {move || view! { <Command command=command.get()/> }}
        </details>
    };
    Some(details.into_any())
}

/// Reports that the cluster has changed since the preview, and offers a new one.
pub fn moved(state: DialogState, moved: Vec<String>, again: Callback<()>) -> AnyView {
    if moved.is_empty() {
        return ().into_any();
    }
    let items: Vec<_> = moved
        .into_iter()
        .map(|text| view! { <li>{text}</li> })
        .collect();
    let again = move |_| {
        state.load_preview();
        again.run(());
    };
    view! {
        <div class="notice tone-warn">
            <p class="notice-title"><strong>{words::MOVED_TITLE}</strong>" "{words::NOT_DONE}</p>
            <ul aria-label=words::WHAT_MOVED>{items}</ul>
            <p><button type="button" class="button" on:click=again>{words::REVIEW_AGAIN}</button></p>
        </div>
    }
    .into_any()
}
