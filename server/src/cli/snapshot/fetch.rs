//! `quorate snapshot fetch`.

use std::{collections::BTreeSet, path::PathBuf};

use anyhow::{Context as _, bail};
use clap::Args;
use quorate_ctl::{Exit, audit_verify::refuse_without_key, output};
use quorate_object_storage::{Signature, SnapshotManifest, StorageError, StoredSnapshot};

use super::source::{COMPARED, SnapshotSource, SourceArgs};

pub(super) const LATEST: &str = "latest";
/// By how much the clocks of two machines may differ.
const CLOCK_TOLERANCE_MS: u64 = 3_600_000;

#[derive(Debug, Args)]
pub struct FetchSnapshotArgs {
    /// ID of the snapshot, from `quorate snapshot list`, or `latest`
    #[arg(value_name = "ID|latest")]
    id: String,
    /// Name of the cluster; `latest` needs it if the storage has several
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// New file for the snapshot
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// File with the secret key of age. Without it, an encrypted snapshot stays encrypted
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    #[command(flatten)]
    source: SourceArgs,
}

impl FetchSnapshotArgs {
    pub async fn run(self) -> anyhow::Result<Exit> {
        const NOT_FETCHED: &str = "the snapshot was not fetched";
        if self.source.lacks_key() {
            return Ok(refuse_without_key(NOT_FETCHED));
        }
        let id = Some(self.id.as_str()).filter(|id| *id != LATEST);
        let mut source = self.source.open(self.cluster.as_deref(), id).await?;
        source
            .listed
            .retain(|listed| id.is_none_or(|id| listed.name.id == id));
        let result = self.fetch(&mut source).await;
        if let Err(error) = &result
            && source.needs_other_key().await
        {
            output::print_causes(error);
            return Ok(refuse_without_key(NOT_FETCHED));
        }
        result
    }

    async fn fetch(&self, source: &mut SnapshotSource) -> anyhow::Result<Exit> {
        let id = match self.id.as_str() {
            LATEST => match latest(source).await? {
                (id, 0) => id,
                (id, _) => bail!(
                    "the latest snapshot cannot be used. To fetch the newest one that can, name {id} in place of `latest`"
                ),
            },
            id => id.to_owned(),
        };
        source.listed.retain(|listed| listed.name.id == id);
        let mut failure = None;
        // If a copy is damaged, another storage may have the snapshot too.
        for (listed, stored) in source.read(&source.listed).await {
            // The reason why a storage failed is of more use than that the server has no copy.
            let is_missing = matches!(stored, Err(StorageError::NotFound(_)));
            if is_missing && listed.storage.is_data_directory() {
                continue;
            }
            let fetch = async {
                let stored = stored?;
                let identity = self.identity.as_deref();
                let fetched = listed.fetch(&stored, identity, &self.out);
                fetched.await.map(|()| stored)
            };
            let context =
                || output::plain(&format!("cannot fetch {id} from {}", listed.storage_name));
            if let Some(earlier) = failure.take() {
                output::print_error_lines(format!("warning: {earlier:#}"));
            }
            match fetch.await.with_context(context) {
                Ok(stored) => return Ok(self.report(&stored)),
                Err(error) => failure = Some(error),
            }
        }
        let failure = failure.map_or(format!("there is no complete snapshot {id}"), |error| {
            format!("{error:#}")
        });
        bail!("{failure}. `quorate snapshot list` shows the other snapshots")
    }

    fn report(&self, stored: &StoredSnapshot) -> Exit {
        let SnapshotManifest {
            id,
            cluster,
            at,
            origin,
            encrypted,
            ..
        } = &stored.manifest;
        let signature = match stored.signature {
            Signature::Valid => "signature valid",
            Signature::Unchecked | Signature::UnknownKey => "origin unchecked",
        };
        let facts = [
            ("cluster ID", &origin.cluster_id),
            ("version", &origin.version),
            ("seal", &origin.seal),
        ];
        let facts = facts
            .iter()
            .filter_map(|(label, value)| Some(format!(", {label} {}", value.as_ref()?)));
        let at = at.in_words();
        let facts = facts.collect::<String>();
        output::print(format!("{id} of {cluster}, taken {at}"));
        output::print(format!("  {signature}{facts}"));
        if encrypted.is_some() && self.identity.is_none() {
            let file = self.out.display();
            output::print(format!("{file}: encrypted; `age --decrypt` decrypts it"));
            return Exit::Done;
        }
        super::verify(&self.out, super::PrintAs::Text)
    }
}

/// The ID of the latest snapshot that passes the check of its signature. Warns of newer ones that do not, and
/// returns their number too.
pub(super) async fn latest(source: &SnapshotSource) -> anyhow::Result<(String, usize)> {
    if !source.is_complete {
        bail!(
            "a storage that cannot be listed may have a later snapshot; choose another one with --storage"
        );
    }
    let mut clusters = source.listed.iter().map(|listed| &listed.name.cluster);
    let Some(cluster) = clusters.next() else {
        bail!("the storage has no such snapshots");
    };
    if clusters.any(|other| other != cluster) {
        bail!("the storage has snapshots of several clusters; choose one with --cluster");
    }
    let now = quorate_clock::now().plus_ms(CLOCK_TOLERANCE_MS);
    let mut good = Vec::<SnapshotManifest>::new();
    let mut unusable = BTreeSet::<&String>::new();
    for chunk in source.listed.chunks(COMPARED) {
        for (listed, stored) in source.read(chunk).await {
            match stored {
                Ok(stored) if stored.signature != Signature::UnknownKey => {
                    good.push(stored.manifest)
                }
                _ => unusable.extend(good.is_empty().then_some(&listed.name.id)),
            }
        }
        // IDs from a clock that was ahead come first, although later snapshots may follow.
        if good.iter().any(|manifest| manifest.at <= now) {
            break;
        }
    }
    let latest = good.iter().max_by_key(|manifest| manifest.origin.sequence).context(
        "no snapshot is complete and signed by a trusted key. If another installation took them, give its \
         public key with --key",
    )?;
    let earlier = good
        .iter()
        .filter(|manifest| manifest.origin.history != latest.origin.history);
    // Another storage may have a good copy.
    unusable.retain(|id| good.iter().all(|manifest| manifest.id != **id));
    let skipped = unusable.len();
    if skipped > 0 {
        output::print_error(format!(
            "warning: skipped newer snapshots that are damaged or not signed by a trusted key: {skipped}. \
             `quorate snapshot list` shows them"
        ));
    }
    if let Some(earlier) = earlier.max_by_key(|manifest| manifest.origin.sequence) {
        output::print_error(format!(
            "warning: the cluster was restored or rebuilt. The last snapshot before that is {}, taken {}",
            earlier.id,
            earlier.at.in_words()
        ));
    }
    Ok((latest.id.clone(), skipped))
}
