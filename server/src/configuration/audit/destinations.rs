//! One destination of copies: what it receives, and how to reach it. Reads no secrets, only their
//! paths.

use std::{path::PathBuf, time::Duration};

use quorate_audit_sinks::{Lock, LockMode, SyslogTransport};
use quorate_clock::TimeSpan;
use serde::Deserialize;
use url::Url;

use super::is_plain_name;
use crate::identity::protected;

const ALARM_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CopySection {
    name: String,
    to: String,
    what: Option<String>,
    alarm_after: Option<TimeSpan>,
    path: String,
    url: String,
    token_file: Option<PathBuf>,
    secret_file: Option<PathBuf>,
    address: String,
    ca_file: Option<PathBuf>,
    cert_file: Option<PathBuf>,
    key_file: Option<PathBuf>,
    endpoint: String,
    bucket: String,
    prefix: String,
    region: Option<String>,
    access_key: String,
    secret_key_file: String,
    if_none_match: Option<bool>,
    lock_mode: Option<String>,
    lock: Option<TimeSpan>,
}

/// What a destination receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyContent {
    Checkpoints,
    Entries,
    Reports,
}

/// One block of `[[audit.copies]]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyDestination {
    pub name: String,
    pub what: CopyContent,
    pub alarm_after: Duration,
    pub to: CopyTarget,
    pub certificates: Certificates,
}

/// Files of certificates and keys in PEM format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Certificates {
    pub ca_file: Option<PathBuf>,
    pub cert_file: Option<PathBuf>,
    pub key_file: Option<PathBuf>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyTarget {
    File(PathBuf),
    Webhook {
        url: Url,
        token_file: Option<PathBuf>,
        secret_file: Option<PathBuf>,
    },
    Syslog {
        transport: SyslogTransport,
        host: String,
        port: u16,
    },
    Objects {
        endpoint: Url,
        bucket: String,
        prefix: String,
        region: String,
        access_key: String,
        secret_key_file: PathBuf,
        only_new: bool,
        lock: Option<Lock>,
    },
}

impl CopyTarget {
    /// The URL, if the destination uses HTTP.
    #[must_use]
    pub const fn url(&self) -> Option<&Url> {
        match self {
            Self::Webhook { url, .. } | Self::Objects { endpoint: url, .. } => Some(url),
            Self::File(_) | Self::Syslog { .. } => None,
        }
    }

    /// Describes the destination without secrets: without the path and query of a URL.
    #[must_use]
    pub fn description(&self) -> String {
        match self {
            Self::File(path) => format!("file {}", path.display()),
            Self::Webhook { url, .. } => {
                format!("webhook {}", url.origin().ascii_serialization())
            }
            Self::Syslog { host, port, .. } => format!("syslog {host}:{port}"),
            Self::Objects {
                endpoint, bucket, ..
            } => {
                let endpoint = endpoint.origin().ascii_serialization();
                format!("bucket {bucket} at {endpoint}")
            }
        }
    }
}

impl CopySection {
    /// # Errors
    /// Describes the first error, with the name of the destination and the key.
    pub fn destination(self) -> Result<CopyDestination, String> {
        if !is_plain_name(&self.name) {
            return Err("name: expected letters, digits, - and _, like \"siem\"".to_owned());
        }
        let what = match self.what.as_deref() {
            None | Some("checkpoints") => CopyContent::Checkpoints,
            Some("entries") => CopyContent::Entries,
            Some("reports") => CopyContent::Reports,
            Some(_) => return Err(self.wrong("what", "checkpoints, entries or reports")),
        };
        let to = match self.to.as_str() {
            "file" => CopyTarget::File(self.needed("path", &self.path, "a file's path")?.into()),
            "webhook" => self.webhook()?,
            "syslog" => self.syslog()?,
            "objects" => self.objects()?,
            _ => return Err(self.wrong("to", "file, webhook, syslog or objects")),
        };
        if what == CopyContent::Reports
            && matches!(to, CopyTarget::File(_) | CopyTarget::Syslog { .. })
        {
            let expected =
                "webhook or objects for reports; for a local folder, set `storage` of the report";
            return Err(self.wrong("to", expected));
        }
        if self.cert_file.is_some() != self.key_file.is_some() {
            return Err(self.wrong("cert_file", "both cert_file and key_file"));
        }
        let alarm_after = self.alarm_after.map_or(ALARM_AFTER, TimeSpan::duration);
        if alarm_after.is_zero() {
            return Err(self.wrong("alarm_after", "a duration above 0"));
        }
        Ok(CopyDestination {
            name: self.name,
            what,
            alarm_after,
            to,
            certificates: Certificates {
                ca_file: self.ca_file,
                cert_file: self.cert_file,
                key_file: self.key_file,
            },
        })
    }

