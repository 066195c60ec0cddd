//! `quorate ctl recover` and `quorate ctl upload-snapshot`.

use std::path::PathBuf;

use clap::Args;
use futures::TryStreamExt as _;
use quorate_api::{
    GoalName, OneGroupQuery, SubmitPlanRequest,
    client::ApiClient,
    endpoints::{GetRecoveryOptions, GetSnapshot, UploadSnapshot},
};
use quorate_model::Goal;
use reqwest::Body;
use tokio_util::io::ReaderStream;

use super::{
    display::{print_recovery_options, print_recovery_outline, print_runbook, step_text},
    progress::Attendant,
    submit, unknown,
};
use crate::{
    change::{self, ChangeArgs, ImmediateArgs},
    error::CtlError,
    exit::Exit,
    output,
    preview::{Outline, ask},
    runner::{Job, RunArgs},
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
    /// ID of the latest recovery: return to the data from before it. Needs the server
    #[arg(long, value_name = "PLAN", conflicts_with_all = ["from", "from_snapshot"])]
    undo: Option<String>,
    /// Address of a new machine for the snapshot (repeatable), or the new Raft address of the survivor. With --undo: the name of a member that is back
    #[arg(long, value_name = "ADDRESS", num_args = 1..)]
    with: Vec<String>,
}

impl RecoveryArgs {
    pub fn goal(&self) -> Goal {
        Goal::Recover {
            from: self.from.clone(),
            from_snapshot: self.from_snapshot.clone(),
            undo: self.undo.clone(),
            with: self.with.clone(),
        }
    }

    pub(crate) async fn execute(
        self,
        client: &ApiClient,
        args: &ChangeArgs,
        run: &RunArgs,
    ) -> Result<Exit, CtlError> {
        let args = &ChangeArgs {
            wait: args.wait || run.run,
            ..args.clone()
        };
        let cluster = self.cluster;
        if !args.read.json
            && self.from.is_none()
            && self.from_snapshot.is_none()
            && self.undo.is_none()
        {
            let endpoint = GetRecoveryOptions {
                name: cluster.clone(),
            };
            let query = OneGroupQuery {
                group: args.group.clone(),
            };
            print_recovery_options(&client.get_with(&endpoint, &query).await?.value);
        }
        let typed = SubmitPlanRequest {
            from: self.from,
            from_snapshot: self.from_snapshot,
            undo: self.undo,
            with: Some(self.with),
            ..SubmitPlanRequest::new(GoalName::Recover)
        };
        let mut goal = SubmitPlanRequest {
            refill: Some(run.recovery.refill.clone()).filter(|hosts| !hosts.is_empty()),
            ..typed.clone()
        };
        let mut preview = super::preview(client, cluster.clone(), &goal, args).await?;
        if goal.with.as_ref().is_none_or(Vec::is_empty)
            && let Some(machines) = run.machines_without_gone(&preview)
        {
            goal.with = Some(machines);
            preview = super::preview(client, cluster.clone(), &goal, args).await?;
        }
        // Only a preview takes it.
        goal.refill = None;
        let outline = Outline::of_plan(&preview, step_text);
        args.print_preview(&preview, &outline, |plan| {
            if run.run {
                print_recovery_outline(plan)
            } else {
                print_runbook(plan)
            }
        });
        unknown::warn(&preview);
        let mut job = None;
        if run.run && (args.dry_run || !outline.is_refused()) {
            let mut admitted = Job::admit(client, &cluster, &typed, &preview, run).await?;
            let shell = admitted.shell().await;
            admitted.check(client, &shell, &args.into()).await?;
            job = Some((admitted, shell));
        }
        // The preview for a healthy cluster contains a refusal, and is its runbook.
        if args.dry_run {
            return Ok(Exit::Done);
        }
        if outline.is_refused() {
            output::print_error(
                "quorate: refused by a check; nothing was changed. With --dry-run, this command prints the runbook and succeeds",
            );
            return Ok(Exit::Refused);
        }
        let question = format!("A recovery can lose data. To start it, type {cluster}:");
        if !args.yes && ask(&question)? != cluster {
            output::print_error("quorate: that is not the cluster's name; nothing was changed");
            return Ok(Exit::Failed);
        }
        let attendant = job.as_mut().map_or(Attendant::Person, |(job, shell)| {
            Attendant::Runner(job, shell)
        });
        submit(client, goal, &preview, args, attendant).await
    }
}

#[derive(Debug, Args)]
pub struct UploadArgs {
    /// ID of the snapshot
    id: String,
    /// The decrypted snapshot, from `quorate ctl download-snapshot`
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
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let unreadable = |error: std::io::Error| {
            let text = format!("cannot read {}: {error}", self.file.display());
            CtlError::Ended(Exit::Failed, text)
        };
        let file = tokio::fs::File::open(&self.file)
            .await
            .map_err(unreadable)?;
        let metadata = file.metadata().await.map_err(unreadable)?;
        if self.dry_run {
            client.get(&GetSnapshot { id: self.id }).await?;
            return Ok(change::unchanged());
        }
        // A pipe has no length.
        let length = metadata.is_file().then_some(metadata.len());
        let bar = output::progress::transfer("Uploading", length);
        let counter = bar.clone();
        let content = ReaderStream::new(file)
            .inspect_ok(move |part| counter.inc(u64::try_from(part.len()).unwrap_or_default()));
        let endpoint = UploadSnapshot { id: self.id };
        let sent = client
            .upload(&endpoint, Body::wrap_stream(content), length)
            .await;
        bar.finish_and_clear();
        sent?;
        output::print(format!("Uploaded snapshot {}.", endpoint.id));
        Ok(Exit::Done)
    }
}
