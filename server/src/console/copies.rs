//! Creates the configured destinations of audit copies and reports, and checks whether they are
//! reachable.

use std::{path::Path, sync::Arc};

use anyhow::Context as _;
use futures::future::BoxFuture;
use quorate_audit_sinks::{
    ObjectStorage, ObjectStorageSettings, Syslog, SyslogSettings, TlsCredentials, Webhook,
    WebhookSettings,
};
use quorate_control::{
    AuditSink, CopyKind, FileSink, ReportFile, ReportPlan, ReportRecipient, SinkSettings,
    StorageSettings,
};
use quorate_model::Secret;

use crate::configuration::{
    Certificates, CopyContent, CopyDestination, CopyTarget, storage_recipient,
};

/// Destinations of copies and of reports.
#[derive(Default)]
pub struct Destinations {
    pub copies: Vec<Arc<dyn AuditSink>>,
    pub recipients: Vec<Arc<dyn ReportRecipient>>,
}

/// A destination by its protocol.
enum DestinationClient {
    File(FileSink),
    Webhook(Webhook),
    Syslog(Syslog),
    ObjectStorage(ObjectStorage),
}

/// Creates the configured destinations.
///
/// # Errors
/// If a secret or certificate cannot be read or used.
pub fn destinations(copies: &[CopyDestination]) -> anyhow::Result<Destinations> {
    let mut destinations = Destinations::default();
    for destination in copies {
        let client =
            client(destination).with_context(|| format!("audit.copies: {}", destination.name))?;
        let wants_reports = destination.what == CopyContent::Reports;
        match client {
            DestinationClient::File(file) => destinations.copies.push(Arc::new(file)),
            DestinationClient::Syslog(syslog) => destinations.copies.push(Arc::new(syslog)),
            DestinationClient::Webhook(client) if wants_reports => {
                destinations.recipients.push(Arc::new(client))
            }
            DestinationClient::Webhook(client) => destinations.copies.push(Arc::new(client)),
            DestinationClient::ObjectStorage(client) if wants_reports => {
                destinations.recipients.push(Arc::new(client))
            }
            DestinationClient::ObjectStorage(client) => destinations.copies.push(Arc::new(client)),
        }
    }
    Ok(destinations)
}

/// The storages that receive reports.
#[must_use]
pub fn report_storages(
    storages: &[StorageSettings],
    reports: &[ReportPlan],
) -> Vec<Arc<dyn ReportRecipient>> {
    let mut recipients: Vec<Arc<dyn ReportRecipient>> = Vec::new();
    for settings in storages {
        let name = storage_recipient(&settings.name);
        if reports.iter().any(|plan| plan.deliver_to.contains(&name)) {
            let settings = settings.clone();
            recipients.push(Arc::new(ReportStorage { name, settings }));
        }
    }
    recipients
}

/// A storage as a recipient of reports.
struct ReportStorage {
    name: String,
    settings: StorageSettings,
}

impl ReportRecipient for ReportStorage {
    fn name(&self) -> &str {
        &self.name
    }

    fn deliver<'a>(&'a self, file: &'a ReportFile) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let storage = self.settings.connect().map_err(|error| error.to_string())?;
            let name = format!("reports/{}/{}", file.report, file.name);
            let stored = storage.upload(&name, &file.path).await;
            stored.map(|_| ()).map_err(|error| error.to_string())
        })
    }
}

/// Checks each destination without sending a copy. Returns its name, and the reason if it is
/// unreachable.
pub async fn diagnose(copies: &[CopyDestination]) -> Vec<(String, Result<(), String>)> {
    let one = async |destination: &CopyDestination| {
        let result = match client(destination) {
            Ok(DestinationClient::File(file)) => file.diagnose(),
            Ok(DestinationClient::Webhook(webhook)) => webhook.diagnose().await,
            Ok(DestinationClient::Syslog(syslog)) => syslog.diagnose().await,
            Ok(DestinationClient::ObjectStorage(objects)) => objects.diagnose().await,
            Err(error) => Err(format!("{error:#}")),
        };
        (
            format!("{}: {}", destination.name, destination.to.description()),
            result,
        )
    };
    futures::future::join_all(copies.iter().map(one)).await
}

