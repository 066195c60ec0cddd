//! `[identity]`: how users sign in. Exactly one mode is active. Keys of another mode are rejected,
//! because someone would rely on them.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use axum::http::HeaderName;
use quorate_clock::TimeSpan;
use quorate_control::{
    GroupOrUser, LONGEST_GROUPS_LIFE, RoleMapping,
    step_up::{LINK_WAIT_LONGEST, Method, StepUpRules},
};
use quorate_model::{AccessRole, DAY_MS, Grant, Secret, Verb};
use serde::Deserialize;
use toml::{Table, Value};
use url::Url;

use super::{ConfiguredCluster, KeyErrors, Listen};
use crate::{
    configuration::{selector, selector::WithoutKeys},
    http::{
        auth::sessions::{ABSOLUTE, IDLE},
        listening::{break_glass::BreakGlassSocket, tls::TlsFiles},
    },
    identity::{
        AssertionSource, AssertionVerifier, ClientRegistration, ExpectedClaims, HeaderNames,
        Identity, KeyLocation, KeySource, KeyTimeouts, LOCAL_MODE, Oidc, Preset, SignOnProxy,
        TrustedHeaders, TrustedProxies, own_user_ids, protected, user_ids,
    },
};

/// The keys of each mode, in addition to those of all modes.
const MODE_KEYS: [(&str, &[&str]); 3] = [
    (
        "trusted-header",
        &[
            "user_header",
            "name_header",
            "email_header",
            "groups_header",
            "groups_separator",
            "trusted_proxies",
            "proxy_secret_header",
            "proxy_secret_file",
            "proxy_certificate_names",
            "proxy_users",
            "sign_out_path",
        ],
    ),
    (
        "jwt-header",
        &[
            "preset",
            "header",
            "issuer",
            "audience",
            "signer",
            "jwks_url",
            "jwks_file",
            "groups_claim",
            "leeway",
            "sign_out_path",
        ],
    ),
    (
        "oidc",
        &[
            "client_id",
            "client_secret_file",
            "public_client",
            "scopes",
            "provider_name",
            "issuer",
            "groups_claim",
            "leeway",
        ],
    ),
];
const SECRET_SHORTEST: usize = 16;
/// In milliseconds. Well above the precision with which visits are saved.
const GROUPS_LIFE_SHORTEST: u64 = 60 * 60_000;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IdentitySection {
    mode: Option<String>,
    session_idle: Option<TimeSpan>,
    session_absolute: Option<TimeSpan>,
    denied_groups: Vec<String>,
    denied_users: Vec<String>,
    groups_expire_after: Option<TimeSpan>,
    break_glass: Option<BreakGlassSocket>,
    grants: Vec<GrantSection>,
    step_up: Option<StepUpSection>,

    user_header: Option<String>,
    name_header: Option<String>,
    email_header: Option<String>,
    groups_header: Option<String>,
    groups_separator: Option<String>,
    trusted_proxies: Vec<String>,
    proxy_secret_header: Option<String>,
    proxy_secret_file: Option<PathBuf>,
    proxy_certificate_names: Vec<String>,
    proxy_users: Vec<String>,
    sign_out_path: Option<String>,

    preset: Option<String>,
    header: Option<String>,
    issuer: Option<String>,
    audience: Option<String>,
    signer: Option<String>,
    jwks_url: Option<String>,
    jwks_file: Option<PathBuf>,
    groups_claim: Option<String>,
    leeway: Option<TimeSpan>,

    client_id: Option<String>,
    client_secret_file: Option<PathBuf>,
    public_client: bool,
    scopes: Vec<String>,
    provider_name: Option<String>,
}

/// Idle and absolute timeout of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionTimeouts {
    pub idle: Duration,
    pub absolute: Duration,
}

/// The configured mode. Its secrets and keys are not read yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    #[default]
    Local,
    Proxied {
        by: Box<ProxyMode>,
        rules: RoleMapping,
        sign_out: Option<String>,
    },
    Oidc {
        client: Box<OidcClient>,
        rules: RoleMapping,
    },
}

