//! The configured storages and schedules of snapshots: what is stored where, encrypted for whom, and how
//! long it is kept. The keys of all schedules of a cluster apply, and in a storage the rules of all that
//! use it.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_domain::{readiness::SnapshotFacts, text::listed};
use quorate_model::{ClusterName, ClusterSelector, KeepRule, Registration, Timestamp};
use quorate_object_storage::StorageSettings;
use quorate_schedule::{Schedule, ScheduleProgress};
use serde::{Deserialize, Serialize};

use crate::{ControlError, Result, auth::Scope};

/// A configured schedule.
#[derive(Clone, Debug)]
pub struct SnapshotSchedule {
    pub name: String,
    pub selector: ClusterSelector,
    pub timing: Schedule,
    pub storage: Vec<String>,
    /// `None`: nothing is deleted.
    pub keep: Option<KeepRule>,
    /// Public keys of age.
    pub encrypt_to: Vec<String>,
    /// Its storages may get snapshots that neither a key nor a seal protects.
    pub allow_unencrypted: bool,
    pub alert_after_ms: Option<u64>,
    pub restore_test_within_ms: Option<u64>,
}

impl SnapshotSchedule {
    pub(crate) fn covers(&self, scope: Scope<'_>) -> bool {
        let (cluster, tags) = scope;
        self.selector.covers(cluster, tags)
    }

    /// The storages of the cluster's `schedules` that get no snapshots, because those would be in plain text.
    #[must_use]
    pub fn refused_storages(schedules: &[Self], cluster: &Registration) -> Vec<String> {
        let own = || of_cluster(schedules, cluster);
        if own().any(|schedule| !schedule.encrypt_to.is_empty()) {
            return Vec::new();
        }
        let storages = own().flat_map(|schedule| &schedule.storage);
        distinct_names(storages.filter(|name| !accepts_unencrypted(schedules, cluster, name)))
    }
}

fn of_cluster<'a>(
    schedules: &'a [SnapshotSchedule],
    cluster: &'a Registration,
) -> impl Iterator<Item = &'a SnapshotSchedule> {
    schedules
        .iter()
        .filter(move |schedule| schedule.selector.covers(&cluster.name, &cluster.tags))
}

/// Whether a storage may get a snapshot of the cluster that Quorate has not encrypted. A seal has encrypted it
/// already. Otherwise the permission is only for the clusters and the storages of the schedule that gives it.
pub(super) fn accepts_unencrypted(
    schedules: &[SnapshotSchedule],
    cluster: &Registration,
    storage: &str,
) -> bool {
    cluster.kind.recovery_procedure().has_seal()
        || of_cluster(schedules, cluster).any(|schedule| {
            schedule.allow_unencrypted && schedule.storage.iter().any(|name| name == storage)
        })
}

/// What Quorate remembers of a schedule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ScheduleState {
    pub(crate) is_paused: bool,
    pub(crate) progress: BTreeMap<ClusterName, ScheduleProgress>,
    /// Since when it requires restore tests of each cluster.
    pub(crate) tests_required_since: BTreeMap<ClusterName, Timestamp>,
}

#[derive(Default)]
pub(crate) struct SnapshotSettings {
    pub(crate) storages: Vec<StorageSettings>,
    pub(crate) schedules: Vec<SnapshotSchedule>,
    /// By the name of the schedule. A reload keeps them.
    pub(crate) states: Arc<Mutex<BTreeMap<String, ScheduleState>>>,
}

