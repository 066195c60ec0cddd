//! `quorate ctl approve`, `deny` and `cancel`.

use clap::Args;
use serde_json::json;

use super::{
    change,
    client::{Client, Failure},
    show,
    wait::WaitLimit,
};
use crate::cli::{exit::Exit, output};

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
    /// Print the response as JSON
    #[arg(long)]
    json: bool,
}

/// `decision` is `approve`, `deny` or `cancel`.
pub async fn decide(client: &Client, decision: &str, args: &DecisionArgs) -> Result<Exit, Failure> {
    if args.dry_run {
        let change = client.get(&["changes", &args.id], &[]).await?;
        if args.json {
            output::json(&change);
        } else {
            output::print(show::text(&change, "/title"));
            output::print(show::change_line(&change));
        }
        return Ok(change::unchanged());
    }
    if decision == "deny" && args.reason.is_none() {
        let text = "a reason is required: add --reason TEXT".to_owned();
        return Err(Failure::Ended(Exit::Usage, text));
    }
    let body = json!({ "reason": args.reason, "digest": args.digest });
    let path = ["changes", &args.id, decision];
    let decided = client.post(&path, &body, None).await;
    let change = decided.map_err(|failure| failure.or_unknown("changes"))?;
    if args.wait {
        return change::wait_for_change(args.limit.waiter(client), &args.id, args.json).await;
    }
    if args.json {
        output::json(&change);
    } else {
        output::print(show::change_line(&change));
    }
    Ok(Exit::Done)
}
