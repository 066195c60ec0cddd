//! The rows of plans and of maintenance. Both tables have the same columns.

use quorate_audit_log::Draft;
use quorate_database::{Query, query, query_as};
use quorate_model::{ClusterName, Plan};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use sqlx::AssertSqlSafe;

use crate::{
    ControlError, Core, Database, Json, Monitor, Operator, Page, Result,
    approvals::{Requester, Subject, idempotency::IdempotencyKey},
    base::list::List,
    secrets,
};

const PLANS: List = List {
    table: "plans",
    columns: "document",
    condition: "TRUE",
    doing: "reading plans",
};
const MAINTENANCE: List = List {
    table: "maintenance",
    doing: "reading maintenance",
    ..PLANS
};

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
    pub(super) async fn record_and_save<T: Serialize + Sync>(
        &self,
        core: &Core,
        draft: Option<Draft>,
        (id, cluster, is_open): (&str, &ClusterName, bool),
        (document, requester): (&T, &Requester),
    ) -> Result<()> {
        let recorded = match draft {
            Some(draft) => Some((core.log.append(draft.clone()).await?.seq, draft)),
            None => None,
        };
        let replace = self.replace(id, cluster, is_open, document, requester);
        let saved = self
            .database
            .execute("saving a plan or a maintenance", replace)
            .await;
        if let (Err(error), Some((seq, draft))) = (&saved, recorded) {
            core.record_not_done(draft, seq, error).await;
        }
        saved
    }

    /// Saves the plan and its key in one transaction.
    pub(super) async fn save_plan(
        &self,
        plan: &Plan,
        requester: &Requester,
        key: Option<&IdempotencyKey>,
    ) -> Result<()> {
        let replace = self.replace(
            &plan.id,
            &plan.cluster,
            !plan.state.is_final(),
            &document_of(plan),
            requester,
        );
        let save = async {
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

    fn replace(
        &self,
        id: &str,
        cluster: &ClusterName,
        is_open: bool,
        document: &impl Serialize,
        requester: &Requester,
    ) -> Query {
        let sql = format!(
            "INSERT INTO {} (id, cluster, open, document, requester) VALUES (?1, ?2, ?3, ?4, ?5)
             ON CONFLICT (id) DO UPDATE SET cluster = ?2, open = ?3, document = ?4, requester = ?5",
            self.list.table
        );
        query(AssertSqlSafe(sql))
            .bind(id)
            .bind(cluster.as_str())
            .bind(is_open)
            .bind(Json(document))
            .bind(Json(requester))
    }

    pub(super) async fn by_id<T: DeserializeOwned + Send + 'static>(
        &self,
        id: &str,
    ) -> Result<Option<T>> {
        let sql = format!("SELECT document FROM {} WHERE id = ?", self.list.table);
        let query = query_as(AssertSqlSafe(sql)).bind(id);
        let found = self.database.row(self.list.doing, query).await?;
        Ok(found.map(|(Json(document),)| document))
    }

    /// Oldest first.
    pub(super) async fn open<T: DeserializeOwned + Send + 'static>(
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
    pub(super) async fn newest<T: DeserializeOwned + Send + 'static>(
        &self,
        cluster: &ClusterName,
        limit: u32,
    ) -> Result<Vec<T>> {
        let page = self
            .list
            .page(&self.database, std::slice::from_ref(cluster), None, limit);
        let page: Page<(Json<T>,)> = page.await?;
        Ok(page.map(|(Json(document),)| document).items)
    }

    pub(super) async fn page<T: DeserializeOwned + Send + 'static>(
        &self,
        monitor: &Monitor,
        operator: &Operator,
        cluster: Option<&str>,
        (after, limit): (Option<&str>, u32),
    ) -> Result<Page<T>> {
        let (list, database) = (self.list, &self.database);
        let clusters = monitor
            .listed_clusters(operator, cluster, (list, database))
            .await?;
        let page: Page<(Json<T>,)> = list.page(database, &clusters, after, limit).await?;
        Ok(page.map(|(Json(document),)| document))
    }
}

/// A plan as it is stored.
pub(super) fn document_of(plan: &Plan) -> Value {
    let mut document = json!(plan);
    let checksum = checksum_of(&document);
    if let Some(fields) = document.as_object_mut() {
        fields.insert("checksum".to_owned(), checksum.into());
    }
    document
}

/// Whether a stored plan can be read, and is as it was saved.
pub(crate) fn is_intact_plan(text: &str) -> bool {
    let Ok(Value::Object(mut fields)) = serde_json::from_str::<Value>(text) else {
        return false;
    };
    let saved = fields.remove("checksum");
    saved == Some(Value::String(checksum_of(&Value::Object(fields))))
        && serde_json::from_str::<Plan>(text).is_ok()
}

/// Reveals damage and manual edits. It has no key, so it does not stop an attacker who can write to the store.
fn checksum_of(document: &Value) -> String {
    secrets::digest(&document.to_string())
}
