//! What a reload changes, and which keys only a restart applies.

use std::collections::{BTreeMap, BTreeSet};

use quorate_control::Reloaded;
use toml::{Table, Value};

use super::{Configuration, storage_recipient};

/// The sections that a reload applies. A new section needs a restart until it is listed here.
const RELOADED: [&str; 8] = [
    "approvals",
    "backup",
    "clusters",
    "hosts",
    "notify",
    "polling",
    "snapshots",
    "storage",
];

/// The lists whose blocks have names, and the word for one block.
const NAMED: [(&str, &str); 5] = [
    ("clusters", "cluster"),
    ("hosts", "host"),
    ("notify", "receiver"),
    ("snapshots.schedules", "schedule"),
    ("storage", "storage"),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum AppliedBy {
    Reload,
    Restart,
}

impl AppliedBy {
    fn of_section(name: &str) -> Self {
        if RELOADED.contains(&name) {
            Self::Reload
        } else {
            Self::Restart
        }
    }
}

/// All keys that are set, to compare configurations.
#[derive(Clone)]
pub struct ConfiguredKeys(pub Table);

/// The other fields of a configuration show their effect.
impl std::fmt::Debug for ConfiguredKeys {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Keys")
    }
}

impl Configuration {
    /// What differs from the configuration of the last reload, and from that of the start.
    #[must_use]
    pub fn difference(&self, running: &Self, started: &Self) -> Reloaded {
        let old = running.items(AppliedBy::Reload);
        let new = self.items(AppliedBy::Reload);
        let mut reloaded = Reloaded::default();
        for item in differing(&old, &new) {
            match (old.contains_key(&item), new.contains_key(&item)) {
                (false, _) => reloaded.added.push(item),
                (_, false) => reloaded.removed.push(item),
                _ => reloaded.changed.push(item),
            }
        }
        reloaded.needs_restart = differing(
            &started.items(AppliedBy::Restart),
            &self.items(AppliedBy::Restart),
        );
        // Reports keep the storages of the start.
        let has_moved = started.storage.iter().any(|storage| {
            let name = storage_recipient(&storage.name);
            started
                .reports
                .iter()
                .any(|report| report.deliver_to.contains(&name))
                && !self.storage.contains(storage)
        });
        if has_moved && !reloaded.needs_restart.iter().any(|key| key == REPORTS) {
            reloaded.needs_restart.push(REPORTS.to_owned());
        }
        reloaded
    }

    /// This configuration with the sections of `running` that a reload applies.
    #[must_use]
    pub fn with_reloaded(&self, running: &Self) -> Self {
        Self {
            approvals: running.approvals.clone(),
            backup: running.backup.clone(),
            clusters: running.clusters.clone(),
            notify: running.notify.clone(),
            schedules: running.schedules.clone(),
            snapshots: running.snapshots,
            storage: running.storage.clone(),
            version: running.version.clone(),
            ..self.clone()
        }
    }

    /// The keys and named blocks that a reload applies, or those that it does not.
    fn items(&self, applied_by: AppliedBy) -> BTreeMap<String, &Value> {
        let mut items = BTreeMap::new();
        for (name, value) in &self.keys.0 {
            if AppliedBy::of_section(name) == applied_by {
                add_items(&mut items, name.clone(), value);
            }
        }
        items
    }
}

const REPORTS: &str = "audit.reports";

fn add_items<'a>(items: &mut BTreeMap<String, &'a Value>, path: String, value: &'a Value) {
    match (value, NAMED.iter().find(|(list, _)| *list == path)) {
        (Value::Table(table), _) => {
            for (name, value) in table {
                add_items(items, format!("{path}.{name}"), value);
            }
        }
        (Value::Array(blocks), Some((_, word))) => {
            for (index, block) in blocks.iter().enumerate() {
                let name = block.as_table().and_then(name_of);
                let name = name.map_or_else(
                    || format!("{path}[{index}]"),
                    |name| format!("{word} {name}"),
                );
                items.insert(name, block);
            }
        }
        _ => drop(items.insert(path, value)),
    }
}

fn name_of(block: &Table) -> Option<&str> {
    block.get("name")?.as_str()
}

fn differing(old: &BTreeMap<String, &Value>, new: &BTreeMap<String, &Value>) -> Vec<String> {
    let all: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let differs = |item: &&String| old.get(*item) != new.get(*item);
    all.into_iter().filter(differs).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::RELOADED;

    #[test]
    fn chart_keeps_its_pod_for_the_reloaded_sections() {
        let template = include_str!("../../../packaging/helm/quorate/templates/statefulset.yaml");
        let sections = RELOADED.map(|section| format!("{section:?}")).join(" ");
        assert!(template.contains(&format!(".Values.config) {sections} -")));
    }
}
