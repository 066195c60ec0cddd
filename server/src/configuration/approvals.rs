//! `[[approvals]]`: which changes need approval by other people. Rules that can never match are
//! rejected, because someone would rely on their protection.

use quorate_clock::TimeSpan;
use quorate_control::ApprovalPolicy;
use quorate_domain::approval::Rule;
use quorate_model::{DAY_MS, Verb};
use serde::Deserialize;

use super::{ConfiguredCluster, KeyErrors, selector, selector::WithoutKeys};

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
    clusters: &[ConfiguredCluster],
    errors: &mut KeyErrors,
) -> ApprovalPolicy {
    let sections = sections.into_iter().enumerate();
    let rules = sections
        .map(|(index, section)| section.rule(&format!("approvals[{index}]"), clusters, errors));
    ApprovalPolicy {
        rules: rules.collect(),
    }
}

impl ApprovalSection {
    fn rule(self, path: &str, clusters: &[ConfiguredCluster], errors: &mut KeyErrors) -> Rule {
        let key = |name: &str| format!("{path}.{name}");
        errors.check_range(key("approvals"), self.approvals, 1..=MAX_APPROVALS);
        errors.check_span(
            key("expires_after"),
            self.expires_after,
            1_000..=30 * DAY_MS,
        );
        errors.check_span(key("execute_within"), self.execute_within, 1_000..=DAY_MS);
        let actions = self.verbs(path, errors);
        let selector = selector::read(
            path,
            self.clusters,
            self.tags,
            WithoutKeys::AllClusters,
            clusters,
            errors,
        );
        Rule {
            actions,
            selector,
            approvals: u32::try_from(self.approvals).unwrap_or(u32::MAX),
            expires_after_ms: self.expires_after.ms,
            execute_within_ms: self.execute_within.ms,
        }
    }

    fn verbs(&self, path: &str, errors: &mut KeyErrors) -> Vec<Verb> {
        let key = format!("{path}.actions");
        if self.actions.is_empty() {
            errors.add(&key, "missing; use \"*\" for all actions");
        }
        let mut verbs = Vec::new();
        for name in &self.actions {
            match Verb::ALL.into_iter().find(|verb| verb.as_str() == name) {
                Some(verb) => verbs.push(verb),
                None if name == "*" => verbs.extend(Verb::ALL),
                None => {
                    let known = Verb::ALL.map(Verb::as_str).join(", ");
                    errors.add(&key, format!("expected \"*\" or {known}"));
                }
            }
        }
        verbs.sort();
        verbs.dedup();
        verbs
    }
}
