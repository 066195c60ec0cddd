//! `quorate ctl snapshots` and `release-snapshots`.

pub mod content;

use clap::Args;
use quorate_api::{
    ByClusterQuery, ReleaseSnapshotsRequest, SnapshotResponse,
    client::ApiClient,
    endpoints::{ListHeldSnapshots, ListSnapshots, ReleaseSnapshots},
};
use quorate_domain::text;
use quorate_model::{CopyState, DATA_DIRECTORY_COPY, HeldSnapshots, RestoreTest, figures::size};

use crate::{
    error::CtlError,
    exit::Exit,
    output::{self, cell},
    preview::confirmed,
    show::{ReadArgs, row},
};

#[derive(Debug, Args)]
pub struct ReleaseArgs {
    /// Name of the cluster
    cluster: String,
    /// ID of the earlier history, from `quorate ctl snapshots`
    history: String,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT", required_unless_present = "dry_run")]
    reason: Option<String>,
    /// Only show which snapshots are held
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    /// Has no effect: this command takes effect at once
    #[arg(long = "wait")]
    _wait: bool,
}

impl ReleaseArgs {
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let all = held_snapshots(client, Some(&self.cluster)).await?;
        // `quorate snapshot list` shows the last part of the ID.
        let is_named =
            |id: &str| id == self.history || id.rsplit('-').next() == Some(&self.history);
        let Some(held) = all.into_iter().find(|held| is_named(&held.history)) else {
            let text = format!(
                "no snapshots of this history are held; `quorate ctl snapshots {}` lists those that are",
                self.cluster
            );
            return Err(CtlError::Ended(Exit::Failed, text));
        };
        print_held(&held);
        if self.dry_run {
            return Ok(Exit::Done);
        }
        if !self.yes && !confirmed()? {
            return Err(CtlError::Ended(
                Exit::Failed,
                "nothing was released".to_owned(),
            ));
        }
        let body = ReleaseSnapshotsRequest {
            history: held.history,
            reason: self.reason.unwrap_or_default(),
        };
        client
            .post(&ReleaseSnapshots { name: self.cluster }, &body)
            .await
            .map_err(CtlError::of_change)?;
        output::print(
            "Released. Newer snapshots now displace them as the rules of retention allow.",
        );
        Ok(Exit::Done)
    }
}

async fn held_snapshots(
    client: &ApiClient,
    cluster: Option<&str>,
) -> Result<Vec<HeldSnapshots>, CtlError> {
    let mut all = client.get(&ListHeldSnapshots {}).await?.value.items;
    all.retain(|held| cluster.is_none_or(|cluster| cluster == held.cluster.as_str()));
    Ok(all)
}

fn print_held(held: &HeldSnapshots) {
    output::print(text::snapshots_held(
        held.cluster.as_str(),
        held.count,
        &held.newest_at.to_string(),
    ));
}

pub async fn list(
    client: &ApiClient,
    cluster: Option<String>,
    after: Option<String>,
    read: &ReadArgs,
) -> Result<Exit, CtlError> {
    let all_held = held_snapshots(client, cluster.as_deref()).await?;
    let query = ByClusterQuery {
        cluster,
        after,
        ..Default::default()
    };
    let page = client.get_with(&ListSnapshots {}, &query).await?;
    Ok(read.print(&page, |page| {
        let heading = [
            "cluster",
            "taken",
            "kind",
            "index",
            "size",
            "where",
            "verified",
            "restore test",
            "id",
        ];
        output::table_of(heading, page.items.iter().map(snapshot_row));
        if let Some(next) = &page.next {
            output::print(format!(
                "There are older snapshots. Add --after {next} to list them."
            ));
        }
        for held in &all_held {
            output::print("");
            print_held(held);
            let command = text::release_command(held.cluster.as_str(), &held.history);
            output::print(format!("  {command}"));
        }
    }))
}

fn snapshot_row(snapshot: &SnapshotResponse) -> Vec<String> {
    row![
        snapshot.cluster,
        snapshot.at,
        kind(snapshot),
        snapshot.index,
        snapshot.bytes.map(size),
        locations(snapshot),
        verified(snapshot),
        snapshot.restore_test.as_ref().map(test_result),
        snapshot.id
    ]
}

/// A safety copy has the data that a recovery has replaced, so it is rarely the one to restore.
const fn kind(snapshot: &SnapshotResponse) -> &'static str {
    if snapshot.plan.is_some() {
        "safety copy"
    } else if snapshot.schedule.is_some() {
        "scheduled"
    } else {
        "on request"
    }
}

fn verified(snapshot: &SnapshotResponse) -> &'static str {
    let copies = || snapshot.copies.iter();
    let stored = || copies().filter(|copy| copy.state == CopyState::Stored);
    let exists = snapshot.here || stored().next().is_some();
    if snapshot.foreign {
        "unknown key"
    } else if !exists && copies().any(|copy| copy.state.is_lost()) {
        "lost"
    } else if exists && !snapshot.here && stored().all(|copy| copy.unread) {
        "signature only"
    } else if snapshot.sha256.is_some() {
        "yes"
    } else {
        // Quorate cannot read a snapshot that the cluster keeps itself.
        "no"
    }
}

fn test_result(test: &RestoreTest) -> String {
    if test.passed {
        cell(&test.level)
    } else {
        "failed".to_owned()
    }
}

/// Where a snapshot is complete. The state follows a storage that should have it too.
fn locations(snapshot: &SnapshotResponse) -> String {
    const SERVER: &str = "server";
    let here = snapshot.here.then(|| SERVER.to_owned());
    let copies = snapshot.copies.iter().filter_map(|copy| match copy.state {
        CopyState::Stored => Some(copy.storage.clone()),
        CopyState::Pending | CopyState::Missing | CopyState::Damaged => {
            let place = if copy.storage == DATA_DIRECTORY_COPY {
                SERVER
            } else {
                copy.storage.as_str()
            };
            Some(format!("{place} ({})", cell(&copy.state)))
        }
        CopyState::Deleting | CopyState::Deleted => None,
    });
    let locations: Vec<String> = here.into_iter().chain(copies).collect();
    if !locations.is_empty() {
        locations.join(", ")
    } else if snapshot.sha256.is_none() {
        // The cluster keeps snapshots without a digest itself.
        "cluster".to_owned()
    } else {
        "deleted".to_owned()
    }
}
