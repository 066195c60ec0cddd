//! The calls of `quorate login` and `quorate logout`.

use quorate_api::{
    LoginResponse, LoginState, PersonalToken, StartedLogin, StepUpResponse,
    endpoints::{EndLogin, GetStepUp, PollLogin, StartLogin},
};
use quorate_app::{base::segment, pages::login::PATH};
use quorate_control::{LOGIN_CODE_LIFE, LOGIN_LIFE, LoginProgress};
use quorate_model::{Secret, Source};

use super::call::{RestCall, RestResult, json, uninterrupted};
use crate::http::{auth::break_glass, guards::problems::HttpError};

const POLL_SECONDS: u64 = 2;

pub(super) async fn start(mut call: RestCall<StartLogin, Source>) -> RestResult<StartLogin> {
    call.body().await?;
    let console = call.console;
    if break_glass::is_break_glass(&console) {
        return Err(HttpError::malformed(
            "This socket is for emergencies only.",
            "Run `quorate login` with the usual URL of Quorate.",
        ));
    }
    let codes = console.control.sign_in.start_login(call.operator).await?;
    Ok(json(StartedLogin {
        device_code: codes.device_code.reveal().to_owned(),
        user_code: codes.user_code.reveal().to_owned(),
        verification_uri: console.url(PATH),
        expires_in: LOGIN_CODE_LIFE.as_secs(),
        interval: POLL_SECONDS,
    }))
}

pub(super) async fn poll(mut call: RestCall<PollLogin, Source>) -> RestResult<PollLogin> {
    let device_code = Secret::new(call.body().await?.device_code);
    let (state, token) = match call.console.control.sign_in.poll_login(&device_code) {
        LoginProgress::Pending => (LoginState::Pending, None),
        LoginProgress::Denied => (LoginState::Denied, None),
        LoginProgress::Expired => (LoginState::Expired, None),
        LoginProgress::Approved { name, token } => {
            let token = PersonalToken {
                access_token: token.reveal().to_owned(),
                expires_in: LOGIN_LIFE.as_secs(),
                name,
            };
            (LoginState::Approved, Some(token))
        }
    };
    Ok(json(LoginResponse { state, token }))
}

pub(super) async fn step_up(call: RestCall<GetStepUp>) -> RestResult<GetStepUp> {
    let (console, id) = (&call.console, &call.path.id);
    Ok(json(StepUpResponse {
        url: console.url(&format!("/step-up/{}", segment(id))),
        is_pending: console.control.step_up.is_pending(&call.operator, id),
    }))
}

pub(super) async fn end(mut call: RestCall<EndLogin>) -> RestResult<EndLogin> {
    call.body().await?;
    let (console, operator) = (call.console, call.operator);
    uninterrupted(async move { console.control.sign_in.end_login(&operator).await }).await?;
    Ok(json(LoginResponse {
        state: LoginState::Expired,
        token: None,
    }))
}
