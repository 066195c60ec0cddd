//! What each receiver of notifications knows: one row per receiver.

use quorate_database::{TextList, query, query_as};

use super::ReceiverState;
use crate::{Database, Json, Result};

#[derive(Clone)]
pub(crate) struct NotificationTable(pub(crate) Database);

impl NotificationTable {
    pub(crate) async fn state(&self, receiver: &str) -> Result<Option<ReceiverState>> {
        let state =
            query_as("SELECT state FROM notification_receivers WHERE name = ?").bind(receiver);
        let doing = "reading the state of a notification receiver";
        let row: Option<(Json<_>,)> = self.0.row(doing, state).await?;
        Ok(row.map(|(Json(state),)| state))
    }

    pub(crate) async fn save(&self, receiver: &str, state: &ReceiverState) -> Result<()> {
        let replace = query(
            "INSERT INTO notification_receivers (name, state) VALUES (?, ?)
             ON CONFLICT (name) DO UPDATE SET state = excluded.state",
        )
        .bind(receiver)
        .bind(Json(state));
        let doing = "saving the state of a notification receiver";
        self.0.execute(doing, replace).await
    }

    /// Deletes the receivers that are no longer configured.
    pub(crate) async fn keep_only(&self, receivers: &[&str]) -> Result<()> {
        let delete = query(
            "DELETE FROM notification_receivers WHERE name NOT IN (SELECT value FROM json_each(?))",
        )
        .bind(TextList(receivers));
        let doing = "deleting old notification receivers";
        self.0.execute(doing, delete).await
    }
}
