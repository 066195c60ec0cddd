//! `quorate ctl`: the remote client. It uses only the REST API.

mod activity;
mod approval;
mod change;
mod client;
mod follow;
mod hosts;
mod maintenance;
mod member_command;
mod plans;
mod policy;
mod schedules;
mod show;
mod snapshots;
mod unblock;
mod wait;

pub use change::confirmed;
use clap::{Args, Subcommand};
pub use client::Client;
use client::Failure;
pub use plans::{recovery::RecoveryArgs, runbook};
use quorate_model::Goal;

use super::output;
use crate::cli::exit::Exit;

#[derive(Debug, Args)]
pub struct Ctl {
    #[command(flatten)]
    server: ServerArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Args)]
pub struct ServerArgs {
    /// URL of the server
    #[arg(
        long,
        env = "QUORATE_URL",
        global = true,
        hide_env_values = true,
        value_name = "URL",
        default_value = "http://127.0.0.1:7878/"
    )]
    url: String,
    /// PEM file with additional trusted certificate authorities
    #[arg(long, global = true, env = "QUORATE_CA_FILE", value_name = "FILE")]
    ca_file: Option<std::path::PathBuf>,
}

impl ServerArgs {
    fn client(&self) -> Result<Client, String> {
        Client::new(&self.url, self.ca_file.as_deref())
    }

