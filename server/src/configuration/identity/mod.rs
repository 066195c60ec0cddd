//! `[identity]`: how users sign in. Exactly one mode is active. Keys of another mode are rejected,
//! because someone would rely on them.

mod assertion;
mod grants;
mod headers;
mod oidc;
mod step_up;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use grants::GrantSection;
pub use oidc::{OidcClient, check_address};
use quorate_control::RoleMapping;
use quorate_model::Secret;
use serde::Deserialize;
use step_up::StepUpSection;
use toml::{Table, Value};

use super::{Cluster, DAY_MS, Problems, TimeSpan};
use crate::{
    http::{
        auth::sessions::{ABSOLUTE, IDLE},
        listening::break_glass::BreakGlassSocket,
    },
    identity::{
        AssertionSource, AssertionVerifier, ExpectedClaims, HeaderNames, Identity, KeyLocation,
        KeySource, KeyTimeouts, LOCAL_MODE, SignOnProxy, TrustedHeaders, TrustedProxies,
        own_user_ids, user_ids,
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

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IdentitySection {
    mode: Option<String>,
    session_idle: Option<TimeSpan>,
    session_absolute: Option<TimeSpan>,
    denied_groups: Vec<String>,
    denied_users: Vec<String>,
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

impl Mode {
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
            Self::Oidc { client, rules } => Ok(Identity::Oidc(Box::new(client.oidc(rules)?))),
        }
    }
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
    let text = std::fs::read_to_string(path)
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
pub fn check_mode_keys(table: &Table, problems: &mut Problems) {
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
            let problem = format!("cannot be used with the mode \"{mode}\"");
            problems.add(format_args!("identity.{key}"), problem);
        }
    }
}

impl IdentitySection {
    pub fn mode(&self, clusters: &[Cluster], problems: &mut Problems) -> Mode {
        let by = match self.mode.as_deref() {
            None | Some("local") => return Mode::Local,
            Some("oidc") => return self.oidc(clusters, problems),
            Some("trusted-header") => self.headers(problems),
            Some("jwt-header") => self.assertion(problems),
            Some(other) => {
                let problem = format!(
                    "expected \"local\", \"trusted-header\", \"jwt-header\" or \"oidc\"; \
                     found \"{other}\""
                );
                problems.add("identity.mode", problem);
                return Mode::Local;
            }
        };
        let rules = self.rules(clusters, problems);
        let sign_out = self.sign_out(problems);
        by.map_or(Mode::Local, |by| Mode::Proxied {
            by: Box::new(by),
            rules,
            sign_out,
        })
    }

    pub fn sessions(&self, problems: &mut Problems) -> SessionTimeouts {
        SessionTimeouts {
            idle: problems.duration(
                "identity.session_idle",
                self.session_idle,
                60_000..=DAY_MS,
                IDLE,
            ),
            absolute: problems.duration(
                "identity.session_absolute",
                self.session_absolute,
                300_000..=DAY_MS,
                ABSOLUTE,
            ),
        }
    }

    /// The break-glass socket, available in every mode.
    pub fn break_glass(&self, problems: &mut Problems) -> Option<BreakGlassSocket> {
        let section = self.break_glass.clone()?;
        if !section.socket.is_absolute() || section.socket.parent().is_none() {
            problems.add(
                "identity.break_glass.socket",
                "expected an absolute path like \"/run/quorate/break-glass.sock\"",
            );
        }
        Some(section)
    }

    /// Must be a path: a form must not redirect users to another site.
    fn sign_out(&self, problems: &mut Problems) -> Option<String> {
        let path = self.sign_out_path.as_deref()?;
        let is_path = path.starts_with('/')
            && !path.starts_with("//")
            && !path.contains('\\')
            && path.bytes().all(|byte| byte.is_ascii_graphic());
        if !is_path {
            problems.add(
                "identity.sign_out_path",
                "expected a path on Quorate's host, like \"/oauth2/sign_out\"",
            );
        }
        Some(path.to_owned())
    }
}

/// A value that the mode or preset `by` requires.
fn needed<'a>(
    key: &str,
    value: Option<&'a str>,
    by: &str,
    problems: &mut Problems,
) -> Option<&'a str> {
    let value = value.filter(|text| !text.trim().is_empty());
    if value.is_none() {
        problems.add(
            format_args!("identity.{key}"),
            format!("missing; required by {by}"),
        );
    }
    value
}
