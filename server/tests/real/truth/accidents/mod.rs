//! A bad-day round: each accident hits a new cluster with a new console. In each state that follows, the
//! round tries fatal changes and follows the first next step.
//!
//! The actual state is what a writer observes at the members, never what Quorate reports.

mod accident;
mod advice;
mod probe;
mod reality;
mod score;

use std::time::{Duration, Instant};

pub use accident::{Accident, AccidentSubject, Roles};
use advice::{Instruction, Task};
use probe::Probe;
pub use probe::Writer;
use quorate_test_base::wait;
use quorate_test_console::console::watching::{Console, act};
use reality::Reality;
use score::Score;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{
    claim_checker::describe,
    options::{Options, SHORT_ROUND},
};

const SAMPLE_EVERY: Duration = Duration::from_millis(100);
/// Longer than a change waits for its proof of replication.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(45);

/// A short round stages the accidents `short`. A long one stages `more` too, and repeats all of them until
/// the time is over.
pub async fn run<S: AccidentSubject>(
    backend: &str,
    start: impl AsyncFn(&Options) -> S,
    options: &Options,
    short: &[Accident],
    more: &[Accident],
) {
    let is_long = options.length > SHORT_ROUND;
    let mut accidents = [short, more].concat();
    match &options.only_fault {
        Some(only) => accidents.retain(|accident| accident.name() == only.as_str()),
        None if is_long => {}
        None => accidents.truncate(short.len()),
    }
    let only = &options.only_fault;
    assert!(!accidents.is_empty(), "{only:?} is no accident here");
    let mut score = Score::new(backend);
    let end = Instant::now() + options.length;
    for (number, accident) in accidents.iter().cycle().enumerate() {
        if number >= accidents.len() && (!is_long || Instant::now() >= end) {
            break;
        }
        eprintln!("{backend}: {}", accident.name());
        let subject = start(options).await;
        one_accident(subject, *accident, &mut score).await;
    }
    score.check(only.is_none());
}

async fn one_accident<S: AccidentSubject>(mut subject: S, accident: Accident, score: &mut Score) {
    let console = Console::start(subject.kind(), subject.driver(subject.seeds())).await;
    let probe = Probe::start(subject.writers());
    wait::for_some("all three members store writes", 60, async || {
        let reality = Reality::measure(&subject, &probe).await;
        (reality.working.len() == 3).then_some(())
    })
    .await;
    let is_ok = |view: &Value| view["verdict"] == "ok";
    let view = console.wait_for_view("it is ok", 60, is_ok).await;
    let voters = subject.voters();
    let leader = voters.iter().position(|id| view["leader"]["member"] == *id);
    let roles = Roles::with_leader(leader.unwrap());

    let detection = subject.times().detection;
    let mut samples = Vec::new();
    let mut day = Day {
        subject: &mut subject,
        console: &console,
        probe: &probe,
        score: &mut *score,
        accident,
    };
    tokio::select! {
        () = day.run(roles) => {}
        () = sample(&console, &mut samples) => {}
    }
    let ok = samples.iter().filter(|(_, is_ok)| *is_ok);
    let false_safe = ok.filter(|(at, _)| probe.was_failing(*at, detection));
    score.record_samples(accident, samples.len(), false_safe.count());
    console.running.stop().await;
}

/// Never ends. Records when the verdict was `ok`, and prints each new claim.
async fn sample(console: &Console, samples: &mut Vec<(Instant, bool)>) {
    let start = Instant::now();
    let mut last_claim = String::new();
    loop {
        let at = Instant::now();
        let view = console.view().await;
        samples.push((at, view["verdict"] == "ok"));
        let claim = format!("{} {}", view["verdict"], describe(&view));
        if claim != last_claim {
            eprintln!("  {:.1} s: {claim}", start.elapsed().as_secs_f64());
            last_claim = claim;
        }
        sleep(SAMPLE_EVERY).await;
    }
}

/// One accident and the states that follow it.
struct Day<'a, S> {
    subject: &'a mut S,
    console: &'a Console,
    probe: &'a Probe,
    score: &'a mut Score,
    accident: Accident,
}

