//! The storages that a command reads, including the data directory, and the keys that it trusts.

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::Context as _;
use clap::Args;
use futures::StreamExt as _;
use quorate_audit_verify::note::VerifierKey;
use quorate_control::SNAPSHOT_DIRECTORY;
use quorate_ctl::{audit_verify::public_keys, output};
use quorate_model::RestorableSnapshot;
use quorate_object_storage::{
    Signature, SnapshotName, Storage, StorageError, StorageSettings, StoredSnapshot,
};

use crate::{
    cli::{INSTALLED_CONFIGURATION, errors, instance::own_keys},
    configuration::Configuration,
};

/// Manifests that are read at the same time.
const PARALLEL_READS: usize = 8;
/// Manifests that are compared to find the latest snapshot.
pub(super) const COMPARED: usize = 100;
/// Shown for the data directory in place of the name of a storage.
const SERVER: &str = "server";

#[derive(Debug, Args)]
pub struct SourceArgs {
    /// Configuration file with the storage
    #[arg(long, value_name = "FILE", default_value = INSTALLED_CONFIGURATION)]
    pub config: PathBuf,
    /// Only this storage. Default: all, and the data directory
    #[arg(long, value_name = "NAME")]
    storage: Option<String>,
    /// Public key that has signed the snapshots, or a file of such keys. Default: those of this installation
    #[arg(long = "key", value_name = "KEYS")]
    keys: Vec<String>,
    /// Do not check who has signed the snapshots
    #[arg(long, conflicts_with = "keys")]
    no_key: bool,
}

/// A snapshot in one storage.
pub struct Listed {
    pub storage_name: String,
    pub storage: Arc<Storage>,
    pub name: SnapshotName,
}

impl Listed {
    /// Downloads the snapshot to `out`, with a progress bar.
    pub async fn fetch(
        &self,
        stored: &StoredSnapshot,
        identity: Option<&Path>,
        out: &Path,
    ) -> Result<(), StorageError> {
        let bar = output::progress::transfer("Downloading", Some(stored.manifest.object().bytes));
        let on_progress = move |bytes: u64| bar.set_position(bytes);
        self.storage
            .fetch_snapshot_with_progress(stored, identity, out, on_progress)
            .await
    }
}

/// What the storages have.
pub struct SnapshotSource {
    /// Newest first. A copy in the data directory follows those in storages.
    pub listed: Vec<Listed>,
    /// Whether each storage could be listed.
    pub is_complete: bool,
    keys: Vec<VerifierKey>,
    /// Whether the user has neither given a key nor done without one.
    trusts_only_own_keys: bool,
}

impl SourceArgs {
    /// A storage that is not available is reported, and does not hide the others. With a cluster and an `id`,
    /// nothing is listed: one object with an invalid name fails a whole listing.
    pub async fn open(
        &self,
        cluster: Option<&str>,
        id: Option<&str>,
    ) -> anyhow::Result<SnapshotSource> {
        let configuration = Configuration::read(&self.config)?;
        let mut storages = configuration.storage;
        storages.retain(|storage| {
            self.storage
                .as_ref()
                .is_none_or(|only| storage.name == *only)
        });
        let connect = |storage: &StorageSettings| (storage.name.clone(), storage.connect());
        let mut storages: Vec<_> = storages.iter().map(connect).collect();
        let folder = configuration.data_dir.join(SNAPSHOT_DIRECTORY);
        if self.storage.is_none() && folder.is_dir() {
            storages.push((SERVER.to_owned(), Storage::in_data_directory(&folder)));
        }
        anyhow::ensure!(
            !storages.is_empty(),
            "{} has no such [[storage]] block{}",
            self.config.display(),
            match self.storage {
                Some(_) => "",
                None => ", and its data directory has no snapshots that you can read",
            }
        );
        let mut source = SnapshotSource {
            listed: Vec::new(),
            is_complete: true,
            keys: self.keys(&configuration.data_dir)?,
            trusts_only_own_keys: self.keys.is_empty() && !self.no_key,
        };
        if source.keys.is_empty() {
            output::print_error(
                "warning: the origin is unchecked: anybody who can write to the storage may have replaced \
                 these snapshots. Give Quorate's public key with --key",
            );
        }
        for (storage_name, storage) in storages {
            let listing = async {
                let storage = Arc::new(storage?);
                let names = match cluster.zip(id) {
                    Some((cluster, id)) => vec![SnapshotName {
                        id: id.to_owned(),
                        cluster: cluster.to_owned(),
                    }],
                    None => storage.snapshots(cluster).await?.into_keys().collect(),
                };
                Ok::<_, StorageError>((names, storage))
            };
            match listing.await.with_context(|| storage_name.clone()) {
                Ok((names, storage)) => {
                    source.listed.extend(names.into_iter().map(|name| Listed {
                        storage_name: storage_name.clone(),
                        storage: Arc::clone(&storage),
                        name,
                    }))
                }
                Err(error) => {
                    errors::failed(&error);
                    source.is_complete = false;
                }
            }
        }
        source
            .listed
            .sort_by_key(|listed| Reverse(listed.name.clone()));
        Ok(source)
    }