impl SnapshotSettings {
    pub(crate) fn covering<'a>(
        &'a self,
        cluster: Scope<'a>,
    ) -> impl Iterator<Item = &'a SnapshotSchedule> {
        self.schedules
            .iter()
            .filter(move |schedule| schedule.covers(cluster))
    }

    /// Without the facts about the newest snapshot.
    pub(crate) fn readiness_facts(&self, cluster: Scope<'_>, needs_storage: bool) -> SnapshotFacts {
        SnapshotFacts {
            has_schedule: self.covering(cluster).next().is_some(),
            storage: self
                .storages_for(cluster)
                .next()
                .map(|storage| storage.name.clone()),
            needs_storage,
            ..SnapshotFacts::default()
        }
    }

    pub(crate) fn tests_required_since(
        &self,
        schedule: &SnapshotSchedule,
        cluster: &ClusterName,
    ) -> Option<Timestamp> {
        let states = self.states.lock();
        let state = states.get(&schedule.name)?;
        state.tests_required_since.get(cluster).copied()
    }

    /// The storages of all schedules that cover the cluster.
    pub(crate) fn storages_of(&self, cluster: Scope<'_>) -> Vec<String> {
        distinct_names(
            self.covering(cluster)
                .flat_map(|schedule| &schedule.storage),
        )
    }

    /// The keys that all snapshots of the cluster are encrypted to, in every place, also those on request.
    pub(crate) fn encrypt_to(&self, cluster: Scope<'_>) -> Vec<String> {
        distinct_names(
            self.covering(cluster)
                .flat_map(|schedule| &schedule.encrypt_to),
        )
    }

    /// The rule of each schedule, with its name. Empty if nothing is deleted.
    pub(crate) fn keep_rules<'a>(
        &'a self,
        cluster: Scope<'a>,
        storage: &'a str,
    ) -> Vec<(&'a str, KeepRule)> {
        let rules = self.storing(cluster, storage);
        let rules: Option<Vec<_>> = rules
            .map(|schedule| Some((schedule.name.as_str(), schedule.keep?)))
            .collect();
        rules.unwrap_or_default()
    }

    fn storing<'a>(
        &'a self,
        cluster: Scope<'a>,
        storage: &'a str,
    ) -> impl Iterator<Item = &'a SnapshotSchedule> {
        let schedules = self.covering(cluster);
        schedules.filter(move |schedule| schedule.storage.iter().any(|name| name == storage))
    }

    /// The storages that may have snapshots of the cluster.
    pub(crate) fn storages_for<'a>(
        &'a self,
        scope: Scope<'a>,
    ) -> impl Iterator<Item = &'a StorageSettings> {
        let (cluster, tags) = scope;
        self.storages
            .iter()
            .filter(move |storage| storage.selector.covers(cluster, tags))
    }

    /// Checks the storages that a request for a snapshot names. Those of other clusters seem not to exist.
    pub(crate) fn check_storage(&self, names: &[String], cluster: Scope<'_>) -> Result<()> {
        let known = self
            .storages_for(cluster)
            .map(|storage| storage.name.as_str());
        let known: Vec<&str> = known.collect();
        let Some(unknown) = names.iter().find(|name| !known.contains(&name.as_str())) else {
            return Ok(());
        };
        let hint = if known.is_empty() {
            "Add the storage to the configuration.".to_owned()
        } else {
            format!("Configured are: {}.", listed(&known))
        };
        let error = format!("there is no storage named `{unknown}` for this cluster");
        Err(ControlError::invalid(error, hint))
    }
}

/// Each name once: a second copy in the same storage would never be complete.
pub(crate) fn distinct_names<'a>(names: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    let mut distinct: Vec<String> = Vec::new();
    for name in names {
        if !distinct.contains(name) {
            distinct.push(name.clone());
        }
    }
    distinct
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn schedule(clusters: &[&str], tags: &[&str], storage: &str) -> SnapshotSchedule {
        SnapshotSchedule {
            name: storage.to_owned(),
            selector: ClusterSelector::new(clusters, tags),
            timing: Schedule::new("0 * * * *", "UTC", 0).unwrap(),
            storage: vec![storage.to_owned()],
            keep: Some(KeepRule::default()),
            encrypt_to: Vec::new(),
            allow_unencrypted: false,
            alert_after_ms: None,
            restore_test_within_ms: None,
        }
    }

    #[test]
    fn schedules_of_a_cluster_add_up() {
        let settings = SnapshotSettings {
            schedules: vec![
                schedule(&["blue"], &[], "a"),
                schedule(&["*"], &["prod"], "b"),
                schedule(&["*"], &[], "b"),
            ],
            ..SnapshotSettings::default()
        };
        let blue = ClusterName::from("blue");
        let green = ClusterName::from("green");
        let tags = ["prod".to_owned()];
        assert_eq!(settings.storages_of((&blue, &tags)), ["a", "b"]);
        assert_eq!(settings.storages_of((&green, &[])), ["b"]);
        assert_eq!(settings.keep_rules((&blue, &tags), "b").len(), 2);
        assert_eq!(settings.keep_rules((&green, &[]), "a"), []);
    }

    #[test]
    fn keys_of_one_schedule_apply_to_the_whole_cluster() {
        let mut encrypted = schedule(&["blue"], &[], "a");
        encrypted.encrypt_to = vec!["key".to_owned()];
        let settings = SnapshotSettings {
            schedules: vec![encrypted, schedule(&["*"], &[], "b")],
            ..SnapshotSettings::default()
        };
        assert_eq!(settings.encrypt_to((&"blue".into(), &[])), ["key"]);
        assert!(settings.encrypt_to((&"green".into(), &[])).is_empty());
    }

    #[test]
    fn schedule_without_limit_keeps_everything() {
        let mut endless = schedule(&["*"], &[], "a");
        endless.keep = None;
        let settings = SnapshotSettings {
            schedules: vec![schedule(&["*"], &[], "a"), endless],
            ..SnapshotSettings::default()
        };
        assert_eq!(
            settings.keep_rules((&ClusterName::from("blue"), &[]), "a"),
            []
        );
    }
}
