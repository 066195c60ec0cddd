//! Parses external copies in any format: checkpoint files, lines of a syslog receiver, objects. It does not
//! check signatures; verification does.

use std::{
    collections::{BTreeMap, HashSet},
    io::{self, BufRead},
};

use quorate_limits::{
    AUDIT_LINE_BYTES, COPIED_CHECKPOINT_BYTES, COPIED_ENTRIES, REPEATED_CHECKPOINT_BYTES,
};
use serde::Deserialize;

use crate::{
    checkpoint::{CheckpointReader, Signed},
    tree::{Hash, leaf},
};

/// The start of a checkpoint within a syslog line, and of an entry within any line.
const CHECKPOINT: &str = "{\"quorate_checkpoint\":";
const ENTRY: &str = "{\"seq\":";
/// The start of a part of an entry that is too long for one syslog message.
const ENTRY_PART: &str = "{\"quorate_entry\":";
/// One is enough to fail a verification.
const MAX_DIFFERING: usize = 100;

/// Everything found in the copies.
#[derive(Clone, Debug, Default)]
pub struct ExternalCopies {
    pub checkpoints: Vec<Signed>,
    /// Leaf hash of each entry, by sequence number.
    pub entries: BTreeMap<u64, Hash>,
    /// The first entries with two different copies.
    pub differing: Vec<u64>,
    /// Truncated lines, caused by a receiver's limit or the end of a file.
    pub cut: u64,
    checkpoint_bytes: usize,
}

/// The checkpoints that one file has had so far.
#[derive(Default)]
struct SeenCheckpoints {
    digests: HashSet<Hash>,
    repeated_bytes: usize,
}

#[derive(Deserialize)]
struct CheckpointLine {
    quorate_checkpoint: String,
}

#[derive(Deserialize)]
struct EntryPartLine {
    quorate_entry: u64,
    leaf: String,
}

#[derive(Deserialize)]
struct CopiedHead {
    seq: u64,
}

impl ExternalCopies {
    /// Adds a text.
    ///
    /// # Errors
    /// Those of [`Self::read_from`].
    pub fn read(&mut self, text: &str) -> io::Result<()> {
        self.read_from(text.as_bytes())
    }

