//! `[server]`: where Quorate listens, its URL for browsers, and its data directory.

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use serde::Deserialize;
use url::Url;

use super::{Mode, Problems, ProxyMode, TimeSpan};
use crate::{
    http::{listening::tls::TlsFiles, live::events::RENEWED_EVERY},
    identity::TrustedProxies,
};

/// Where Quorate listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Listen {
    Tcp(SocketAddr),
    Unix(PathBuf),
}

#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ServerSection {
    listen: String,
    external_url: Option<String>,
    pub data_dir: PathBuf,
    resolver: Option<String>,
    trusted_proxies: Vec<String>,
    stream_renewal: Option<TimeSpan>,
    tls: Option<TlsFiles>,
}

impl Default for ServerSection {
    fn default() -> Self {
        Self {
            listen: "127.0.0.1:7878".to_owned(),
            external_url: None,
            data_dir: PathBuf::from("./quorate-data"),
            resolver: None,
            trusted_proxies: Vec::new(),
            stream_renewal: None,
            tls: None,
        }
    }
}

impl ServerSection {
    pub fn listen(&self, problems: &mut Problems) -> Option<Listen> {
        let listen = match self.listen.strip_prefix("unix:") {
            Some(path) => path
                .starts_with('/')
                .then(|| Listen::Unix(PathBuf::from(path))),
            None => self.listen.parse().ok().map(Listen::Tcp),
        };
        if listen.is_none() {
            let problem = format!(
                "expected an address and port like \"127.0.0.1:7878\", or \
                 \"unix:/run/quorate.sock\"; found \"{}\"",
                self.listen
            );
            problems.add("server.listen", problem);
        }
        listen
    }

    pub fn external_url(&self, problems: &mut Problems) -> Option<Url> {
        let text = self.external_url.as_deref()?;
        let url = Url::parse(text).ok().filter(|url| {
            matches!(url.scheme(), "http" | "https")
                && url.has_host()
                && url.username().is_empty()
                && url.password().is_none()
                && url.query().is_none()
                && url.fragment().is_none()
        });
        if url.is_none() {
            // Not quoted, because it may contain a password.
            problems.add(
                "server.external_url",
                "expected a URL like \"https://raft.example/quorate/\", without a password, query or fragment",
            );
        }
        url
    }

    /// The DNS server; its port is 53 unless configured.
    pub fn resolver(&self, problems: &mut Problems) -> Option<SocketAddr> {
        let text = self.resolver.as_deref()?;
        let without_port = || text.parse::<IpAddr>().map(|ip| SocketAddr::new(ip, 53));
        let resolver = text.parse::<SocketAddr>().or_else(|_| without_port()).ok();
        if resolver.is_none() {
            let problem = format!(
                "expected an IP address with or without a port, like \"10.0.0.53\" or \"127.0.0.1:8600\"; found \"{text}\""
            );
            problems.add("server.resolver", problem);
        }
        resolver
    }

    /// `None` if the list is empty: no proxy is trusted.
    pub fn trusted_proxies(&self, problems: &mut Problems) -> Option<TrustedProxies> {
        if self.trusted_proxies.is_empty() {
            return None;
        }
        TrustedProxies::parse(&self.trusted_proxies)
            .map_err(|problem| problems.add("server.trusted_proxies", problem))
            .ok()
    }

    pub fn streams_renewed(&self, problems: &mut Problems) -> Duration {
        problems.duration(
            "server.stream_renewal",
            self.stream_renewal,
            5_000..=600_000,
            RENEWED_EVERY,
        )
    }

    pub fn certificates(&self, problems: &mut Problems) -> Option<TlsFiles> {
        let tls = self.tls.as_ref()?;
        for (key, file) in [("cert_file", &tls.cert_file), ("key_file", &tls.key_file)] {
            if file.to_string_lossy().trim().is_empty() {
                problems.add(format_args!("server.tls.{key}"), "missing");
            }
        }
        Some(tls.clone())
    }
}

/// Checks that the listener provides what the identity mode relies on.
pub fn check_listener(
    identity: &Mode,
    listen: &Listen,
    certificates: Option<&TlsFiles>,
    problems: &mut Problems,
) {
    let by_socket = matches!(listen, Listen::Unix(_));
    if by_socket && certificates.is_some() {
        problems.add("server.tls", "cannot be used with a Unix socket; remove it");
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
        problems.add(
            "identity.proxy_certificate_names",
            "requires server.tls with client_ca_file",
        );
    }
    if !users.is_empty() && !by_socket {
        problems.add(
            "identity.proxy_users",
            "requires server.listen = \"unix:…\", because only Unix sockets report the user",
        );
    }
}
