//! Rows of the snapshots that Quorate created and of their restore tests, and what it remembers of each schedule.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use quorate_database::{Query, query, query_as};
use quorate_model::{ClusterName, DATA_DIRECTORY_COPY, RestoreTest};

use super::{ScheduleState, restore_tests::with_test};
use crate::{ControlError, Database, Json, Result, Snapshot, SnapshotCopy, base::list::List};

#[derive(Clone)]
pub(crate) struct SnapshotTable(pub(crate) Database);

pub(crate) const SNAPSHOTS: List = List {
    table: "snapshots",
    columns: "document, file",
    condition: "TRUE",
    doing: "listing snapshots",
};

const SELECT_ONE: &str = "SELECT document, file FROM snapshots WHERE id = ?";

/// For each cluster.
const KEPT_RESTORE_TESTS: u32 = 100;

pub(super) type SnapshotRow = (Json<Snapshot>, Option<String>);

/// The snapshot, with whether its file exists now and has passed its last check.
pub(super) fn with_file(row: SnapshotRow) -> Snapshot {
    let mut snapshot = with_path(row);
    snapshot.here =
        snapshot.lost_file().is_none() && snapshot.file.as_deref().is_some_and(Path::is_file);
    snapshot
}

fn with_path(row: SnapshotRow) -> Snapshot {
    let (Json(mut snapshot), file) = row;
    snapshot.file = file.map(PathBuf::from);
    snapshot
}

impl SnapshotTable {
    /// Adds snapshots. One with the same ID is replaced only if it is foreign.
    pub(crate) async fn insert(&self, snapshots: &[Snapshot]) -> Result<()> {
        self.edit_each(
            "adding snapshots",
            snapshots,
            |snapshot| &snapshot.id,
            |new, saved| saved.is_none_or(|saved| saved.foreign).then(|| new.clone()),
        )
        .await
    }

    /// Saves which file a snapshot has on this machine, and whether that is encrypted.
    pub(crate) async fn update_file(&self, snapshot: &Snapshot) -> Result<()> {
        let one = std::slice::from_ref(snapshot);
        self.edit_each(
            "updating a snapshot",
            one,
            |snapshot| &snapshot.id,
            |new, saved| {
                let file = new.file.clone();
                let encrypted = new.encrypted.clone();
                Some(Snapshot {
                    encrypted,
                    file,
                    ..saved?
                })
            },
        )
        .await
    }

    /// Sets the copies of the snapshots with these IDs. Keeps those in other storages: one copy may be deleted
    /// while another one is still uploaded.
    pub(crate) async fn update_copies(&self, copies: &[(&str, SnapshotCopy)]) -> Result<()> {
        self.edit_each(
            "updating snapshots",
            copies,
            |(id, _)| *id,
            |(_, copy), saved| {
                let mut saved = saved?;
                match saved
                    .copies
                    .iter_mut()
                    .find(|known| known.storage == copy.storage)
                {
                    Some(known) => known.clone_from(copy),
                    None => saved.copies.push(copy.clone()),
                }
                Some(saved)
            },
        )
        .await
    }

    /// Saves that the file on this machine is missing or damaged, or with `None` that it is not.
    pub(crate) async fn set_lost_file(&self, id: &str, lost: Option<SnapshotCopy>) -> Result<()> {
        self.edit_each(
            "updating a snapshot",
            &[(id, lost)],
            |(id, _)| *id,
            |(_, lost), saved| {
                let mut saved = saved?;
                saved
                    .copies
                    .retain(|copy| copy.storage != DATA_DIRECTORY_COPY);
                saved.copies.extend(lost.clone());
                Some(saved)
            },
        )
        .await
    }

    pub(crate) async fn release(&self, cluster: &ClusterName, history: &str) -> Result<()> {
        let mut snapshots = self.of_cluster(cluster).await?;
        snapshots.retain(|snapshot| {
            snapshot
                .origin
                .as_ref()
                .is_some_and(|origin| origin.history == history)
        });
        self.edit_each(
            "releasing snapshots",
            &snapshots,
            |snapshot| &snapshot.id,
            |_, saved| {
                Some(Snapshot {
                    released: true,
                    ..saved?
                })
            },
        )
        .await
    }

    /// Calls `edit` with each item and the saved snapshot of its `id`, and saves what it returns. All in one
    /// transaction.
    async fn edit_each<T: Sync>(
        &self,
        doing: &'static str,
        items: &[T],
        id: fn(&T) -> &str,
        edit: fn(&T, Option<Snapshot>) -> Option<Snapshot>,
    ) -> Result<()> {
        if items.is_empty() {
            return Ok(());
        }
        let write =
            async {
                let mut transaction = self.0.begin().await?;
                for item in items {
                    let saved = query_as(SELECT_ONE).bind(id(item));
                    let saved = saved.fetch_optional(&mut *transaction).await?;
                    let Some(snapshot) = edit(item, saved.map(with_path)) else {
                        continue;
                    };
                    query(
                    "INSERT INTO snapshots (id, cluster, file, document) VALUES (?1, ?2, ?3, ?4)
                     ON CONFLICT (id) DO UPDATE SET cluster = ?2, file = ?3, document = ?4",
                )
                .bind(&snapshot.id)
                .bind(snapshot.cluster.as_str())
                .bind(snapshot.file.as_ref().map(|file| file.display().to_string()))
                .bind(Json(&snapshot))
                .execute(&mut *transaction)
                .await?;
                }
                transaction.commit().await
            };
        write.await.map_err(ControlError::store(doing))
    }

