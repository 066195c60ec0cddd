//! `quorate snapshot list`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use quorate_api::{
    client::{ApiClient, Received},
    endpoints::ListRestoreTests,
};
use quorate_ctl::{Exit, ServerArgs, output};
use quorate_domain::text::size;
use quorate_model::RestoreTest;
use quorate_object_storage::{Signature, StorageError, StoredSnapshot};
use serde_json::{Value, json};

use super::source::{Listed, SourceArgs};

#[derive(Debug, Args)]
pub struct ListSnapshotsArgs {
    /// Only the snapshots of this cluster
    cluster: Option<String>,
    /// How many to show
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    limit: usize,
    /// Print the list as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    source: SourceArgs,
    #[command(flatten)]
    server: ServerArgs,
}

/// The newest restore test of each snapshot, by its ID.
type Tests = BTreeMap<String, Received<RestoreTest>>;
type ReadSnapshot<'a> = (&'a Listed, Result<StoredSnapshot, StorageError>);

impl ListSnapshotsArgs {
    pub async fn run(self) -> anyhow::Result<Exit> {
        let mut source = self.source.open(self.cluster.as_deref(), None).await?;
        source.prefer_storages();
        let all = &source.listed;
        let read = source.read(all.get(..self.limit).unwrap_or(all)).await;
        let tests = match self.server.optional_client()? {
            Some(client) => restore_tests(&client, &read).await,
            None => Tests::new(),
        };
        if self.json {
            let items: Vec<Value> = read
                .iter()
                .map(|(listed, read)| item(listed, read, &tests))
                .collect();
            output::json(&json!({ "items": items, "total": all.len() }));
        } else if all.is_empty() && source.is_complete {
            output::print("The storage has no such snapshots.");
        } else if !all.is_empty() {
            print_table(&read, &tests);
            if all.len() > read.len() {
                output::print(format!("Add --limit {} to list all.", all.len()));
            }
        }
        Ok(if source.is_complete {
            Exit::Done
        } else {
            Exit::Failed
        })
    }
}

/// Only the server has the results. The list is of use without them.
async fn restore_tests(client: &ApiClient, read: &[ReadSnapshot<'_>]) -> Tests {
    let clusters = read.iter().map(|(listed, _)| listed.name.cluster.as_str());
    let mut tests = Tests::new();
    for cluster in clusters.collect::<BTreeSet<_>>() {
        let name = cluster.to_owned();
        let Ok(list) = client.get(&ListRestoreTests { name }).await else {
            output::print_error(format!(
                "warning: cannot get the restore tests of {cluster} from the server"
            ));
            continue;
        };
        for test in list.into_items() {
            if let Some(id) = test.snapshot.clone() {
                tests.entry(id).or_insert(test);
            }
        }
    }
    tests
}

fn item(listed: &Listed, read: &Result<StoredSnapshot, StorageError>, tests: &Tests) -> Value {
    let stored = read.as_ref().ok();
    json!({
        "id": listed.name.id,
        "cluster": listed.name.cluster,
        "storage": listed.storage_name,
        "signature": stored.map(|stored| stored.signature),
        "manifest": stored.map(|stored| &stored.manifest),
        "last_restore_test": tests.get(&listed.name.id).map(|test| &test.json),
        "error": read.as_ref().err().map(ToString::to_string),
    })
}

fn print_table(read: &[ReadSnapshot<'_>], tests: &Tests) {
    let heading = [
        "TAKEN",
        "CLUSTER",
        "SIZE",
        "INDEX",
        "CLUSTER ID",
        "HISTORY",
        "SIGNATURE",
        "RESTORE TEST",
        "STORAGE",
        "ID",
    ];
    let mut rows = Vec::new();
    for (listed, read) in read {
        let manifest = read.as_ref().ok().map(|stored| &stored.manifest);
        let signature = match read.as_ref().map(|stored| stored.signature) {
            Ok(Signature::Valid) => "valid",
            Ok(Signature::UnknownKey) => "UNKNOWN KEY",
            Ok(Signature::Unchecked) => "unchecked",
            Err(StorageError::Changed(_) | StorageError::NotFound(_)) => "DAMAGED",
            Err(_) => "UNREADABLE",
        };
        let test = tests.get(&listed.name.id).map(|test| {
            if test.passed {
                output::cell(&test.level)
            } else {
                "FAILED".to_owned()
            }
        });
        let cells = [
            manifest.map(|manifest| manifest.at.to_string()),
            Some(listed.name.cluster.clone()),
            manifest.map(|manifest| size(manifest.content.bytes)),
            manifest
                .and_then(|manifest| manifest.index)
                .map(|index| index.to_string()),
            manifest.and_then(|manifest| manifest.origin.cluster_id.clone()),
            // The end of an ID is its random part.
            manifest.and_then(|manifest| {
                manifest
                    .origin
                    .history
                    .rsplit('-')
                    .next()
                    .map(str::to_owned)
            }),
            Some(signature.to_owned()),
            test,
            Some(listed.storage_name.clone()),
            Some(listed.name.id.clone()),
        ];
        let cells = cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned()));
        rows.push(cells.to_vec());
    }
    output::table_of(heading, rows);
    for (listed, read) in read {
        if let Err(error) = read {
            let id = &listed.name.id;
            let storage = &listed.storage_name;
            output::print_error(format!("warning: {id} in {storage}: {error}"));
        }
    }
}
