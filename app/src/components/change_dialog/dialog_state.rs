//! The state of one opened dialog, and its requests to the server.

use leptos::{
    leptos_dom::helpers::{IntervalHandle, set_interval_with_handle},
    prelude::*,
    task::spawn_local,
};
use quorate_domain::{change::PreviewBasis, preflight};
use quorate_model::{Action, Change, ClusterView, Level, MemberId, Preview, Timestamp, Verb};

use super::{
    draft::{ActionInput, ChangeForm, PreviewStatus, non_empty},
    submission::{Submission, new_key},
};
use crate::{
    api::{self, RequestFailure},
    live::{Live, use_live},
};

/// The polling interval for a running change that the event stream does not contain.
const POLL_INTERVAL: std::time::Duration = std::time::Duration::from_millis(1_000);

/// The state of the preview.
#[derive(Clone, Debug, PartialEq)]
pub enum PreviewRequest {
    /// The address is still missing.
    NoAddress,
    Loading,
    Failed(Box<RequestFailure>),
    /// The preview that the operator decides on. It does not change until they review again.
    Ready(Box<Preview>),
}

impl PreviewRequest {
    /// The preview, once it has arrived.
    #[must_use]
    pub fn ready(&self) -> Option<&Preview> {
        match self {
            Self::Ready(preview) => Some(preview),
            Self::NoAddress | Self::Loading | Self::Failed(_) => None,
        }
    }
}

/// All signals of one opened dialog. Each opening creates a new one.
#[derive(Clone, Copy)]
pub struct DialogState {
    /// The cluster when the button was pressed.
    pub view: StoredValue<ClusterView>,
    pub verb: Verb,
    /// The member of the button; for a transfer, the selected target.
    pub member: RwSignal<Option<MemberId>>,
    pub address: RwSignal<String>,
    pub new_member_id: RwSignal<String>,
    /// For a removal: the display name of the member, which must be typed.
    pub name: StoredValue<Option<String>>,
    pub preview: RwSignal<PreviewRequest>,
    /// The server's time when the preview arrived.
    pub received_at: RwSignal<Timestamp>,
    pub reason: RwSignal<String>,
    pub ticket: RwSignal<String>,
    pub typed_name: RwSignal<String>,
    pub submission: Submission,
    pub change: RwSignal<Option<Change>>,
    /// The change is running, but its state cannot be read at the moment.
    pub is_stale: RwSignal<bool>,
    live: Live,
    /// Counts requested previews, so that a late response to an earlier request is dropped.
    request_count: StoredValue<u32>,
}

impl DialogState {
    #[must_use]
    pub fn new(view: ClusterView, action: &Action) -> Self {
        let input = ActionInput::of(action);
        Self {
            verb: input.verb,
            name: StoredValue::new(name_to_type(&view, action)),
            member: RwSignal::new(input.member),
            address: RwSignal::new(input.address),
            new_member_id: RwSignal::new(input.id),
            view: StoredValue::new(view),
            preview: RwSignal::new(PreviewRequest::NoAddress),
            received_at: RwSignal::new(Timestamp::default()),
            reason: RwSignal::new(String::new()),
            ticket: RwSignal::new(String::new()),
            typed_name: RwSignal::new(String::new()),
            submission: Submission::new(),
            change: RwSignal::new(None),
            is_stale: RwSignal::new(false),
            live: use_live(),
            request_count: StoredValue::new(0),
        }
    }

    fn cluster(self) -> String {
        self.view.with_value(ClusterView::place)
    }

    /// The action to preview; `None` while a field is missing.
    fn action(self) -> Option<Action> {
        let input = ActionInput {
            verb: self.verb,
            member: self.member.get(),
            address: self.address.get(),
            id: self.new_member_id.get(),
        };
        input.action()
    }

    /// Requests a preview of the action.
    pub fn load_preview(self) {
        let Some(action) = untrack(|| self.action()) else {
            self.preview.set(PreviewRequest::NoAddress);
            return;
        };
        let request_count = self.count_request();
        self.preview.set(PreviewRequest::Loading);
        self.submission.rejection.set(None);
        spawn_local(async move {
            let response = api::change::preview(self.cluster(), action).await;
            if self.request_count.try_get_value() != Some(request_count) {
                return;
            }
            self.received_at.set(self.live.now.get_untracked());
            self.preview.set(match response {
                Ok(preview) => PreviewRequest::Ready(Box::new(preview)),
                Err(failure) => PreviewRequest::Failed(Box::new(failure)),
            });
        });
    }

    /// Discards the preview, if there is one: it no longer matches the fields.
    pub fn discard_preview(self) {
        if self
            .preview
            .with_untracked(|preview| *preview != PreviewRequest::NoAddress)
        {
            self.count_request();
            self.preview.set(PreviewRequest::NoAddress);
            self.submission.rejection.set(None);
        }
    }

    /// Invalidates the responses to earlier requests.
    fn count_request(self) -> u32 {
        let count = self.request_count.get_value().wrapping_add(1);
        self.request_count.set_value(count);
        count
    }

