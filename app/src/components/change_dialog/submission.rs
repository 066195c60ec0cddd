//! The request of a dialog, until its result is known. If the response is lost, the same request is sent again.
//! The server recognizes it, and returns what the first one has started.

use std::{sync::Arc, time::Duration};

use leptos::prelude::*;
use quorate_model::Problem;

use crate::{
    api::RequestFailure, base::path, components::notice::problem_notice, reactive::reactive_view,
    words::actions as words,
};

const REPEAT_AFTER: Duration = Duration::from_secs(2);
/// After these, only the user repeats it: a request that has never arrived must not start much later.
const MAX_REPEATS: u32 = 5;

type SendRequest = Arc<dyn Fn() + Send + Sync>;

#[derive(Clone, Copy)]
pub struct Submission {
    /// Why the server rejected the request.
    pub rejection: RwSignal<Option<RequestFailure>>,
    /// The last failure, while it is unknown whether the request was recorded.
    lost: RwSignal<Option<RequestFailure>>,
    sending: RwSignal<bool>,
    request: StoredValue<Option<SendRequest>>,
    repeats: StoredValue<u32>,
}

impl Submission {
    pub fn new() -> Self {
        Self {
            rejection: RwSignal::new(None),
            lost: RwSignal::new(None),
            sending: RwSignal::new(false),
            request: StoredValue::new(None),
            repeats: StoredValue::new(0),
        }
    }

    /// Whether a request may have had an effect that the dialog does not know yet.
    pub fn is_open(self) -> bool {
        self.sending.get() || self.is_lost()
    }

    pub fn is_lost(self) -> bool {
        self.lost.with(Option::is_some)
    }

    /// Each call of `send` must send the same request, and pass its response to [`Submission::finish`].
    pub fn start(self, send: impl Fn() + Send + Sync + 'static) {
        let send: SendRequest = Arc::new(send);
        self.request.set_value(Some(send));
        self.repeats.set_value(0);
        self.rejection.set(None);
        self.send();
    }

    fn send(self) {
        // Otherwise the dialog was closed, the result is known, or a request is under way.
        if let Some(Some(send)) = self.request.try_get_value()
            && self.sending.try_get_untracked() == Some(false)
        {
            self.sending.set(true);
            send();
        }
    }

    /// The response, if the request was accepted and the dialog is still open.
    pub fn finish<T>(self, response: Result<T, RequestFailure>) -> Option<T> {
        if self.sending.try_set(false).is_some() {
            return None;
        }
        let was_lost = self.lost.with_untracked(Option::is_some);
        match response {
            Err(failure) if failure.leaves_open(was_lost) => {
                self.repeat_later(failure);
                None
            }
            Err(failure) => {
                self.close();
                if !failure.open_step_up() {
                    self.rejection.set(Some(failure));
                }
                None
            }
            Ok(accepted) => {
                self.close();
                Some(accepted)
            }
        }
    }

    fn close(self) {
        self.request.set_value(None);
        self.lost.set(None);
    }

    fn repeat_later(self, failure: RequestFailure) {
        self.lost.set(Some(failure));
        let repeats = self.repeats.get_value();
        if repeats < MAX_REPEATS && self.request.with_value(Option::is_some) {
            self.repeats.set_value(repeats + 1);
            set_timeout(move || self.repeat(), REPEAT_AFTER);
        }
    }

    fn repeat(self) {
        if self.lost.try_with_untracked(Option::is_some) == Some(true) {
            self.send();
        }
    }

    /// Why the request has failed, followed by `not_done`; or that its result is unknown. With `hides_moved`, the
    /// caller shows that the cluster has changed.
    pub fn notice(self, not_done: &'static str, hides_moved: bool) -> AnyView {
        reactive_view(move || match (self.lost.get(), self.rejection.get()) {
            (Some(failure), _) => Some(self.unknown(failure.0)),
            (None, Some(failure)) if !hides_moved || failure.0.moved.is_empty() => {
                Some(problem_notice(&failure.0, Some(not_done)))
            }
            (None, _) => None,
        })
    }

    fn unknown(self, mut problem: Problem) -> AnyView {
        // Its own hint is only about the last attempt.
        words::ASK_AGAIN_HINT.clone_into(&mut problem.hint);
        let link = path("/changes");
        view! {
            {problem_notice(&problem, Some(words::MAYBE_DONE))}
            <p>
                <button type="button" class="button" on:click=move |_| self.repeat()>
                    {words::ASK_AGAIN}
                </button>
                " "
                <a href=link>{words::CHECK_CHANGES_LIST}</a>
            </p>
        }
        .into_any()
    }
}

/// An idempotency key, so that sending a request twice creates one change or plan. Not a secret.
pub fn new_key() -> String {
    #[cfg(feature = "hydrate")]
    {
        let part = || {
            web_sys::js_sys::Math::random()
                .to_string()
                .replace("0.", "")
        };
        format!("page-{}-{}", part(), part())
    }
    #[cfg(not(feature = "hydrate"))]
    String::new()
}
