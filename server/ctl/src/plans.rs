//! Plans from the command line: the goals with their preview and confirmation, and the commands for
//! an existing plan.

pub mod display;
pub mod progress;
pub mod recovery;
mod replace_host;
mod unknown;

use clap::{Args, Subcommand};
use quorate_api::{
    ConfirmPlanRequest, DecisionRequest, GoalName, ListPlansQuery, PlanResponse, SubmitPlanRequest,
    client::{ApiClient, Received},
    endpoints::{
        ApprovePlan, CancelPlan, ConfirmPlan, DenyPlan, Endpoint, GetPlan, ListPlans, PausePlan,
        ResumePlan, SkipPlanStep, SubmitPlan,
    },
};
use quorate_model::{Expect, PlanState, ReasonCode};
use serde::Serialize;

use self::{
    display::{print_details, print_state, step_text},
    progress::Attendant,
};
use crate::{
    change::{self, ChangeArgs},
    error::CtlError,
    exit::Exit,
    member_command::expect_parser,
    output,
    preview::{Outline, confirmed},
    runner::{Consent, Job, RecoveryRunArgs, RunArgs},
    show::ReadArgs,
    wait::{RequestEffect, WaitLimit},
};

// No doc comment, because clap would show it as the help of `ctl`.
#[derive(Debug, Subcommand)]
pub enum GoalCommand {
    /// Replace a member with a new one or with a learner
    Replace {
        /// Name of the cluster
        #[arg(required_unless_present = "host")]
        cluster: Option<String>,
        /// Name, ID, host or pod of the member
        #[arg(required_unless_present = "host")]
        member: Option<String>,
        /// Replace the members of all clusters on this machine with the host in --with; repeat it for its other names
        #[arg(long, requires = "with", conflicts_with_all = ["cluster", "member", "group"])]
        host: Vec<String>,
        /// Address of the new member, NAME=ADDRESS, or a member that has joined already. Pods need none
        #[arg(long, value_name = "ADDRESS|MEMBER")]
        with: Vec<String>,
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        args: ChangeArgs,
    },
    /// Change the number of voters
    Resize {
        /// Name of the cluster
        cluster: String,
        /// Number of voters afterwards
        #[arg(long, value_name = "N")]
        voters: u32,
        /// Address of a new member, NAME=ADDRESS, or a member that has joined already; repeatable
        #[arg(long, value_name = "ADDRESS|MEMBER", num_args = 1..)]
        with: Vec<String>,
        /// Member that leaves; repeatable. By default, broken voters leave first, then the oldest versions
        #[arg(long, value_name = "MEMBER", num_args = 1..)]
        remove: Vec<String>,
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        args: ChangeArgs,
    },
    /// Move all members out of a zone
    Evacuate {
        /// Name of the cluster
        cluster: String,
        /// The zone to leave
        #[arg(long)]
        zone: String,
        /// Address of a new member, NAME=ADDRESS, or a member that has joined already; repeatable
        #[arg(long, value_name = "ADDRESS|MEMBER", num_args = 1..)]
        with: Vec<String>,
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        args: ChangeArgs,
    },
    /// Restart or upgrade all members, one after another
    #[command(disable_version_flag = true)]
    Restart {
        /// Name of the cluster
        cluster: String,
        /// Version that each member must have after its restart
        #[arg(id = "new_version", long = "version", value_name = "VERSION")]
        version: Option<String>,
        /// Shell command that restarts one member; implies --wait. Runs on this machine, with
        /// MEMBER_NAME and MEMBER_HOST set
        #[arg(long, value_name = "COMMAND", requires = "expect", conflicts_with_all = ["run", "before", "gone"])]
        exec: Option<String>,
        /// Shell command that runs on each host before its restart, as root. For a StatefulSet, it runs here
        #[arg(long, value_name = "COMMAND", requires = "run")]
        before: Option<String>,
        /// What happens to each member in its turn; without --exec, the default is restart
        #[arg(long, value_parser = expect_parser())]
        expect: Option<Expect>,
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        args: ChangeArgs,
    },
}

