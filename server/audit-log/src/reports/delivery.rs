//! The delivery loop of one recipient: delivers queued reports, oldest first, with retries, and
//! quarantines those that can no longer be delivered. Each of these writes an audit entry, and so
//! do the first failure and the recovery of deliveries.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use quorate_model::audit::{AuditAction, DeliveryStatus, Outcome};
use serde_json::json;

use super::{
    ReportFile, outbox,
    outbox::{DeliveryManifest, OutboxError},
};
use crate::{Draft, Log};

/// How often to check for queued reports.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// First pause after a failed delivery; it doubles up to the maximum.
const RETRY_FIRST: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_secs(10 * 60);
/// Maximum time for one file, whatever timeout the recipient sets.
const FILE_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Age at which an undelivered report is deleted: 400 days.
const GIVE_UP_AFTER_MS: u64 = 400 * 86_400_000;

/// An external destination for reports.
pub trait ReportRecipient: Send + Sync {
    /// Its name in report plans.
    fn name(&self) -> &str;

    /// Delivers one file. Returns `Ok` only once it is stored. A file may be delivered twice: its
    /// name and digest identify it. The error is a readable reason without secrets.
    fn deliver<'a>(&'a self, file: &'a ReportFile) -> BoxFuture<'a, Result<(), String>>;
}

/// Delivery status by recipient.
pub(crate) type DeliveryStatuses = Arc<Mutex<BTreeMap<String, DeliveryStatus>>>;

pub(super) async fn run(log: Log, recipient: Arc<dyn ReportRecipient>) {
    let mut status = DeliveryStatus {
        to: recipient.name().to_owned(),
        ..DeliveryStatus::default()
    };
    let mut attempts = FailedAttempts::default();
    let mut pause = None;
    loop {
        let ended = deliver_queued(&log, &*recipient, &mut status, &mut attempts).await;
        record_transition(&log, &status, ended.as_ref().err()).await;
        pause = match &ended {
            Ok(()) => None,
            Err(_) => Some(pause.map_or(RETRY_FIRST, |pause: Duration| (pause * 2).min(RETRY_MAX))),
        };
        status.error = ended.err();
        show(&log, &status);
        tokio::select! {
            () = log.tasks.stopping.cancelled() => return,
            () = tokio::time::sleep(pause.unwrap_or(CHECK_INTERVAL)) => {}
        }
    }
}

/// Delivers all queued reports; returns a readable reason if something failed.
///
/// A rejected report does not block the others: the next one is tried as well. Only if that fails
/// too, the recipient itself has a problem, and all reports wait.
async fn deliver_queued(
    log: &Log,
    recipient: &dyn ReportRecipient,
    status: &mut DeliveryStatus,
    attempts: &mut FailedAttempts,
) -> Result<(), String> {
    let found = outbox::read(&log.data_dir, recipient.name()).await;
    let found = found.map_err(|error| super::error_chain(&error))?;
    status.waiting = u64::try_from(found.waiting.len()).unwrap_or(u64::MAX);
    status.set_aside = found.quarantined;
    for (folder, why) in found.broken {
        quarantine(log, recipient, &folder, json!({}), &why, status).await?;
    }
    let mut failed = None;
    for delivery in attempts.in_order(found.waiting) {
        let folder = delivery.folder().to_path_buf();
        let permit = log.deletion_permit().await;
        if permit.is_some_and(|permit| permit.now().since(delivery.due) > GIVE_UP_AFTER_MS) {
            give_up(log, recipient, delivery).await?;
        } else {
            let facts = sent(recipient, &delivery);
            // If Quorate stops during a delivery, it repeats it after the next start.
            let delivered = tokio::select! {
                () = log.tasks.stopping.cancelled() => return Ok(()),
                delivered = deliver(log, recipient, delivery, status) => delivered,
            };
            match delivered {
                Ok(()) => {}
                Err(DeliveryError::Broken(why)) => {
                    quarantine(log, recipient, &folder, facts, &why, status).await?;
                }
                Err(DeliveryError::Unavailable(why)) => return Err(why),
                Err(DeliveryError::Rejected(why)) => {
                    attempts.failed(folder);
                    match failed {
                        Some(first) => return Err(first),
                        None => failed = Some(why),
                    }
                    continue;
                }
            }
        }
        status.waiting = status.waiting.saturating_sub(1);
        show(log, status);
    }
    failed.map_or(Ok(()), Err)
}

/// Failed attempts per report folder since startup.
#[derive(Default)]
struct FailedAttempts(BTreeMap<PathBuf, u32>);

impl FailedAttempts {
    fn failed(&mut self, folder: PathBuf) {
        let attempts = self.0.entry(folder).or_default();
        *attempts = attempts.saturating_add(1);
    }

