//! Changes from the command line: a preview, a confirmation, the request, its approval, and the optional
//! wait for its end.

use clap::Args;
use quorate_api::{
    ByClusterQuery, ChangeResponse, DecisionRequest, PreviewChangeRequest, SubmitChangeRequest,
    client::{ApiClient, ClientError, Received},
    endpoints::{
        ApproveChange, CancelChange, DenyChange, Endpoint, GetChange, GetSnapshot, ListChanges,
        PreviewChange, SubmitChange,
    },
};
use quorate_domain::text;
use quorate_model::{Action, ChangeId, ChangeState, CopyState, MemberId, Verb};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    error::CtlError,
    exit::Exit,
    output::{self, TerminalLine},
    preview::{Outline, confirmed},
    show::{REQUEST_HEADING, ReadArgs, row},
    wait::{RequestEffect, WaitLimit, Waiter},
};

// For changes that ask nothing and end with their request, so that scripts can pass the same options
// to every command.
#[derive(Clone, Debug, Args)]
pub struct ImmediateArgs {
    /// Has no effect: this command never asks for confirmation
    #[arg(long = "yes")]
    _yes: bool,
    /// Has no effect: this command takes effect at once
    #[arg(long = "wait")]
    _wait: bool,
}

/// The end of a dry run that has shown what it would change.
pub fn unchanged() -> Exit {
    output::print_error("quorate: nothing was changed");
    Exit::Done
}

// Arguments of all commands that change a cluster.
#[derive(Clone, Debug, Args)]
pub struct ChangeArgs {
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT", required_unless_present = "dry_run")]
    pub reason: Option<String>,
    /// Related ticket, for the audit log
    #[arg(long, value_name = "TEXT")]
    pub ticket: Option<String>,
    /// Show the steps and checks without making the change
    #[arg(long)]
    pub dry_run: bool,
    /// Wait until it has ended
    #[arg(long)]
    pub wait: bool,
    #[command(flatten)]
    pub limit: WaitLimit,
    /// Do not ask for confirmation
    #[arg(long)]
    pub yes: bool,
    #[command(flatten)]
    pub read: ReadArgs,
    /// Raft group, in a program with many groups
    #[arg(long)]
    pub group: Option<String>,
    /// Storages for a snapshot, which only that command can name.
    #[arg(skip)]
    pub storage: Vec<String>,
}

impl ChangeArgs {
    /// Sends a preview or a request. With `--wait`, it survives a failover.
    pub async fn send<T>(
        &self,
        client: &ApiClient,
        effect: RequestEffect,
        call: impl AsyncFn() -> Result<T, ClientError>,
    ) -> Result<T, CtlError> {
        if self.wait {
            self.limit.send(client, effect, call).await
        } else {
            call().await.map_err(|error| effect.error(error))
        }
    }

    /// Starts a change or a plan at most once.
    pub async fn submit<E>(
        &self,
        client: &ApiClient,
        endpoint: &E,
        body: &E::Body,
    ) -> Result<Received<E::Response>, CtlError>
    where
        E: Endpoint<Body: Serialize, Response: DeserializeOwned>,
    {
        let key = format!("{:032x}", rand::random::<u128>());
        let call = async || client.post_once(endpoint, body, &key).await;
        self.send(client, RequestEffect::Submission, call).await
    }

    /// Prints the preview of a change or a plan, and asks for confirmation. Returns the exit code if
    /// nothing is to be submitted.
    pub fn review<T>(
        &self,
        preview: &Received<T>,
        outline: &Outline<'_>,
    ) -> Result<Option<Exit>, CtlError> {
        self.print_preview(preview, outline, |_| outline.print());
        self.decide(outline)
    }

    /// The second half of [`Self::review`], for a preview that is printed already.
    pub fn decide(&self, outline: &Outline<'_>) -> Result<Option<Exit>, CtlError> {
        if outline.is_refused() {
            output::print_failure("refused by a check; nothing was changed");
            return Ok(Some(Exit::Refused));
        }
        if self.dry_run {
            return Ok(Some(Exit::Done));
        }
        if !self.yes && !confirmed()? {
            output::print_error("quorate: nothing was changed");
            return Ok(Some(Exit::Failed));
        }
        Ok(None)
    }

    /// With `--json`, stdout is for one document. If that is not the preview, stderr shows what is refused or
    /// what the user is about to confirm.
    pub fn print_preview<T>(
        &self,
        preview: &Received<T>,
        outline: &Outline<'_>,
        print_lines: impl FnOnce(&T),
    ) {
        if !self.read.json || self.dry_run {
            self.read.print(preview, print_lines);
        } else if !self.yes || outline.is_refused() {
            outline.print_checks_to_stderr();
        }
    }
}