impl GoalCommand {
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        match self {
            Self::Replace {
                cluster: None,
                host,
                with,
                run,
                mut args,
                ..
            } => {
                args.wait |= run.run;
                let replacement = replace_host::HostReplacement {
                    client,
                    old: host,
                    with,
                    run,
                    args,
                };
                Box::pin(replacement.execute()).await
            }
            Self::Replace {
                cluster: Some(cluster),
                member,
                host: _,
                with,
                run,
                args,
            } => {
                let goal = SubmitPlanRequest {
                    member,
                    with: Some(with),
                    ..SubmitPlanRequest::new(GoalName::Replace)
                };
                request_or_run(client, cluster, goal, &args, &run).await
            }
            Self::Resize {
                cluster,
                voters,
                with,
                remove,
                run,
                args,
            } => {
                let goal = SubmitPlanRequest {
                    voters: Some(voters),
                    with: Some(with),
                    remove: Some(remove),
                    ..SubmitPlanRequest::new(GoalName::Resize)
                };
                request_or_run(client, cluster, goal, &args, &run).await
            }
            Self::Evacuate {
                cluster,
                zone,
                with,
                run,
                args,
            } => {
                let goal = SubmitPlanRequest {
                    zone: Some(zone),
                    with: Some(with),
                    ..SubmitPlanRequest::new(GoalName::Evacuate)
                };
                request_or_run(client, cluster, goal, &args, &run).await
            }
            Self::Restart {
                cluster,
                version,
                exec,
                before,
                expect,
                run,
                args,
            } => {
                let goal = SubmitPlanRequest {
                    version,
                    expect,
                    ..SubmitPlanRequest::new(GoalName::Restart)
                };
                match &exec {
                    Some(command) => {
                        request(client, cluster, goal, &args, Attendant::Exec(command)).await
                    }
                    None => {
                        request_or_run(client, cluster, goal, &args, &RunArgs { before, ..run })
                            .await
                    }
                }
            }
        }
    }
}

/// `goal` has only the fields of the goal; `args` supplies the others.
pub async fn request(
    client: &ApiClient,
    cluster: String,
    goal: SubmitPlanRequest,
    args: &ChangeArgs,
    attendant: Attendant<'_>,
) -> Result<Exit, CtlError> {
    let Some(preview) = unless_reached(preview(client, cluster, &goal, args).await)? else {
        return Ok(Exit::Done);
    };
    if matches!(attendant, Attendant::Exec(_)) {
        unknown::check_exec(&preview)?;
    }
    unknown::warn(&preview);
    if let Some(exit) = args.review(&preview, &Outline::of_plan(&preview, step_text))? {
        return Ok(exit);
    }
    submit(client, goal, &preview, args, attendant).await
}

/// Like [`request`]. With `--run`, the user confirms after the hosts are shown and checked.
async fn request_or_run(
    client: &ApiClient,
    cluster: String,
    goal: SubmitPlanRequest,
    args: &ChangeArgs,
    run: &RunArgs,
) -> Result<Exit, CtlError> {
    if !run.run {
        return request(client, cluster, goal, args, Attendant::Person).await;
    }
    let args = &ChangeArgs {
        wait: true,
        ..args.clone()
    };
    let Some(preview) = unless_reached(preview(client, cluster.clone(), &goal, args).await)? else {
        return Ok(Exit::Done);
    };
    let outline = Outline::of_plan(&preview, step_text);
    args.print_preview(&preview, &outline, |_| outline.print());
    let mut job = Job::admit(client, &cluster, &goal, &preview, run).await?;
    let shell = job.shell().await;
    job.check(client, &shell, &args.into()).await?;
    if let Some(exit) = args.decide(&outline)? {
        return Ok(exit);
    }
    submit(
        client,
        goal,
        &preview,
        args,
        Attendant::Runner(&mut job, &shell),
    )
    .await
}