    pub(crate) async fn delete(&self, ids: &[&str]) -> Result<()> {
        let delete = |id: &&str| query("DELETE FROM snapshots WHERE id = ?").bind(*id);
        let deletes = ids.iter().map(delete).collect();
        self.execute_all("deleting snapshots", deletes).await
    }

    /// Deletes the oldest tests of the cluster, except for the last one that passed: no number of failures may
    /// hide which snapshot still works.
    pub(crate) async fn insert_restore_test(&self, test: &RestoreTest) -> Result<()> {
        let insert = query(
            "INSERT INTO restore_tests (id, cluster, passed, document)
             VALUES ((SELECT COALESCE(MAX(id), 0) + 1 FROM restore_tests), ?, ?, ?)",
        )
        .bind(test.cluster.as_str())
        .bind(test.passed)
        .bind(Json(test));
        let delete = query(
            "DELETE FROM restore_tests WHERE cluster = ?1
             AND id NOT IN (SELECT id FROM restore_tests WHERE cluster = ?1 ORDER BY id DESC LIMIT ?2)
             AND id IS DISTINCT FROM (SELECT MAX(id) FROM restore_tests WHERE cluster = ?1 AND passed = 1)",
        )
        .bind(test.cluster.as_str())
        .bind(KEPT_RESTORE_TESTS);
        self.execute_all("adding a restore test", vec![insert, delete])
            .await
    }

    /// The last one that was reported comes first, whatever the clock did.
    pub(crate) async fn restore_tests(&self, cluster: &ClusterName) -> Result<Vec<RestoreTest>> {
        let tests =
            query_as("SELECT document FROM restore_tests WHERE cluster = ? ORDER BY id DESC")
                .bind(cluster.as_str());
        self.0.documents("listing restore tests", tests).await
    }

    async fn execute_all(&self, doing: &'static str, statements: Vec<Query>) -> Result<()> {
        if statements.is_empty() {
            return Ok(());
        }
        let write = async {
            let mut transaction = self.0.begin().await?;
            for statement in statements {
                statement.execute(&mut *transaction).await?;
            }
            transaction.commit().await
        };
        write.await.map_err(ControlError::store(doing))
    }

    /// All snapshots of one cluster, newest first. For work in the background, not for requests.
    pub(crate) async fn of_cluster(&self, cluster: &ClusterName) -> Result<Vec<Snapshot>> {
        let snapshots =
            query_as("SELECT document, file FROM snapshots WHERE cluster = ? ORDER BY id DESC")
                .bind(cluster.as_str());
        let rows = self.0.rows("listing snapshots", snapshots).await?;
        let tests = self.restore_tests(cluster).await?;
        let snapshots = rows.into_iter().map(with_file);
        Ok(snapshots
            .map(|snapshot| with_test(snapshot, &tests))
            .collect())
    }

    /// The snapshots with a file on this machine, newest first.
    pub(crate) async fn with_files(&self) -> Result<Vec<Snapshot>> {
        let snapshots = query_as(
            "SELECT document, file FROM snapshots WHERE file IS NOT NULL ORDER BY id DESC",
        );
        let rows = self.0.rows("listing snapshots", snapshots).await?;
        Ok(rows.into_iter().map(with_file).collect())
    }

    pub(crate) async fn by_id(&self, id: &str) -> Result<Option<Snapshot>> {
        let snapshot = query_as(SELECT_ONE).bind(id);
        let row = self.0.row("reading a snapshot", snapshot).await?;
        Ok(row.map(with_file))
    }
}

#[derive(Clone)]
pub(crate) struct ScheduleTable(pub(crate) Database);

impl ScheduleTable {
    /// All states, by the name of the schedule.
    pub(crate) async fn load(&self) -> Result<BTreeMap<String, ScheduleState>> {
        let states = query_as("SELECT name, state FROM schedules");
        let rows: Vec<(String, Json<ScheduleState>)> = self
            .0
            .rows("reading the state of schedules", states)
            .await?;
        Ok(rows
            .into_iter()
            .map(|(name, Json(state))| (name, state))
            .collect())
    }

    pub(crate) async fn save(&self, name: &str, state: &ScheduleState) -> Result<()> {
        let replace = query(
            "INSERT INTO schedules (name, state) VALUES (?, ?)
             ON CONFLICT (name) DO UPDATE SET state = excluded.state",
        )
        .bind(name)
        .bind(Json(state));
        let doing = "saving the state of a schedule";
        self.0.execute(doing, replace).await
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use quorate_model::CopyState;

    use super::*;

    #[tokio::test]
    async fn copies_are_updated_independently() {
        let directory = quorate_test_base::stored::data_directory();
        let table = &SnapshotTable(Database::open(directory.path(), None).await.unwrap());
        let pending = |name: &str| SnapshotCopy::pending(name.to_owned());
        let mut expected = Snapshot {
            id: "1".to_owned(),
            copies: vec![pending("local"), pending("backups")],
            ..Snapshot::default()
        };
        table.insert(&[expected.clone()]).await.unwrap();
        expected.copies.push(pending("found"));
        let states = [CopyState::Deleted, CopyState::Stored, CopyState::Damaged];
        for (copy, state) in expected.copies.iter_mut().zip(states) {
            copy.state = state;
            table.update_copies(&[("1", copy.clone())]).await.unwrap();
        }
        assert_eq!(table.by_id("1").await.unwrap(), Some(expected));
    }
}
