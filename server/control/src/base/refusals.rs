//! Audit entries of refused requests and failed sign-ins: one entry each within a quota per minute,
//! and one summary for the rest. Otherwise repeated refusals could fill the disk.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_audit_log::{Draft, nobody};
use quorate_limits::REFUSALS;
use quorate_model::{
    AuthMethod, Source,
    audit::{AuditAction, EntryKind, Outcome},
};
use serde_json::json;

use crate::{Core, Result};

const MINUTE: Duration = Duration::from_secs(60);
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The refusals of the current minute.
#[derive(Default)]
pub(crate) struct Refusals(Mutex<Minute>);

#[derive(Default)]
struct Minute {
    began: Option<Instant>,
    bytes: u64,
    bytes_by_holder: HashMap<String, u64>,
    /// Refusals without an entry of their own: one summary per user, and one for all anonymous
    /// callers.
    summaries: BTreeMap<String, RefusalSummary>,
}

struct RefusalSummary {
    draft: Draft,
    actions: BTreeMap<String, u64>,
}

impl Refusals {
    /// Whether this refusal gets an entry of its own. Otherwise the summary counts it.
    fn admit(&self, draft: &Draft, now: Instant) -> bool {
        let bytes = draft.stored_bytes();
        let is_anonymous = draft.actor.means == AuthMethod::Nobody;
        let holder = if is_anonymous {
            network(draft.source.address())
        } else {
            draft.actor.key()
        };
        let share = REFUSALS.share.map_or(REFUSALS.most, |share| share.most);
        let mut minute = self.0.lock();
        minute.began.get_or_insert(now);
        let used = minute.bytes_by_holder.get(&holder).copied().unwrap_or(0);
        if minute.bytes + bytes <= REFUSALS.most && used + bytes <= share {
            minute.bytes += bytes;
            minute.bytes_by_holder.insert(holder, used + bytes);
            return true;
        }
        REFUSALS.count_reached();
        // Anonymous callers can use any number of addresses.
        let holder = if is_anonymous { String::new() } else { holder };
        let summary = minute
            .summaries
            .entry(holder)
            .or_insert_with(|| RefusalSummary {
                draft: summary_draft(draft, is_anonymous),
                actions: BTreeMap::new(),
            });
        *summary
            .actions
            .entry(draft.action.as_str().to_owned())
            .or_default() += 1;
        false
    }

    /// The summaries of the last minute, once it has ended.
    fn due_summaries(&self, now: Instant) -> Vec<Draft> {
        let began = self.0.lock().began;
        if began.is_some_and(|began| now.saturating_duration_since(began) >= MINUTE) {
            self.end_minute()
        } else {
            Vec::new()
        }
    }

    /// Ends the current minute, and returns its summaries.
    fn end_minute(&self) -> Vec<Draft> {
        let ended = std::mem::take(&mut *self.0.lock());
        ended
            .summaries
            .into_values()
            .map(RefusalSummary::entry)
            .collect()
    }
}

impl RefusalSummary {
    fn entry(self) -> Draft {
        let count: u64 = self.actions.values().sum();
        let actions: Vec<String> = self
            .actions
            .iter()
            .map(|(action, count)| format!("{action} {count}"))
            .collect();
        let mut draft = self.draft;
        draft.text = format!(
            "{count} more rejected requests within a minute: {}.",
            actions.join(", ")
        );
        draft.seen = json!({ "refused": self.actions });
        draft
    }
}

fn summary_draft(first: &Draft, is_anonymous: bool) -> Draft {
    let (actor, source) = if is_anonymous {
        (nobody("not signed in"), Source::default())
    } else {
        (first.actor.clone(), first.source.clone())
    };
    let mut draft = Draft::new(
        EntryKind::Refusal,
        AuditAction::RefusalsSummarized,
        actor,
        source,
        "",
    );
    draft.outcome = Some(Outcome::Refused);
    draft
}

