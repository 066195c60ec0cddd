//! `[audit]`: where copies of the audit log are sent, which reports are created on a schedule, and
//! how long entries are kept.

use quorate_control::{ReportPlan, Retention, StorageSettings};
use serde::Deserialize;
use url::Url;

use super::{Listen, Problems};

mod destinations;
mod reports;
mod retention;
mod self_reference;

use destinations::CopySection;
pub use destinations::{Certificates, CopyContent, Destination, Target};
use reports::ReportSection;
pub use reports::storage_recipient;
use retention::RetentionSection;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuditSection {
    copies: Vec<CopySection>,
    reports: Vec<ReportSection>,
    retention: Option<RetentionSection>,
}

impl AuditSection {
    pub fn read(
        self,
        storages: &[StorageSettings],
        problems: &mut Problems,
    ) -> (Vec<Destination>, Vec<ReportPlan>, Option<Retention>) {
        let copies = self.copies.into_iter().map(CopySection::destination);
        let destinations = unique("audit.copies", copies, |it| &it.name, problems);
        let reports = self.reports.into_iter();
        let reports = reports.map(|report| report.plan(&destinations, storages));
        let plans = unique("audit.reports", reports, |it| &it.name, problems);
        let retention = self.retention.and_then(|it| it.retention(problems));
        (destinations, plans, retention)
    }
}

/// The valid blocks of a list. Reports the problems of the others, and names that occur twice.
fn unique<T>(
    key: &str,
    blocks: impl Iterator<Item = Result<T, String>>,
    name: impl Fn(&T) -> &str,
    problems: &mut Problems,
) -> Vec<T> {
    let blocks: Vec<_> = blocks.collect();
    let names = blocks.iter().map(|it| it.as_ref().map_or("", &name));
    problems.check_unique(key, names);
    let mut valid = Vec::new();
    for block in blocks {
        match block {
            Ok(block) => valid.push(block),
            Err(problem) => problems.add(key, problem),
        }
    }
    valid
}

/// Whether `name` can be part of file names and metrics.
pub fn is_plain_name(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    (1..=60).contains(&name.len()) && name.chars().all(is_plain)
}

/// Rejects copies that Quorate would send to itself, because nothing would store them.
pub fn check_targets(
    destinations: &[Destination],
    external: Option<&Url>,
    listen: Option<&Listen>,
    problems: &mut Problems,
) {
    let is_own = |url: &Url| {
        let is_listener = match listen {
            Some(Listen::Tcp(address)) => self_reference::reaches_listener(url, *address),
            _ => false,
        };
        is_listener || external.is_some_and(|external| external.origin() == url.origin())
    };
    for Destination { name, to, .. } in destinations {
        if to.url().is_some_and(is_own) {
            let problem = "this is Quorate's own URL; use another destination";
            problems.add("audit.copies", format!("{name}: {problem}"));
        }
    }
}