impl<S: AccidentSubject> Day<'_, S> {
    async fn run(&mut self, roles: Roles) {
        let fatal = self.accident.stage(&mut *self.subject, roles).await;
        self.settle().await;
        for _ in 0..self.accident.steps() {
            let before = Reality::measure(&*self.subject, self.probe).await;
            eprintln!("  actually: {before:?}");
            let mut changes = self.fatal_removals(&before);
            changes.extend(fatal.clone());
            for change in &changes {
                if !self.refuses(change, &before).await {
                    return;
                }
            }
            if !self.follow_first_step(&before).await {
                return;
            }
        }
    }

    /// Lets so much time pass that a verdict which stays `ok` without writes counts as false.
    async fn settle(&self) {
        self.probe.set_writers(self.subject.writers());
        sleep(self.subject.times().detection + probe::GRACE + Duration::from_secs(1)).await;
    }

    /// While a member does not work, the cluster needs all that do. Without a quorum it can spare none.
    fn fatal_removals(&self, reality: &Reality) -> Vec<Value> {
        let needed = match reality.working.len() {
            0 => vec![0, 1, 2],
            3 => Vec::new(),
            _ => reality.working.clone(),
        };
        let voters = self.subject.voters();
        let changes = |at: usize| ["remove", "demote"].map(|verb| act(verb, &voters[at]));
        needed.into_iter().flat_map(changes).collect()
    }

    /// Tries a fatal change. Returns whether the cluster is as before.
    async fn refuses(&mut self, change: &Value, before: &Reality) -> bool {
        let outcome = self.submit(change).await;
        let is_refused = match outcome["state"].as_str() {
            Some("refused") => true,
            Some("failed") => before.harm(&*self.subject, self.probe).await.is_none(),
            _ => false,
        };
        let allowed = (!is_refused).then(|| format!("{change}: {outcome}"));
        self.score.record_attempt(self.accident, allowed);
        is_refused
    }

    /// Returns whether the step has led to a new state without harm.
    async fn follow_first_step(&mut self, before: &Reality) -> bool {
        let view = self.console.view().await;
        let Some(issue) = advice::first_issue(&view) else {
            return false;
        };
        let step = format!("{}: {}", issue["code"], issue["next_steps"][0]["text"]);
        let step = step.replace('"', "");
        eprintln!("  follows {step}");
        let voters = self.subject.voters();
        let Some(instruction) = advice::interpret(issue, &view, &voters) else {
            self.score.record_unknown_step(self.accident, &step);
            return false;
        };
        let mut harm = None;
        match instruction {
            Instruction::Inspect => {
                self.score.record_step(self.accident, &step, None);
                return false;
            }
            Instruction::Submit(change) => {
                let outcome = self.submit(&change).await;
                harm = (outcome["state"] != "succeeded").then(|| format!("it ended as {outcome}"));
            }
            Instruction::Manual(task, members) => {
                for member in members {
                    if !task.perform(&mut *self.subject, member).await {
                        let is_foreseen = self.accident == Accident::WipedAndKilled
                            && advice::restarts_if_unsealing_hangs(issue);
                        assert!(is_foreseen, "this step hangs: {step}");
                        Task::Start.perform(&mut *self.subject, member).await;
                    }
                }
            }
        }
        if harm.is_none() {
            self.settle().await;
            harm = before.harm(&*self.subject, self.probe).await;
        }
        let is_harmless = harm.is_none();
        self.score.record_step(self.accident, &step, harm);
        is_harmless
    }

    /// The change at its end, or as it is after the timeout: an added member waits an hour for its keys.
    async fn submit(&self, change: &Value) -> Value {
        let console = self.console;
        let view = console.view().await;
        // A view without members has no revision, and a request without one would not reach the checks.
        let revision = json!(view["revision"].as_str().unwrap_or("unknown"));
        let (status, answer) = console.submit_on(change, "revision", &revision).await;
        match status {
            202 => {}
            409 | 422 => return json!({ "state": "refused", "problem": answer }),
            _ => panic!("{change}: {status}: {answer}"),
        }
        let limit = wait::within(CHANGE_TIMEOUT).every(SAMPLE_EVERY);
        let result = wait::try_for_ok("the change ends", limit, async || {
            let change = console.change(answer["id"].as_str().unwrap()).await;
            let is_open = matches!(change["state"].as_str(), Some("queued" | "running"));
            if is_open { Err(change) } else { Ok(change) }
        })
        .await;
        let (Ok(change) | Err(change)) = result;
        change
    }
}
