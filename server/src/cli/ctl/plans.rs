//! Plans from the command line: the goals with their preview and confirmation, and the commands for
//! an existing plan.

mod confirmation;
mod progress;
mod proposal;
pub mod recovery;
pub mod runbook;

use clap::{Args, Subcommand};
use quorate_model::{Expect, Goal, ReasonCode};
use serde_json::{Value, json};

use super::{
    ReadArgs,
    change::{self, ChangeArgs},
    client::{Client, Failure},
    member_command::expect_parser,
    show::{self, list, text},
    wait::{Repetition, WaitLimit},
};
use crate::cli::{exit::Exit, output};

// No doc comment, because clap would show it as the help of `ctl`.
#[derive(Debug, Subcommand)]
pub enum GoalCommand {
    /// Replace a member with a new one or with a learner
    Replace {
        /// Name of the cluster
        cluster: String,
        /// Name, ID, host or pod of the member
        member: String,
        /// Address of the new member, NAME=ADDRESS, or a member that has joined already
        #[arg(long, value_name = "ADDRESS|MEMBER", required = true)]
        with: Vec<String>,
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
        #[arg(long, value_name = "COMMAND", requires = "expect")]
        exec: Option<String>,
        /// What happens to each member in its turn; without --exec, the default is restart
        #[arg(long, value_parser = expect_parser())]
        expect: Option<Expect>,
        #[command(flatten)]
        args: ChangeArgs,
    },
}

impl GoalCommand {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        let (cluster, goal, args, exec) = match self {
            Self::Replace {
                cluster,
                member,
                with,
                args,
            } => (cluster, Goal::Replace { member, with }, args, None),
            Self::Resize {
                cluster,
                voters,
                with,
                remove,
                args,
            } => (
                cluster,
                Goal::Resize {
                    voters,
                    with,
                    remove,
                },
                args,
                None,
            ),
            Self::Evacuate {
                cluster,
                zone,
                with,
                args,
            } => (cluster, Goal::Evacuate { zone, with }, args, None),
            Self::Restart {
                cluster,
                version,
                exec,
                expect,
                args,
            } => (
                cluster,
                Goal::Restart {
                    version,
                    expect: expect.unwrap_or(Expect::Restart),
                },
                args,
                exec,
            ),
        };
        request(client, &cluster, &goal, &args, exec.as_deref()).await
    }
}

pub async fn request(
    client: &Client,
    cluster: &str,
    goal: &Goal,
    args: &ChangeArgs,
    exec: Option<&str>,
) -> Result<Exit, Failure> {
    let preview = match preview(client, cluster, goal, args).await {
        // A script that is run again must not fail.
        Err(Failure::Problem(problem))
            if problem
                .checks
                .iter()
                .any(|it| it.code == ReasonCode::NothingToDo) =>
        {
            output::print_error(format!("quorate: {}", output::plain(&problem.title)));
            return Ok(Exit::Done);
        }
        other => other?,
    };
    if let Some(exit) = change::review(&preview, step_text, args)? {
        return Ok(exit);
    }
    submit(client, goal, &preview, args, exec).await
}

async fn preview(
    client: &Client,
    cluster: &str,
    goal: &Goal,
    args: &ChangeArgs,
) -> Result<Value, Failure> {
    let mut body = json!(goal);
    body["group"] = json!(args.group);
    body["dry_run"] = json!(true);
    let path = ["clusters", cluster, "plans"];
    args.post(client, (path.as_slice(), &body), Repetition::Harmless)
        .await
}

/// Starts exactly the steps of the preview.
async fn submit(
    client: &Client,
    goal: &Goal,
    preview: &Value,
    args: &ChangeArgs,
    exec: Option<&str>,
) -> Result<Exit, Failure> {
    let mut body = json!(goal);
    body["group"] = json!(args.group);
    body["digest"] = preview["digest"].clone();
    body["reason"] = json!(args.reason);
    body["ticket"] = json!(args.ticket);
    let cluster = text(preview, "/cluster");
    let path = ["clusters", cluster.as_str(), "plans"];
    let key = format!("{:032x}", rand::random::<u128>());
    let submitted = args
        .post(
            client,
            (path.as_slice(), &body),
            Repetition::Recognized(&key),
        )
        .await;
    let plan = submitted.map_err(|failure| failure.or_unknown("plans"))?;
    let id = text(&plan, "/id");
    if args.wait || exec.is_some() {
        return progress::follow(args.limit.waiter(client), &id, exec, args.json).await;
    }
    print(&plan, args.json);
    if plan["state"] == "awaiting_approval" {
        return Ok(Exit::WaitsForApproval);
    }
    output::print_error(format!(
        "quorate: `quorate ctl plan show {id} --wait` shows its steps and the commands to run"
    ));
    Ok(Exit::Done)
}

