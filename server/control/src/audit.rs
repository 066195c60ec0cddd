//! Reading the audit log: who may, and what is recorded about it. Also its copies, reports and
//! retention.

use std::sync::Arc;

use quorate_audit_log::{
    Draft, MAX_PAGE_SIZE, copies,
    export::{self, ExportOptions},
    proofs, reading, reports, retention,
};
use quorate_model::{
    AuthMethod, ClusterName, Permission,
    audit::{AuditAction, Entry, Filter, LogStatus, Row, SearchPosition},
};

use crate::{
    AuditSink, ControlError, Core, Export, Format, Language, Monitor, Operator, Page, ReportPlan,
    ReportRecipient, Result, Retention,
};

pub(crate) mod administration;

/// The audit log for people who may read it.
#[derive(Clone)]
pub struct AuditLog {
    pub(crate) core: Arc<Core>,
    pub(crate) monitor: Monitor,
}

impl AuditLog {
    /// Entries with `seq > after`, oldest first.
    ///
    /// # Errors
    /// `NotAllowed` without permission to read the log (all of it, or of the filter's cluster).
    pub async fn entries(
        &self,
        operator: &Operator,
        filter: &Filter,
        after: u64,
        limit: u32,
    ) -> Result<Page<Entry>> {
        self.may_read(operator, filter.cluster.as_deref()).await?;
        self.record_reading(operator, filter).await;
        let limit = limit.clamp(1, MAX_PAGE_SIZE);
        let items = reading::entries(&self.core.log, filter, after, limit + 1).await?;
        Ok(Page::of(items, limit, |entry| entry.seq))
    }

    /// Rows with `seq < before`, newest first. A row is an intent with its outcome.
    ///
    /// # Errors
    /// As [`AuditLog::entries`].
    pub async fn rows(
        &self,
        operator: &Operator,
        filter: &Filter,
        before: Option<u64>,
        limit: u32,
    ) -> Result<Page<Row>> {
        self.may_read(operator, filter.cluster.as_deref()).await?;
        self.record_reading(operator, filter).await;
        let limit = limit.clamp(1, MAX_PAGE_SIZE);
        let items = reading::rows(&self.core.log, filter, before, limit + 1).await?;
        Ok(Page::of(items, limit, |row| row.entry.seq))
    }

    /// Like [`AuditLog::rows`], for filters that no index serves: reads at most `step` entries. If
    /// the page has no cursor and older entries remain, also returns where to continue.
    ///
    /// # Errors
    /// As [`AuditLog::entries`].
    pub async fn search(
        &self,
        operator: &Operator,
        filter: &Filter,
        before: Option<u64>,
        step: u64,
        limit: u32,
    ) -> Result<(Page<Row>, Option<SearchPosition>)> {
        self.may_read(operator, filter.cluster.as_deref()).await?;
        self.record_reading(operator, filter).await;
        let limit = limit.clamp(1, MAX_PAGE_SIZE);
        let (items, paused) =
            reading::search(&self.core.log, filter, before, step, limit + 1).await?;
        let page = Page::of(items, limit, |row| row.entry.seq);
        let paused = paused.filter(|_| page.next.is_none());
        Ok((page, paused))
    }

    /// One entry, the related entry of its row, and the exact stored bytes as text. For an outcome,
    /// the row's entry is its intent.
    ///
    /// # Errors
    /// `NotFound`, or as [`AuditLog::entries`].
    pub async fn entry(&self, operator: &Operator, seq: u64) -> Result<(Row, String)> {
        let found = reading::stored(&self.core.log, seq).await?;
        let cluster = found.as_ref().and_then(|(entry, _)| entry.cluster.clone());
        let name = cluster.as_ref().map(ClusterName::as_str);
        self.may_read(operator, name).await?;
        let conditions = Filter {
            cluster: name.map(str::to_owned),
            ..Filter::default()
        };
        self.record_reading(operator, &conditions).await;
        let missing = || ControlError::not_found("audit entry", &seq.to_string());
        let (entry, bytes) = found.ok_or_else(missing)?;
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let row = reading::row_of(&self.core.log, &entry, bytes).await?;
        Ok((row.ok_or_else(missing)?, text))
    }

    /// Number of entries in the log.
    ///
    /// # Errors
    /// `NotAllowed` without permission to read the log of any cluster.
    pub async fn size(&self, operator: &Operator) -> Result<u64> {
        self.require_access_somewhere(operator).await?;
        Ok(reading::size(&self.core.log).await?)
    }

    /// Status of the log: how far it is signed and copied, and what is wrong with it.
    ///
    /// # Errors
    /// `NotAllowed` without permission to read the log of any cluster.
    pub async fn status(&self, operator: &Operator) -> Result<LogStatus> {
        self.require_access_somewhere(operator).await?;
        Ok(self.core.log.status(self.core.now()).await?)
    }

    /// The newest signed checkpoint, as a note; `None` before the first.
    ///
    /// # Errors
    /// As [`AuditLog::status`].
    pub async fn checkpoint(&self, operator: &Operator) -> Result<Option<String>> {
        self.require_access_somewhere(operator).await?;
        Ok(proofs::newest(&self.core.log).await?)
    }

