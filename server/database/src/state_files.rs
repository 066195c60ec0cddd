//! Small documents that the next active instance needs too: files in the data directory, or rows in
//! PostgreSQL.

use std::{
    io,
    path::{Path, PathBuf},
};

use crate::{Query, SharedDatabase, query, query_scalar, replace_file};

#[derive(Clone)]
pub struct StateFiles {
    directory: PathBuf,
    shared: Option<SharedDatabase>,
}

impl StateFiles {
    #[must_use]
    pub fn new(directory: &Path, shared: Option<SharedDatabase>) -> Self {
        let directory = directory.to_owned();
        Self { directory, shared }
    }

    /// `None` if it does not exist.
    ///
    /// # Errors
    /// An error of the file system or of the database.
    pub async fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        let Some(shared) = &self.shared else {
            let path = self.directory.join(name);
            let read = move || quorate_limits::STATE_FILE_BYTES.read(std::fs::File::open(path)?);
            return match tokio::task::spawn_blocking(read).await? {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
                read => read.map(Some),
            };
        };
        let found = Self::select_row(name).fetch_optional(&shared.read).await;
        found.map_err(io::Error::other)
    }

    /// Replaces it atomically and durably.
    ///
    /// # Errors
    /// An error of the file system or of the database.
    pub async fn write(&self, name: &str, content: Vec<u8>) -> io::Result<()> {
        let Some(shared) = &self.shared else {
            let file = self.directory.join(name);
            let write = move || replace_file(&file, content.as_slice());
            return tokio::task::spawn_blocking(write).await?;
        };
        let written = Self::replace_row(name, content).execute(&shared.write);
        written.await.map(|_| ()).map_err(io::Error::other)
    }

    /// [`StateFiles::read`] for a connection to PostgreSQL.
    pub fn select_row(name: &str) -> Query<Vec<u8>> {
        query_scalar("SELECT content FROM state_files WHERE name = ?").bind(name)
    }

    /// [`StateFiles::write`] for a connection to PostgreSQL.
    pub fn replace_row(name: &str, content: Vec<u8>) -> Query {
        let upsert = query(
            "INSERT INTO state_files (name, content) VALUES (?, ?)
             ON CONFLICT (name) DO UPDATE SET content = excluded.content",
        );
        upsert.bind(name).bind(content)
    }
}
