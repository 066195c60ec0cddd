//! Signing in and out, setting one's own password, and the operator of a session.
//!
//! A browser is known if the owner of an account has signed in with it before. Its wrong passwords are
//! counted separately, so that an attacker cannot lock the owner out, even from the same address.
//!
//! Such a browser has a cookie: an id, and an HMAC of it with the stored password hash as the key.
//! So nothing else is stored, the cookie survives a restart, and it ends when the password changes.

use std::{sync::Arc, time::Instant};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use parking_lot::Mutex;
use quorate_audit_log::{Draft, nobody};
use quorate_model::{
    Actor, AuthMethod, Secret, Source, Timestamp,
    audit::{AuditAction, EntryKind, Outcome},
};
use ring::hmac;

use super::{
    data::{BreakGlassSignIn, NAME_LONGEST, check_name},
    logins::PendingLogins,
    passwords,
    passwords::{PasswordCaller, PasswordCheck, Passwords},
    store::{AccountTable, BreakGlassTable, LinkTable, PasskeyTable, StoredAccount},
    throttle::{SignInCount, SignInThrottle},
};
use crate::{
    Access, Account, ControlError, Core, Operator, Result, base::refusals::network, secrets,
};

/// Prefixes of origins that attackers cannot forge: see [`SignIn::check_password`].
const BROWSER: &str = "browser ";
const SESSION: &str = "session of ";

/// The last result of [`SignIn::emergency`], and when it was read.
pub(crate) type BreakGlassCache = Mutex<Option<(Instant, Option<BreakGlassSignIn>)>>;

/// Signing in and out: by password, one-time link, identity provider or break-glass link.
#[derive(Clone)]
pub struct SignIn {
    pub(crate) core: Arc<Core>,
    pub(crate) access: Access,
    pub(crate) passwords: Arc<Passwords>,
    pub(crate) throttle: Arc<SignInThrottle>,
    pub(crate) sign_ins: Arc<SignInCount>,
    pub(crate) logins: Arc<Mutex<PendingLogins>>,
    /// The cached break-glass notice.
    pub(crate) emergency: Arc<BreakGlassCache>,
    pub(crate) account_table: AccountTable,
    pub(crate) break_glass_table: BreakGlassTable,
    pub(crate) link_table: LinkTable,
    pub(crate) passkey_table: PasskeyTable,
}

impl SignIn {
    /// Sets the user's own password. `current` is needed if there is one, except for a few minutes
    /// after a sign-in with a one-time link. Ends the user's other sessions.
    ///
    /// # Errors
    /// `NotSignedIn` for tokens, `SignInFailed` (wrong current password), `Throttled`,
    /// `Invalid` (not acceptable, with what is), `AuditUnavailable`.
    pub async fn set_password(
        &self,
        operator: &Operator,
        current: Option<Secret>,
        new: Secret,
    ) -> Result<()> {
        let stored = self.access.own_account(operator).await?;
        let former = stored.password.clone();
        if self.needs_current(operator, &stored).await? {
            self.require_current_password(operator, &stored, current)
                .await?;
        }
        let account = stored.account;
        passwords::check_new_password(&new, &account.name)?;
        let caller = PasswordCaller {
            origin: &password_origin(operator),
            failures: 0,
        };
        let hash = self.passwords.hash(new, caller).await?;
        // Password hashing has a queue: the session may have ended in the meantime.
        self.access.current_operator(operator).await?;
        let text = format!(
            "{} set a new password. Other sessions were ended.",
            account.name
        );
        let service = self.clone();
        let keep = operator.session.clone();
        let draft =
            Draft::access(operator, AuditAction::PasswordSet, text).of_account(&account.name);
        self.core
            .recorded(draft, async move {
                let _settled = service.access.sessions.rotations.pause().await;
                let table = &service.account_table;
                let now = service.core.now();

                let set =
                    table.set_password(&account.id, former.as_deref(), &hash, now, keep.as_deref());
                if set.await? {
                    Ok(())
                } else {
                    Err(ControlError::invalid(
                        "the password has just been changed in another session",
                        "Sign in again. If you did not change it, tell an administrator.",
                    ))
                }
            })
            .await
    }