    /// For commands that also work without a server: `None` unless there is a token.
    pub fn optional_client(&self) -> anyhow::Result<Option<Client>> {
        let token = std::env::var_os("QUORATE_TOKEN").filter(|token| !token.is_empty());
        let client = token.map(|_| self.client()).transpose();
        client.map_err(anyhow::Error::msg)
    }
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List clusters
    Clusters(ReadArgs),
    /// List machines with their members, and whether each may stop now
    Hosts(ReadArgs),
    /// Show the current state of a cluster
    Show {
        /// Name of the cluster
        cluster: String,
        /// Raft group, in a program with many groups
        #[arg(long)]
        group: Option<String>,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// List the Raft groups of a program with many groups
    Groups {
        /// Name of the cluster
        cluster: String,
        /// Show only groups of this class: no_quorum, no_leader, lagging, …
        #[arg(long)]
        class: Option<String>,
        /// Show only groups whose name or leader contains this text
        #[arg(long, value_name = "TEXT")]
        find: Option<String>,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Follow the state of a cluster
    Watch {
        /// Name of the cluster
        cluster: String,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Wait until every voter has replicated without a break for 10 s
    Wait(wait::WaitArgs),
    /// Ask whether members may be stopped, and reserve the answer
    #[command(subcommand)]
    Maintenance(maintenance::MaintenanceCommand),
    #[command(flatten)]
    Goal(plans::GoalCommand),
    /// Recover a cluster from a surviving member or from a snapshot
    Recover {
        #[command(flatten)]
        recovery: RecoveryArgs,
        #[command(flatten)]
        args: change::ChangeArgs,
    },
    /// Upload the decrypted snapshot that a recovery waits for
    UploadSnapshot(plans::recovery::UploadArgs),
    /// List plans, newest first
    Plans {
        /// Show only plans of this cluster
        #[arg(long)]
        cluster: Option<String>,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Show or control a plan
    #[command(subcommand)]
    Plan(plans::PlanCommand),
    /// Show, pause or resume the policy of a cluster
    #[command(subcommand)]
    Policy(policy::PolicyCommand),
    /// Confirm that no stop is pending, after a saved maintenance or plan was unreadable
    Unblock(unblock::UnblockArgs),
    /// Add a non-voting member
    AddLearner {
        /// Name of the cluster
        cluster: String,
        /// Address of the new member
        address: String,
        /// Expected ID of the new member
        #[arg(long)]
        id: Option<String>,
        #[command(flatten)]
        args: change::ChangeArgs,
    },
    /// Promote a learner to voter
    Promote(MemberChange),
    /// Demote a voter to learner
    Demote(MemberChange),
    /// Remove a member
    Remove(MemberChange),
    /// Defragment the store of a member, or of all members (etcd)
    Defragment {
        /// Name of the cluster
        cluster: String,
        /// Name, ID, host or pod of the member
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        member: Option<String>,
        /// All members, one after another, as a plan
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        args: change::ChangeArgs,
    },
    /// Check the data of the leader for inconsistencies (OpenZiti)
    CheckIntegrity(ClusterChange),
    /// Delete the old revisions of all keys (etcd)
    Compact(ClusterChange),
    /// Clear all alarms, after their cause is fixed (etcd)
    Disarm(ClusterChange),
    /// Continue with a cluster that was restored or initialized again and has another ID or history
    AcceptCluster(ClusterChange),
    /// Transfer leadership, to a specific member if the backend supports it
    Transfer {
        /// Name of the cluster
        cluster: String,
        /// Name, ID, host or pod of the new leader; without it, the best successor
        member: Option<String>,
        #[command(flatten)]
        args: change::ChangeArgs,
    },
    /// Take a snapshot
    Snapshot {
        #[command(flatten)]
        change: ClusterChange,
        /// Storage that receives a copy; repeatable. Without it: the storages of the cluster's schedules
        #[arg(long, value_name = "NAME")]
        storage: Vec<String>,
    },
    /// List snapshots, newest first
    Snapshots {
        /// Show only snapshots of this cluster
        cluster: Option<String>,
        /// Show the snapshots that are older than the one with this ID
        #[arg(long, value_name = "ID")]
        after: Option<String>,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Let retention delete the snapshots from before a cluster was restored or rebuilt
    ReleaseSnapshots(snapshots::ReleaseArgs),
    /// List snapshot schedules
    Schedules(ReadArgs),
    /// Run, pause or resume a snapshot schedule
    #[command(subcommand)]
    Schedule(schedules::ScheduleCommand),
    /// List changes, running ones first
    Changes {
        /// Show only changes of this cluster
        #[arg(long)]
        cluster: Option<String>,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Show what happened: elections, issues, changes, plans and more, oldest first
    Activity(activity::ActivityArgs),
    /// Print the audit log, oldest entries first
    Audit {
        /// Show only entries from this time on, such as 2026-11-21T14:00:00Z
        #[arg(long, value_name = "TIME")]
        from: Option<String>,
        /// Show only entries before this time
        #[arg(long, value_name = "TIME")]
        to: Option<String>,
        /// Show only entries about this cluster
        #[arg(long, value_name = "NAME")]
        cluster: Option<String>,
        /// Show only entries of this user or token
        #[arg(long, value_name = "NAME")]
        actor: Option<String>,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Approve a change that another user requested
    Approve(approval::DecisionArgs),
    /// Deny a change that waits for approval
    Deny(approval::DecisionArgs),
    /// Cancel a change that waits for approval, or end the wait for a new member
    Cancel(approval::DecisionArgs),
}

// These two have no doc comments, because clap would show them as the help of each command.
#[derive(Debug, Args)]
struct MemberChange {
    /// Name of the cluster
    cluster: String,
    /// Name, ID, host or pod of the member
    member: String,
    #[command(flatten)]
    args: change::ChangeArgs,
}

impl MemberChange {
    async fn request(self, client: &Client, action: &str) -> Result<Exit, Failure> {
        let member = vec![("member", self.member)];
        change::request(client, &self.cluster, action, member, &self.args).await
    }
}

#[derive(Debug, Args)]
struct ClusterChange {
    /// Name of the cluster
    cluster: String,
    #[command(flatten)]
    args: change::ChangeArgs,
}

impl ClusterChange {
    async fn request(self, client: &Client, action: &str) -> Result<Exit, Failure> {
        change::request(client, &self.cluster, action, Vec::new(), &self.args).await
    }
}

// Arguments of all commands that read.
#[derive(Clone, Debug, Args)]
pub struct ReadArgs {
    /// Print the response as JSON
    #[arg(long)]
    json: bool,
}

impl Ctl {
    pub fn run(self) -> Exit {
        match self.server.client() {
            Ok(client) => super::wait_for(async { Ok(execute(&client, self.command).await) }),
            Err(problem) => output::misused(&problem),
        }
    }
}

async fn execute(client: &Client, command: Command) -> Exit {
    let done = match command {
        Command::Clusters(read) => show::clusters(client, &read).await,
        Command::Hosts(read) => hosts::all(client, &read).await,
        Command::Show {
            cluster,
            group,
            read,
        } => show::cluster(client, &cluster, group.as_deref(), &read).await,
        Command::Groups {
            cluster,
            class,
            find,
            read,
        } => show::groups(client, &cluster, [("class", class), ("q", find)], &read).await,
        Command::Watch { cluster, read } => follow::cluster(client, &cluster, &read).await,
        Command::Wait(args) => args.execute(client).await,
        Command::Maintenance(command) => command.execute(client).await,
        Command::Goal(command) => command.execute(client).await,
        Command::Recover { recovery, args } => recovery.execute(client, &args).await,
        Command::UploadSnapshot(args) => args.execute(client).await,
        Command::Plans { cluster, read } => plans::all(client, cluster, &read).await,
        Command::Plan(command) => command.execute(client).await,
        Command::Unblock(args) => args.execute(client).await,
        Command::Policy(command) => command.execute(client).await,
        Command::Changes { cluster, read } => show::changes(client, cluster, &read).await,
        Command::Activity(args) => args.execute(client).await,
        Command::Audit {
            from,
            to,
            cluster,
            actor,
            read,
        } => {
            let query = [
                ("from", from),
                ("to", to),
                ("cluster", cluster),
                ("actor", actor),
            ];
            show::audit(client, query, &read).await
        }
        Command::AddLearner {
            cluster,
            address,
            id,
            args,
        } => {
            let mut fields = vec![("address", address)];
            fields.extend(id.map(|id| ("member", id)));
            change::request(client, &cluster, "add_learner", fields, &args).await
        }
        Command::Promote(change) => change.request(client, "promote").await,
        Command::Demote(change) => change.request(client, "demote").await,
        Command::Remove(change) => change.request(client, "remove").await,
        Command::Defragment {
            cluster,
            member,
            all,
            args,
        } => match member.filter(|_| !all) {
            Some(member) => {
                let fields = vec![("member", member)];
                change::request(client, &cluster, "defragment", fields, &args).await
            }
            None => plans::request(client, &cluster, &Goal::Defragment, &args, None).await,
        },
        Command::CheckIntegrity(change) => change.request(client, "check_integrity").await,
        Command::Compact(change) => change.request(client, "compact").await,
        Command::Disarm(change) => change.request(client, "disarm").await,
        Command::AcceptCluster(change) => change.request(client, "accept_cluster").await,
        Command::Transfer {
            cluster,
            member,
            args,
        } => {
            let member = member.map(|member| ("member", member));
            let fields = member.into_iter().collect();
            change::request(client, &cluster, "transfer", fields, &args).await
        }
        Command::Snapshot {
            mut change,
            storage,
        } => {
            change.args.storage = storage;
            change.request(client, "snapshot").await
        }
        Command::Snapshots {
            cluster,
            after,
            read,
        } => snapshots::list(client, cluster, after, &read).await,
        Command::ReleaseSnapshots(args) => args.execute(client).await,
        Command::Schedules(read) => schedules::list(client, &read).await,
        Command::Schedule(command) => command.execute(client).await,
        Command::Approve(args) => approval::decide(client, "approve", &args).await,
        Command::Deny(args) => approval::decide(client, "deny", &args).await,
        Command::Cancel(args) => approval::decide(client, "cancel", &args).await,
    };
    done.unwrap_or_else(|failure| failure.print())
}
