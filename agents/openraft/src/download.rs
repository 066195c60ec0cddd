//! `POST snapshot`: the host's snapshot in the archive format of the protocol.

use std::io;

use openraft::{RaftTypeConfig, storage::RaftStateMachine};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::{GROUP, Host, Refusal, raft_core::Core};

const FORMAT: u32 = 1;
/// The two empty blocks that end a tar archive.
const END_BYTES: usize = 1_024;

/// The position of this node's response in the archive.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Part {
    number: u64,
    of: u64,
}

impl Part {
    pub(crate) fn new(number: u64, of: u64) -> Result<Self, Refusal> {
        if (1..=of).contains(&number) {
            Ok(Self { number, of })
        } else {
            Err(Refusal::malformed("`part` must be between 1 and `parts`."))
        }
    }

    /// The entries, followed by their checksums.
    fn pack(self, entries: &[(&str, &[u8])]) -> io::Result<Vec<u8>> {
        let mut archive = tar::Builder::new(Vec::new());
        let mut append = |name: &str, content: &[u8]| -> io::Result<()> {
            let mut header = tar::Header::new_gnu();
            header.set_size(u64::try_from(content.len()).map_err(io::Error::other)?);
            header.set_mode(0o600);
            let path = format!("quorate-snapshot/{}/{name}", self.number);
            archive.append_data(&mut header, path, content)
        };
        let mut sums = String::new();
        for &(name, content) in entries {
            append(name, content)?;
            sums += &format!("{:x}  {name}\n", Sha256::digest(content));
        }
        append("SHA256SUMS", sums.as_bytes())?;
        let mut bytes = archive.into_inner()?;
        if self.number < self.of {
            bytes.truncate(bytes.len().saturating_sub(END_BYTES));
        }
        Ok(bytes)
    }
}

impl<C, SM, H> Core<C, SM, H>
where
    C: RaftTypeConfig<Term = u64>,
    SM: RaftStateMachine<C>,
    H: Host<C>,
{
    pub(crate) async fn archive_snapshot(&self, part: Part) -> Result<Vec<u8>, Refusal> {
        let export = self.host.export_snapshot().ok_or_else(not_supported)?;
        self.take_snapshot().await?;
        let exported = export.await.map_err(Refusal::export_failed)?;
        let position = exported.meta.last_log_id.as_ref();
        let position = position.map(|id| self.log_position(id));
        let position = position.ok_or_else(|| Refusal::export_failed("it has no entries"))?;
        let meta = json!({
            "format": FORMAT,
            "implementation": "openraft",
            "program": self.host.program(),
            "cluster_id": self.host.cluster_id(),
            "member": self.host.member_of(self.raft.node_id()),
            "parts": part.of,
        });
        let mut group = json!({
            "group": GROUP,
            "index": position.index,
            "term": position.term,
            "members": self.members(&exported.meta.last_membership),
        });
        let burned = self.host.burned();
        let burned: Vec<String> = burned.iter().map(|id| self.host.member_of(id)).collect();
        if !burned.is_empty() {
            group["burned"] = json!(burned);
        }
        let (meta, group) = (meta.to_string(), group.to_string());
        let entries = [
            ("meta.json", meta.as_bytes()),
            ("1/group.json", group.as_bytes()),
            ("1/state", exported.snapshot.as_slice()),
        ];
        part.pack(&entries).map_err(Refusal::export_failed)
    }
}

fn not_supported() -> Refusal {
    Refusal::rule("not-supported", "This program offers no snapshot download.")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn parts_form_one_archive() {
        let pack = |number| {
            let entries = [("meta.json", "{}".as_bytes())];
            Part::new(number, 2).unwrap().pack(&entries).unwrap()
        };
        let whole = [pack(1), pack(2)].concat();
        let mut archive = tar::Archive::new(whole.as_slice());
        let entries = archive.entries().unwrap();
        let paths: Vec<String> = entries
            .map(|entry| entry.unwrap().path().unwrap().display().to_string())
            .collect();
        let expected = ["1/meta.json", "1/SHA256SUMS", "2/meta.json", "2/SHA256SUMS"];
        assert_eq!(
            paths,
            expected.map(|name| format!("quorate-snapshot/{name}"))
        );
    }
}
