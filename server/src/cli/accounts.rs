//! `quorate user`: local accounts, on the console's own machine.

use clap::{Args, Subcommand};
use quorate_app::words::access::grants;

use super::{
    instance::{Instance, InstanceArgs, Roles},
    output,
};
use crate::cli::exit::Exit;

#[derive(Debug, Args)]
pub struct User {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    instance_args: InstanceArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create an account, and print a one-time sign-in link for it
    Add {
        /// Name of the account
        name: String,
        #[command(flatten)]
        roles: Roles,
    },
    /// List all accounts
    List {
        /// Print the accounts as JSON
        #[arg(long)]
        json: bool,
    },
    /// Disable an account and end its sessions
    Disable {
        /// Name of the account
        name: String,
    },
    /// Create a new one-time sign-in link for an account
    Link {
        /// Name of the account
        name: String,
    },
}

impl User {
    pub fn run(self) -> Exit {
        self.instance_args
            .run(|instance| self.command.execute(instance))
    }
}

impl Command {
    async fn execute(self, instance: Instance) -> anyhow::Result<Exit> {
        let (control, operator) = (&instance.control, &instance.operator);
        match self {
            Command::Add { name, roles } => {
                instance.require_accounts()?;
                let (account, link) = control
                    .accounts
                    .create(operator, &name, roles.grants())
                    .await?;
                output::print(format!("{}: {}", account.name, grants(&account.grants)));
                print_link(&instance.link(link.reveal()));
            }
            Command::Link { name } => {
                instance.require_accounts()?;
                let link = control.accounts.create_link(operator, &name, None).await?;
                print_link(&instance.link(link.reveal()));
            }
            Command::Disable { name } => {
                control.accounts.disable(operator, &name, true).await?;
                output::print(format!("{name} is disabled"));
            }
            Command::List { json } => list(&control.accounts.list(operator).await?, json),
        }
        Ok(Exit::Done)
    }
}

/// The link is the last line, for scripts.
fn print_link(link: &str) {
    output::print("Sign-in link. It works once, within 15 minutes:");
    output::print(link);
}

pub(super) fn list(accounts: &[quorate_control::Account], json: bool) {
    if json {
        return output::json(&accounts);
    }
    let row = |account: &quorate_control::Account| {
        let state = match (account.disabled, account.has_password) {
            (true, _) => "disabled",
            (false, true) => "active",
            (false, false) => "no password yet",
        };
        vec![
            account.name.clone(),
            grants(&account.grants),
            state.to_owned(),
        ]
    };
    output::table_of(
        ["name", "roles", "state"],
        accounts.iter().map(row).collect(),
    );
}
