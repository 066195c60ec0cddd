//! Scheduled reports: when one is due, which period it covers, and whether it was delivered. Each
//! report covers the time since the previous one. After downtime, one report covers everything that
//! was missed.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_audit_report::Language;
use quorate_model::{
    Timestamp,
    audit::{AuditAction, Filter, Outcome, ReportStatus},
};
use quorate_schedule::{Schedule, was_clock_wrong};
use serde_json::json;

use self::state::{ReportState, ReportStates};
use crate::{
    Draft, Log, LogError,
    export::{self, ExportOptions, Format},
};

mod delivery;
pub(crate) mod outbox;
pub(crate) mod state;

pub(super) use delivery::DeliveryStatuses;
pub use delivery::ReportRecipient;
pub use outbox::ReportFile;

/// How often to check for due reports, and to retry failed ones.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// A scheduled report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportPlan {
    /// Prefix of its file names: letters, digits, `-` and `_`.
    pub name: String,
    pub timing: Schedule,
    pub format: Format,
    pub language: Language,
    /// Conditions on entries. The schedule sets the time range.
    pub filter: Filter,
    /// Names of its recipients.
    pub deliver_to: Vec<String>,
}

/// Report status for the interface.
pub(super) type ReportStatuses = Arc<Mutex<Vec<ReportStatus>>>;

/// Starts creating and delivering these reports on schedule. Also delivers what was still queued
/// when the previous run stopped.
pub fn start(log: &Log, plans: Vec<ReportPlan>, recipients: Vec<Arc<dyn ReportRecipient>>) {
    for recipient in recipients {
        let delivery_loop = delivery::run(log.clone(), recipient);
        log.tasks.loops.spawn(delivery_loop);
    }
    if !plans.is_empty() {
        log.tasks.loops.spawn(run(log.clone(), plans));
    }
}

/// Creates the report from `from` to `due` and returns its file name. The audit entry is written
/// before the report is queued.
async fn create(
    log: &Log,
    plan: &ReportPlan,
    from: Timestamp,
    due: Timestamp,
) -> Result<String, LogError> {
    let filter = Filter {
        from: Some(from),
        to: Some(due),
        ..plan.filter.clone()
    };
    let options = ExportOptions {
        format: plan.format,
        language: plan.language,
        made_by: format!("Quorate, by the schedule {}", plan.name),
    };
    let made = export::create(log, &options, &filter, None).await?;
    let mut sent = export::sent(plan.format, &filter, &made);
    let (ending, entries, size) = (plan.format.extension(), made.entries, made.size);
    let file = format!("{}-{}.{ending}", plan.name, due.day());
    let data = log.data_dir.clone();
    let pending = outbox::write(
        data.clone(),
        plan.deliver_to.clone(),
        plan.name.clone(),
        due,
        file.clone(),
        plan.format.media(),
        &made,
    );
    let pending = pending.await?;
    let text = format!(
        "Created the report {} up to {}: {entries} of {size} entries.",
        plan.name,
        due.in_words()
    );
    let mut draft = Draft::console(AuditAction::AuditReportMade, text).of_filter(&filter);
    if let Some(fields) = sent.as_object_mut() {
        fields.insert("report".to_owned(), json!(plan.name));
        fields.insert("file".to_owned(), json!(file));
        fields.insert("deliver_to".to_owned(), json!(plan.deliver_to));
    }
    draft.sent = sent;
    draft.outcome = Some(Outcome::Succeeded);
    if let Err(error) = log.append(draft).await {
        pending.discard().await;
        return Err(error);
    }
    pending.post(data).await?;
    Ok(file)
}

async fn run(log: Log, plans: Vec<ReportPlan>) {
    let mut states = ReportStates::read(log.files.clone()).await;
    let mut failing = std::collections::BTreeSet::new();
    loop {
        let mut shown = Vec::new();
        for plan in &plans {
            let error = create_due_report(&log, plan, &mut states).await;
            record_transition(&log, plan, &mut failing, error.as_deref()).await;
            shown.push(report_status(plan, &states, log.now(), error));
        }
        *log.reports.lock() = shown;
        tokio::select! {
            () = log.tasks.stopping.cancelled() => return,
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
    }
}

/// Creates all due reports. Returns a readable reason if that failed.
async fn create_due_report(
    log: &Log,
    plan: &ReportPlan,
    states: &mut ReportStates,
) -> Option<String> {
    // The report would get the name of an earlier one, and replace it in the storage.
    if log.clock_check.is_behind() {
        return None;
    }
    let due = plan.timing.previous(log.now())?;
    let Some(made) = states.of(&plan.name) else {
        // The first report is due at the next scheduled time; the plan does not cover the time
        // before it.
        return states.put(&plan.name, ReportState::since(due)).await.err();
    };
    if was_clock_wrong(made.up_to, log.now()) {
        let restarted = ReportState {
            up_to: due,
            ..made.clone()
        };
        return states.put(&plan.name, restarted).await.err();
    }
    let from = made.up_to;
    if from >= due {
        return None;
    }
    let file = match create(log, plan, from, due).await {
        Ok(file) => file,
        Err(error) => return Some(error_chain(&error)),
    };
    let made = ReportState {
        up_to: due,
        newest: Some((due, file)),
    };
    states.put(&plan.name, made).await.err()
}

/// Includes the cause: a full, missing or inaccessible folder is something people can fix.
fn error_chain(error: &LogError) -> String {
    let mut text = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(error) = cause {
        text.push_str(&format!(": {error}"));
        cause = error.source();
    }
    text
}

/// Records when a report starts to fail, and when it works again.
async fn record_transition(
    log: &Log,
    plan: &ReportPlan,
    failing: &mut std::collections::BTreeSet<String>,
    error: Option<&str>,
) {
    let was_failing = failing.contains(&plan.name);
    let draft = match error {
        Some(error) if !was_failing => {
            failing.insert(plan.name.clone());
            let text = format!("Cannot create the report {}: {error}.", plan.name);
            Draft::console(AuditAction::AuditReportFailed, text).with_outcome(Outcome::Failed)
        }
        None if failing.remove(&plan.name) => {
            let text = format!("The report {} can be created again.", plan.name);
            Draft::console(AuditAction::AuditReportRestored, text)
        }
        _ => return,
    };
    log.append_or_warn(draft).await;
}

fn report_status(
    plan: &ReportPlan,
    states: &ReportStates,
    now: Timestamp,
    error: Option<String>,
) -> ReportStatus {
    let newest = states.of(&plan.name).and_then(|made| made.newest.as_ref());
    ReportStatus {
        name: plan.name.clone(),
        next: plan.timing.next(now).unwrap_or_default(),
        last: newest.map(|(due, _)| *due),
        file: newest.map(|(_, file)| file.clone()),
        error,
    }
}
