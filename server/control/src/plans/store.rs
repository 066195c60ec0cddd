//! The rows of plans and of maintenance. Both tables have the same columns.

use quorate_audit_log::Draft;
use quorate_database::{query, query_as};
use quorate_domain::{
    audit::{Actor, Source},
    cluster::ClusterName,
    permission::Grant,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use sqlx::AssertSqlSafe;

use crate::{Access, Core, Database, Json, Monitor, Operator, Page, Result, base::list::List};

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

/// The caller on whose behalf the work goes on after the request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Requester {
    pub(super) actor: Actor,
    grants: Vec<Grant>,
    source: Source,
    /// Only an emergency session ends the work. For all others, the account counts.
    emergency: Option<String>,
    /// See [`Access::person`].
    pub(super) person: String,
    /// The people who have approved.
    pub(super) approved: Vec<String>,
}

impl Requester {
    pub(super) async fn of(access: &Access, operator: &Operator) -> Result<Self> {
        Ok(Self {
            actor: operator.actor.clone(),
            grants: operator.grants.clone(),
            source: operator.source(),
            emergency: operator.emergency(),
            person: access.person(&operator.actor).await?,
            approved: Vec::new(),
        })
    }

    pub(super) fn operator(&self) -> Operator {
        Operator {
            actor: self.actor.clone(),
            grants: self.grants.clone(),
            source: self.source.clone(),
            session: self.emergency.clone(),
        }
    }
}

#[derive(Clone)]
pub(crate) struct WorkTable {
    database: Database,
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
        let sql = format!(
            "INSERT INTO {} (id, cluster, open, document, requester) VALUES (?1, ?2, ?3, ?4, ?5)
             ON CONFLICT (id) DO UPDATE SET cluster = ?2, open = ?3, document = ?4, requester = ?5",
            self.list.table
        );
        let replace = query(AssertSqlSafe(sql))
            .bind(id)
            .bind(cluster.as_str())
            .bind(is_open)
            .bind(Json(document))
            .bind(Json(requester));
        let saved = self
            .database
            .execute("saving a plan or a maintenance", replace)
            .await;
        if let (Err(error), Some((seq, draft))) = (&saved, recorded) {
            core.record_not_done(draft, seq, error).await;
        }
        saved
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
