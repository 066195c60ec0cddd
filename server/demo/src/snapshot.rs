//! Snapshot files: one line of metadata, then the state; written atomically.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
};

use crate::{
    types::{MachineSnapshot, SnapshotMeta},
    writer::io_error,
};

const PREFIX: &str = "snapshot-";

/// Writes and syncs a temporary file, renames it, syncs the folder, and then deletes older snapshots.
///
/// # Errors
/// If any disk operation fails; an older snapshot then remains.
pub fn write(dir: &Path, meta: &SnapshotMeta, data: &[u8]) -> io::Result<()> {
    let partial = dir.join("partial");
    let mut file = File::create(&partial)?;
    serde_json::to_writer(&mut file, meta).map_err(io_error)?;
    file.write_all(b"\n")?;
    file.write_all(data)?;
    file.sync_all()?;
    let name = name(meta);
    fs::rename(&partial, dir.join(&name))?;
    File::open(dir)?.sync_all()?;
    for (_, older) in files(dir)?
        .into_iter()
        .filter(|(_, path)| !path.ends_with(&name))
    {
        fs::remove_file(older)?;
    }
    Ok(())
}

/// The newest snapshot, if any.
///
/// # Errors
/// If it cannot be read or is invalid.
pub fn read(dir: &Path) -> io::Result<Option<MachineSnapshot>> {
    let Some((_, newest)) = files(dir)?.into_iter().max() else {
        return Ok(None);
    };
    let bytes = fs::read(newest)?;
    let end = bytes
        .iter()
        .position(|byte| *byte == b'\n')
        .unwrap_or(bytes.len());
    let (meta, data) = bytes.split_at(end);
    let meta = serde_json::from_slice(meta).map_err(io_error)?;
    Ok(Some(MachineSnapshot {
        meta,
        snapshot: data.get(1..).unwrap_or_default().to_vec(),
    }))
}

fn name(meta: &SnapshotMeta) -> String {
    let position = meta
        .last_log_id
        .as_ref()
        .map(|id| (id.committed_leader_id().term, id.index()));
    let (term, index) = position.unwrap_or_default();
    format!("{PREFIX}{term}-{index}")
}

/// All snapshot files with (index, term).
fn files(dir: &Path) -> io::Result<Vec<((u64, u64), PathBuf)>> {
    let mut found = Vec::new();
    for file in fs::read_dir(dir)? {
        let path = file?.path();
        let name = path
            .file_name()
            .and_then(|name| name.to_str())
            .unwrap_or_default();
        let position = name
            .strip_prefix(PREFIX)
            .and_then(|rest| rest.split_once('-'));
        let Some((term, index)) = position else {
            continue;
        };
        if let (Ok(term), Ok(index)) = (term.parse(), index.parse()) {
            found.push(((index, term), path));
        }
    }
    Ok(found)
}
