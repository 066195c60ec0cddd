//! The actions that this version of OpenBao or Vault supports, and those that Quorate's token may
//! perform.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use quorate_model::{Capability, Kind, Note, Timestamp, Verb};
use serde::Deserialize;
use serde_json::json;

use super::{
    answers::{AutopilotSettings, Help, TokenInfo},
    probe::NodeClient,
    replies::{SNAPSHOT, is_unexpected, read_data, read_json},
};
use crate::http::RequestError;

/// How long the permissions of the token are cached.
pub(super) const PERMISSIONS_TTL: Duration = Duration::from_secs(60);

/// The least time between checks that fail.
pub(super) const RETRY_AFTER: Duration = Duration::from_secs(5);

/// The result of the last check, cached because the token or the program changes rarely.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Permissions {
    pub kind: Option<Kind>,
    pub capabilities: Vec<Capability>,
    pub notes: Vec<Note>,
    /// Whether the server reported the permissions. If not, nothing counts as missing.
    pub are_known: bool,
    /// The paths on which a permission is missing.
    pub missing: Vec<&'static str>,
    /// When the token was created, by the server's clock.
    pub created: Option<Timestamp>,
    /// When the token expires.
    pub expires: Option<Timestamp>,
    /// Whether Quorate can renew the token.
    pub is_renewable: bool,
    /// When renewals no longer help.
    pub end: TokenEnd,
    /// How many more requests the token allows; `None` without a limit.
    pub uses_left: Option<u64>,
    /// The settings of autopilot; `None` if the token may not read them.
    pub autopilot: Option<AutopilotSettings>,
}

/// The last check has not read the permissions, or not all of them.
pub(super) struct Failure {
    pub why: RequestError,
    /// When the first of the checks failed that have all failed since.
    pub since: Instant,
}

impl Failure {
    /// The time from the check that failed at `checked` to the next. It doubles.
    pub(super) fn backoff(&self, checked: Instant) -> Duration {
        let lasted = checked.saturating_duration_since(self.since);
        lasted.clamp(RETRY_AFTER, PERMISSIONS_TTL)
    }

    /// Explains why no change is offered, unless this is the first failure or another issue names it.
    pub(super) fn note(&self, checked: Instant) -> Option<Note> {
        let is_silent = matches!(self.why, RequestError::TimedOut(_) | RequestError::Broken);
        (is_silent && checked > self.since).then(|| Note::EvidenceMissing {
            what: "the permissions of its token".to_owned(),
            why: self.why.to_string(),
        })
    }
}

/// Whether the same request may succeed later, although nobody changes the server or the token.
fn is_transient(why: &RequestError) -> bool {
    !matches!(
        why,
        RequestError::Denied { .. }
            | RequestError::Status { status: 404, .. }
            | RequestError::NotJson
            | RequestError::Shape(_)
    )
}

/// An API path, the capabilities it requires, and the action that needs it.
struct Requirement {
    path: &'static str,
    permissions: &'static [&'static str],
    verb: Option<Verb>,
}

const REQUIREMENTS: [Requirement; 8] = [
    requirement("sys/storage/raft/configuration", &["read"], None),
    requirement("sys/storage/raft/autopilot/state", &["read"], None),
    requirement("sys/ha-status", &["read"], None),
    requirement("sys/storage/raft/promote", &["update"], Some(Verb::Promote)),
    requirement("sys/storage/raft/demote", &["update"], Some(Verb::Demote)),
    requirement(
        "sys/storage/raft/remove-peer",
        &["update"],
        Some(Verb::Remove),
    ),
    requirement("sys/step-down", &["update", "sudo"], Some(Verb::Transfer)),
    requirement(SNAPSHOT, &["read"], Some(Verb::Snapshot)),
];

/// It allows replacing all data, so its lack is a choice and no issue.
const RESTORE: Requirement = requirement(SNAPSHOT, &["update"], Some(Verb::Recover));

const fn requirement(
    path: &'static str,
    permissions: &'static [&'static str],
    verb: Option<Verb>,
) -> Requirement {
    Requirement {
        path,
        permissions,
        verb,
    }
}

/// A token that expires within this time and cannot be renewed causes an issue.
const ENDS_SOON_MS: u64 = 7 * 24 * 3_600_000;

