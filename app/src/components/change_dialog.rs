//! The dialog for all changes: the state it is based on, before → after, checks, reason and ticket,
//! steps and command, then the progress. It decides nothing: the rules are in `quorate_domain`, and the server
//! checks them again before it sends anything. Maintenance and plans open in the same element.

#[cfg(feature = "hydrate")]
use leptos::{__reexports::send_wrapper::SendWrapper, web_sys::HtmlElement};
use leptos::{html, prelude::*};
use leptos_router::hooks::use_location;
use quorate_model::{Action, ClusterView};

use crate::{
    components::{DialogRequest, DialogSubject, DialogTarget, states::OutOfDate},
    lazy_part::{PartNotLoaded, part},
    reactive::{memo, reactive_view},
    words::{self as common, actions as words},
};

pub mod before_after;
pub mod checks;
pub mod command;
mod dialog_state;
pub mod draft;
mod fields;
pub mod maintenance;
mod plan;
mod preview_panel;
pub mod progress;
mod request;
mod stop_answer;
mod submission;
#[cfg(all(test, feature = "ssr"))]
mod tests;

use dialog_state::{DialogState, PreviewRequest};
use fields::{Fields, TargetFields};

/// Rendered once, in the layout. Opens whenever the target is set, and returns the focus to the
/// button that set it.
#[component]
pub fn ChangeDialog() -> impl IntoView {
    let target = expect_context::<DialogTarget>();
    let dialog = NodeRef::<html::Dialog>::new();
    let close = move || {
        if let Some(dialog) = dialog.get_untracked() {
            dialog.close();
        }
    };
    // The dialog is outside the pages, so following a link in it, or going back, must close it.
    let path = use_location().pathname;
    Effect::new(move |shown: Option<()>| {
        path.with(|_| ());
        if shown.is_some() {
            close();
        }
    });
    let opener = Opener::new();
    let closed = move |_| {
        target.set(None);
        opener.focus();
    };
    view! {
        <dialog
            node_ref=dialog
            class="dialog"
            aria-labelledby="dialog-title"
            on:close=closed
        >
            {reactive_view(move || {
                let close = Callback::new(move |()| close());
                target.get().map(|requested| {
                    opener.store_focus();
                    Suspend::new(async move {
                        match opened(requested, dialog, close).await {
                            Ok(state) => state,
                            Err(PartNotLoaded) => view! { <OutOfDateSheet dialog close/> }.into_any(),
                        }
                    })
                })
            })}
        </dialog>
    }
}

part! {
    opened: fn opened / preload_opened (requested: DialogRequest, dialog: NodeRef<html::Dialog>, close: Callback<()>) {
        match requested {
            (view, DialogSubject::Change(action)) => view! { <Opened view action dialog close/> }.into_any(),
            (view, DialogSubject::Maintenance(member)) => maintenance::opened(&view, maintenance::target_field(&view, member.as_ref()), dialog, close),
            (view, DialogSubject::HostMaintenance(host)) => maintenance::opened(&view, maintenance::host_field(host), dialog, close),
            (view, DialogSubject::Plan(goal)) => plan::opened(&view, goal, dialog, close),
        }
    }
}

/// Replaces the form if its part of the program cannot be loaded.
#[component]
fn OutOfDateSheet(dialog: NodeRef<html::Dialog>, close: Callback<()>) -> impl IntoView {
    Effect::new(move |_| {
        if let Some(dialog) = dialog.get().filter(|dialog| !dialog.open()) {
            // A browser without dialog support could not have opened this one.
            let _ = dialog.show_modal();
        }
    });
    view! {
        <OutOfDate heading="dialog-title"/>
        <footer class="dialog-foot">
            <div class="dialog-buttons">
                <button type="button" class="button" on:click=move |_| close.run(())>
                    {words::CLOSE}
                </button>
            </div>
        </footer>
    }
}

/// One opening of the dialog, from the preview to the outcome.
#[component]
fn Opened(
    view: ClusterView,
    action: Action,
    dialog: NodeRef<html::Dialog>,
    close: Callback<()>,
) -> impl IntoView {
    let action = fields::opening(&view, action);
    let member = action.member().and_then(|id| view.member(id));
    let member_name = member.map(|member| member.name.as_str());
    let title = words::title(action.verb(), member_name);
    let cluster = view.place();
    let state = DialogState::new(view, &action);
    let leave = NodeRef::<html::Button>::new();
    let heading = NodeRef::<html::H2>::new();
    state.follow();
    Effect::new(move |_| {
        let Some(dialog) = dialog.get() else { return };
        if dialog.open() {
            return;
        }
        if dialog.show_modal().is_ok() {
            focus(leave);
            state.load_preview();
        }
    });
    // The pressed button disappears once the change is recorded.
    Effect::new(move |_| {
        if state.change.with(Option::is_some) {
            focus(leave);
        }
    });
    let to_heading = Callback::new(move |()| {
        if let Some(heading) = heading.get_untracked() {
            let _unfocusable = heading.focus();
        }
    });
    view! {
        <header class="dialog-head">
            <h2 id="dialog-title" tabindex="-1" node_ref=heading>{title}</h2>
            <p class="dialog-basis">{cluster} <preview_panel::BasisLine state/></p>
        </header>
        <Body state to_heading/>
        <Footer state leave close/>
    }
}

