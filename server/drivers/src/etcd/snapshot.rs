//! Saves a snapshot of one member's store in the format of `etcdctl snapshot save`: the bytes of
//! the store, then their SHA-256. etcd sends it in chunks. The file gets its final name
//! only after it has been verified.

use std::time::Duration;

use quorate_driver_api::{Applied, Exchange, SnapshotTarget};
use quorate_limits::SNAPSHOT_SILENCE;
use quorate_model::{MemberId, Step};
use serde_json::json;
use url::Url;

use super::{
    Etcd,
    answers::SnapshotChunk,
    api::{SNAPSHOT, call},
    etcd_error::{ChangeEffect, EtcdError},
};
use crate::{
    common::{
        outcome::{leader_unknown, not_sent, snapshot_saved},
        polling::leader_of,
    },
    http::{
        RequestError, address_of,
        grpc::{GrpcFailure, GrpcStream, decode},
    },
    snapshot,
    snapshot::{PartFile, SnapshotFailure, failed_snapshot},
};

impl Etcd {
    /// Reads from the member that the step names, else from the leader.
    pub(super) async fn take_snapshot(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        let Some(leader) = leader_of(self, step).await else {
            return leader_unknown();
        };
        let source = match &step.address {
            Some(address) => self.cluster.state().member_with_raft_address(address),
            None => Some(leader),
        };
        let Some((member, url)) = source else {
            let text = "The client address of the member to read from is unknown.";
            return not_sent("address-unknown", text);
        };
        self.save_member(member, url, self.cluster.change_timeout, target)
            .await
    }

    /// Needs no leader. `wait` is the timeout until the member begins to send.
    pub(super) async fn save_member(
        &self,
        member: MemberId,
        url: Url,
        wait: Duration,
        target: &SnapshotTarget,
    ) -> Applied {
        self.renew_token(&url).await;
        // The snapshot contains at least everything that was applied before, whatever index it
        // reports.
        let status = self.read_status(&url, self.cluster.status_timeout).await;
        let reached = status.ok().map(|status| status.applied_index);
        let sent = json!({ "method": SNAPSHOT, "url": address_of(&url), "body": {} });
        match self.fetch(&url, wait, target).await {
            Ok(mut verified) => {
                verified.index = verified.index.max(reached);
                let received = json!({
                    "status": "Ok", "bytes": verified.bytes, "sha256": verified.sha256,
                    "index": verified.index, "term": verified.term,
                });
                snapshot_saved(
                    Exchange { sent, received },
                    verified,
                    member,
                    None,
                    &target.file,
                )
            }
            Err((code, text)) => failed_snapshot(sent, code, &text),
        }
    }

    async fn fetch(
        &self,
        url: &Url,
        wait: Duration,
        target: &SnapshotTarget,
    ) -> Result<snapshot::Verified, SnapshotFailure> {
        let token = self.session.token();
        let mut request = call(url, SNAPSHOT, Vec::new(), token.as_ref(), wait);
        // It may take any time, as long as data arrives.
        request.deadline = None;
        let stream = request.stream(self.api.new_connections()).await;
        let mut stream = stream.map_err(describe)?;
        let mut part = PartFile::create(target).await?;
        while let Some(chunk) = next_chunk(&mut stream).await.map_err(describe)? {
            part.write(&chunk).await?;
        }
        part.keep().await
    }
}

/// The next bytes of a snapshot; `None` at its end.
async fn next_chunk(stream: &mut GrpcStream) -> Result<Option<Vec<u8>>, GrpcFailure> {
    let message = stream
        .message(Duration::from_secs(SNAPSHOT_SILENCE.most))
        .await;
    if matches!(message, Err(GrpcFailure::Http(RequestError::TimedOut(_)))) {
        SNAPSHOT_SILENCE.count_reached();
    }
    let blob = message?.map(|message| read_blob(&message));
    blob.transpose().map_err(GrpcFailure::Http)
}

/// An endless stream of empty chunks would reach no limit.
fn read_blob(message: &[u8]) -> Result<Vec<u8>, RequestError> {
    let blob = decode::<SnapshotChunk>(message)?.blob;
    if blob.is_empty() {
        Err(RequestError::Shape("a chunk has no data".to_owned()))
    } else {
        Ok(blob)
    }
}

fn describe(failure: GrpcFailure) -> SnapshotFailure {
    let error = match failure {
        GrpcFailure::Http(why) => return (why.code(), why.to_string()),
        GrpcFailure::Service { code, text } => EtcdError { code, text },
    };
    match error.effect() {
        ChangeEffect::NotDone(code) => (code, error.sentence(code)),
        ChangeEffect::Unknown => (
            "snapshot-broken-off",
            format!("etcd stopped the snapshot: {error}"),
        ),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use tonic::Code;

    use super::*;

    #[test]
    fn rejects_empty_or_truncated_chunk() {
        assert_eq!(read_blob(b"\x10\x03\x1a\x03abc").unwrap(), b"abc");
        let invalid: [&[u8]; 4] = [b"", b"\x10\x03", b"\x1a\x03ab", b"<html>"];
        for message in invalid {
            let why = read_blob(message).unwrap_err();
            assert_eq!(why.code(), "unexpected-shape", "{message:?}");
        }
    }

    #[test]
    fn names_error_that_ends_the_stream() {
        let code_of = |code, text: &str| {
            let text = text.to_owned();
            describe(GrpcFailure::Service { code, text }).0
        };
        assert_eq!(
            code_of(Code::Unavailable, "etcdserver: stopped"),
            "snapshot-broken-off"
        );
        assert_eq!(code_of(Code::Unknown, "auth: permission denied"), "denied");
    }
}
