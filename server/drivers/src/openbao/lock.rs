//! The lock in OpenBao and Vault: the metadata of an identity entity, which needs no mount.
//!
//! There is no check-and-set. So whoever finds it free writes, waits until the write of a competitor
//! who also found it free has arrived, and reads it back. The last writer wins.

use std::time::{Duration, Instant};

use http::Method;
use quorate_domain::text::OPENBAO_LOCK_PATH;
use quorate_driver_api::{LOCK_TTL, LockError, LockReading};
use quorate_model::{LockRecord, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::json;
use url::Url;

use super::{
    Openbao,
    replies::{TOKEN, api_url, read_data},
};
use crate::{
    common::wire_text::displayable_lock,
    http::{Reply, RequestError, date_of},
};

/// Includes the time in which a majority writes to slow disks.
const CALL: Duration = Duration::from_secs(5);
/// How long a competitor may take from its read to its write, unless this Quorate is slow itself.
const COMPETITOR: Duration = Duration::from_millis(500);

#[derive(Deserialize)]
struct Entity {
    metadata: Option<Metadata>,
    last_update_time: String,
}

/// Its values must be strings.
#[derive(Default, Serialize, Deserialize)]
struct Metadata {
    #[serde(flatten)]
    record: LockRecord,
    /// `None` for a grant.
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl_seconds: Option<String>,
}

impl Entity {
    /// `None` if it has ended at `now`, by the cluster's clock.
    fn record(self, now: Timestamp) -> Option<LockRecord> {
        let metadata = self.metadata.unwrap_or_default();
        let ttl = metadata.ttl_seconds.and_then(|ttl| ttl.parse::<u64>().ok());
        let written = Timestamp::parse(&self.last_update_time);
        // After the clock was set back, it must not last until that time comes again.
        let age_ms = written.map_or(0, |at| at.unix_ms().abs_diff(now.unix_ms()));
        let record = LockRecord {
            is_grant: ttl.is_none(),
            ..metadata.record
        };
        ttl.is_none_or(|seconds| age_ms / 1_000 < seconds)
            .then(|| displayable_lock(record))
    }
}

impl Openbao {
    pub(super) async fn read_lock_entity(&self) -> Result<LockReading, LockError> {
        let began = Instant::now();
        let leader = self.leader_for_lock()?;
        let reply = self.node(&leader, CALL).get(OPENBAO_LOCK_PATH).send().await;
        let reply = reply.map_err(lock_error)?;
        let mut record = None;
        if reply.status != 404 {
            let entity: Entity = read_data(&reply).map_err(lock_error)?;
            record = entity.record(date_of(&reply.headers).unwrap_or_else(quorate_clock::now));
        }
        Ok(LockReading {
            record,
            revision: 0,
            began,
        })
    }

    pub(super) async fn write_lock_entity(
        &self,
        last: &LockReading,
        record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        let url = api_url(&self.leader_for_lock()?, OPENBAO_LOCK_PATH);
        let write = match record {
            Some(record) => {
                let metadata = Metadata {
                    record: record.clone(),
                    ttl_seconds: (!record.is_grant).then(|| LOCK_TTL.as_secs().to_string()),
                };
                self.client.post(&url, &json!({ "metadata": metadata }))
            }
            None => self.client.change(Method::DELETE, &url),
        };
        let write = write.secret_header(TOKEN, self.token.current().as_ref());
        let reply = write.within(CALL).send().await;
        reply.and_then(Reply::success).map_err(lock_error)?;
        if last.record.is_none() {
            tokio::time::sleep(COMPETITOR.max(last.began.elapsed() * 2)).await;
            if self.read_lock_entity().await?.record.as_ref() != record {
                return Err(LockError::conflict());
            }
        }
        Ok(())
    }

    fn leader_for_lock(&self) -> Result<Url, LockError> {
        let leader = self.cluster.state().leader_url();
        leader.ok_or_else(LockError::no_leader)
    }
}

fn lock_error(why: RequestError) -> LockError {
    match why {
        RequestError::Denied { .. } => LockError::Denied,
        RequestError::Status {
            status: 404 | 405, ..
        } => LockError::Unavailable,
        other => LockError::Failed(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn only_the_lock_of_a_change_ends_by_itself() {
        let is_held = |metadata, now| {
            let entity = json!({ "metadata": metadata, "last_update_time": "2026-01-01T12:00:00.123456789Z" });
            let entity: Entity = serde_json::from_value(entity).unwrap();
            entity.record(Timestamp::parse(now).unwrap()).is_some()
        };
        let change = || json!({ "host": "ops-1", "ttl_seconds": "30" });
        assert!(is_held(change(), "2026-01-01T12:00:29Z"));
        assert!(!is_held(change(), "2026-01-01T12:00:31Z"));
        assert!(!is_held(change(), "2026-01-01T11:00:00Z"));
        assert!(is_held(json!({ "host": "ops-1" }), "2027-01-01T12:00:00Z"));
        assert!(is_held(json!(null), "2027-01-01T12:00:00Z"));
    }
}
