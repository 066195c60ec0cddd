//! The lock in etcd: one key, set by a transaction. A lease ends it, unless it is a grant.

use std::time::{Duration, Instant};

use prost::Message;
use quorate_driver_api::{LOCK_TTL, LockError, LockReading};
use quorate_model::LockRecord;
use tonic::Code;

use super::{
    Etcd,
    api::{ApiError, LEASE_GRANT, Lease, NumberRequest, RANGE, RangeRequest, TXN, call},
    survey,
};
use crate::{common::wire_text::displayable_lock, http::grpc::decode};

const KEY: &[u8] = b"/quorate/lock";
/// For each call, unless the disks are known to be slower.
const CALL: Duration = Duration::from_secs(5);
/// The target of a comparison with the revision that last changed the key, which is 0 without the key.
const MOD_REVISION: i32 = 2;

#[derive(Clone, PartialEq, Message)]
struct Range {
    #[prost(message, repeated, tag = "2")]
    found: Vec<KeyValue>,
}

#[derive(Clone, PartialEq, Message)]
struct KeyValue {
    #[prost(uint64, tag = "3")]
    mod_revision: u64,
    #[prost(bytes = "vec", tag = "5")]
    value: Vec<u8>,
    #[prost(uint64, tag = "6")]
    lease: u64,
}

#[derive(Clone, PartialEq, Message)]
struct TxnRequest {
    #[prost(message, required, tag = "1")]
    compare: Equal,
    #[prost(message, required, tag = "2")]
    success: Operation,
}

#[derive(Clone, PartialEq, Message)]
struct Equal {
    #[prost(int32, tag = "2")]
    target: i32,
    #[prost(bytes = "vec", tag = "3")]
    key: Vec<u8>,
    #[prost(uint64, required, tag = "6")]
    mod_revision: u64,
}

/// Has one of its fields.
#[derive(Clone, PartialEq, Message)]
struct Operation {
    #[prost(message, optional, tag = "2")]
    put: Option<Put>,
    #[prost(message, optional, tag = "3")]
    delete: Option<Delete>,
}

#[derive(Clone, PartialEq, Message)]
struct Put {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
    #[prost(uint64, tag = "3")]
    lease: u64,
}

#[derive(Clone, PartialEq, Message)]
struct Delete {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct Txn {
    #[prost(bool, tag = "2")]
    has_succeeded: bool,
}

impl Etcd {
    pub(super) async fn read_lock_key(&self) -> Result<LockReading, LockError> {
        let began = Instant::now();
        let request = RangeRequest {
            key: KEY.to_vec(),
            ..RangeRequest::default()
        };
        let range: Range = self.call_for_lock(RANGE, &request).await?;
        let found = range.found.first();
        let record = found.map(|found| LockRecord {
            is_grant: found.lease == 0,
            // A value of another form still holds the lock.
            ..serde_json::from_slice(&found.value).unwrap_or_default()
        });
        Ok(LockReading {
            record: record.map(displayable_lock),
            revision: found.map_or(0, |found| found.mod_revision),
            began,
        })
    }

    pub(super) async fn write_lock_key(
        &self,
        last: &LockReading,
        record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        let mut success = Operation::default();
        match record {
            Some(record) => success.put = Some(self.put_of(record).await?),
            None => success.delete = Some(Delete { key: KEY.to_vec() }),
        }
        let compare = Equal {
            target: MOD_REVISION,
            key: KEY.to_vec(),
            mod_revision: last.revision,
        };
        let request = TxnRequest { compare, success };
        let txn: Txn = self.call_for_lock(TXN, &request).await?;
        txn.has_succeeded
            .then_some(())
            .ok_or_else(LockError::conflict)
    }

    /// Each renewal takes a new lease, and the last one ends by itself.
    async fn put_of(&self, record: &LockRecord) -> Result<Put, LockError> {
        let mut lease = Lease::default();
        if !record.is_grant {
            let seconds = NumberRequest {
                number: LOCK_TTL.as_secs(),
            };
            lease = self.call_for_lock(LEASE_GRANT, &seconds).await?;
        }
        Ok(Put {
            key: KEY.to_vec(),
            value: serde_json::to_vec(record).unwrap_or_default(),
            lease: lease.id,
        })
    }

    async fn call_for_lock<T: Message + Default>(
        &self,
        path: &'static str,
        request: &impl Message,
    ) -> Result<T, LockError> {
        let url = {
            let state = self.cluster.state();
            let balancer = state.memory.shared.first().cloned();
            state.leader_url().or(balancer)
        };
        let url = url.ok_or_else(LockError::no_leader)?;
        let wait = CALL.max(survey::longest_change(&self.survey.value()));
        let send = || async {
            let token = self.session.token();
            let request = call(&url, path, request.encode_to_vec(), token.as_ref(), wait);
            Ok::<T, ApiError>(decode(&self.api.read_separately(request).await?)?)
        };
        let mut response = send().await;
        if response.as_ref().is_err_and(ApiError::needs_token) && self.session.has_login() {
            self.renew_token(&url).await;
            response = send().await;
        }
        response.map_err(|why| lock_error(&why))
    }
}

fn lock_error(why: &ApiError) -> LockError {
    let ApiError::Failed(error) = why else {
        return LockError::Failed(why.to_string());
    };
    let is_alarm = error.contains("database space exceeded") || error.contains("corrupt cluster");
    if is_alarm || error.code == Code::Unimplemented {
        LockError::Unavailable
    } else if error.asks_for_sign_in() || error.contains("permission denied") {
        LockError::Denied
    } else {
        LockError::Failed(why.to_string())
    }
}
