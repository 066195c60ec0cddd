//! Authenticates the API token in `Authorization`, and nothing else. Cookies are ignored here.

use axum::{
    extract::{Request, State},
    http::{HeaderMap, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use quorate_control::Operator;
use quorate_model::{Secret, Source};

use crate::http::{
    auth::break_glass, guards::problems::HttpError, listening::Usage, state::Console,
};

/// Adds the token's [`Operator`] to the request, or refuses it.
pub async fn authenticate(
    State(console): State<Console>,
    mut request: Request,
    next: Next,
) -> Response {
    let source = request
        .extensions()
        .get::<Source>()
        .cloned()
        .unwrap_or_default();
    match operator(&console, request.headers(), source).await {
        Ok(operator) => {
            Usage::mark_signed_in(&request);
            request.extensions_mut().insert(operator);
            next.run(request).await
        }
        Err(fault) => fault.into_response(),
    }
}

/// The operator of the token in `Authorization`.
///
/// # Errors
/// `NotSignedIn` without a valid token, `Suspended` after a restore.
pub async fn operator(
    console: &Console,
    headers: &HeaderMap,
    source: Source,
) -> Result<Operator, HttpError> {
    console.control.access.require_not_suspended().await?;
    if break_glass::is_break_glass(console) {
        break_glass::by_bearer(console, bearer_token(headers), source).await
    } else {
        by_api_token(console, headers, source).await
    }
}

async fn by_api_token(
    console: &Console,
    headers: &HeaderMap,
    source: Source,
) -> Result<Operator, HttpError> {
    let token = api_token(headers).ok_or_else(HttpError::not_signed_in)?;
    let access = &console.control.access;
    Ok(access.operator_by_token(&token, source).await?)
}

fn api_token(headers: &HeaderMap) -> Option<Secret> {
    let token = bearer_token(headers)?;
    token.starts_with("qt_").then(|| Secret::new(token.trim()))
}

/// The token in `Authorization: Bearer …`; `None` if there are two such headers.
fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let mut values = headers.get_all(header::AUTHORIZATION).iter();
    let (value, None) = (values.next()?.to_str().ok()?, values.next()) else {
        return None;
    };
    let (scheme, token) = value.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_token(values: &[&'static str]) -> bool {
        let mut headers = HeaderMap::new();
        for value in values {
            headers.append(
                header::AUTHORIZATION,
                header::HeaderValue::from_static(value),
            );
        }
        api_token(&headers).is_some()
    }

    #[test]
    fn accepts_exactly_one_bearer_token_with_prefix() {
        assert!(is_token(&["Bearer qt_abc"]));
        assert!(is_token(&["bearer qt_abc"]));
        for values in [
            &["Bearer abc"][..],
            &["Basic qt_abc"],
            &["qt_abc"],
            &["Bearer qt_a", "Bearer qt_b"],
            &[],
        ] {
            assert!(!is_token(values), "{values:?}");
        }
    }
}