impl Mode {
    /// The value of `identity.mode`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Local => LOCAL_MODE,
            Self::Proxied { by, .. } => match **by {
                ProxyMode::Headers { .. } => "trusted-header",
                ProxyMode::Assertion { .. } => "jwt-header",
            },
            Self::Oidc { .. } => "oidc",
        }
    }

    /// Reads the secrets and keys of the mode.
    ///
    /// # Errors
    /// Names the file that cannot be used.
    pub fn identity(&self) -> Result<Identity, String> {
        match self {
            Self::Local => Ok(Identity::Local),
            Self::Proxied {
                by,
                rules,
                sign_out,
            } => Ok(Identity::Proxied(Box::new(SignOnProxy {
                assertion_source: by.assertion_source()?,
                rules: rules.clone(),
                sign_out: sign_out.clone(),
            }))),
            Self::Oidc { client, rules } => Ok(Identity::Oidc(Arc::new(client.oidc(rules)?))),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProxyMode {
    Headers {
        names: HeaderNames,
        /// `None`: any address, because a client certificate is required.
        peers: Option<TrustedProxies>,
        certificate_names: Vec<String>,
        users: Vec<String>,
        secret: Option<(String, PathBuf)>,
    },
    Assertion {
        expected: ExpectedClaims,
        keys: KeyLocation,
    },
}

impl ProxyMode {
    fn assertion_source(&self) -> Result<AssertionSource, String> {
        match self {
            Self::Headers {
                names,
                peers,
                certificate_names,
                users,
                secret,
            } => Ok(AssertionSource::Headers(TrustedHeaders {
                names: names.clone(),
                peers: peers.clone(),
                certificate_names: certificate_names.clone(),
                users: match &users[..] {
                    [] => own_user_ids(),
                    named => {
                        user_ids(named).map_err(|error| format!("identity.proxy_users: {error}"))?
                    }
                },
                secret: match secret {
                    Some((header, path)) => {
                        let secret = read_secret("proxy_secret_file", path, SECRET_SHORTEST)?;
                        Some((header.clone(), secret))
                    }
                    None => None,
                },
            })),
            Self::Assertion { expected, keys } => {
                Ok(AssertionSource::Assertion(AssertionVerifier {
                    expected: expected.clone(),
                    keys: KeySource::new(keys.clone(), KeyTimeouts::default())
                        .map_err(|error| format!("identity: {error}"))?,
                }))
            }
        }
    }
}

fn read_secret(key: &str, path: &Path, min_length: usize) -> Result<Secret, String> {
    let shown = path.display();
    let text = quorate_limits::read_text(path)
        .map_err(|error| format!("identity.{key}: cannot read {shown}: {error}"))?;
    match text.trim() {
        "" => Err(format!("identity.{key}: {shown} is empty")),
        secret if secret.len() < min_length => Err(format!(
            "identity.{key}: {shown} must contain at least {min_length} characters"
        )),
        secret => Ok(Secret::new(secret)),
    }
}

/// Rejects keys that belong to another mode.
pub fn check_mode_keys(table: &Table, errors: &mut KeyErrors) {
    let Some(identity) = table.get("identity").and_then(Value::as_table) else {
        return;
    };
    let mode = identity.get("mode").and_then(Value::as_str);
    let Some((mode, own)) = MODE_KEYS.iter().find(|(name, _)| Some(*name) == mode) else {
        return;
    };
    let is_of_a_mode = |key: &str| MODE_KEYS.iter().any(|(_, keys)| keys.contains(&key));
    for key in identity.keys().map(String::as_str) {
        if is_of_a_mode(key) && !own.contains(&key) {
            let message = format!("cannot be used with the mode \"{mode}\"");
            errors.add(format_args!("identity.{key}"), message);
        }
    }
}

impl IdentitySection {
    pub fn mode(&self, clusters: &[ConfiguredCluster], errors: &mut KeyErrors) -> Mode {
        let by = match self.mode.as_deref() {
            None | Some("local") => return Mode::Local,
            Some("oidc") => return self.oidc(clusters, errors),
            Some("trusted-header") => self.headers(errors),
            Some("jwt-header") => self.assertion(errors),
            Some(other) => {
                let message = format!(
                    "expected \"local\", \"trusted-header\", \"jwt-header\" or \"oidc\"; \
                     found \"{other}\""
                );
                errors.add("identity.mode", message);
                return Mode::Local;
            }
        };
        let rules = self.rules(clusters, errors);
        let sign_out = self.sign_out(errors);
        by.map_or(Mode::Local, |by| Mode::Proxied {
            by: Box::new(by),
            rules,
            sign_out,
        })
    }

    pub fn sessions(&self, errors: &mut KeyErrors) -> SessionTimeouts {
        SessionTimeouts {
            idle: errors.duration(
                "identity.session_idle",
                self.session_idle,
                60_000..=DAY_MS,
                IDLE,
            ),
            absolute: errors.duration(
                "identity.session_absolute",
                self.session_absolute,
                300_000..=DAY_MS,
                ABSOLUTE,
            ),
        }
    }

    /// The break-glass socket, available in every mode.
    pub fn break_glass(&self, errors: &mut KeyErrors) -> Option<BreakGlassSocket> {
        let section = self.break_glass.clone()?;
        if !section.socket.is_absolute() || section.socket.parent().is_none() {
            errors.add(
                "identity.break_glass.socket",
                "expected an absolute path like \"/run/quorate/break-glass.sock\"",
            );
        }
        Some(section)
    }

    /// Must be a path: a form must not redirect users to another site.
    fn sign_out(&self, errors: &mut KeyErrors) -> Option<String> {
        let path = self.sign_out_path.as_deref()?;
        let is_path = path.starts_with('/')
            && !path.starts_with("//")
            && !path.contains('\\')
            && path.bytes().all(|byte| byte.is_ascii_graphic());
        if !is_path {
            errors.add(
                "identity.sign_out_path",
                "expected a path on Quorate's host, like \"/oauth2/sign_out\"",
            );
        }
        Some(path.to_owned())
    }

    fn assertion(&self, errors: &mut KeyErrors) -> Option<ProxyMode> {
        let preset = needed("preset", self.preset.as_deref(), MODE, errors)?;
        let Some(preset) = Preset::parse(preset) else {
            let known = Preset::ALL.map(Preset::as_str).join(", ");
            errors.add("identity.preset", format!("expected one of {known}"));
            return None;
        };
        let facts = preset.facts();
        let header = self.assertion_header(preset, errors);
        let issuer = match facts.issuer {
            Some(usual) => Some(self.issuer.as_deref().unwrap_or(usual)),
            None => needed("issuer", self.issuer.as_deref(), MODE, errors),
        };
        let audience = needed("audience", self.audience.as_deref(), MODE, errors);
        if preset == Preset::AwsAlb {
            let by = "the preset \"aws-alb\"";
            needed("signer", self.signer.as_deref(), by, errors);
        } else if self.signer.is_some() {
            errors.add("identity.signer", "is only for the preset \"aws-alb\"");
        }
        let groups_claim = self.groups_claim.as_deref().unwrap_or(facts.groups_claim);
        let leeway = self.leeway(errors);
        let keys = self.keys(preset, errors);
        Some(ProxyMode::Assertion {
            expected: ExpectedClaims {
                preset,
                header: header?,
                issuer: issuer?.to_owned(),
                audience: audience?.to_owned(),
                signer: self.signer.clone(),
                groups_claim: groups_claim.to_owned(),
                leeway,
            },
            keys: keys?,
        })
    }

    /// Only the preset "generic" has a configurable header.
    fn assertion_header(&self, preset: Preset, errors: &mut KeyErrors) -> Option<String> {
        match preset.facts().header {
            None => {
                let by = "the preset \"generic\"";
                needed("header", self.header.as_deref(), by, errors);
                header("header", &self.header, errors)
            }
            fixed => {
                if self.header.is_some() {
                    errors.add(
                        "identity.header",
                        "is set by the preset; only \"generic\" allows it",
                    );
                }
                fixed.map(str::to_owned)
            }
        }
    }

    /// How far clocks may differ, in seconds.
    fn leeway(&self, errors: &mut KeyErrors) -> u64 {
        let leeway = errors.duration("identity.leeway", self.leeway, 0..=MAX_LEEWAY_MS, LEEWAY);
        leeway.as_secs()
    }

    fn keys(&self, preset: Preset, errors: &mut KeyErrors) -> Option<KeyLocation> {
        let configured = self.jwks_url.as_deref();
        let message = match (&self.jwks_file, configured.or(preset.facts().jwks_url)) {
            (Some(_), _) if configured.is_some() => "set either jwks_url or jwks_file, not both",
            (Some(file), _) => return Some(KeyLocation::File(file.clone())),
            (None, None) => "missing; the mode \"jwt-header\" needs jwks_url or jwks_file",
            (None, Some(url)) => match Url::parse(url).ok().filter(protected) {
                Some(url) if preset == Preset::AwsAlb => return Some(KeyLocation::UrlByKey(url)),
                Some(url) => return Some(KeyLocation::Url(url)),
                None => "expected an https URL (or http on this machine) without a password",
            },
        };
        errors.add("identity.jwks_url", message);
        None
    }

    fn headers(&self, errors: &mut KeyErrors) -> Option<ProxyMode> {
        let by = "the mode \"trusted-header\"";
        needed("user_header", self.user_header.as_deref(), by, errors);
        let separator = self.groups_separator.as_deref().unwrap_or(",");
        if separator.is_empty() {
            errors.add("identity.groups_separator", "is empty");
        }
        let names = HeaderNames {
            user: header("user_header", &self.user_header, errors).unwrap_or_default(),
            name: header("name_header", &self.name_header, errors),
            email: header("email_header", &self.email_header, errors),
            groups: header("groups_header", &self.groups_header, errors),
            groups_separator: separator.to_owned(),
        };
        let secret_header = header("proxy_secret_header", &self.proxy_secret_header, errors);
        check_names(&names, secret_header.as_deref(), errors);
        if secret_header.is_some() != self.proxy_secret_file.is_some() {
            let message = "must be set together with proxy_secret_file";
            errors.add("identity.proxy_secret_header", message);
        }
        self.check_certificate_names(errors);
        // The certificate identifies the proxy, so any address is accepted.
        let is_any = self.trusted_proxies.is_empty() && !self.proxy_certificate_names.is_empty();
        let peers = if is_any {
            None
        } else {
            match TrustedProxies::parse(&self.trusted_proxies) {
                Ok(peers) => Some(peers),
                Err(message) => {
                    errors.add("identity.trusted_proxies", message);
                    return None;
                }
            }
        };
        Some(ProxyMode::Headers {
            names,
            peers,
            certificate_names: self.proxy_certificate_names.clone(),
            users: self.proxy_users.clone(),
            secret: secret_header.zip(self.proxy_secret_file.clone()),
        })
    }

    fn check_certificate_names(&self, errors: &mut KeyErrors) {
        let is_character = |byte: u8| byte.is_ascii_graphic() && byte != b'*';
        let is_whole = |name: &String| !name.is_empty() && name.bytes().all(is_character);
        if !self.proxy_certificate_names.iter().all(is_whole) {
            errors.add(
                "identity.proxy_certificate_names",
                "expected full names like \"proxy.example\", without *",
            );
        }
    }

    fn rules(&self, clusters: &[ConfiguredCluster], errors: &mut KeyErrors) -> RoleMapping {
        let grants = self.grants.iter().enumerate();
        let given = grants.filter_map(|(index, grant)| {
            grant
                .clone()
                .grant(&format!("identity.grants[{index}]"), clusters, errors)
        });
        let given = given.collect();
        let groups = self.denied_groups.iter().cloned().map(GroupOrUser::Group);
        let users = self.denied_users.iter().cloned().map(GroupOrUser::User);
        RoleMapping {
            given,
            denied: groups.chain(users).collect(),
            groups_expire_after: errors.duration(
                "identity.groups_expire_after",
                self.groups_expire_after,
                GROUPS_LIFE_SHORTEST..=LONGEST_GROUPS_LIFE.as_secs() * 1_000,
                RoleMapping::default().groups_expire_after,
            ),
        }
    }

    fn oidc(&self, clusters: &[ConfiguredCluster], errors: &mut KeyErrors) -> Mode {
        let client = self.client(errors);
        let rules = self.rules(clusters, errors);
        if rules.given.is_empty() {
            errors.add(
                "identity.grants",
                "missing; without grants, no user has access",
            );
        }
        client.map_or(Mode::Local, |client| Mode::Oidc {
            client: Box::new(client),
            rules,
        })
    }

    fn client(&self, errors: &mut KeyErrors) -> Option<OidcClient> {
        let issuer = self.provider(errors);
        let by = "the mode \"oidc\"";
        let client_id = needed("client_id", self.client_id.as_deref(), by, errors);
        match (&self.client_secret_file, self.public_client) {
            (None, false) => errors.add(
                "identity.client_secret_file",
                "missing; for a client without a secret, set public_client = true (the provider must require PKCE)",
            ),
            (Some(_), true) => errors.add(
                "identity.public_client",
                "a public client must not have client_secret_file",
            ),
            _ => {}
        }
        let leeway = self.leeway(errors);
        let scopes = self.scopes(errors);
        let (url, issuer) = issuer?;
        let host = url.host_str().unwrap_or(&issuer).to_owned();
        let name = self.provider_name.as_deref().map(str::trim);
        let groups_claim = self.groups_claim.as_deref().unwrap_or(GROUPS_CLAIM);
        Some(OidcClient {
            client_id: client_id?.to_owned(),
            secret_file: self.client_secret_file.clone(),
            scopes,
            groups_claim: groups_claim.to_owned(),
            leeway,
            name: name
                .filter(|name| !name.is_empty())
                .map_or(host, str::to_owned),
            issuer,
        })
    }

    /// The issuer as a URL and as its exact text, because the provider must use exactly this one.
    fn provider(&self, errors: &mut KeyErrors) -> Option<(Url, String)> {
        let by = "the mode \"oidc\"";
        let text = needed("issuer", self.issuer.as_deref(), by, errors)?;
        let url = Url::parse(text)
            .ok()
            .filter(|url| protected(url) && url.query().is_none() && url.fragment().is_none());
        if url.is_none() {
            errors.add(
                "identity.issuer",
                "expected the provider's https URL (or http on this machine), without a password, query or fragment",
            );
        }
        Some((url?, text.to_owned()))
    }

    fn scopes(&self, errors: &mut KeyErrors) -> Vec<String> {
        let mut scopes = if self.scopes.is_empty() {
            SCOPES.map(str::to_owned).to_vec()
        } else {
            self.scopes.clone()
        };
        let is_name =
            |scope: &String| !scope.is_empty() && scope.bytes().all(|byte| byte.is_ascii_graphic());
        if !scopes.iter().all(is_name) {
            let message = "expected names without spaces, like \"groups\"";
            errors.add("identity.scopes", message);
        }
        if !scopes.iter().any(|scope| scope == "openid") {
            scopes.insert(0, "openid".to_owned());
        }
        scopes
    }

    /// Without the table, no action needs a proof.
    pub fn step_up(&self, errors: &mut KeyErrors) -> StepUpRules {
        let default = StepUpRules::default();
        let Some(section) = &self.step_up else {
            return default;
        };
        let is_proxied = matches!(self.mode.as_deref(), Some("trusted-header" | "jwt-header"));
        if !section.acr_values.is_empty() && is_proxied {
            let message = "is only for the mode \"oidc\"";
            errors.add("identity.step_up.acr_values", message);
        }
        StepUpRules {
            verbs: section.verbs(errors),
            approvals: section.actions.iter().any(|action| action == APPROVE),
            downloads: section.actions.iter().any(|action| action == DOWNLOAD),
            methods: section.methods(errors),
            tokens: section.tokens,
            acr_values: section.acr_values.clone(),
            link_wait: errors.duration(
                "identity.step_up.link_wait",
                section.link_wait,
                LINK_WAIT_SHORTEST..=LINK_WAIT_LONGEST,
                default.link_wait,
            ),
            site: None,
        }
    }
}

/// A value that the mode or preset `by` requires.
fn needed<'a>(
    key: &str,
    value: Option<&'a str>,
    by: &str,
    errors: &mut KeyErrors,
) -> Option<&'a str> {
    let value = value.filter(|text| !text.trim().is_empty());
    if value.is_none() {
        errors.add(
            format_args!("identity.{key}"),
            format!("missing; required by {by}"),
        );
    }
    value
}

