//! The only functions that read a file or a line into memory. They count what arrives, because a device or a pipe
//! has no size. All block the thread.

use std::{
    fs::File,
    io::{self, BufRead, Read},
    path::Path,
};

use crate::{ENCRYPTION_HEADER_BYTES, FILE_BYTES, Limit};

/// The content of a small file.
///
/// # Errors
/// `FileTooLarge` above [`FILE_BYTES`], or an error of the file system.
pub fn read_file(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    FILE_BYTES.read(File::open(path)?)
}

/// Like [`read_file`], for text.
///
/// # Errors
/// Also `InvalidData` if it is not UTF-8.
pub fn read_text(path: impl AsRef<Path>) -> io::Result<String> {
    FILE_BYTES.read_text(File::open(path)?)
}

/// Call this before `age` gets a file: it reads a header of any length into memory, and parses it again after each
/// line. `head` is the file up to [`ENCRYPTION_HEADER_BYTES`].
///
/// # Errors
/// `InvalidData` unless the header ends within `head`.
pub fn check_encryption_header(head: &[u8]) -> io::Result<()> {
    /// The version, two lines for each recipient, and the MAC.
    const MAX_LINES: usize = 512;
    /// `--- `, 43 characters and the line end.
    const MAC_LINE_BYTES: usize = 48;
    let mut lines = head.split_inclusive(|byte| *byte == b'\n').take(MAX_LINES);
    if lines.any(|line| line.starts_with(b"--- ") && line.len() == MAC_LINE_BYTES) {
        return Ok(());
    }
    let text = format!(
        "its header is truncated, or {}",
        ENCRYPTION_HEADER_BYTES.exceeded()
    );
    Err(io::Error::new(io::ErrorKind::InvalidData, text))
}

impl Limit {
    /// Reads `source` to its end.
    ///
    /// # Errors
    /// `FileTooLarge` above this limit, or an error of `source`.
    pub fn read(&self, source: impl Read) -> io::Result<Vec<u8>> {
        let mut content = Vec::new();
        source.take(self.most + 1).read_to_end(&mut content)?;
        self.check_length(content)
    }

    /// Like [`Self::read`], for text.
    ///
    /// # Errors
    /// Also `InvalidData` if it is not UTF-8.
    pub fn read_text(&self, source: impl Read) -> io::Result<String> {
        String::from_utf8(self.read(source)?)
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "it is not valid UTF-8"))
    }

    /// The next line with its line end, or `None` at the end of `source`.
    ///
    /// # Errors
    /// Those of [`Self::read`].
    pub fn read_line(&self, source: impl BufRead) -> io::Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        source.take(self.most + 1).read_until(b'\n', &mut line)?;
        let line = self.check_length(line)?;
        Ok((!line.is_empty()).then_some(line))
    }

    /// Counts one rejection, and returns its error.
    #[must_use]
    pub fn exceeded(&self) -> io::Error {
        self.count_reached();
        let text = format!("it exceeds the limit of {}", self.amount());
        io::Error::new(io::ErrorKind::FileTooLarge, text)
    }

    fn check_length(&self, content: Vec<u8>) -> io::Result<Vec<u8>> {
        if content.len() > self.most_usize() {
            return Err(self.exceeded());
        }
        Ok(content)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    static FOUR: Limit = Limit::new("four", 4, "bytes", None, "");

    #[test]
    fn reads_up_to_the_limit_and_refuses_more() {
        assert_eq!(FOUR.read(&b"1234"[..]).unwrap(), b"1234");
        assert!(FOUR.read(&b"12345"[..]).is_err());
        let mut lines = &b"123\n1"[..];
        assert_eq!(FOUR.read_line(&mut lines).unwrap().unwrap(), b"123\n");
        assert_eq!(FOUR.read_line(&mut lines).unwrap().unwrap(), b"1");
        assert_eq!(FOUR.read_line(&mut lines).unwrap(), None);
        assert!(FOUR.read_line(&b"1234\n"[..]).is_err());
    }

    #[test]
    fn endless_device_is_refused_with_the_limit() {
        let error = read_text("/dev/zero").unwrap_err();
        assert_eq!(error.to_string(), "it exceeds the limit of 8 MiB per file");
    }
}
