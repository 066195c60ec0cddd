//! Accounts, tokens, sessions: the data and the actions of the access page.

use leptos::prelude::*;
#[cfg(feature = "ssr")]
use quorate_control::{Control, ControlError, Operator};
use quorate_model::{Actor, Grant, Timestamp};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;

/// Everything the access page shows to the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessPageData {
    pub me: Actor,
    pub grants: Vec<Grant>,
    /// Whether setting another password requires the current one.
    pub needs_current_password: bool,
    /// The caller's sessions; for administrators, all sessions.
    pub sessions: Vec<SessionRow>,
    /// `None` for callers who are not administrators.
    pub administration: Option<Administration>,
    pub now: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Administration {
    pub accounts: Vec<AccountRow>,
    pub external_users: Vec<ExternalUserRow>,
    pub tokens: Vec<TokenRow>,
    /// Cluster names to choose from.
    pub clusters: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountRow {
    pub name: String,
    pub grants: Vec<Grant>,
    pub disabled: bool,
    pub has_password: bool,
    /// Its one-time link is an invitation.
    pub is_invited: bool,
    pub created_at: Timestamp,
    pub last_sign_in: Option<Timestamp>,
}

/// A person who has used single sign-on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalUserRow {
    /// Subject and issuer: two people may have the same name.
    pub id: String,
    pub name: String,
    pub grants: Vec<Grant>,
    pub is_disabled: bool,
    pub needs_sign_in: bool,
    pub is_caller: bool,
    pub seen_at: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRow {
    pub id: String,
    pub name: String,
    pub grants: Vec<Grant>,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    pub last_used: Option<Timestamp>,
    pub revoked: bool,
    /// Its grants are reduced, because its creator has fewer grants now.
    pub cut: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionRow {
    /// Enough to end the session, but not to use it.
    pub hash: String,
    pub account: String,
    pub created_at: Timestamp,
    pub last_seen: Timestamp,
    pub expires_at: Timestamp,
    pub peer: Option<String>,
    pub user_agent: Option<String>,
    pub current: bool,
    /// It belongs to `quorate login`.
    pub is_login: bool,
}

/// A secret that is shown once: never stored and never part of server-rendered HTML.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ShownOnce(pub String);

impl std::fmt::Debug for ShownOnce {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("***")
    }
}

/// The path of a one-time link, below Quorate's own address.
#[cfg(feature = "ssr")]
fn link(secret: &str) -> ShownOnce {
    let base = use_context::<crate::base::BasePath>()
        .map(|base| base.0)
        .unwrap_or_default();
    ShownOnce(format!("{base}/sign-in/link/{secret}"))
}

/// # Errors
/// If nobody is signed in.
#[server(name = ReadAccess, prefix = "/api/ui", endpoint = "access", input = Json)]
pub async fn read() -> Result<AccessPageData, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(gather(&control, &operator).await?)
}

#[cfg(feature = "ssr")]
async fn gather(control: &Control, operator: &Operator) -> Result<AccessPageData, ControlError> {
    use quorate_domain::permission::allows;
    use quorate_model::{AuthMethod, Permission};

    // A token or the command line has no password of its own.
    let has_account = matches!(
        operator.actor.means,
        AuthMethod::Password | AuthMethod::SignInLink
    );
    let needs_current_password =
        has_account && control.sign_in.needs_current_password(operator).await?;
    let administration = if allows(&operator.grants, Permission::Administer, None) {
        Some(administration(control, operator).await?)
    } else {
        None
    };
    Ok(AccessPageData {
        me: operator.actor.clone(),
        grants: operator.grants.clone(),
        needs_current_password,
        sessions: rows::of(control.access.sessions(operator).await?),
        administration,
        now: control.now(),
    })
}

#[cfg(feature = "ssr")]
async fn administration(
    control: &Control,
    operator: &Operator,
) -> Result<Administration, ControlError> {
    Ok(Administration {
        accounts: rows::of(control.accounts.list(operator).await?),
        external_users: rows::of(control.accounts.external_users(operator).await?),
        tokens: rows::of(control.accounts.tokens(operator).await?),
        clusters: super::cluster_names(control, operator),
    })
}

