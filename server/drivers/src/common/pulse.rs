//! The polls between complete ones. They use the cheapest calls of the backend and take the rest from
//! the last complete poll.
//!
//! If a node reports something else than before, such as another leader, everything is read again at
//! once.

use std::{
    collections::BTreeSet,
    mem::discriminant,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use futures::{StreamExt as _, stream::FuturesUnordered};
use quorate_driver_api::Depth;
use quorate_model::{Answer, MemberId, Note, Observation};
use url::Url;

use super::{
    backend::{Backend, Node},
    node::{NodeResponse, NodeStatus},
    observation,
    polling::{self, leader_url},
};

/// After a change, the members need a moment until all of them report it. Until then, all polls are
/// complete.
const SETTLES_WITHIN: Duration = Duration::from_secs(2);
/// The least time for a complete poll. With less, members that answer would seem to be silent.
const COMPLETE_POLL: Duration = Duration::from_millis(500);

/// The state between polls.
pub(crate) struct Pulse<B: Backend>(Mutex<PulseState<B>>);

struct PulseState<B: Backend> {
    /// What the last poll has read; `None` if the next one must be complete.
    last: Option<Arc<LastPoll<B>>>,
    /// When the last change is settled.
    settles_at: Instant,
    /// Counts the resets.
    generation: u64,
    disagreement: Option<Disagreement>,
}

/// Members had another membership than the leader in the last complete poll. A pulse cannot see the end of that,
/// and most often a change was still being replicated. So it is read again with exponential backoff.
struct Disagreement {
    members: Vec<MemberId>,
    since: Instant,
    expires_at: Instant,
}

impl Disagreement {
    fn find(notes: &[Note], before: Option<Self>, now: Instant) -> Option<Self> {
        let members = notes.iter().find_map(|note| match note {
            Note::ViewsDiffer { members } => Some(members.clone()),
            _ => None,
        })?;
        let since = before
            .filter(|before| before.members == members)
            .map_or(now, |before| before.since);
        Some(Self {
            members,
            since,
            expires_at: now + now.saturating_duration_since(since),
        })
    }
}

struct LastPoll<B: Backend> {
    responses: Vec<Node<B>>,
    /// `None` without a leader.
    details: Option<B::LeaderDetails>,
}

/// Something has changed that only a complete poll explains.
struct HasChanged;

impl<B: Backend> Default for Pulse<B> {
    fn default() -> Self {
        Self(Mutex::new(PulseState {
            last: None,
            settles_at: Instant::now(),
            generation: 0,
            disagreement: None,
        }))
    }
}

impl<B: Backend> Pulse<B> {
    /// Polls the cluster once.
    pub(crate) async fn poll(&self, backend: &B, depth: Depth, deadline: Duration) -> Observation {
        let until = Instant::now() + deadline;
        let generation = self.state().generation;
        if B::HAS_PULSE
            && depth < Depth::Complete
            && let Some(last) = self.settled()
        {
            let renewed = last.renew(backend, depth, until).await;
            if !matches!(renewed, Ok((_, true))) {
                self.state().settles_at = Instant::now() + SETTLES_WITHIN;
            }
            if let Ok((next, is_settled)) = renewed {
                let observation = next.observation(backend);
                self.store(generation, is_settled.then_some(next));
                return observation;
            }
        }
        let (responses, details) = polling::read(backend, until).await;
        let mut complete = LastPoll { responses, details };
        let observation = complete.observation(backend);
        complete.remove_duplicates(backend);
        self.store(generation, Some(complete));
        let mut state = self.state();
        let before = state.disagreement.take();
        state.disagreement = Disagreement::find(&observation.notes, before, Instant::now());
        observation
    }

    /// Makes the next poll complete, because there are new addresses.
    pub(crate) fn reset(&self) {
        let mut state = self.state();
        state.last = None;
        state.generation = state.generation.wrapping_add(1);
    }

    /// Stores a poll for the next one, unless there was a reset since it began.
    fn store(&self, generation: u64, last: Option<LastPoll<B>>) {
        let mut state = self.state();
        if state.generation == generation {
            state.last = last.map(Arc::new);
        }
    }

    /// The last poll, unless the members may still be reporting a change.
    fn settled(&self) -> Option<Arc<LastPoll<B>>> {
        let state = self.state();
        let now = Instant::now();
        let is_expired = state
            .disagreement
            .as_ref()
            .is_some_and(|found| found.expires_at <= now);
        state
            .last
            .clone()
            .filter(|_| state.settles_at <= now && !is_expired)
    }

    /// Never hold the lock across an await.
    fn state(&self) -> MutexGuard<'_, PulseState<B>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<B: Backend> LastPoll<B> {
    fn observation(&self, backend: &B) -> Observation {
        let state = backend.cluster().state();
        observation::build(backend, &state, &self.responses, self.details.as_ref())
    }

    /// Removes responses from other addresses of members that also answer at their own.
    fn remove_duplicates(&mut self, backend: &B) {
        let state = backend.cluster().state();
        let answered: BTreeSet<Url> = {
            let answered = self.responses.iter().filter(|node| node.answered());
            answered.map(|node| node.url.clone()).collect()
        };
        self.responses.retain(|node| {
            let own = node.id().and_then(|id| state.url_of(id));
            own.is_none_or(|own| own == node.url || !answered.contains(&own))
        });
    }

    /// Polls all nodes again. Also returns whether nothing has changed. If something has, but the time
    /// left is too short for a complete poll, the next one must be complete.
    async fn renew(
        &self,
        backend: &B,
        depth: Depth,
        until: Instant,
    ) -> Result<(Self, bool), HasChanged> {
        // Each call to a shared address may reach another member.
        if self.responses.iter().any(B::Status::is_forwarded) {
            return Err(HasChanged);
        }
        let leader = leader_url(backend, &self.responses);
        let details = async {
            let (Some(leader), Some(last)) = (&leader, &self.details) else {
                return Ok(None);
            };
            let wait = backend.cluster().wait(until);
            match backend.renew_details(leader, last, depth, wait).await {
                None if has_time(until) => Err(HasChanged),
                renewed => Ok(renewed),
            }
        };
        let ((mut responses, is_settled), details) =
            tokio::try_join!(self.renew_responses(backend, depth, until), details)?;
        let mut nodes = responses.iter_mut();
        if let Some(details) = &details
            && let Some(node) = nodes.find(|node| Some(&node.url) == leader.as_ref())
        {
            B::update_leader(node, details);
        }
        backend.classify(&mut backend.cluster().state(), &mut responses);
        let is_settled = is_settled && details.is_some() == leader.is_some();
        let details = details.or_else(|| self.details.as_ref().map(B::still_valid));
        Ok((Self { responses, details }, is_settled))
    }

    /// Also returns whether all nodes report the same as before.
    async fn renew_responses(
        &self,
        backend: &B,
        depth: Depth,
        until: Instant,
    ) -> Result<(Vec<Node<B>>, bool), HasChanged> {
        let cluster = backend.cluster();
        let polled = self.responses.iter().map(|last| async move {
            let probing = |wait| backend.pulse(last, wait);
            let wait = cluster.wait(until);
            let limited = cluster
                .timeouts
                .limit(&last.url, last.id(), depth, wait, probing);
            let mut node = limited.await;
            node.add_server_facts(backend.connections().server_facts(&last.url));
            (last, node)
        });
        let mut polled: FuturesUnordered<_> = polled.collect();
        let mut responses = Vec::new();
        let mut is_settled = true;
        while let Some((last, node)) = polled.next().await {
            if has_changed(last, &node) {
                let is_silent = matches!(node.answer, Answer::Silent(_));
                if !is_silent && has_time(until) {
                    return Err(HasChanged);
                }
                is_settled = false;
            }
            responses.push(node);
        }
        Ok((responses, is_settled))
    }
}

pub(crate) fn has_time(until: Instant) -> bool {
    until.saturating_duration_since(Instant::now()) >= COMPLETE_POLL
}

fn has_changed<S: NodeStatus>(last: &NodeResponse<S>, now: &NodeResponse<S>) -> bool {
    if discriminant(&last.answer) != discriminant(&now.answer) {
        return true;
    }
    // At the address of a load balancer, each response may come from another member.
    last.id().is_some()
        && (last.confirmed_id != now.confirmed_id
            || last.cluster_id != now.cluster_id
            || S::leads_as(last) != S::leads_as(now)
            || S::names_leader(last) != S::names_leader(now)
            || S::version(last) != S::version(now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_while_the_same_members_disagree() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut found = None;
        for (now, member, expires) in [
            (0, Some("n2"), Some(0)),
            (1, Some("n2"), Some(2)),
            (2, Some("n2"), Some(4)),
            (4, Some("n2"), Some(8)),
            (8, Some("n3"), Some(8)),
            (9, None, None),
            (10, Some("n3"), Some(10)),
        ] {
            let note = member.map(|member| Note::ViewsDiffer {
                members: vec![MemberId::from(member)],
            });
            found = Disagreement::find(note.as_slice(), found, at(now));
            let expires_at = found.as_ref().map(|found| found.expires_at);
            assert_eq!(expires_at, expires.map(at), "after {now} s");
        }
    }
}
