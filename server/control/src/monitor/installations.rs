//! The saved results of inspections. Only printed scripts use them: the runner inspects again.

use std::{collections::BTreeSet, sync::Arc};

use quorate_audit_log::Draft;
use quorate_model::{
    Installation, Permission, Registration,
    audit::{AuditAction, EntryKind, Outcome},
    is_same_host, normalize_host,
};
use serde_json::json;

use crate::{ControlError, Monitor, Operator, Result};

/// For each cluster. The oldest go first, which are those of former members.
const MAX_INSTALLATIONS: usize = 32;

impl Monitor {
    /// The settings of a cluster, with its saved installations.
    ///
    /// # Errors
    /// `NotFound`.
    pub fn registration(&self, operator: &Operator, cluster: &str) -> Result<Arc<Registration>> {
        Ok(self.visible(operator, cluster)?.registration())
    }

    /// Replaces the saved installations of these hosts, and deletes those of the hosts whose inspection has
    /// failed. The UID of a StatefulSet stays. Other people paste scripts with their values as root, so this
    /// needs an administrator.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `Invalid`, `Store`.
    pub async fn save_installations(
        &self,
        operator: &Operator,
        cluster: &str,
        mut installations: Vec<Installation>,
        failed_hosts: &[String],
    ) -> Result<()> {
        let action = AuditAction::InstallationsSaved;
        let name = self.visible(operator, cluster)?.name().clone();
        self.require_permission(operator, Permission::Administer, Some(&name), action)
            .await?;
        let lease = self.clusters.lease(&name)?;
        let monitor = self.visible(operator, cluster)?;
        let registration = monitor.registration();
        validate(&registration, &installations, failed_hosts)?;
        let failed: Vec<String> = failed_hosts
            .iter()
            .map(|host| normalize_host(host))
            .collect();
        for installation in &mut installations {
            installation.saved_at = Some(self.core.now());
        }
        let hosts: Vec<_> = installations.iter().map(|own| own.host.as_str()).collect();
        // Only saved names go into the entry: they are validated.
        let saved = registration.hosts.installations.iter();
        let outdated = saved.filter(|own| has_failed(own, &failed));
        let outdated: Vec<_> = outdated.map(|own| own.host.as_str()).collect();
        let mut sentences = Vec::new();
        if !hosts.is_empty() {
            let hosts = hosts.join(", ");
            sentences.push(format!("Saved how {name} is installed on {hosts}."));
        }
        if !outdated.is_empty() {
            let hosts = outdated.join(", ");
            sentences.push(format!(
                "Deleted how {name} is installed on {hosts}, because an inspection has failed."
            ));
        }
        if sentences.is_empty() {
            return Ok(());
        }
        let text = sentences.join(" ");
        let entry = Draft {
            cluster: Some(name),
            outcome: Some(Outcome::Succeeded),
            seen: json!({ "installations": installations }),
            ..Draft::by(operator, EntryKind::Console, action, text)
        };
        let table = self.cluster_table.clone();
        let save = async move {
            let _lease = lease;
            let _one_at_a_time = monitor.decision_lock.lock().await;
            let earlier = monitor.registration().hosts.installations.clone();
            let installations = merge(installations, &earlier, &failed);
            table
                .save_installations(monitor.name(), &installations)
                .await?;
            monitor.set_installations(installations);
            Ok(())
        };
        self.core.recorded(entry, save).await
    }
}

/// The `new` installations, and the `earlier` ones of other hosts that have not failed. Newest first.
fn merge(
    new: Vec<Installation>,
    earlier: &[Installation],
    failed_hosts: &[String],
) -> Vec<Installation> {
    let has_only_failures = new.is_empty();
    let mut all = new;
    let kept = earlier.iter().filter(|own| !has_failed(own, failed_hosts));
    all.extend(kept.cloned());
    let mut hosts = BTreeSet::new();
    all.retain(|own| hosts.insert(normalize_host(&own.host)));
    all.truncate(MAX_INSTALLATIONS);
    // A recovery needs the UID of the StatefulSet, and nobody can save it again without a leader.
    if has_only_failures
        && let Some(newest) = earlier.first()
        && let Some(uid) = newest.stateful_set_uid()
    {
        if all.is_empty() {
            // Without a time, it does not count as an inspection.
            all.push(Installation {
                saved_at: None,
                ..newest.clone()
            });
        }
        for pod in all.iter_mut().filter_map(|own| own.pod.as_mut()) {
            pod.uid = Some(uid.to_owned());
        }
    }
    all
}

/// `failed_hosts` are normalized. A short name counts too, as it does for readiness.
fn has_failed(installation: &Installation, failed_hosts: &[String]) -> bool {
    let own = normalize_host(&installation.host);
    failed_hosts.iter().any(|host| is_same_host(host, &own))
}

fn validate(
    registration: &Registration,
    installations: &[Installation],
    failed_hosts: &[String],
) -> Result<()> {
    let count = installations.len() + failed_hosts.len();
    let what = if !(1..=MAX_INSTALLATIONS).contains(&count) {
        format!("expected 1 to {MAX_INSTALLATIONS} installations or failed hosts")
    } else if let Some(field) = installations.iter().find_map(Installation::invalid_field) {
        format!("the field {field} of an installation is not valid")
    } else if let Some(other) = installations.iter().find(|own| !is_of(registration, own)) {
        format!("{} is not the unit in [clusters.hosts]", other.unit)
    } else {
        return Ok(());
    };
    Err(ControlError::invalid(
        what,
        "Nothing was saved. Run `quorate ctl inspect` on a cluster with a deployment in [clusters.hosts].",
    ))
}

fn is_of(registration: &Registration, installation: &Installation) -> bool {
    registration.hosts.deployment.unit().as_ref() == Some(&installation.unit)
}

/// Leaves out those of another unit, which are from an earlier configuration.
pub(super) fn with_installations(
    mut registration: Registration,
    saved: &[Installation],
) -> Registration {
    let own = saved.iter().filter(|own| is_of(&registration, own));
    registration.hosts.installations = own.cloned().collect();
    registration
}

#[cfg(test)]
mod tests {
    use quorate_model::{PodInstallation, Timestamp};

    use super::*;

    fn pod(host: &str, uid: Option<&str>) -> Installation {
        Installation {
            host: host.to_owned(),
            pod: Some(PodInstallation {
                uid: uid.map(str::to_owned),
                ..PodInstallation::default()
            }),
            saved_at: Some(Timestamp::from_unix_ms(1)),
            ..Installation::default()
        }
    }

    #[test]
    fn uid_of_the_statefulset_outlasts_failed_pods() {
        let earlier = [pod("bao-0", Some("u-1")), pod("bao-1", None)];
        let one = ["bao-0".to_owned()];
        assert_eq!(
            merge(Vec::new(), &earlier, &one),
            [pod("bao-1", Some("u-1"))]
        );
        let both = ["bao-0", "bao-1"].map(str::to_owned);
        let only_uid = Installation {
            saved_at: None,
            ..pod("bao-0", Some("u-1"))
        };
        assert_eq!(merge(Vec::new(), &earlier, &both), [only_uid]);
        let created_again = vec![pod("bao-1", Some("u-2"))];
        assert_eq!(merge(created_again.clone(), &earlier, &one), created_again);
    }
}