pub async fn request(
    client: &ApiClient,
    cluster: String,
    action: &Action,
    args: &ChangeArgs,
) -> Result<Exit, CtlError> {
    let endpoint = PreviewChange {
        name: cluster.clone(),
    };
    let mut request = PreviewChangeRequest::new(action, args.group.clone());
    let call = async || client.post(&endpoint, &request).await;
    let preview = args.send(client, RequestEffect::Preview, call).await?;
    if let Some(exit) = args.review(&preview, &Outline::of_change(&preview))? {
        return Ok(exit);
    }
    if request.action == Verb::Transfer {
        // Without a name, the preview has chosen the successor, and that is what the user confirmed.
        request.member = preview.action.member().map(MemberId::to_string);
    }
    let body = SubmitChangeRequest {
        fingerprint: Some(preview.value.fingerprint),
        ticket: args.ticket.clone(),
        storage: (!args.storage.is_empty()).then(|| args.storage.clone()),
        ..SubmitChangeRequest::new(request, args.reason.clone().unwrap_or_default())
    };
    let accepted = args
        .submit(client, &SubmitChange { name: cluster }, &body)
        .await
        .map_err(|error| error.or_unknown("changes"))?;
    if args.wait {
        return follow(args.limit.waiter(client), &accepted.id, &args.read).await;
    }
    args.read.print(&accepted, |accepted| {
        print_state(&accepted.id, state_label(accepted.state))
    });
    if accepted.state == ChangeState::AwaitingApproval {
        return Ok(Exit::WaitsForApproval);
    }
    output::print_error(
        "quorate: `quorate ctl changes` shows the result; with --wait, this command waits for it",
    );
    Ok(Exit::Done)
}

pub async fn list(
    client: &ApiClient,
    cluster: Option<String>,
    read: &ReadArgs,
) -> Result<Exit, CtlError> {
    let query = ByClusterQuery {
        cluster,
        ..Default::default()
    };
    let page = client.get_with(&ListChanges {}, &query).await?;
    Ok(read.print(&page, |page| {
        let rows = page.items.iter().map(|change| {
            row![
                change.created_at,
                change.id,
                change.state,
                change.cluster,
                change.title,
                change.requested_by.name
            ]
        });
        output::table_of(REQUEST_HEADING, rows);
    }))
}

/// Arguments of `approve`, `deny` and `cancel`.
#[derive(Clone, Debug, Args)]
pub struct DecisionArgs {
    /// ID of the change, from `quorate ctl changes`
    id: String,
    /// Reason for the audit log; required for `deny`
    #[arg(long)]
    reason: Option<String>,
    /// Expected digest of the change; the command fails if the change has another one
    #[arg(long)]
    digest: Option<String>,
    /// Wait until the change has ended or needs another approval
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    limit: WaitLimit,
    /// Show the change, and decide nothing
    #[arg(long)]
    dry_run: bool,
    /// Has no effect: this command never asks for confirmation
    #[arg(long = "yes")]
    _yes: bool,
    #[command(flatten)]
    read: ReadArgs,
}

impl DecisionArgs {
    pub async fn approve(self, client: &ApiClient) -> Result<Exit, CtlError> {
        self.decide(client, |id| ApproveChange { id }).await
    }

    pub async fn deny(self, client: &ApiClient) -> Result<Exit, CtlError> {
        if self.reason.is_none() && !self.dry_run {
            let text = "a reason is required: add --reason TEXT".to_owned();
            return Err(CtlError::Ended(Exit::Usage, text));
        }
        self.decide(client, |id| DenyChange { id }).await
    }

    pub async fn cancel(self, client: &ApiClient) -> Result<Exit, CtlError> {
        self.decide(client, |id| CancelChange { id }).await
    }

    async fn decide<E>(
        self,
        client: &ApiClient,
        endpoint: fn(String) -> E,
    ) -> Result<Exit, CtlError>
    where
        E: Endpoint<Body = DecisionRequest, Response = ChangeResponse>,
    {
        if self.dry_run {
            let change = client.get(&GetChange { id: self.id }).await?;
            self.read.print(&change, |change| {
                output::print(&change.title);
                print_state(&change.id, progress(change));
            });
            return Ok(unchanged());
        }
        let body = DecisionRequest {
            reason: self.reason,
            digest: self.digest,
        };
        let change = client
            .post(&endpoint(self.id), &body)
            .await
            .map_err(|error| CtlError::of_change(error).or_unknown("changes"))?;
        if self.wait {
            return follow(self.limit.waiter(client), &change.id, &self.read).await;
        }
        Ok(self
            .read
            .print(&change, |change| print_state(&change.id, progress(change))))
    }
}