/// Checks that the listener provides what the identity mode relies on.
pub fn check_listener(
    identity: &Mode,
    listen: &Listen,
    certificates: Option<&TlsFiles>,
    errors: &mut KeyErrors,
) {
    let by_socket = matches!(listen, Listen::Unix(_));
    if by_socket && certificates.is_some() {
        errors.add("server.tls", "cannot be used with a Unix socket; remove it");
    }
    let Mode::Proxied { by, .. } = identity else {
        return;
    };
    let ProxyMode::Headers {
        certificate_names,
        users,
        ..
    } = &**by
    else {
        return;
    };
    let asked_for = certificates.is_some_and(|tls| tls.client_ca_file.is_some());
    if !certificate_names.is_empty() && !asked_for {
        errors.add(
            "identity.proxy_certificate_names",
            "requires server.tls with client_ca_file",
        );
    }
    if !users.is_empty() && !by_socket {
        errors.add(
            "identity.proxy_users",
            "requires server.listen = \"unix:…\", because only Unix sockets report the user",
        );
    }
}

const MODE: &str = "the mode \"jwt-header\"";
const LEEWAY: Duration = Duration::from_secs(30);
const MAX_LEEWAY_MS: u64 = 120_000;

/// The configured header name in lower case.
fn header(key: &str, name: &Option<String>, errors: &mut KeyErrors) -> Option<String> {
    match name.as_ref()?.parse::<HeaderName>() {
        Ok(name) => Some(name.as_str().to_owned()),
        Err(_) => {
            let message = "expected the name of a header, like \"Remote-User\"";
            errors.add(format_args!("identity.{key}"), message);
            None
        }
    }
}

