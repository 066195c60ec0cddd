//! An OpenID provider that accepts everyone and can send wrong responses.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
    time::{SystemTime, UNIX_EPOCH},
};

use axum::{
    Json, Router,
    extract::{Form, Query, State},
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::assertions::Signer;

pub const CLIENT: &str = "quorate";
pub const SECRET: &str = "the-client's secret/+";

pub fn now() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_secs()
}

type Fields = HashMap<String, String>;
/// Changes an ID token's claims before they are signed.
pub type Change = Box<dyn FnMut(&mut Value) + Send>;
/// Signs claims in a custom way.
pub type Sign = Box<dyn FnMut(&Signer, &Value) -> String + Send>;

/// Deviations from correct behaviour; see [`Provider::lies`].
#[derive(Default)]
pub struct Lies {
    pub claims: Option<Change>,
    pub sign: Option<Sign>,
    /// Replacements for fields of the discovery document.
    pub discovery: Option<Value>,
    /// The `iss` of the response; `Some(None)` omits it.
    pub answer_issuer: Option<Option<String>>,
    pub userinfo: Option<Value>,
    pub omits_refresh_token: bool,
    /// Whether a renewal has no ID token.
    pub omits_renewed_id_token: bool,
    /// The status and the error code with which every renewal fails.
    pub renewal_error: Option<(u16, &'static str)>,
    /// Like Keycloak for a user without that role.
    pub refuses_offline_access: bool,
}

struct Shared {
    issuer: String,
    signer: Signer,
    /// Issued codes with their authorization requests.
    codes: Mutex<HashMap<String, Fields>>,
    lies: Mutex<Lies>,
    /// Requests to the token endpoint.
    redeemed: Mutex<Vec<Fields>>,
    /// Unused refresh tokens with their authorization requests. Each works once.
    refresh_tokens: Mutex<HashMap<String, Fields>>,
    /// The number of refresh tokens so far.
    issued: AtomicU64,
    sid: Mutex<String>,
}

#[derive(Clone)]
pub struct Provider(Arc<Shared>);

impl Provider {
    pub async fn start() -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let issuer = format!("http://{}", listener.local_addr().unwrap());
        let provider = Self(Arc::new(Shared {
            issuer,
            signer: Signer::new("k1"),
            codes: Mutex::default(),
            lies: Mutex::default(),
            redeemed: Mutex::default(),
            refresh_tokens: Mutex::default(),
            issued: AtomicU64::new(0),
            sid: Mutex::new("s-1".to_owned()),
        }));
        let router = Router::new()
            .route("/.well-known/openid-configuration", get(discovery))
            .route("/keys", get(keys))
            .route("/authorize", get(authorize))
            .route("/token", post(token))
            .route("/userinfo", get(userinfo))
            .with_state(provider.clone());
        tokio::spawn(async move { axum::serve(listener, router).await });
        provider
    }

    pub fn issuer(&self) -> &str {
        &self.0.issuer
    }

    pub fn signer(&self) -> &Signer {
        &self.0.signer
    }

    pub fn lies(&self) -> MutexGuard<'_, Lies> {
        self.0.lies.lock().unwrap()
    }

    pub fn redeemed(&self) -> Vec<Fields> {
        self.0.redeemed.lock().unwrap().clone()
    }

    /// How many renewals were requested.
    pub fn renewals(&self) -> usize {
        let requests = self.redeemed().into_iter();
        requests
            .filter(|request| request["grant_type"] == "refresh_token")
            .count()
    }

    /// Ends the provider's session with this name.
    pub fn revoke(&self, sid: &str) {
        let mut tokens = self.0.refresh_tokens.lock().unwrap();
        tokens.retain(|_, request| request.get("sid").map(String::as_str) != Some(sid));
    }

    /// The next sign-ins start this session at the provider.
    pub fn set_sid(&self, sid: &str) {
        sid.clone_into(&mut self.0.sid.lock().unwrap());
    }

    /// The response of the token endpoint for an authorization request.
    fn tokens(&self, request: &Fields) -> Value {
        let mut response = json!({
            "token_type": "Bearer", "expires_in": 60, "access_token": "the-access-token",
            "id_token": self.id_token(request),
        });
        if !self.lies().omits_refresh_token {
            let number = self.0.issued.fetch_add(1, Ordering::Relaxed);
            let token = format!("the-refresh-token-{number}");
            response["refresh_token"] = token.clone().into();
            let mut tokens = self.0.refresh_tokens.lock().unwrap();
            tokens.insert(token, request.clone());
        }
        response
    }

    fn renew(&self, token: &str) -> Response {
        let failure = self.lies().renewal_error;
        if let Some((status, error)) = failure {
            return error_response(status, error);
        }
        let request = self.0.refresh_tokens.lock().unwrap().remove(token);
        let Some(mut request) = request else {
            return error_response(400, "invalid_grant");
        };
        request.remove("nonce");
        let mut response = self.tokens(&request);
        if self.lies().omits_renewed_id_token {
            response.as_object_mut().unwrap().remove("id_token");
            response["expires_in"] = 2.into();
        }
        Json(response).into_response()
    }

    /// A code that was issued for another user's sign-in.
    pub fn foreign_code(&self, nonce: &str, redirect: &str) -> String {
        let fields = [
            ("nonce", nonce),
            ("redirect_uri", redirect),
            ("code_challenge", "of-another-verifier"),
        ];
        let fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned()));
        self.code(Fields::from(fields))
    }

    fn code(&self, mut request: Fields) -> String {
        request.insert("sid".to_owned(), self.0.sid.lock().unwrap().clone());
        let mut codes = self.0.codes.lock().unwrap();
        let code = format!("code-{}-of-it", codes.len());
        codes.insert(code.clone(), request);
        code
    }

    /// Claims of a logout token.
    pub fn logout(&self, jti: &str) -> Value {
        json!({
            "iss": self.issuer(), "aud": CLIENT, "sub": "4711", "jti": jti,
            "iat": now(), "exp": now() + 120,
            "events": { "http://schemas.openid.net/event/backchannel-logout": {} },
        })
    }

    pub fn logout_token(&self, claims: &Value) -> String {
        let head = json!({ "alg": "ES256", "kid": "k1", "typ": "logout+jwt" });
        self.signer().token_with(&head, claims)
    }

    fn id_token(&self, request: &Fields) -> String {
        let mut claims = json!({
            "iss": self.issuer(), "aud": CLIENT, "sub": "4711", "sid": request["sid"],
            "email": "anna@example.com", "groups": ["ops"],
            "iat": now(), "exp": now() + 600,
        });
        if let Some(nonce) = request.get("nonce") {
            claims["nonce"] = nonce.clone().into();
        }
        let mut lies = self.lies();
        if let Some(change) = &mut lies.claims {
            change(&mut claims);
        }
        match &mut lies.sign {
            Some(sign) => sign(self.signer(), &claims),
            None => self.signer().token(&claims),
        }
    }
}

