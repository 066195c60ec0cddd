//! A webhook sends a copy or report as the body of a POST; a status of 200 to 299 means that it is stored.
//! With a shared secret the request is signed, including its time and sequence, so that the receiver can
//! reject forged, old and replayed requests.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::future::BoxFuture;
use quorate_audit_log::{
    copies::{AuditSink, CopyDelivery, DeliveryContent, SinkSettings},
    reports::{ReportFile, ReportRecipient},
};
use quorate_audit_verify::manifest::hex;
use quorate_model::Secret;
use reqwest::{Client, RequestBuilder, header};
use ring::hmac;
use sha2::{Digest as _, Sha256};
use time::OffsetDateTime;
use url::Url;

use crate::{SinkError, TlsCredentials, http_client};

pub struct WebhookSettings {
    pub sink: SinkSettings,
    pub url: Url,
    /// Sent as a bearer token.
    pub token: Option<Secret>,
    /// Signs every request.
    pub secret: Option<Secret>,
    pub tls: TlsCredentials,
}

pub struct Webhook {
    client: Client,
    settings: WebhookSettings,
}

/// The signed parts of a request in addition to its body.
struct Call<'a> {
    what: &'static str,
    log: &'a str,
    /// Distinguishes requests of the same kind: entry numbers, or a file's name.
    sequence: &'a str,
    sha256: [u8; 32],
}

impl Webhook {
    /// # Errors
    /// If the certificates are unusable.
    pub fn new(settings: WebhookSettings) -> Result<Self, SinkError> {
        Ok(Self {
            client: http_client::client(&settings.tls)?,
            settings,
        })
    }

    /// Checks that the address responds with any status. Sends no log data.
    ///
    /// # Errors
    /// The reason as text.
    pub async fn diagnose(&self) -> Result<(), String> {
        let request = self.client.head(self.settings.url.clone());
        http_client::send(request).await.map(|_| ())
    }

    fn post(&self, call: &Call<'_>, media: &str) -> RequestBuilder {
        let time = OffsetDateTime::now_utc().unix_timestamp().to_string();
        let digest = format!("sha-256=:{}:", STANDARD.encode(call.sha256));
        let mut request = self
            .client
            .post(self.settings.url.clone())
            .header(header::CONTENT_TYPE, media)
            .header("content-digest", digest)
            .header("quorate-what", call.what)
            .header("quorate-sequence", call.sequence)
            .header("quorate-timestamp", &time);
        if !call.log.is_empty() {
            request = request.header("quorate-log", call.log);
        }
        if let Some(token) = &self.settings.token {
            request = request.bearer_auth(token.reveal());
        }
        if let Some(secret) = &self.settings.secret {
            let signed = signature(secret, &time, call.what, call.sequence, &call.sha256);
            request = request.header("quorate-signature", signed);
        }
        request
    }
}

/// `v1=` and the hexadecimal HMAC-SHA256 of four lines: timestamp, kind, sequence, and the hexadecimal
/// SHA-256 of the body, without a newline after the last line.
#[must_use]
pub fn signature(
    secret: &Secret,
    timestamp: &str,
    what: &str,
    sequence: &str,
    sha256: &[u8; 32],
) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.reveal().as_bytes());
    let text = format!("{timestamp}\n{what}\n{sequence}\n{}", hex(sha256));
    let tag = hmac::sign(&key, text.as_bytes());
    format!("v1={}", hex(tag.as_ref()))
}

impl AuditSink for Webhook {
    fn settings(&self) -> &SinkSettings {
        &self.settings.sink
    }

    fn store<'a>(&'a self, delivery: &'a CopyDelivery) -> BoxFuture<'a, Result<(), String>> {
        let body = delivery.body();
        let (what, media) = match &delivery.content {
            DeliveryContent::Checkpoint { .. } => ("checkpoint", "text/plain; charset=utf-8"),
            DeliveryContent::Entries(_) => ("entries", "application/jsonl"),
        };
        Box::pin(async move {
            let sequence = delivery.size.to_string();
            let call = Call {
                what,
                log: &delivery.log,
                sequence: &sequence,
                sha256: Sha256::digest(&body).into(),
            };
            let request = self.post(&call, media).body(body);
            http_client::taken(http_client::send(request).await?).await
        })
    }
}

impl ReportRecipient for Webhook {
    fn name(&self) -> &str {
        &self.settings.sink.name
    }

    fn deliver<'a>(&'a self, file: &'a ReportFile) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let call = Call {
                what: "report",
                log: "",
                sequence: &file.name,
                sha256: file.sha256,
            };
            // A report's name consists of plain characters; see its plan.
            let named = format!("attachment; filename=\"{}\"", file.name);
            let request = self
                .post(&call, &file.media)
                .header(header::CONTENT_DISPOSITION, named)
                .header("quorate-report", &file.report);
            http_client::taken(http_client::send_file(request, file).await?).await
        })
    }
}