#[derive(Debug, Subcommand)]
pub enum PlanCommand {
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
    Pause(PlanDecision),
    /// Continue a paused plan in your name, or start a proposed one
    Resume {
        #[command(flatten)]
        decision: PlanDecision,
        /// Shell command that restarts one member, as for `restart`; implies --wait
        #[arg(long, value_name = "COMMAND", requires = "expect")]
        exec: Option<String>,
        /// What the command does; it must be what the plan expects
        #[arg(long, value_parser = expect_parser(), requires = "exec")]
        expect: Option<Expect>,
    },
    /// End a plan, or dismiss a proposed one; completed steps are not undone
    Cancel(PlanDecision),
    /// Start a plan that a policy proposes, or confirm that the current manual step is done
    Confirm {
        #[command(flatten)]
        decision: PlanDecision,
        /// Number of the step; the command fails if the plan is at another one
        #[arg(long, value_name = "N")]
        step: Option<usize>,
    },
    /// Approve a plan that another user requested
    Approve(PlanDecision),
    /// Deny a plan that waits for approval
    #[command(mut_arg("reason", |arg| arg.required_unless_present("dry_run")))]
    Deny(PlanDecision),
}

#[derive(Debug, Args)]
pub struct PlanDecision {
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
    /// Do not ask before a proposed plan starts; nothing else asks for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    read: ReadArgs,
}

impl PlanCommand {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        let mut body = json!({});
        let (verb, decision, exec) = match self {
            Self::Show {
                id,
                wait,
                limit,
                read,
            } if wait => {
                return progress::follow(limit.waiter(client), &id, None, read.json).await;
            }
            Self::Show { id, read, .. } => {
                let plan = client.get(&["plans", &id], &[]).await?;
                return Ok(show::print(&read, &plan, print_details));
            }
            Self::Pause(decision) => ("pause", decision, None),
            Self::Resume {
                decision,
                exec,
                expect,
            } => {
                if let Some(expect) = expect {
                    require_expected(client, &decision.id, expect).await?;
                }
                ("resume", decision, exec)
            }
            Self::Cancel(decision) => ("cancel", decision, None),
            Self::Confirm { decision, step } => {
                body["step"] = json!(step);
                ("confirm", decision, None)
            }
            Self::Approve(decision) => ("approve", decision, None),
            Self::Deny(decision) => ("deny", decision, None),
        };
        let (id, is_json) = (decision.id.as_str(), decision.read.json);
        if decision.dry_run {
            let plan = client.get(&["plans", id], &[]).await?;
            show::print(&decision.read, &plan, print_details);
            return Ok(change::unchanged());
        }
        let waiter = decision.limit.waiter(client);
        if matches!(verb, "confirm" | "resume") {
            let plan = client.get(&["plans", id], &[]).await?;
            if decision
                .digest
                .as_ref()
                .is_some_and(|digest| plan["digest"] != *digest)
            {
                let text = format!(
                    "the plan has another digest, so nothing was done. Read it again: quorate ctl plan show {id}"
                );
                return Err(Failure::Ended(Exit::Usage, text));
            }
            if plan["state"] == "proposed" && body["step"].is_null() {
                return proposal::start(client, &plan, &decision).await;
            }
            // `--exec` also takes over a plan that runs: after its approval, or after a lost terminal.
            if exec.is_some() && plan["state"] != "paused" {
                return progress::follow(waiter, id, exec.as_deref(), is_json).await;
            }
        }
        (body["reason"], body["digest"]) = (json!(decision.reason), json!(decision.digest));
        let decided = client.post(&["plans", id, verb], &body, None).await;
        let plan = decided.map_err(|failure| failure.or_unknown("plans"))?;
        let goes_on = !matches!(verb, "pause" | "cancel" | "deny");
        if goes_on && (decision.wait || exec.is_some()) {
            return progress::follow(waiter, id, exec.as_deref(), is_json).await;
        }
        print(&plan, is_json);
        Ok(match (verb, plan["state"].as_str()) {
            ("resume", Some("awaiting_approval")) => Exit::WaitsForApproval,
            ("approve", Some("cancelled" | "paused")) => Exit::Failed,
            _ => Exit::Done,
        })
    }
}

