//! Addresses of members, with their scheme and port as far as they are written.

use super::JoinRule;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Port {
    Any,
    Written(u16),
    /// That of the scheme, where none is written.
    Default(u16),
    None,
}

/// A parsed address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    pub(super) scheme: Option<String>,
    pub(super) host: String,
    pub(super) port: Port,
}

impl Port {
    pub(super) fn of(written: Option<u16>, scheme: Option<&str>) -> Self {
        match (written, scheme) {
            (Some(port), _) => Self::Written(port),
            (None, Some("https")) => Self::Default(443),
            (None, Some("http")) => Self::Default(80),
            (None, _) => Self::None,
        }
    }

    pub(super) const fn number(self) -> Option<u16> {
        match self {
            Self::Written(port) | Self::Default(port) => Some(port),
            Self::Any | Self::None => None,
        }
    }

    pub(super) fn allows(self, other: Self) -> bool {
        self == Self::Any || self.number() == other.number()
    }
}

impl Address {
    /// `https://10.0.0.4:8200`, `10.0.0.4:8201`, `[fd00::4]:8201`, `host:8200`. `None` for anything
    /// with a user, path or query, and for invalid addresses.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let lower = text.trim().to_ascii_lowercase();
        let (scheme, rest) = split_scheme(&lower);
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        let (host, port) = split_port(rest)?;
        let plain = |character: char| {
            character.is_ascii_alphanumeric() || matches!(character, '.' | '-' | '_' | ':')
        };
        let is_valid = is_known(scheme.as_deref()) && !host.is_empty() && host.chars().all(plain);
        is_valid.then(|| Self {
            port: Port::of(port, scheme.as_deref()),
            host: host.to_owned(),
            scheme,
        })
    }

    /// The address with a scheme and a port where the rule has them.
    pub(super) fn shaped_like(&self, rule: &JoinRule) -> Self {
        let scheme = match (&self.scheme, &rule.scheme) {
            (Some(scheme), Some(_)) => Some(scheme.clone()),
            (_, of_rule) => of_rule.clone(),
        };
        let port = match (self.port, rule.port) {
            (Port::Written(port), _) | (_, Port::Written(port)) => Some(port),
            _ => None,
        };
        Self {
            port: Port::of(port, scheme.as_deref()),
            host: self.host.clone(),
            scheme,
        }
    }
}

impl std::fmt::Display for Address {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&written(self.scheme.as_deref(), &self.host, self.port))
    }
}

pub(super) fn written(scheme: Option<&str>, host: &str, port: Port) -> String {
    let scheme = match scheme {
        None => String::new(),
        Some("tls") => "tls:".to_owned(),
        Some(scheme) => format!("{scheme}://"),
    };
    let host = if host.contains(':') {
        format!("[{host}]")
    } else {
        host.to_owned()
    };
    match port {
        Port::Any => format!("{scheme}{host}:*"),
        Port::Written(port) => format!("{scheme}{host}:{port}"),
        Port::Default(_) | Port::None => format!("{scheme}{host}"),
    }
}

pub(super) fn is_known(scheme: Option<&str>) -> bool {
    matches!(scheme, None | Some("http" | "https" | "tls"))
}

/// `https://…`, and `tls:host:port` as OpenZiti writes its control addresses.
pub(super) fn split_scheme(text: &str) -> (Option<String>, &str) {
    if let Some((scheme, rest)) = text.split_once("://") {
        return (Some(scheme.to_ascii_lowercase()), rest);
    }
    match text.split_once(':') {
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("tls") && rest.contains(':') => {
            (Some("tls".to_owned()), rest)
        }
        _ => (None, text),
    }
}

/// Host (without brackets) and port of `host:port`, `[v6]:port`, `host`, `v6`.
pub(super) fn split_port(text: &str) -> Option<(&str, Option<u16>)> {
    if let Some(rest) = text.strip_prefix('[') {
        let (host, after) = rest.split_once(']')?;
        return match after {
            "" => Some((host, None)),
            _ => Some((host, Some(after.strip_prefix(':')?.parse().ok()?))),
        };
    }
    match text.rsplit_once(':') {
        Some((host, _)) if host.contains(':') => Some((text, None)),
        Some((host, port)) => Some((host, Some(port.parse().ok()?))),
        None => Some((text, None)),
    }
}