/// Rejects two headers whose names a gateway may treat as the same.
fn check_names(names: &HeaderNames, secret: Option<&str>, errors: &mut KeyErrors) {
    let optional = [&names.name, &names.email, &names.groups];
    let mut folded: Vec<String> = optional
        .into_iter()
        .flatten()
        .map(String::as_str)
        .chain([names.user.as_str()])
        .chain(secret)
        .map(|name| name.replace('_', "-"))
        .collect();
    folded.sort();
    let count = folded.len();
    folded.dedup();
    if folded.len() != count {
        let message = "two headers have the same name";
        errors.add("identity.user_header", message);
    }
    if folded
        .iter()
        .any(|name| name == "authorization" || name == "cookie")
    {
        let message = "must not be Authorization or Cookie";
        errors.add("identity.user_header", message);
    }
}

/// `[[identity.grants]]`: the role mapping of external users.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct GrantSection {
    group: String,
    user: String,
    role: String,
    clusters: Option<Vec<String>>,
    tags: Vec<String>,
}

impl GrantSection {
    fn grant(
        self,
        path: &str,
        clusters: &[ConfiguredCluster],
        errors: &mut KeyErrors,
    ) -> Option<(GroupOrUser, Grant)> {
        let subject = match (self.group.as_str(), self.user.as_str()) {
            (group, "") if !group.is_empty() => Some(GroupOrUser::Group(self.group)),
            ("", user) if !user.is_empty() => Some(GroupOrUser::User(self.user)),
            _ => {
                let message = "set either a group or a user, not both";
                errors.add(format_args!("{path}.group"), message);
                None
            }
        };
        let role = AccessRole::parse(&self.role);
        if role.is_none() {
            let known = AccessRole::ALL.map(AccessRole::as_str).join(", ");
            errors.add(
                format_args!("{path}.role"),
                format!("expected one of {known}"),
            );
        }
        let selector = selector::read(
            path,
            self.clusters,
            self.tags,
            WithoutKeys::Rejected,
            clusters,
            errors,
        );
        let grant = Grant {
            role: role?,
            selector,
        };
        Some((subject?, grant))
    }
}

