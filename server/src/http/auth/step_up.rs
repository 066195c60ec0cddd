//! Step-up proofs in the browser: the page of a challenge, its forms, and the action that continues
//! with the proof. `quorate_control` decides which actions need a proof and what counts as one.
//!
//! With every proof the session gets a new id, which makes a stolen old id useless.

pub mod passkeys;

use axum::{
    Form,
    extract::{Path, Query, State, rejection::FormRejection},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use quorate_app::{
    base::segment,
    pages::{
        login, one_time_link,
        step_up::{self as pages, StepUpPrompt},
    },
};
use quorate_control::{
    ControlError, Operator,
    step_up::{Assertion, PassedChallenge, ProofId, ProtectedAction},
};
use quorate_model::{Secret, Source};
use serde::Deserialize;
use serde_json::Value;
use tower_sessions::Session;

use crate::http::{
    auth::{authentication::SignedIn, sessions},
    forms::erasure,
    guards::problems::HttpError,
    redirects::{back_with_error, error_code, see_other},
    state::Console,
    static_pages::{ResultQuery, frame, html},
};

/// The page of a step-up challenge.
pub async fn page(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Path(id): Path<String>,
    Query(result): Query<ResultQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let frame = frame(&console, &headers);
    let asked = match console.control.step_up.open(&operator, &id).await {
        Ok(asked) => asked,
        Err(ControlError::NotFound { .. }) => {
            return Ok(html(StatusCode::NOT_FOUND, &frame, pages::expired(&frame)));
        }
        Err(error) => return Err(error.into()),
    };
    let step_up = &console.control.step_up;
    let challenge = step_up.passkey_challenge(&operator, &id).await?;
    let provider = console.identity.oidc().map_or("", |oidc| oidc.name());
    let question = StepUpPrompt {
        id: &id,
        asked: &asked,
        challenge: challenge.as_ref(),
        provider,
        problem: result.problem.as_deref(),
    };
    let page = pages::question(&frame, &question);
    Ok(html(StatusCode::OK, &frame, page))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChallengeAnswer {
    method: String,
    #[serde(default)]
    password: String,
    #[serde(default)]
    credential: String,
    #[serde(default)]
    client_data: String,
    #[serde(default)]
    authenticator_data: String,
    #[serde(default)]
    signature: String,
}

/// Answers a challenge with a password or a passkey's signature.
pub async fn answer(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    session: Session,
    Path(id): Path<String>,
    headers: HeaderMap,
    form: Result<Form<ChallengeAnswer>, FormRejection>,
) -> Result<Response, HttpError> {
    let verified = match form {
        Ok(Form(form)) => verify(&console, &operator, &id, form).await,
        Err(_) => Err("malformed".to_owned()),
    };
    match verified {
        Ok(verified) => {
            let operator = rotate_session(&console, &session, &operator, Vec::new()).await?;
            continue_action(&console, &operator, verified, &headers).await
        }
        Err(code) => Ok(back_to_challenge(&console, &id, &code)),
    }
}

/// Redirects to the page of the challenge, which shows the error.
pub(super) fn back_to_challenge(console: &Console, id: &str, code: &str) -> Response {
    back_with_error(console, &format!("/step-up/{}", segment(id)), code, "")
}

/// Verifies the answer, or returns an error code for the page.
async fn verify(
    console: &Console,
    operator: &Operator,
    id: &str,
    form: ChallengeAnswer,
) -> Result<PassedChallenge, String> {
    let step_up = &console.control.step_up;
    let verified = match form.method.as_str() {
        "password" => {
            let password = Secret::new(form.password);
            step_up.by_password(operator, id, password).await
        }
        "passkey" => {
            let assertion = Assertion {
                credential: bytes(&form.credential),
                client_data: bytes(&form.client_data),
                authenticator_data: bytes(&form.authenticator_data),
                signature: bytes(&form.signature),
            };
            step_up.by_passkey(operator, id, &assertion).await
        }
        _ => return Err("malformed".to_owned()),
    };
    verified.map_err(|error| error_code(&error))
}

/// Performs the requested action with the proof, under the new session id.
pub(super) async fn continue_action(
    console: &Console,
    operator: &Operator,
    verified: PassedChallenge,
    headers: &HeaderMap,
) -> Result<Response, HttpError> {
    let is_for_login = verified.is_for_login();
    let (proof, action) = console.control.step_up.prove(operator, verified).await?;
    if is_for_login {
        let frame = frame(console, headers);
        return Ok(html(StatusCode::OK, &frame, login::confirmed(&frame)));
    }
    match perform(console, operator, proof, &action).await {
        Ok(Done::At(place)) => Ok(see_other(console, &place)),
        Ok(Done::Link { account, secret }) => {
            let link = console.url(&format!("/sign-in/link/{}", secret.reveal()));
            let frame = frame(console, headers);
            let page = one_time_link::created(&frame, &account, &link);
            Ok(html(StatusCode::OK, &frame, page))
        }
        Ok(Done::Download(link)) => {
            let frame = frame(console, headers);
            let page = pages::download(&frame, &link);
            Ok(html(StatusCode::OK, &frame, page))
        }
        Err(error) => {
            let HttpError(problem) = error.into();
            let frame = frame(console, headers);
            let status = StatusCode::from_u16(problem.status);
            let page = pages::not_done(&frame, &action, &problem);
            Ok(html(status.unwrap_or(StatusCode::OK), &frame, page))
        }
    }
}

/// The result of an action with a proof.
enum Done {
    /// A redirect to the page that shows it.
    At(String),
    /// A secret must not be in a URL, so this is shown immediately.
    Link { account: String, secret: Secret },
    /// The path of a file, with the proof. A redirect to it would leave the browser on the page that
    /// asked for the password.
    Download(String),
}

async fn perform(
    console: &Console,
    operator: &Operator,
    proof: ProofId,
    action: &ProtectedAction,
) -> Result<Done, ControlError> {
    let control = &console.control;
    let place = match action {
        ProtectedAction::Change { .. } => {
            let change = control
                .changes
                .submit_with_proof(operator, proof, action)
                .await?;
            format!("/changes/{}", segment(&change.id.0))
        }
        ProtectedAction::Passkey { name } => {
            let id = control
                .step_up
                .passkey_begin(operator, name, Some(&proof))
                .await?;
            format!("/access/passkeys/new/{}", segment(&id))
        }
        ProtectedAction::Link { account } => {
            let secret = control
                .accounts
                .create_link(operator, account, Some(&proof))
                .await?;
            let account = account.clone();
            return Ok(Done::Link { account, secret });
        }
        ProtectedAction::Download { snapshot, .. } => {
            let id = segment(snapshot);
            let proof = segment(proof.reveal());
            return Ok(Done::Download(format!(
                "/snapshots/{id}/content?proof={proof}"
            )));
        }
        ProtectedAction::Erase { .. } => {
            let erased = control
                .audit_administration
                .erase_with_proof(operator, proof, action)
                .await?;
            erasure::done(erased)
        }
        ProtectedAction::Acknowledge { .. } => {
            control
                .audit_administration
                .acknowledge_with_proof(operator, proof, action)
                .await?;
            "/audit".to_owned()
        }
        ProtectedAction::Plan { .. } => {
            let plan = control
                .plans
                .submit_with_proof(operator, proof, action)
                .await?;
            format!("/plans/{}", segment(&plan.id))
        }
        ProtectedAction::ApprovePlan { .. } => {
            let plan = control
                .plans
                .approve_with_proof(operator, proof, action)
                .await?;
            format!("/plans/{}", segment(&plan.id))
        }
        ProtectedAction::ResumePlan { .. } => {
            let plan = control
                .plans
                .resume_with_proof(operator, proof, action)
                .await?;
            format!("/plans/{}", segment(&plan.id))
        }
        ProtectedAction::Approve { .. } => {
            let change = control
                .changes
                .approve_with_proof(operator, proof, action)
                .await?;
            format!("/changes/{}", segment(&change.id.0))
        }
    };
    Ok(Done::At(place))
}

/// Gives the session a new id, which the proof is bound to.
pub(super) async fn rotate_session(
    console: &Console,
    session: &Session,
    operator: &Operator,
    more: Vec<(&str, Value)>,
) -> Result<Operator, HttpError> {
    let before = operator
        .session
        .as_deref()
        .ok_or_else(HttpError::not_signed_in)?;
    let hash = sessions::rotate(console, session, before, more).await?;
    let hash = hash.ok_or_else(HttpError::not_signed_in)?;
    let source = Source {
        session: sessions::short(&hash),
        ..operator.source.clone()
    };
    Ok(Operator {
        session: Some(hash),
        source,
        ..operator.clone()
    })
}

/// Invalid input becomes an empty value, which proves nothing.
fn bytes(text: &str) -> Vec<u8> {
    URL_SAFE_NO_PAD.decode(text).unwrap_or_default()
}
