//! What all handlers of a controller share: its state and the forms of its responses.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{
    Json,
    body::{Body, Bytes},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use serde_json::{Value, json};

use super::simulation::Simulation;

/// One request and its response, as sent.
#[derive(Clone, Debug)]
pub struct Exchange {
    pub node: String,
    pub method: String,
    pub path: String,
    pub request: Option<Value>,
    pub status: u16,
    pub answer: Bytes,
}

/// The shared state of a controller's handlers.
#[derive(Clone)]
pub struct Controller {
    pub id: String,
    pub simulation: Simulation,
    pub access: Arc<Access>,
    pub exchanges: Arc<Mutex<Vec<Exchange>>>,
    pub requests: Arc<Mutex<AuthorizationRequests>>,
}

/// The sign-in settings.
pub struct Access {
    pub oidc: bool,
    pub multi_factor: bool,
    /// The lifetime of sessions and tokens.
    pub token_lifetime: Duration,
    /// The certificate (DER) of the administrator.
    pub administrator: Vec<u8>,
    /// The number of sign-in attempts.
    pub sign_ins: std::sync::atomic::AtomicUsize,
}

pub type Fields = BTreeMap<String, String>;

/// The pending authorizations of one controller.
#[derive(Default)]
pub struct AuthorizationRequests {
    pub started: BTreeMap<String, Fields>,
    pub authenticated: BTreeMap<String, (Fields, String)>,
    pub codes: BTreeMap<String, (Fields, String)>,
    pub refreshes: BTreeMap<String, String>,
}

/// A body that breaks off.
pub fn broken() -> Body {
    let failing = futures::stream::iter([
        Ok(Bytes::from_static(b"{\"da")),
        Err(std::io::Error::other("the connection breaks here")),
    ]);
    Body::from_stream(failing)
}

/// An empty successful response.
pub fn empty(status: u16) -> Response {
    answer(status, json!({ "data": {}, "meta": {} }))
}

pub fn answer(status: u16, body: Value) -> Response {
    let status = StatusCode::from_u16(status).unwrap();
    (status, Json(body)).into_response()
}

pub fn problem(status: u16, code: &str, message: &str, cause: Option<&str>) -> Response {
    answer(status, problem_body(code, message, cause))
}

pub fn problem_body(code: &str, message: &str, cause: Option<&str>) -> Value {
    let mut error = json!({ "code": code, "message": message, "requestId": "abc123" });
    if let Some(cause) = cause {
        error["cause"] = json!({ "code": "UNHANDLED", "message": cause });
    }
    json!({ "error": error, "meta": { "apiEnrollmentVersion": "0.0.1", "apiVersion": "0.0.1" } })
}

pub fn unauthorized() -> Response {
    problem(
        401,
        "UNAUTHORIZED",
        "The request could not be completed. The session is not authorized or the credentials are invalid",
        None,
    )
}