/// `None` if the goal is reached already: a script that is run again must not fail.
fn unless_reached<T>(preview: Result<T, CtlError>) -> Result<Option<T>, CtlError> {
    match &preview {
        Err(error @ CtlError::Problem(problem)) if is_nothing_to_do(error) => {
            output::print_error(format!("quorate: {}", problem.title));
            Ok(None)
        }
        _ => preview.map(Some),
    }
}

/// Whether a preview was refused because its goal is reached already.
pub fn is_nothing_to_do(error: &CtlError) -> bool {
    matches!(error, CtlError::Problem(problem) if problem.checks.iter().any(|check| check.code == ReasonCode::NothingToDo))
}

async fn preview(
    client: &ApiClient,
    cluster: String,
    goal: &SubmitPlanRequest,
    args: &ChangeArgs,
) -> Result<Received<PlanResponse>, CtlError> {
    let endpoint = SubmitPlan { name: cluster };
    let body = SubmitPlanRequest {
        group: args.group.clone(),
        ..goal.clone()
    };
    let call = async || client.dry_run(&endpoint, &body).await;
    args.send(client, RequestEffect::Preview, call).await
}

/// Starts exactly the steps of the preview.
async fn start(
    client: &ApiClient,
    goal: SubmitPlanRequest,
    preview: &PlanResponse,
    args: &ChangeArgs,
) -> Result<Received<PlanResponse>, CtlError> {
    let endpoint = SubmitPlan {
        name: preview.cluster.to_string(),
    };
    let body = SubmitPlanRequest {
        group: args.group.clone(),
        digest: Some(preview.digest.clone()),
        reason: args.reason.clone(),
        ticket: args.ticket.clone(),
        ..goal
    };
    args.submit(client, &endpoint, &body)
        .await
        .map_err(|error| error.or_unknown("plans"))
}

async fn submit(
    client: &ApiClient,
    goal: SubmitPlanRequest,
    preview: &PlanResponse,
    args: &ChangeArgs,
    attendant: Attendant<'_>,
) -> Result<Exit, CtlError> {
    let plan = start(client, goal, preview, args).await?;
    let id = &plan.id;
    if args.wait || !matches!(attendant, Attendant::Person) {
        return progress::follow(args.limit.waiter(client), id, attendant, &args.read).await;
    }
    args.read.print(&plan, print_state);
    if plan.state == PlanState::AwaitingApproval {
        return Ok(Exit::WaitsForApproval);
    }
    output::print_error(format!(
        "quorate: `quorate ctl plan show {id} --wait` shows its steps and the commands to run"
    ));
    Ok(Exit::Done)
}

pub async fn list(
    client: &ApiClient,
    cluster: Option<String>,
    read: &ReadArgs,
) -> Result<Exit, CtlError> {
    let query = ListPlansQuery {
        cluster,
        ..Default::default()
    };
    let page = client.get_with(&ListPlans {}, &query).await?;
    Ok(read.print(&page, |page| display::print_list(&page.items)))
}