/// The copies that cannot reveal a restore of `data_dir`: the name of each, and the reason.
pub async fn blind_to_restore(
    copies: &[CopyDestination],
    data_dir: &Path,
) -> Vec<(String, &'static str)> {
    let mut blind = Vec::new();
    for destination in copies
        .iter()
        .filter(|destination| destination.what != CopyContent::Reports)
    {
        let why = match (&destination.to, client(destination)) {
            (CopyTarget::File(path), _) if is_inside(path, data_dir) => {
                "it is in the data directory"
            }
            (_, Ok(DestinationClient::Webhook(_) | DestinationClient::Syslog(_))) => {
                "Quorate cannot read it back"
            }
            (_, Ok(DestinationClient::ObjectStorage(objects))) => {
                if !objects.is_write_only().await {
                    continue;
                }
                "its access key cannot list and read objects"
            }
            _ => continue,
        };
        blind.push((destination.name.clone(), why));
    }
    blind
}

fn is_inside(file: &Path, folder: &Path) -> bool {
    let resolved = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let parent = file.parent().map(resolved);
    parent.is_some_and(|parent| parent.starts_with(resolved(folder)))
}

fn client(destination: &CopyDestination) -> anyhow::Result<DestinationClient> {
    let sink = sink_settings(destination);
    let tls = tls(&destination.certificates)?;
    Ok(match &destination.to {
        CopyTarget::File(path) => DestinationClient::File(FileSink::with(path.clone(), sink)),
        CopyTarget::Webhook {
            url,
            token_file,
            secret_file,
        } => DestinationClient::Webhook(Webhook::new(WebhookSettings {
            sink,
            url: url.clone(),
            token: token_file.as_deref().map(secret).transpose()?,
            secret: secret_file.as_deref().map(secret).transpose()?,
            tls,
        })?),
        CopyTarget::Syslog {
            transport,
            host,
            port,
        } => DestinationClient::Syslog(Syslog::new(SyslogSettings {
            sink,
            transport: *transport,
            host: host.clone(),
            port: *port,
            tls,
        })?),
        CopyTarget::Objects {
            endpoint,
            bucket,
            prefix,
            region,
            access_key,
            secret_key_file,
            only_new,
            lock,
        } => DestinationClient::ObjectStorage(ObjectStorage::new(ObjectStorageSettings {
            sink,
            endpoint: endpoint.clone(),
            bucket: bucket.clone(),
            prefix: prefix.clone(),
            region: region.clone(),
            key_id: access_key.clone(),
            secret: secret(secret_key_file)?,
            only_new: *only_new,
            lock: *lock,
            tls,
        })?),
    })
}

fn sink_settings(destination: &CopyDestination) -> SinkSettings {
    let mut settings = SinkSettings::new(&destination.name);
    settings.alarm_after = destination.alarm_after;
    settings.acknowledges = !matches!(destination.to, CopyTarget::Syslog { .. });
    let to = destination.to.description();
    match destination.what {
        CopyContent::Checkpoints => settings.name = format!("{}: {to}", destination.name),
        CopyContent::Entries => {
            settings.kind = CopyKind::Entries;
            settings.name = format!("{}: entries to {to}", destination.name);
        }
        // Report plans refer to it by this name.
        CopyContent::Reports => {}
    }
    settings
}

fn tls(files: &Certificates) -> anyhow::Result<TlsCredentials> {
    let authorities = files.ca_file.as_deref().map(text).transpose()?;
    let identity = match (&files.cert_file, &files.key_file) {
        (Some(certificate), Some(key)) => {
            let both = format!("{}\n{}", text(certificate)?, text(key)?);
            Some(Secret::new(both))
        }
        _ => None,
    };
    Ok(TlsCredentials {
        authorities,
        identity,
    })
}

/// The trimmed content of a file, which must not be empty.
pub fn secret(path: &Path) -> anyhow::Result<Secret> {
    let text = text(path)?;
    let text = text.trim();
    anyhow::ensure!(!text.is_empty(), "{} is empty", path.display());
    Ok(Secret::new(text))
}

pub fn text(path: &Path) -> anyhow::Result<String> {
    quorate_limits::read_text(path).with_context(|| format!("cannot read {}", path.display()))
}
