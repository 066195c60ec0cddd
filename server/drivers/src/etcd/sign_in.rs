//! The calls that sign Quorate in and find out what its user may do.

use std::time::Duration;

use prost::Message;
use quorate_model::Secret;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use url::Url;
use x509_parser::{certificate::X509Certificate, prelude::FromDer};

use super::{
    answers::{Authenticated, User},
    api::{Api, ApiError, call},
    requests::{AUTHENTICATE, AuthenticateRequest, RANGE, RangeRequest, USER_GET, UserRequest},
    session::AuthStatus,
};
use crate::{
    Login,
    common::wire_text::{SENTENCE, one_line},
    http::{HttpError, grpc::decode},
};

/// Also returns the new token. The call has no token, because an old one could make it wait.
pub(super) async fn with_password(
    api: &Api,
    login: &Login,
    url: &Url,
    wait: Duration,
) -> Result<(AuthStatus, Option<Secret>), ApiError> {
    let request = AuthenticateRequest {
        name: login.username.clone(),
        password: login.password.reveal().to_owned(),
    };
    let request = call(url, AUTHENTICATE, request.encode_to_vec(), None, wait);
    let token = match api.read(request).await {
        Ok(response) => decode::<Authenticated>(&response)?.token,
        Err(ApiError::Failed(error)) if error.contains("authentication is not enabled") => {
            return Ok((AuthStatus::Open, None));
        }
        Err(ApiError::Failed(error)) if error.contains("authentication failed") => {
            let why = "wrong name or password".to_owned();
            return Ok((AuthStatus::Refused(why), None));
        }
        Err(other) => return Err(other),
    };
    if token.is_empty() {
        return Err(HttpError::Shape("it has no token".to_owned()).into());
    }
    let token = Secret::new(token);
    // Every user may read their own roles.
    let request = UserRequest {
        name: login.username.clone(),
    };
    let request = call(url, USER_GET, request.encode_to_vec(), Some(&token), wait);
    let user = api.read(request).await.ok();
    let user = user.and_then(|response| decode::<User>(&response).ok());
    // If the roles are unknown and root is missing, etcd refuses the change itself.
    let root = user.is_none_or(|user| user.roles.iter().any(|role| role == "root"));
    Ok((AuthStatus::SignedIn { root }, Some(token)))
}

/// Reads a key that nobody uses. etcd allows that only if authentication is off, or if the user of the
/// token or of the client certificate may read it. `has_name`: the certificate names a user.
pub(super) async fn without_password(
    api: &Api,
    token: Option<&Secret>,
    has_name: bool,
    url: &Url,
    wait: Duration,
) -> Result<AuthStatus, ApiError> {
    let request = RangeRequest {
        key: vec![0],
        is_serializable: true,
        is_count_only: true,
    };
    let request = call(url, RANGE, request.encode_to_vec(), token, wait);
    let may_read = match api.read(request).await {
        Ok(_) => true,
        Err(ApiError::Failed(error)) if error.contains("permission denied") => false,
        Err(ApiError::Failed(error)) if error.asks_for_sign_in() => return Ok(AuthStatus::Needed),
        Err(ApiError::Failed(error)) if error.refuses_token() => {
            return Ok(AuthStatus::Refused("the token is not valid".to_owned()));
        }
        Err(other) => return Err(other),
    };
    Ok(match token {
        Some(_) => AuthStatus::Token,
        None if may_read => AuthStatus::Open,
        // The role root may read every key.
        None if has_name => AuthStatus::SignedIn { root: false },
        None => AuthStatus::Needed,
    })
}

/// The common name of the first certificate in `pem`.
pub(super) fn common_name(pem: &Secret) -> Option<String> {
    let mut chain = CertificateDer::pem_slice_iter(pem.reveal().as_bytes());
    let der = chain.next()?.ok()?;
    let (_, certificate) = X509Certificate::from_der(&der).ok()?;
    let name = certificate.subject().iter_common_name().next()?;
    Some(one_line(name.as_str().ok()?, SENTENCE))
}