    /// Whether this user has to enter the current password to set a new one. A user who has a
    /// passkey but no password sets the first password after a sign-in with a link: a session alone
    /// is weaker than the passkey.
    async fn needs_current(&self, operator: &Operator, stored: &StoredAccount) -> Result<bool> {
        let id = &stored.account.id;
        if stored.password.is_none() && self.passkey_table.of_person(id).await?.is_empty() {
            return Ok(false);
        }
        let by_link = operator.actor.means == AuthMethod::SignInLink;
        let now = self.core.now();
        Ok(!(by_link && self.link_table.has_recent_sign_in(id, now).await?))
    }

    async fn require_current_password(
        &self,
        operator: &Operator,
        stored: &StoredAccount,
        current: Option<Secret>,
    ) -> Result<()> {
        let password = current.filter(|_| stored.password.is_some());
        let password = password.ok_or(ControlError::SignInFailed)?;
        let name = &stored.account.name;
        let hash = stored.password.clone();
        let origin = password_origin(operator);
        let checked = self.check_password(name, hash, password, &origin);
        if checked.await?.right {
            return Ok(());
        }
        let mut draft = Draft::refusal(
            operator,
            AuditAction::PasswordSet,
            "The current password was wrong.",
        );
        draft.kind = EntryKind::Access;
        draft.outcome = Some(Outcome::Failed);
        self.core.refused(draft).await;
        Err(ControlError::SignInFailed)
    }

    /// Whether this user has to enter the current password to set a new one.
    ///
    /// # Errors
    /// `NotSignedIn` for tokens and for accounts that are gone, `Store`.
    pub async fn needs_current_password(&self, operator: &Operator) -> Result<bool> {
        let stored = self.access.own_account(operator).await?;
        self.needs_current(operator, &stored).await
    }

    /// Rate-limited by origin: by address, or by browser if `browser` is a cookie that is valid for
    /// the account. Unknown names cost the same work and get the same answer.
    ///
    /// # Errors
    /// `SignInFailed`, `Throttled`, `AuditUnavailable`.
    pub async fn by_password(
        &self,
        name: &str,
        password: Secret,
        browser: Option<&str>,
        source: &Source,
    ) -> Result<Account> {
        let name: String = name.trim().chars().take(NAME_LONGEST + 1).collect();
        let found = self.account_table.by_name(&name).await?;
        let hash = found.as_ref().and_then(|stored| stored.password.clone());
        let known = browser.zip(hash.as_deref());
        let known = known.and_then(|(cookie, hash)| browser_id(cookie, hash));
        let origin = match known {
            Some(id) => format!("{BROWSER}{id}"),
            None => source.address().to_owned(),
        };
        let checked = self
            .check_password(&name, hash.clone(), password, &origin)
            .await;
        if let Err(ControlError::Throttled { .. }) = &checked {
            self.sign_in_failed(&name, "too many attempts", source)
                .await;
        }
        let verified = checked?;
        // Password checks have a queue: the password may have changed or the account may be
        // disabled in the meantime.
        let found = self.account_table.by_name(&name).await?;
        let known = found
            .filter(|stored| verified.right && stored.password == hash)
            .filter(|stored| !stored.account.disabled);
        let Some(stored) = known else {
            self.sign_in_failed(&name, "wrong name or password", source)
                .await;
            return Err(ControlError::SignInFailed);
        };
        if let (Some(new), Some(old)) = (verified.renewed, hash) {
            self.account_table
                .replace_password_hash(&stored.account.id, &old, &new)
                .await?;
        }
        self.signed_in(stored.account, AuthMethod::Password, source)
            .await
    }

