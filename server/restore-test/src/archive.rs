//! What a verified snapshot of OpenBao or Vault shows without keys.

use std::{
    fs::File,
    io::{self, BufReader, Read},
    path::Path,
};

use flate2::read::GzDecoder;
use prost::Message;
use quorate_limits::{BoundedArchive, SNAPSHOT_PART_BYTES};

#[derive(Default)]
pub(super) struct Contents {
    pub entries: u64,
    /// A static seal uses a key only if it is configured with this ID.
    pub key_id: String,
}

/// `BlobInfo` of go-kms-wrapping.
#[derive(Message)]
struct Sealed {
    #[prost(message, optional, tag = "5")]
    key: Option<SealedWith>,
}

#[derive(Message)]
struct SealedWith {
    #[prost(string, tag = "3")]
    id: String,
}

/// Blocks the thread.
pub(super) fn read(file: &Path) -> io::Result<Contents> {
    let mut contents = Contents::default();
    let mut archive = BoundedArchive::new(GzDecoder::new(File::open(file)?));
    for part in archive.files()? {
        let part = part?;
        if part.name == "state.bin" {
            contents.entries = count_entries(BufReader::new(part))?;
        } else if part.name == "SHA256SUMS.sealed" {
            let bytes = SNAPSHOT_PART_BYTES.read(part)?;
            let key = Sealed::decode(bytes.as_slice())
                .ok()
                .and_then(|sealed| sealed.key);
            contents.key_id = key.map(|key| key.id).unwrap_or_default();
        }
    }
    Ok(contents)
}

/// Each entry follows its length, which is a varint.
fn count_entries(mut state: impl Read) -> io::Result<u64> {
    let mut entries = 0;
    let mut length = 0_u64;
    let mut shift = 0_u32;
    let mut byte = [0_u8];
    while state.read(&mut byte)? == 1 {
        let [byte] = byte;
        length |= u64::from(byte & 0x7f).checked_shl(shift).unwrap_or(0);
        shift = shift.saturating_add(7);
        if byte < 0x80 {
            io::copy(&mut (&mut state).take(length), &mut io::sink())?;
            (entries, length, shift) = (entries + 1, 0, 0);
        }
    }
    Ok(entries)
}
