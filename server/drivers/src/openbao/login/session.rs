//! The requests that get and keep a token. They run in a task of their own, one at a time: a login can
//! take longer than a poll, and one that a poll had cancelled would leave a token that nobody has.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use quorate_model::Secret;
use serde::Deserialize;
use serde_json::json;
use url::Url;

use super::{
    method::{Credentials, TokenLogin},
    state::{Lease, LoginState, Need},
};
use crate::{
    ConnectionSettings,
    http::{Client, Reply, RequestError},
    openbao::replies::{TOKEN, api_url, health_of, is_invalid_token, is_unexpected, read_json},
};

/// Includes the time in which the cluster asks Kubernetes or fetches the keys of an issuer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// A standby of OpenBao rejects a new token until it has applied its entries.
const REPLICATION_TIME: Duration = Duration::from_millis(150);

/// The node that receives the requests.
pub(super) struct Target {
    pub url: Url,
    /// The ID of the polled cluster.
    pub cluster_id: Option<String>,
    /// It has just rejected a token as invalid, though possibly an earlier one.
    pub has_rejected: bool,
}

/// The response to a login or a renewal.
#[derive(Deserialize)]
struct AuthResponse {
    auth: Auth,
}

#[derive(Deserialize)]
struct Auth {
    #[serde(default)]
    client_token: String,
    /// In seconds.
    lease_duration: u32,
    #[serde(default)]
    renewable: bool,
}

impl Auth {
    fn lease(&self) -> Lease {
        Lease {
            duration: Duration::from_secs(u64::from(self.lease_duration)),
            is_renewable: self.renewable,
        }
    }
}

