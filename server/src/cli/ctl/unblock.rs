//! `quorate ctl unblock`: the next step of the issue `work-unreadable`.

use clap::Args;
use serde_json::json;

use super::{
    ReadArgs,
    change::{self, ImmediateArgs},
    client::{Client, Failure},
    show::{self, list, text},
};
use crate::cli::{exit::Exit, output};

#[derive(Debug, Args)]
pub struct UnblockArgs {
    /// Name of the cluster
    cluster: String,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Show what blocks the cluster, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    _immediate: ImmediateArgs,
    #[command(flatten)]
    read: ReadArgs,
}

impl UnblockArgs {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        if self.dry_run {
            let view = client.get(&["clusters", &self.cluster], &[]).await?;
            let mut issues = list(&view, "/issues").to_vec();
            issues.retain(|issue| issue["code"] == "work-unreadable");
            show::print(&self.read, &json!({ "items": issues }), |page| {
                for issue in list(page, "/items") {
                    output::print(text(issue, "/text"));
                }
            });
            return Ok(change::unchanged());
        }
        let body = json!({ "reason": self.reason });
        let page = client
            .post(&["clusters", &self.cluster, "unblock"], &body, None)
            .await?;
        Ok(show::print(&self.read, &page, |page| {
            output::print(if list(page, "/items").is_empty() {
                "No unreadable work blocks the cluster."
            } else {
                "Unblocked the cluster."
            });
        }))
    }
}
