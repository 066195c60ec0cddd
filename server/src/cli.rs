//! The command line: all commands, and the module of each.

mod accounts;
mod audit;
mod backup;
mod break_glass;
mod check;
mod connect;
mod database;
mod demo;
mod errors;
mod instance;
mod logs;
mod manual;
mod notify;
mod privileges;
mod recover;
mod reload;
mod restore;
mod serve;
mod snapshot;
mod tokens;

use clap::{Parser, Subcommand};
use quorate_ctl::{
    Exit, output,
    program::{self, CompletionsArgs, RemoteCommand},
};
use quorate_domain::text::Platform;

use crate::configuration::INSTALLED_CONFIGURATION;

/// One console for every Raft cluster.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, about, propagate_version = true)]
#[command(styles = output::style::HELP, after_long_help = program::CONVENTIONS)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run the server
    Serve(serve::ServeArgs),
    /// Run a demo: a real Raft cluster in separate processes, with Quorate
    Demo(demo::DemoArgs),
    /// One node of the demo's cluster
    #[command(hide = true)]
    DemoNode(demo::DemoNodeArgs),
    /// Add a cluster: recognize its backend, test the connection, and print its configuration
    Connect(Box<connect::ConnectArgs>),
    /// Check the configuration and the connection to each cluster, without changing anything
    Check(check::CheckArgs),
    /// Make the running server apply its configuration files, and show the result
    Reload(reload::ReloadArgs),
    /// Move an installation to PostgreSQL
    Database(database::DatabaseArgs),
    /// Test the receivers of notifications
    Notify(notify::NotifyArgs),
    /// Manage local accounts
    User(accounts::UserArgs),
    /// Manage API tokens
    Token(tokens::TokenArgs),
    /// Create a one-time emergency sign-in link for the local socket
    BreakGlass(break_glass::BreakGlassArgs),
    /// Back up Quorate's own data to a file or a storage, also while the server runs
    Backup(backup::BackupArgs),
    /// Restore Quorate's own data from a backup
    Restore(restore::RestoreArgs),
    /// Fetch snapshots from object storage, and check snapshot files
    Snapshot(snapshot::SnapshotArgs),
    /// Print the steps that recover a cluster, without a server
    Recover(recover::RecoverArgs),
    #[command(flatten)]
    Remote(RemoteCommand),
    /// Export, verify and manage the audit log
    Audit(audit::AuditArgs),
    /// Print the script that completes commands and options in a shell
    Completions(CompletionsArgs),
    /// Write the manual pages, for the packages
    #[command(hide = true)]
    ManualPages(manual::ManualPagesArgs),
}

/// Parses the arguments and runs the command.
#[must_use]
pub fn run() -> Exit {
    program::prepare_process();
    // The Helm chart sets both. The variables of Kubernetes itself would not show that there are Helm values.
    if let (Ok(namespace), Ok(name)) = (
        std::env::var("QUORATE_NAMESPACE"),
        std::env::var("QUORATE_POD"),
    ) {
        Platform::Pod { namespace, name }.make_current();
    }
    let exit = match Cli::parse().command {
        Command::Serve(serve) => serve.run(),
        Command::Demo(demo) => demo.run(),
        Command::DemoNode(node) => node.run(),
        Command::Connect(connect) => connect.run(),
        Command::Check(check) => check.run(),
        Command::Reload(reload) => reload.run(),
        Command::Database(database) => database.run(),
        Command::Notify(notify) => notify.run(),
        Command::User(user) => user.run(),
        Command::Token(token) => token.run(),
        Command::BreakGlass(break_glass) => break_glass.run(),
        Command::Backup(backup) => backup.run(),
        Command::Restore(restore) => restore.run(),
        Command::Snapshot(snapshot) => snapshot.run(),
        Command::Recover(recover) => recover.run(),
        Command::Remote(remote) => wait_for(async { Ok(remote.run().await) }),
        Command::Audit(audit) => audit.run(),
        Command::Completions(completions) => completions.run(manual::public_commands()),
        Command::ManualPages(pages) => pages.run(),
    };
    output::finish(exit)
}

/// The parser of an argument's value. `expected` is the message for anything that `parse` rejects.
fn parser<T: 'static>(
    parse: fn(&str) -> Option<T>,
    expected: &'static str,
) -> impl Fn(&str) -> Result<T, String> + Clone + Send + Sync + 'static {
    move |text| parse(text).ok_or_else(|| expected.to_owned())
}

/// Even one core gets several threads. Otherwise a long computation, such as a page with thousands of clusters,
/// would stop all polls until their members seem not to respond.
fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(cores.max(4))
        .enable_all()
        .build()
}

/// Runs an async command.
fn wait_for(work: impl Future<Output = anyhow::Result<Exit>>) -> Exit {
    let done = runtime()
        .map_err(anyhow::Error::from)
        .and_then(|runtime| runtime.block_on(work));
    done.unwrap_or_else(|error| errors::failed(&error))
}
