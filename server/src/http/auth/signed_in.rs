//! Extracts the signed-in user for pages and forms; redirects everyone else to the sign-in page.

use axum::{extract::FromRequestParts, http::request::Parts, response::Response};
use quorate_app::session::Visitor;
use quorate_control::Operator;

use crate::http::{redirects::back_with_error, state::Console};

pub struct SignedIn(pub Operator);

impl FromRequestParts<Console> for SignedIn {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, console: &Console) -> Result<Self, Response> {
        let visitor = parts.extensions.get::<Visitor>();
        let operator = visitor.and_then(|Visitor(operator)| operator.clone());
        operator
            .map(Self)
            .ok_or_else(|| back_with_error(console, "/sign-in", "not-signed-in", ""))
    }
}
