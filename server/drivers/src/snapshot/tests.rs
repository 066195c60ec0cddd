#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::io::Write;

use flate2::{Compression, write::GzEncoder};
use sha2::{Digest, Sha256};

use super::{SnapshotError, hex, verify, verify_reader};

/// Data without repetition, so that any damage is noticed.
fn state() -> Vec<u8> {
    let mut seed = 7_u32;
    (0..20_000)
        .map(|_| {
            seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            seed.to_be_bytes()[0]
        })
        .collect()
}

fn meta(size: usize) -> String {
    format!(
        r#"{{"Version":1,"ID":"bolt-snapshot","Index":136,"Term":3,"Peers":null,"Configuration":{{"Servers":[{{"Suffrage":0,"ID":"n1","Address":"127.0.0.1:9301"}},{{"Suffrage":1,"ID":"n4","Address":"127.0.0.1:9331"}}]}},"ConfigurationIndex":52,"Size":{size}}}"#
    )
}

fn sums(meta: &str, state: &[u8]) -> String {
    let digest = |bytes: &[u8]| hex(&Sha256::digest(bytes));
    format!(
        "{}  meta.json\n{}  state.bin\n",
        digest(meta.as_bytes()),
        digest(state)
    )
}

/// Whether an archive has its closing blocks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ArchiveEnd {
    Closed,
    Cut,
}

/// An archive of the parts in this order, with or without its closing blocks.
fn archive(parts: &[(&str, &[u8])], end: ArchiveEnd) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, content) in parts {
        let mut header = tar::Header::new_gnu();
        header.set_size(u64::try_from(content.len()).unwrap());
        header.set_mode(0o600);
        builder.append_data(&mut header, name, *content).unwrap();
    }
    let mut bytes = builder.into_inner().unwrap();
    if end == ArchiveEnd::Cut {
        bytes.truncate(bytes.len() - 1024);
    }
    let mut gzip = GzEncoder::new(Vec::new(), Compression::none());
    gzip.write_all(&bytes).unwrap();
    gzip.finish().unwrap()
}

fn whole() -> Vec<u8> {
    let state = state();
    let meta = meta(20_000);
    let sums = sums(&meta, &state);
    archive(
        &[
            ("meta.json", meta.as_bytes()),
            ("state.bin", &state),
            ("SHA256SUMS", sums.as_bytes()),
            ("SHA256SUMS.sealed", &[7; 191]),
        ],
        ArchiveEnd::Closed,
    )
}

fn broken(bytes: &[u8]) -> SnapshotError {
    verify_reader(bytes).unwrap_err()
}

#[test]
fn reads_index_term_and_members_of_snapshot() {
    let bytes = whole();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("one.snap");
    std::fs::write(&file, &bytes).unwrap();
    let verified = verify(&file).unwrap();
    assert_eq!(
        (verified.index, verified.term, verified.configuration_index),
        (Some(136), Some(3), Some(52))
    );
    assert_eq!(
        verified.members,
        [("n1".to_owned(), true), ("n4".to_owned(), false)]
    );
    assert_eq!(verified.bytes, u64::try_from(bytes.len()).unwrap());
    assert_eq!(verified.sha256, hex(&Sha256::digest(&bytes)));
}

#[test]
fn accident_22_detects_snapshot_truncated_anywhere() {
    let bytes = whole();
    for cut in [
        1,
        8,
        9,
        600,
        1024,
        3 * 1024,
        10 * 1024,
        bytes.len() - 30,
        bytes.len() - 1,
    ] {
        let cut_file = &bytes[..bytes.len() - cut];
        assert!(verify_reader(cut_file).is_err(), "cut by {cut} bytes");
    }
}

#[test]
fn accident_22_detects_truncated_but_closed_stream() {
    // Such a file results if the server fails in the middle but still closes its gzip stream
    // properly.
    let state = state();
    let meta = meta(20_000);
    let sums = sums(&meta, &state);
    let meta = ("meta.json", meta.as_bytes());
    let state = ("state.bin", &state[..]);
    let sums = ("SHA256SUMS", sums.as_bytes());
    assert!(matches!(
        broken(&archive(&[meta, state], ArchiveEnd::Closed)),
        SnapshotError::Missing("SHA256SUMS")
    ));
    assert!(matches!(
        broken(&archive(&[meta, state, sums], ArchiveEnd::Closed)),
        SnapshotError::Missing("SHA256SUMS.sealed")
    ));
    let empty = ("SHA256SUMS.sealed", &[][..]);
    assert!(matches!(
        broken(&archive(&[meta, state, sums, empty], ArchiveEnd::Closed)),
        SnapshotError::Empty(_)
    ));
    let sealed = ("SHA256SUMS.sealed", &[7; 191][..]);
    assert!(matches!(
        broken(&archive(&[meta, state, sums, sealed], ArchiveEnd::Cut)),
        SnapshotError::NoEnd | SnapshotError::Cut(_)
    ));
    assert!(matches!(
        broken(&archive(&[meta, sums, state, sealed], ArchiveEnd::Closed)),
        SnapshotError::OutOfOrder(_)
    ));
}

#[test]
fn detects_any_flipped_bit() {
    let bytes = whole();
    // Start after the gzip header and the padding bits of the first block, which no checksum
    // covers.
    for at in (15..bytes.len()).step_by(997) {
        let mut damaged = bytes.clone();
        damaged[at] ^= 0x10;
        assert!(
            verify_reader(&damaged[..]).is_err(),
            "bit flipped in byte {at}"
        );
    }
}

#[test]
fn detects_wrong_digest_in_valid_archive() {
    let state = state();
    let meta = meta(20_000);
    let sums = sums(&meta, b"another state");
    let parts = [
        ("meta.json", meta.as_bytes()),
        ("state.bin", &state[..]),
        ("SHA256SUMS", sums.as_bytes()),
        ("SHA256SUMS.sealed", &[7; 191][..]),
    ];
    assert!(
        matches!(broken(&archive(&parts, ArchiveEnd::Closed)), SnapshotError::Digest(name) if name == "state.bin")
    );
}

#[test]
fn rejects_other_files() {
    assert!(matches!(broken(b"hello"), SnapshotError::NotGzip));
    assert!(matches!(broken(b""), SnapshotError::NotGzip));
    let foreign = archive(&[("readme.txt", b"x")], ArchiveEnd::Closed);
    assert!(matches!(broken(&foreign), SnapshotError::OutOfOrder(_)));
    let mut longer = whole();
    longer.extend_from_slice(b"more");
    assert!(matches!(broken(&longer), SnapshotError::Trailing));
}
