//! The section `[backup]`.

use quorate_control::{BackupSchedule, Recipients, Schedule, StorageSettings};
use quorate_domain::text::USE_PG_DUMP;
use serde::Deserialize;

use super::Problems;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BackupSection {
    storage: String,
    cron: String,
    time_zone: Option<String>,
    keep: Option<usize>,
    encrypt_to: Vec<String>,
    allow_unencrypted: bool,
}

impl BackupSection {
    pub fn read(
        self,
        storages: &[StorageSettings],
        has_postgres: bool,
        problems: &mut Problems,
    ) -> Option<BackupSchedule> {
        if has_postgres {
            let problem = format!("only for SQLite; remove this table. {USE_PG_DUMP}");
            problems.add("backup", problem);
            return None;
        }
        let storage = storages.iter().find(|it| it.name == self.storage);
        if storage.is_none() {
            problems.add("backup.storage", "expected the name of a [[storage]] block");
        }
        if self.keep == Some(0) {
            problems.add("backup.keep", "expected 1 or more");
        }
        if self.encrypt_to.is_empty() && !self.allow_unencrypted {
            let problem = "missing; a backup has the signing key and password hashes. Add a public key \
                           of age, or set allow_unencrypted = true";
            problems.add("backup.encrypt_to", problem);
        }
        let recipients = Recipients::parse(self.encrypt_to);
        let recipients = recipients.map_err(|problem| problems.add("backup.encrypt_to", problem));
        let timing = Schedule::new(&self.cron, self.time_zone.as_deref().unwrap_or("UTC"), 0);
        let timing =
            timing.map_err(|(key, problem)| problems.add(format!("backup.{key}"), problem));
        Some(BackupSchedule {
            storage: storage?.clone(),
            timing: timing.ok()?,
            keep: self.keep,
            recipients: recipients.ok()?,
        })
    }
}
