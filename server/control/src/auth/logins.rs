//! `quorate login`: a terminal shows a code, and a signed-in person approves it (the flow of RFC 8628).
//!
//! A login is a session of that person whose ID is a bearer token. So it is the same person for approvals,
//! everything that ends sessions ends it, and its plans outlast it.

mod pending;

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use quorate_audit_log::Draft;
use quorate_model::{
    Actor, Assurance, AuthMethod, Grant, Origin, Permission, Secret, Source, Timestamp,
    audit::AuditAction,
};
use serde::{Deserialize, Serialize};
use serde_json::json;

pub(crate) use self::pending::PendingLogins;
use super::{access::KnownGrants, external_rights::Lapse, tokens::is_covered};
use crate::{
    Access, ControlError, Operator, Result, SIGNED_ON, SessionRecord, Sessions, SignIn,
    base::detached, milliseconds, secrets,
};

pub const LOGIN_LIFE: Duration = Duration::from_secs(12 * 60 * 60);
pub const LOGIN_CODE_LIFE: Duration = Duration::from_secs(10 * 60);

pub(super) const TOKEN_PREFIX: &str = "qt_login_";
/// Before the hash of a login. No cookie has such a hash, and audit entries show it in `source.session`.
pub(super) const HASH_PREFIX: &str = "login-";
/// Session key of the [`LoginOwner`].
const OWNER: &str = "login";

/// Whether the session with this hash belongs to `quorate login`.
pub(super) fn is_login(hash: &str) -> bool {
    hash.starts_with(HASH_PREFIX)
}

/// The session hash of a caller who uses `quorate login`.
pub(super) fn login_of(operator: &Operator) -> Option<&str> {
    operator.session.as_deref().filter(|hash| is_login(hash))
}

fn hash_of(token: &Secret) -> String {
    format!("{HASH_PREFIX}{}", secrets::digest(token.reveal()))
}

/// The person as they approved the login.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LoginOwner {
    actor: Actor,
    grants: Vec<Grant>,
    assurance: Option<Assurance>,
}

#[derive(Debug)]
pub struct LoginCodes {
    /// The terminal collects the token with it.
    pub device_code: Secret,
    /// The person types it.
    pub user_code: Secret,
}

/// Where and when a code was requested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginRequest {
    pub source: Source,
    pub at: Timestamp,
}

#[derive(Debug, PartialEq, Eq)]
pub enum LoginProgress {
    Pending,
    Approved {
        name: String,
        token: Secret,
    },
    Denied,
    /// Also for a code that is used or unknown.
    Expired,
}

impl SignIn {
    /// Anybody may call this, so it writes nothing.
    ///
    /// # Errors
    /// `Suspended`.
    pub async fn start_login(&self, source: Source) -> Result<LoginCodes> {
        self.access.require_not_suspended().await?;
        let device_code = secrets::fresh("")?;
        let device = secrets::digest(device_code.reveal());
        let at = self.core.now();
        let user_code = self.logins.lock().add(device, LoginRequest { source, at });
        Ok(LoginCodes {
            device_code,
            user_code,
        })
    }

    /// Returns a decision only once.
    #[must_use]
    pub fn poll_login(&self, device_code: &Secret) -> LoginProgress {
        let device = secrets::digest(device_code.reveal());
        self.logins.lock().poll(&device, self.core.now())
    }

    /// The request with this code, for the person to check.
    ///
    /// # Errors
    /// `NotFound`, `Throttled`, `NotAllowed` without any role, `Invalid` for all but a person's browser.
    pub async fn find_login(&self, operator: &Operator, code: &Secret) -> Result<LoginRequest> {
        let action = AuditAction::SignIn;
        self.access
            .require_permission(operator, Permission::View, None, action)
            .await?;
        let means = operator.actor.means;
        // A login that approved the next one would never end, and neither would emergency access.
        let is_browser = means.origin() == Origin::Person
            && means != AuthMethod::BreakGlass
            && operator
                .session
                .as_deref()
                .is_some_and(|hash| !is_login(hash));
        let found = if is_browser {
            let running_ms = self.core.clock.running_ms();
            self.logins
                .lock()
                .find(code, &operator.key(), self.core.now(), running_ms)
        } else {
            Err(ControlError::invalid(
                "this session cannot approve a login",
                "Sign in to Quorate as yourself, and enter the code there.",
            ))
        };
        if let Err(error) = &found {
            let text = format!("Refused a code of the command line: {error}.");
            self.core
                .refused(Draft::refusal(operator, action, text))
                .await;
        }
        found
    }

    /// Lets the terminal with this code act as `operator`.
    ///
    /// # Errors
    /// Those of [`SignIn::find_login`]; `AuditUnavailable`.
    pub async fn approve_login(&self, operator: &Operator, code: &Secret) -> Result<()> {
        let request = self.find_login(operator, code).await?;
        self.sign_ins.admit(&operator.key(), Instant::now())?;
        let device = self.logins.lock().use_up(code)?;
        let (service, operator) = (self.clone(), operator.clone());
        detached("approving a login", async move {
            let created = service.create_login(&operator, request.source).await;
            let progress = match &created {
                Ok(token) => LoginProgress::Approved {
                    name: operator.actor.name,
                    token: token.clone(),
                },
                Err(_) => LoginProgress::Denied,
            };
            service.logins.lock().decide(&device, progress);
            created.map(drop)
        })
        .await
    }

