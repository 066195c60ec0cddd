//! How many users view a cluster, and whether its page or only its row. The poll loop polls a cluster as
//! often as its viewers need.

use std::sync::Arc;

use crate::{Monitor, Operator, Result};

/// What a user views of a cluster. A page needs more frequent polls than a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Attention {
    /// Its row in a list of clusters is on the screen.
    Row,
    /// Its own page is on the screen.
    Page,
}

/// Counts the viewers of one cluster.
#[derive(Default)]
pub(crate) struct Viewers {
    rows: Arc<()>,
    pages: Arc<()>,
}

/// Counts as a viewer until it is dropped.
pub struct Viewer {
    _counted: Arc<()>,
}

impl Viewers {
    pub(crate) fn add(&self, attention: Attention) -> Viewer {
        let counted = match attention {
            Attention::Row => &self.rows,
            Attention::Page => &self.pages,
        };
        Viewer {
            _counted: Arc::clone(counted),
        }
    }

    /// The highest attention of all viewers; `None` without viewers.
    pub(crate) fn attention(&self) -> Option<Attention> {
        let has_viewers = |counted| Arc::strong_count(counted) > 1;
        let of_pages = has_viewers(&self.pages).then_some(Attention::Page);
        of_pages.or_else(|| has_viewers(&self.rows).then_some(Attention::Row))
    }
}

impl Monitor {
    /// Counts a viewer of the cluster (or of one group, `cluster/group`) until the result is
    /// dropped. Polls soon if no other viewer has the same attention.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `TooManyWatched`.
    pub fn add_viewer(
        &self,
        operator: &Operator,
        name: &str,
        attention: Attention,
    ) -> Result<Viewer> {
        let monitor = self.followed(operator, name)?;
        if monitor.viewers.attention() < Some(attention) {
            monitor.open();
        }
        Ok(monitor.viewers.add(attention))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closest_viewer_decides() {
        let viewers = Viewers::default();
        assert_eq!(viewers.attention(), None);
        let row = viewers.add(Attention::Row);
        let page = viewers.add(Attention::Page);
        assert_eq!(viewers.attention(), Some(Attention::Page));
        drop(page);
        assert_eq!(viewers.attention(), Some(Attention::Row));
        drop(row);
        assert_eq!(viewers.attention(), None);
    }
}
