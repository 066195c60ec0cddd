//! The reader of tar archives from outside: snapshots and backups. It does not know their content.
//!
//! `tar` reads long names and PAX headers into memory, whatever size they announce. Its raw mode does not, but
//! cannot read a file of 8 GiB or more that Go has written, because only the PAX header has that size. So this
//! limits how much `tar` gets between two files.

use std::{
    cell::Cell,
    io::{self, Read},
    rc::Rc,
};

use crate::{ARCHIVE_EXPANSION, ARCHIVE_HEADER_BYTES};

/// A small archive is mostly padding, which compresses well.
const ALWAYS_UNPACKED: u64 = 4 * 1024 * 1024;

/// # Errors
/// `FileTooLarge` if `unpacked` bytes are too many for `compressed` ones.
pub fn check_expansion(compressed: u64, unpacked: u64) -> io::Result<()> {
    let most = compressed.saturating_mul(ARCHIVE_EXPANSION.most);
    if unpacked.saturating_sub(ALWAYS_UNPACKED) > most {
        return Err(ARCHIVE_EXPANSION.exceeded());
    }
    Ok(())
}

/// A tar archive of regular files.
pub struct BoundedArchive<R: Read> {
    archive: tar::Archive<Allowance<R>>,
    left: Rc<Cell<u64>>,
}

/// A file in an archive, and the reader of its content.
pub struct ArchiveFile<'a, R: Read> {
    pub name: String,
    /// What its header announces. The content of a truncated archive ends earlier.
    pub size: u64,
    content: tar::Entry<'a, Allowance<R>>,
}

impl<R: Read> BoundedArchive<R> {
    pub fn new(source: R) -> Self {
        let left = Rc::new(Cell::new(ARCHIVE_HEADER_BYTES.most));
        let allowance = Allowance {
            source,
            left: Rc::clone(&left),
        };
        let archive = tar::Archive::new(allowance);
        Self { archive, left }
    }

    /// The files in their order. Anything else, such as a link or a sparse file, is an error.
    ///
    /// # Errors
    /// If this is called twice.
    pub fn files(&mut self) -> io::Result<impl Iterator<Item = io::Result<ArchiveFile<'_, R>>>> {
        let left = Rc::clone(&self.left);
        Ok(self.archive.entries()?.map(move |entry| {
            let content = entry?;
            if !content.header().entry_type().is_file() {
                let text = "the archive has an entry that is not a regular file";
                return Err(io::Error::new(io::ErrorKind::InvalidData, text));
            }
            let name = String::from_utf8_lossy(&content.path_bytes()).into_owned();
            let size = content.size();
            // `tar` passes the whole content, read or not, before it gets to the next headers.
            left.set(size.saturating_add(ARCHIVE_HEADER_BYTES.most));
            Ok(ArchiveFile {
                name,
                size,
                content,
            })
        }))
    }
}

impl<R: Read> Read for ArchiveFile<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.content.read(buffer)
    }
}

/// Fails once it has passed on `left` bytes.
struct Allowance<R> {
    source: R,
    left: Rc<Cell<u64>>,
}

impl<R: Read> Read for Allowance<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.left.get() == 0 {
            return Err(ARCHIVE_HEADER_BYTES.exceeded());
        }
        let mut allowed = self.source.by_ref().take(self.left.get());
        let length = allowed.read(buffer)?;
        self.left.set(allowed.limit());
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use tar::EntryType;

    use super::*;

    fn header(kind: EntryType, size: u64) -> Vec<u8> {
        let mut header = tar::Header::new_gnu();
        header.set_path("state.bin").unwrap();
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_cksum();
        header.as_bytes().to_vec()
    }

    /// The sizes of the files in an archive that continues with endless zeros.
    fn sizes(beginning: &[u8]) -> io::Result<Vec<u64>> {
        let mut archive = BoundedArchive::new(beginning.chain(io::repeat(0)));
        let files = archive.files()?;
        files.map(|file| Ok(file?.size)).collect()
    }

    #[test]
    fn refuses_huge_header_of_any_file() {
        let large_file = [header(EntryType::Regular, 1 << 20), vec![1; 1 << 20]].concat();
        assert_eq!(sizes(&large_file).unwrap(), [1 << 20]);
        for kind in [
            EntryType::GNULongName,
            EntryType::GNULongLink,
            EntryType::XHeader,
        ] {
            for before in [Vec::new(), large_file.clone()] {
                let error = sizes(&[before, header(kind, 6 << 30)].concat()).unwrap_err();
                assert_eq!(error.kind(), io::ErrorKind::FileTooLarge, "{kind:?}");
            }
        }
    }

    #[test]
    fn refuses_entry_that_is_no_regular_file() {
        for kind in [EntryType::Symlink, EntryType::GNUSparse, EntryType::Fifo] {
            assert!(sizes(&header(kind, 0)).is_err(), "{kind:?}");
        }
    }

    #[test]
    fn takes_size_from_pax_header() {
        let mut record = b"15 size=100000\n".to_vec();
        record.resize(512, 0);
        let file = header(EntryType::Regular, 0);
        let bytes = [header(EntryType::XHeader, 15), record, file].concat();
        assert_eq!(sizes(&bytes).unwrap(), [100_000]);
    }
}
