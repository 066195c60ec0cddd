//! The commands of `quorate ctl`, and the module of each.

use clap::{Args, Subcommand};
use quorate_api::{
    GoalName, ListAuditQuery, ListGroupsQuery, PageSize, SubmitPlanRequest, client::ApiClient,
};
use quorate_model::{Action, Class, MemberId, Timestamp};

use crate::{
    activity, change, clusters,
    connection::ServerArgs,
    error::CtlError,
    exit::Exit,
    maintenance, output,
    plans::{self, progress::Attendant, recovery::RecoveryArgs},
    policy,
    runner::{RecoveryRunArgs, RunArgs},
    schedules,
    show::ReadArgs,
    snapshots, watch,
};

#[derive(Debug, Args)]
pub struct CtlArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(subcommand)]
    command: Command,
}

impl CtlArgs {
    pub async fn run(self) -> Exit {
        match self.server.client() {
            Ok(client) => execute(&client, self.command)
                .await
                .unwrap_or_else(|error| error.print()),
            Err(error) => output::misused(&format!("{error:#}")),
        }
    }
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List clusters
    Clusters(ReadArgs),
    /// List machines with their members, and whether each may stop now
    Hosts(ReadArgs),
    /// Show how the members are installed, over ssh; saves the result if you are an administrator
    Inspect(crate::runner::inspect::InspectArgs),
    /// Show the current state of a cluster
    Show {
        /// Name of the cluster
        cluster: String,
        /// Also print the long scripts of its issues
        #[arg(long)]
        scripts: bool,
        /// Raft group, in a program with many groups
        #[arg(long)]
        group: Option<String>,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Show what would work in an emergency, and how to complete the rest; exits with 1 if something is missing
    Readiness(crate::readiness::ReadinessArgs),
    /// List the Raft groups of a program with many groups
    Groups {
        /// Name of the cluster
        cluster: String,
        /// Show only groups of this class: no_quorum, no_leader, lagging, …
        #[arg(long, value_parser = parse_class)]
        class: Option<Class>,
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
    Wait(clusters::WaitArgs),
    /// Patch and reboot hosts over ssh, one after another, without losing a quorum
    Reboot(crate::reboot::RebootArgs),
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
        run: RunArgs,
        #[command(flatten)]
        after: RecoveryRunArgs,
        #[command(flatten)]
        args: change::ChangeArgs,
    },
    /// Download a snapshot, and decrypt it
    DownloadSnapshot(snapshots::content::DownloadArgs),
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
    Plan(plans::PlanSubcommand),
    /// Show, pause or resume the policy of a cluster
    #[command(subcommand)]
    Policy(policy::PolicyCommand),
    /// Confirm that no stop is pending, after saved work was unreadable or another Quorate is gone
    Unblock(clusters::UnblockArgs),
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
        #[arg(long, value_name = "TIME", value_parser = parse_time)]
        from: Option<Timestamp>,
        /// Show only entries before this time
        #[arg(long, value_name = "TIME", value_parser = parse_time)]
        to: Option<Timestamp>,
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
    Approve(change::DecisionArgs),
    /// Deny a change that waits for approval
    Deny(change::DecisionArgs),
    /// Cancel a change that waits for approval, or end the wait for a new member
    Cancel(change::DecisionArgs),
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
    async fn request(
        self,
        client: &ApiClient,
        action: fn(MemberId) -> Action,
    ) -> Result<Exit, CtlError> {
        change::request(
            client,
            self.cluster,
            &action(self.member.into()),
            &self.args,
        )
        .await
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
    async fn request(self, client: &ApiClient, action: Action) -> Result<Exit, CtlError> {
        change::request(client, self.cluster, &action, &self.args).await
    }
}

fn parse_class(text: &str) -> Result<Class, String> {
    Class::parse(text).ok_or_else(|| {
        let names: Vec<&str> = Class::ALL.iter().map(|class| class.as_str()).collect();
        format!("expected one of {}", names.join(", "))
    })
}

fn parse_time(text: &str) -> Result<Timestamp, &'static str> {
    Timestamp::parse(text).ok_or("expected a time such as 2026-11-21T14:00:00Z")
}

async fn execute(client: &ApiClient, command: Command) -> Result<Exit, CtlError> {
    match command {
        Command::Clusters(read) => clusters::list(client, &read).await,
        Command::Hosts(read) => clusters::list_hosts(client, &read).await,
        Command::Readiness(args) => args.execute(client).await,
        Command::Inspect(args) => args.execute(client).await,
        Command::Show {
            cluster,
            group,
            read,
            scripts,
        } => clusters::show(client, &cluster, group.as_deref(), scripts, &read).await,
        Command::Groups {
            cluster,
            class,
            find,
            read,
        } => {
            let query = ListGroupsQuery {
                class,
                q: find,
                after: None,
                limit: PageSize::MAX,
            };
            clusters::list_groups(client, cluster, &query, &read).await
        }
        Command::Watch { cluster, read } => watch::cluster(client, cluster, &read).await,
        Command::Wait(args) => args.execute(client).await,
        Command::Reboot(args) => Box::pin(args.execute(client)).await,
        Command::Maintenance(command) => command.execute(client).await,
        Command::Goal(command) => command.execute(client).await,
        Command::Recover {
            recovery,
            run,
            after,
            args,
        } => {
            recovery
                .execute(
                    client,
                    &args,
                    &RunArgs {
                        recovery: after,
                        ..run
                    },
                )
                .await
        }
        Command::DownloadSnapshot(args) => args.execute(client).await,
        Command::UploadSnapshot(args) => args.execute(client).await,
        Command::Plans { cluster, read } => plans::list(client, cluster, &read).await,
        Command::Plan(command) => command.execute(client).await,
        Command::Unblock(args) => args.execute(client).await,
        Command::Policy(command) => command.execute(client).await,
        Command::Changes { cluster, read } => change::list(client, cluster, &read).await,
        Command::Activity(args) => args.execute(client).await,
        Command::Audit {
            from,
            to,
            cluster,
            actor,
            read,
        } => {
            let query = ListAuditQuery {
                from,
                to,
                cluster,
                actor,
                limit: PageSize::MAX,
                ..Default::default()
            };
            activity::list_audit_entries(client, &query, &read).await
        }
        Command::AddLearner {
            cluster,
            address,
            id,
            args,
        } => {
            let action = Action::AddLearner {
                address,
                member: id.map(MemberId),
            };
            change::request(client, cluster, &action, &args).await
        }
        Command::Promote(change) => {
            change
                .request(client, |member| Action::Promote { member })
                .await
        }
        Command::Demote(change) => {
            change
                .request(client, |member| Action::Demote { member })
                .await
        }
        Command::Remove(change) => {
            change
                .request(client, |member| Action::Remove { member })
                .await
        }
        Command::Defragment {
            cluster,
            member,
            all,
            args,
        } => match member.filter(|_| !all).map(MemberId) {
            Some(member) => {
                change::request(client, cluster, &Action::Defragment { member }, &args).await
            }
            None => {
                let goal = SubmitPlanRequest::new(GoalName::Defragment);
                plans::request(client, cluster, goal, &args, Attendant::Person).await
            }
        },
        Command::CheckIntegrity(change) => change.request(client, Action::CheckIntegrity).await,
        Command::Compact(change) => change.request(client, Action::Compact).await,
        Command::Disarm(change) => change.request(client, Action::Disarm).await,
        Command::AcceptCluster(change) => change.request(client, Action::AcceptCluster).await,
        Command::Transfer {
            cluster,
            member,
            args,
        } => {
            let member = member.map(MemberId);
            change::request(client, cluster, &Action::Transfer { member }, &args).await
        }
        Command::Snapshot {
            mut change,
            storage,
        } => {
            change.args.storage = storage;
            change.request(client, Action::Snapshot).await
        }
        Command::Snapshots {
            cluster,
            after,
            read,
        } => snapshots::list(client, cluster, after, &read).await,
        Command::ReleaseSnapshots(args) => args.execute(client).await,
        Command::Schedules(read) => schedules::list(client, &read).await,
        Command::Schedule(command) => command.execute(client).await,
        Command::Approve(args) => args.approve(client).await,
        Command::Deny(args) => args.deny(client).await,
        Command::Cancel(args) => args.cancel(client).await,
    }
}
