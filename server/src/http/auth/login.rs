//! The page on which a person approves `quorate login`. It reads the code only from its own form, so that
//! nobody can send a link that has it.

use axum::{
    Form,
    extract::{State, rejection::FormRejection},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use quorate_app::pages::login as pages;
pub use quorate_app::pages::login::PATH;
use quorate_model::Secret;
use serde::Deserialize;

use crate::http::{
    auth::authentication::SignedIn,
    redirects::see_other,
    state::Console,
    static_pages::{frame, html, problem_of},
};

pub async fn page(State(console): State<Console>, _: SignedIn, headers: HeaderMap) -> Response {
    let frame = frame(&console, &headers);
    html(StatusCode::OK, &frame, pages::code_form(&frame, None))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoginForm {
    code: String,
    /// `None` until the person has seen the request.
    decision: Option<LoginDecision>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum LoginDecision {
    Approve,
    Deny,
}

pub async fn by_form(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    headers: HeaderMap,
    form: Result<Form<LoginForm>, FormRejection>,
) -> Response {
    let Ok(Form(form)) = form else {
        return see_other(&console, PATH);
    };
    let frame = frame(&console, &headers);
    let sign_in = &console.control.sign_in;
    let code = Secret::new(form.code);
    let page = match form.decision {
        None => {
            let request = sign_in.find_login(&operator, &code).await;
            request.map(|request| pages::question(&frame, &operator, &code, &request))
        }
        Some(LoginDecision::Approve) => {
            let approved = sign_in.approve_login(&operator, &code).await;
            approved.map(|()| pages::approved(&frame))
        }
        Some(LoginDecision::Deny) => {
            let denied = sign_in.deny_login(&operator, &code).await;
            denied.map(|()| pages::denied(&frame))
        }
    };
    match page.map_err(problem_of) {
        Ok(page) => html(StatusCode::OK, &frame, page),
        Err(problem) => {
            let status = StatusCode::from_u16(problem.status).unwrap_or(StatusCode::BAD_REQUEST);
            html(status, &frame, pages::code_form(&frame, Some(&problem)))
        }
    }
}
