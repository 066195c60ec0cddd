//! Groups of users who sign in through an external provider, as of their last sign-in.

use quorate_database::{query, query_as};
use quorate_model::Timestamp;

use crate::{Database, Json, Result};

/// Precision of the last-seen time in milliseconds, so that not every request causes a write.
const SEEN_PRECISION_MS: u64 = 24 * 60 * 60 * 1_000;

#[derive(Clone)]
pub(crate) struct ExternalUserTable(pub(crate) Database);

impl ExternalUserTable {
    /// `None` for a user who never signed in.
    pub(crate) async fn groups(&self, person: &str) -> Result<Option<Vec<String>>> {
        Ok(self
            .groups_and_time("reading the groups of a user", person)
            .await?
            .map(|(groups, _)| groups))
    }

    /// Writes only what changed.
    pub(crate) async fn set_groups(
        &self,
        person: &str,
        groups: &[String],
        now: Timestamp,
    ) -> Result<()> {
        let doing = "saving the groups of a user";
        let mut groups = groups.to_vec();
        groups.sort();
        let known = self.groups_and_time(doing, person).await?;
        if known.is_some_and(|(known, at)| known == groups && now.since(at) < SEEN_PRECISION_MS) {
            return Ok(());
        }
        let upsert = query(
            "INSERT INTO external_users (person, member_of, seen_at) VALUES (?, ?, ?)
             ON CONFLICT (person) DO UPDATE
             SET member_of = excluded.member_of, seen_at = excluded.seen_at",
        )
        .bind(person)
        .bind(Json(&groups))
        .bind(now.unix_ms());
        self.0.execute(doing, upsert).await
    }

    /// Deletes users who were last seen before this time.
    pub(crate) async fn delete_inactive(&self, before: Timestamp) -> Result<()> {
        let delete = query("DELETE FROM external_users WHERE seen_at < ?").bind(before.unix_ms());
        self.0
            .execute("deleting the groups of a user", delete)
            .await
    }

    async fn groups_and_time(
        &self,
        doing: &'static str,
        person: &str,
    ) -> Result<Option<(Vec<String>, Timestamp)>> {
        let row =
            query_as("SELECT member_of, seen_at FROM external_users WHERE person = ?").bind(person);
        let found = self.0.row(doing, row).await?;
        Ok(found.map(|(Json(groups), at)| (groups, Timestamp::from_unix_ms(at))))
    }
}