#[derive(Debug, Subcommand)]
pub enum PlanSubcommand {
    /// Show a plan with all its steps
    Show {
        /// ID of the plan, from `quorate ctl plans`
        id: String,
        /// Follow the plan until it has ended, is paused or needs an approval
        #[arg(long)]
        wait: bool,
        #[command(flatten)]
        limit: WaitLimit,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Start no further step
    Pause(PlanDecisionArgs),
    /// Continue a paused plan in your name, or start a proposed one
    Resume {
        #[command(flatten)]
        decision: PlanDecisionArgs,
        /// Shell command that restarts one member, as for `restart`; implies --wait
        #[arg(long, value_name = "COMMAND", requires = "expect", conflicts_with_all = ["run", "before", "gone"])]
        exec: Option<String>,
        /// Shell command that runs on each host before its restart, as root. For a StatefulSet, it runs here
        #[arg(long, value_name = "COMMAND", requires = "run")]
        before: Option<String>,
        /// What the command does; it must be what the plan expects
        #[arg(long, value_parser = expect_parser(), requires = "exec", conflicts_with = "run")]
        expect: Option<Expect>,
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        recovery: RecoveryRunArgs,
    },
    /// End a plan, or dismiss a proposed one; completed steps are not undone
    Cancel(PlanDecisionArgs),
    /// Start a plan that a policy proposes, or confirm that the current manual step is done
    Confirm {
        #[command(flatten)]
        decision: PlanDecisionArgs,
        /// Number of the step; the command fails if the plan is at another one
        #[arg(long, value_name = "N")]
        step: Option<usize>,
    },
    /// Go on without the current manual step; the result of the plan then says so
    Skip {
        #[command(flatten)]
        decision: PlanDecisionArgs,
        /// Number of the step; the command fails if the plan is at another one
        #[arg(long, value_name = "N")]
        step: Option<usize>,
    },
    /// Approve a plan that another user requested
    Approve(PlanDecisionArgs),
    /// Deny a plan that waits for approval
    #[command(mut_arg("reason", |arg| arg.required_unless_present("dry_run")))]
    Deny(PlanDecisionArgs),
}

#[derive(Debug, Args)]
pub struct PlanDecisionArgs {
    /// ID of the plan, from `quorate ctl plans`
    id: String,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Expected digest of the plan; the command fails if the plan has another one
    #[arg(long)]
    digest: Option<String>,
    /// Follow the plan until it has ended, is paused or needs an approval
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    limit: WaitLimit,
    /// Show the plan, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask before a proposed plan starts, or before --run, which then needs --digest
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    read: ReadArgs,
}

impl PlanSubcommand {
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        if let Self::Resume {
            decision,
            expect: Some(expect),
            ..
        } = &self
        {
            let plan = get(client, &decision.id).await?;
            unknown::check_exec(&plan)?;
            require_expected(&plan, *expect)?;
        }
        match self {
            Self::Show {
                id,
                wait: true,
                limit,
                read,
            } => progress::follow(limit.waiter(client), &id, Attendant::Person, &read).await,
            Self::Show { id, read, .. } => show(client, &id, &read).await,
            Self::Resume {
                decision,
                before,
                run,
                recovery,
                ..
            } if run.run => {
                decision
                    .run(
                        client,
                        &RunArgs {
                            before,
                            recovery,
                            ..run
                        },
                    )
                    .await
            }
            Self::Pause(decision)
            | Self::Resume { decision, .. }
            | Self::Cancel(decision)
            | Self::Confirm { decision, .. }
            | Self::Skip { decision, .. }
            | Self::Approve(decision)
            | Self::Deny(decision)
                if decision.dry_run =>
            {
                show(client, &decision.id, &decision.read).await?;
                Ok(change::unchanged())
            }
            Self::Pause(decision) => decision.halt(client, |id| PausePlan { id }).await,
            Self::Cancel(decision) => decision.halt(client, |id| CancelPlan { id }).await,
            Self::Deny(decision) => decision.halt(client, |id| DenyPlan { id }).await,
            Self::Resume { decision, exec, .. } => decision.resume(client, exec.as_deref()).await,
            Self::Confirm { decision, step } => decision.confirm(client, step).await,
            Self::Skip { decision, step } => decision.skip(client, step).await,
            Self::Approve(decision) => decision.approve(client).await,
        }
    }
}

impl PlanDecisionArgs {
    /// After these decisions, there is nothing to wait for.
    async fn halt<E>(&self, client: &ApiClient, endpoint: fn(String) -> E) -> Result<Exit, CtlError>
    where
        E: Endpoint<Body = DecisionRequest, Response = PlanResponse>,
    {
        let plan = self.send(client, endpoint, &self.request()).await?;
        Ok(self.read.print(&plan, print_state))
    }

