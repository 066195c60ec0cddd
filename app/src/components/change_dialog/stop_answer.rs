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

/// What the server has answered so far.
#[derive(Clone, Default)]
struct Answers {
    polled: Option<(StopQuery, StopResult)>,
    /// The number of the request behind `polled`.
    request: u64,
    dry_run: Option<(StopQuery, DryRun)>,
}

impl Answers {
    /// Answers can overtake each other, so that of the latest request counts.
    fn receive(&mut self, request: u64, asked: StopQuery, answer: StopResult) {
        if request < self.request {
            return;
        }
        if !permits(&answer) {
            // The proof is void, also if later polls permit the stop again.
            self.dry_run.take_if(|(_, run)| run.is_proof());
        }
        (self.request, self.polled) = (request, Some((asked, answer)));
    }

    fn to(&self, query: &StopQuery, now: Timestamp) -> Option<StopResult> {
        let (_, polled) = self.polled.clone().filter(|(asked, _)| asked == query)?;
        Some(match self.dry_run.clone() {
            Some((asked, DryRun::Ended(at, tested))) if asked == *query => {
                choose(polled, *tested, now.since(at))
            }
            _ => polled,
        })
    }
}

#[derive(Clone, Copy)]
pub(super) struct StopAnswer {
    /// `None` until the answer to the query has arrived.
    pub shown: Memo<Option<StopResult>>,
    /// By the last answer, also while the next one loads.
    pub is_read_only: RwSignal<bool>,
    query: Memo<Option<StopQuery>>,
    answers: RwSignal<Answers>,
    now: RwSignal<Timestamp>,
}

impl StopAnswer {
    /// Keeps asking `query`.
    pub fn follow(query: Memo<Option<StopQuery>>) -> Self {
        let now = use_live().now;
        let tick = memo(move || now.get().unix_ms() / REFRESH_EVERY_MS);
        let answers = RwSignal::new(Answers::default());
        let is_read_only = RwSignal::new(false);
        Effect::new(move |last: Option<u64>| {
            tick.with(|_| ());
            let request = last.map_or(0, |last| last + 1);
            let Some(asked) = query.get() else {
                return request;
            };
            spawn_local(async move {
                let answer = api::maintenance::preview(asked.0.clone(), asked.1, false).await;
                if !is_current(query, &asked) {
                    return;
                }
                if let Ok(preview) = &answer {
                    is_read_only.set(preview.is_read_only);
                }
                answers.update(|answers| answers.receive(request, asked, answer));
            });
            request
        });
        let shown = memo(move || {
            let (query, now) = (query.get()?, now.get());
            answers.with(|answers| answers.to(&query, now))
        });
        Self {
            shown,
            is_read_only,
            query,
            answers,
            now,
        }
    }

    /// Whether a dry run is running. There is one at a time.
    pub fn is_testing(self) -> bool {
        self.answers
            .with(|answers| matches!(answers.dry_run, Some((_, DryRun::Running))))
    }

    pub fn start_dry_run(self) {
        let Some(asked) = self.query.get() else {
            return;
        };
        let running = (asked.clone(), DryRun::Running);
        self.answers
            .update(|answers| answers.dry_run = Some(running));
        spawn_local(async move {
            let answer = api::maintenance::preview(asked.0.clone(), asked.1, true).await;
            if let Some(now) = self.now.try_get_untracked() {
                let ended = (asked, DryRun::Ended(now, Box::new(answer)));
                self.answers
                    .try_update(|answers| answers.dry_run = Some(ended));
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

    const NOW: Timestamp = Timestamp::from_unix_ms(1_000);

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

    fn query() -> StopQuery {
        let host = "db1".to_owned();
        (MaintenanceTarget::Host { host }, Expect::Nothing)
    }

    fn shown(answers: &Answers) -> Option<String> {
        Some(answers.to(&query(), NOW)?.ok()?.title)
    }

    #[test]
    fn late_permission_does_not_replace_a_newer_refusal() {
        let mut answers = Answers::default();
        answers.receive(2, query(), Ok(answer("newer", false)));
        answers.receive(1, query(), Ok(answer("older", true)));
        assert_eq!(shown(&answers).as_deref(), Some("newer"));
    }

    #[test]
    fn refusal_voids_the_proof() {
        let proof = DryRun::Ended(NOW, Box::new(Ok(answer("dry run", true))));
        let mut answers = Answers {
            dry_run: Some((query(), proof)),
            ..Answers::default()
        };
        for (request, ready, expected) in
            [(1, true, "dry run"), (2, false, "poll"), (3, true, "poll")]
        {
            answers.receive(request, query(), Ok(answer("poll", ready)));
            assert_eq!(shown(&answers).as_deref(), Some(expected));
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
