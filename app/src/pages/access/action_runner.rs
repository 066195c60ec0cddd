//! The actions of the access page: one request, then a reload of the lists, then the result, which
//! gets the focus. Secrets pass through here and are stored nowhere else.

use std::future::Future;

use leptos::{html, prelude::*, task::spawn_local};

use crate::{
    api::{RequestFailure, access::ShownOnce},
    components::{change_dialog::command::Command, notice::problem_notice},
    words::access as words,
};

/// The result of the last action.
#[derive(Clone, PartialEq)]
enum ActionResult {
    Done(String),
    /// A secret with its title and instructions. Shown until it is hidden or the page is left.
    Once {
        title: &'static str,
        hint: &'static str,
        secret: ShownOnce,
    },
    Failed(RequestFailure),
}

#[derive(Clone, Copy)]
pub struct ActionRunner {
    /// Reloads the lists.
    refresh: Callback<()>,
    result: RwSignal<Option<ActionResult>>,
    /// A request is running; another click does nothing.
    busy: RwSignal<bool>,
    /// Shows the result.
    element: NodeRef<html::Div>,
}

impl ActionRunner {
    #[must_use]
    pub fn new(refresh: Callback<()>) -> Self {
        Self {
            refresh,
            result: RwSignal::new(None),
            busy: RwSignal::new(false),
            element: NodeRef::new(),
        }
    }

    /// Runs an action that returns no data.
    pub fn perform(
        self,
        done: String,
        call: impl Future<Output = Result<(), RequestFailure>> + 'static,
    ) {
        self.run(async move { call.await.map(|()| ActionResult::Done(done)) });
    }

    /// Runs an action that returns a secret, to be shown once.
    pub fn perform_for_secret(
        self,
        title: &'static str,
        hint: &'static str,
        call: impl Future<Output = Result<ShownOnce, RequestFailure>> + 'static,
    ) {
        self.run(async move {
            call.await.map(|secret| ActionResult::Once {
                title,
                hint,
                secret,
            })
        });
    }

    fn run(self, call: impl Future<Output = Result<ActionResult, RequestFailure>> + 'static) {
        if self.busy.get_untracked() {
            return;
        }
        self.busy.set(true);
        spawn_local(async move {
            let result = call.await;
            // The page was left in the meantime.
            if self.busy.try_set(false).is_some() {
                return;
            }
            match result {
                Ok(result) => {
                    self.refresh.run(());
                    self.result.set(Some(result));
                }
                Err(failure) if failure.open_step_up() => {}
                Err(failure) => self.result.set(Some(ActionResult::Failed(failure))),
            }
        });
    }
}

/// A small button in a row of a table. `label` also names the row, for screen readers. It acts
/// without a confirmation, so `start.js` must not replay an early click.
#[must_use]
pub fn row_button(text: &'static str, label: String, press: Callback<()>) -> AnyView {
    view! {
        <button
            type="button"
            class="button button-small"
            aria-label=label
            data-no-replay=""
            on:click=move |_| press.run(())
        >
            {text}
        </button>
    }
    .into_any()
}

/// Shows the results. It takes the focus, because the pressed button may be gone.
#[component]
pub fn ActionStatus(runner: ActionRunner) -> impl IntoView {
    Effect::new(move |_| {
        if runner.result.with(Option::is_some) {
            // An empty element has no layout and cannot be focused; the next frame has the content.
            request_animation_frame(move || {
                if let Some(element) = runner.element.try_get_untracked().flatten() {
                    let _unfocusable = element.focus();
                    element.scroll_into_view();
                }
            });
        }
    });
    view! {
        <div class="said" tabindex="-1" role="status" node_ref=runner.element>
            {move || runner.result.get().map(|result| result_view(result, runner))}
        </div>
    }
}

fn result_view(result: ActionResult, runner: ActionRunner) -> AnyView {
    match result {
        ActionResult::Done(text) => view! {
            <div class="notice tone-ok"><p class="notice-title">{text}</p></div>
        }
        .into_any(),
        ActionResult::Failed(failure) => problem_notice(&failure.0, None),
        ActionResult::Once {
            title,
            hint,
            secret,
        } => view! {
            <div class="notice tone-ok">
                <p class="notice-title"><strong>{title}</strong></p>
                <p>{hint}</p>
                <Command command=secret.0 label=title/>
                <p>
                    <button type="button" class="button" on:click=move |_| runner.result.set(None)>
                        {words::HIDE}
                    </button>
                </p>
            </div>
        }
        .into_any(),
    }
}

/// The whole URL of a path below Quorate's own address, as the browser knows it.
#[must_use]
pub fn absolute_url(path: ShownOnce) -> ShownOnce {
    let origin = window().location().origin().unwrap_or_default();
    ShownOnce(format!("{origin}{}", path.0))
}