pub(in crate::openbao) struct Session {
    pub(super) login: TokenLogin,
    cluster: String,
    client: Client,
    state: Mutex<LoginState>,
    /// The running task holds it.
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Session {
    pub(super) fn new(login: TokenLogin, cluster: String, client: Client) -> Self {
        Self {
            login,
            cluster,
            client,
            state: Mutex::default(),
            turn: Arc::default(),
        }
    }

    /// Never hold the lock across an await.
    pub(super) fn state(&self) -> MutexGuard<'_, LoginState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts what is due. Waits for it, up to `wait`, only if the present token is of no use.
    pub(super) async fn maintain(self: &Arc<Self>, target: Target, wait: Duration) {
        let now = Instant::now();
        let is_usable = !target.has_rejected && self.state().has_valid_token(now);
        if is_usable && self.state().need(now).is_none() {
            return;
        }
        if let Ok(turn) = Arc::clone(&self.turn).try_lock_owned() {
            let session = Arc::clone(self);
            tokio::spawn(async move {
                session.run(&target).await;
                drop(turn);
            });
        }
        if !is_usable {
            // After the timeout, a later poll finds the result.
            let _ = tokio::time::timeout(wait, self.finish()).await;
        }
    }

    /// Waits for the running task.
    pub(super) async fn finish(&self) {
        drop(self.turn.lock().await);
    }

    async fn run(&self, target: &Target) {
        let is_doubted = target.has_rejected && self.state().has_valid_token(Instant::now());
        if is_doubted && self.is_token_rejected(&target.url).await {
            self.state().record_rejected_token(Instant::now());
        }
        let need = self.state().need(Instant::now());
        let is_paused = self.state().is_paused(Instant::now());
        if need == Some(Need::Renewal) && !is_paused {
            if self.verify(target).await.is_some() {
                self.renew(&target.url).await;
            } else {
                self.state().record_unavailable(Instant::now());
            }
        }
        let need = self.state().need(Instant::now());
        if need == Some(Need::Login) {
            self.log_in(target).await;
        }
    }

    async fn is_token_rejected(&self, node: &Url) -> bool {
        let token = self.state().token();
        let call = self.client.get(&api_url(node, "auth/token/lookup-self"));
        let call = call.secret_header(TOKEN, token.as_ref());
        let reply = call.within(READ_TIMEOUT).send().await;
        let reply = reply.and_then(Reply::success);
        reply.is_err_and(|why| is_invalid_token(&why))
    }

    async fn renew(&self, node: &Url) {
        let token = self.state().token();
        let sent = Instant::now();
        let url = api_url(node, "auth/token/renew-self");
        let call = self.client.read_post(&url, &json!({}));
        let call = call.secret_header(TOKEN, token.as_ref());
        let reply = call.within(WRITE_TIMEOUT).send().await;
        match reply.and_then(|reply| read_json::<AuthResponse>(&reply)) {
            Ok(response) => self.state().record_renewal(response.auth.lease(), sent),
            Err(why) => {
                tracing::debug!(cluster = %self.cluster, %why, "cannot renew the token");
                if is_rejection(&why) {
                    self.state().record_refused_renewal();
                } else if is_unavailable(&why) {
                    self.state().record_unavailable(Instant::now());
                } else {
                    self.state().record_renewal_error(Instant::now());
                }
            }
        }
    }

    async fn log_in(&self, target: &Target) {
        let credentials = self.login.read_credentials().await;
        self.state()
            .record_read(credentials.as_ref().err().cloned());
        let Ok(credentials) = credentials else { return };
        let digest = credentials.digest();
        if !self.state().may_log_in(digest, Instant::now()) {
            return;
        }
        let Some(is_active) = self.verify(target).await else {
            self.state().record_unavailable(Instant::now());
            return;
        };
        let sent = Instant::now();
        let why = match self.request_token(&target.url, &credentials).await {
            Ok(auth) => {
                tokio::time::sleep(REPLICATION_TIME).await;
                tracing::info!(cluster = %self.cluster, "logged in at auth/{}", self.login.mount);
                let lease = auth.lease();
                let token = Secret::new(auth.client_token);
                self.state().record_login(token, lease, sent);
                return;
            }
            Err(why) => why,
        };
        let mut state = self.state();
        let now = Instant::now();
        // A standby may only have waited for a leader that is gone.
        if !is_active && is_unavailable(&why) {
            tracing::debug!(cluster = %self.cluster, %why, "no active node takes the login");
            state.record_unavailable(now);
            return;
        }
        tracing::warn!(cluster = %self.cluster, %why, "cannot log in");
        if is_rejection(&why) {
            state.record_rejection(why.to_string(), digest, self.login.has_lockout(), now)
        } else {
            state.record_error(why.to_string(), digest, now)
        }
    }

    /// Whether the node is the active one. `None` unless it is an unsealed node of the polled cluster
    /// right now: since the last poll, another cluster may have taken its address.
    async fn verify(&self, target: &Target) -> Option<bool> {
        let call = self.client.get(&api_url(&target.url, "sys/health"));
        let call = call.for_pulse().expecting_429().within(READ_TIMEOUT);
        let reply = call.send().await.ok()?;
        let health = health_of(&reply).ok()?;
        let is_own = health.initialized && !health.sealed && health.cluster_id == target.cluster_id;
        is_own.then_some(reply.status == 200)
    }

    async fn request_token(
        &self,
        node: &Url,
        credentials: &Credentials,
    ) -> Result<Auth, RequestError> {
        let url = api_url(node, &format!("auth/{}/login", self.login.mount));
        let call = self.client.read_post(&url, &credentials.body());
        let mut reply = call.within(WRITE_TIMEOUT).send().await?;
        if reply.problem().is_some() {
            let redacted = credentials.redact(&String::from_utf8_lossy(&reply.body));
            reply.body = redacted.into();
        }
        let auth = read_json::<AuthResponse>(&reply)?.auth;
        if auth.client_token.is_empty() {
            let why = "it has no token, as if the login required a second factor";
            return Err(RequestError::Shape(why.to_owned()));
        }
        Ok(auth)
    }
}

/// Whether an election, a seal, an audit device or the network explains the error. Each of them has its
/// own issue.
fn is_unavailable(why: &RequestError) -> bool {
    match why {
        RequestError::Status { status, .. } => *status >= 500 && !is_unexpected(why),
        RequestError::Denied { .. } | RequestError::Shape(_) | RequestError::NotJson => false,
        _ => true,
    }
}

const fn is_rejection(why: &RequestError) -> bool {
    matches!(
        why,
        RequestError::Denied { .. }
            | RequestError::Shape(_)
            | RequestError::Status {
                status: 400 | 404 | 405,
                ..
            }
    )
}

pub(in crate::openbao) enum TokenSource {
    File(Option<Secret>),
    Login(Arc<Session>),
}

impl TokenSource {
    pub fn new(connection: &ConnectionSettings, client: &Client) -> Self {
        match connection.token_login.clone() {
            Some(login) => {
                let session = Session::new(login, connection.name.clone(), client.clone());
                Self::Login(Arc::new(session))
            }
            None => Self::File(connection.token.clone()),
        }
    }

    pub fn current(&self) -> Option<Secret> {
        match self {
            Self::File(token) => token.clone(),
            Self::Login(session) => session.state().token(),
        }
    }

    pub const fn session(&self) -> Option<&Arc<Session>> {
        match self {
            Self::File(_) => None,
            Self::Login(session) => Some(session),
        }
    }
}