const SCOPES: [&str; 3] = ["openid", "profile", "email"];
const GROUPS_CLAIM: &str = "groups";

/// The configured client; its secret is not read yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OidcClient {
    pub issuer: String,
    pub client_id: String,
    /// `None` for a public client.
    pub secret_file: Option<PathBuf>,
    pub scopes: Vec<String>,
    pub groups_claim: String,
    /// How far clocks may differ, in seconds.
    pub leeway: u64,
    pub name: String,
}

impl OidcClient {
    fn oidc(&self, rules: &RoleMapping) -> Result<Oidc, String> {
        let secret = self.secret_file.as_deref();
        let secret = secret.map(|path| read_secret("client_secret_file", path, 1));
        Oidc::new(ClientRegistration {
            issuer: self.issuer.clone(),
            client_id: self.client_id.clone(),
            secret: secret.transpose()?,
            scopes: self.scopes.clone(),
            groups_claim: self.groups_claim.clone(),
            leeway: self.leeway,
            name: self.name.clone(),
            rules: rules.clone(),
        })
        .map_err(|error| format!("identity: {error}"))
    }
}

/// The provider redirects users to this address with the code that signs them in.
pub fn check_address(external: Option<&Url>, listen: Option<&Listen>, errors: &mut KeyErrors) {
    let is_loopback = matches!(listen, Some(Listen::Tcp(address)) if address.ip().is_loopback());
    let message = match external {
        Some(url) if protected(url) => return,
        None if is_loopback => return,
        Some(_) => "the mode \"oidc\" requires an https URL (or http on this machine)",
        None => "missing; the mode \"oidc\" requires the URL that browsers use",
    };
    errors.add("server.external_url", message);
}