    /// Submits the change, if it can be confirmed.
    pub fn confirm(self) {
        let PreviewRequest::Ready(preview) = self.preview.get_untracked() else {
            return;
        };
        if untrack(move || self.disabled_reason()).is_some() {
            return;
        }
        let request = api::change::SubmitRequest {
            cluster: self.cluster(),
            action: preview.action,
            fingerprint: preview.fingerprint,
            reason: self.reason.get_untracked().trim().to_owned(),
            ticket: non_empty(&self.ticket.get_untracked()),
            key: new_key(),
        };
        let (submission, change) = (self.submission, self.change);
        submission.start(move || {
            let request = request.clone();
            spawn_local(async move {
                // If the dialog was closed in the meantime, the change is listed under Changes.
                if let Some(recorded) = submission.finish(api::change::submit(request).await) {
                    change.set(Some(recorded));
                }
            });
        });
    }

    /// Whether the change is recorded, or may be. Its fields then no longer matter.
    #[must_use]
    pub fn is_submitted(self) -> bool {
        self.change.with(Option::is_some) || self.submission.is_lost()
    }

    /// Keeps `change` up to date from the event stream, or by polling once a second if the stream
    /// does not contain it.
    pub fn follow(self) {
        Effect::new(move |_| {
            let Some(id) = self
                .change
                .with(|change| change.as_ref().map(|change| change.id.clone()))
            else {
                return;
            };
            let newer = self.live.state.with(|state| state.change(&id.0));
            if let Some(newer) = newer {
                self.update_change(newer);
            }
        });
        let polling: StoredValue<Option<IntervalHandle>> = StoredValue::new(None);
        let stop_polling = move || {
            if let Some(Some(handle)) = polling.try_update_value(Option::take) {
                handle.clear();
            }
        };
        Effect::new(move |_| {
            let running = self.change.with(|change| {
                change
                    .as_ref()
                    .is_some_and(|change| !change.state.is_final())
            });
            stop_polling();
            if running {
                polling.set_value(
                    set_interval_with_handle(move || self.poll_change(), POLL_INTERVAL).ok(),
                );
            }
        });
        on_cleanup(stop_polling);
    }

    fn poll_change(self) {
        let id = self
            .change
            .try_with_untracked(|change| change.as_ref().map(|change| change.id.0.clone()));
        let Some(Some(id)) = id else { return };
        spawn_local(async move {
            let response = api::change::change(id).await;
            if self.is_stale.try_set(response.is_err()).is_none()
                && let Ok(newer) = response
            {
                self.update_change(newer);
            }
        });
    }

    /// A final state is never replaced by an earlier one that arrives late.
    fn update_change(self, newer: Change) {
        let now = self.change.get_untracked();
        let stale = now
            .as_ref()
            .is_some_and(|now| now.state.is_final() && !newer.state.is_final());
        if !stale && now.as_ref() != Some(&newer) {
            self.change.set(Some(newer));
        }
    }

    /// The differences between the live view and the state that the preview is based on.
    #[must_use]
    pub fn moved(self) -> Vec<String> {
        // The differences may be the effect of this very change.
        if self.submission.is_open() || self.change.with(Option::is_some) {
            return Vec::new();
        }
        let reported = self.submission.rejection.with(|failure| {
            failure
                .as_ref()
                .map(|failure| failure.0.moved.clone())
                .unwrap_or_default()
        });
        if !reported.is_empty() {
            return reported;
        }
        self.preview
            .with(|preview| {
                let preview = preview.ready()?;
                let state = self.live.state.read();
                Some(self.moved_from(preview, state.cluster.as_ref()?))
            })
            .unwrap_or_default()
    }

    fn moved_from(self, preview: &Preview, view: &ClusterView) -> Vec<String> {
        let same = self
            .view
            .with_value(|opened_with| view.is_of(&opened_with.place()));
        match PreviewBasis::parse(&preview.fingerprint) {
            Some(decided_on) if same => moved(&decided_on, view, &preview.action),
            _ => Vec::new(),
        }
    }

    /// Why the change cannot be confirmed, in words.
    #[must_use]
    pub fn disabled_reason(self) -> Option<&'static str> {
        let preview = self.preview.with(|preview| match preview {
            PreviewRequest::NoAddress if self.action().is_some() => PreviewStatus::NotPreviewed,
            PreviewRequest::NoAddress => PreviewStatus::NoAddress,
            PreviewRequest::Loading => PreviewStatus::Loading,
            PreviewRequest::Failed(_) => PreviewStatus::Failed,
            PreviewRequest::Ready(preview) => PreviewStatus::Ready(worst(preview)),
        });
        let reason = self.reason.get();
        let ticket = self.ticket.get();
        let typed_name = self.typed_name.get();
        let name = self.name.get_value();
        let draft = ChangeForm {
            preview,
            moved: !self.moved().is_empty(),
            sending: self.submission.is_open(),
            reason: &reason,
            ticket: &ticket,
            name: name.as_deref().map(|name| (name, typed_name.as_str())),
        };
        draft.disabled_reason()
    }
}

fn name_to_type(view: &ClusterView, action: &Action) -> Option<String> {
    let id = action.member().filter(|_| action.requires_typed_name())?;
    Some(view.name_of(id).to_owned())
}

fn worst(preview: &Preview) -> Level {
    preflight::worst(&preview.checks)
}

/// The same rules as on the server, applied to the browser's view.
fn moved(decided_on: &PreviewBasis, view: &ClusterView, action: &Action) -> Vec<String> {
    decided_on.moved(&PreviewBasis::of(
        view,
        action,
        &preflight::check(view, action),
    ))
}
