//! The changes that a user may see.

use quorate_audit_log::MAX_PAGE_SIZE;
use quorate_domain::{
    cluster::ClusterName,
    job::{Change, ChangeId},
    permission::{Permission, allows},
};

use super::approvals;
use crate::{Changes, ControlError, Operator, Page, Result};

impl Changes {
    /// # Errors
    /// `NotFound` also for changes of clusters `operator` may not see.
    pub async fn get(&self, operator: &Operator, id: &str) -> Result<Change> {
        let found = self.find(&ChangeId(id.to_owned())).await;
        let is_visible = |change: &Change| self.sees(operator, &change.cluster);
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
        let only = match cluster {
            Some(name) => Some(self.monitor.visible(operator, name)?.name().clone()),
            None => None,
        };
        let is_visible = |name: &ClusterName| match &only {
            Some(only) => only == name,
            None => self.sees(operator, name),
        };
        let page_size = usize::try_from(limit.clamp(1, MAX_PAGE_SIZE)).unwrap_or(usize::MAX);
        let mut items = match after {
            None => self.cache.open(is_visible),
            Some(_) => Vec::new(),
        };
        items.sort_by_key(approvals::is_waiting_for_approval);
        let needed = page_size.saturating_sub(items.len()) + 1;
        let cached = match after {
            None => self.cache.ended(is_visible, needed),
            Some(_) => None,
        };
        let ended = match cached {
            Some(ended) => ended,
            None => {
                let names = self.change_table.clusters().await?;
                let names: Vec<String> = names
                    .into_iter()
                    .filter(|name| is_visible(&ClusterName::from(name.as_str())))
                    .collect();
                let needed = u32::try_from(needed).unwrap_or(u32::MAX);
                self.change_table.ended(&names, after, needed).await?
            }
        };
        let more = ended.len() >= needed;
        items.extend(ended.into_iter().take(needed.saturating_sub(1)));
        let next = items
            .last()
            .filter(|_| more)
            .map(|change| change.id.0.clone());
        Ok(Page { items, next })
    }

    /// The number of open changes that `operator` may see, without those that wait for other approvers.
    #[must_use]
    pub fn running(&self, operator: &Operator) -> u32 {
        let open = self.cache.open(|name| self.sees(operator, name));
        let mine = open.iter().filter(|change| {
            !approvals::is_waiting_for_approval(change) || self.can_approve(operator, change)
        });
        u32::try_from(mine.count()).unwrap_or(u32::MAX)
    }

    /// Also for clusters that are no longer registered: only users who see all clusters see those.
    fn sees(&self, operator: &Operator, name: &ClusterName) -> bool {
        let place = Some(self.monitor.scope(name));
        allows(&operator.grants, Permission::View, place)
    }
}
