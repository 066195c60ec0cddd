//! `quorate audit acknowledge`: the only way to confirm a restore, because it needs no credential
//! from the restored data.

use clap::Args;
use quorate_control::{ControlError, Doubt};
use quorate_ctl::output;
use quorate_domain::text::CONFIRM_CLOCK;

use crate::cli::{accounts, instance::Instance, tokens};

#[derive(Debug, Args)]
pub struct AcknowledgeArgs {
    /// What happened, and what you checked
    #[arg(long, value_name = "TEXT", required_unless_present = "dry_run")]
    reason: Option<String>,
    /// Confirm that this machine's clock is right, so that retention deletes by it
    #[arg(long)]
    clock: bool,
    /// Only show the problem, and the accounts and tokens that become valid again after a restore
    #[arg(long)]
    dry_run: bool,
}

impl AcknowledgeArgs {
    pub async fn execute(self, instance: &Instance) -> anyhow::Result<()> {
        let control = &instance.control;
        let operator = &instance.operator;
        let administration = &control.audit_administration;
        let doubt = if self.clock { Doubt::Clock } else { Doubt::Log };
        match administration.suspicion(operator, doubt).await? {
            Some(suspicion) => output::print(format!("Problem: {suspicion}")),
            None if self.dry_run => output::print("There is nothing to acknowledge."),
            None => {}
        }
        match control.access.require_not_suspended().await {
            Err(ControlError::Suspended) => print_restored_access(instance).await?,
            other => other?,
        }
        if self.dry_run {
            if !self.clock
                && let Some(clock) = administration.suspicion(operator, Doubt::Clock).await?
            {
                output::print_lines(format!("\n{clock} {CONFIRM_CLOCK}"));
            }
            return Ok(());
        }
        let reason = self.reason.unwrap_or_default();
        let entry = administration.acknowledge(operator, doubt, &reason).await?;
        output::print(format!("acknowledged in entry {}", entry.seq));
        Ok(())
    }
}

async fn print_restored_access(instance: &Instance) -> anyhow::Result<()> {
    let control = &instance.control;
    let operator = &instance.operator;
    let mut enabled = control.accounts.list(operator).await?;
    enabled.retain(|account| !account.disabled);
    output::print_lines(format!(
        "\nAccounts that become valid again, with their restored roles, passwords and passkeys: {}",
        enabled.len()
    ));
    accounts::print_table(&enabled);
    let mut valid = control.accounts.tokens(operator).await?;
    valid.retain(|token| !token.revoked && token.expires_at > control.now());
    output::print_lines(format!("\nTokens that become valid again: {}", valid.len()));
    tokens::print_table(&valid);
    output::print_lines(
        "\nRemove access with `quorate user disable NAME` and `quorate token revoke NAME`. \
         Users of a sign-on provider get the roles of the current configuration. \
         Sessions and one-time links end. Changes that wait for approval must be requested again.",
    );
    Ok(())
}