    /// Signs the log now and returns the checkpoint as a note; `None` for an empty log.
    ///
    /// # Errors
    /// `AuditUnavailable`, or as [`AuditLog::status`].
    pub async fn sign(&self, operator: &Operator) -> Result<Option<String>> {
        self.require_access_somewhere(operator).await?;
        Ok(self.core.log.sign().await?)
    }

    /// Every public key that has signed the log, as text.
    ///
    /// # Errors
    /// As [`AuditLog::status`].
    pub async fn keys(&self, operator: &Operator) -> Result<Vec<String>> {
        self.require_access_somewhere(operator).await?;
        Ok(proofs::keys(&self.core.log).await?)
    }

    /// An inclusion proof for entry `seq`, and the entry's exact bytes. Signs a new checkpoint if
    /// the newest one does not cover the entry yet.
    ///
    /// # Errors
    /// `NotFound`, `AuditUnavailable`, or as [`AuditLog::entries`].
    pub async fn proof(&self, operator: &Operator, seq: u64) -> Result<(String, Vec<u8>)> {
        let (row, _) = self.entry(operator, seq).await?;
        let cluster = row.entry.cluster.as_ref().map(ClusterName::as_str);
        self.may_read(operator, cluster).await?;
        Ok(proofs::of_entry(&self.core.log, seq).await?)
    }

    /// Exports the entries that match `filter`, up to the checkpoint of size `upto`, or up to now.
    ///
    /// # Errors
    /// As [`AuditLog::export_in`].
    pub async fn export(
        &self,
        operator: &Operator,
        format: Format,
        filter: &Filter,
        upto: Option<u64>,
    ) -> Result<Export> {
        self.export_in(operator, Language::English, format, filter, upto)
            .await
    }

    /// Like [`AuditLog::export`], with the language of the report.
    ///
    /// # Errors
    /// `NotFound` if there is no checkpoint of that size, `Invalid` for an empty log, `NotAllowed`
    /// as in [`AuditLog::entries`], `AuditUnavailable` if the log was tampered with or cannot record
    /// this export: an export that is not audited is not released.
    pub async fn export_in(
        &self,
        operator: &Operator,
        language: Language,
        format: Format,
        filter: &Filter,
        upto: Option<u64>,
    ) -> Result<Export> {
        let log = &self.core.log;
        let cluster = filter.cluster.as_deref();
        self.may_read(operator, cluster).await?;
        let options = ExportOptions {
            format,
            language,
            made_by: operator.actor.name.clone(),
        };
        let export = export::create(log, &options, filter, upto).await?;
        // Check again: the export may have taken minutes, and permissions may have changed.
        self.may_read(operator, cluster).await?;
        log.append(export::draft(operator, format, filter, &export))
            .await?;
        Ok(export)
    }

    /// Starts copying the log to these destinations: see [`copies::start`].
    ///
    /// # Errors
    /// `Store`. Failures of copies are not errors here: they are shown in the status.
    pub async fn start_copies(&self, destinations: Vec<Arc<dyn AuditSink>>) -> Result<()> {
        Ok(copies::start(&self.core.log, destinations).await?)
    }

    /// Starts creating and delivering these reports on schedule. Also delivers what was still
    /// queued when the previous run stopped.
    pub fn start_reports(&self, plans: Vec<ReportPlan>, recipients: Vec<Arc<dyn ReportRecipient>>) {
        reports::start(&self.core.log, plans, recipients);
    }

    /// Starts removing old entries according to `retention`.
    pub fn start_retention(&self, retention: Retention) {
        retention::start(&self.core.log, retention);
    }

    /// Records that `operator` reads the log, at most four times an hour per session or token and part
    /// of the log. Commands on Quorate's own machine are not recorded: their user can read the file
    /// itself. If the entry cannot be written, reading still works.
    async fn record_reading(&self, operator: &Operator, filter: &Filter) {
        if matches!(
            operator.actor.means,
            AuthMethod::CommandLine | AuthMethod::Console
        ) {
            return;
        }
        let log = &self.core.log;
        let session = operator.session.as_deref().unwrap_or_default();
        let cluster = filter.cluster.as_deref().unwrap_or("*");
        let reader = format!(
            "{} {} {session} {cluster}",
            operator.actor.issuer, operator.actor.subject
        );
        if !reading::is_new_reader(log, reader) {
            return;
        }
        let text = match &filter.cluster {
            Some(cluster) => format!("Read the audit log of {cluster}."),
            None => "Read the audit log.".to_owned(),
        };
        let mut draft = Draft::access(operator, AuditAction::AuditRead, text).of_filter(filter);
        draft.sent = export::filter_value(filter);
        if let Err(error) = log.append(draft).await {
            tracing::error!(%error, "cannot record that the audit log was read");
        }
    }

    /// Requires permission to read the log of at least one cluster.
    async fn require_access_somewhere(&self, operator: &Operator) -> Result<()> {
        for monitor in self.monitor.clusters.values() {
            let scope = monitor.scope();

            if self
                .monitor
                .access
                .has_permission(operator, Permission::ReadAudit, Some(scope.get()))
                .await?
            {
                return Ok(());
            }
        }
        self.may_read(operator, None).await
    }

    async fn may_read(&self, operator: &Operator, cluster: Option<&str>) -> Result<()> {
        let name = cluster.map(ClusterName::from);
        self.monitor
            .require_permission(
                operator,
                Permission::ReadAudit,
                name.as_ref(),
                AuditAction::ReadAudit,
            )
            .await
    }
}