    /// # Errors
    /// Those of [`SignIn::find_login`].
    pub async fn deny_login(&self, operator: &Operator, code: &Secret) -> Result<()> {
        let request = self.find_login(operator, code).await?;
        let device = self.logins.lock().use_up(code)?;
        self.logins.lock().decide(&device, LoginProgress::Denied);
        let text = format!(
            "{} denied a login of the command line.",
            operator.actor.name
        );
        let mut draft = Draft::refusal(operator, AuditAction::SignIn, text);
        draft.source = request.source;
        draft.seen = decided_in(operator);
        self.core.refused(draft).await;
        Ok(())
    }

    /// Ends the caller's own login, even if that cannot be recorded.
    ///
    /// # Errors
    /// `WrongState` for an API token, `Store`, `AuditUnavailable`.
    pub async fn end_login(&self, operator: &Operator) -> Result<()> {
        let hash = login_of(operator).ok_or_else(|| ControlError::WrongState {
            what: "this is an API token, not a login".to_owned(),
            hint: "An administrator can revoke it under Access.",
        })?;
        if self.access.sessions.sign_out(hash).await? {
            self.core.tick();
            self.signed_out(operator).await?;
        }
        Ok(())
    }

    async fn create_login(&self, approver: &Operator, terminal: Source) -> Result<Secret> {
        let assurance = approver.source.assurance;
        let owner = LoginOwner {
            actor: approver.actor.clone(),
            grants: approver.grants.clone(),
            assurance,
        };
        let mut data = BTreeMap::from([(OWNER.to_owned(), json!(owner))]);
        let browser = approver.session.as_deref().unwrap_or_default();
        let browser = self.access.sessions.load(browser).await?;
        let mut browser = browser.ok_or(ControlError::NotSignedIn)?;
        // A sign-out at the provider finds its sessions by these claims.
        data.extend(browser.data.remove_entry(SIGNED_ON));
        let record = SessionRecord {
            account: Some(approver.key()),
            data,
            expires_at: self.core.now().plus_ms(milliseconds(LOGIN_LIFE)),
            peer: Some(terminal.address().to_owned()),
            user_agent: terminal.user_agent.clone(),
        };
        let token = secrets::fresh(TOKEN_PREFIX)?;
        let hash = hash_of(&token);
        let login = Operator {
            source: Source {
                assurance,
                ..terminal
            },
            session: Some(hash.clone()),
            ..approver.clone()
        };
        let text = format!("{} signed in on the command line.", login.actor.name);
        let mut draft = Draft::access(&login, AuditAction::SignIn, text);
        draft.seen = decided_in(approver);
        let (access, approver) = (self.access.clone(), approver.clone());
        self.core
            .recorded(draft, async move {
                access.sessions.insert(&hash, record).await?;
                // Whatever has ended the person's sessions just now has missed this one.
                if let Err(error) = access.current_operator(&approver).await {
                    access.sessions.delete(&hash).await?;
                    return Err(error);
                }
                Ok(token)
            })
            .await
    }
}

/// The source of the entry is the terminal. This names the browser.
fn decided_in(browser: &Operator) -> serde_json::Value {
    json!({ "browser_session": browser.source().session })
}

impl Sessions {
    /// Gives the logins that belong to the provider's session `sid` the `claims` of the session that has
    /// replaced it, because a sign-out names only that one. Returns their hashes.
    ///
    /// # Errors
    /// `Store`.
    pub async fn move_logins(
        &self,
        person: &str,
        sid: Option<&str>,
        claims: &serde_json::Value,
    ) -> Result<Vec<String>> {
        let mut moved = Vec::new();
        for mut stored in self.table.list(Some(person)).await? {
            if is_login(&stored.hash)
                && let Some(own) = stored.record.data.get_mut(SIGNED_ON)
                && own.get("sid").and_then(serde_json::Value::as_str) == sid
            {
                own.clone_from(claims);
                self.update(&stored.hash, stored.record).await?;
                moved.push(stored.hash);
            }
        }
        Ok(moved)
    }
}

impl Access {
    pub(super) async fn operator_by_login(
        &self,
        token: &Secret,
        source: Source,
    ) -> Result<Operator> {
        let hash = hash_of(token);
        let record = self.sessions.load(&hash).await?;
        let owner: LoginOwner = record
            .and_then(|mut record| serde_json::from_value(record.data.remove(OWNER)?).ok())
            .ok_or(ControlError::LoginEnded)?;
        let grants = self.login_grants(&owner).await?;
        if grants.is_empty() {
            // `quorate logout` relies on this answer, so the login must not return with a role.
            self.sessions.delete(&hash).await?;
            return Err(ControlError::LoginEnded);
        }
        let mut operator = Operator {
            actor: owner.actor,
            grants,
            source: Source {
                assurance: owner.assurance,
                ..source
            },
            session: Some(hash),
        };
        operator.source = operator.source();
        Ok(operator)
    }

    async fn login_grants(&self, owner: &LoginOwner) -> Result<Vec<Grant>> {
        let mut grants = match self.known_grants(&owner.actor.key()).await? {
            // An outage of the provider must not end the login.
            KnownGrants::Lapsed(Lapse::Unanswered) => return Err(Lapse::Unanswered.error()),
            known => known.into_grants(),
        };
        if self.role_mapping.is_some() {
            // Local accounts no longer sign in after a change of the mode.
            if matches!(
                owner.actor.means,
                AuthMethod::Password | AuthMethod::SignInLink
            ) {
                return Ok(Vec::new());
            }
            // A proxy may grant less to one device than to another. The login gains nothing from the others.
            grants.retain(|grant| is_covered(&owner.grants, grant));
        }
        Ok(grants)
    }
}
