//! `quorate snapshot test`: fetches a snapshot, starts the real program from it, and reports the result. Only the
//! started program is isolated.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::Instant,
};

use anyhow::Context as _;
use clap::Args;
use quorate_api::{RestoreTestReport, client::ClientError, endpoints::ReportRestoreTest};
use quorate_ctl::{CtlError, Exit, ServerArgs, audit_verify::refuse_without_key, output, signals};
use quorate_model::{RestoreFailure, RestoreTest, Secret};
use quorate_object_storage::{SnapshotManifest, StorageError};
use quorate_restore_test::{RestoreError, RestoreSetup, Sandbox, SealKeys};
use serde_json::json;

use super::{
    fetch::{LATEST, latest},
    source::{SnapshotSource, SourceArgs},
};

/// The most characters that the server accepts.
const MAX_TEXT: usize = 2_000;

#[derive(Debug, Args)]
pub struct TestSnapshotArgs {
    /// ID of the snapshot, from `quorate snapshot list`, or `latest`
    #[arg(value_name = "ID|latest")]
    id: String,
    /// Name of the cluster
    #[arg(long, value_name = "NAME")]
    cluster: String,
    /// The program that the cluster runs: bao, vault or etcd. etcd also needs etcdutl on the PATH
    #[arg(long, value_name = "PATH")]
    program: PathBuf,
    /// File with the secret key of age, for an encrypted snapshot
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// File with the key of a static seal
    #[arg(long, value_name = "FILE", conflicts_with = "unseal_keys_file")]
    seal_key_file: Option<PathBuf>,
    /// File with the unseal keys of a Shamir seal, one on each line
    #[arg(long, value_name = "FILE")]
    unseal_keys_file: Option<PathBuf>,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    source: SourceArgs,
    #[command(flatten)]
    server: ServerArgs,
}

impl TestSnapshotArgs {
    pub async fn run(self) -> anyhow::Result<Exit> {
        if self.source.lacks_key() {
            return Ok(refuse_without_key("the snapshot was not tested"));
        }
        let client = self.server.optional_client()?;
        let report = RestoreTestReport::from(self.result().await?);
        if self.json {
            output::json(&json!(report));
        } else if report.passed {
            output::print(format!("passed: {}", report.text));
        } else {
            output::print(format!("failed: {}", report.text));
        }
        let endpoint = ReportRestoreTest { name: self.cluster };
        match client {
            None => progress(
                "The result was not reported, because QUORATE_TOKEN is not set and there is no `quorate login`",
            ),
            Some(client) => match client.post(&endpoint, &report).await {
                // The server has the result, and its response is not needed.
                Ok(_) | Err(ClientError::Unreadable(_)) => {}
                Err(error) => {
                    CtlError::from(error).print();
                    anyhow::bail!("cannot report the result to the server");
                }
            },
        }
        Ok(if report.passed {
            Exit::Done
        } else {
            Exit::Failed
        })
    }

    /// Leaves no process and no decrypted file, also after SIGINT or SIGTERM.
    async fn result(&self) -> anyhow::Result<RestoreTest> {
        let keys = self.seal_keys()?;
        let began = Instant::now();
        let stop = signals::stop()?;
        let folder = tempfile::Builder::new()
            .prefix("quorate-")
            .permissions(fs::Permissions::from_mode(0o700))
            .tempdir();
        let context = "cannot create the work folder of the test; set TMPDIR to a short path";
        let folder = folder.context(context)?;
        let mut sandbox = Sandbox::new(folder.path()).context(context)?;
        let mut result = RestoreTest {
            cluster: self.cluster.as_str().into(),
            snapshot: None,
            snapshot_at: None,
            at: quorate_clock::now(),
            passed: false,
            level: None,
            failure: None,
            text: String::new(),
            program: None,
            keys: None,
            revision: None,
            is_isolated: false,
            duration_ms: 0,
        };
        let outcome = tokio::select! {
            outcome = self.test(&mut sandbox, keys.as_ref(), &mut result) => Some(outcome),
            () = stop.cancelled() => None,
        };
        sandbox.stop().await;
        let outcome = outcome.context("the test was interrupted")?;
        result.passed = outcome.is_ok();
        result.failure = outcome.as_ref().err().map(|error| error.failure);
        let text = outcome.unwrap_or_else(|error| error.text);
        result.text = output::plain(&text).chars().take(MAX_TEXT).collect();
        result.at = quorate_clock::now();
        result.duration_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        Ok(result)
    }

