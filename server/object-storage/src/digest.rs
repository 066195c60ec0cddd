//! Size and SHA-256 of content while it is copied.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::StorageError;

/// Identifies content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    pub bytes: u64,
    /// In lowercase hexadecimal.
    pub sha256: String,
}

impl Digest {
    #[must_use]
    pub fn of(content: &[u8]) -> Self {
        let mut digester = Digester::default();
        digester.update(content);
        digester.finish()
    }

    /// Reads a file completely. Blocks the thread.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn of_file(path: &Path) -> io::Result<Self> {
        let mut reader = DigestReader {
            inner: File::open(path)?,
            digester: Digester::default(),
        };
        io::copy(&mut reader, &mut io::sink())?;
        Ok(reader.digester.finish())
    }
}

#[derive(Default)]
pub struct Digester {
    bytes: u64,
    hash: Sha256,
}

impl Digester {
    pub fn update(&mut self, content: &[u8]) {
        self.bytes += u64::try_from(content.len()).unwrap_or(0);
        self.hash.update(content);
    }

    pub fn finish(self) -> Digest {
        Digest {
            bytes: self.bytes,
            sha256: format!("{:x}", self.hash.finalize()),
        }
    }
}

/// Computes the digest of everything that is read through it.
pub struct DigestReader<R> {
    pub inner: R,
    pub digester: Digester,
}

impl<R: Read> Read for DigestReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(buffer)?;
        self.digester
            .update(buffer.get(..length).unwrap_or_default());
        Ok(length)
    }
}

pub(crate) fn check(expected: &Digest, found: &Digest, what: &str) -> Result<(), StorageError> {
    if expected == found {
        return Ok(());
    }
    Err(StorageError::Changed(format!(
        "{what} has changed: expected {} bytes with SHA-256 {}, found {} bytes with SHA-256 {}",
        expected.bytes, expected.sha256, found.bytes, found.sha256
    )))
}
