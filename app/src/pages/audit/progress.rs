//! A long search: the browser asks for one step after the other, and shows how far it has come.

use leptos::{prelude::*, task::spawn_local};
use quorate_model::Problem;

use super::query::AuditQuery;
use crate::{
    api::{self, audit::AuditRows},
    components::notice::problem_notice,
    reactive::{memo, reactive_view},
    words::audit as words,
};

/// Continues the search in `found`, of which `total` entries remain. Without scripts, the link `whole`
/// searches them all in one request.
pub fn search_progress(
    query: AuditQuery,
    found: RwSignal<AuditRows>,
    total: u64,
    whole: String,
) -> AnyView {
    let position = memo(move || found.with(|log| log.paused.as_ref().map(|paused| paused.before)));
    let is_stopped = RwSignal::new(false);
    let failure = RwSignal::new(None::<Problem>);
    Effect::new(move |_| {
        let before = position.get();
        if before.is_none() || is_stopped.get() {
            return;
        }
        let query = AuditQuery {
            before,
            ..query.clone()
        };
        spawn_local(async move {
            let older = api::audit::rows(query, true).await;
            // The user has left or stopped, or has continued and so asked for this step twice.
            if is_stopped.try_get_untracked() != Some(false) || position.get_untracked() != before {
                return;
            }
            match older {
                Ok(older) => found.update(|log| log.append(older)),
                Err(error) => {
                    failure.set(Some(error.0));
                    is_stopped.set(true);
                }
            }
        });
    });
    let toggle = move |_| {
        failure.set(None);
        is_stopped.set(!is_stopped.get_untracked());
    };
    let is_over = memo(move || position.get().is_none());
    let searched = move || {
        let remaining = found.with(|log| log.paused.as_ref().map_or(0, |paused| paused.remaining));
        total.saturating_sub(remaining).to_string()
    };
    let sentence = move || {
        found.with(|log| words::searched(log.paused.as_ref(), log.rows.len(), log.next.is_some()))
    };
    // Screen readers then announce the result, and not each step.
    let busy = move || (!is_over.get() && !is_stopped.get()).then_some("true");
    let label = move || {
        if is_stopped.get() {
            words::CONTINUE_SEARCH
        } else {
            words::STOP_SEARCH
        }
    };
    // The text comes last, so that its length does not move the button.
    view! {
        <div class="audit-progress">
            <progress class="needs-script" aria-label=words::SEARCH_PROGRESS max=total.to_string() value=move || searched()></progress>
            <button type="button" class="button button-small needs-script" hidden=move || is_over.get() on:click=toggle>
                {move || label()}
            </button>
            <p role="status" aria-busy=move || busy()>{move || sentence()}</p>
            <a class="button button-small needs-no-script" href=whole>{words::SEARCH_ALL}</a>
        </div>
        {reactive_view(move || failure.get().map(|problem| problem_notice(&problem, None)))}
    }
    .into_any()
}
