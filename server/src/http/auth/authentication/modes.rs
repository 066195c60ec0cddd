//! The operator of a request in each identity mode.

use axum::{extract::Request, http::Method};
use quorate_control::Operator;
use quorate_model::{AuthMethod, Source};
use tower_sessions::Session;

use super::{StreamIdentity, is_page, source_with_session};
use crate::{
    http::{
        auth::{break_glass, sessions},
        guards::{problems::HttpError, refusals},
        state::Console,
    },
    identity::{Identity, IdentityError, IdentityHeaders, Oidc, ProviderUser, SignOnProxy},
};

/// The signed-in user; `None` if there is none.
pub async fn operator(
    console: &Console,
    session: Option<&Session>,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    match (&console.identity, session) {
        (Identity::Proxied(proxied), _) => proxy_operator(console, proxied, session, request).await,
        (Identity::Oidc(oidc), Some(session)) => {
            oidc_operator(console, oidc, session, request).await
        }
        (Identity::BreakGlass, Some(session)) => {
            break_glass_operator(console, session, request).await
        }
        (Identity::Local, Some(session)) => local_operator(console, session, request).await,
        (_, None) => Ok(None),
    }
}

async fn local_operator(
    console: &Console,
    session: &Session,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    let account = session.get::<String>(sessions::ACCOUNT).await?;
    let (Some(account), Some(id)) = (account, session.id()) else {
        return Ok(None);
    };
    let hash = sessions::hash(id);
    let source = source_with_session(request, Some(&hash));
    // Without this value, the session has no more rights than one that started with a password.
    let means = session.get(sessions::MEANS).await?;
    let means = means.unwrap_or(AuthMethod::Password);
    let access = &console.control.access;
    let operator = access.operator(&account, means, &hash, source).await?;
    if operator.is_some() {
        let identity = StreamIdentity::Account {
            account,
            means,
            hash,
        };
        request.extensions_mut().insert(identity);
    }
    Ok(operator)
}

/// Uses the provider's claims from the sign-in while they are valid, and the current role mapping.
async fn oidc_operator(
    console: &Console,
    oidc: &Oidc,
    session: &Session,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    let person = session.get::<ProviderUser>(sessions::SIGNED_ON).await?;
    let (Some(person), Some(id)) = (person, session.id()) else {
        return Ok(None);
    };
    let hash = sessions::hash(id);
    let operator = provider_operator(console, oidc, &person, &hash, Source::default());
    let account = session.get::<String>(sessions::ACCOUNT).await?;
    let Some(operator) = operator.filter(|operator| account == Some(operator.key())) else {
        return Ok(None);
    };
    let source = source_with_session(request, Some(&hash));
    let person = Box::new(person);
    request
        .extensions_mut()
        .insert(StreamIdentity::ProviderUser { person, hash });
    Ok(Some(Operator { source, ..operator }))
}

/// The current operator for a user who signed in at the provider; `None` once the claims have
/// expired.
#[must_use]
pub fn provider_operator(
    console: &Console,
    oidc: &Oidc,
    person: &ProviderUser,
    hash: &str,
    source: Source,
) -> Option<Operator> {
    let (access, session) = (&console.control.access, Some(hash.to_owned()));
    oidc.has_valid_claims(person, console.unix_time())
        .then(|| access.external_operator(person.actor(), &person.groups, source, session))
}

/// The operator of a break-glass session, until it expires.
async fn break_glass_operator(
    console: &Console,
    session: &Session,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    let Some((entered, hash)) = break_glass::entered(console, session).await? else {
        return Ok(None);
    };
    let source = source_with_session(request, Some(&hash));
    let sign_in = &console.control.sign_in;
    let operator = sign_in.break_glass_operator(&entered, &hash, source);
    if operator.is_some() {
        request
            .extensions_mut()
            .insert(StreamIdentity::Entered { entered, hash });
    }
    Ok(operator)
}

