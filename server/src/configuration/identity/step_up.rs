//! `[identity.step_up]`: which actions need a step-up proof, and by which methods.

use quorate_control::step_up::{LINK_WAIT_LONGEST, Method, StepUpRules};
use quorate_model::Verb;
use serde::Deserialize;

use super::{IdentitySection, Problems, TimeSpan};

/// An action in addition to the verbs: approving another person's change.
const APPROVE: &str = "approve";
/// Another one: downloading a snapshot.
const DOWNLOAD: &str = "download";
/// At least an hour: less would leave no time to notice anything.
const LINK_WAIT_SHORTEST: u64 = 60 * 60_000;

#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StepUpSection {
    actions: Vec<String>,
    methods: Vec<String>,
    tokens: bool,
    acr_values: Vec<String>,
    link_wait: Option<TimeSpan>,
}

impl Default for StepUpSection {
    fn default() -> Self {
        Self {
            actions: ["demote", "remove", "recover", APPROVE]
                .map(str::to_owned)
                .to_vec(),
            methods: Method::ALL.map(|it| it.as_str().to_owned()).to_vec(),
            tokens: false,
            acr_values: Vec::new(),
            link_wait: None,
        }
    }
}

impl IdentitySection {
    /// Without the table, no action needs a proof.
    pub fn step_up(&self, problems: &mut Problems) -> StepUpRules {
        let default = StepUpRules::default();
        let Some(section) = &self.step_up else {
            return default;
        };
        let is_proxied = matches!(self.mode.as_deref(), Some("trusted-header" | "jwt-header"));
        if !section.acr_values.is_empty() && is_proxied {
            let problem = "is only for the mode \"oidc\"";
            problems.add("identity.step_up.acr_values", problem);
        }
        StepUpRules {
            verbs: section.verbs(problems),
            approvals: section.actions.iter().any(|action| action == APPROVE),
            downloads: section.actions.iter().any(|action| action == DOWNLOAD),
            methods: section.methods(problems),
            tokens: section.tokens,
            acr_values: section.acr_values.clone(),
            link_wait: problems.duration(
                "identity.step_up.link_wait",
                section.link_wait,
                LINK_WAIT_SHORTEST..=LINK_WAIT_LONGEST,
                default.link_wait,
            ),
            site: None,
        }
    }
}

impl StepUpSection {
    fn verbs(&self, problems: &mut Problems) -> Vec<Verb> {
        let mut verbs = Vec::new();
        for action in self
            .actions
            .iter()
            .filter(|action| *action != APPROVE && *action != DOWNLOAD)
        {
            match Verb::ALL.into_iter().find(|verb| verb.as_str() == action) {
                Some(verb) => verbs.push(verb),
                None => {
                    let known = Verb::ALL.map(Verb::as_str).join(", ");
                    let problem =
                        format!("expected {known}, {DOWNLOAD} or {APPROVE}; found \"{action}\"");
                    problems.add("identity.step_up.actions", problem);
                }
            }
        }
        verbs
    }

    fn methods(&self, problems: &mut Problems) -> Vec<Method> {
        let key = "identity.step_up.methods";
        if self.methods.is_empty() {
            problems.add(key, "is empty; give at least one method");
        }
        let mut methods = Vec::new();
        for name in &self.methods {
            match Method::ALL.into_iter().find(|it| it.as_str() == name) {
                Some(method) => methods.push(method),
                None => problems.add(
                    key,
                    format!("expected passkey, password or sign-in; found \"{name}\""),
                ),
            }
        }
        methods
    }
}
