//! Signed checkpoints (c2sp.org/tlog-checkpoint): the size and root of a log at one time.

use crate::{
    note::{MAX_NOTE, NoteError, SignedNote, SigningKey},
    tree::Hash,
};

/// The content of a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The log's name.
    pub origin: String,
    /// Number of entries.
    pub size: u64,
    pub root: Hash,
}

impl Checkpoint {
    /// The text that is signed.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{}\n{}\n{}\n", self.origin, self.size, self.root)
    }

    /// # Errors
    /// As [`SignedNote::sign`].
    pub fn sign(&self, keys: &[SigningKey]) -> Result<String, NoteError> {
        SignedNote::sign(&self.text(), keys)
    }

    /// Parses the note without checking signatures. Accepts exactly three lines in canonical form.
    #[must_use]
    pub fn of(note: &SignedNote) -> Option<Self> {
        let mut lines = note.text().lines();
        let read = Self {
            origin: lines.next()?.to_owned(),
            size: lines.next()?.parse().ok()?,
            root: Hash::parse(lines.next()?)?,
        };
        (read.text() == note.text()).then_some(read)
    }
}

/// A checkpoint with its signed note.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signed {
    pub checkpoint: Checkpoint,
    pub note: SignedNote,
}

impl Signed {
    /// # Errors
    /// `Malformed` if the text is not a note, or the note not a checkpoint.
    pub fn parse(text: &str) -> Result<Self, NoteError> {
        let note = SignedNote::parse(text)?;
        let checkpoint = Checkpoint::of(&note).ok_or(NoteError::Malformed)?;
        Ok(Self { checkpoint, note })
    }

    /// Parses a file of appended checkpoints in order.
    ///
    /// # Errors
    /// `Malformed` if the file contains anything else.
    pub fn all(text: &str) -> Result<Vec<Self>, NoteError> {
        let mut reader = CheckpointReader::default();
        let mut notes: Vec<String> = Vec::new();
        for line in text.split_inclusive('\n') {
            notes.extend(reader.add_line(line)?);
        }
        notes.extend(reader.finish());
        notes.iter().map(|note| Self::parse(note)).collect()
    }
}

/// Splits appended checkpoints into their notes, line by line.
#[derive(Default)]
pub(crate) struct CheckpointReader {
    note: String,
    is_signed: bool,
}

impl CheckpointReader {
    /// `line` has its line end. Returns the note that has ended before it.
    pub(crate) fn add_line(&mut self, line: &str) -> Result<Option<String>, NoteError> {
        let is_signature = line.starts_with('\u{2014}');
        let complete = (self.is_signed && !is_signature).then(|| std::mem::take(&mut self.note));
        self.is_signed = is_signature;
        if self.note.len() + line.len() > MAX_NOTE {
            return Err(NoteError::Malformed);
        }
        if !(self.note.is_empty() && line == "\n") {
            self.note.push_str(line);
        }
        Ok(complete)
    }

    /// The last note.
    pub(crate) fn finish(self) -> Option<String> {
        Some(self.note).filter(|note| !note.is_empty())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::tree::leaf;

    fn at(size: u64) -> Checkpoint {
        Checkpoint {
            origin: "example.com/log42".to_owned(),
            size,
            root: leaf(&size.to_be_bytes()),
        }
    }

    fn key() -> SigningKey {
        SigningKey::of_seed("example.com/log42", [3; 32]).unwrap()
    }

    #[test]
    fn reads_checkpoint_example_of_the_specification() {
        let text = "example.com/behind-the-sofa\n20852163\n\
            CsUYapGGPo4dkMgIAUqom/Xajj7h2fB2MPA3j2jxq2I=\n\n\u{2014} example.com/behind-the-sofa \
            Az3grlgtzPICa5OS8npVmf1Myq/5IZniMp+ZJurmRDeOoRDe4URYN7u5/Zhcyv2q1gGzGku9nTo+zyWE+xeMcTOAYQ8=\n";
        let signed = Signed::parse(text).unwrap();
        assert_eq!(signed.checkpoint.size, 20_852_163);
        assert_eq!(signed.checkpoint.origin, "example.com/behind-the-sofa");
    }

    #[test]
    fn checkpoint_round_trips_in_one_canonical_form() {
        let signed = Signed::parse(&at(7).sign(&[key()]).unwrap()).unwrap();
        assert_eq!(signed.checkpoint, at(7));
        for other in ["07", "+7", " 7", "7 ", "-7", "7\nmore"] {
            let text = at(7).text().replacen("\n7\n", &format!("\n{other}\n"), 1);
            let note = SignedNote::parse(&SignedNote::sign(&text, &[key()]).unwrap()).unwrap();
            assert_eq!(Checkpoint::of(&note), None, "{other:?}");
        }
    }

    #[test]
    fn reads_appended_checkpoints_with_or_without_blank_lines() {
        let notes: Vec<String> = (1..4)
            .map(|size| at(size).sign(&[key(), key()]).unwrap())
            .collect();
        for joint in ["", "\n", "\n\n"] {
            let all = Signed::all(&notes.join(joint)).unwrap();
            let sizes: Vec<u64> = all.iter().map(|signed| signed.checkpoint.size).collect();
            assert_eq!(sizes, [1, 2, 3]);
        }
        assert!(Signed::all("").unwrap().is_empty());
        assert!(Signed::all(&format!("{}cut off", notes[0])).is_err());
        let torn = &notes[1][..notes[1].len() - 10];
        assert!(Signed::all(&format!("{}{torn}", notes[0])).is_err());
    }
}
