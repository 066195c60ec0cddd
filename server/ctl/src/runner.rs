//! The runner: carries out the manual steps of a plan with the user's `ssh` or `kubectl`.
//!
//! The server is not trusted. A [`Job`] is what the user was shown, and nothing else runs: [`admission`]
//! decides that, [`check`] looks at the hosts first, and [`steps`] acts. Scripts are built here, from the
//! client's own inspection.

mod admission;
pub mod boot;
mod check;
mod identity;
pub mod inspect;
mod pods;
mod refill;
pub mod shell;
mod snapshots;
mod steps;
pub mod unseal;
mod words;

use std::collections::BTreeSet;

use clap::Args;
use quorate_api::{
    DeploymentResponse, PlanResponse, SubmitPlanRequest,
    client::{ApiClient, Received},
    endpoints::GetDeployment,
};
use quorate_deployments::quoted;
use quorate_model::{Goal, PeerAddress, PlanRequest, RecoveryMethod};
use tokio::signal::unix::{SignalKind, signal};

use self::{admission::Admitted, refill::Refill, shell::Shell, steps::RunState};
pub use self::{
    check::{Consent, target_of},
    steps::print_log,
};
use crate::{
    error::CtlError,
    exit::Exit,
    output,
    plans::progress::{self, Attendant},
    show::ReadArgs,
    signals,
    snapshots::content::IdentityArgs,
    wait::Waiter,
};

// No doc comments on these two, because clap would show them as the help of each command.
#[derive(Clone, Debug, Default, Args)]
pub struct RunArgs {
    /// Inspect the hosts, and carry out the manual steps with your ssh or kubectl; implies --wait
    #[arg(long)]
    pub run: bool,
    /// Host that cannot be reached to be kept off, and will not return; repeatable
    #[arg(long, value_name = "HOST", num_args = 1.., requires = "run")]
    pub gone: Vec<String>,
    /// Only a restart has this option.
    #[arg(skip)]
    pub before: Option<String>,
    #[arg(skip)]
    pub recovery: RecoveryRunArgs,
}

impl RunArgs {
    /// The machines for the snapshot, if `preview` would rebuild the cluster on one that is gone: its other
    /// ones, or else the first of `--refill`.
    pub fn machines_without_gone(&self, preview: &PlanResponse) -> Option<Vec<String>> {
        let recovery = preview.recovery.as_ref()?;
        let (mut has_gone, mut kept) = (false, Vec::new());
        for member in &recovery.members {
            let raft = Some(&member.address).filter(|address| !address.is_empty());
            let Some(address) = raft.or(member.api_address.as_ref()) else {
                continue;
            };
            if self.is_gone(&member.name, PeerAddress::host_of(address)) {
                has_gone = true;
            } else {
                kept.push(address.clone());
            }
        }
        if kept.is_empty() {
            kept.push(self.recovery.refill.first()?.clone());
        }
        (recovery.method == RecoveryMethod::Rebuild && has_gone).then_some(kept)
    }

    fn is_gone(&self, member_name: &str, host: &str) -> bool {
        self.gone
            .iter()
            .any(|typed| admission::names_machine(typed, member_name, host))
    }
}

#[derive(Clone, Debug, Default, Args)]
pub struct RecoveryRunArgs {
    /// Host that becomes a voter after the recovery; repeatable. The pods of a StatefulSet return without it
    #[arg(long, value_name = "HOST", num_args = 1.., requires = "run")]
    pub refill: Vec<String>,
    #[command(flatten)]
    identity: IdentityArgs,
}

/// The tasks of one plan, as the user has seen them.
pub struct Job {
    admitted: Admitted,
    /// Read once, so that the server cannot name another service or command later.
    deployment: DeploymentResponse,
    args: RunArgs,
    refill: Option<Refill>,
    consent: Consent,
    /// The hosts that the user has declared gone.
    gone: BTreeSet<String>,
    state: RunState,
}

impl Job {
    /// Accepts the tasks of `plan` if they fit the typed `goal`, and shows them. It reaches no host.
    pub async fn admit(
        client: &ApiClient,
        cluster: &str,
        goal: &SubmitPlanRequest,
        plan: &PlanResponse,
        args: &RunArgs,
    ) -> Result<Self, CtlError> {
        let typed =
            PlanRequest::try_from(goal.clone()).map_err(|_| misused("the goal is incomplete"))?;
        let admitted = admission::admit(cluster, &typed.goal, plan).map_err(refused)?;
        Self::show(client, admitted, plan, args).await
    }

    /// Like [`Self::admit`], for a plan whose goal the user confirms by reading it, or by its digest.
    pub async fn admit_existing(
        client: &ApiClient,
        plan: &PlanResponse,
        args: &RunArgs,
    ) -> Result<Self, CtlError> {
        let admitted = admission::admit_existing(plan).map_err(refused)?;
        Self::show(client, admitted, plan, args).await
    }

