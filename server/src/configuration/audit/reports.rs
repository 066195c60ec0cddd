//! `[[audit.reports]]`: reports that are created on a schedule.

use quorate_control::{Format, Language, ReportPlan, Schedule, StorageSettings};
use quorate_model::audit::{EntryKind, Filter};
use serde::Deserialize;

use super::{CopyContent, Destination, is_plain_name};

/// The name of a storage as a recipient of reports, which never equals the name of another one.
#[must_use]
pub fn storage_recipient(storage: &str) -> String {
    format!("storage.{storage}")
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ReportSection {
    name: String,
    cron: String,
    time_zone: Option<String>,
    storage: Vec<String>,
    deliver_to: Vec<String>,
    format: Option<String>,
    language: Option<String>,
    cluster: Option<String>,
    actor: Option<String>,
    kinds: Vec<String>,
}

impl ReportSection {
    /// # Errors
    /// Describes the first problem, with the name of the report and the key.
    pub fn plan(
        self,
        destinations: &[Destination],
        storages: &[StorageSettings],
    ) -> Result<ReportPlan, String> {
        let timing = Schedule::new(&self.cron, self.time_zone.as_deref().unwrap_or("UTC"), 0);
        let name = self.name;
        if !is_plain_name(&name) {
            return Err("name: expected letters, digits, - and _, like \"monthly\"".to_owned());
        }
        let wrong = |key: &str, expected: &str| format!("{name}: {key}: expected {expected}");
        let takes_reports = |name: &String| {
            let mut destinations = destinations.iter();
            destinations.any(|it| it.name == *name && it.what == CopyContent::Reports)
        };
        if let Some(other) = self.deliver_to.iter().find(|name| !takes_reports(name)) {
            return Err(format!(
                "{name}: deliver_to: \"{other}\" is not the name of an [[audit.copies]] block with what = \"reports\""
            ));
        }
        let is_storage = |name: &String| storages.iter().any(|storage| storage.name == *name);
        if let Some(other) = self.storage.iter().find(|name| !is_storage(name)) {
            return Err(format!(
                "{name}: storage: there is no [[storage]] block named \"{other}\""
            ));
        }
        if self.deliver_to.is_empty() && self.storage.is_empty() {
            return Err(wrong("storage", "names in storage or deliver_to"));
        }
        let storages = self.storage.iter().map(|name| storage_recipient(name));
        let recipients = self.deliver_to.into_iter().chain(storages);
        let kinds: Option<Vec<EntryKind>> =
            self.kinds.iter().map(|it| EntryKind::parse(it)).collect();
        let format = Format::parse(self.format.as_deref().unwrap_or("pdf"));
        let language = Language::parse(self.language.as_deref().unwrap_or("en"));
        Ok(ReportPlan {
            timing: timing.map_err(|(key, problem)| format!("{name}: {key}: {problem}"))?,
            format: format
                .ok_or_else(|| wrong("format", "pdf, zip, bundle, csv, jsonl or ocsf"))?,
            language: language.ok_or_else(|| wrong("language", "\"en\" or \"zh\""))?,
            filter: Filter {
                cluster: self.cluster,
                actor: self.actor,
                kinds: kinds
                    .ok_or_else(|| wrong("kinds", "intent, outcome, refusal, access or console"))?,
                ..Filter::default()
            },
            deliver_to: recipients.collect(),
            name,
        })
    }
}
