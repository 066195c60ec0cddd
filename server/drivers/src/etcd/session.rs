//! Quorate's session at etcd: when to sign in, the current token, and what the user may do. Does not
//! depend on members.

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use prost::Message;
use quorate_model::{Capability, Note, Secret, Verb};
use rustls::pki_types::{CertificateDer, pem::PemObject};
use url::Url;
use x509_parser::{certificate::X509Certificate, prelude::FromDer};

use super::{
    answers::{Authenticated, User},
    api::{
        AUTHENTICATE, Api, ApiError, AuthenticateRequest, RANGE, RangeRequest, USER_GET,
        UserRequest, call,
    },
};
use crate::{
    ConnectionSettings, Login,
    common::wire_text::{SENTENCE, one_line},
    http::{RequestError, grpc::decode},
};

/// A token lives 300 s unless configured otherwise.
const RENEW_AFTER: Duration = Duration::from_secs(240);
/// How long to wait before checking again whether authentication is on.
const RECHECK_AFTER: Duration = Duration::from_secs(60);
/// How long to wait after a refused sign-in, or one without the role root: each attempt costs etcd time to hash the password.
const RETRY_REFUSED_AFTER: Duration = Duration::from_secs(15);

/// The shortest time between two attempts. Without quorum nobody can sign in, and not every poll
/// should wait for that.
const MIN_INTERVAL: Duration = Duration::from_secs(2);

/// The state of Quorate's authentication at etcd.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum AuthStatus {
    /// Not checked yet.
    Unknown,
    /// Authentication is off, or the user of the client certificate may read everything.
    Open,
    /// A configured token is in use. etcd does not report its permissions.
    Token,
    /// Signed in, by password or client certificate. Changes require the role root.
    SignedIn { root: bool },
    /// etcd requires a name and a password, and none are configured.
    Needed,
    /// etcd refused the name and password, or the token. Contains the reason.
    Refused(String),
}

pub(super) struct Session {
    login: Option<Login>,
    fixed: Option<Secret>,
    /// The common name of the client certificate, which etcd takes as the user of calls without a token.
    certificate_name: Option<String>,
    pub has_certificate: bool,
    state: Mutex<SessionState>,
}

struct SessionState {
    token: Option<Secret>,
    status: AuthStatus,
    /// When `status` was determined.
    at: Option<Instant>,
    /// When the last attempt began, successful or not.
    last_attempt: Option<Instant>,
    /// etcd has accepted the credential before.
    was_accepted: bool,
    /// The addresses that were asked for their status since any member last reported one, and when.
    unanswered: HashMap<Url, Instant>,
}

impl SessionState {
    fn new(token: Option<Secret>) -> Self {
        Self {
            token,
            status: AuthStatus::Unknown,
            at: None,
            last_attempt: None,
            was_accepted: false,
            unanswered: HashMap::new(),
        }
    }
}

impl Session {
    pub fn new(connection: &ConnectionSettings) -> Self {
        let certificate = connection.client_pem.as_ref();
        Self {
            login: connection.login.clone(),
            fixed: connection.token.clone(),
            certificate_name: certificate.and_then(common_name),
            has_certificate: certificate.is_some(),
            state: Mutex::new(SessionState::new(connection.token.clone())),
        }
    }

    /// Drops the token of the last sign-in, to continue with another cluster.
    pub fn forget(&self) {
        *self.state() = SessionState::new(self.fixed.clone());
    }

    pub const fn login(&self) -> Option<&Login> {
        self.login.as_ref()
    }

    pub fn token(&self) -> Option<Secret> {
        self.state().token.clone()
    }

    pub fn status(&self) -> AuthStatus {
        self.state().status.clone()
    }

    pub fn username(&self) -> Option<&str> {
        let by_password = self.login.as_ref().map(|login| login.username.as_str());
        by_password.or(self.certificate_name.as_deref())
    }

    pub const fn has_login(&self) -> bool {
        self.login.is_some()
    }

    /// Records a status call to `url`. Returns whether to sign in there, because no member has answered
    /// since an earlier call. A token contains a Raft index, and members let calls wait until they reach
    /// it: after a restore, that may never happen.
    pub fn start_status_call(&self, url: &Url) -> bool {
        let mut state = self.state();
        if !self.has_login() || state.token.is_none() {
            return false;
        }
        let now = Instant::now();
        let since = state.unanswered.entry(url.clone()).or_insert(now);
        let is_due = now.saturating_duration_since(*since) >= MIN_INTERVAL;
        if is_due {
            *since = now;
        }
        is_due
    }