async fn discovery(State(provider): State<Provider>) -> Json<Value> {
    let issuer = provider.issuer();
    let mut document = json!({
        "issuer": issuer,
        "authorization_endpoint": format!("{issuer}/authorize"),
        "token_endpoint": format!("{issuer}/token"),
        "jwks_uri": format!("{issuer}/keys"),
        "userinfo_endpoint": format!("{issuer}/userinfo"),
        "end_session_endpoint": format!("{issuer}/leave?theme=\"dark\""),
        "authorization_response_iss_parameter_supported": true,
        "token_endpoint_auth_methods_supported": ["client_secret_basic", "private_key_jwt"],
    });
    if let Some(other) = &provider.lies().discovery {
        for (key, value) in other.as_object().unwrap() {
            document[key] = value.clone();
        }
    }
    Json(document)
}

async fn keys(State(provider): State<Provider>) -> Json<Value> {
    Json(json!({ "keys": [provider.signer().jwk()] }))
}

async fn authorize(State(provider): State<Provider>, Query(request): Query<Fields>) -> Response {
    let state = request["state"].clone();
    let redirect = request["redirect_uri"].clone();
    let code = provider.code(request);
    let issuer = match &provider.lies().answer_issuer {
        None => Some(provider.issuer().to_owned()),
        Some(other) => other.clone(),
    };
    let mut location = url::Url::parse(&redirect).unwrap();
    location
        .query_pairs_mut()
        .append_pair("code", &code)
        .append_pair("state", &state);
    if let Some(issuer) = issuer {
        location.query_pairs_mut().append_pair("iss", &issuer);
    }
    let location = [(header::LOCATION, location.to_string())];
    (StatusCode::SEE_OTHER, location).into_response()
}

fn error_response(status: u16, error: &str) -> Response {
    let body = json!({ "error": error, "error_description": "a detail that nobody repeats" });
    (StatusCode::from_u16(status).unwrap(), Json(body)).into_response()
}

async fn token(
    State(provider): State<Provider>,
    headers: HeaderMap,
    Form(request): Form<Fields>,
) -> Response {
    provider.0.redeemed.lock().unwrap().push(request.clone());
    let refused = |error: &str| error_response(400, error);
    let encoded: String = url::form_urlencoded::byte_serialize(SECRET.as_bytes()).collect();
    let basic = format!("Basic {}", STANDARD.encode(format!("{CLIENT}:{encoded}")));
    let header = headers.get("authorization");
    let is_authorized = header.is_some_and(|header| header.as_bytes() == basic.as_bytes());
    if !is_authorized && request.get("client_secret").map(String::as_str) != Some(SECRET) {
        return refused("invalid_client");
    }
    if request["grant_type"] == "refresh_token" {
        return provider.renew(&request["refresh_token"]);
    }
    // A code is valid for one request, successful or not.
    let code = provider.0.codes.lock().unwrap().remove(&request["code"]);
    let Some(code) = code else {
        return refused("invalid_grant");
    };
    let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(request["code_verifier"].as_bytes()));
    if code["code_challenge"] != challenge || code["redirect_uri"] != request["redirect_uri"] {
        return refused("invalid_grant");
    }
    if provider.lies().refuses_offline_access && code["scope"].contains("offline_access") {
        return refused("not_allowed");
    }
    Json(provider.tokens(&code)).into_response()
}

async fn userinfo(State(provider): State<Provider>, headers: HeaderMap) -> Response {
    let is_authorized = headers
        .get("authorization")
        .is_some_and(|header| header == "Bearer the-access-token");
    match &provider.lies().userinfo {
        Some(claims) if is_authorized => Json(claims.clone()).into_response(),
        _ => StatusCode::UNAUTHORIZED.into_response(),
    }
}