#[cfg(feature = "ssr")]
mod rows {
    //! Only what the page shows is sent; the IDs of accounts are not.

    use super::{AccountRow, ExternalUserRow, SessionRow, TokenRow};

    pub fn of<T: Into<R>, R>(records: Vec<T>) -> Vec<R> {
        records.into_iter().map(Into::into).collect()
    }

    impl From<quorate_control::Account> for AccountRow {
        fn from(account: quorate_control::Account) -> Self {
            Self {
                is_invited: account.is_invited(),
                name: account.name,
                grants: account.grants,
                disabled: account.disabled,
                has_password: account.has_password,
                created_at: account.created_at,
                last_sign_in: account.last_sign_in,
            }
        }
    }

    impl From<quorate_control::ExternalUser> for ExternalUserRow {
        fn from(user: quorate_control::ExternalUser) -> Self {
            Self {
                id: user.id,
                name: user.name,
                grants: user.grants,
                is_disabled: user.is_disabled,
                needs_sign_in: user.needs_sign_in,
                is_caller: user.is_caller,
                seen_at: user.seen_at,
            }
        }
    }

    impl From<quorate_control::Token> for TokenRow {
        fn from(token: quorate_control::Token) -> Self {
            Self {
                id: token.id,
                name: token.name,
                grants: token.grants,
                created_at: token.created_at,
                expires_at: token.expires_at,
                last_used: token.last_used,
                revoked: token.revoked,
                cut: token.cut,
            }
        }
    }

    impl From<quorate_control::Session> for SessionRow {
        fn from(session: quorate_control::Session) -> Self {
            Self {
                hash: session.hash,
                account: session.account,
                created_at: session.created_at,
                last_seen: session.last_seen,
                expires_at: session.expires_at,
                peer: session.peer,
                user_agent: session.user_agent,
                current: session.current,
                is_login: session.is_login,
            }
        }
    }
}

/// Creates an account and the one-time link for its first sign-in.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = CreateAccount, prefix = "/api/ui", endpoint = "account-create", input = Json)]
pub async fn account_create(name: String, grants: Vec<Grant>) -> Result<ShownOnce, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let (_, secret) = control.accounts.create(&operator, &name, grants).await?;
    Ok(link(secret.reveal()))
}

/// Creates a one-time sign-in link for an account.
///
/// # Errors
/// If the caller lacks permission or must verify their identity first.
#[server(name = LinkAccount, prefix = "/api/ui", endpoint = "account-link", input = Json)]
pub async fn account_link(name: String) -> Result<ShownOnce, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let secret = control.accounts.create_link(&operator, &name, None).await?;
    Ok(link(secret.reveal()))
}

/// Sets the grants of an account.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = GrantAccount, prefix = "/api/ui", endpoint = "account-grants", input = Json)]
pub async fn account_grants(name: String, grants: Vec<Grant>) -> Result<(), RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control
        .accounts
        .set_grants(&operator, &name, grants)
        .await?)
}

/// Disables an account or an external user, which ends their sessions, or enables them again.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = DisableAccount, prefix = "/api/ui", endpoint = "account-disable", input = Json)]
pub async fn account_disable(name: String, disabled: bool) -> Result<(), RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    if disabled {
        control.accounts.disable(&operator, &name).await?;
    } else {
        control.accounts.enable(&operator, &name).await?;
    }
    Ok(())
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
) -> Result<ShownOnce, RequestFailure> {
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
pub async fn token_revoke(id: String) -> Result<(), RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control.accounts.revoke_token(&operator, &id).await?)
}

/// Ends a session.
///
/// # Errors
/// If the caller lacks permission.
#[server(name = EndSession, prefix = "/api/ui", endpoint = "session-end", input = Json)]
pub async fn session_end(hash: String) -> Result<(), RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control.access.session_end(&operator, &hash).await?)
}