    /// Signs in with a one-time link and uses it up.
    ///
    /// # Errors
    /// `SignInFailed` (used up, expired, never made), `AuditUnavailable`.
    pub async fn by_link(&self, secret: Secret, source: &Source) -> Result<Account> {
        // Nobody guesses 256 random bits. Without a rate limit, a link always works for its owner.
        let hash = secrets::digest(secret.reveal());
        let found = self.link_table.account(&hash, self.core.now()).await?;
        let used = match &found {
            Some(_) => self.link_table.use_up(&hash, self.core.now()).await?,
            None => false,
        };
        let Some(stored) = found.filter(|_| used) else {
            let why = "the link is unknown, expired or already used";
            self.sign_in_failed("(link)", why, source).await;
            return Err(ControlError::SignInFailed);
        };
        self.signed_in(stored.account, AuthMethod::SignInLink, source)
            .await
    }

    /// Records that `operator` signed out; the session store ends the session itself.
    ///
    /// # Errors
    /// `AuditUnavailable`; the session must be ended anyway.
    pub async fn signed_out(&self, operator: &Operator) -> Result<()> {
        let text = format!("{} signed out.", operator.actor.name);
        let draft = Draft::access(operator, AuditAction::SignOut, text);
        self.core.log.append(draft).await?;
        Ok(())
    }

    async fn signed_in(
        &self,
        mut account: Account,
        means: AuthMethod,
        source: &Source,
    ) -> Result<Account> {
        self.sign_ins.admit(&account.id, Instant::now())?;
        let by = if means == AuthMethod::SignInLink {
            "a one-time link"
        } else {
            "password"
        };
        let text = format!("{} signed in by {by}.", account.name);
        let draft = access_entry(AuditAction::SignIn, actor(&account, means), source, text);
        self.core.log.append(draft).await?;
        let now = self.core.now();
        self.account_table
            .set_last_sign_in(&account.id, now)
            .await?;
        account.last_sign_in = Some(now);
        Ok(account)
    }

    async fn sign_in_failed(&self, name: &str, why: &str, source: &Source) {
        // The name may be a password typed into the wrong field.
        let shown = if check_name(name).is_ok() || name == "(link)" {
            name
        } else {
            "(not a name)"
        };
        let text = format!("Sign-in as {shown} failed: {why}.");
        self.record_failure(AuditAction::SignIn, shown, text, source)
            .await;
    }

    /// Counts and records a failed sign-in or sign-out. Rate-limited.
    pub(crate) async fn record_failure(
        &self,
        action: AuditAction,
        name: &str,
        text: impl Into<String>,
        source: &Source,
    ) {
        metrics::counter!("quorate_sign_in_failures_total").increment(1);
        let mut draft = access_entry(action, nobody(name), source, text);
        draft.outcome = Some(Outcome::Failed);
        self.core.refused(draft).await;
    }

    /// Checks a password within the rate limit of `origin`: an address, a known browser or a
    /// session.
    ///
    /// # Errors
    /// `Throttled`: the password was not checked.
    pub(crate) async fn check_password(
        &self,
        account: &str,
        stored: Option<String>,
        password: Secret,
        origin: &str,
    ) -> Result<PasswordCheck> {
        let throttle = &self.throttle;
        let origin = &network(origin);
        // A clock that is set must neither end a wait nor extend it.
        let running = Timestamp::default().plus_ms(self.core.clock.running_ms());
        let failures = throttle
            .take(account, origin, running)
            .map_err(|seconds| ControlError::Throttled { seconds })?;
        // Addresses are cheap, but a known browser or a session cannot be forged.
        let is_known = origin.starts_with(BROWSER) || origin.starts_with(SESSION);
        let caller = PasswordCaller {
            origin,
            failures: failures.saturating_add(u32::from(!is_known)),
        };
        let checked = self.passwords.verify(password, stored, caller).await;
        match &checked {
            Ok(verified) if verified.right => throttle.succeeded(account, origin),
            Ok(_) => {}
            Err(_) => throttle.unchecked(account, origin),
        }
        checked
    }
}

