//! `[clusters.policy]`: the shape that a cluster should have.

use quorate_model::{Policy, PolicyMode};
use serde::Deserialize;

use super::{DAY_MS, Problems, TimeSpan};

const MODES: &str =
    "\"propose\" (a person starts each plan) or \"automatic\" (Quorate starts each plan)";
const VOTERS: [u32; 4] = [3, 5, 7, 9];
const LONGEST_MS: u64 = 365 * DAY_MS;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PolicySection {
    mode: Option<String>,
    voters: Option<u64>,
    spread: Option<bool>,
    replace_after: Option<TimeSpan>,
    pause_after_repair: Option<TimeSpan>,
    remove_after: Option<TimeSpan>,
    join_discovered: Option<bool>,
    leader_zones: Option<Vec<String>>,
    unload_voters: Option<bool>,
}

impl PolicySection {
    /// `path` is the key of the cluster.
    pub fn policy(self, path: &str, problems: &mut Problems) -> Policy {
        let key = |name: &str| format!("{path}.policy.{name}");
        let defaults = Policy::new(mode(self.mode.as_deref(), &key("mode"), problems));
        let ms = |span: TimeSpan| span.ms;
        let policy = Policy {
            mode: defaults.mode,
            voters: self
                .voters
                .and_then(|count| voters(count, &key("voters"), problems)),
            spread: self.spread.unwrap_or(defaults.spread),
            replace_after_ms: self.replace_after.map_or(defaults.replace_after_ms, ms),
            pause_after_repair_ms: self
                .pause_after_repair
                .map_or(defaults.pause_after_repair_ms, ms),
            remove_after_ms: self.remove_after.map(ms),
            join_discovered: self.join_discovered.unwrap_or(defaults.join_discovered),
            leader_zones: self.leader_zones.unwrap_or(defaults.leader_zones),
            unload_voters: self.unload_voters.unwrap_or(defaults.unload_voters),
        };
        check_times(&policy, path, problems);
        if policy.leader_zones.iter().any(|it| it.trim().is_empty()) {
            problems.add(
                key("leader_zones"),
                "expected names of zones, found an empty one",
            );
        }
        policy
    }
}

fn mode(found: Option<&str>, key: &str, problems: &mut Problems) -> PolicyMode {
    match found {
        Some("automatic") => return PolicyMode::Automatic,
        Some("propose") => {}
        Some(other) => problems.add(key, format!("expected {MODES}; found \"{other}\"")),
        None => problems.add(key, format!("missing; set it to {MODES}")),
    }
    PolicyMode::Propose
}

fn voters(found: u64, key: &str, problems: &mut Problems) -> Option<u32> {
    let voters = VOTERS.into_iter().find(|it| u64::from(*it) == found);
    if voters.is_none() {
        problems.add(key, format!("expected 3, 5, 7 or 9, found {found}"));
    }
    voters
}

fn check_times(policy: &Policy, path: &str, problems: &mut Problems) {
    let key = |name: &str| format!("{path}.policy.{name}");
    let [replace_after, pause] =
        [policy.replace_after_ms, policy.pause_after_repair_ms].map(|ms| TimeSpan { ms });
    problems.check_span(key("replace_after"), replace_after, 1_000..=LONGEST_MS);
    problems.check_span(key("pause_after_repair"), pause, 0..=LONGEST_MS);
    let Some(remove_after) = policy.remove_after_ms.map(|ms| TimeSpan { ms }) else {
        return;
    };
    if remove_after.ms < replace_after.ms {
        let problem =
            format!("expected at least replace_after ({replace_after}), found {remove_after}");
        problems.add(key("remove_after"), problem);
    } else {
        problems.check_span(key("remove_after"), remove_after, 1_000..=LONGEST_MS);
    }
}
