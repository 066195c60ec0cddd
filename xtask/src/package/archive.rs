//! Tar files that depend only on their content.

use std::{
    collections::BTreeSet,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
};

use anyhow::{Context as _, bail};
use tar::{Builder, EntryType, Header};

const ROOT: u64 = 0;

/// All entries have the same time, and belong to root unless an owner is given.
pub struct Archive {
    tar: Builder<Vec<u8>>,
    folders: BTreeSet<PathBuf>,
    time: u64,
}

impl Archive {
    pub fn new(time: u64) -> Self {
        Self {
            tar: Builder::new(Vec::new()),
            folders: BTreeSet::new(),
            time,
        }
    }

    /// Adds a file, and its folders if they are missing.
    ///
    /// # Errors
    /// If the path is too long or not relative.
    pub fn file(&mut self, path: &str, mode: u32, content: &[u8]) -> io::Result<()> {
        self.parents(path)?;
        self.entry(path, EntryType::Regular, mode, ROOT, content)
    }

    /// Adds files that everybody can read, with paths relative to `folder`.
    ///
    /// # Errors
    /// Like [`Archive::file`].
    pub fn files(&mut self, folder: &str, files: &[(String, Vec<u8>)]) -> io::Result<()> {
        for (path, content) in files {
            self.file(&format!("{folder}/{path}"), 0o644, content)?;
        }
        Ok(())
    }

    /// Adds a folder that is not like the others, which belong to root and are readable by everybody.
    ///
    /// # Errors
    /// Like [`Archive::file`].
    pub fn folder(&mut self, path: &str, mode: u32, owner: u64) -> io::Result<()> {
        self.parents(path)?;
        self.folders.insert(path.into());
        self.entry(path, EntryType::Directory, mode, owner, &[])
    }

    fn parents(&mut self, path: &str) -> io::Result<()> {
        let parents = Path::new(path).ancestors().skip(1);
        let mut parents: Vec<&Path> = parents
            .filter(|parent| !parent.as_os_str().is_empty())
            .collect();
        parents.reverse();
        for parent in parents {
            if self.folders.insert(parent.to_owned()) {
                self.entry(parent, EntryType::Directory, 0o755, ROOT, &[])?;
            }
        }
        Ok(())
    }

    fn entry(
        &mut self,
        path: impl AsRef<Path>,
        kind: EntryType,
        mode: u32,
        owner: u64,
        content: &[u8],
    ) -> io::Result<()> {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_uid(owner);
        header.set_gid(owner);
        header.set_mtime(self.time);
        header.set_size(u64::try_from(content.len()).map_err(io::Error::other)?);
        let mut path = path.as_ref().as_os_str().to_owned();
        if kind == EntryType::Directory {
            // As GNU tar names them.
            path.push("/");
        }
        self.tar.append_data(&mut header, path, content)
    }

    /// # Errors
    /// None at present.
    pub fn finish(self) -> io::Result<Vec<u8>> {
        self.tar.into_inner()
    }
}

/// Compresses with the system's gzip, because the library is not optimised in this program.
///
/// # Errors
/// If gzip is missing or fails.
pub fn gzip(content: &[u8]) -> anyhow::Result<Vec<u8>> {
    let mut gzip = Command::new("gzip")
        .arg("--no-name")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .context("could not start gzip")?;
    let mut input = gzip.stdin.take().context("gzip has no stdin")?;
    let output = thread::scope(|threads| {
        // If gzip ends early, its exit status says so.
        threads.spawn(move || input.write_all(content));
        gzip.wait_with_output()
    })?;
    if !output.status.success() {
        bail!("gzip ended with {}", output.status);
    }
    Ok(output.stdout)
}
