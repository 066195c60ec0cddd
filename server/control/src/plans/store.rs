//! The rows of plans and of maintenance. Both tables have the same columns.

use quorate_audit_log::Draft;
use quorate_database::{Document, Query, query, query_as};
use quorate_model::{ClusterName, Maintenance, Plan};
use serde::de::Error as _;
use serde_json::{Map, Value};
use sqlx::AssertSqlSafe;

use crate::{
    ControlError, Core, Database, Json, Monitor, Operator, Page, Result,
    approvals::{Requester, Subject, idempotency::IdempotencyKey},
    base::list::List,
    secrets,
};

pub(crate) const PLANS: List = List {
    table: "plans",
    columns: "document",
    condition: "TRUE",
    doing: "reading plans",
};
pub(crate) const MAINTENANCE: List = List {
    table: "maintenance",
    doing: "reading maintenance",
    ..PLANS
};

#[derive(Clone, Copy)]
pub(super) enum WorkRow<'a> {
    Plan(&'a Plan),
    /// With the cluster that it is listed under.
    Maintenance(&'a Maintenance, &'a ClusterName),
}

#[derive(Clone)]
pub(crate) struct WorkTable {
    pub(super) database: Database,
    list: &'static List,
}

impl WorkTable {
    pub(crate) const fn of_plans(database: Database) -> Self {
        Self {
            database,
            list: &PLANS,
        }
    }

    pub(crate) const fn of_maintenance(database: Database) -> Self {
        Self {
            database,
            list: &MAINTENANCE,
        }
    }

    /// Writes the audit entry first. If the row then cannot be written, a second entry reports that.
    pub(super) async fn record_and_save(
        &self,
        core: &Core,
        draft: Option<Draft>,
        row: WorkRow<'_>,
        requester: &Requester,
    ) -> Result<()> {
        let recorded = match draft {
            Some(draft) => Some((core.log.append(draft.clone()).await?.seq, draft)),
            None => None,
        };
        let save = async {
            self.replace(row, requester)?
                .execute(&self.database.write)
                .await
        };
        let saved = save
            .await
            .map(|_| ())
            .map_err(ControlError::store("saving a plan or a maintenance"));
        if let (Err(error), Some((seq, draft))) = (&saved, recorded) {
            core.record_not_done(draft, seq, error).await;
        }
        saved
    }

    pub(super) async fn delete_maintenance(&self, id: &str) -> Result<()> {
        let delete = query("DELETE FROM maintenance WHERE id = ?").bind(id);
        self.database.execute("deleting a request", delete).await
    }

    /// Saves the plan and its key in one transaction.
    pub(super) async fn save_plan(
        &self,
        plan: &Plan,
        requester: &Requester,
        key: Option<&IdempotencyKey>,
    ) -> Result<()> {
        let save = async {
            let replace = self.replace(WorkRow::Plan(plan), requester)?;
            let mut transaction = self.database.begin().await?;
            replace.execute(&mut *transaction).await?;
            if let Some(key) = key {
                key.insert(Subject::Plan(plan))
                    .execute(&mut *transaction)
                    .await?;
            }
            transaction.commit().await
        };
        save.await.map_err(ControlError::store("saving a plan"))
    }

    fn replace(&self, row: WorkRow<'_>, requester: &Requester) -> sqlx::Result<Query> {
        let (id, cluster, is_open, document) = match row {
            WorkRow::Plan(plan) => (
                &plan.id,
                &plan.cluster,
                !plan.state.is_final(),
                with_checksum(plan),
            ),
            WorkRow::Maintenance(maintenance, cluster) => (
                &maintenance.id,
                cluster,
                maintenance.ended_at.is_none(),
                Document::<Database>::encode(maintenance),
            ),
        };
        let document = document.map_err(|error| sqlx::Error::Encode(error.into()))?;
        let sql = format!(
            "INSERT INTO {} (id, cluster, open, document, requester) VALUES (?1, ?2, ?3, ?4, ?5)
             ON CONFLICT (id) DO UPDATE SET cluster = ?2, open = ?3, document = ?4, requester = ?5",
            self.list.table
        );
        Ok(query(AssertSqlSafe(sql))
            .bind(id)
            .bind(cluster.as_str())
            .bind(is_open)
            .bind(document)
            .bind(Json(requester)))
    }

    pub(super) async fn by_id<T: Document<Database> + Send + 'static>(
        &self,
        id: &str,
    ) -> Result<Option<T>> {
        let sql = format!("SELECT document FROM {} WHERE id = ?", self.list.table);
        let query = query_as(AssertSqlSafe(sql)).bind(id);
        let found = self.database.row(self.list.doing, query).await?;
        Ok(found.map(|(Json(document),)| document))
    }

    /// Oldest first.
    pub(super) async fn open<T: Document<Database> + Send + 'static>(
        &self,
    ) -> Result<Vec<(T, Requester)>> {
        let table = self.list.table;
        let sql = format!("SELECT document, requester FROM {table} WHERE open = 1 ORDER BY id");
        let rows = self
            .database
            .rows(self.list.doing, query_as(AssertSqlSafe(sql)))
            .await?;
        let row = |(Json(document), Json(requester))| (document, requester);
        Ok(rows.into_iter().map(row).collect())
    }

    /// Newest first.
    pub(super) async fn newest<T: Document<Database> + Send + 'static>(
        &self,
        cluster: &ClusterName,
        limit: u32,
    ) -> Result<Vec<T>> {
        let page: Page<(Json<T>,)> = self
            .list
            .page(&self.database, std::slice::from_ref(cluster), None, limit)
            .await?;
        Ok(page.map(|(Json(document),)| document).items)
    }

    pub(super) async fn page<T: Document<Database> + Send + 'static>(
        &self,
        monitor: &Monitor,
        operator: &Operator,
        cluster: Option<&str>,
        after: Option<&str>,
        limit: u32,
    ) -> Result<Page<T>> {
        let list = self.list;
        let database = &self.database;
        let clusters = monitor
            .listed_clusters(operator, cluster, list, database)
            .await?;
        let page: Page<(Json<T>,)> = list.page(database, &clusters, after, limit).await?;
        Ok(page.map(|(Json(document),)| document))
    }
}

/// A plan as it is stored: `{"version": …, "data": …, "checksum": …}`.
fn with_checksum(plan: &Plan) -> serde_json::Result<String> {
    let mut stored: Map<String, Value> =
        serde_json::from_str(&Document::<Database>::encode(plan)?)?;
    let checksum = stored.get("data").map(checksum_of);
    stored.insert("checksum".to_owned(), checksum.into());
    serde_json::to_string(&stored)
}

/// Checks that a stored plan can be read, and is as it was saved.
pub(crate) fn check_plan(text: &str) -> serde_json::Result<()> {
    <Plan as Document<Database>>::decode(text)?;
    let stored: Map<String, Value> = serde_json::from_str(text)?;
    let checksum = stored.get("data").map(checksum_of);
    if stored.get("checksum").and_then(Value::as_str) != checksum.as_deref() {
        return Err(serde_json::Error::custom(
            "the plan does not match its checksum",
        ));
    }
    Ok(())
}

/// Reveals damage and manual edits. It has no key, so it does not stop an attacker who can write to the store.
fn checksum_of(document: &Value) -> String {
    secrets::digest(&document.to_string())
}
