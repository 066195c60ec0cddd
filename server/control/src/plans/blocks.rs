//! What takes the place of an open maintenance, an open plan or the state of a policy whose row was unreadable.
//! Each of them may have held something back, so the block does that until a person has checked.

use std::{collections::BTreeSet, sync::Arc};

use parking_lot::Mutex;
use quorate_audit_log::{Draft, MAX_PAGE_SIZE, reading};
use quorate_database::{Executor, query, query_as};
use quorate_domain::text;
use quorate_model::{
    ClusterName, LockState, Permission, Timestamp, UnreadableKind, UnreadableWork,
    audit::{AuditAction, EntryKind, Filter, Outcome},
};
use serde_json::json;

use crate::{
    ControlError, Database, Monitor, Operator, Result, changes::actions::request,
    monitor::ClusterMonitor,
};

#[derive(Clone)]
pub struct Blocks {
    monitor: Monitor,
    database: Database,
    open: Arc<Mutex<BTreeSet<UnreadableWork>>>,
}

impl Blocks {
    pub(super) fn new(monitor: &Monitor, database: &Database) -> Self {
        Self {
            monitor: monitor.clone(),
            database: database.clone(),
            open: Arc::default(),
        }
    }

    /// Confirms that no member is stopped or about to stop for a maintenance or a plan that was unreadable, or
    /// that another Quorate has granted. Returns that work. Can be repeated.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `Invalid`, `WrongState`, `AuditUnavailable`, `Store`.
    pub async fn unblock(
        &self,
        operator: &Operator,
        cluster: &str,
        reason: &str,
    ) -> Result<Vec<UnreadableWork>> {
        let monitor = self.monitor.visible(operator, cluster)?;
        let cluster = monitor.name().clone();
        self.monitor
            .require_permission(
                operator,
                Permission::ForceMaintenance,
                Some(&cluster),
                AuditAction::ClusterUnblocked,
            )
            .await?;
        let reason = request::optional_reason(reason)?;
        let mut confirmed = self.all();
        confirmed.retain(|work| work.cluster == cluster && work.kind != UnreadableKind::Policy);
        self.monitor.refresh_lock(&monitor).await;
        let grant = match monitor.lock_state() {
            LockState::HeldByOther(lock) if lock.is_grant => Some(lock),
            _ => None,
        };
        let text = match &grant {
            None if confirmed.is_empty() => return Ok(confirmed),
            None => format!("Confirmed that no unreadable work still needs {cluster}."),
            Some(_) => format!(
                "Confirmed that no stop that another Quorate has granted in {cluster} is pending."
            ),
        };
        if grant.is_some() && monitor.registration().read_only {
            return Err(ControlError::WrongState {
                what: "the cluster is read-only here".to_owned(),
                hint: "Unblock it at a Quorate that may change it.",
            });
        }
        let entry = Draft {
            cluster: Some(cluster),
            reason,
            outcome: Some(Outcome::Succeeded),
            seen: json!({ "unreadable": confirmed, "lock": grant }),
            ..Draft::by(
                operator,
                EntryKind::Console,
                AuditAction::ClusterUnblocked,
                text,
            )
        };
        let blocks = self.clone();
        let remove = async move {
            for work in &confirmed {
                blocks.remove(work).await?;
            }
            if let Some(grant) = grant {
                let cleared = blocks.monitor.clear_lock(&monitor, |lock| *lock == grant);
                cleared.await.map_err(|_| ControlError::WrongState {
                    what: "the lock in the cluster cannot be deleted".to_owned(),
                    hint: "Repeat this when the cluster has a leader, and Quorate's credential may write the lock.",
                })?;
                confirmed.push(UnreadableWork {
                    kind: UnreadableKind::Maintenance,
                    id: grant.work,
                    cluster: monitor.name().clone(),
                });
            }
            Ok(confirmed)
        };
        self.monitor.core.recorded(entry, remove).await
    }

    pub(super) fn all(&self) -> Vec<UnreadableWork> {
        self.open.lock().iter().cloned().collect()
    }

    pub(super) async fn remove(&self, work: &UnreadableWork) -> Result<()> {
        let delete = query("DELETE FROM unreadable_work WHERE id = ? AND cluster = ?")
            .bind(&work.id)
            .bind(work.cluster.as_str());
        self.database.execute("ending a block", delete).await?;
        self.open.lock().remove(work);
        self.show();
        Ok(())
    }

