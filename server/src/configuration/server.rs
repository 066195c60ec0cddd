//! `[server]` and `[database]`: where Quorate listens, its URL for browsers, and where it keeps its
//! data.

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use quorate_clock::TimeSpan;
use quorate_control::Postgres;
use serde::Deserialize;
use url::Url;

use super::KeyErrors;
use crate::{http::listening::tls::TlsFiles, identity::TrustedProxies};

/// Default for how long a stream stays open before it has to reconnect through the sign-on proxy.
pub const STREAMS_RENEWED_EVERY: Duration = Duration::from_secs(60);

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
    pub fn listen(&self, errors: &mut KeyErrors) -> Option<Listen> {
        let listen = match self.listen.strip_prefix("unix:") {
            Some(path) => path
                .starts_with('/')
                .then(|| Listen::Unix(PathBuf::from(path))),
            None => self.listen.parse().ok().map(Listen::Tcp),
        };
        if listen.is_none() {
            let message = format!(
                "expected an address and port like \"127.0.0.1:7878\", or \
                 \"unix:/run/quorate.sock\"; found \"{}\"",
                self.listen
            );
            errors.add("server.listen", message);
        }
        listen
    }

    pub fn external_url(&self, errors: &mut KeyErrors) -> Option<Url> {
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
            errors.add(
                "server.external_url",
                "expected a URL like \"https://raft.example/quorate/\", without a password, query or fragment",
            );
        }
        url
    }

    /// The DNS server; its port is 53 unless configured.
    pub fn resolver(&self, errors: &mut KeyErrors) -> Option<SocketAddr> {
        let text = self.resolver.as_deref()?;
        let without_port = || text.parse::<IpAddr>().map(|ip| SocketAddr::new(ip, 53));
        let resolver = text.parse::<SocketAddr>().or_else(|_| without_port()).ok();
        if resolver.is_none() {
            let message = format!(
                "expected an IP address with or without a port, like \"10.0.0.53\" or \"127.0.0.1:8600\"; found \"{text}\""
            );
            errors.add("server.resolver", message);
        }
        resolver
    }

    /// `None` if the list is empty: no proxy is trusted.
    pub fn trusted_proxies(&self, errors: &mut KeyErrors) -> Option<TrustedProxies> {
        if self.trusted_proxies.is_empty() {
            return None;
        }
        TrustedProxies::parse(&self.trusted_proxies)
            .map_err(|message| errors.add("server.trusted_proxies", message))
            .ok()
    }

    pub fn streams_renewed(&self, errors: &mut KeyErrors) -> Duration {
        errors.duration(
            "server.stream_renewal",
            self.stream_renewal,
            5_000..=600_000,
            STREAMS_RENEWED_EVERY,
        )
    }

    pub fn certificates(&self, errors: &mut KeyErrors) -> Option<TlsFiles> {
        let tls = self.tls.as_ref()?;
        for (key, file) in [("cert_file", &tls.cert_file), ("key_file", &tls.key_file)] {
            if file.to_string_lossy().trim().is_empty() {
                errors.add(format_args!("server.tls.{key}"), "missing");
            }
        }
        Some(tls.clone())
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DatabaseSection {
    url_file: Option<PathBuf>,
}

impl DatabaseSection {
    pub fn read(self, errors: &mut KeyErrors) -> Option<Postgres> {
        if self.url_file.is_none() {
            errors.add(
                "database.url_file",
                "missing; remove the table [database] to use SQLite",
            );
        }
        self.url_file.as_deref().map(Postgres::new)
    }
}
