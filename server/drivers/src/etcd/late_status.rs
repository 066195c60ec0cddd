//! The status of a member whose store is slow or locked.
//!
//! The call `Status` waits for the store, and so for each write to the disk and for a whole defragmentation.
//! The member list and the Raft status in `/debug/vars` do not.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use url::Url;

use super::{
    Etcd,
    answers::{AnyResponse, Header, Status},
    api::{ApiError, MEMBER_LIST, STATUS, call},
};
use crate::{common::recent::Recent, http::grpc::decode};

/// The timeout of calls that wait for a member's disk, and delay no poll. A member that needs longer serves
/// no clients either.
pub(super) const SLOW_CALL: Duration = Duration::from_secs(10);

pub(super) struct Polled {
    pub status: Status,
    /// For how long no `Status` has returned; `None` if this one has.
    pub late_for: Option<Duration>,
}

impl Polled {
    pub fn is_blocked(&self) -> bool {
        self.late_for.is_some_and(|time| time >= SLOW_CALL)
    }
}

/// The last complete status from each address.
#[derive(Clone, Default)]
pub(super) struct LastStatuses(Arc<Mutex<Recent<Url, LastStatus>>>);

#[derive(Clone, Default)]
struct LastStatus {
    received: Option<(Status, Instant)>,
    late_since: Option<Instant>,
    /// When a call with the long timeout began that has not succeeded.
    asked_at: Option<Instant>,
}

impl LastStatuses {
    fn lock(&self) -> MutexGuard<'_, Recent<Url, LastStatus>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record(&self, url: &Url, status: &Status) {
        let received = Some((status.clone(), Instant::now()));
        self.lock().insert(
            url.clone(),
            LastStatus {
                received,
                ..LastStatus::default()
            },
        );
    }

    /// The next process there may have another version, or other data.
    fn forget(&self, url: &Url) {
        self.lock().retain(|known, _| known != url);
    }

    /// Also returns whether a call with the long timeout is due.
    fn record_delay(&self, url: &Url) -> (LastStatus, bool) {
        let mut all = self.lock();
        let mut last = all.get(url).cloned().unwrap_or_default();
        last.late_since.get_or_insert_with(Instant::now);
        let is_due = last.asked_at.is_none_or(|at| at.elapsed() >= SLOW_CALL);
        if is_due {
            last.asked_at = Some(Instant::now());
        }
        all.insert(url.clone(), last.clone());
        (last, is_due)
    }
}

impl Etcd {
    /// The member's status. If that is late, what its other responses show.
    pub(super) async fn read_status_or_raft(
        &self,
        url: &Url,
        wait: Duration,
    ) -> Result<Polled, ApiError> {
        let substitute = async {
            tokio::time::sleep(wait * 3 / 10).await;
            Box::pin(self.read_without_store(url, wait * 6 / 10)).await
        };
        let status = tokio::select! {
            biased;
            status = self.read_status(url, wait) => status,
            Some(polled) = substitute => return Ok(polled),
        };
        match &status {
            Ok(status) => self.last_statuses.record(url, status),
            Err(why) if why.is_timeout() => {}
            Err(_) => self.last_statuses.forget(url),
        }
        Ok(Polled {
            status: status?,
            late_for: None,
        })
    }

    async fn read_without_store(&self, url: &Url, wait: Duration) -> Option<Polled> {
        let token = self.session.token();
        let list = call(url, MEMBER_LIST, Vec::new(), token.as_ref(), wait);
        let (list, variables) = tokio::join!(
            self.api.read_separately(list),
            self.pages.read_variables(url, wait)
        );
        let header = list
            .ok()
            .and_then(|list| Some(decode::<AnyResponse>(&list).ok()?.header));
        let raft = variables
            .ok()
            .and_then(|variables| variables.raft.to_status());
        if header.is_none() && raft.is_none() {
            return None;
        }
        let (last, is_due) = self.last_statuses.record_delay(url);
        if is_due {
            self.await_status(url.clone());
        }
        Some(Polled {
            status: combine(
                raft,
                header,
                last.received.map(|(status, at)| (status, at.elapsed())),
            )?,
            late_for: last.late_since.map(|since| since.elapsed()),
        })
    }

    /// Keeps version, size and alarms current, and shows whether the store is slow or blocked.
    fn await_status(&self, url: Url) {
        let api = Arc::clone(&self.api);
        let last = self.last_statuses.clone();
        let token = self.session.token();
        tokio::spawn(async move {
            let request = call(&url, STATUS, Vec::new(), token.as_ref(), SLOW_CALL);
            if let Ok(response) = api.read_separately(request).await
                && let Ok(status) = Status::read(&response)
            {
                last.record(&url, &status);
            }
        });
    }
}

/// Completes the present Raft status and the header of a present response with the `last` status and its age.
/// `None` unless they identify one member and its cluster: behind a load balancer, each may be another's.
fn combine(
    raft: Option<Status>,
    header: Option<Header>,
    last: Option<(Status, Duration)>,
) -> Option<Status> {
    let identity = header.or(last.as_ref().map(|(status, _)| status.header))?;
    let last = last.filter(|(status, _)| {
        status.header.member_id == identity.member_id
            && status.header.cluster_id == identity.cluster_id
    });
    let raft = match raft {
        Some(raft) => raft,
        // Without HTTP. A term has only one leader.
        None => {
            last.clone()
                .filter(|(status, age)| {
                    *age < SLOW_CALL && header.is_some_and(|header| header.term == status.term)
                })?
                .0
        }
    };
    (raft.header.member_id == identity.member_id && identity.cluster_id != 0).then(|| Status {
        // The revision does not belong to these indexes.
        header: Header {
            revision: 0,
            ..identity
        },
        leader: raft.leader,
        term: raft.term,
        commit_index: raft.commit_index,
        applied_index: raft.applied_index,
        ..last.map(|(status, _)| status).unwrap_or_default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(member_id: u64, term: u64, leader: u64) -> Status {
        Status {
            header: Header {
                cluster_id: 9,
                member_id,
                revision: 5,
                term,
            },
            term,
            leader,
            ..Status::default()
        }
    }

    #[test]
    fn substitute_needs_a_present_response_of_that_member() {
        let last = |age| Some((status(1, 2, 1), Duration::from_secs(age)));
        let header = |member, term| Some(status(member, term, 0).header);
        let raft = |member| Some(status(member, 3, 2));
        for (what, raft, header, last, leader) in [
            ("Raft is newer", raft(1), None, last(60), Some(2)),
            ("slow from the start", raft(1), header(1, 3), None, Some(2)),
            ("unknown cluster", raft(1), None, None, None),
            ("another member", raft(4), None, last(1), None),
            ("load balancer", raft(1), header(4, 3), last(1), None),
            ("no HTTP", None, header(1, 2), last(3), Some(1)),
            ("no HTTP, too old", None, header(1, 2), last(10), None),
            ("no HTTP, election", None, header(1, 3), last(3), None),
            ("frozen", None, None, last(0), None),
        ] {
            let found = combine(raft, header, last);
            assert_eq!(found.as_ref().map(|status| status.leader), leader, "{what}");
            assert!(
                found.is_none_or(|status| status.header.revision == 0),
                "{what}"
            );
        }
    }
}