    fn wrong(&self, key: &str, expected: &str) -> String {
        format!("{}: {key}: expected {expected}", self.name)
    }

    fn needed(&self, key: &str, value: &str, expected: &str) -> Result<String, String> {
        match value {
            "" => Err(self.wrong(key, expected)),
            value => Ok(value.to_owned()),
        }
    }

    fn webhook(&self) -> Result<CopyTarget, String> {
        let expected = "a URL like \"https://keeper.example/quorate\", without a password";
        let url = Url::parse(&self.url).ok().filter(protected);
        Ok(CopyTarget::Webhook {
            url: url.ok_or_else(|| self.wrong("url", expected))?,
            token_file: self.token_file.clone(),
            secret_file: self.secret_file.clone(),
        })
    }

    fn syslog(&self) -> Result<CopyTarget, String> {
        let expected = "\"tls://logs.example:6514\", or \"tcp://127.0.0.1:601\" on this machine";
        let wrong = || self.wrong("address", expected);
        let url = Url::parse(&self.address).map_err(|_| wrong())?;
        let host = url.host_str().filter(|host| !host.is_empty());
        let (transport, port) = match url.scheme() {
            "tls" => (SyslogTransport::Tls, url.port().unwrap_or(6514)),
            "tcp" if is_loopback(host) => (SyslogTransport::Tcp, url.port().unwrap_or(601)),
            _ => return Err(wrong()),
        };
        let plain = url.username().is_empty() && matches!(url.path(), "" | "/");
        match host.filter(|_| plain && url.query().is_none()) {
            Some(host) => Ok(CopyTarget::Syslog {
                transport,
                host: host.to_owned(),
                port,
            }),
            None => Err(wrong()),
        }
    }

    fn objects(&self) -> Result<CopyTarget, String> {
        let expected = "a URL like \"https://s3.example\", without a path";
        let endpoint = Url::parse(&self.endpoint).ok().filter(protected);
        let endpoint = endpoint.filter(|url| url.path() == "/" && url.query().is_none());
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./".contains(c);
        let prefix = &self.prefix;
        if !prefix.chars().all(is_plain) || (!prefix.is_empty() && !prefix.ends_with('/')) {
            let expected = "letters, digits, -, _, . and /, ending in /";
            return Err(self.wrong("prefix", expected));
        }
        let secret = "the file with the secret of the access key";
        let secret = self.needed("secret_key_file", &self.secret_key_file, secret)?;
        Ok(CopyTarget::Objects {
            endpoint: endpoint.ok_or_else(|| self.wrong("endpoint", expected))?,
            bucket: self.needed("bucket", &self.bucket, "the bucket's name")?,
            prefix: prefix.clone(),
            region: self.region.clone().unwrap_or("us-east-1".to_owned()),
            access_key: self.needed("access_key", &self.access_key, "the ID of an access key")?,
            secret_key_file: PathBuf::from(secret),
            only_new: self.if_none_match.unwrap_or(true),
            lock: self.lock()?,
        })
    }

    fn lock(&self) -> Result<Option<Lock>, String> {
        let mode = match self.lock_mode.as_deref() {
            None => return Ok(None),
            Some("governance") => LockMode::Governance,
            Some("compliance") => LockMode::Compliance,
            Some(_) => return Err(self.wrong("lock_mode", "governance or compliance")),
        };
        let days = self.lock.and_then(|lock| u32::try_from(lock.days()).ok());
        let days = days.filter(|days| (1..=36_500).contains(days));
        let days = days.ok_or_else(|| self.wrong("lock", "1d to 36500d"))?;
        Ok(Some(Lock { mode, days }))
    }
}

/// The URL standard does not parse the hosts of these schemes.
fn is_loopback(host: Option<&str>) -> bool {
    let plain = host.map(|host| host.trim_start_matches('[').trim_end_matches(']'));
    plain.is_some_and(|host| {
        host == "localhost"
            || host
                .parse::<std::net::IpAddr>()
                .is_ok_and(|address| address.is_loopback())
    })
}