/// A reboot stops other members than a restart, so it needs its own preview and approval.
async fn require_expected(client: &Client, id: &str, expect: Expect) -> Result<(), Failure> {
    let (plan, given) = (client.get(&["plans", id], &[]).await?, expect.as_str());
    if plan["expect"]
        .as_str()
        .is_none_or(|planned| planned == given)
    {
        return Ok(());
    }
    let planned = text(&plan, "/expect");
    let text = format!(
        "this plan was checked for --expect {planned}. Cancel it, and start another one with --expect {given}"
    );
    Err(Failure::Ended(Exit::Usage, text))
}

pub async fn all(
    client: &Client,
    cluster: Option<String>,
    read: &ReadArgs,
) -> Result<Exit, Failure> {
    let query = show::query([("cluster", cluster)], "100");
    let page = client.get(&["plans"], &query).await?;
    Ok(show::print(read, &page, |page| {
        show::requests(page);
        list(page, "/items").iter().for_each(proposal::print_start);
    }))
}

fn step_text(step: &Value) -> String {
    if step["group"].is_string() {
        format!("{} ({})", text(step, "/text"), text(step, "/group"))
    } else {
        text(step, "/text")
    }
}

/// The first step that is not done, with its position from 0.
fn current(plan: &Value) -> Option<(usize, &Value)> {
    let mut steps = list(plan, "/steps").iter().enumerate();
    steps.find(|(_, step)| step["state"] != "done")
}

/// Prints the state of a plan, and how to go on if it has stopped.
fn print(plan: &Value, is_json: bool) {
    if is_json {
        output::json(plan)
    } else {
        print_state(plan, &format!("plan {}:", text(plan, "/id")))
    }
}

fn print_state(plan: &Value, subject: &str) {
    let state = output::status(&text(plan, "/state").replace('_', " "));
    let mut line = format!("{subject} {state}.");
    if let Some(detail) = plan["outcome"].as_str().or(plan["waiting_for"].as_str()) {
        line = format!("{line} {}", output::plain(detail));
    }
    output::print(line);
    show::next_steps(plan);
    proposal::print_start(plan);
}

fn print_details(plan: &Value) {
    change::show_preview(plan, |step| {
        format!("[{}] {}", text(step, "/state"), step_text(step))
    });
    runbook::print_sources(&plan["recovery"]);
    print(plan, false);
    if let Some((_, step)) = current(plan).filter(|_| plan["state"] == "waiting") {
        print_manual_step(plan, step);
    }
}

/// Prints what a person has to do now.
fn print_manual_step(plan: &Value, step: &Value) {
    print_instructions(step);
    if step["needs_confirmation"] == true {
        output::print(format!("Then run: {}", confirm_command(plan)));
    }
}

/// Prints the details of a step, and its command with the machine.
fn print_instructions(step: &Value) {
    if step["detail"] != "" {
        output::print(text(step, "/detail"));
    }
    if let Some(script) = step["command"].as_str() {
        output::print(match step["host"].is_string() {
            true => format!("Run on {}:", text(step, "/host")),
            false if step["task"]["task"] == "recover" => {
                "Run where Quorate is installed:".to_owned()
            }
            false => "Run:".to_owned(),
        });
        show::script(script);
    }
}

/// Valid only for the current step, however late it is run.
fn confirm_command(plan: &Value) -> String {
    let (id, step) = (text(plan, "/id"), current(plan).map_or(0, |(at, _)| at + 1));
    format!("quorate ctl plan confirm {id} --step {step}")
}