/// Asks an unsealed node which actions exist and which are allowed. Also returns the error of a request
/// whose result is optional, if it is worth repeating.
///
/// # Errors
/// If the node does not answer these requests, or a rate limit rejects one.
pub(super) async fn query_permissions(
    node: NodeClient<'_>,
    known_end: TokenEnd,
    extension: &Extension,
) -> Result<(Permissions, Option<RequestError>), RequestError> {
    let (promote, demote, remove, allowed, autopilot, token_info) = tokio::join!(
        exists(node, "sys/storage/raft/promote"),
        exists(node, "sys/storage/raft/demote"),
        // Every edition has this path, so it reveals the program's name even if there is no
        // `promote`.
        exists(node, "sys/storage/raft/remove-peer"),
        allowed(node),
        node.get_data::<AutopilotSettings>("sys/storage/raft/autopilot/configuration"),
        token_info(node)
    );
    let errors = [
        remove.as_ref().err(),
        allowed.as_ref().err(),
        autopilot.as_ref().err(),
        token_info.as_ref().err(),
    ];
    let errors = errors.into_iter().flatten();
    if let Some(why) = errors.clone().find(|why| why.is_rate_limit()) {
        return Err(why.clone());
    }
    let unexpected = errors.clone().find(|why| is_unexpected(why));
    let error = unexpected.or_else(|| errors.into_iter().find(|why| is_transient(why)));
    let error = error.cloned();
    let (promote, title) = promote?;
    let (demote, _) = demote?;
    let title = title.or_else(|| remove.ok()?.1);
    let absent: Vec<Verb> = [
        (!promote).then_some(Verb::Promote),
        (!demote).then_some(Verb::Demote),
        // Without `promote`, a new member would become a voter immediately.
        (!promote).then_some(Verb::AddLearner),
    ]
    .into_iter()
    .flatten()
    .collect();
    let mut permissions = evaluate(&absent, allowed.ok().as_ref());
    permissions.autopilot = autopilot.ok();
    permissions.kind = title.map(|title| {
        if title.contains("OpenBao") {
            Kind::Openbao
        } else {
            Kind::Vault
        }
    });
    if let Ok(token_info) = token_info {
        permissions.uses_left = token_info.uses_left();
        // A login replaces a token that ends, or that a restore removes.
        if node.token.session().is_none() {
            // The next check must come in time for the TTL that is about to be set.
            permissions.expires = match extension.former_ttl(&token_info) {
                Some(ttl) => Some(quorate_clock::now().plus_ms(ttl.saturating_mul(1_000))),
                None => token_info.expires_at(quorate_clock::now()),
            };
            permissions.created = token_info.created_at();
            if token_info.renewable {
                permissions.end = read_token_end(node, &token_info, known_end, extension).await;
            }
            permissions.is_renewable = token_info.renewable;
            let note =
                expiry_note(&token_info, permissions.expires).or_else(|| end_note(permissions.end));
            permissions.notes.extend(note);
        }
    }
    Ok((permissions, error))
}

/// Whether the program has `path`, and its name for itself. Works with any valid token.
async fn exists(node: NodeClient<'_>, path: &str) -> Result<(bool, Option<String>), RequestError> {
    let reply = node.get(&format!("{path}?help=1")).send().await?;
    if reply.status == 404 {
        return Ok((false, None));
    }
    let help: Help = read_json(&reply)?;
    Ok((true, help.title().map(str::to_owned)))
}

/// The token's capabilities for each path.
async fn allowed(node: NodeClient<'_>) -> Result<BTreeMap<String, Vec<String>>, RequestError> {
    let paths = REQUIREMENTS.map(|requirement| requirement.path);
    let call = node.read_post("sys/capabilities-self", &json!({ "paths": paths }));
    read_data(&call.send().await?)
}

async fn token_info(node: NodeClient<'_>) -> Result<TokenInfo, RequestError> {
    let info: TokenInfo = node.get_data("auth/token/lookup-self").await?;
    let has_login = node.token.session().is_some();
    if has_login || !info.renewable || info.ttl.saturating_mul(2) >= info.creation_ttl {
        return Ok(info);
    }
    // Less than half of the lifetime is left. If the renewal fails, the next check tries again.
    let renewal = node.read_post("auth/token/renew-self", &json!({}));
    match renewal.send().await {
        Ok(reply) if reply.status == 200 => node.get_data("auth/token/lookup-self").await,
        _ => Ok(info),
    }
}

fn end_note(end: TokenEnd) -> Option<Note> {
    let TokenEnd::At(at) = end else { return None };
    (at.since(quorate_clock::now()) < ENDS_SOON_MS).then_some(Note::CredentialExpires { at })
}

