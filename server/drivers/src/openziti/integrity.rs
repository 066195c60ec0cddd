//! Checks the integrity of the leader's data model, and reads the result of the last check.
//!
//! A controller only confirms that a check has begun; the result is at another path. Only one check
//! runs at a time. Each controller checks its own copy of the model, and Quorate uses only the
//! leader's.

use std::time::{Duration, Instant};

use quorate_driver_api::{Applied, Exchange, Receipt};
use quorate_model::{Answer, Note};
use serde_json::json;
use url::Url;

use super::{
    Openziti,
    answers::{DataEnvelope, Integrity},
    change::{Request, interpret_reply, leader_unreadable},
    probe::{ControllerError, checked, fabric},
};
use crate::common::{outcome::refused, wire_text::one_line};

/// How long the result of an integrity check is cached.
const INTEGRITY_TTL: Duration = Duration::from_secs(30);
/// How long to wait for a check to finish.
const CHECK_TIMEOUT: Duration = Duration::from_secs(540);
/// How often to ask for the result.
const POLL_EVERY: Duration = Duration::from_millis(500);
/// Give up if the leader has not reported the check for this long.
const NO_REPORT_LIMIT: Duration = Duration::from_secs(20);
/// A controller keeps the result only in memory, so a restart loses it.
const RESULT_LOST: &str = "the leader does not know this check; it may have been restarted";

impl Openziti {
    /// Starts a check and waits until it ends. Problems are reported but not repaired.
    pub(super) async fn check_integrity(&self, leader: &Url) -> Result<Applied, Applied> {
        let before = self.integrity(leader).await;
        let before = before.map_err(|why| leader_unreadable(leader, &why))?;
        let request = Request {
            path: "database/check-data-integrity",
            body: None,
        };
        let (exchange, reply) = self.send(leader, &request).await?;
        if reply.status == 429 {
            let text = "An integrity check is already running on this controller.";
            return Err(refused(exchange, "too-soon", text));
        }
        if let Some(applied) = interpret_reply(&exchange, &reply) {
            return Err(applied);
        }
        let found = self.wait_for_result(leader, &before).await;
        self.cluster.state().memory.integrity_at = None;
        Ok(to_applied(exchange, found))
    }