    async fn test(
        &self,
        sandbox: &mut Sandbox,
        keys: Option<&SealKeys>,
        result: &mut RestoreTest,
    ) -> Result<String, RestoreError> {
        let source = self.find().await.map_err(|error| {
            let text = format!("Cannot find the snapshot: {error:#}.");
            RestoreError::new(RestoreFailure::NotFetched, text)
        })?;
        let file = sandbox.snapshot_file();
        let manifest = self.fetch(&source, &file, result).await?;
        let setup = RestoreSetup {
            origin: &manifest.origin,
            program: &self.program,
            keys,
            progress,
        };
        quorate_restore_test::run(sandbox, &setup, result).await
    }

    fn seal_keys(&self) -> anyhow::Result<Option<SealKeys>> {
        let unreadable = |file: &Path| format!("cannot read {}", file.display());
        Ok(match (&self.seal_key_file, &self.unseal_keys_file) {
            (Some(file), _) => Some(SealKeys::Static(
                quorate_limits::read_file(file).with_context(|| unreadable(file))?,
            )),
            (None, Some(file)) => {
                let keys = quorate_limits::read_text(file).with_context(|| unreadable(file))?;
                let keys = keys.split_whitespace().map(Secret::new);
                Some(SealKeys::Shamir(keys.collect()))
            }
            (None, None) => None,
        })
    }

    /// The copies of the snapshot. Neither an older snapshot nor the server's own file may hide that the latest
    /// one in a storage is damaged.
    async fn find(&self) -> anyhow::Result<SnapshotSource> {
        let is_latest = self.id == LATEST;
        let cluster = is_latest.then_some(self.cluster.as_str());
        let mut source = self.source.open(cluster, None).await?;
        source.prefer_storages();
        let id = match source.listed.first() {
            Some(newest) if is_latest => match latest(&source).await {
                Ok((id, 0)) => id,
                Err(error) if !source.is_complete => return Err(error),
                _ => newest.name.id.clone(),
            },
            _ => self.id.clone(),
        };
        source.listed.retain(|listed| listed.name.id == id);
        Ok(source)
    }

    /// Writes the first copy to `file`, decrypted.
    async fn fetch(
        &self,
        source: &SnapshotSource,
        file: &Path,
        result: &mut RestoreTest,
    ) -> Result<SnapshotManifest, RestoreError> {
        let first = source.listed.get(..1).unwrap_or_default();
        let Some((listed, stored)) = source.read(first).await.pop() else {
            let text = "There is no such snapshot, or its storage is not available. `quorate snapshot list` shows \
                        the snapshots.";
            return Err(RestoreError::new(RestoreFailure::NotFetched, text));
        };
        let id = &listed.name.id;
        let storage = &listed.storage_name;
        progress(&format!("Fetching {id} from {storage}"));
        // `stored` is an error if the files were moved here from the folder of another cluster.
        let claimed = listed.storage.manifest(&listed.name, &[]).await;
        let cluster = claimed.map_or(listed.name.cluster.clone(), |stored| {
            stored.manifest.cluster
        });
        if cluster != self.cluster {
            let text = format!(
                "The snapshot {id} is of the cluster {cluster}, not of {}.",
                self.cluster
            );
            return Err(RestoreError::new(RestoreFailure::OtherCluster, text));
        }
        result.snapshot = Some(id.clone());
        let failed = |error: StorageError| {
            let failure = match error {
                StorageError::Changed(_) => RestoreFailure::Damaged,
                StorageError::Encryption(_) => RestoreFailure::WrongKey,
                _ => RestoreFailure::NotFetched,
            };
            RestoreError::new(failure, format!("Cannot use {id} from {storage}: {error}."))
        };
        let stored = stored.map_err(failed)?;
        result.snapshot_at = Some(stored.manifest.at);
        if stored.manifest.encrypted.is_some() && self.identity.is_none() {
            let text = "The snapshot is encrypted. Give its secret key with --identity.";
            return Err(RestoreError::new(RestoreFailure::WrongKey, text));
        }
        let identity = self.identity.as_deref();
        let fetched = listed.fetch(&stored, identity, file);
        fetched.await.map_err(failed)?;
        Ok(stored.manifest)
    }
}

fn progress(step: &str) {
    output::print_error(format!("quorate: {step}"));
}
