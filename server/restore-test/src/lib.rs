//! Starts a copy of a cluster from a snapshot file, with the backend's real program. It does not depend on where
//! the file came from, and never contacts the cluster.

mod archive;
mod etcd;
mod openbao;
mod sandbox;

use std::path::Path;

use quorate_drivers::snapshot;
use quorate_model::{Kind, RestoreFailure, RestoreTest, Secret, SnapshotOrigin};
pub use sandbox::Sandbox;

/// The body of a response of the program; `None` if it is incomplete or too large.
async fn read_body(mut response: reqwest::Response) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.ok()? {
        body.extend_from_slice(&chunk);
        if body.len() > quorate_limits::RESPONSE_BYTES.most_usize() {
            return None;
        }
    }
    Some(body)
}

/// What decrypts a snapshot of OpenBao or Vault.
pub enum SealKeys {
    /// The content of the key file of a static seal.
    Static(Vec<u8>),
    Shamir(Vec<Secret>),
}

/// The options of a restore test.
pub struct RestoreSetup<'a> {
    pub origin: &'a SnapshotOrigin,
    /// A path, or a name on the `PATH`.
    pub program: &'a Path,
    pub keys: Option<&'a SealKeys>,
    /// Is called with each step that begins.
    pub progress: fn(&str),
}

/// Why a restore test failed.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct RestoreError {
    pub failure: RestoreFailure,
    /// Full sentences.
    pub text: String,
}

impl RestoreError {
    pub fn new(failure: RestoreFailure, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { failure, text }
    }

    fn not_loaded(text: impl Into<String>) -> Self {
        Self::new(RestoreFailure::NotLoaded, text)
    }
}

impl From<std::io::Error> for RestoreError {
    fn from(error: std::io::Error) -> Self {
        Self::not_loaded(format!(
            "Cannot use the work folder of the test: {error}. Set TMPDIR to a folder with enough space."
        ))
    }
}

/// Tests [`Sandbox::snapshot_file`], and returns what that has proved in full sentences. `result` gets each fact
/// as soon as it is known, so it has them after a failure too. The caller stops the sandbox.
///
/// # Errors
/// Why the test failed.
pub async fn run(
    sandbox: &mut Sandbox,
    setup: &RestoreSetup<'_>,
    result: &mut RestoreTest,
) -> Result<String, RestoreError> {
    let proved = match setup.origin.kind {
        Some(Kind::Etcd) => {
            verify(sandbox).await?;
            etcd::run(sandbox, setup, result).await?
        }
        Some(Kind::Openbao | Kind::Vault) => {
            verify(sandbox).await?;
            openbao::run(sandbox, setup, result).await?
        }
        _ => {
            return Err(RestoreError::not_loaded(
                "Restore tests work with snapshots of OpenBao, Vault and etcd. Quorate cannot start a program \
                 with an agent: get the file with `quorate snapshot fetch`, and test it with that program's own \
                 recovery command.",
            ));
        }
    };
    Ok(match sandbox.why_not_isolated() {
        Some(why) => format!("{proved} The program was not isolated, because {why}."),
        None => proved,
    })
}

async fn verify(sandbox: &mut Sandbox) -> Result<(), RestoreError> {
    let file = sandbox.snapshot_file();
    let verified = tokio::task::spawn_blocking(move || snapshot::verify(&file)).await;
    match verified.map_err(std::io::Error::from)? {
        Ok(verified) => {
            sandbox.allow_time_for(verified.bytes);
            Ok(())
        }
        Err(error) => Err(RestoreError::new(
            RestoreFailure::Damaged,
            format!("The snapshot is damaged: {error}. Take a new one."),
        )),
    }
}
