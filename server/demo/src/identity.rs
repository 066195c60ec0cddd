//! A node's permanent identity, stored in its data directory.

use std::{
    fs::{self, File},
    io,
    io::Write,
    net::SocketAddr,
    path::Path,
};

use rand::Rng;
use serde::{Deserialize, Serialize};

const FILE_NAME: &str = "node.json";

/// A node's id, its cluster and its address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeIdentity {
    pub id: u64,
    pub cluster_id: String,
    pub address: SocketAddr,
    /// Random ID of the data directory.
    pub data: String,
}

impl NodeIdentity {
    /// The identity in `dir`; `None` if no node was started there.
    ///
    /// # Errors
    /// If the file exists but cannot be read.
    pub fn read(dir: &Path) -> io::Result<Option<Self>> {
        let path = dir.join(FILE_NAME);
        if !path.exists() {
            return Ok(None);
        }
        let bytes = fs::read(&path)?;
        Ok(Some(serde_json::from_slice(&bytes)?))
    }

    /// Writes the file atomically.
    ///
    /// # Errors
    /// If the disk write fails.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        let bytes = serde_json::to_vec_pretty(self)?;
        replace(&dir.join(FILE_NAME), &bytes)
    }
}

/// Replaces the content of a file atomically: after a crash it has either the old or the new content.
///
/// # Errors
/// If the disk write fails; the old content then remains.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let partial = path.with_extension("partial");
    let mut file = File::create(&partial)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&partial, path)?;
    match path.parent() {
        Some(dir) => File::open(dir)?.sync_all(),
        None => Ok(()),
    }
}

/// `bytes` random bytes as hexadecimal digits.
pub fn random_hex(bytes: usize) -> String {
    let mut random = rand::rng();
    (0..bytes)
        .map(|_| format!("{:02x}", random.random::<u8>()))
        .collect()
}