    /// Records that a member has reported its status.
    pub fn record_status_response(&self) {
        self.state().unanswered.clear();
    }

    /// Whether to sign in or check again now. `wanted`: a member has just refused a request without
    /// a valid token.
    pub fn is_due(&self, wanted: bool) -> bool {
        let state = self.state();
        if state
            .last_attempt
            .is_some_and(|last_attempt| last_attempt.elapsed() < MIN_INTERVAL)
        {
            return false;
        }
        let Some(at) = state.at else { return true };
        let valid_for = match state.status {
            AuthStatus::SignedIn { .. } | AuthStatus::Open if wanted => Duration::ZERO,
            AuthStatus::SignedIn { root: true } => RENEW_AFTER,
            AuthStatus::SignedIn { root: false } | AuthStatus::Refused(_) => RETRY_REFUSED_AFTER,
            AuthStatus::Unknown => Duration::ZERO,
            AuthStatus::Open | AuthStatus::Token | AuthStatus::Needed => RECHECK_AFTER,
        };
        at.elapsed() >= valid_for
    }

    /// Signs in at the first of `urls` where a member responds, and postpones the next attempt.
    pub async fn renew(&self, api: &Api, urls: &[Url], wait: Duration) {
        self.state().last_attempt = Some(Instant::now());
        for url in urls {
            let result = self.sign_in(api, url, wait).await;
            if !result.is_err_and(|why| why.withheld().is_some()) {
                return;
            }
        }
    }

    /// Signs in at `url`, or finds out that no sign-in is needed. If the member does not answer,
    /// the status and the token stay, because the token may still be valid.
    pub async fn sign_in(&self, api: &Api, url: &Url, wait: Duration) -> Result<(), ApiError> {
        let found = match &self.login {
            Some(login) => sign_in_with_password(api, login, url, wait).await,
            None => {
                let token = self.fixed.as_ref();
                let has_name = self.certificate_name.is_some();
                let status = sign_in_without_password(api, token, has_name, url, wait).await;
                status.map(|status| (status, None))
            }
        };
        let (status, token) = found?;
        let mut state = self.state();
        match (&status, token) {
            (_, Some(token)) => state.token = Some(token),
            (AuthStatus::Open | AuthStatus::Refused(_), None) => state.token = self.fixed.clone(),
            _ => {}
        }
        state.was_accepted |= matches!(status, AuthStatus::SignedIn { .. } | AuthStatus::Token);
        state.status = status;
        state.at = Some(Instant::now());
        Ok(())
    }

    pub fn notes(&self) -> Option<Note> {
        let what = match self.status() {
            AuthStatus::Refused(why) if self.state().was_accepted => {
                return Some(Note::CredentialEnded { why });
            }
            AuthStatus::SignedIn { root: false } => {
                format!("the user {} does not have the role root", self.username()?)
            }
            AuthStatus::Needed => "etcd requires a user name and password".to_owned(),
            AuthStatus::Refused(why) => format!("signing in to etcd fails ({why})"),
            _ => return None,
        };
        Some(Note::MissingPermission { what })
    }

    /// The actions that etcd supports and this user may perform.
    pub fn capabilities(&self) -> Vec<Capability> {
        let missing_permission = self.missing_permission();
        Verb::USUAL
            .into_iter()
            .chain([Verb::Defragment, Verb::Compact, Verb::Disarm])
            .map(|verb| {
                let exists = verb != Verb::Demote;
                let note = match (exists, &missing_permission, verb) {
                    (false, _, _) => Some(NO_DEMOTION.to_owned()),
                    (true, Some(missing_permission), _) => Some(missing_permission.clone()),
                    (true, None, Verb::AddLearner) => Some(ONE_LEARNER.to_owned()),
                    (true, None, _) => None,
                };
                Capability {
                    action: verb,
                    supported: exists && missing_permission.is_none(),
                    note,
                    target: true,
                    adds_download: false,
                }
            })
            .collect()
    }

