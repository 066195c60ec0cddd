//! `quorate user`: local accounts and external users, on the console's own machine.

use clap::{Args, Subcommand};
use quorate_app::words::access::grants;
use quorate_ctl::{Exit, output};

use super::instance::{Instance, InstanceArgs, Roles};

#[derive(Debug, Args)]
pub struct UserArgs {
    #[command(subcommand)]
    command: UserCommand,
    #[command(flatten)]
    instance_args: InstanceArgs,
}

#[derive(Debug, Subcommand)]
enum UserCommand {
    /// Create an account, and print a one-time sign-in link for it
    Add {
        /// Name of the account
        name: String,
        #[command(flatten)]
        roles: Roles,
    },
    /// List all accounts, and the people who have used single sign-on
    List {
        /// Print the accounts as JSON
        #[arg(long)]
        json: bool,
    },
    /// Disable an account or an external user, and end their sessions and links
    Disable {
        /// Name of the account; for an external user, their email address, user name or ID
        name: String,
    },
    /// Enable an account or an external user again
    Enable {
        /// Name of the account; for an external user, their email address, user name or ID
        name: String,
    },
    /// Create a new one-time sign-in link for an account, and revoke the earlier one
    Link {
        /// Name of the account
        name: String,
    },
}

impl UserArgs {
    pub fn run(self) -> Exit {
        self.instance_args
            .run(|instance| self.command.execute(instance))
    }
}

impl UserCommand {
    async fn execute(self, instance: Instance) -> anyhow::Result<Exit> {
        let control = &instance.control;
        let operator = &instance.operator;
        match self {
            UserCommand::Add { name, roles } => {
                instance.require_accounts()?;
                let (account, link) = control
                    .accounts
                    .create(operator, &name, roles.grants())
                    .await?;
                output::print(format!("{}: {}", account.name, grants(&account.grants)));
                print_link(&instance.link(link.reveal()), account.is_invited());
            }
            UserCommand::Link { name } => {
                instance.require_accounts()?;
                let link = control.accounts.create_link(operator, &name, None).await?;
                let account = control.accounts.of_link(&link).await?;
                let is_invitation = account.is_some_and(|account| account.is_invited());
                print_link(&instance.link(link.reveal()), is_invitation);
            }
            UserCommand::Disable { name } => {
                control.accounts.disable(operator, &name).await?;
                output::print(format!("{name} is disabled"));
            }
            UserCommand::Enable { name } => {
                control.accounts.enable(operator, &name).await?;
                output::print(format!("{name} is enabled"));
            }
            UserCommand::List { json } => {
                let accounts = control.accounts.list(operator).await?;
                if json {
                    output::json(&accounts);
                } else {
                    print_table(&accounts);
                    print_external_users(&control.accounts.external_users(operator).await?);
                }
            }
        }
        Ok(Exit::Done)
    }
}

/// The link is the last line, for scripts.
fn print_link(link: &str, is_invitation: bool) {
    let life = if is_invitation {
        "7 days"
    } else {
        "15 minutes"
    };
    output::print(format!("Sign-in link. It works once, within {life}:"));
    output::print(link);
}

fn print_external_users(users: &[quorate_control::ExternalUser]) {
    if users.is_empty() {
        return;
    }
    let row = |user: &quorate_control::ExternalUser| {
        let state = match (user.is_disabled, user.needs_sign_in) {
            (true, _) => "disabled",
            (false, true) => "must sign in again",
            (false, false) => "enabled",
        };
        let seen = user.seen_at.in_words();
        vec![user.name.clone(), user.id.clone(), state.to_owned(), seen]
    };
    output::print("");
    let heading = ["external user", "id", "state", "last seen"];
    output::table_of(heading, users.iter().map(row));
}

pub(super) fn print_table(accounts: &[quorate_control::Account]) {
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
    output::table_of(["name", "roles", "state"], accounts.iter().map(row));
}
