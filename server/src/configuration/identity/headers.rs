//! Mode `trusted-header`: which plain headers to trust, and from which proxies.

use axum::http::HeaderName;

use super::{IdentitySection, Problems, ProxyMode, needed};
use crate::identity::{HeaderNames, TrustedProxies};

impl IdentitySection {
    pub(super) fn headers(&self, problems: &mut Problems) -> Option<ProxyMode> {
        let by = "the mode \"trusted-header\"";
        needed("user_header", self.user_header.as_deref(), by, problems);
        let separator = self.groups_separator.as_deref().unwrap_or(",");
        if separator.is_empty() {
            problems.add("identity.groups_separator", "is empty");
        }
        let names = HeaderNames {
            user: header("user_header", &self.user_header, problems).unwrap_or_default(),
            name: header("name_header", &self.name_header, problems),
            email: header("email_header", &self.email_header, problems),
            groups: header("groups_header", &self.groups_header, problems),
            groups_separator: separator.to_owned(),
        };
        let secret_header = header("proxy_secret_header", &self.proxy_secret_header, problems);
        check_names(&names, secret_header.as_deref(), problems);
        if secret_header.is_some() != self.proxy_secret_file.is_some() {
            let problem = "must be set together with proxy_secret_file";
            problems.add("identity.proxy_secret_header", problem);
        }
        self.check_certificate_names(problems);
        // The certificate identifies the proxy, so any address is accepted.
        let is_any = self.trusted_proxies.is_empty() && !self.proxy_certificate_names.is_empty();
        let peers = if is_any {
            None
        } else {
            match TrustedProxies::parse(&self.trusted_proxies) {
                Ok(peers) => Some(peers),
                Err(problem) => {
                    problems.add("identity.trusted_proxies", problem);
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

    fn check_certificate_names(&self, problems: &mut Problems) {
        let is_character = |byte: u8| byte.is_ascii_graphic() && byte != b'*';
        let is_whole = |name: &String| !name.is_empty() && name.bytes().all(is_character);
        if !self.proxy_certificate_names.iter().all(is_whole) {
            problems.add(
                "identity.proxy_certificate_names",
                "expected full names like \"proxy.example\", without *",
            );
        }
    }
}

/// The configured header name in lower case.
pub fn header(key: &str, name: &Option<String>, problems: &mut Problems) -> Option<String> {
    match name.as_ref()?.parse::<HeaderName>() {
        Ok(name) => Some(name.as_str().to_owned()),
        Err(_) => {
            let problem = "expected the name of a header, like \"Remote-User\"";
            problems.add(format_args!("identity.{key}"), problem);
            None
        }
    }
}

/// Rejects two headers whose names a gateway may treat as the same.
fn check_names(names: &HeaderNames, secret: Option<&str>, problems: &mut Problems) {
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
        let problem = "two headers have the same name";
        problems.add("identity.user_header", problem);
    }
    if folded
        .iter()
        .any(|name| name == "authorization" || name == "cookie")
    {
        let problem = "must not be Authorization or Cookie";
        problems.add("identity.user_header", problem);
    }
}