    fn missing_permission(&self) -> Option<String> {
        match self.status() {
            AuthStatus::SignedIn { root: false } => Some(format!(
                "Quorate's user {} does not have the role root.",
                self.username().unwrap_or_default()
            )),
            AuthStatus::Needed => {
                Some("etcd requires a user name and password, but none are configured.".to_owned())
            }
            AuthStatus::Refused(why) => Some(format!("Quorate cannot sign in to etcd: {why}.")),
            AuthStatus::Unknown
            | AuthStatus::Open
            | AuthStatus::Token
            | AuthStatus::SignedIn { .. } => None,
        }
    }

    /// Never hold the lock across an await.
    fn state(&self) -> MutexGuard<'_, SessionState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

const NO_DEMOTION: &str = "etcd cannot turn a voter into a learner. Remove it, empty its data directory, and add it again as a learner.";
const ONE_LEARNER: &str =
    "etcd accepts one learner at a time. You must start its process yourself.";

/// Also returns the new token. The call has no token, because an old one could make it wait.
pub(super) async fn sign_in_with_password(
    api: &Api,
    login: &Login,
    url: &Url,
    wait: Duration,
) -> Result<(AuthStatus, Option<Secret>), ApiError> {
    let request = AuthenticateRequest {
        name: login.username.clone(),
        password: login.password.reveal().to_owned(),
    };
    let request = call(url, AUTHENTICATE, request.encode_to_vec(), None, wait);
    let token = match api.sign_in(request).await {
        Ok(response) => decode::<Authenticated>(&response)?.token,
        Err(ApiError::Failed(error)) if error.contains("authentication is not enabled") => {
            return Ok((AuthStatus::Open, None));
        }
        Err(ApiError::Failed(error)) if error.contains("authentication failed") => {
            let why = "wrong name or password".to_owned();
            return Ok((AuthStatus::Refused(why), None));
        }
        Err(other) => return Err(other),
    };
    if token.is_empty() {
        return Err(RequestError::Shape("it has no token".to_owned()).into());
    }
    let token = Secret::new(token);
    // Every user may read their own roles.
    let request = UserRequest {
        name: login.username.clone(),
    };
    let request = call(url, USER_GET, request.encode_to_vec(), Some(&token), wait);
    let user = api.read(request).await.ok();
    let user = user.and_then(|response| decode::<User>(&response).ok());
    // If the roles are unknown and root is missing, etcd refuses the change itself.
    let root = user.is_none_or(|user| user.roles.iter().any(|role| role == "root"));
    Ok((AuthStatus::SignedIn { root }, Some(token)))
}

/// Reads a key that nobody uses. etcd allows that only if authentication is off, or if the user of the
/// token or of the client certificate may read it. `has_name`: the certificate names a user.
pub(super) async fn sign_in_without_password(
    api: &Api,
    token: Option<&Secret>,
    has_name: bool,
    url: &Url,
    wait: Duration,
) -> Result<AuthStatus, ApiError> {
    let request = RangeRequest {
        key: vec![0],
        is_serializable: true,
        is_count_only: true,
    };
    let request = call(url, RANGE, request.encode_to_vec(), token, wait);
    let may_read = match api.read(request).await {
        Ok(_) => true,
        Err(ApiError::Failed(error)) if error.contains("permission denied") => false,
        Err(ApiError::Failed(error)) if error.asks_for_sign_in() => return Ok(AuthStatus::Needed),
        Err(ApiError::Failed(error)) if error.refuses_token() => {
            return Ok(AuthStatus::Refused("the token is not valid".to_owned()));
        }
        Err(other) => return Err(other),
    };
    Ok(match token {
        Some(_) => AuthStatus::Token,
        None if may_read => AuthStatus::Open,
        // The role root may read every key.
        None if has_name => AuthStatus::SignedIn { root: false },
        None => AuthStatus::Needed,
    })
}

/// The common name of the first certificate in `pem`.
pub(super) fn common_name(pem: &Secret) -> Option<String> {
    let mut chain = CertificateDer::pem_slice_iter(pem.reveal().as_bytes());
    let der = chain.next()?.ok()?;
    let (_, certificate) = X509Certificate::from_der(&der).ok()?;
    let name = certificate.subject().iter_common_name().next()?;
    Some(one_line(name.as_str().ok()?, SENTENCE))
}
