//! The actions of the access page.

use leptos::prelude::*;
use quorate_model::Grant;
use server_fn::codec::Json;

use super::ShownOnce;
#[cfg(feature = "ssr")]
use crate::api::Caller;
use crate::api::Failure;

/// Creates an account and the one-time link for its first sign-in.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = CreateAccount, prefix = "/api/ui", endpoint = "account-create", input = Json)]
pub async fn account_create(name: String, grants: Vec<Grant>) -> Result<ShownOnce, Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    let (_, secret) = control.accounts.create(&operator, &name, grants).await?;
    Ok(super::link(secret.reveal()))
}

/// Creates a one-time sign-in link for an account.
///
/// # Errors
/// If the caller lacks permission or must verify their identity first.
#[server(name = LinkAccount, prefix = "/api/ui", endpoint = "account-link", input = Json)]
pub async fn account_link(name: String) -> Result<ShownOnce, Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    let secret = control.accounts.create_link(&operator, &name, None).await?;
    Ok(super::link(secret.reveal()))
}

/// Sets the grants of an account.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = GrantAccount, prefix = "/api/ui", endpoint = "account-grants", input = Json)]
pub async fn account_grants(name: String, grants: Vec<Grant>) -> Result<(), Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control
        .accounts
        .set_grants(&operator, &name, grants)
        .await?)
}

/// Disables an account, which ends its sessions, or enables it again.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = DisableAccount, prefix = "/api/ui", endpoint = "account-disable", input = Json)]
pub async fn account_disable(name: String, disabled: bool) -> Result<(), Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control.accounts.disable(&operator, &name, disabled).await?)
}

/// Creates an API token. Its secret is in the response only.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = CreateToken, prefix = "/api/ui", endpoint = "token-create", input = Json)]
pub async fn token_create(
    name: String,
    grants: Vec<Grant>,
    days: u32,
) -> Result<ShownOnce, Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    let life = std::time::Duration::from_secs(u64::from(days).saturating_mul(86_400));
    let token = control
        .accounts
        .create_token(&operator, &name, grants, life);
    let (_, secret) = token.await?;
    Ok(ShownOnce(secret.reveal().to_owned()))
}

/// Revokes an API token.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = RevokeToken, prefix = "/api/ui", endpoint = "token-revoke", input = Json)]
pub async fn token_revoke(id: String) -> Result<(), Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control.accounts.revoke_token(&operator, &id).await?)
}

/// Ends a session.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = EndSession, prefix = "/api/ui", endpoint = "session-end", input = Json)]
pub async fn session_end(hash: String) -> Result<(), Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control.access.session_end(&operator, &hash).await?)
}
