//! The section `[backup]`.

use quorate_control::{BackupSchedule, Recipients, Schedule, StorageSettings};
use quorate_domain::text::USE_PG_DUMP;
use serde::Deserialize;

use super::KeyErrors;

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
        errors: &mut KeyErrors,
    ) -> Option<BackupSchedule> {
        if has_postgres {
            let message = format!("only for SQLite; remove this table. {USE_PG_DUMP}");
            errors.add("backup", message);
            return None;
        }
        let storage = storages.iter().find(|storage| storage.name == self.storage);
        if storage.is_none() {
            errors.add("backup.storage", "expected the name of a [[storage]] block");
        }
        if self.keep == Some(0) {
            errors.add("backup.keep", "expected 1 or more");
        }
        if self.encrypt_to.is_empty() && !self.allow_unencrypted {
            let message = "missing; a backup has the signing key and password hashes. Add a public key \
                           of age, or set allow_unencrypted = true";
            errors.add("backup.encrypt_to", message);
        }
        let recipients = Recipients::parse(self.encrypt_to);
        let recipients = recipients.map_err(|message| errors.add("backup.encrypt_to", message));
        let timing = Schedule::new(&self.cron, self.time_zone.as_deref().unwrap_or("UTC"), 0);
        let timing = timing.map_err(|(key, message)| errors.add(format!("backup.{key}"), message));
        Some(BackupSchedule {
            storage: storage?.clone(),
            timing: timing.ok()?,
            keep: self.keep,
            recipients: recipients.ok()?,
        })
    }
}
