//! Saves a snapshot of one member's store in the format of `etcdctl snapshot save`: the bytes of
//! the store, then their SHA-256. etcd sends it in chunks, one in each line of JSON. The file gets
//! its final name only after it has been verified.

use base64::{Engine, engine::general_purpose::STANDARD};
use quorate_domain::change::Step;
use serde::Deserialize;
use serde_json::{Value, json};
use url::Url;

use super::{
    Etcd,
    etcd_error::{ChangeEffect, EtcdError},
    gateway::{api_url, with_token},
};
use crate::{
    Applied, Exchange, SnapshotTarget,
    common::{
        outcome::{leader_unknown, snapshot_saved},
        polling::leader_of,
    },
    http::{HttpError, Stream},
    snapshot::{self, PartFile, SnapshotFailure, failed_snapshot, next_chunk},
};

/// Chunks have 32 KiB, so a line longer than this is invalid.
const LONGEST_LINE: usize = 8 * 1024 * 1024;

/// One line of the stream.
#[derive(Deserialize)]
struct Line {
    result: Option<Piece>,
    error: Option<Value>,
}

#[derive(Deserialize)]
struct Piece {
    #[serde(default)]
    blob: String,
}

impl Etcd {
    /// Prefers a voter that is in sync, because reading the whole store would burden the leader.
    pub(super) async fn take_snapshot(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        let Some(leader) = leader_of(self, step).await else {
            return leader_unknown();
        };
        let in_sync_voters = self.cluster.state().memory.in_sync_voters.first().cloned();
        let (member, url) = in_sync_voters.unwrap_or(leader);
        self.renew_token(&url).await;
        // The snapshot contains at least everything that was applied before, whatever index it
        // reports.
        let status = self.read_status(&url, self.cluster.status_timeout).await;
        let reached = status.ok().map(|status| status.applied_index);
        let url = api_url(&url, "maintenance/snapshot");
        let sent = json!({ "method": "POST", "url": url.as_str(), "body": {} });
        match self.fetch(&url, target).await {
            Ok(mut verified) => {
                verified.index = verified.index.max(reached);
                let received = json!({
                    "status": 200, "bytes": verified.bytes, "sha256": verified.sha256,
                    "index": verified.index, "term": verified.term,
                });
                snapshot_saved(Exchange { sent, received }, verified, member, &target.file)
            }
            Err((code, text)) => failed_snapshot(sent, code, &text),
        }
    }

    async fn fetch(
        &self,
        url: &Url,
        target: &SnapshotTarget,
    ) -> Result<snapshot::Verified, SnapshotFailure> {
        let call = self
            .client
            .read_post(url, &json!({}))
            .within(self.cluster.change_timeout);
        let stream = with_token(call, self.session.token().as_ref())
            .stream()
            .await
            .map_err(|why| not_begun(&why))?;
        let mut part = PartFile::create(target).await?;
        write(stream, &mut part).await?;
        part.keep().await
    }
}

/// Writes all chunks of the stream to `part`.
async fn write(mut stream: Stream, part: &mut PartFile) -> Result<(), SnapshotFailure> {
    let http_error = |why: HttpError| (why.code(), why.to_string());
    let mut rest: Vec<u8> = Vec::new();
    while let Some(chunk) = next_chunk(&mut stream).await.map_err(http_error)? {
        rest.extend_from_slice(&chunk);
        let end = rest.iter().rposition(|byte| *byte == b'\n');
        let Some(end) = end else {
            if rest.len() > LONGEST_LINE {
                return Err((
                    "unexpected-shape",
                    "a line of the response is too long".to_owned(),
                ));
            }
            continue;
        };
        let left = rest.split_off(end);
        part.write(&pieces(&rest)?).await?;
        rest = left;
    }
    part.write(&pieces(&rest)?).await
}

/// The data in the lines of `text`.
fn pieces(text: &[u8]) -> Result<Vec<u8>, SnapshotFailure> {
    let mut bytes = Vec::new();
    for line in text.split(|byte| *byte == b'\n') {
        if line.iter().all(u8::is_ascii_whitespace) {
            continue;
        }
        let shape = || {
            (
                "unexpected-shape",
                "a line of the response has an unexpected format".to_owned(),
            )
        };
        let line: Line = serde_json::from_slice(line).map_err(|_| shape())?;
        if let Some(error) = line.error {
            let message = EtcdError::read(error.to_string().as_bytes());
            let message = message.map_or_else(|| "an error".to_owned(), |error| error.text);
            return Err((
                "snapshot-broken-off",
                format!("etcd stopped the snapshot: {message}"),
            ));
        }
        let piece = line.result.ok_or_else(shape)?;
        bytes.extend(STANDARD.decode(piece.blob).map_err(|_| shape())?);
    }
    Ok(bytes)
}

/// Why the stream did not begin.
fn not_begun(why: &HttpError) -> SnapshotFailure {
    let text = match why {
        HttpError::Denied { text, .. } | HttpError::Status { text, .. } => text.clone(),
        other => return (other.code(), other.to_string()),
    };
    let error = EtcdError::read(text.as_bytes()).unwrap_or(EtcdError { code: None, text });
    match error.effect() {
        ChangeEffect::NotDone(code) => (code, error.sentence(code)),
        ChangeEffect::Unknown => (why.code(), why.to_string()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn joins_snapshot_chunks_in_order() {
        let text = b"{\"result\":{\"remaining_bytes\":\"3\",\"blob\":\"YWJj\"}}\n\n{\"result\":{\"blob\":\"ZA==\"}}";
        assert_eq!(pieces(text).unwrap(), b"abcd");
    }

    #[test]
    fn rejects_stream_with_error_or_truncated_line() {
        let late = br#"{"error":{"grpc_code":14,"message":"etcdserver: stopped"}}"#;
        assert_eq!(pieces(late).unwrap_err().0, "snapshot-broken-off");
        for cut in [
            "{\"result\":{\"blob\":\"YW",
            "{}",
            "{\"result\":{\"blob\":\"%\"}}",
            "<html>",
        ] {
            assert_eq!(
                pieces(cut.as_bytes()).unwrap_err().0,
                "unexpected-shape",
                "{cut}"
            );
        }
    }
}