fn focus(button: NodeRef<html::Button>) {
    if let Some(button) = button.get() {
        let _unfocusable = button.focus();
    }
}

#[component]
fn Body(state: DialogState, to_heading: Callback<()>) -> impl IntoView {
    let moved = memo(move || state.moved());
    let upper = move || {
        let shown = state.change.with(Option::is_none);
        shown.then(|| {
            state
                .preview
                .with(|preview| preview_panel::preview_view(state, preview))
        })
    };
    let rejection = state.submission.notice(words::NOT_DONE, true);
    let recorded = memo(move || state.change.with(Option::is_some));
    let progress = move || {
        recorded.get().then(|| {
            let change = Signal::derive(move || state.change.get());
            view! { <progress::Progress change is_stale=state.is_stale/> }
        })
    };
    view! {
        <div class="dialog-body">
            <TargetFields state/>
            <div aria-live="polite">{move || preview_panel::moved(state, moved.get(), to_heading)}</div>
            {rejection}
            <div class="dialog-upper" aria-busy=move || busy(state)>{upper}</div>
            <Fields state/>
            {move || (!recorded.get()).then(|| preview_panel::steps_view(state))}
            {progress}
        </div>
    }
}

fn busy(state: DialogState) -> Option<&'static str> {
    state
        .preview
        .with(|preview| *preview == PreviewRequest::Loading)
        .then_some("true")
}

#[component]
fn Footer(state: DialogState, leave: NodeRef<html::Button>, close: Callback<()>) -> impl IntoView {
    let recorded = memo(move || state.change.with(Option::is_some));
    let why = memo(move || {
        if recorded.get() {
            None
        } else {
            state.disabled_reason()
        }
    });
    let approvals = memo(move || {
        let preview = state.preview.read();
        let approvals = preview.ready()?.approvals.as_ref();
        approvals.map(|approvals| approvals.needed)
    });
    // Why the change cannot be confirmed, or else what follows.
    let note = move || {
        let approvals = approvals.get().filter(|_| !recorded.get());
        why.get()
            .map(str::to_owned)
            .or_else(|| approvals.map(words::needs_approvals))
    };
    view! {
        <footer class="dialog-foot">
            <p class="dialog-why" id="dialog-why">{note}</p>
            <div class="dialog-buttons">
                <button type="button" class="button" node_ref=leave autofocus=true on:click=move |_| close.run(())>
                    {move || if recorded.get() { words::CLOSE } else { words::CANCEL }}
                </button>
                <button
                    type="submit"
                    form="dialog-form"
                    class="button button-primary"
                    hidden=move || recorded.get()
                    aria-disabled=move || why.get().map(|_| "true")
                    aria-describedby=move || why.get().map(|_| "dialog-why")
                >
                    {move || match approvals.get() {
                        Some(_) => words::REQUEST_APPROVAL,
                        None => common::verb(state.verb),
                    }}
                </button>
            </div>
        </footer>
    }
}

/// The button that opened the dialog. It gets the focus back when the dialog closes.
///
/// Empty on the server: rendering may end on another thread than it began on, and thread-local
/// values must not be dropped there.
#[derive(Clone, Copy)]
struct Opener {
    #[cfg(feature = "hydrate")]
    button: StoredValue<Option<SendWrapper<HtmlElement>>>,
}

impl Opener {
    #[must_use]
    pub fn new() -> Self {
        Self {
            #[cfg(feature = "hydrate")]
            button: StoredValue::new(None),
        }
    }

    /// Stores the focused element.
    #[cfg(feature = "hydrate")]
    pub fn store_focus(self) {
        use wasm_bindgen::JsCast;

        let focused = document().active_element();
        let focused = focused.and_then(|element| element.dyn_into().ok());
        self.button.set_value(focused.map(SendWrapper::new));
    }

    #[cfg(not(feature = "hydrate"))]
    pub fn store_focus(self) {}

    /// Returns the focus. A live update may have replaced the button by another one with the same
    /// ID.
    #[cfg(feature = "hydrate")]
    pub fn focus(self) {
        use wasm_bindgen::JsCast;

        let Some(button) = self.button.try_update_value(Option::take).flatten() else {
            return;
        };
        let button = button.take();
        let button = if button.is_connected() {
            Some(button)
        } else {
            // If the button disappeared with the row of a removed member, the page gets the focus.
            document()
                .get_element_by_id(&button.id())
                .or_else(|| document().get_element_by_id("content"))
                .and_then(|element| element.dyn_into().ok())
        };
        if let Some(button) = button {
            let _unfocusable = button.focus();
        }
    }

    #[cfg(not(feature = "hydrate"))]
    pub fn focus(self) {}
}
