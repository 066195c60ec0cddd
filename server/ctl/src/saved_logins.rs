//! The private file in which `quorate login` keeps the last login for each server, and all that are still valid.

use std::{
    fs::DirBuilder,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use etcetera::BaseStrategy as _;
use quorate_model::Timestamp;
use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

const FILE: &str = "logins.json";

/// It stays after a logout. Otherwise the next command would go to the server of an earlier login.
#[derive(Default, Serialize, Deserialize)]
pub struct SavedLogin {
    pub url: String,
    /// Additional certificate authorities, as PEM.
    pub authorities: Option<String>,
    /// The person who has approved it.
    pub name: String,
    pub token: Option<String>,
    /// By the clock of this machine.
    pub expires_at: Timestamp,
}

impl SavedLogin {
    pub fn minutes_left(&self) -> u64 {
        self.expires_at.since(quorate_clock::now()).div_ceil(60_000)
    }

    /// As far as this machine knows.
    pub fn is_valid(&self) -> bool {
        self.token.is_some() && self.minutes_left() > 0
    }
}

/// Newest first. A damaged file counts as empty, so that the next login replaces it.
pub fn read() -> anyhow::Result<Vec<SavedLogin>> {
    let path = directory()?.join(FILE);
    match quorate_limits::read_file(&path) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes).unwrap_or_default()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
    }
}

pub fn update(change: impl FnOnce(&mut Vec<SavedLogin>)) -> anyhow::Result<()> {
    let mut logins = read()?;
    change(&mut logins);
    let directory = directory()?;
    write(&directory, &logins)
        .with_context(|| format!("cannot write {}", directory.join(FILE).display()))
}

fn write(directory: &Path, logins: &[SavedLogin]) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(directory)?;
    // A new file is private whatever the old one was, and renaming it follows no link.
    let mut file = NamedTempFile::new_in(directory)?;
    serde_json::to_writer_pretty(&mut file, logins)?;
    file.persist(directory.join(FILE))?;
    Ok(())
}

fn directory() -> anyhow::Result<PathBuf> {
    let directories = etcetera::choose_base_strategy()
        .context("`quorate login` needs a home directory; set HOME, or use QUORATE_TOKEN")?;
    Ok(directories.config_dir().join("quorate"))
}