fn expiry_note(token_info: &TokenInfo, expires: Option<Timestamp>) -> Option<Note> {
    let at = expires?;
    let soon = at.since(quorate_clock::now()) < ENDS_SOON_MS;
    // A renewable token is renewed at half of its lifetime. Less than a quarter left means that
    // renewals have failed for a long time.
    let failing = token_info.ttl.saturating_mul(4) < token_info.creation_ttl;
    (soon && (!token_info.renewable || failing)).then_some(Note::CredentialExpires { at })
}

/// Combines what exists and what is allowed. `allowed` is `None` if the server did not report it.
fn evaluate(absent: &[Verb], allowed: Option<&BTreeMap<String, Vec<String>>>) -> Permissions {
    let mut permissions = Permissions {
        are_known: allowed.is_some(),
        ..Permissions::default()
    };
    for verb in Verb::USUAL.into_iter().chain([Verb::Recover]) {
        let requirement = REQUIREMENTS
            .iter()
            .chain([&RESTORE])
            .find(|requirement| requirement.verb == Some(verb));
        let lacks = requirement.and_then(|requirement| first_missing(requirement, allowed?));
        let exists = !absent.contains(&verb);
        let note = match (exists, lacks) {
            (false, _) => Some("This version does not have non-voting members.".to_owned()),
            (true, Some(permission)) => {
                let path = requirement.map_or("", |requirement| requirement.path);
                Some(format!("Quorate's token lacks `{permission}` on {path}."))
            }
            (true, None) if verb == Verb::Transfer => Some(
                "The leader steps down, and the cluster elects the next one itself.".to_owned(),
            ),
            (true, None) if verb == Verb::Recover && allowed.is_none() => Some(
                "Quorate cannot read the permissions of its token, which needs `update` on sys/capabilities-self.".to_owned(),
            ),
            (true, None) => None,
        };
        permissions.capabilities.push(Capability {
            action: verb,
            supported: exists && lacks.is_none(),
            note,
            target: verb != Verb::Transfer,
            adds_download: false,
        });
    }
    for requirement in &REQUIREMENTS {
        let exists = requirement.verb.is_none_or(|verb| !absent.contains(&verb));
        if let Some(permission) = allowed.and_then(|allowed| first_missing(requirement, allowed))
            && exists
        {
            permissions.missing.push(requirement.path);
            let what = format!("{permission} on {}", requirement.path);
            permissions.notes.push(Note::MissingPermission { what });
        }
    }
    permissions
}

/// The first capability that the action requires and the token lacks.
fn first_missing(
    requirement: &Requirement,
    allowed: &BTreeMap<String, Vec<String>>,
) -> Option<&'static str> {
    let has: &[String] = allowed.get(requirement.path).map_or(&[], Vec::as_slice);
    if has.iter().any(|permission| permission == "root") {
        return None;
    }
    requirement
        .permissions
        .iter()
        .copied()
        .find(|permission| !has.iter().any(|existing| existing == permission))
}

/// More than any maximum that matters, in seconds.
const TEN_YEARS: u64 = 10 * 365 * 24 * 3_600;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum TokenEnd {
    #[default]
    Unknown,
    Never,
    At(Timestamp),
}

#[derive(Deserialize)]
struct Renewal {
    auth: RenewedLease,
    warnings: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct RenewedLease {
    lease_duration: u64,
}

/// The renewal for as long as possible, until it is undone. It outlives a poll that is cancelled.
pub(super) struct Extension {
    is_allowed: bool,
    former: Mutex<Option<FormerLifetime>>,
}

#[derive(Clone, Copy)]
struct FormerLifetime {
    /// Identifies the token, whose file may get another one.
    creation_time: Option<i64>,
    ttl: u64,
}

impl Extension {
    pub(super) fn new(is_allowed: bool) -> Self {
        Self {
            is_allowed,
            former: Mutex::default(),
        }
    }

    fn former(&self) -> MutexGuard<'_, Option<FormerLifetime>> {
        self.former.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The TTL to which `token` must still be set back, in seconds.
    pub(super) fn former_ttl(&self, token: &TokenInfo) -> Option<u64> {
        let mut former = self.former();
        *former =
            former.filter(|old| old.creation_time == token.creation_time && old.ttl < token.ttl);
        former.map(|old| old.ttl)
    }