/// An action in addition to the verbs: approving another person's change.
const APPROVE: &str = "approve";
/// Another one: downloading a snapshot.
const DOWNLOAD: &str = "download";
/// At least an hour: less would leave no time to notice anything.
const LINK_WAIT_SHORTEST: u64 = 60 * 60_000;

/// `[identity.step_up]`: which actions need a step-up proof, and by which methods.
#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct StepUpSection {
    actions: Vec<String>,
    methods: Vec<String>,
    tokens: bool,
    acr_values: Vec<String>,
    link_wait: Option<TimeSpan>,
}

impl Default for StepUpSection {
    fn default() -> Self {
        Self {
            actions: ["demote", "remove", "recover", APPROVE]
                .map(str::to_owned)
                .to_vec(),
            methods: Method::ALL
                .map(|method| method.as_str().to_owned())
                .to_vec(),
            tokens: false,
            acr_values: Vec::new(),
            link_wait: None,
        }
    }
}

impl StepUpSection {
    fn verbs(&self, errors: &mut KeyErrors) -> Vec<Verb> {
        let mut verbs = Vec::new();
        for action in self
            .actions
            .iter()
            .filter(|action| *action != APPROVE && *action != DOWNLOAD)
        {
            match Verb::ALL.into_iter().find(|verb| verb.as_str() == action) {
                Some(verb) => verbs.push(verb),
                None => {
                    let known = Verb::ALL.map(Verb::as_str).join(", ");
                    let message =
                        format!("expected {known}, {DOWNLOAD} or {APPROVE}; found \"{action}\"");
                    errors.add("identity.step_up.actions", message);
                }
            }
        }
        verbs
    }

    fn methods(&self, errors: &mut KeyErrors) -> Vec<Method> {
        let key = "identity.step_up.methods";
        if self.methods.is_empty() {
            errors.add(key, "is empty; give at least one method");
        }
        let mut methods = Vec::new();
        for name in &self.methods {
            match Method::ALL
                .into_iter()
                .find(|method| method.as_str() == name)
            {
                Some(method) => methods.push(method),
                None => errors.add(
                    key,
                    format!("expected passkey, password or sign-in; found \"{name}\""),
                ),
            }
        }
        methods
    }
}