    async fn approve(&self, client: &ApiClient) -> Result<Exit, CtlError> {
        let plan = self
            .send(client, |id| ApprovePlan { id }, &self.request())
            .await?;
        let exit = match plan.state {
            PlanState::Cancelled | PlanState::Paused => Exit::Failed,
            _ => Exit::Done,
        };
        self.follow_or_print(client, &plan, exit).await
    }

    async fn resume(&self, client: &ApiClient, exec: Option<&str>) -> Result<Exit, CtlError> {
        let mut plan = self.get_with_digest(client).await?;
        if plan.state == PlanState::Proposed {
            return self.start_proposed(client, &plan).await;
        }
        // `--exec` also takes over a plan that runs: after its approval, or after a lost terminal.
        if exec.is_none() || plan.state == PlanState::Paused {
            plan = self
                .send(client, |id| ResumePlan { id }, &self.request())
                .await?;
        }
        if let Some(command) = exec {
            return progress::follow(
                self.limit.waiter(client),
                &self.id,
                Attendant::Exec(command),
                &self.read,
            )
            .await;
        }
        let exit = match plan.state {
            PlanState::AwaitingApproval => Exit::WaitsForApproval,
            _ => Exit::Done,
        };
        self.follow_or_print(client, &plan, exit).await
    }

    /// `resume --run`. The command line has no goal, so the user reads the tasks, or names their digest.
    async fn run(&self, client: &ApiClient, args: &RunArgs) -> Result<Exit, CtlError> {
        if self.yes && self.digest.is_none() && !self.dry_run {
            let text = format!(
                "with --run, --yes needs --digest. To read the tasks and their digest, run: quorate ctl plan resume {} --run --dry-run",
                self.id
            );
            return Err(CtlError::Ended(Exit::Usage, text));
        }
        let plan = self.get_with_digest(client).await?;
        if !self.read.json || self.dry_run {
            self.read.print(&plan, display::print_steps);
        }
        let mut job = Job::admit_existing(client, &plan, args).await?;
        output::print_error(format!("Digest: {}", plan.digest));
        let consent = Consent {
            yes: self.yes,
            dry_run: self.dry_run,
            json: self.read.json,
        };
        let shell = job.shell().await;
        job.check(client, &shell, &consent).await?;
        if self.dry_run {
            return Ok(change::unchanged());
        }
        if !self.yes && !confirmed()? {
            output::print_error("quorate: nothing was changed");
            return Ok(Exit::Failed);
        }
        if matches!(plan.state, PlanState::Paused | PlanState::Proposed) {
            let body = DecisionRequest {
                digest: Some(plan.digest.clone()),
                ..self.request()
            };
            self.send(client, |id| ResumePlan { id }, &body).await?;
        }
        let runner = Attendant::Runner(&mut job, &shell);
        progress::follow(self.limit.waiter(client), &self.id, runner, &self.read).await
    }

    async fn confirm(&self, client: &ApiClient, step: Option<usize>) -> Result<Exit, CtlError> {
        let plan = self.get_with_digest(client).await?;
        if plan.state == PlanState::Proposed && step.is_none() {
            return self.start_proposed(client, &plan).await;
        }
        if let Some((_, current)) = plan.current() {
            unknown::check_step(current)?;
        }
        let body = ConfirmPlanRequest {
            step,
            reason: self.reason.clone(),
            digest: self.digest.clone(),
        };
        let plan = self.send(client, |id| ConfirmPlan { id }, &body).await?;
        self.follow_or_print(client, &plan, Exit::Done).await
    }

