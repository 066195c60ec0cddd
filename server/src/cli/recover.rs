//! `quorate recover`: prints the steps of a recovery for a person whose server is lost too. Needs only
//! the configuration, and changes nothing.

use anyhow::Context as _;
use clap::Args;
use quorate_api::PlanResponse;
use quorate_control::{database_cause, recovery_without_server};
use quorate_ctl::{Exit, RecoveryArgs, output, print_recovery_options, print_runbook};
use quorate_model::Goal;

use super::{
    errors, privileges, serve,
    snapshot::source::{SourceArgs, restorable},
};
use crate::configuration::Configuration;

#[derive(Debug, Args)]
pub struct RecoverArgs {
    #[command(flatten)]
    recovery: RecoveryArgs,
    /// Raft group, in a program with many groups
    #[arg(long)]
    group: Option<String>,
    /// Print the plan as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    source: SourceArgs,
}

impl RecoverArgs {
    pub fn run(self) -> Exit {
        let mut configuration = match Configuration::read(&self.source.config) {
            Ok(configuration) => configuration,
            Err(error) => return errors::misconfigured(&error),
        };
        // The secrets of other clusters may be lost.
        let name = self.recovery.cluster.as_str();
        configuration
            .clusters
            .retain(|cluster| cluster.name() == name);
        let data_dir = configuration.data_dir.clone();
        let work = self.print(configuration);
        if data_dir.exists() {
            privileges::run_as_owner(&data_dir, privileges::Root::Kept, work)
        } else {
            super::wait_for(work)
        }
    }

    async fn print(&self, configuration: Configuration) -> anyhow::Result<Exit> {
        let name = &self.recovery.cluster;
        let setup = serve::setups(&configuration)?.pop().with_context(|| {
            format!(
                "{} has no cluster named {name}",
                self.source.config.display()
            )
        })?;
        let snapshots = restorable(&self.source, name).await;
        let are_snapshots_unknown = snapshots.is_err();
        let snapshots = snapshots.unwrap_or_else(|error| {
            let warning = format!("warning: snapshots are left out: {error:#}");
            output::print_error_lines(warning);
            Vec::new()
        });
        let goal = self.recovery.goal();
        if let Some(postgres) = &configuration.database
            && let Err(error) = postgres.inspect().await
        {
            output::print_error(format!(
                "warning: cannot use PostgreSQL ({}), so the plan lacks what Quorate has saved about {name}",
                database_cause(&error)
            ));
        }
        output::print_error(format!("quorate: polling {name} for some seconds"));
        let (options, plan) = recovery_without_server(
            &setup,
            &configuration.data_dir,
            self.group.as_deref(),
            &goal,
            &snapshots,
        )
        .await;
        if !self.json {
            print_recovery_options(&options);
        }
        let is_source_open = matches!(
            goal,
            Goal::Recover {
                from: None,
                from_snapshot: None,
                undo: None,
                ..
            }
        );
        // While there is a leader, the default is a member anyway.
        if are_snapshots_unknown && is_source_open && options.is_supported && !options.has_leader {
            output::print_error(
                "quorate: a snapshot may have newer data than any member, and none could be read. Correct that, or name a member with --from",
            );
            return Ok(Exit::Refused);
        }
        match plan.map(PlanResponse::from) {
            Ok(plan) if self.json => output::json(&plan),
            Ok(plan) => print_runbook(&plan),
            Err(checks) => {
                for check in checks {
                    output::print_error(format!("quorate: {}", check.text));
                }
                return Ok(Exit::Refused);
            }
        }
        Ok(Exit::Done)
    }
}