    /// Whether this machine has no key, and the user has neither given one nor done without one. A command that
    /// cannot find out reports why when it opens the source.
    pub fn lacks_key(&self) -> bool {
        let keys = || self.keys(&Configuration::read(&self.config)?.data_dir);
        !self.no_key && self.keys.is_empty() && keys().is_ok_and(|keys| keys.is_empty())
    }

    fn keys(&self, data_dir: &Path) -> anyhow::Result<Vec<VerifierKey>> {
        if self.no_key || !self.keys.is_empty() {
            return public_keys(&self.keys);
        }
        let keys = own_keys(data_dir);
        keys.context("cannot read the keys of this installation; use sudo, or give --key")
    }
}

impl SnapshotSource {
    /// Keeps a copy in the data directory only if no storage has the snapshot.
    pub fn prefer_storages(&mut self) {
        let mut seen = BTreeSet::new();
        let listed = &mut self.listed;
        listed.retain(|listed| {
            seen.insert(listed.name.clone()) || !listed.storage.is_data_directory()
        });
    }

    /// Whether the snapshots are of another installation, whose key the user has not given.
    pub async fn needs_other_key(&self) -> bool {
        if !self.trusts_only_own_keys {
            return false;
        }
        let newest = self.listed.get(..COMPARED).unwrap_or(&self.listed);
        let read = self.read(newest).await.into_iter();
        let stored = read.filter_map(|(_, stored)| stored.ok());
        let signatures: Vec<Signature> = stored.map(|stored| stored.signature).collect();
        !signatures.is_empty() && !signatures.contains(&Signature::Valid)
    }

    /// Reads and checks the manifests of these snapshots.
    pub async fn read<'a>(
        &self,
        listed: &'a [Listed],
    ) -> Vec<(&'a Listed, Result<StoredSnapshot, StorageError>)> {
        let read = async |listed: &'a Listed| {
            (
                listed,
                listed.storage.snapshot(&listed.name, &self.keys).await,
            )
        };
        let reads = futures::stream::iter(listed).map(read);
        reads.buffered(PARALLEL_READS).collect().await
    }
}

/// The snapshots of `cluster` that `quorate snapshot fetch` accepts with these options, newest first.
pub async fn restorable(
    source: &SourceArgs,
    cluster: &str,
) -> anyhow::Result<Vec<RestorableSnapshot>> {
    anyhow::ensure!(
        !source.lacks_key(),
        "this machine has no key to check their origin. Add --key FILE, with the output of `quorate audit key list`, or --no-key"
    );
    let source = source.open(Some(cluster), None).await?;
    let keys: BTreeSet<String> = source.keys.iter().map(ToString::to_string).collect();
    let read = source.read(&source.listed).await.into_iter();
    let stored = read.filter_map(|(_, stored)| stored.ok());
    let trusted = stored.filter(|stored| stored.signature != Signature::UnknownKey);
    let mut found: Vec<RestorableSnapshot> = trusted
        .map(|StoredSnapshot { manifest, .. }| RestorableSnapshot {
            id: manifest.id,
            at: manifest.at,
            index: manifest.index,
            sha256: manifest.content.sha256,
            size_bytes: manifest.content.bytes,
            origin: manifest.origin,
            is_encrypted: manifest.encrypted.is_some(),
            test: None,
            trusted_keys: keys.iter().cloned().collect(),
        })
        .collect();
    anyhow::ensure!(
        !found.is_empty() || (source.is_complete && source.listed.is_empty()),
        "none is readable and signed by a trusted key. `quorate snapshot list` shows why"
    );
    found.dedup_by(|one, other| one.id == other.id);
    found.sort_by_key(|snapshot| Reverse(snapshot.origin.sequence));
    Ok(found)
}
