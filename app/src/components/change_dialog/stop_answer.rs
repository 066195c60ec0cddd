//! The answer to "may I stop this now?" in an open dialog: by the newest poll, or by a dry run.

use leptos::{prelude::*, task::spawn_local};
use quorate_model::{Expect, MaintenanceTarget, StopPreview, Timestamp};

use crate::{
    api::{self, RequestFailure},
    live::use_live,
    reactive::memo,
};

const REFRESH_EVERY_MS: i64 = 2_000;
/// How long a dry run that permits the stop is shown.
const PROOF_LASTS_MS: u64 = 15_000;

type StopQuery = (MaintenanceTarget, Expect);
pub(super) type StopResult = Result<StopPreview, RequestFailure>;

#[derive(Clone)]
enum DryRun {
    Running,
    Ended(Timestamp, Box<StopResult>),
}

impl DryRun {
    fn is_proof(&self) -> bool {
        matches!(self, Self::Ended(_, result) if permits(result))
    }
}

#[derive(Clone, Copy)]
pub(super) struct StopAnswer {
    /// `None` until the answer to the query has arrived.
    pub shown: Memo<Option<StopResult>>,
    /// By the last answer, also while the next one loads.
    pub is_read_only: RwSignal<bool>,
    query: Memo<Option<StopQuery>>,
    dry_run: RwSignal<Option<(StopQuery, DryRun)>>,
    now: RwSignal<Timestamp>,
}

impl StopAnswer {
    /// Keeps asking `query`.
    pub fn follow(query: Memo<Option<StopQuery>>) -> Self {
        let now = use_live().now;
        let tick = memo(move || now.get().unix_ms() / REFRESH_EVERY_MS);
        let received: RwSignal<Option<(StopQuery, StopResult)>> = RwSignal::new(None);
        let dry_run: RwSignal<Option<(StopQuery, DryRun)>> = RwSignal::new(None);
        let is_read_only = RwSignal::new(false);
        Effect::new(move |_| {
            tick.with(|_| ());
            let Some(asked) = query.get() else { return };
            spawn_local(async move {
                let answer = api::maintenance::preview(asked.0.clone(), asked.1, false).await;
                if !is_current(query, &asked) {
                    return;
                }
                if let Ok(preview) = &answer {
                    is_read_only.set(preview.is_read_only);
                }
                if !permits(&answer) {
                    // The proof is void, also if later polls permit the stop again.
                    dry_run.update(|run| drop(run.take_if(|(_, run)| run.is_proof())));
                }
                received.set(Some((asked, answer)));
            });
        });
        let shown = memo(move || {
            let query = query.get()?;
            let (_, polled) = received.get().filter(|(asked, _)| *asked == query)?;
            Some(match dry_run.get() {
                Some((asked, DryRun::Ended(at, tested))) if asked == query => {
                    choose(polled, *tested, now.get().since(at))
                }
                _ => polled,
            })
        });
        Self {
            shown,
            is_read_only,
            query,
            dry_run,
            now,
        }
    }

    /// Whether a dry run is running. There is one at a time.
    pub fn is_testing(self) -> bool {
        self.dry_run
            .with(|run| matches!(run, Some((_, DryRun::Running))))
    }

    pub fn start_dry_run(self) {
        let Some(asked) = self.query.get() else {
            return;
        };
        self.dry_run.set(Some((asked.clone(), DryRun::Running)));
        spawn_local(async move {
            let answer = api::maintenance::preview(asked.0.clone(), asked.1, true).await;
            if let Some(now) = self.now.try_get_untracked() {
                self.dry_run
                    .try_set(Some((asked, DryRun::Ended(now, Box::new(answer)))));
            }
        });
    }
}

/// Otherwise the dialog was closed, or another target was selected.
fn is_current(query: Memo<Option<StopQuery>>, asked: &StopQuery) -> bool {
    query.try_get_untracked().flatten().as_ref() == Some(asked)
}

fn permits(result: &StopResult) -> bool {
    result.as_ref().is_ok_and(|preview| preview.ready)
}

/// A refusal by either counts. That of the dry run stays until the next one, because polls may not see its
/// cause.
fn choose(polled: StopResult, tested: StopResult, age_ms: u64) -> StopResult {
    let has_expired = permits(&tested) && age_ms > PROOF_LASTS_MS;
    if permits(&polled) && !has_expired {
        tested.map(|preview| StopPreview {
            age_ms: preview.age_ms + age_ms,
            ..preview
        })
    } else {
        polled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(source: &str, ready: bool) -> StopPreview {
        StopPreview {
            title: source.to_owned(),
            ready,
            is_read_only: true,
            sentence: String::new(),
            clusters: Vec::new(),
            age_ms: 0,
            command: String::new(),
        }
    }

    #[test]
    fn dry_run_permits_briefly_and_refuses_until_the_next() {
        let late = PROOF_LASTS_MS + 1;
        for (polled, tested, age_ms, expected) in [
            (true, true, 0, "dry run"),
            (true, true, late, "poll"),
            (false, true, 0, "poll"),
            (true, false, late, "dry run"),
            (false, false, 0, "poll"),
        ] {
            let (polled, tested) = (answer("poll", polled), answer("dry run", tested));
            let shown = choose(Ok(polled), Ok(tested), age_ms);
            assert!(shown.is_ok_and(|shown| shown.title == expected));
        }
    }

    #[test]
    fn dry_run_shows_its_age() {
        let tested = StopPreview {
            age_ms: 100,
            ..answer("dry run", true)
        };
        let shown = choose(Ok(answer("poll", true)), Ok(tested), 9_000);
        assert!(shown.is_ok_and(|shown| shown.age_ms == 9_100));
    }
}
