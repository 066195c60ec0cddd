//! The changes that a user may see.

use quorate_audit_log::MAX_PAGE_SIZE;
use quorate_model::{Change, ChangeId, ClusterName};

use super::store::ENDED;
use crate::{Changes, ControlError, Json, Operator, Page, Result, approvals::Subject, base::list};

impl Changes {
    /// # Errors
    /// `NotFound` also for changes of clusters `operator` may not see.
    pub async fn get(&self, operator: &Operator, id: &str) -> Result<Change> {
        let found = self.find(&ChangeId(id.to_owned())).await;
        let is_visible = |change: &Change| self.monitor.sees(operator, &change.cluster);
        found
            .ok()
            .filter(is_visible)
            .ok_or_else(|| ControlError::not_found("change", id))
    }

    /// Newest first; running changes before all others.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see.
    pub async fn list(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        after: Option<&str>,
        limit: u32,
    ) -> Result<Page<Change>> {
        let only = cluster
            .map(|name| self.monitor.visible(operator, name))
            .transpose()?;
        let is_visible = |name: &ClusterName| match &only {
            Some(only) => only.name() == name,
            None => self.monitor.sees(operator, name),
        };
        let mut items = match after {
            None => self.cache.open(is_visible),
            Some(_) => Vec::new(),
        };
        items.sort_by_key(|change| Subject::Change(change).is_pending());
        let open = u32::try_from(items.len()).unwrap_or(u32::MAX);
        let room = limit.clamp(1, MAX_PAGE_SIZE).saturating_sub(open);
        let cached = match after {
            None => self.cache.ended(is_visible, room + 1),
            Some(_) => None,
        };
        let ended = match cached {
            Some(ended) if ended.is_empty() => Page {
                items: ended,
                next: None,
            },
            // The ID of an open change as the cursor would skip the ended ones that are newer.
            _ if room == 0 => Page {
                items: Vec::new(),
                next: Some(list::START.to_owned()),
            },
            Some(ended) => Page::of(ended, room, |change| change.id.0.clone()),
            None => {
                let database = &self.change_table.0;
                let clusters = self
                    .monitor
                    .listed_clusters(operator, cluster, (&ENDED, database))
                    .await?;
                let page: Page<(Json<Change>,)> =
                    ENDED.page(database, &clusters, after, room).await?;
                page.map(|(Json(change),)| change)
            }
        };
        items.extend(ended.items);
        Ok(Page {
            items,
            next: ended.next,
        })
    }

    /// The number of open changes that `operator` may see, without those that wait for other approvers.
    #[must_use]
    pub fn running(&self, operator: &Operator) -> u32 {
        let open = self.cache.open(|name| self.monitor.sees(operator, name));
        let mine = open.iter().filter(|change| {
            !Subject::Change(change).is_pending() || self.can_approve(operator, change)
        });
        u32::try_from(mine.count()).unwrap_or(u32::MAX)
    }
}
