//! The auth methods: what each one sends, and what to do if the cluster rejects it.

use std::path::{Path, PathBuf};

use quorate_model::Secret;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// How Quorate gets its token from OpenBao or Vault: `[clusters.login]`.
///
/// It names files instead of their content. Each login reads them, so a rotated file does not end a
/// token that is still valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenLogin {
    /// The path of the auth method below `auth/`.
    pub mount: String,
    pub method: TokenLoginMethod,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenLoginMethod {
    AppRole {
        role_id_file: PathBuf,
        secret_id_file: PathBuf,
    },
    Kubernetes {
        role: String,
        jwt_file: PathBuf,
    },
    Jwt {
        role: String,
        jwt_file: PathBuf,
    },
    /// With the client certificate of the connection. Without a role, the cluster tries all.
    Cert {
        role: Option<String>,
    },
}

/// The fields of a login request.
pub(super) struct Credentials {
    role: Option<(&'static str, String)>,
    secrets: Vec<(&'static str, Secret)>,
}

impl Credentials {
    pub fn body(&self) -> Value {
        let role = self.role.iter().map(|(key, role)| (*key, role.as_str()));
        let secrets = self
            .secrets
            .iter()
            .map(|(key, secret)| (*key, secret.reveal()));
        role.chain(secrets).collect()
    }

    /// Shows whether a file has changed.
    pub fn digest(&self) -> [u8; 32] {
        Sha256::digest(self.body().to_string()).into()
    }

    /// Some versions quote a rejected value in their error.
    pub fn redact(&self, text: &str) -> String {
        self.secrets
            .iter()
            .fold(text.to_owned(), |text, (_, secret)| {
                text.replace(secret.reveal(), "***")
            })
    }
}

impl TokenLogin {
    /// The error names the file, and ends a sentence.
    pub(super) async fn read_credentials(&self) -> Result<Credentials, String> {
        Ok(match &self.method {
            TokenLoginMethod::AppRole {
                role_id_file,
                secret_id_file,
            } => Credentials {
                role: None,
                secrets: vec![
                    ("role_id", read("role_id_file", role_id_file).await?),
                    ("secret_id", read("secret_id_file", secret_id_file).await?),
                ],
            },
            TokenLoginMethod::Kubernetes { role, jwt_file }
            | TokenLoginMethod::Jwt { role, jwt_file } => Credentials {
                role: Some(("role", role.clone())),
                secrets: vec![("jwt", read("jwt_file", jwt_file).await?)],
            },
            TokenLoginMethod::Cert { role } => Credentials {
                role: role.clone().map(|role| ("name", role)),
                secrets: Vec::new(),
            },
        })
    }

    /// Whether the cluster locks the role out after some failed logins.
    pub(super) const fn has_lockout(&self) -> bool {
        matches!(self.method, TokenLoginMethod::AppRole { .. })
    }

    /// What to do after the cluster has rejected the credentials.
    pub(super) fn rejection_hint(&self) -> String {
        let mount = &self.mount;
        match &self.method {
            TokenLoginMethod::AppRole {
                role_id_file,
                secret_id_file,
            } => format!(
                "Check that {} has the ID of a role at auth/{mount}, and that the role is not locked out. Write a new secret ID to {}: Quorate tries it without a restart.",
                role_id_file.display(),
                secret_id_file.display()
            ),
            TokenLoginMethod::Kubernetes { role, jwt_file } => format!(
                "Check that the role {role} at auth/{mount} is bound to the service account and the audience of {}, and that the cluster can review tokens at the Kubernetes API server.",
                jwt_file.display()
            ),
            TokenLoginMethod::Jwt { role, jwt_file } => format!(
                "Check that the JWT in {} has not expired, and that it has the signature, subject and audience that the role {role} at auth/{mount} requires.",
                jwt_file.display()
            ),
            TokenLoginMethod::Cert { .. } => format!(
                "Check that the certificate in cert_file has not expired, that a role at auth/{mount} trusts it, and that no proxy ends TLS in front of the members."
            ),
        }
    }
}

async fn read(key: &str, path: &Path) -> Result<Secret, String> {
    let file = path.to_owned();
    let text = tokio::task::spawn_blocking(move || quorate_limits::read_text(file)).await;
    let text = text.unwrap_or_else(|error| Err(error.into()));
    let text = text.map_err(|why| format!("cannot read {key} {}: {why}", path.display()))?;
    match text.trim() {
        "" => Err(format!("{key} {} is empty", path.display())),
        text => Ok(Secret::new(text)),
    }
}
