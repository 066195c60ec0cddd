//! Keeps the activity page up to date while it shows the present.

use leptos::{prelude::*, task::spawn_local};
use quorate_model::Problem;

use super::query::LaneRange;
use crate::{
    api::{self, activity::ShownActivity},
    live::{StreamState, use_live},
};

#[derive(Clone, Copy)]
pub struct Following {
    /// What the page shows.
    pub shown: RwSignal<ShownActivity>,
    /// Why the last update has failed.
    pub problem: RwSignal<Option<Problem>>,
    /// An update with new events. It waits, because they would move the row under the pointer.
    pub waiting: RwSignal<Option<ShownActivity>>,
    is_pointed_at: StoredValue<bool>,
}

impl Following {
    /// The page asks instead of listening to the event stream, because the lanes move even without
    /// events. The clock of a hidden tab stands still, so it asks for nothing.
    #[must_use]
    pub fn start(first: ShownActivity) -> Self {
        let live = use_live();
        let filter = first.filter.clone();
        let interval_ms = match filter.range {
            LaneRange::Selection | LaneRange::Hour | LaneRange::Day => 3_000,
            LaneRange::Week | LaneRange::Month => 15_000,
        };
        // When the last request was answered; `None` while one is running.
        let answered = StoredValue::new(Some(first.now));
        let following = Self {
            shown: RwSignal::new(first),
            problem: RwSignal::new(None),
            waiting: RwSignal::new(None),
            is_pointed_at: StoredValue::new(false),
        };
        Effect::new(move |_| {
            let now = live.now.get();
            let read_at = following.shown.with_untracked(|shown| shown.now);
            let is_due = live.connection.get() == StreamState::Live
                && filter.is_following(read_at)
                && answered
                    .get_value()
                    .is_some_and(|at| now.since(at) >= interval_ms);
            if !is_due {
                return;
            }
            answered.set_value(None);
            let filter = filter.clone();
            spawn_local(async move {
                let result = api::activity::read(filter).await;
                // The user may have left the page in the meantime.
                if answered.try_get_value().is_some() {
                    answered.set_value(Some(live.now.get_untracked()));
                    following.receive(result);
                }
            });
        });
        following
    }

    pub fn receive(self, result: Result<ShownActivity, api::RequestFailure>) {
        let problem = match result {
            Ok(update) => {
                let has_moved = self.shown.with_untracked(|shown| moves(shown, &update));
                self.waiting.set(Some(update));
                if !has_moved || !self.is_pointed_at.get_value() {
                    self.show_waiting();
                }
                None
            }
            // The top line says so.
            Err(failure) if failure.is_unanswered() || failure.0.code == api::NOT_SIGNED_IN => None,
            Err(failure) => Some(failure.0),
        };
        self.problem.set(problem);
    }

    pub fn show_waiting(self) {
        if let Some(update) = self.waiting.get_untracked() {
            self.waiting.set(None);
            self.shown.set(update);
        }
    }

    pub fn set_pointed_at(self, is_pointed_at: bool) {
        self.is_pointed_at.set_value(is_pointed_at);
        if !is_pointed_at {
            self.show_waiting();
        }
    }
}

/// Whether `update` changes what is above the end of the list. Old events that drop out do not.
fn moves(shown: &ShownActivity, update: &ShownActivity) -> bool {
    !shown.rows.starts_with(&update.rows)
        || shown.overview.lanes.len() != update.overview.lanes.len()
}
