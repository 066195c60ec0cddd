//! `quorate ctl policy`: shows, pauses and resumes the policies of clusters.

use clap::{Args, Subcommand};
use quorate_api::{
    List, ReasonRequest,
    client::ApiClient,
    endpoints::{
        Endpoint, GetPolicy, ListPolicies, PauseAllPolicies, PausePolicy, ResumeAllPolicies,
        ResumePolicy,
    },
};
use quorate_clock::TimeSpan;
use quorate_model::ClusterPolicy;
use serde_json::json;

use crate::{
    change::{self, ImmediateArgs},
    error::CtlError,
    exit::Exit,
    output,
    show::{ReadArgs, row},
};

#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Show what a policy wants and what it waits for
    Show(PolicyTarget),
    /// Pause a policy and its running plan; --all turns on the switch that pauses all policies
    Pause(PolicyDecisionArgs),
    /// End the pause of a policy and its wait after a repair; --all turns off the switch
    Resume(PolicyDecisionArgs),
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
pub struct PolicyDecisionArgs {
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
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        match self {
            Self::Show(target) => target.show(client).await,
            Self::Pause(args) => {
                args.send(client, |name| PausePolicy { name }, PauseAllPolicies {})
                    .await
            }
            Self::Resume(args) => {
                args.send(client, |name| ResumePolicy { name }, ResumeAllPolicies {})
                    .await
            }
        }
    }
}

impl PolicyTarget {
    async fn show(self, client: &ApiClient) -> Result<Exit, CtlError> {
        Ok(match self.cluster.filter(|_| !self.all) {
            Some(name) => self
                .read
                .print(&client.get(&GetPolicy { name }).await?, print_details),
            None => self
                .read
                .print(&client.get(&ListPolicies {}).await?, print_all),
        })
    }
}

impl PolicyDecisionArgs {
    async fn send<One, All>(
        self,
        client: &ApiClient,
        for_one: fn(String) -> One,
        for_all: All,
    ) -> Result<Exit, CtlError>
    where
        One: Endpoint<Body = ReasonRequest, Response = ClusterPolicy>,
        All: Endpoint<Body = ReasonRequest, Response = List<ClusterPolicy>>,
    {
        if self.dry_run {
            self.target.show(client).await?;
            return Ok(change::unchanged());
        }
        let body = ReasonRequest {
            reason: self.reason,
        };
        if let Some(name) = self.target.cluster {
            let policy = client
                .post(&for_one(name), &body)
                .await
                .map_err(CtlError::of_change)?;
            Ok(self.target.read.print(&policy, print_status))
        } else {
            let policies = client
                .post(&for_all, &body)
                .await
                .map_err(CtlError::of_change)?;
            Ok(self.target.read.print(&policies, print_all))
        }
    }
}

fn print_all(policies: &List<ClusterPolicy>) {
    if policies.items.is_empty() {
        return output::print("No cluster has a policy.");
    }
    let rows = policies.items.iter().map(|policy| {
        row![
            policy.cluster,
            policy.settings.mode,
            policy.status.state,
            policy.status.sentence
        ]
    });
    output::table_of(["cluster", "mode", "state", "summary"], rows);
}

fn print_status(policy: &ClusterPolicy) {
    let ClusterPolicy {
        cluster, status, ..
    } = policy;
    output::print(format!(
        "{cluster}: {}. {}",
        status.state.as_str(),
        status.sentence
    ));
    if let Some(plan) = &status.plan {
        output::print(format!(
            "To see its plan, run: quorate ctl plan show {plan}"
        ));
    }
    if status.can_resume {
        output::print(format!(
            "To resume it, run: quorate ctl policy resume {cluster}"
        ));
    }
}

/// Prints all settings as the configuration has them.
fn print_details(policy: &ClusterPolicy) {
    print_status(policy);
    let settings = json!(policy.settings);
    for (key, value) in settings.as_object().into_iter().flatten() {
        if let Some((key, ms)) = key.strip_suffix("_ms").zip(value.as_u64()) {
            output::print(format!("  {key} = \"{}\"", TimeSpan { ms }));
        } else if !value.is_null() {
            output::print(format!("  {key} = {value}"));
        }
    }
}
