//! S3-compatible object storage. Every checkpoint, every run of entries and every report file is a separate
//! object under a descriptive key. Nothing is overwritten: an existing key must contain the same bytes.
//!
//! `object_store` only signs the requests: its client cannot set a retention date for each object.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::future::BoxFuture;
use object_store::{
    aws::{AwsAuthorizer, AwsCredential},
    client::{HttpRequest, HttpRequestBody},
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use quorate_audit_log::{
    copies::{AuditSink, CopyDelivery, CopyKind, DeliveryContent, NewestCopy, SinkSettings},
    reports::{ReportFile, ReportRecipient},
};
use quorate_model::Secret;
use reqwest::{Client, Method, RequestBuilder, StatusCode, header::HeaderValue};
use sha2::{Digest as _, Sha256};
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};
use url::Url;

use crate::{
    SinkError, TlsCredentials,
    http_client::{self, taken},
};

/// Maximum number of list pages to read; a page has up to 1,000 keys.
const MAX_PAGES: usize = 50;
/// What S3 expects to be percent-encoded: all characters except letters, digits and `-._~`.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
const RESERVED_IN_PATH: &AsciiSet = &RESERVED.remove(b'/');

pub struct ObjectStorageSettings {
    pub sink: SinkSettings,
    /// Scheme, host and port; the bucket is the first part of the path.
    pub endpoint: Url,
    pub bucket: String,
    /// Prefix of every key; empty or ending in `/`.
    pub prefix: String,
    pub region: String,
    pub key_id: String,
    pub secret: Secret,
    /// Sends `If-None-Match: *`, so that the store itself rejects overwriting.
    pub only_new: bool,
    pub lock: Option<Lock>,
    pub tls: TlsCredentials,
}

/// Object lock: nobody can delete or replace an object before it expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lock {
    pub mode: LockMode,
    pub days: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockMode {
    /// Privileged users can lift it.
    Governance,
    /// Nobody can lift it.
    Compliance,
}

pub struct ObjectStorage {
    client: Client,
    settings: ObjectStorageSettings,
    credential: AwsCredential,
}

/// Content of an object: bytes or a file.
enum Stored<'a> {
    Bytes(Vec<u8>),
    File(&'a ReportFile),
}

impl ObjectStorage {
    /// # Errors
    /// If the certificates, the key ID or the region are unusable.
    pub fn new(settings: ObjectStorageSettings) -> Result<Self, SinkError> {
        // Both become part of a header, and the signer panics if that is not valid.
        if HeaderValue::from_str(&format!("{}/{}", settings.key_id, settings.region)).is_err() {
            let reason = "the key ID or the region contains a control character";
            return Err(SinkError::Client(reason.to_owned()));
        }
        Ok(Self {
            client: http_client::client(&settings.tls)?,
            credential: AwsCredential {
                key_id: settings.key_id.clone(),
                secret_key: settings.secret.reveal().to_owned(),
                token: None,
            },
            settings,
        })
    }

    /// Checks access to the bucket without storing anything.
    ///
    /// # Errors
    /// The reason as text.
    pub async fn diagnose(&self) -> Result<(), String> {
        match self.list("diagnose", "").await {
            Ok(_) | Err(Refused::NotAllowed) => Ok(()),
            Err(Refused::Failed(why)) => Err(why),
        }
    }

    /// Whether the access key can only write, so that this copy cannot reveal a restore.
    pub async fn is_write_only(&self) -> bool {
        let read = async {
            if let Some((_, key)) = self.list(&self.settings.prefix, "").await?.first() {
                self.get(key).await?;
            }
            Ok::<(), Refused>(())
        };
        matches!(read.await, Err(Refused::NotAllowed))
    }

