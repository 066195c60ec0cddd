//! The management API: version, the older sign-in and the API addresses of the controllers.

use std::{sync::atomic::Ordering, time::Instant};

use axum::{
    Json, Router,
    extract::{ConnectInfo, Query, State},
    http::HeaderMap,
    response::Response,
    routing::{delete, get, post},
};
use rand::Rng;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    controller::{Controller, answer, empty, problem, unauthorized},
    server::Caller,
};

#[derive(Clone, Copy)]
pub struct UserPassword {
    pub username: &'static str,
    pub password: &'static str,
}

/// An administrator, and a user without permissions.
pub const ADMINISTRATOR: UserPassword = UserPassword {
    username: "quorate",
    password: "correct horse battery",
};
pub const NOBODY: UserPassword = UserPassword {
    username: "reader",
    password: "staple",
};

pub fn routes() -> Router<Controller> {
    Router::new()
        .route("/edge/management/v1/version", get(version))
        .route("/edge/management/v1/authenticate", post(authenticate))
        .route(
            "/edge/management/v1/current-api-session",
            delete(async || empty(200)),
        )
        .route("/edge/management/v1/controllers", get(controllers))
}

async fn version(State(controller): State<Controller>) -> Response {
    let state = controller.simulation.state();
    let mut capabilities = vec!["HA_CONTROLLER"];
    if controller.access.oidc {
        capabilities.push("OIDC_AUTH");
    }
    let body = json!({
        "version": state.node(&controller.id).version, "capabilities": capabilities,
        "apiVersions": { "edge": { "v1": { "path": "/edge/client/v1" } } },
    });
    answer(200, json!({ "data": body, "meta": {} }))
}

#[derive(Deserialize)]
struct Method {
    method: String,
}

/// The user with these credentials, or `None`.
pub fn identity_name(
    controller: &Controller,
    method: &str,
    body: &Value,
    caller: &Caller,
) -> Option<String> {
    if !controller
        .simulation
        .state()
        .node(&controller.id)
        .has_identities
    {
        return None;
    }
    match method {
        "password" => [ADMINISTRATOR, NOBODY]
            .iter()
            .find(|user| body["username"] == user.username && body["password"] == user.password)
            .map(|user| user.username.to_owned()),
        "cert" => {
            let shown = caller.certificate.as_ref()?;
            let is_valid = *shown == controller.access.administrator;
            is_valid.then(|| ADMINISTRATOR.username.to_owned())
        }
        _ => None,
    }
}

/// A random token.
pub fn random_token() -> String {
    let number: u128 = rand::rng().random();
    format!("{number:032x}")
}

async fn authenticate(
    State(controller): State<Controller>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    Query(Method { method }): Query<Method>,
    Json(body): Json<Value>,
) -> Response {
    controller.access.sign_ins.fetch_add(1, Ordering::SeqCst);
    let Some(name) = identity_name(&controller, &method, &body, &caller) else {
        return problem(
            401,
            "INVALID_AUTH",
            "The authentication request failed",
            None,
        );
    };
    let token = random_token();
    let mut state = controller.simulation.state();
    // Valid at this controller only.
    let key = format!("{}/{token}", controller.id);
    let until = Instant::now() + controller.access.token_lifetime;
    state.tokens.insert(key, (name, until));
    let queries = if controller.access.multi_factor {
        json!([{ "typeId": "MFA" }])
    } else {
        json!([])
    };
    let body = json!({
        "token": token, "expirationSeconds": controller.access.token_lifetime.as_secs(), "authQueries": queries,
        "expiresAt": "2026-08-20T10:30:00.000Z", "identity": { "id": "i1" },
    });
    answer(200, json!({ "data": body, "meta": {} }))
}

/// The user of a request, by its session or token.
pub fn caller(controller: &Controller, headers: &HeaderMap) -> Option<String> {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    let state = controller.simulation.state();
    if !state.node(&controller.id).has_identities {
        return None;
    }
    let key = match (text("zt-session"), text("authorization")) {
        (Some(session), _) => format!("{}/{session}", controller.id),
        (None, Some(bearer)) => format!("oidc/{}", bearer.strip_prefix("Bearer ")?),
        (None, None) => return None,
    };
    let (name, until) = state.tokens.get(&key)?;
    (*until > Instant::now()).then(|| name.clone())
}

#[derive(Deserialize)]
struct Page {
    limit: Option<usize>,
    offset: Option<usize>,
}

async fn controllers(
    State(controller): State<Controller>,
    headers: HeaderMap,
    Query(page): Query<Page>,
) -> Response {
    if caller(&controller, &headers).is_none() {
        return unauthorized();
    }
    let state = controller.simulation.state();
    let listed = state.nodes.values().filter(|node| {
        let member = state.config.iter().any(|server| server.id == node.id);
        member || !node.connected_to.is_empty()
    });
    let lines: Vec<Value> = listed
        .map(|node| {
            let addresses = if node.has_api_addresses {
                json!({ "fabric": [{ "url": format!("{}/fabric/v1", node.url), "version": "v1" }],
                        "health-checks": [] })
            } else {
                json!({})
            };
            json!({
                "id": node.id, "name": node.id, "ctrlAddress": node.address, "isOnline": true,
                "lastJoinedAt": "2026-08-20T10:00:00.000Z", "isPreferredLeader": node.preferred,
                "fingerprint": "ab", "certPem": "", "apiAddresses": addresses, "tags": {},
                "createdAt": "2026-08-20T10:00:00.000Z", "updatedAt": "2026-08-20T10:00:00.000Z",
                "_links": {},
            })
        })
        .collect();
    let limit = page.limit.unwrap_or(10);
    let offset = page.offset.unwrap_or(0);
    let total = lines.len();
    let shown: Vec<Value> = lines.into_iter().skip(offset).take(limit).collect();
    answer(
        200,
        json!({ "data": shown, "meta": { "filterableFields": [],
            "pagination": { "limit": limit, "offset": offset, "totalCount": total } } }),
    )
}
