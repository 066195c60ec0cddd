//! The client for laptops: the commands of `quorate` that need nothing of the server's machine.

use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand, error::ErrorKind};
use quorate_ctl::{
    Exit,
    audit_verify::VerifyAuditArgs,
    output,
    program::{self, CompletionsArgs, RemoteCommand},
};

const ONLY_CLIENT: &str = "quorate: this program is only the client: ctl, login, logout, and audit verify for files. Run other commands on the server, which has the complete program.";

/// The client of Quorate, one console for every Raft cluster
#[derive(Debug, Parser)]
#[command(name = program::NAME, bin_name = program::NAME, version, propagate_version = true)]
#[command(styles = output::style::HELP, after_long_help = program::CONVENTIONS)]
struct ClientCli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    #[command(flatten)]
    Remote(RemoteCommand),
    /// Verify exports of the audit log
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Print the script that completes commands and options in a shell
    Completions(CompletionsArgs),
}

#[derive(Debug, Subcommand)]
enum AuditCommand {
    /// Verify a bundle, a ZIP file with a report, a proof, or an export with its manifest
    #[command(mut_arg("what", without_data_directory))]
    Verify(VerifyAuditArgs),
}

fn without_data_directory(what: clap::Arg) -> clap::Arg {
    what.help("A bundle, a ZIP file with a report, a .tlog-proof, or a .manifest")
}

#[tokio::main]
async fn main() -> ExitCode {
    program::prepare_process();
    let exit = match ClientCli::try_parse().map(|cli| cli.command) {
        Ok(Command::Remote(remote)) => remote.run().await,
        Ok(Command::Audit(AuditCommand::Verify(verify))) => verify.run(),
        Ok(Command::Completions(completions)) => completions.run(ClientCli::command()),
        Err(error) if may_be_server_command(&error) => {
            let _ = error.print();
            output::print_error("");
            output::print_error(ONLY_CLIENT);
            Exit::Usage
        }
        Err(error) => error.exit(),
    };
    output::finish(exit).into()
}

/// Guides and issues also name commands of the server. A list of them here would get out of date.
fn may_be_server_command(error: &clap::Error) -> bool {
    let first = std::env::args_os().nth(1).unwrap_or_default();
    match error.kind() {
        ErrorKind::InvalidSubcommand => first != "ctl",
        // On the server, `audit` also takes --config and --data.
        ErrorKind::UnknownArgument => first == "audit",
        _ => false,
    }
}