    async fn skip(&self, client: &ApiClient, step: Option<usize>) -> Result<Exit, CtlError> {
        let plan = self.get_with_digest(client).await?;
        let current = plan.current();
        let body = ConfirmPlanRequest {
            step: step.or(current.map(|(position, _)| position + 1)),
            reason: self.reason.clone(),
            digest: self.digest.clone(),
        };
        let skipped = self.send(client, |id| SkipPlanStep { id }, &body).await?;
        if let Some(number) = body.step {
            output::print_error(format!("quorate: step {number} was skipped"));
        }
        self.follow_or_print(client, &skipped, Exit::Done).await
    }

    /// Shows the steps that a policy proposes, asks for confirmation, and starts exactly these steps.
    async fn start_proposed(
        &self,
        client: &ApiClient,
        plan: &PlanResponse,
    ) -> Result<Exit, CtlError> {
        if !self.read.json {
            Outline::of_plan(plan, step_text).print();
        }
        unknown::warn(plan);
        if !self.yes && !confirmed()? {
            output::print_error("quorate: nothing was changed");
            return Ok(Exit::Failed);
        }
        let body = ConfirmPlanRequest {
            step: None,
            reason: self.reason.clone(),
            digest: Some(plan.digest.clone()),
        };
        let started = self.send(client, |id| ConfirmPlan { id }, &body).await?;
        let exit = match started.state {
            PlanState::AwaitingApproval => Exit::WaitsForApproval,
            PlanState::Stopped | PlanState::Cancelled => Exit::Failed,
            _ => Exit::Done,
        };
        self.follow_or_print(client, &started, exit).await
    }

    /// Fails if the plan has another digest than that of `--digest`.
    async fn get_with_digest(
        &self,
        client: &ApiClient,
    ) -> Result<Received<PlanResponse>, CtlError> {
        let id = &self.id;
        let plan = get(client, id).await?;
        if self
            .digest
            .as_ref()
            .is_some_and(|digest| plan.digest != *digest)
        {
            let text = format!(
                "the plan has another digest, so nothing was done. Read it again: quorate ctl plan show {id}"
            );
            return Err(CtlError::Ended(Exit::Usage, text));
        }
        Ok(plan)
    }

    fn request(&self) -> DecisionRequest {
        DecisionRequest {
            reason: self.reason.clone(),
            digest: self.digest.clone(),
        }
    }

    async fn send<E>(
        &self,
        client: &ApiClient,
        endpoint: fn(String) -> E,
        body: &E::Body,
    ) -> Result<Received<PlanResponse>, CtlError>
    where
        E: Endpoint<Body: Serialize, Response = PlanResponse>,
    {
        client
            .post(&endpoint(self.id.clone()), body)
            .await
            .map_err(|error| CtlError::of_change(error).or_unknown("plans"))
    }

    /// `exit` is the code without `--wait`.
    async fn follow_or_print(
        &self,
        client: &ApiClient,
        plan: &Received<PlanResponse>,
        exit: Exit,
    ) -> Result<Exit, CtlError> {
        if self.wait {
            return progress::follow(
                self.limit.waiter(client),
                &self.id,
                Attendant::Person,
                &self.read,
            )
            .await;
        }
        self.read.print(plan, print_state);
        Ok(exit)
    }
}

async fn get(client: &ApiClient, id: &str) -> Result<Received<PlanResponse>, CtlError> {
    Ok(client.get(&GetPlan { id: id.to_owned() }).await?)
}

async fn show(client: &ApiClient, id: &str, read: &ReadArgs) -> Result<Exit, CtlError> {
    let plan = get(client, id).await?;
    read.print(&plan, print_details);
    unknown::warn(&plan);
    Ok(Exit::Done)
}

/// A reboot stops other members than a restart, so it needs its own preview and approval.
fn require_expected(plan: &PlanResponse, given: Expect) -> Result<(), CtlError> {
    let Some(planned) = plan.expected().filter(|planned| *planned != given) else {
        return Ok(());
    };
    let text = format!(
        "this plan was checked for --expect {}. Cancel it, and start another one with --expect {}",
        planned.as_str(),
        given.as_str()
    );
    Err(CtlError::Ended(Exit::Usage, text))
}