    /// The result of the check that began after `before`, or why it is unknown.
    async fn wait_for_result(&self, leader: &Url, before: &Integrity) -> Result<Integrity, String> {
        let began = Instant::now();
        let mut last_report = Instant::now();
        loop {
            let no_report = match self.integrity(leader).await {
                Ok(found) if found.is_over(before) => return Ok(found),
                Ok(found) if found.in_progress => None,
                Ok(_) => Some(RESULT_LOST.to_owned()),
                Err(why) => Some(error_text(&why)),
            };
            match no_report {
                Some(why) if last_report.elapsed() > NO_REPORT_LIMIT => return Err(why),
                Some(_) => {}
                None => last_report = Instant::now(),
            }
            if began.elapsed() > CHECK_TIMEOUT {
                return Err(format!(
                    "it has been running for more than {} s",
                    CHECK_TIMEOUT.as_secs()
                ));
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    async fn integrity(&self, leader: &Url) -> Result<Integrity, ControllerError> {
        let endpoint = fabric(leader, "database/data-integrity-results");
        let call = || self.controllers.client.get(&endpoint);
        let wait = self.cluster.status_timeout * 2;
        let reply = self.controllers.read(leader, wait, call).await?;
        checked(&reply).map(|reported: DataEnvelope<Integrity>| reported.data)
    }

    /// Reads the result of the leader's last integrity check, which OpenZiti reports nowhere else.
    pub(super) async fn refresh_integrity(&self, url: &Url, wait: Duration) {
        let last = self.cluster.state().memory.integrity_at;
        if last.is_some_and(|at| at.elapsed() <= INTEGRITY_TTL) {
            return;
        }
        let endpoint = fabric(url, "database/data-integrity-results");
        let call = || self.controllers.client.get(&endpoint);
        let Ok(reply) = self.controllers.read(url, wait, call).await else {
            return;
        };
        let reported: Result<DataEnvelope<Integrity>, _> = checked(&reply);
        let mut state = self.cluster.state();
        let memory = &mut state.memory;
        memory.integrity_error = match reported {
            Ok(reported) => {
                memory.integrity = reported.data.issue();
                None
            }
            // Problems that were found before are not fixed by this.
            Err(why) => why.note(None, "the result of the last integrity check"),
        };
        // An error is read again at the next poll, so that its issue ends with it.
        let has_error = matches!(memory.integrity_error, Some(Note::BackendError { .. }));
        memory.integrity_at = (!has_error).then(Instant::now);
    }
}

/// The reason as the end of a sentence.
fn error_text(why: &ControllerError) -> String {
    match why.answer() {
        Answer::Silent(text) | Answer::InvalidResponse(text) | Answer::Denied(text) => text,
        _ => "the leader does not respond".to_owned(),
    }
}

fn to_applied(mut exchange: Exchange, found: Result<Integrity, String>) -> Applied {
    if let Some(error) = found.as_ref().ok().and_then(Integrity::broke_off) {
        let text = format!("The integrity check started but failed: {error}.");
        return refused(exchange, "check-failed", text);
    }
    match found {
        Ok(found) => {
            exchange.received["found"] = json!(found.open());
            Applied::Accepted(Receipt {
                exchange,
                note: Some(
                    found
                        .issue()
                        .unwrap_or_else(|| "The integrity check found no problems.".to_owned()),
                ),
                ..Receipt::default()
            })
        }
        Err(why) => Applied::Unknown {
            exchange,
            text: format!("The integrity check has started, but its result is unknown: {why}."),
        },
    }
}

impl Integrity {
    /// Whether this is the result of a completed check that began after `before`. A restarted
    /// controller has no result.
    fn is_over(&self, before: &Self) -> bool {
        let another = self.start_time.is_some() && self.start_time != before.start_time;
        !self.in_progress && another
    }

    /// Why the check ended early.
    fn broke_off(&self) -> Option<&str> {
        self.error.as_deref().filter(|error| !error.is_empty())
    }

    /// The number of problems that are not fixed.
    fn open(&self) -> usize {
        let results = self.results.as_deref().unwrap_or_default();
        results.iter().filter(|result| !result.fixed).count()
    }

    /// A description of what the check found, if there is anything.
    fn issue(&self) -> Option<String> {
        let results = self.results.as_deref().unwrap_or_default();
        let open = self.open();
        if let Some(error) = self.broke_off() {
            return Some(format!("The last integrity check failed: {error}."));
        }
        let first = results.iter().find(|result| !result.fixed)?;
        let found = match (open, self.too_many_errors) {
            (1, false) => "1 problem".to_owned(),
            (_, false) => format!("{open} problems, the first"),
            (_, true) => format!("{open} or more problems, the first"),
        };
        let description = one_line(&first.description, 160);
        Some(format!(
            "The last integrity check found {found}: {description}."
        ))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::panic)]

    use super::*;

    fn result(begun: Option<&str>, more: &serde_json::Value) -> Integrity {
        let mut all =
            json!({ "inProgress": false, "startTime": begun, "error": "", "results": [] });
        let fields = all.as_object_mut().unwrap();
        fields.extend(more.as_object().unwrap().clone());
        serde_json::from_value(all).unwrap()
    }

    #[test]
    fn integrity_check_ends_with_a_new_result() {
        let none = result(None, &json!({}));
        let plain = json!({});
        let first = result(Some("10:01"), &plain);
        let second = result(Some("10:02"), &plain);
        let running = result(Some("10:02"), &json!({ "inProgress": true }));
        assert!(first.is_over(&none) && second.is_over(&first));
        assert!(!first.is_over(&first) && !running.is_over(&first));
        // The controller was restarted during the check, so its result is unknown.
        assert!(!none.is_over(&first) && !none.is_over(&none));
    }

    #[test]
    fn reports_aborted_integrity_check_as_refused() {
        let broke = result(Some("10:01"), &json!({ "error": "no space left" }));
        let Applied::Refused { code, text, .. } = to_applied(Exchange::default(), Ok(broke)) else {
            panic!("it is reported as done")
        };
        assert_eq!(code, "check-failed");
        assert!(text.contains("no space left"), "{text}");
        let flaw = json!({ "results": [{ "description": "no such link", "fixed": false }] });
        let exchange = Exchange {
            received: json!({ "status": 202 }),
            ..Exchange::default()
        };
        let found = to_applied(exchange, Ok(result(Some("10:01"), &flaw)));
        let Applied::Accepted(receipt) = found else {
            panic!("{found:?}")
        };
        let note = receipt.note.unwrap();
        assert!(note.contains("found 1 problem: no such link"), "{note}");
    }
}
