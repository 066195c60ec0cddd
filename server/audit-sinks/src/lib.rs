//! Sinks for copies of the audit log, reports and notifications.
//!
//! Each module implements one protocol: webhooks, syslog and object storage. `quorate_audit_log` writes files
//! itself, and decides what is sent, when, how often, and what is audited. A sink sends its data once, within
//! its own time limit, follows no redirects, and reports a failure as text without secrets.

mod http_client;
mod json_webhook;
mod object_storage;
mod syslog;
mod webhook;

use std::time::Duration;

pub use json_webhook::JsonWebhook;
pub use object_storage::{Lock, LockMode, ObjectStorage, ObjectStorageSettings};
use quorate_model::Secret;
pub use syslog::{Syslog, SyslogSettings, SyslogTransport};
pub use webhook::{Webhook, WebhookSettings, signature};

/// Time limit of one request for a copy; shorter than the time that `control` waits.
const CALL: Duration = Duration::from_secs(8);
/// Time limit for connecting.
const CONNECT: Duration = Duration::from_secs(5);
/// Base time limit for delivering a file, plus one second per [`PACE`] bytes.
const FILE: Duration = Duration::from_secs(30);
/// The slowest accepted transfer rate, in bytes per second.
const PACE: u64 = 256 * 1024;

/// Why a sink is unusable.
#[derive(Debug, thiserror::Error)]
pub enum SinkError {
    #[error("the certificates cannot be used: {0}")]
    Certificates(String),
    #[error("the HTTP client could not be created: {0}")]
    Client(String),
}

/// CA certificates in addition to the system's, and Quorate's client certificate; all in PEM.
#[derive(Clone, Debug, Default)]
pub struct TlsCredentials {
    pub authorities: Option<String>,
    /// Certificate and key.
    pub identity: Option<Secret>,
}

impl TlsCredentials {
    fn settings(&self) -> quorate_net::TlsSettings<'_> {
        quorate_net::TlsSettings {
            ca_pem: self.authorities.as_deref().unwrap_or_default().as_bytes(),
            client_pem: self.identity.as_ref().map(Secret::reveal),
            ..quorate_net::TlsSettings::default()
        }
    }
}

impl From<quorate_net::TlsError> for SinkError {
    fn from(error: quorate_net::TlsError) -> Self {
        Self::Certificates(error.to_string())
    }
}