/// Waits until a change has ended or needs approval, and converts its state to an exit code.
async fn follow(mut waiter: Waiter<'_>, id: &ChangeId, read: &ReadArgs) -> Result<Exit, CtlError> {
    if !read.json {
        output::print(format!("change {id}"));
    }
    let change = wait_until_settled(&mut waiter, id, read).await?;
    if read.json {
        output::json(&change.json);
    }
    Ok(exit_of_settled(&mut waiter, &change).await)
}

/// A snapshot that is missing in a storage is a failure for a script, although its change has succeeded.
pub async fn exit_of_settled(waiter: &mut Waiter<'_>, change: &ChangeResponse) -> Exit {
    let exit = exit_of(change.state).unwrap_or(Exit::OutcomeUnknown);
    let has_copies = exit == Exit::Done && !change.storage.is_empty();
    let Some(id) = change.snapshot.clone().filter(|_| has_copies) else {
        return exit;
    };
    let Ok(snapshot) = waiter.get(&GetSnapshot { id }).await else {
        output::print_failure(
            "it is unknown whether the snapshot is stored; `quorate ctl snapshots` shows it",
        );
        return Exit::OutcomeUnknown;
    };
    let Some(copy) = snapshot
        .copies
        .iter()
        .find(|copy| copy.state == CopyState::Pending)
    else {
        return exit;
    };
    output::print_failure(&format!(
        "the snapshot of {} is not stored in {}; run `quorate check` where Quorate runs",
        snapshot.cluster, copy.storage
    ));
    Exit::Failed
}

/// `None` while the change goes on by itself.
const fn exit_of(state: ChangeState) -> Option<Exit> {
    match state {
        ChangeState::Queued | ChangeState::Running => None,
        ChangeState::Succeeded => Some(Exit::Done),
        ChangeState::Unknown => Some(Exit::OutcomeUnknown),
        ChangeState::AwaitingApproval => Some(Exit::WaitsForApproval),
        ChangeState::Failed
        | ChangeState::Cancelled
        | ChangeState::Denied
        | ChangeState::Expired => Some(Exit::Failed),
    }
}

/// Polls a change until it has ended or needs approval; prints a line whenever its state changes.
pub async fn wait_until_settled(
    waiter: &mut Waiter<'_>,
    id: &ChangeId,
    read: &ReadArgs,
) -> Result<Received<ChangeResponse>, CtlError> {
    let unknown = |cause: &str| {
        let text = format!(
            "change {id} was accepted, but its result is unknown: {cause}; `quorate ctl changes` shows it"
        );
        CtlError::Ended(Exit::OutcomeUnknown, text)
    };
    let endpoint = GetChange { id: id.to_string() };
    let mut shown = TerminalLine::default();
    loop {
        // Any other exit code would mean to a script that the change was not made.
        let change = waiter
            .get(&endpoint)
            .await
            .map_err(|error| match error.outage() {
                Some(cause) => unknown(cause),
                None => {
                    error.print();
                    unknown("its state cannot be read")
                }
            })?;
        let line = TerminalLine::from("  ").then(progress(&change));
        if line != shown && !read.json {
            output::print(line.clone());
            shown = line;
        }
        if exit_of(change.state).is_some() {
            return Ok(change);
        }
        if !waiter.pause().await {
            return Err(unknown("it still runs after the time of --timeout"));
        }
    }
}

/// `change 0193…: Succeeded. bao-3 is now the leader.`
fn print_state(id: &ChangeId, state: TerminalLine) {
    output::print(TerminalLine::from(format!("change {id}: ")).then(state));
}

/// `Succeeded. bao-3 is now the leader.`
fn progress(change: &ChangeResponse) -> TerminalLine {
    let state = state_label(change.state);
    let waiting = change
        .waiting_for
        .as_ref()
        .map(|what| text::change_waits_for(change.state, what));
    match (&change.outcome, waiting) {
        (Some(outcome), _) => state.then(". ").then(outcome),
        (None, Some(waiting)) if change.state == ChangeState::AwaitingApproval => waiting.into(),
        (None, Some(waiting)) => state.then(". ").then(waiting),
        (None, None) => state,
    }
}

fn state_label(state: ChangeState) -> TerminalLine {
    output::status(text::change_state_label(state))
}