    /// Adds the content of a file, line by line: the log of a syslog server can have any size.
    ///
    /// # Errors
    /// `InvalidData` if it contains neither a checkpoint nor an entry, `FileTooLarge` above a limit, or an error of
    /// `file`.
    pub fn read_from(&mut self, mut file: impl BufRead) -> io::Result<()> {
        // `None` once the file has turned out not to be a file of checkpoints.
        let mut reader = Some(CheckpointReader::default());
        let mut notes: Vec<String> = Vec::new();
        let mut seen = SeenCheckpoints::default();
        let mut has_copy = false;
        while let Some(line) = AUDIT_LINE_BYTES.read_line(&mut file)? {
            let line = String::from_utf8_lossy(&line);
            let ended = reader.as_mut().map(|reader| reader.add_line(&line));
            match ended {
                Some(Ok(Some(note))) => notes.extend(self.count_if_new(note, &mut seen)?),
                Some(Err(_)) => reader = None,
                Some(Ok(None)) | None => {}
            }
            has_copy |= self.line(line.lines().next().unwrap_or_default(), &mut seen)?;
        }
        match reader.map(CheckpointReader::finish) {
            Some(Some(note)) => notes.extend(self.count_if_new(note, &mut seen)?),
            Some(None) => {}
            None => notes.clear(),
        }
        let notes = notes.into_iter().map(|note| Signed::parse(&note));
        let notes = notes.collect::<Result<Vec<_>, _>>().unwrap_or_default();
        if notes.is_empty() && !has_copy {
            let text = "it contains no checkpoints and no entries";
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        self.checkpoints.extend(notes);
        Ok(())
    }

    /// Counts a checkpoint towards the limits. Returns it unless the file has had it before.
    fn count_if_new(
        &mut self,
        note: String,
        seen: &mut SeenCheckpoints,
    ) -> io::Result<Option<String>> {
        let is_new = seen.digests.insert(leaf(note.as_bytes()));
        let (bytes, limit) = if is_new {
            (&mut self.checkpoint_bytes, &COPIED_CHECKPOINT_BYTES)
        } else {
            (&mut seen.repeated_bytes, &REPEATED_CHECKPOINT_BYTES)
        };
        *bytes += note.len();
        if *bytes > limit.most_usize() {
            return Err(limit.exceeded());
        }
        Ok(is_new.then_some(note))
    }

    /// Returns whether the line has a checkpoint or an entry, complete or not.
    fn line(&mut self, line: &str, seen: &mut SeenCheckpoints) -> io::Result<bool> {
        let from = |mark: &str| line.find(mark).and_then(|at| line.get(at..));
        if let Some(json) = from(CHECKPOINT) {
            match serde_json::from_str::<CheckpointLine>(json.trim_end()) {
                Ok(parsed) => self.checkpoint(parsed.quorate_checkpoint, seen)?,
                Err(_) => self.cut += 1,
            }
        } else if let Some(entry) = from(ENTRY) {
            match serde_json::from_str::<CopiedHead>(entry) {
                Ok(head) => self.entry(head.seq, leaf(entry.as_bytes()))?,
                Err(_) => self.cut += 1,
            }
        } else if let Some(json) = from(ENTRY_PART) {
            let part = serde_json::from_str::<EntryPartLine>(json).ok();
            match part.and_then(|part| Some((part.quorate_entry, Hash::parse(&part.leaf)?))) {
                Some((seq, hash)) => self.entry(seq, hash)?,
                None => self.cut += 1,
            }
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    fn checkpoint(&mut self, note: String, seen: &mut SeenCheckpoints) -> io::Result<()> {
        if let Some(note) = self.count_if_new(note, seen)? {
            match Signed::parse(&note) {
                Ok(signed) => self.checkpoints.push(signed),
                Err(_) => self.cut += 1,
            }
        }
        Ok(())
    }

    /// Delivery is at least once, so identical duplicates are normal.
    fn entry(&mut self, seq: u64, hash: Hash) -> io::Result<()> {
        let other = self.entries.insert(seq, hash);
        if other.is_some_and(|other| other != hash)
            && self.differing.len() < MAX_DIFFERING
            && !self.differing.contains(&seq)
        {
            self.differing.push(seq);
        }
        if self.entries.len() > COPIED_ENTRIES.most_usize() {
            return Err(COPIED_ENTRIES.exceeded());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{checkpoint::Checkpoint, note::SigningKey};

    fn note(size: u64) -> String {
        let key = SigningKey::of_seed("example.com/log", [3; 32]).unwrap();
        let checkpoint = Checkpoint {
            origin: "example.com/log".to_owned(),
            size,
            root: leaf(&size.to_be_bytes()),
        };
        checkpoint.sign(&[key]).unwrap()
    }

    #[test]
    fn finds_checkpoints_and_entries_in_receiver_lines() {
        let line = serde_json::json!({ "quorate_checkpoint": note(7) });
        let entry = r#"{"seq":3,"text":"Größe [\"x\"]"}"#;
        let text = format!(
            "Nov 21 14:00:00 raft-1 quorate[7] {line}\n\
             <110>1 - raft-1 quorate 7 intent [a@1 b=\"{{\\\"seq\\\":9\"] \u{feff}{entry}\n\
             Nov 21 14:00:00 raft-1 other: nothing of ours\n\
             Nov 21 14:00:00 raft-1 quorate: {{\"seq\":4,\"te\n"
        );
        let mut gathered = ExternalCopies::default();
        gathered.read(&text).unwrap();
        gathered.read(&(note(8) + "\n" + &note(9))).unwrap();
        let sizes: Vec<u64> = gathered
            .checkpoints
            .iter()
            .map(|signed| signed.checkpoint.size)
            .collect();
        assert_eq!(sizes, [7, 8, 9]);
        assert_eq!(gathered.entries.len(), 1);
        assert_eq!(gathered.entries[&3], leaf(entry.as_bytes()));
        assert_eq!(gathered.cut, 1);
        // Identical duplicates are accepted; a different one is not.
        gathered.read(&format!("{entry}\n{{\"seq\":3}}\n")).unwrap();
        assert_eq!(gathered.differing, [3]);
        assert!(gathered.read("nothing\n").is_err());
        assert!(gathered.read("").is_err());
    }

    #[test]
    fn keeps_a_repeated_checkpoint_once_and_refuses_too_many_different_ones() {
        let in_syslog = |size| {
            format!(
                "{}\n",
                serde_json::json!({ "quorate_checkpoint": note(size) })
            )
        };
        for text in [note(1) + &note(2), in_syslog(1) + &in_syslog(2)] {
            let mut gathered = ExternalCopies::default();
            gathered.read(&text.repeat(3)).unwrap();
            assert_eq!(gathered.checkpoints.len(), 2);
            gathered.checkpoint_bytes = COPIED_CHECKPOINT_BYTES.most_usize();
            let error = gathered.read(&text).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);
        }
    }

    #[test]
    fn lists_only_the_first_entries_whose_copies_differ() {
        let mut gathered = ExternalCopies::default();
        for seq in 0..200 {
            let copies = format!("{{\"seq\":{seq}}}\n{{\"seq\": {seq}}}\n");
            gathered.read(&copies.repeat(2)).unwrap();
        }
        assert_eq!(gathered.differing, Vec::from_iter(0..100_u64));
    }
}