    /// Reads the blocks, and records new ones in the audit log.
    pub(crate) async fn load(&self) -> Result<()> {
        let rows = read(&self.database.read).await;
        for (work, is_recorded) in rows.map_err(ControlError::store("reading blocks"))? {
            let mut found = vec![work.clone()];
            if !is_recorded {
                let others = self.other_clusters(&work).await?.into_iter();
                // The first row comes last: until it is recorded, each start looks for the others.
                found.splice(
                    0..0,
                    others.map(|cluster| UnreadableWork {
                        cluster,
                        ..work.clone()
                    }),
                );
                if let Err(error) = self.record(&found).await {
                    tracing::error!(%error, "cannot record unreadable work; the next start tries again");
                }
            }
            self.open.lock().extend(found);
        }
        self.show();
        Ok(())
    }

    /// The row of a host's maintenance names only its first cluster, but the audit log has an entry for each.
    async fn other_clusters(&self, work: &UnreadableWork) -> Result<BTreeSet<ClusterName>> {
        let mut clusters = BTreeSet::new();
        if work.kind != UnreadableKind::Maintenance {
            return Ok(clusters);
        }
        let filter = Filter {
            from: created_at(&work.id),
            kinds: vec![EntryKind::Console],
            ..Filter::default()
        };
        let mut after = 0;
        loop {
            let mut page =
                reading::entries(&self.monitor.core.log, &filter, after, MAX_PAGE_SIZE).await?;
            let Some(last) = page.last() else { break };
            after = last.seq;
            page.retain(|entry| {
                entry
                    .sent
                    .get("maintenance")
                    .is_some_and(|id| *id == work.id)
            });
            clusters.extend(page.into_iter().filter_map(|entry| entry.cluster));
        }
        clusters.remove(&work.cluster);
        Ok(clusters)
    }

    async fn record(&self, found: &[UnreadableWork]) -> Result<()> {
        for work in found {
            let entry = Draft {
                cluster: (!work.is_for_all_policies()).then(|| work.cluster.clone()),
                outcome: Some(Outcome::Failed),
                sent: json!({ work.kind.as_str(): work.id }),
                ..Draft::console(
                    AuditAction::WorkUnreadable,
                    text::work_unreadable(work).text,
                )
            };
            self.monitor.core.log.append(entry).await?;
            save(&self.database, work, AuditStatus::Recorded).await?;
        }
        Ok(())
    }

    fn show(&self) {
        for monitor in self.monitor.clusters.values() {
            self.show_in(&monitor);
        }
        self.monitor.core.tick();
    }

    /// Also for a cluster that a reload has added.
    pub(crate) fn show_in(&self, monitor: &ClusterMonitor) {
        let open = self.open.lock();
        let own = open.iter().filter(|work| work.concerns(monitor.name()));
        monitor.set_unreadable(own.cloned().collect());
    }
}

/// All blocks, each with whether the audit log has it.
pub(crate) async fn read(from: impl Executor<'_>) -> sqlx::Result<Vec<(UnreadableWork, bool)>> {
    let rows: Vec<(String, String, String, bool)> =
        query_as("SELECT kind, id, cluster, recorded FROM unreadable_work")
            .fetch_all(from)
            .await?;
    let mut blocks = Vec::new();
    for (kind, id, cluster, is_recorded) in rows {
        let kind = match kind.as_str() {
            "policy" => UnreadableKind::Policy,
            "plan" => UnreadableKind::Plan,
            // It holds back the most.
            _ => UnreadableKind::Maintenance,
        };
        blocks.push((
            UnreadableWork {
                kind,
                id,
                cluster: cluster.into(),
            },
            is_recorded,
        ));
    }
    Ok(blocks)
}

/// Whether the audit log has a block.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AuditStatus {
    Recorded,
    Unrecorded,
}

pub(crate) async fn save(
    database: &Database,
    work: &UnreadableWork,
    status: AuditStatus,
) -> Result<()> {
    let insert = query(
        "INSERT INTO unreadable_work (kind, id, cluster, recorded) VALUES (?, ?, ?, ?)
         ON CONFLICT (id, cluster) DO UPDATE SET recorded = excluded.recorded",
    );
    let insert = insert
        .bind(work.kind.as_str())
        .bind(&work.id)
        .bind(work.cluster.as_str())
        .bind(status == AuditStatus::Recorded);
    database.execute("saving a block", insert).await
}

/// The time in an ID, less a day in case the clock was set back afterwards.
fn created_at(id: &str) -> Option<Timestamp> {
    let (seconds, _) = uuid::Uuid::parse_str(id).ok()?.get_timestamp()?.to_unix();
    Some(Timestamp::from_unix_ms(i64::try_from(seconds).ok()? * 1_000).minus_ms(24 * 3_600_000))
}
