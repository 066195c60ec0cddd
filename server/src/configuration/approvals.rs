//! `[[approvals]]`: which changes need approval by other people. Rules that can never match are
//! rejected, because someone would rely on their protection.

use quorate_control::ApprovalPolicy;
use quorate_domain::approval::Rule;
use quorate_model::Verb;
use serde::Deserialize;

use super::{
    Cluster, DAY_MS, Problems, TimeSpan,
    selector::{self, WithoutKeys},
};

const MAX_APPROVALS: u64 = 10;

#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ApprovalSection {
    actions: Vec<String>,
    approvals: u64,
    clusters: Option<Vec<String>>,
    tags: Vec<String>,
    expires_after: TimeSpan,
    execute_within: TimeSpan,
}

impl Default for ApprovalSection {
    fn default() -> Self {
        Self {
            actions: Vec::new(),
            approvals: 1,
            clusters: None,
            tags: Vec::new(),
            expires_after: TimeSpan { ms: 3_600_000 },
            execute_within: TimeSpan { ms: 300_000 },
        }
    }
}

pub fn read(
    sections: Vec<ApprovalSection>,
    clusters: &[Cluster],
    problems: &mut Problems,
) -> ApprovalPolicy {
    let sections = sections.into_iter().enumerate();
    let rules = sections
        .map(|(index, section)| section.rule(&format!("approvals[{index}]"), clusters, problems));
    ApprovalPolicy {
        rules: rules.collect(),
    }
}

impl ApprovalSection {
    fn rule(self, path: &str, clusters: &[Cluster], problems: &mut Problems) -> Rule {
        let key = |name: &str| format!("{path}.{name}");
        problems.check_range(key("approvals"), self.approvals, 1..=MAX_APPROVALS);
        problems.check_span(
            key("expires_after"),
            self.expires_after,
            1_000..=30 * DAY_MS,
        );
        problems.check_span(key("execute_within"), self.execute_within, 1_000..=DAY_MS);
        let actions = self.verbs(path, problems);
        let keys = (self.clusters, self.tags);
        let selector = selector::read(path, keys, WithoutKeys::AllClusters, clusters, problems);
        Rule {
            actions,
            selector,
            approvals: u32::try_from(self.approvals).unwrap_or(u32::MAX),
            expires_after_ms: self.expires_after.ms,
            execute_within_ms: self.execute_within.ms,
        }
    }

    fn verbs(&self, path: &str, problems: &mut Problems) -> Vec<Verb> {
        let key = format!("{path}.actions");
        if self.actions.is_empty() {
            problems.add(&key, "missing; use \"*\" for all actions");
        }
        let mut verbs = Vec::new();
        for name in &self.actions {
            match Verb::ALL.into_iter().find(|verb| verb.as_str() == name) {
                Some(verb) => verbs.push(verb),
                None if name == "*" => verbs.extend(Verb::ALL),
                None => {
                    let known = Verb::ALL.map(Verb::as_str).join(", ");
                    problems.add(&key, format!("expected \"*\" or {known}"));
                }
            }
        }
        verbs.sort();
        verbs.dedup();
        verbs
    }
}