    /// A signed request, for a body with this digest.
    fn call(
        &self,
        method: Method,
        key: &str,
        query: &str,
        headers: &[(&'static str, String)],
        sha256: [u8; 32],
    ) -> Result<RequestBuilder, String> {
        let bucket = utf8_percent_encode(&self.settings.bucket, RESERVED);
        let path = match key {
            "" => format!("/{bucket}"),
            key => format!("/{bucket}/{}", utf8_percent_encode(key, RESERVED_IN_PATH)),
        };
        let mut url = self.settings.endpoint.clone();
        url.set_path(&path);
        url.set_query(Some(query).filter(|query| !query.is_empty()));
        let mut request = HttpRequest::new(HttpRequestBody::empty());
        *request.method_mut() = method.clone();
        *request.uri_mut() = url.as_str().parse().map_err(cannot_sign)?;
        for (name, value) in headers {
            let value = HeaderValue::from_str(value).map_err(cannot_sign)?;
            request.headers_mut().insert(*name, value);
        }
        AwsAuthorizer::new(&self.credential, "s3", &self.settings.region)
            .try_authorize(&mut request, Some(sha256.as_slice()))
            .map_err(cannot_sign)?;
        let signed = request.into_parts().0.headers;
        Ok(self.client.request(method, url).headers(signed))
    }

    async fn put(
        &self,
        key: &str,
        media: &str,
        sha256: [u8; 32],
        stored: Stored<'_>,
    ) -> Result<(), String> {
        let checksum = STANDARD.encode(sha256);
        let mut headers = vec![
            ("content-type", media.to_owned()),
            ("x-amz-checksum-sha256", checksum),
        ];
        if self.settings.only_new {
            headers.push(("if-none-match", "*".to_owned()));
        }
        if let Some(lock) = self.settings.lock {
            let mode = match lock.mode {
                LockMode::Governance => "GOVERNANCE",
                LockMode::Compliance => "COMPLIANCE",
            };
            let until = OffsetDateTime::now_utc() + Duration::days(i64::from(lock.days));
            // Object lock requires a checksum, and this header names its algorithm.
            headers.push(("x-amz-sdk-checksum-algorithm", "SHA256".to_owned()));
            headers.push(("x-amz-object-lock-mode", mode.to_owned()));
            headers.push(("x-amz-object-lock-retain-until-date", whole_seconds(until)));
        }
        let request = self.call(Method::PUT, key, "", &headers, sha256)?;
        let (answer, length) = match stored {
            Stored::Bytes(bytes) => (http_client::send(request.body(bytes)).await?, 0),
            Stored::File(file) => (http_client::send_file(request, file).await?, file.bytes),
        };
        match answer.status() {
            StatusCode::PRECONDITION_FAILED => self.check_existing(key, sha256, length).await,
            StatusCode::CONFLICT => Err("status 409: another client is writing it now".to_owned()),
            _ => taken(answer).await,
        }
    }

    /// Checks that the existing object has the expected content.
    async fn check_existing(&self, key: &str, sha256: [u8; 32], length: u64) -> Result<(), String> {
        let prefix = "an object already exists under the key";
        let unknown_content =
            |why: &str| format!("{prefix} {key}, and it could not be compared: {why}");
        let request = self.call(Method::GET, key, "", &[], digest(b""))?;
        let mut answer = http_client::read(request, length).await?;
        if !answer.status().is_success() {
            let why = format!("reading it returned status {}", answer.status().as_u16());
            return Err(unknown_content(&why));
        }
        let mut found = Sha256::new();
        let broke = |error| unknown_content(&http_client::words(&error));
        while let Some(chunk) = answer.chunk().await.map_err(broke)? {
            found.update(&chunk);
        }
        let found: [u8; 32] = found.finalize().into();
        if found == sha256 {
            Ok(())
        } else {
            Err(format!("{prefix} {key}, and it is a different one"))
        }
    }

    /// One page of keys that begin with `prefix`, after the key `after`, as (time of upload, key).
    async fn list(&self, prefix: &str, after: &str) -> Result<Vec<(String, String)>, Refused> {
        let query = format!(
            "list-type=2&prefix={}&start-after={}",
            utf8_percent_encode(prefix, RESERVED),
            utf8_percent_encode(after, RESERVED)
        );
        let request = self.call(Method::GET, "", &query, &[], digest(b""));
        let answer = successful(http_client::send(request?).await?).await?;
        let objects = between(
            &http_client::text(answer).await?,
            "<Contents>",
            "</Contents>",
        );
        let listed = objects.iter().filter_map(|object| {
            let time = between(object, "<LastModified>", "</LastModified>").pop();
            Some((
                time.unwrap_or_default(),
                between(object, "<Key>", "</Key>").pop()?,
            ))
        });
        Ok(listed.collect())
    }

    async fn get(&self, key: &str) -> Result<reqwest::Response, Refused> {
        let request = self.call(Method::GET, key, "", &[], digest(b""))?;
        successful(http_client::send(request).await?).await
    }

    /// The delivery that was uploaded last. After an acknowledged restore, that is not the one with
    /// the highest number: the lost entries remain in the storage.
    async fn last_upload(&self, log: &str, from: u64) -> Result<NewestCopy, Refused> {
        let kind = self.settings.sink.kind;
        let what = match kind {
            CopyKind::Checkpoints => "checkpoints",
            CopyKind::Entries => "entries",
        };
        let folder = format!("{}{}/{what}/", self.settings.prefix, plain(log));
        let mut after = format!("{folder}{from:020}");
        let mut newest: Option<(String, String)> = None;
        for _ in 0..MAX_PAGES {
            let objects = self.list(&folder, &after).await?;
            let Some(last) = objects.iter().map(|(_, key)| key).max() else {
                break;
            };
            after.clone_from(last);
            newest = newest.max(objects.into_iter().max());
        }
        let Some((_, key)) = newest.filter(|(_, key)| key.starts_with(&folder)) else {
            return Ok(NewestCopy::Empty);
        };
        let text = http_client::text(self.get(&key).await?).await?;
        match kind {
            CopyKind::Checkpoints => Ok(NewestCopy::Checkpoint(text)),
            CopyKind::Entries => NewestCopy::last_entry(&text)
                .ok_or_else(|| Refused::Failed("its newest object contains no entry".to_owned())),
        }
    }
}

async fn successful(answer: reqwest::Response) -> Result<reqwest::Response, Refused> {
    match answer.status() {
        StatusCode::FORBIDDEN => Err(Refused::NotAllowed),
        status if status.is_success() => Ok(answer),
        _ => Err(taken(answer).await.err().unwrap_or_default().into()),
    }
}

/// Why a read failed.
enum Refused {
    /// Expected for a write-only key, which cannot reveal a restore.
    NotAllowed,
    Failed(String),
}

impl From<String> for Refused {
    fn from(why: String) -> Self {
        Self::Failed(why)
    }
}

impl AuditSink for ObjectStorage {
    fn settings(&self) -> &SinkSettings {
        &self.settings.sink
    }

    fn store<'a>(&'a self, delivery: &'a CopyDelivery) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let folder = format!("{}{}", self.settings.prefix, plain(&delivery.log));
            let (first, last) = (delivery.first(), delivery.size);
            let (key, media) = match &delivery.content {
                DeliveryContent::Checkpoint { .. } => (
                    format!("{folder}/checkpoints/{last:020}.checkpoint"),
                    "text/plain; charset=utf-8",
                ),
                DeliveryContent::Entries(_) => (
                    format!("{folder}/entries/{first:020}-{last:020}.jsonl"),
                    "application/jsonl",
                ),
            };
            let body = delivery.body();
            self.put(&key, media, digest(&body), Stored::Bytes(body))
                .await
        })
    }

    fn newest<'a>(&'a self, log: &'a str, from: u64) -> BoxFuture<'a, Result<NewestCopy, String>> {
        Box::pin(async move {
            match self.last_upload(log, from).await {
                Ok(newest) => Ok(newest),
                Err(Refused::NotAllowed) => Ok(NewestCopy::WriteOnly),
                Err(Refused::Failed(why)) => Err(why),
            }
        })
    }
}

