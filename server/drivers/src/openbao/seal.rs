//! Tests whether a seal still reaches its key service. A running node does not need it, and no status shows
//! that it is gone. But the last file of a snapshot is encrypted by the seal, so the leader cuts the archive
//! off if it cannot use it. A trial snapshot is not stored.

use std::{
    io::{self, Write as _},
    time::Duration,
};

use flate2::write::GzDecoder;
use quorate_limits::{SNAPSHOT_BYTES, SNAPSHOT_UNPACKED, check_expansion};
use quorate_model::Note;

use super::{
    Openbao,
    answers::{SealStatus, SysLeader},
};
use crate::{
    common::wire_text::one_line,
    http::{Call, RequestError},
    snapshot::next_chunk,
};

/// How often a seal that has failed is tested again.
pub(super) const RETRY_EVERY: Duration = Duration::from_secs(10);
/// The snapshot of a large store loads the leader, so its result holds this many times as long as it took.
const HOLDS_TIMES: u32 = 5;
/// A trial that ends sooner is repeated whenever it is needed.
const CHEAP: Duration = Duration::from_secs(2);
const MOST_TYPE_CHARACTERS: usize = 32;

impl Openbao {
    /// Whether the leader reports a seal whose test needs no snapshot.
    pub(super) async fn is_seal_test_cheap(&self) -> bool {
        let Some(leader) = self.cluster.state().leader_url() else {
            return false;
        };
        let call = self
            .node(&leader, self.cluster.change_timeout)
            .get_without_token("sys/seal-status");
        let status: Result<SealStatus, RequestError> = call.json().await;
        status.is_ok_and(|status| !has_key_service(&status))
    }

    pub(super) fn renew_seal_test(&self, max_age: Duration) {
        let Some(leader) = self.cluster.state().leader_url() else {
            return;
        };
        let max_age = match self.seal_test.duration() {
            took if took < CHEAP => max_age,
            took => max_age.max(took * HOLDS_TIMES),
        };
        let node = self.node(&leader, self.cluster.change_timeout);
        let status = node.get_without_token("sys/seal-status");
        let role = node.get_without_token("sys/leader");
        let snapshot = self.snapshot_call(&leader, self.cluster.change_timeout);
        self.seal_test.renew(max_age, |last| async move {
            let result = test(status, snapshot, role).await;
            // An error shows nothing about the seal.
            result.unwrap_or(last.or(Some(Note::SealUntested)))
        });
    }
}

/// A static seal has its key in memory.
fn has_key_service(status: &SealStatus) -> bool {
    status.is_automatic() && status.seal_type() != "static"
}

async fn test(status: Call, snapshot: Call, role: Call) -> Result<Option<Note>, RequestError> {
    let status: SealStatus = status.json().await?;
    if !status.is_automatic() {
        return Ok(Some(Note::ManualUnseal));
    }
    if !has_key_service(&status) {
        return Ok(None);
    }
    let has_timed_out = match is_complete(snapshot).await {
        Ok(true) => return Ok(None),
        Ok(false) => false,
        // A key service that drops requests makes the leader wait.
        Err(RequestError::TimedOut(_)) => true,
        Err(other) => return Err(other),
    };
    // A leader that steps down or stops also cuts a snapshot off.
    let role: SysLeader = role.json().await?;
    if !role.is_self {
        return Err(RequestError::Broken);
    }
    Ok(Some(Note::SealUnusable {
        seal: one_line(status.seal_type(), MOST_TYPE_CHARACTERS),
        has_timed_out,
    }))
}

/// Whether the gzip stream ends with its checksum, which the leader writes last.
async fn is_complete(snapshot: Call) -> Result<bool, RequestError> {
    let mut stream = snapshot.stream().await?;
    let mut archive = GzDecoder::new(Discard::default());
    while let Some(chunk) = next_chunk(&mut stream).await? {
        if !unpack(&mut archive, &chunk)? {
            return Ok(false);
        }
    }
    Ok(archive.try_finish().is_ok())
}

/// Whether `chunk` continues the gzip stream. Too much data is an error, because it shows nothing about the seal.
fn unpack(archive: &mut GzDecoder<Discard>, chunk: &[u8]) -> Result<bool, RequestError> {
    archive.get_mut().compressed += u64::try_from(chunk.len()).unwrap_or(0);
    let too_large = RequestError::TooLarge(SNAPSHOT_BYTES.most_usize());
    if archive.get_ref().compressed > SNAPSHOT_BYTES.most {
        return Err(too_large);
    }
    match archive.write_all(chunk) {
        Err(error) if error.kind() == io::ErrorKind::FileTooLarge => Err(too_large),
        written => Ok(written.is_ok()),
    }
}

/// Takes what a snapshot may unpack to, and keeps nothing.
#[derive(Default)]
struct Discard {
    compressed: u64,
    unpacked: u64,
}

impl io::Write for Discard {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.unpacked += u64::try_from(bytes.len()).unwrap_or(0);
        check_expansion(self.compressed, self.unpacked)?;
        if self.unpacked > SNAPSHOT_UNPACKED.most {
            return Err(SNAPSHOT_UNPACKED.exceeded());
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use flate2::{Compression, write::GzEncoder};

    use super::*;

    fn zeros(bytes: usize) -> Vec<u8> {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
        gzip.write_all(&vec![0; bytes]).unwrap();
        gzip.finish().unwrap()
    }

    #[test]
    fn gzip_bomb_is_refused_after_a_few_megabytes() {
        let mut archive = GzDecoder::new(Discard::default());
        let result = unpack(&mut archive, &zeros(12 << 20));
        assert!(matches!(result, Err(RequestError::TooLarge(_))));
        assert!(archive.get_ref().unpacked < 8 << 20);
    }

    #[test]
    fn small_snapshot_may_compress_well() {
        let mut archive = GzDecoder::new(Discard::default());
        assert!(matches!(unpack(&mut archive, &zeros(1 << 20)), Ok(true)));
        assert!(archive.try_finish().is_ok());
    }
}
