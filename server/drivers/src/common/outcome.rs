//! Results of changes: accepted, refused or unknown. No I/O.

use std::path::Path;

use quorate_driver_api::{Applied, Exchange, Receipt, SnapshotReceipt};
use quorate_model::MemberId;
use serde_json::{Value, json};

use crate::{
    http::{Reply, RequestError},
    snapshot::Verified,
};

/// `member` is the ID of a new member, if the backend reports it.
pub(crate) fn accepted(exchange: Exchange, member: Option<MemberId>) -> Applied {
    Applied::Accepted(Receipt {
        exchange,
        member,
        ..Receipt::default()
    })
}

/// The type of a seal, and its threshold.
type Seal = (String, Option<u64>);

/// For a snapshot that `member` sent and that was verified and saved as `file`.
pub(crate) fn snapshot_saved(
    exchange: Exchange,
    verified: Verified,
    member: MemberId,
    seal: Option<Seal>,
    file: &Path,
) -> Applied {
    let (seal, seal_threshold) = seal.unzip();
    let snapshot = SnapshotReceipt {
        file: Some(file.to_owned()),
        bytes: Some(verified.bytes),
        sha256: Some(verified.sha256),
        index: verified.index,
        term: verified.term,
        revision: verified.revision,
        member: Some(member.0),
        seal,
        seal_threshold: seal_threshold.flatten(),
    };
    Applied::Accepted(Receipt {
        exchange,
        snapshot: Some(Box::new(snapshot)),
        ..Receipt::default()
    })
}

/// Nothing was changed.
pub(crate) fn refused(exchange: Exchange, code: &str, text: impl Into<String>) -> Applied {
    Applied::Refused {
        exchange,
        code: code.to_owned(),
        text: text.into(),
    }
}

/// Nothing was sent.
pub(crate) fn not_sent(code: &str, text: impl Into<String>) -> Applied {
    refused(Exchange::default(), code, text)
}

/// The leader's address is unknown.
pub(crate) fn leader_unknown() -> Applied {
    let text = "The address of the leader is unknown; nothing was sent.";
    not_sent("leader-unknown", text)
}

/// The result of a call without a complete response: unknown if the request may have arrived.
pub(crate) fn interpret_error(sent: Value, why: &RequestError) -> Applied {
    let received = json!({ "problem": why.to_string() });
    let exchange = Exchange { sent, received };
    if why.was_sent() {
        let text = format!("The request was sent, but failed: {why}. The result is unknown.");
        return Applied::Unknown { exchange, text };
    }
    refused(
        exchange,
        why.code(),
        format!("The request could not be sent: {why}."),
    )
}

/// The response for the audit log.
pub(crate) fn reply_record(reply: &Reply) -> Value {
    if reply.body.is_empty() {
        return json!({ "status": reply.status });
    }
    json!({ "status": reply.status, "body": reply.record() })
}
