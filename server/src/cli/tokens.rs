//! `quorate token`: API tokens, on Quorate's own machine.

use std::time::Duration;

use clap::{Args, Subcommand};
use quorate_app::words::access::grants;
use quorate_clock::TimeSpan;
use quorate_ctl::{Exit, output};

use super::instance::{Instance, InstanceArgs, Roles};

#[derive(Debug, Args)]
pub struct TokenArgs {
    #[command(subcommand)]
    command: TokenCommand,
    #[command(flatten)]
    instance_args: InstanceArgs,
}

#[derive(Debug, Subcommand)]
enum TokenCommand {
    /// Create a token, and print its secret on the last line. It cannot be shown again
    Create {
        /// Name of the token, as the audit log shows it
        name: String,
        #[command(flatten)]
        roles: Roles,
        /// Lifetime: 90d, 12h, 30m
        #[arg(long, value_name = "DURATION", default_value = "90d", value_parser = lifetime)]
        expires: Duration,
    },
    /// List all tokens, without their secrets
    List {
        /// Print the tokens as JSON
        #[arg(long)]
        json: bool,
    },
    /// Revoke a token immediately, by name or ID
    Revoke {
        /// Name or ID of the token
        name: String,
    },
}

impl TokenArgs {
    pub fn run(self) -> Exit {
        self.instance_args
            .run(|instance| self.command.execute(instance))
    }
}

impl TokenCommand {
    async fn execute(self, instance: Instance) -> anyhow::Result<Exit> {
        let control = &instance.control;
        let operator = &instance.operator;
        match self {
            TokenCommand::Create {
                name,
                roles,
                expires,
            } => {
                let (token, secret) = control
                    .accounts
                    .create_token(operator, &name, roles.grants(), expires)
                    .await?;
                let grants = grants(&token.grants);
                output::print(format!(
                    "{}: {grants}, until {}",
                    token.name,
                    token.expires_at.in_words()
                ));
                output::print("API token. It is not shown again:");
                output::print(secret.reveal());
            }
            TokenCommand::Revoke { name } => {
                control.accounts.revoke_token(operator, &name).await?;
                output::print(format!("Revoked {name}"));
            }
            TokenCommand::List { json } => {
                let tokens = control.accounts.tokens(operator).await?;
                if json {
                    output::json(&tokens);
                } else {
                    print_table(&tokens);
                }
            }
        }
        Ok(Exit::Done)
    }
}

pub(super) fn print_table(tokens: &[quorate_control::Token]) {
    let row = |token: &quorate_control::Token| {
        let until = if token.revoked {
            "revoked".to_owned()
        } else if token.cut {
            format!(
                "until {}, reduced because its creator has fewer roles now",
                token.expires_at
            )
        } else {
            format!("until {}", token.expires_at.in_words())
        };
        vec![
            token.id.clone(),
            token.name.clone(),
            grants(&token.grants),
            until,
        ]
    };
    let heading = ["id", "name", "roles", "valid"];
    output::table_of(heading, tokens.iter().map(row));
}

fn lifetime(text: &str) -> Result<Duration, String> {
    let lifetime = text.parse::<TimeSpan>()?.duration();
    if lifetime.is_zero() {
        Err("expected a duration above 0".to_owned())
    } else {
        Ok(lifetime)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lifetime_must_be_above_zero() {
        assert_eq!(lifetime("90d"), Ok(Duration::from_secs(7_776_000)));
        assert!(lifetime("0d").is_err());
    }
}
