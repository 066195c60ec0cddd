//! `quorate ctl snapshots` and `release-snapshots`.

use clap::Args;
use quorate_domain::text::{self, size};
use serde_json::{Value, json};

use super::{
    ReadArgs,
    change::confirmed,
    client::{Client, Failure},
    show,
};
use crate::cli::{exit::Exit, output};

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
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        let all = held(client, Some(&self.cluster)).await?;
        // `quorate snapshot list` shows the last part of the ID.
        let is_named =
            |id: &str| id == self.history || id.rsplit('-').next() == Some(&self.history);
        let Some((history, sentence, _)) = all.iter().find(|held| is_named(&held.0)) else {
            let text = format!(
                "no snapshots of this history are held; `quorate ctl snapshots {}` lists those that are",
                self.cluster
            );
            return Err(Failure::Ended(Exit::Failed, text));
        };
        output::print(sentence);
        if self.dry_run {
            return Ok(Exit::Done);
        }
        if !self.yes && !confirmed()? {
            return Err(Failure::Ended(
                Exit::Failed,
                "nothing was released".to_owned(),
            ));
        }
        let body = json!({ "history": history, "reason": self.reason });
        let path = ["clusters", &self.cluster, "snapshots", "release"];
        client.post(&path, &body, None).await?;
        output::print(
            "Released. Newer snapshots now displace them as the rules of retention allow.",
        );
        Ok(Exit::Done)
    }
}

/// The ID of each earlier history, a sentence about its snapshots, and the command that releases them.
async fn held(
    client: &Client,
    only: Option<&str>,
) -> Result<Vec<(String, String, String)>, Failure> {
    let all = client.get(&["held-snapshots"], &[]).await?;
    let held = show::list(&all, "/items").iter().filter_map(|held| {
        let [cluster, history, at] =
            ["/cluster", "/history", "/newest_at"].map(|it| show::text(held, it));
        let sentence = text::snapshots_held(&cluster, held.get("count")?.as_u64()?, &at);
        let command = text::release_command(&cluster, &history);
        only.is_none_or(|only| only == cluster)
            .then_some((history, sentence, command))
    });
    Ok(held.collect())
}

pub async fn list(
    client: &Client,
    cluster: Option<String>,
    after: Option<String>,
    read: &ReadArgs,
) -> Result<Exit, Failure> {
    let held = held(client, cluster.as_deref()).await?;
    let query = show::query([("cluster", cluster), ("after", after)], "100");
    let all = client.get(&["snapshots"], &query).await?;
    Ok(show::print(read, &all, |all| {
        let heading = [
            "cluster",
            "taken",
            "index",
            "size",
            "where",
            "verified",
            "restore test",
            "id",
        ];
        let rows = show::list(all, "/items").iter().map(|snapshot| {
            let bytes = snapshot.pointer("/bytes").and_then(Value::as_u64);
            vec![
                show::text(snapshot, "/cluster"),
                show::text(snapshot, "/at"),
                show::text(snapshot, "/index"),
                bytes.map_or("-".to_owned(), size),
                places(snapshot),
                verified(snapshot).to_owned(),
                restore_test(snapshot),
                show::text(snapshot, "/id"),
            ]
        });
        show::table(heading, rows.collect());
        if all.pointer("/next").is_some_and(Value::is_string) {
            let next = show::text(all, "/next");
            output::print(format!(
                "There are older snapshots. Add --after {next} to list them."
            ));
        }
        for (_, sentence, command) in &held {
            output::print(format!("\n{sentence}\n  {command}"));
        }
    }))
}

fn verified(snapshot: &Value) -> &'static str {
    if snapshot.pointer("/foreign") == Some(&Value::Bool(true)) {
        return "unknown key";
    }
    let copies = show::list(snapshot, "/copies");
    if !copies.is_empty()
        && copies
            .iter()
            .all(|it| it.get("unread") == Some(&Value::Bool(true)))
    {
        return "signature only";
    }
    // Quorate cannot read a snapshot that the cluster keeps itself.
    if snapshot.pointer("/sha256").is_some_and(Value::is_string) {
        "yes"
    } else {
        "no"
    }
}

/// What the newest restore test of a snapshot has proved.
fn restore_test(snapshot: &Value) -> String {
    match snapshot.pointer("/restore_test/passed") {
        Some(Value::Bool(false)) => "failed".to_owned(),
        _ => show::text(snapshot, "/restore_test/level"),
    }
}

/// Where a snapshot is complete. The state follows a storage that should have it too.
fn places(snapshot: &Value) -> String {
    let is_here = snapshot.pointer("/here") == Some(&Value::Bool(true));
    let here = is_here.then(|| "server".to_owned());
    let copies = show::list(snapshot, "/copies").iter().filter_map(|copy| {
        let storage = show::text(copy, "/storage");
        match show::text(copy, "/state").as_str() {
            "stored" => Some(storage),
            state @ ("pending" | "missing" | "damaged") => Some(format!("{storage} ({state})")),
            _ => None,
        }
    });
    let places: Vec<String> = here.into_iter().chain(copies).collect();
    match places.is_empty() {
        // The cluster keeps snapshots without a digest itself.
        true if snapshot.pointer("/sha256").is_none_or(Value::is_null) => "cluster".to_owned(),
        true => "deleted".to_owned(),
        false => places.join(", "),
    }
}