    async fn show(
        client: &ApiClient,
        admitted: Admitted,
        plan: &PlanResponse,
        args: &RunArgs,
    ) -> Result<Self, CtlError> {
        if args.before.is_some() && !matches!(admitted.goal, Goal::Restart { .. }) {
            return Err(misused("--before is only for a restart"));
        }
        let name = admitted.cluster.clone();
        let deployment = client.get(&GetDeployment { name }).await?.value;
        let set = deployment.deployment.stateful_set();
        admitted.require_pods_of(set).map_err(refused)?;
        let job = Self {
            refill: match set {
                Some(set) => Refill::of_pods(&admitted, plan, set),
                None => Refill::after(&admitted, plan, &args.recovery.refill)?,
            },
            deployment,
            admitted,
            args: args.clone(),
            consent: Consent::default(),
            gone: BTreeSet::new(),
            state: RunState::default(),
        };
        job.print_tasks();
        job.check_snapshot(client).await?;
        Ok(job)
    }

    /// Carries out the plan with this ID, and then the refill. Returns the last plan, and prints no JSON.
    pub async fn run(
        &mut self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        id: &str,
        read: &ReadArgs,
    ) -> Result<(Received<PlanResponse>, Exit), CtlError> {
        let resume = self.resume_command(id);
        output::print_error(format!(
            "quorate: after an interruption, continue with: {resume}"
        ));
        let must_clean_up = self.admitted.snapshot.is_some();
        let work = async {
            let (plan, exit) = self.follow(shell, waiter, id, read).await?;
            let refilled = match exit {
                Exit::Done => self.refill(shell, waiter, &plan, read).await?,
                _ => None,
            };
            Ok::<_, CtlError>(refilled.unwrap_or((plan, exit)))
        };
        let result = tokio::select! {
            biased;
            Ok(()) = interruption(), if must_clean_up => Err(failed("interrupted; the plan goes on")),
            result = Box::pin(work) => result,
        };
        waiter.hide_spinner();
        self.discard_snapshots(shell).await;
        result
            .map_err(|error| CtlError::Ended(error.print(), format!("to continue, run: {resume}")))
    }

    async fn follow(
        &mut self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        id: &str,
        read: &ReadArgs,
    ) -> Result<(Received<PlanResponse>, Exit), CtlError> {
        self.admitted.bind(id).map_err(refused)?;
        progress::watch(waiter, id, Attendant::Runner(self, shell), read).await
    }

    /// What reaches its hosts or pods.
    pub async fn shell(&self) -> Shell {
        Shell::of(&self.deployment.deployment).await
    }

    pub const fn has_pods(&self) -> bool {
        self.deployment.deployment.stateful_set().is_some()
    }

    /// Whether it goes back to full size by itself.
    pub const fn has_refill(&self) -> bool {
        self.refill.is_some()
    }

    /// The command line that continues this job.
    pub fn resume_command(&self, id: &str) -> String {
        let recovery = &self.args.recovery;
        let key_file = recovery
            .identity
            .file
            .as_ref()
            .filter(|_| self.admitted.snapshot.is_some());
        let key_file = key_file.map(|file| file.display().to_string());
        let options = (self.gone.iter().map(|host| ("gone", host)))
            .chain(recovery.refill.iter().map(|host| ("refill", host)))
            .chain(key_file.iter().map(|file| ("identity", file)))
            .chain(self.args.before.iter().map(|line| ("before", line)))
            .map(|(name, value)| format!(" --{name} {}", words::on_one_line(value)));
        format!(
            "quorate ctl plan resume {} --run --digest {}{}{}",
            quoted(id),
            self.admitted.digest,
            if self.consent.yes { " --yes" } else { "" },
            options.collect::<String>()
        )
    }
}

/// Ctrl-C, SIGTERM, or a closed terminal.
async fn interruption() -> std::io::Result<()> {
    let mut hangup = signal(SignalKind::hangup())?;
    signals::stop()?.run_until_cancelled(hangup.recv()).await;
    Ok(())
}

/// Whether a repeated command continues work from this time. The next day's run of a daily job is a new one.
pub fn is_recent(time: quorate_model::Timestamp) -> bool {
    quorate_clock::now().since(time) < 12 * 3_600_000
}

pub fn refused(cause: impl std::fmt::Display) -> CtlError {
    CtlError::Ended(Exit::Refused, format!("the runner refuses: {cause}"))
}

pub fn failed(text: impl Into<String>) -> CtlError {
    CtlError::Ended(Exit::Failed, text.into())
}

pub fn misused(text: impl Into<String>) -> CtlError {
    CtlError::Ended(Exit::Usage, text.into())
}