/// The proxy's assertion decides. The session only stores the state of pages, and ends when another
/// user appears with it.
async fn proxy_operator(
    console: &Console,
    proxied: &SignOnProxy,
    session: Option<&Session>,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    let presented = request.extensions().get::<IdentityHeaders>().cloned();
    let presented = presented.unwrap_or_default();
    let source = source_with_session(request, None);
    let found = asserted_operator(console, proxied, &presented, source.clone()).await;
    let mut operator = match found {
        Ok(Some(operator)) => operator,
        Ok(None) => return Ok(None),
        Err(reason) => {
            tracing::warn!(
                request_id = source.request_id,
                peer = source.peer,
                "rejected an identity: {reason}"
            );
            let text = format!("Sign-in rejected: {reason}.");
            refusals::record_identity(&console.control, &text, &source).await;
            // A refused user may still read on this page how to sign in.
            let reads = *request.method() == Method::GET && request.uri().path() == "/sign-in";
            return if reads {
                Ok(None)
            } else {
                Err(refused(reason))
            };
        }
    };
    if let Some(session) = session {
        bind_session(console, session, &mut operator, is_page(request)).await?;
    }
    let assurance = operator.source.assurance;
    operator.source = source_with_session(request, operator.session.as_deref());
    operator.source.assurance = assurance;
    request.extensions_mut().insert(operator.source.clone());
    request.extensions_mut().insert(StreamIdentity::Asserted {
        presented,
        hash: operator.session.clone(),
    });
    Ok(Some(operator))
}

/// The user that the proxy asserts, with their current grants.
pub async fn asserted_operator(
    console: &Console,
    proxied: &SignOnProxy,
    presented: &IdentityHeaders,
    source: Source,
) -> Result<Option<Operator>, IdentityError> {
    let (peer, now) = (source.peer.as_deref(), console.unix_time());
    let Some(known) = proxied.known(presented, peer, now).await? else {
        return Ok(None);
    };
    let source = Source {
        assurance: known.assurance,
        ..source
    };
    let access = &console.control.access;
    let operator = access.external_operator(known.actor(), &known.groups, source, None);
    access.save_groups(&operator, &known.groups).await;
    Ok(Some(operator))
}

async fn bind_session(
    console: &Console,
    session: &Session,
    operator: &mut Operator,
    is_page: bool,
) -> Result<(), HttpError> {
    let key = operator.key();
    let before = session.get::<String>(sessions::ACCOUNT).await?;
    if before.as_ref() == Some(&key) {
        operator.session = session.id().map(sessions::hash);
        return Ok(());
    }
    // API clients without cookies would start a session with each request.
    if before.is_none() && !is_page {
        return Ok(());
    }
    let sign_in = &console.control.sign_in;
    if let Err(error) = sign_in.record_external(operator, before.as_deref()).await {
        // Reading continues without a session; changes are refused elsewhere.
        tracing::error!("cannot start a session: {error}");
        return match before {
            None => Ok(()),
            Some(_) => Err(error.into()),
        };
    }
    sessions::start(session, &key, &operator.source, operator.actor.means).await?;
    sessions::save_roles(session, &operator.grants).await
}

fn refused(reason: IdentityError) -> HttpError {
    match reason {
        IdentityError::Expired => HttpError::new(
            reason.status(),
            "identity-expired",
            "Your sign-in at the sign-on proxy has expired.",
            "Reload the page. The proxy then asks you to sign in again if necessary.",
        ),
        IdentityError::NoKeys => HttpError::new(
            reason.status(),
            "identity-keys-unavailable",
            "The keys of the sign-on proxy cannot be read.",
            "Ask an administrator to check Quorate's log, `identity.jwks_url` and `jwks_file`.",
        ),
        _ => HttpError::new(
            reason.status(),
            "identity-refused",
            "Your identity could not be verified.",
            "Open Quorate through its sign-on proxy. The audit log has the reason.",
        ),
    }
}