    /// Sorts by fewest attempts, then by age.
    fn in_order(&mut self, mut waiting: Vec<DeliveryManifest>) -> Vec<DeliveryManifest> {
        self.0
            .retain(|folder, _| waiting.iter().any(|delivery| delivery.folder() == folder));
        waiting.sort_by_key(|delivery| self.0.get(delivery.folder()).copied().unwrap_or_default());
        waiting
    }
}

/// Why a report was not delivered.
enum DeliveryError {
    /// Its files are missing or were modified.
    Broken(String),
    /// The recipient rejected it.
    Rejected(String),
    /// A local file or the audit log is not available.
    Unavailable(String),
}

impl From<OutboxError> for DeliveryError {
    fn from(unfit: OutboxError) -> Self {
        match unfit {
            OutboxError::Broken(why) => Self::Broken(why),
            OutboxError::Unreadable(why) => Self::Unavailable(why),
        }
    }
}

async fn deliver(
    log: &Log,
    recipient: &dyn ReportRecipient,
    delivery: DeliveryManifest,
    status: &mut DeliveryStatus,
) -> Result<(), DeliveryError> {
    for file in delivery.files().await? {
        let delivered = tokio::time::timeout(FILE_TIMEOUT, recipient.deliver(&file)).await;
        let delivered = delivered.unwrap_or_else(|_| Err("no response in time".to_owned()));
        delivered.map_err(DeliveryError::Rejected)?;
    }
    let text = format!("Delivered {} to {}.", delivery.name(), recipient.name());
    let mut draft =
        Draft::console(AuditAction::AuditReportDelivered, text).with_outcome(Outcome::Succeeded);
    draft.sent = sent(recipient, &delivery);
    record(log, draft)
        .await
        .map_err(DeliveryError::Unavailable)?;
    status.last = Some(delivery.name().to_owned());
    status.at = Some(log.now());
    delivery.remove().await;
    Ok(())
}

/// Quarantines a report that cannot be delivered as it was created, so that it does not block
/// others, and records that. `sent` is what is known about the report.
async fn quarantine(
    log: &Log,
    recipient: &dyn ReportRecipient,
    folder: &Path,
    mut sent: serde_json::Value,
    why: &str,
    status: &mut DeliveryStatus,
) -> Result<(), String> {
    if !outbox::is_undeliverable(folder).await? {
        return Ok(());
    }
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let to = recipient.name();
    let text = format!("The report {name} is damaged and was not delivered to {to}: {why}.");
    if let Some(fields) = sent.as_object_mut() {
        fields.insert("to".to_owned(), json!(to));
        fields.insert("folder".to_owned(), json!(name));
    }
    let mut draft =
        Draft::console(AuditAction::AuditReportSetAside, text).with_outcome(Outcome::Failed);
    draft.sent = sent;
    record(log, draft).await?;
    outbox::quarantine(folder.to_path_buf()).await?;
    status.set_aside = status.set_aside.saturating_add(1);
    show(log, status);
    Ok(())
}

async fn give_up(
    log: &Log,
    recipient: &dyn ReportRecipient,
    delivery: DeliveryManifest,
) -> Result<(), String> {
    let text = format!(
        "{} could not be delivered to {} and is now too old.",
        delivery.name(),
        recipient.name()
    );
    let mut draft =
        Draft::console(AuditAction::AuditReportGivenUp, text).with_outcome(Outcome::Failed);
    draft.sent = sent(recipient, &delivery);
    record(log, draft).await?;
    delivery.remove().await;
    Ok(())
}

fn sent(recipient: &dyn ReportRecipient, delivery: &DeliveryManifest) -> serde_json::Value {
    json!({ "report": delivery.report, "to": recipient.name(), "files": delivery.digests() })
}

/// Records the entry first; the caller goes on only if that worked.
async fn record(log: &Log, draft: Draft) -> Result<(), String> {
    let recorded = log.append(draft).await;
    recorded
        .map(|_| ())
        .map_err(|error| super::error_chain(&error))
}

/// Records when deliveries start to fail, and when they work again.
async fn record_transition(log: &Log, before: &DeliveryStatus, error: Option<&String>) {
    let to = &before.to;
    let draft = match (error, &before.error) {
        (Some(error), None) => {
            let text = format!("Cannot deliver reports to {to}: {error}.");
            Draft::console(AuditAction::AuditDeliveryFailed, text).with_outcome(Outcome::Failed)
        }
        (None, Some(_)) => {
            let text = format!("Delivering reports to {to} works again.");
            Draft::console(AuditAction::AuditDeliveryRestored, text)
        }
        _ => return,
    };
    log.append_or_warn(draft).await;
}

fn show(log: &Log, status: &DeliveryStatus) {
    let waiting = f64::from(u32::try_from(status.waiting).unwrap_or(u32::MAX));
    metrics::gauge!("quorate_audit_reports_waiting", "recipient" => status.to.clone()).set(waiting);
    let mut all = log.deliveries.lock();
    all.insert(status.to.clone(), status.clone());
}
