//! `[clusters.login]`: how Quorate gets its token from OpenBao or Vault.

use std::path::PathBuf;

use quorate_drivers::openbao::{TokenLogin, TokenLoginMethod};
use serde::Deserialize;

use super::KeyErrors;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LoginSection {
    method: Option<String>,
    mount: Option<String>,
    role_id_file: Option<String>,
    secret_id_file: Option<String>,
    role: Option<String>,
    jwt_file: Option<String>,
}

impl LoginSection {
    /// `path` is the key of this table. `has_certificate`: whether the cluster has `cert_file`.
    pub fn login(
        mut self,
        has_certificate: bool,
        path: &str,
        errors: &mut KeyErrors,
    ) -> Option<TokenLogin> {
        let name = self.method.take().unwrap_or_default();
        let mut required = |key: &str, value: Option<String>| {
            let value = value.unwrap_or_default();
            if value.is_empty() {
                let message = format!("missing; the method \"{name}\" needs it");
                errors.add(format_args!("{path}.{key}"), message);
            }
            value
        };
        // Each method takes its own keys, so that only those of other methods remain.
        let method = match name.as_str() {
            "approle" => TokenLoginMethod::AppRole {
                role_id_file: required("role_id_file", self.role_id_file.take()).into(),
                secret_id_file: required("secret_id_file", self.secret_id_file.take()).into(),
            },
            "kubernetes" => TokenLoginMethod::Kubernetes {
                role: required("role", self.role.take()),
                jwt_file: required("jwt_file", self.jwt_file.take()).into(),
            },
            "jwt" => TokenLoginMethod::Jwt {
                role: required("role", self.role.take()),
                jwt_file: required("jwt_file", self.jwt_file.take()).into(),
            },
            "cert" => {
                if !has_certificate {
                    let message = "\"cert\" needs cert_file and key_file; set them for the cluster";
                    errors.add(format_args!("{path}.method"), message);
                }
                TokenLoginMethod::Cert {
                    role: self.role.take(),
                }
            }
            other => {
                let found = match other {
                    "" => "nothing".to_owned(),
                    _ => format!("\"{other}\""),
                };
                let message = format!("expected approle, kubernetes, jwt or cert; found {found}");
                errors.add(format_args!("{path}.method"), message);
                return None;
            }
        };
        for (key, value) in [
            ("role_id_file", &self.role_id_file),
            ("secret_id_file", &self.secret_id_file),
            ("role", &self.role),
            ("jwt_file", &self.jwt_file),
        ] {
            if value.is_some() {
                let message = format!("the method \"{name}\" does not use it; remove it");
                errors.add(format_args!("{path}.{key}"), message);
            }
        }
        // `bao auth list` prints mounts with a slash at the end.
        let mount = self.mount.as_deref().unwrap_or(&name).trim_end_matches('/');
        if !is_mount(mount) {
            let message =
                format!("expected the path after auth/, like \"{name}\"; found \"{mount}\"");
            errors.add(format_args!("{path}.mount"), message);
        }
        Some(TokenLogin {
            mount: mount.to_owned(),
            method,
        })
    }
}

/// The file with the JWT, without links if it exists.
pub fn jwt_file(login: &TokenLogin) -> Option<PathBuf> {
    match &login.method {
        TokenLoginMethod::Kubernetes { jwt_file, .. } | TokenLoginMethod::Jwt { jwt_file, .. } => {
            jwt_file
                .canonicalize()
                .or_else(|_| std::path::absolute(jwt_file))
                .ok()
        }
        TokenLoginMethod::AppRole { .. } | TokenLoginMethod::Cert { .. } => None,
    }
}

/// It becomes part of a URL, and must not lead the credentials out of `auth/`.
fn is_mount(mount: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let is_name = |part: &str| !matches!(part, "" | "." | "..") && part.chars().all(is_allowed);
    !mount.starts_with("auth/") && mount.split('/').all(is_name)
}
