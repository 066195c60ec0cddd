//! Rows of the snapshots that Quorate created, and what it remembers of each schedule.

use std::{collections::BTreeMap, path::PathBuf};

use quorate_domain::{cluster::ClusterName, timestamp::Timestamp};

use super::ScheduleState;
use crate::{Database, Json, Result, Snapshot, SnapshotCopy, base::list::List};

#[derive(Clone)]
pub(crate) struct SnapshotTable(pub(crate) Database);

pub(crate) const SNAPSHOTS: List = List {
    table: "snapshots",
    columns: "document, file",
    condition: "TRUE",
    doing: "listing snapshots",
};

pub(super) type Row = (Json<Snapshot>, Option<String>);

pub(super) fn with_file((Json(snapshot), file): Row) -> (Snapshot, Option<PathBuf>) {
    (snapshot, file.map(PathBuf::from))
}

impl SnapshotTable {
    pub(crate) async fn insert(&self, snapshot: &Snapshot, file: Option<&str>) -> Result<()> {
        let insert = sqlx::query(
            "INSERT OR REPLACE INTO snapshots (id, cluster, file, document) VALUES (?, ?, ?, ?)",
        )
        .bind(&snapshot.id)
        .bind(snapshot.cluster.as_str())
        .bind(file)
        .bind(Json(snapshot));
        self.0.execute("adding a snapshot", insert).await
    }

    /// Replaces the copy in the same storage. Keeps the others: one copy may be deleted while another one is
    /// still uploaded.
    pub(crate) async fn update_copy(&self, snapshot: &str, copy: &SnapshotCopy) -> Result<()> {
        let update = sqlx::query(
            "UPDATE snapshots SET document = json_set(document, (
                 SELECT fullkey FROM json_each(document, '$.copies')
                 WHERE json_extract(value, '$.storage') = ?
             ), json(?)) WHERE id = ?",
        )
        .bind(&copy.storage)
        .bind(Json(copy))
        .bind(snapshot);
        self.0.execute("updating a snapshot", update).await
    }

    pub(crate) async fn delete(&self, id: &str) -> Result<()> {
        let delete = sqlx::query("DELETE FROM snapshots WHERE id = ?").bind(id);
        self.0.execute("deleting a snapshot", delete).await
    }

    /// The snapshots of one cluster up to `now`, newest first. Later ones were taken while the clock was wrong,
    /// and would hide that newer ones are missing.
    pub(crate) async fn of_cluster(
        &self,
        cluster: &ClusterName,
        now: Timestamp,
    ) -> Result<Vec<Snapshot>> {
        let snapshots =
            sqlx::query_as("SELECT document FROM snapshots WHERE cluster = ? ORDER BY id DESC")
                .bind(cluster.as_str());
        let snapshots: Vec<Snapshot> = self.0.documents("listing snapshots", snapshots).await?;
        Ok(snapshots.into_iter().filter(|it| it.at <= now).collect())
    }

    /// Snapshots with copies that are not complete, newest first, each with its file.
    pub(crate) async fn pending(&self) -> Result<Vec<(Snapshot, Option<PathBuf>)>> {
        let snapshots = sqlx::query_as(
            "SELECT document, file FROM snapshots WHERE EXISTS (
                 SELECT 1 FROM json_each(document, '$.copies')
                 WHERE json_extract(value, '$.state') = 'pending'
             ) ORDER BY id DESC",
        );
        let rows = self.0.rows("listing snapshots", snapshots).await?;
        Ok(rows.into_iter().map(with_file).collect())
    }

    /// Newest first, each with its file.
    pub(crate) async fn list(&self) -> Result<Vec<(Snapshot, Option<PathBuf>)>> {
        let snapshots = sqlx::query_as("SELECT document, file FROM snapshots ORDER BY id DESC");
        let rows = self.0.rows("listing snapshots", snapshots).await?;
        Ok(rows.into_iter().map(with_file).collect())
    }

    pub(crate) async fn by_id(&self, id: &str) -> Result<Option<(Snapshot, Option<PathBuf>)>> {
        let snapshot = sqlx::query_as("SELECT document, file FROM snapshots WHERE id = ?").bind(id);
        let row = self.0.row("reading a snapshot", snapshot).await?;
        Ok(row.map(with_file))
    }
}

#[derive(Clone)]
pub(crate) struct ScheduleTable(pub(crate) Database);

impl ScheduleTable {
    /// All states, by the name of the schedule.
    pub(crate) async fn load(&self) -> Result<BTreeMap<String, ScheduleState>> {
        let states = sqlx::query_as("SELECT name, state FROM schedules");
        let rows: Vec<(String, Json<ScheduleState>)> = self
            .0
            .rows("reading the state of schedules", states)
            .await?;
        Ok(rows
            .into_iter()
            .map(|(name, Json(it))| (name, it))
            .collect())
    }

    pub(crate) async fn save(&self, name: &str, state: &ScheduleState) -> Result<()> {
        let replace = sqlx::query("INSERT OR REPLACE INTO schedules (name, state) VALUES (?, ?)")
            .bind(name)
            .bind(Json(state));
        let doing = "saving the state of a schedule";
        self.0.execute(doing, replace).await
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use quorate_domain::job::ChangeId;

    use super::*;
    use crate::CopyState;

    fn snapshot(id: &str, at: Timestamp) -> Snapshot {
        let copies = ["local", "backups"].map(|name| SnapshotCopy::pending(name.to_owned()));
        Snapshot {
            id: id.to_owned(),
            cluster: "blue".into(),
            change: ChangeId(id.to_owned()),
            schedule: None,
            at,
            bytes: None,
            sha256: None,
            index: None,
            term: None,
            here: false,
            copies: copies.into(),
        }
    }

    #[tokio::test]
    async fn copies_are_updated_independently() {
        let directory = tempfile::tempdir().unwrap();
        let table = &SnapshotTable(Database::open(directory.path()).await.unwrap());
        let mut expected = snapshot("1", Timestamp::default());
        table.insert(&expected, None).await.unwrap();
        for (copy, state) in expected
            .copies
            .iter_mut()
            .zip([CopyState::Deleted, CopyState::Stored])
        {
            copy.state = state;
            table.update_copy("1", copy).await.unwrap();
        }
        let unknown = SnapshotCopy::pending("other".to_owned());
        table.update_copy("1", &unknown).await.unwrap();
        let (found, _file) = table.by_id("1").await.unwrap().unwrap();
        assert_eq!(found, expected);
    }

    #[tokio::test]
    async fn snapshot_from_the_future_is_not_the_newest() {
        let directory = tempfile::tempdir().unwrap();
        let table = &SnapshotTable(Database::open(directory.path()).await.unwrap());
        let now = Timestamp::default().plus_ms(1_000);
        for (id, at) in [("1", now), ("2", now.plus_ms(1))] {
            table.insert(&snapshot(id, at), None).await.unwrap();
        }
        let found = table.of_cluster(&"blue".into(), now).await.unwrap();
        assert_eq!(found, [snapshot("1", now)]);
    }
}