    async fn undo(&self, node: NodeClient<'_>, ttl: u64) {
        match renew(node, ttl).await {
            Ok(_) => *self.former() = None,
            Err(why) => {
                tracing::warn!(%why, "cannot set the token's TTL back to {ttl} s; its next check tries again")
            }
        }
    }
}

/// The end of a renewable token. A lookup does not show the maximum of its role or its auth method. So this
/// asks once for more time than that, and then sets the former time again.
pub(super) async fn read_token_end(
    node: NodeClient<'_>,
    token: &TokenInfo,
    known: TokenEnd,
    extension: &Extension,
) -> TokenEnd {
    let node = NodeClient {
        wait: node.wait / 3,
        ..node
    };
    if let Some(ttl) = extension.former_ttl(token) {
        extension.undo(node, ttl).await;
        return known;
    }
    let after = |start: Timestamp, seconds: u64| start.plus_ms(seconds.saturating_mul(1_000));
    if token.period > 0 {
        let created = token.created_at().filter(|_| token.explicit_max_ttl > 0);
        return created.map_or(TokenEnd::Never, |at| {
            TokenEnd::At(after(at, token.explicit_max_ttl))
        });
    }
    let is_known = match known {
        TokenEnd::Unknown => false,
        TokenEnd::Never => true,
        // An administrator may raise the maximum.
        TokenEnd::At(end) => after(quorate_clock::now(), token.ttl) <= after(end, 60),
    };
    if is_known || !extension.is_allowed || token.uses_left().is_some() {
        return known;
    }
    *extension.former() = Some(FormerLifetime {
        creation_time: token.creation_time,
        ttl: token.ttl,
    });
    let longest = renew(node, TEN_YEARS).await;
    // A renewal without a response may have been made too.
    extension.undo(node, token.ttl).await;
    match longest {
        Ok(renewal)
            if renewal
                .warnings
                .iter()
                .flatten()
                .any(|text| text.contains("max_ttl")) =>
        {
            TokenEnd::At(after(quorate_clock::now(), renewal.auth.lease_duration))
        }
        Ok(_) => TokenEnd::Never,
        Err(_) => TokenEnd::Unknown,
    }
}

async fn renew(node: NodeClient<'_>, seconds: u64) -> Result<Renewal, RequestError> {
    node.read_post("auth/token/renew-self", &json!({ "increment": seconds }))
        .json()
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allowed(rows: &[(&str, &[&str])]) -> BTreeMap<String, Vec<String>> {
        let owned = |permissions: &[&str]| {
            permissions
                .iter()
                .map(|permission| (*permission).to_owned())
                .collect()
        };
        rows.iter()
            .map(|(path, permissions)| ((*path).to_owned(), owned(permissions)))
            .collect()
    }

    #[test]
    fn step_down_requires_sudo_and_update() {
        let allowed = allowed(&[("sys/step-down", &["update"])]);
        let permissions = evaluate(&[], Some(&allowed));
        let transfer = permissions
            .capabilities
            .iter()
            .find(|each| each.action == Verb::Transfer);
        assert_eq!(transfer.map(|each| each.supported), Some(false));
        let what = "sudo on sys/step-down".to_owned();
        assert!(
            permissions
                .notes
                .contains(&Note::MissingPermission { what })
        );
    }

    #[test]
    fn missing_restore_permission_is_no_issue() {
        let paths = REQUIREMENTS.map(|requirement| (requirement.path, requirement.permissions));
        let permissions = evaluate(&[], Some(&allowed(&paths)));
        let lacking = permissions
            .capabilities
            .iter()
            .filter(|capability| !capability.supported);
        let lacking: Vec<_> = lacking
            .map(|capability| (capability.action, capability.note.as_deref()))
            .collect();
        let note = "Quorate's token lacks `update` on sys/storage/raft/snapshot.";
        assert_eq!(lacking, [(Verb::Recover, Some(note))]);
        assert_eq!(permissions.notes, []);
    }

    #[test]
    fn root_token_has_all_permissions() {
        let paths: Vec<(&str, &[&str])> = REQUIREMENTS
            .iter()
            .map(|requirement| (requirement.path, &["root"][..]))
            .collect();
        let permissions = evaluate(&[], Some(&allowed(&paths)));
        assert!(permissions.capabilities.iter().all(|each| each.supported));
        assert_eq!(permissions.notes, []);
    }

    #[test]
    fn cannot_add_learner_without_promote() {
        let permissions = evaluate(&[Verb::Promote, Verb::Demote, Verb::AddLearner], None);
        let supported: Vec<Verb> = permissions
            .capabilities
            .iter()
            .filter(|each| each.supported)
            .map(|each| each.action)
            .collect();
        assert_eq!(
            supported,
            [Verb::Remove, Verb::Transfer, Verb::Snapshot, Verb::Recover]
        );
    }
}
