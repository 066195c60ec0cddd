//! Authentication and access rights.

use std::sync::Arc;

use axum::{
    Extension,
    extract::{Request, State},
    http::{HeaderMap, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use subtle::ConstantTimeEq;

use crate::{Options, Refusal, Token, node::Node};

/// What a caller may do.
///
/// If the host terminates mutual TLS, it puts the rights of the verified certificate into the
/// request's extensions before the agent's routes; then no bearer token is required.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rights {
    Read,
    Change,
}

impl Rights {
    pub(crate) fn names(self) -> Vec<String> {
        match self {
            Self::Read => vec!["read".to_owned()],
            Self::Change => vec!["read".to_owned(), "change".to_owned()],
        }
    }
}

/// Accepts a request together with its [`Rights`], or answers 401.
pub(crate) async fn authenticate(
    State((options, node)): State<(Arc<Options>, Arc<dyn Node>)>,
    credential: Option<Extension<Rights>>,
    mut request: Request,
    next: Next,
) -> Response {
    let rights = credential
        .map(|Extension(rights)| rights)
        .or_else(|| by_token(&options, request.headers()));
    let Some(rights) = rights else {
        return unauthorized(&*node, request.uri().path());
    };
    request.extensions_mut().insert(rights);
    next.run(request).await
}

fn unauthorized(node: &dyn Node, path: &str) -> Response {
    let mut refusal = Refusal::malformed("A bearer token or a client certificate is needed.");
    (refusal.status, refusal.code) = (401, "not-signed-in");
    let mut response = if path == "/identity" {
        refusal.with_public_identity(&node.identity(Rights::Read), node.is_outside())
    } else {
        refusal.into_response()
    };
    let challenge = axum::http::HeaderValue::from_static("Bearer");
    response
        .headers_mut()
        .insert(header::WWW_AUTHENTICATE, challenge);
    response
}

pub(crate) fn require_change(rights: Rights) -> Result<(), Refusal> {
    if rights >= Rights::Change {
        return Ok(());
    }
    let mut refusal = Refusal::malformed("This credential may read, not change.");
    (refusal.status, refusal.code) = (403, "not-allowed");
    Err(refusal)
}

fn by_token(options: &Options, headers: &HeaderMap) -> Option<Rights> {
    let value = headers.get(header::AUTHORIZATION)?.to_str().ok()?;
    let (scheme, credential) = value.split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("bearer") {
        return None;
    }
    let credential = credential.trim().as_bytes();
    if contains_token(&options.change_tokens, credential) {
        Some(Rights::Change)
    } else if contains_token(&options.read_tokens, credential) {
        Some(Rights::Read)
    } else {
        None
    }
}

/// Compares with every token in constant time. An empty token never matches.
fn contains_token(tokens: &[Token], credential: &[u8]) -> bool {
    let mut found = false;
    for token in tokens {
        let equal: bool = token.as_bytes().ct_eq(credential).into();
        found |= equal && !credential.is_empty();
    }
    found
}