impl Core {
    /// Records a refusal or a failure, if possible. The caller is refused either way.
    pub(crate) async fn refused(&self, draft: Draft) {
        if let Err(error) = self.refusal_recorded(draft).await {
            tracing::error!(%error, "cannot record a refusal");
        }
    }

    /// Like [`Core::refused`]; `Ok` also if only this minute's summary counts it.
    pub(crate) async fn refusal_recorded(&self, draft: Draft) -> Result<()> {
        if draft.is_refusal() && !self.refusals.admit(&draft, Instant::now()) {
            metrics::counter!("quorate_audit_suppressed_total").increment(1);
            return Ok(());
        }
        self.log.append(draft).await?;
        Ok(())
    }

    /// Writes all summaries. Call it before Quorate stops.
    pub(crate) async fn summarize_refusals(&self) {
        self.record_summaries(self.refusals.end_minute()).await;
    }

    async fn record_summaries(&self, summaries: Vec<Draft>) {
        for draft in summaries {
            if let Err(error) = self.log.append(draft).await {
                tracing::error!(%error, "cannot record the summary of refused requests");
            }
        }
    }
}

/// Runs until Quorate stops.
pub(crate) async fn summarize(core: Arc<Core>) {
    while core.wait_unless_stopping(CHECK_EVERY).await {
        core.record_summaries(core.refusals.due_summaries(Instant::now()))
            .await;
    }
}

/// The owner of one IPv6 address has its whole /64 network.
pub(crate) fn network(peer: &str) -> String {
    match peer.parse::<std::net::Ipv6Addr>() {
        Ok(address) => format!("{:x}/64", u128::from(address) >> 64),
        Err(_) => peer.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::Actor;

    use super::*;

    fn refusal(by: Option<&str>, address: &str, action: AuditAction) -> Draft {
        let source = Source {
            peer: Some(address.to_owned()),
            ..Source::default()
        };
        let actor = match by {
            None => nobody("not signed in"),
            Some(id) => Actor {
                issuer: "local".to_owned(),
                subject: id.to_owned(),
                name: id.to_owned(),
                means: AuthMethod::Password,
            },
        };
        let mut draft = Draft::new(EntryKind::Refusal, action, actor, source, "Refused.");
        draft.outcome = Some(Outcome::Refused);
        draft
    }

    #[test]
    fn one_user_gets_a_share_and_one_summary() {
        let refusals = Refusals::default();
        let now = Instant::now();
        let admitted = (0..1_000)
            .filter(|number| {
                let action = if number % 2 == 0 {
                    AuditAction::Promote
                } else {
                    AuditAction::Remove
                };
                refusals.admit(&refusal(Some("viewer-1"), "10.0.0.1", action), now)
            })
            .count();
        assert!((20..150).contains(&admitted), "{admitted}");
        assert!(refusals.admit(
            &refusal(Some("viewer-2"), "10.0.0.1", AuditAction::Promote),
            now
        ));
        assert!(refusals.due_summaries(now).is_empty());
        let summaries = refusals.due_summaries(now + MINUTE);
        assert_eq!(summaries.len(), 1);
        let summary = &summaries[0];
        assert_eq!(summary.actor.subject, "viewer-1");
        let left_out = format!("{} more rejected requests", 1_000 - admitted);
        assert!(summary.text.starts_with(&left_out), "{}", summary.text);
        assert!(refusals.admit(
            &refusal(Some("viewer-1"), "10.0.0.1", AuditAction::Promote),
            now + MINUTE
        ));
    }

    #[test]
    fn anonymous_callers_share_quota_and_summary() {
        let refusals = Refusals::default();
        let now = Instant::now();
        let mut bytes = 0;
        for number in 0..5_000 {
            let address = format!("10.1.{}.{}", number / 250, number % 250);
            let draft = refusal(None, &address, AuditAction::SignIn);
            if refusals.admit(&draft, now) {
                bytes += draft.stored_bytes();
            }
        }
        assert!(bytes <= REFUSALS.most && bytes > REFUSALS.most / 2);
        assert_eq!(refusals.end_minute().len(), 1);
    }
}