impl Access {
    /// The operator for a session's account id, in its current state; `None` if the account is
    /// disabled or gone. `means` is how the session started.
    ///
    /// # Errors
    /// `Store`.
    pub async fn operator(
        &self,
        account: &str,
        means: AuthMethod,
        session_hash: &str,
        source: Source,
    ) -> Result<Option<Operator>> {
        let found = self.account_table.by_id(account).await?;
        Ok(found
            .filter(|stored| !stored.account.disabled)
            .map(|stored| Operator {
                actor: actor(&stored.account, means),
                grants: stored.account.grants,
                source,
                session: Some(session_hash.to_owned()),
            }))
    }

    pub(crate) async fn own_account(&self, operator: &Operator) -> Result<StoredAccount> {
        let by_session = matches!(
            operator.actor.means,
            AuthMethod::Password | AuthMethod::SignInLink
        );
        let found = if by_session {
            self.account_table.by_id(&operator.actor.subject).await?
        } else {
            None
        };
        found
            .filter(|stored| !stored.account.disabled)
            .ok_or(ControlError::NotSignedIn)
    }
}

/// The audit entry of a successful sign-in or sign-out.
pub(crate) fn access_entry(
    action: AuditAction,
    actor: Actor,
    source: &Source,
    text: impl Into<String>,
) -> Draft {
    let mut draft = Draft::new(EntryKind::Access, action, actor, source.clone(), text);
    draft.outcome = Some(Outcome::Succeeded);
    draft
}

/// The origin of a signed-in user's passwords for the rate limit. All sessions of a user share it:
/// a new session id gives no new attempts.
pub(crate) fn password_origin(operator: &Operator) -> String {
    match &operator.session {
        Some(_) => format!("{SESSION}{}", operator.key()),
        None => operator.source.address().to_owned(),
    }
}

fn actor(account: &Account, means: AuthMethod) -> Actor {
    Actor {
        issuer: "local".to_owned(),
        subject: account.id.clone(),
        name: account.name.clone(),
        means,
    }
}

/// Prefix of the signed text.
const COOKIE_LABEL: &str = "quorate known browser, version 1";
const COOKIE_LONGEST: usize = 128;

impl SignIn {
    /// A cookie for the browser in which the owner of `account` has just entered the password;
    /// `None` if there is no password.
    ///
    /// # Errors
    /// `Store`.
    pub async fn known_browser(&self, account: &str) -> Result<Option<String>> {
        let stored = self.account_table.by_id(account).await?;
        let password = stored.and_then(|stored| stored.password);
        password
            .map(|password| browser_cookie(&password))
            .transpose()
    }
}

fn browser_cookie(password: &str) -> Result<String> {
    let id = secrets::fresh("")?;
    let tag = hmac::sign(&cookie_key(password), &signed_text(id.reveal()));
    Ok(format!("{}.{}", id.reveal(), URL_SAFE_NO_PAD.encode(tag)))
}

/// The browser's id, if its cookie was made for the account with this password hash.
fn browser_id<'a>(cookie: &'a str, password: &str) -> Option<&'a str> {
    let (id, tag) = cookie.split_once('.')?;
    let tag = URL_SAFE_NO_PAD.decode(tag).ok()?;
    let known = cookie.len() <= COOKIE_LONGEST
        && hmac::verify(&cookie_key(password), &signed_text(id), &tag).is_ok();
    known.then_some(id)
}

fn cookie_key(password: &str) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, password.as_bytes())
}

fn signed_text(id: &str) -> Vec<u8> {
    format!("{COOKIE_LABEL}\n{id}").into_bytes()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn browser_cookie_is_valid_for_one_password_only() {
        let cookie = browser_cookie("$argon2id$one").unwrap();
        let (own, tag) = cookie.split_once('.').unwrap();
        assert_eq!(browser_id(&cookie, "$argon2id$one"), Some(own));
        assert_eq!(browser_id(&cookie, "$argon2id$another"), None);
        for made_up in [format!("x.{tag}"), format!("{own}."), own.to_owned()] {
            assert_eq!(browser_id(&made_up, "$argon2id$one"), None, "{made_up}");
        }
    }
}
