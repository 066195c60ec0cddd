//! `quorate ctl policy`: shows, pauses and resumes the policies of clusters.

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::{
    ReadArgs,
    change::{self, ImmediateArgs},
    client::{Client, Failure},
    show::{self, list, text},
};
use crate::{
    cli::{exit::Exit, output},
    configuration::TimeSpan,
};

#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Show what a policy wants and what it waits for
    Show(PolicyTarget),
    /// Pause a policy and its running plan; --all turns on the switch that pauses all policies
    Pause(PolicyDecision),
    /// End the pause of a policy and its wait after a repair; --all turns off the switch
    Resume(PolicyDecision),
}

#[derive(Debug, Args)]
pub struct PolicyTarget {
    /// Name of the cluster
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    cluster: Option<String>,
    /// The policies of all clusters
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    read: ReadArgs,
}

#[derive(Debug, Args)]
pub struct PolicyDecision {
    #[command(flatten)]
    target: PolicyTarget,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Show the current state, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    _immediate: ImmediateArgs,
}

impl PolicyCommand {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        let (verb, decision) = match self {
            Self::Show(target) => return target.show(client).await,
            Self::Pause(decision) => ("pause", decision),
            Self::Resume(decision) => ("resume", decision),
        };
        let target = &decision.target;
        if decision.dry_run {
            target.show(client).await?;
            return Ok(change::unchanged());
        }
        let mut path = target.path();
        path.push(verb);
        let body = json!({ "reason": decision.reason });
        let answer = client.post(&path, &body, None).await?;
        let lines = if target.all { print_all } else { print_status };
        Ok(show::print(&target.read, &answer, lines))
    }
}

impl PolicyTarget {
    fn path(&self) -> Vec<&str> {
        match self.cluster.as_deref() {
            Some(cluster) => vec!["clusters", cluster, "policy"],
            None => vec!["policies"],
        }
    }

    async fn show(&self, client: &Client) -> Result<Exit, Failure> {
        let answer = client.get(&self.path(), &[]).await?;
        let lines = if self.all { print_all } else { print_details };
        Ok(show::print(&self.read, &answer, lines))
    }
}

fn print_all(page: &Value) {
    let policies = list(page, "/items");
    if policies.is_empty() {
        return output::print("No cluster has a policy.");
    }
    let fields = ["/cluster", "/settings/mode", "/state", "/sentence"];
    let heading = ["cluster", "mode", "state", "summary"];
    show::table(heading, show::rows(policies, fields));
}

fn print_status(policy: &Value) {
    let [cluster, state, sentence] =
        ["/cluster", "/state", "/sentence"].map(|field| text(policy, field));
    output::print(format!("{cluster}: {state}. {sentence}"));
    if let Some(plan) = policy["plan"].as_str().map(output::plain) {
        output::print(format!(
            "To see its plan, run: quorate ctl plan show {plan}"
        ));
    }
    if policy["can_resume"] == true {
        output::print(format!(
            "To resume it, run: quorate ctl policy resume {cluster}"
        ));
    }
}

/// Prints the settings as the configuration has them.
fn print_details(policy: &Value) {
    print_status(policy);
    let settings = policy["settings"].as_object().into_iter().flatten();
    for (key, value) in settings.filter(|(_, value)| !value.is_null()) {
        output::print(output::plain(
            &match key.strip_suffix("_ms").zip(value.as_u64()) {
                Some((key, ms)) => format!("  {key} = \"{}\"", TimeSpan { ms }),
                None => format!("  {key} = {value}"),
            },
        ));
    }
}
