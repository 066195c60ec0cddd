//! The state that a decision was based on, and its fingerprint.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use quorate_model::{
    Action, Check, ClusterView, Level, MemberId, ReasonCode, Revision, Term, Verdict,
};
use serde::{Deserialize, Serialize};

use crate::text;

/// The prefix of every fingerprint in this format.
const FINGERPRINT: &str = "q1.";

/// The state that an operator's decision was based on. It travels as an opaque `fingerprint`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviewBasis {
    /// The previewed change. A fingerprint without one permits no change.
    pub action: Option<Action>,
    pub revision: Revision,
    pub leader: Option<MemberId>,
    pub term: Option<Term>,
    pub verdict: Verdict,
    /// Warnings and refusals in the preview.
    pub reasons: Vec<ReasonCode>,
}

impl PreviewBasis {
    #[must_use]
    pub fn of(view: &ClusterView, checks: &[Check]) -> Self {
        let mut reasons: Vec<ReasonCode> = checks
            .iter()
            // A trend comes and goes by itself, so it must not invalidate a preview.
            .filter(|check| check.level > Level::Allow && check.code != ReasonCode::LagGrowing)
            .map(|check| check.code)
            .collect();
        reasons.sort();
        reasons.dedup();
        Self {
            action: None,
            revision: view
                .revision
                .clone()
                .unwrap_or_else(|| Revision(String::new())),
            leader: view.leader.member.clone(),
            term: view.leader.term,
            verdict: view.verdict,
            reasons,
        }
    }

    /// Binds the state to one change: only the previewed change may run on it.
    #[must_use]
    pub fn on(self, action: &Action) -> Self {
        Self {
            action: Some(action.clone()),
            ..self
        }
    }

    /// Text form: `q1.` and URL-safe characters only.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        let json = serde_json::to_vec(self).unwrap_or_default();
        format!("{FINGERPRINT}{}", URL_SAFE_NO_PAD.encode(json))
    }

    /// `None` if `fingerprint` was not made by [`PreviewBasis::fingerprint`].
    #[must_use]
    pub fn parse(fingerprint: &str) -> Option<Self> {
        let json = URL_SAFE_NO_PAD
            .decode(fingerprint.strip_prefix(FINGERPRINT)?)
            .ok()?;
        serde_json::from_slice(&json).ok()
    }

    /// The relevant differences, one sentence each; empty if there are none.
    #[must_use]
    pub fn moved(&self, now: &Self) -> Vec<String> {
        let mut moved = Vec::new();
        if self.revision != now.revision {
            moved.push(text::moved_membership(
                self.revision.as_str(),
                now.revision.as_str(),
            ));
        }
        if self.leader != now.leader {
            let word = |leader: &Option<MemberId>| leader.as_ref().map(ToString::to_string);
            let (was, is) = (word(&self.leader), word(&now.leader));
            moved.push(text::moved_leader(was.as_deref(), is.as_deref()));
        }
        if now.verdict > self.verdict {
            moved.push(text::moved_verdict(self.verdict, now.verdict));
        }
        let new: Vec<ReasonCode> = now
            .reasons
            .iter()
            .filter(|code| !self.reasons.contains(code))
            .copied()
            .collect();
        if !new.is_empty() {
            moved.push(text::moved_reasons(&new));
        }
        moved
    }
}
