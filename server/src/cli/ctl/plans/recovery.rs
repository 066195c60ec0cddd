//! `quorate ctl recover` and `quorate ctl upload-snapshot`.

use std::path::PathBuf;

use clap::Args;
use futures::TryStreamExt as _;
use quorate_model::Goal;
use reqwest::{
    Body, Method,
    header::{CONTENT_LENGTH, CONTENT_TYPE},
};
use tokio_util::io::ReaderStream;

use super::{preview, runbook, submit};
use crate::cli::{
    ctl::{
        change::{self, ChangeArgs, ImmediateArgs},
        client::{self, Client, Failure},
    },
    exit::Exit,
    output,
};

// Shared with `quorate recover`. No doc comment, because clap would show it as the help of both.
#[derive(Debug, Args)]
pub struct RecoveryArgs {
    /// Name of the cluster
    pub cluster: String,
    /// Name or ID of the surviving member. Default: the best source
    #[arg(long, value_name = "MEMBER", conflicts_with = "from_snapshot")]
    from: Option<String>,
    /// ID of a snapshot, or `latest`
    #[arg(long, value_name = "ID|latest")]
    from_snapshot: Option<String>,
    /// Address of a new machine for the snapshot (repeatable), or the new Raft address of the survivor
    #[arg(long, value_name = "ADDRESS", num_args = 1..)]
    with: Vec<String>,
}

impl RecoveryArgs {
    pub fn goal(&self) -> Goal {
        Goal::Recover {
            from: self.from.clone(),
            from_snapshot: self.from_snapshot.clone(),
            with: self.with.clone(),
        }
    }

    pub async fn execute(self, client: &Client, args: &ChangeArgs) -> Result<Exit, Failure> {
        let (cluster, goal) = (self.cluster.as_str(), self.goal());
        if !args.json && self.from.is_none() && self.from_snapshot.is_none() {
            let query = Vec::from_iter(args.group.clone().map(|group| ("group", group)));
            let options = client
                .get(&["clusters", cluster, "recovery"], &query)
                .await?;
            runbook::print_options(&options);
        }
        let preview = preview(client, cluster, &goal, args).await?;
        change::print_preview(&preview, args, runbook::print_plan);
        // The preview for a healthy cluster contains a refusal, and is its runbook.
        if args.dry_run {
            return Ok(Exit::Done);
        }
        if change::is_refused(&preview) {
            output::print_error(
                "quorate: refused by a check; nothing was changed. With --dry-run, this command prints the runbook and succeeds",
            );
            return Ok(Exit::Refused);
        }
        let question = format!("A recovery can lose data. To start it, type {cluster}:");
        if !args.yes && change::ask(&question)? != cluster {
            output::print_error("quorate: that is not the cluster's name; nothing was changed");
            return Ok(Exit::Failed);
        }
        submit(client, &goal, &preview, args, None).await
    }
}

#[derive(Debug, Args)]
pub struct UploadArgs {
    /// ID of the snapshot
    id: String,
    /// The decrypted snapshot, from `quorate snapshot fetch`
    file: PathBuf,
    /// Only check that the snapshot and the file exist
    #[arg(long)]
    dry_run: bool,
    /// Has no effect: the audit log has the reason of the recovery
    #[arg(long = "reason", value_name = "TEXT")]
    _reason: Option<String>,
    #[command(flatten)]
    _immediate: ImmediateArgs,
}

impl UploadArgs {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        let unreadable = |error: std::io::Error| {
            let text = format!("cannot read {}: {error}", self.file.display());
            Failure::Ended(Exit::Failed, text)
        };
        let file = tokio::fs::File::open(&self.file)
            .await
            .map_err(unreadable)?;
        let metadata = file.metadata().await.map_err(unreadable)?;
        if self.dry_run {
            client.get(&["snapshots", &self.id], &[]).await?;
            return Ok(change::unchanged());
        }
        // No timeout: a large file takes long, and the server ends an upload that stalls.
        let mut call = client
            .call(Method::PUT, &["snapshots", &self.id, "content"], &[])
            .header(CONTENT_TYPE, "application/octet-stream");
        // A pipe has no length.
        let length = metadata.is_file().then_some(metadata.len());
        if let Some(length) = length {
            call = call.header(CONTENT_LENGTH, length);
        }
        let bar = output::progress::transfer("Uploading", length);
        let counter = bar.clone();
        let content = ReaderStream::new(file)
            .inspect_ok(move |part| counter.inc(u64::try_from(part.len()).unwrap_or_default()));
        let sent = client::send(call.body(Body::wrap_stream(content))).await;
        bar.finish_and_clear();
        sent?;
        output::print(format!("Uploaded snapshot {}.", self.id));
        Ok(Exit::Done)
    }
}