impl ReportRecipient for ObjectStorage {
    fn name(&self) -> &str {
        &self.settings.sink.name
    }

    fn deliver<'a>(&'a self, file: &'a ReportFile) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let key = format!(
                "{}reports/{}/{}",
                self.settings.prefix, file.report, file.name
            );
            self.put(&key, &file.media, file.sha256, Stored::File(file))
                .await
        })
    }
}

/// Texts between two markers. Keys consist of plain characters, so nothing is escaped.
fn between(text: &str, from: &str, to: &str) -> Vec<String> {
    let parts = text.split(from).skip(1);
    parts
        .filter_map(|part| Some(part.split_once(to)?.0.to_owned()))
        .collect()
}

fn cannot_sign(error: impl std::fmt::Display) -> String {
    format!("the request cannot be signed: {error}")
}

fn digest(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}

/// A log's name as part of a key.
fn plain(log: &str) -> String {
    let plain = |c: char| {
        if c.is_ascii_alphanumeric() || "-_.".contains(c) {
            c
        } else {
            '-'
        }
    };
    log.chars().map(plain).collect()
}

/// Format `2026-11-21T14:00:00Z`.
fn whole_seconds(time: OffsetDateTime) -> String {
    let time = time.replace_nanosecond(0).unwrap_or(time);
    time.format(&Rfc3339).unwrap_or_default()
}
