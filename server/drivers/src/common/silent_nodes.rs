//! Polls nodes that stay down less and less often.

use std::{
    collections::HashMap,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use quorate_model::{Answer, MemberId, ResponseStatus, Timestamp};
use url::Url;

use super::node::NodeResponse;

/// The longest pause between two polls of a silent node.
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
/// An address that was not polled for this long is removed.
const REMOVE_AFTER: Duration = Duration::from_secs(600);

/// Addresses that do not answer.
#[derive(Debug, Default)]
pub(crate) struct SilentNodes(Mutex<HashMap<Url, Silence>>);

#[derive(Clone, Debug)]
struct Silence {
    since: Instant,
    polled: Instant,
    /// The last response, with its time.
    answer: Answer,
    status: Option<ResponseStatus>,
    at: Timestamp,
}

impl Silence {
    /// The pause is an eighth of the silence: a restart is noticed soon, and a dead machine costs
    /// little.
    fn is_due(&self, now: Instant) -> bool {
        let silent = self.polled.saturating_duration_since(self.since);
        now.saturating_duration_since(self.polled) >= (silent / 8).min(LONGEST_PAUSE)
    }
}

impl SilentNodes {
    /// The last response of a node that is silent and not due yet.
    pub(crate) fn last_response<S: Default>(
        &self,
        url: &Url,
        expected: Option<&MemberId>,
        now: Instant,
    ) -> Option<NodeResponse<S>> {
        let silent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let silence = silent.get(url).filter(|silence| !silence.is_due(now))?;
        let answer = silence.answer.clone();
        let mut response = NodeResponse::new(url.clone(), expected.cloned(), answer);
        response.response.status = silence.status;
        response.at = silence.at;
        Some(response)
    }

    /// Records the response to a poll that began at `now`.
    pub(crate) fn record<S>(&self, response: &NodeResponse<S>, now: Instant) {
        let mut silent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let last = silent.remove(&response.url);
        // One that has reported its ID has answered some of the requests.
        if !matches!(response.answer, Answer::Silent(_)) || response.confirmed_id.is_some() {
            return;
        }
        silent.retain(|_, other| now.saturating_duration_since(other.polled) < REMOVE_AFTER);
        let silence = Silence {
            since: last.map_or(now, |last| last.since),
            polled: now,
            answer: response.answer.clone(),
            status: response.response.status,
            at: response.at,
        };
        silent.insert(response.url.clone(), silence);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// The number of polls until `seconds` after the node fell silent, if it could be polled twice a
    /// second.
    fn polls_within(seconds: u64) -> usize {
        let nodes = SilentNodes::default();
        let start = Instant::now();
        let url: Url = "http://127.0.0.1:1".parse().unwrap();
        let silent = || NodeResponse::<()>::new(url.clone(), None, Answer::Silent(String::new()));
        let times = (0..seconds * 2).map(|half| start + Duration::from_millis(half * 500));
        let due = times.filter(|now| {
            let last = nodes.last_response::<()>(&url, None, *now);
            if last.is_none() {
                nodes.record(&silent(), *now);
            }
            last.is_none()
        });
        due.count()
    }

    #[test]
    fn polls_silent_node_less_and_less_often() {
        assert_eq!(polls_within(4), 8);
        assert_eq!(polls_within(60), 28);
        // Then six times a minute.
        assert_eq!(polls_within(3_600) - polls_within(3_000), 60);
    }

    #[test]
    fn polls_node_normally_after_a_response() {
        let nodes = SilentNodes::default();
        let start = Instant::now();
        let url: Url = "http://127.0.0.1:1".parse().unwrap();
        let response = |answer| NodeResponse::<()>::new(url.clone(), None, answer);
        let at = |seconds| start + Duration::from_secs(seconds);
        for seconds in [0, 80] {
            nodes.record(&response(Answer::Silent("refused".to_owned())), at(seconds));
        }
        let last = nodes.last_response::<()>(&url, None, at(89)).unwrap();
        assert_eq!(last.answer, Answer::Silent("refused".to_owned()));
        assert!(nodes.last_response::<()>(&url, None, at(90)).is_none());
        nodes.record(&response(Answer::Answered), at(90));
        assert!(nodes.last_response::<()>(&url, None, at(90)).is_none());
    }
}
