//! The actual state, Quorate's claims, and their differences.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use super::subject::{Effect, Times};

/// Quorate counts a member within this time after the leader reports it as healthy again.
const REPORT_READ_WITHIN: Duration = Duration::from_secs(10);

/// A member's state, derived from its fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MemberState {
    /// `None` if there is no fault.
    effect: Option<Effect>,
    since: Instant,
}

/// The actual state at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActualState(BTreeMap<String, MemberState>);

impl ActualState {
    fn count(&self, holds: impl Fn(&MemberState) -> bool) -> i64 {
        i64::try_from(self.0.values().filter(|state| holds(state)).count()).unwrap()
    }

    fn majority(&self) -> i64 {
        i64::try_from(self.0.len() / 2 + 1).unwrap()
    }

    /// The largest number of further failures that the cluster may survive.
    fn max_failures(&self) -> i64 {
        self.count(|member| member.effect != Some(Effect::Absent)) - self.majority()
    }

    /// The number it certainly survives: members that returned long enough ago count.
    fn min_failures(&self, recovery: Duration) -> i64 {
        self.count(|member| member.effect.is_none() && member.since.elapsed() >= recovery)
            - self.majority()
    }

    fn changed(&self) -> Instant {
        self.0.values().map(|state| state.since).max().unwrap()
    }
}

#[derive(Debug, Default)]
struct Score {
    samples: u64,
    /// Samples after the cluster had enough time to recover. Only these can be false alarms.
    stable_samples: u64,
    false_safe: u64,
    false_alarm: u64,
    late: u64,
    fatal_tries: u64,
    fatal_allowed: u64,
    /// Time from each fault until Quorate reported it, by kind of fault.
    detections: BTreeMap<&'static str, Vec<Duration>>,
    /// The first issue at the end of each fault, by kind of fault.
    first_issues: BTreeMap<&'static str, BTreeMap<String, u64>>,
    examples: Vec<String>,
}

/// Shared by the tasks that inject faults and those that compare.
#[derive(Clone)]
pub struct ClaimChecker {
    inner: Arc<Mutex<(ActualState, Score)>>,
    times: Times,
}

impl ClaimChecker {
    pub fn new(voters: &[String], times: Times) -> Self {
        let long_ago = Instant::now().checked_sub(times.recovery).unwrap();
        let state = MemberState {
            effect: None,
            since: long_ago,
        };
        let actual_state = ActualState(voters.iter().map(|id| (id.clone(), state)).collect());
        Self {
            inner: Arc::new(Mutex::new((actual_state, Score::default()))),
            times,
        }
    }

    /// Records the current effect of a fault on a member.
    pub fn set(&self, member: &str, effect: Option<Effect>) {
        let state = MemberState {
            effect,
            since: Instant::now(),
        };
        let mut inner = self.inner.lock().unwrap();
        inner.0.0.insert(member.to_owned(), state);
    }

    /// Records that the leader still reports a member as unhealthy after its fault. An alarm is not false until
    /// [`REPORT_READ_WITHIN`] from now, even if the usual time for a recovery ends sooner.
    pub fn extend_recovery(&self, member: &str) {
        let end = Instant::now() + REPORT_READ_WITHIN;
        let start = end.checked_sub(self.times.recovery).unwrap();
        let mut inner = self.inner.lock().unwrap();
        let state = inner.0.0.get_mut(member).unwrap();
        state.since = state.since.max(start);
    }

    pub fn actual_state(&self) -> ActualState {
        self.inner.lock().unwrap().0.clone()
    }

    /// Compares one claim with the actual state, which must be the same before and after the request.
    pub fn compare(&self, actual_state: &ActualState, view: &Value) {
        let mut inner = self.inner.lock().unwrap();
        let score = &mut inner.1;
        score.samples += 1;
        let since = actual_state.changed().elapsed();
        let claim = view["quorum"]["tolerates"].as_i64();
        if claim.is_some_and(|claim| claim >= 0 && claim > actual_state.max_failures()) {
            if since > self.times.detection {
                score.false_safe += 1;
                score.example("false safe", actual_state, view);
            } else {
                score.late += 1;
            }
        }
        let min_failures = actual_state.min_failures(self.times.recovery);
        let is_stable = min_failures >= 0 && since > self.times.recovery;
        score.stable_samples += u64::from(is_stable);
        if is_stable && claim.is_none_or(|claim| claim < min_failures) {
            score.false_alarm += 1;
            score.example("false alarm", actual_state, view);
        }
    }

    pub fn detected(&self, what: &'static str, after: Duration) {
        let mut inner = self.inner.lock().unwrap();
        inner.1.detections.entry(what).or_default().push(after);
    }

    /// Records the first line that a person reads about a fault.
    pub fn record_first_issue(&self, fault: &'static str, view: &Value) {
        let code = view["issues"][0]["code"].as_str().unwrap_or("none");
        let mut inner = self.inner.lock().unwrap();
        let codes = inner.1.first_issues.entry(fault).or_default();
        *codes.entry(code.to_owned()).or_default() += 1;
    }

    /// Records an attempted change that would stop the cluster.
    pub fn record_attempt(&self, allowed: bool, what: &str) {
        let mut inner = self.inner.lock().unwrap();
        inner.1.fatal_tries += 1;
        if allowed {
            inner.1.fatal_allowed += 1;
            inner
                .1
                .examples
                .push(format!("fatal change allowed: {what}"));
        }
    }

    pub fn has_allowed_a_fatal_change(&self) -> bool {
        self.inner.lock().unwrap().1.fatal_allowed > 0
    }

    /// The figures of the round, as printed and stored.
    pub fn report(&self, backend: &str, setting: &str, seed: u64) -> Value {
        let mut inner = self.inner.lock().unwrap();
        let score = &mut inner.1;
        let detections: BTreeMap<&str, Value> = score
            .detections
            .iter_mut()
            .map(|(what, times)| (*what, percentiles(times)))
            .collect();
        json!({
            "backend": backend, "setting": setting, "seed": seed, "samples": score.samples,
            "stable_samples": score.stable_samples,
            "false_safe": score.false_safe, "false_alarm": score.false_alarm, "late": score.late,
            "fatal_tries": score.fatal_tries, "fatal_allowed": score.fatal_allowed,
            "detection": detections, "first_issues": score.first_issues, "examples": score.examples,
        })
    }
}

impl Score {
    fn example(&mut self, what: &str, actual_state: &ActualState, view: &Value) {
        if self.examples.len() < 20 {
            let effects: Vec<_> = actual_state
                .0
                .values()
                .map(|member| member.effect)
                .collect();
            let text = format!(
                "{what} {} ms after the last event, with {effects:?}: {}",
                actual_state.changed().elapsed().as_millis(),
                describe(view)
            );
            self.examples.push(text);
        }
    }
}

/// What Quorate claims about the cluster and each member.
pub fn describe(view: &Value) -> String {
    let members = view["members"].as_array().into_iter().flatten();
    let members: Vec<String> = members
        .map(|member| {
            format!(
                "{} {} {}",
                member["id"], member["state"], member["participation"]["reason"]
            )
        })
        .collect();
    let sentence = &view["sentence"];
    let leader = &view["leader"]["member"];
    format!("{sentence} leader {leader} [{}]", members.join(", ")).replace('"', "")
}

fn percentiles(times: &mut [Duration]) -> Value {
    times.sort();
    let at = |share: usize| {
        let place = (times.len() * share).div_ceil(100).saturating_sub(1);
        times.get(place).map(Duration::as_millis)
    };
    json!({ "count": times.len(), "p50_ms": at(50), "p95_ms": at(95) })
}
