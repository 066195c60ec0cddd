//! Access to the page's cluster in the live document without a copy.

use leptos::prelude::*;
use quorate_model::{ClusterView, MemberId, MemberView};

use crate::live::{PageState, use_live};

/// The page's cluster, if the document already contains it.
#[derive(Clone, Copy)]
pub struct LiveCluster {
    state: RwSignal<PageState>,
    name: Memo<String>,
}

impl LiveCluster {
    #[must_use]
    pub fn of(name: Memo<String>) -> Self {
        Self {
            state: use_live().state,
            name,
        }
    }

    /// Its name, or `cluster/group`.
    #[must_use]
    pub fn place(self) -> String {
        self.name.get()
    }

    #[must_use]
    pub fn is_there(self) -> bool {
        self.with_view(|_| ()).is_some()
    }

    /// `None` until the document has arrived, and after the page was left.
    pub fn with_view<T>(self, select: impl FnOnce(&ClusterView) -> T) -> Option<T> {
        let name = self.name.read();
        self.state.with(|state| {
            state
                .cluster
                .as_ref()
                .filter(|view| view.is_of(&name))
                .map(select)
        })
    }

    pub fn read<T: Default>(self, select: impl FnOnce(&ClusterView) -> T) -> T {
        self.with_view(select).unwrap_or_default()
    }

    /// The ID of the only member that `text` matches, by ID or by name.
    #[must_use]
    pub fn member_id(self, text: &str) -> Option<String> {
        self.read(|view| match view.members_matching(text).as_slice() {
            [only] => Some(only.id.to_string()),
            _ => None,
        })
    }

    /// A copy of the whole view for the dialog, without tracking.
    #[must_use]
    pub fn snapshot_view(self) -> Option<ClusterView> {
        untrack(|| self.with_view(Clone::clone))
    }
}

/// One member of the page's cluster.
#[derive(Clone, Copy)]
pub struct LiveMember {
    cluster: LiveCluster,
    id: StoredValue<MemberId>,
}

impl LiveMember {
    #[must_use]
    pub fn of(cluster: LiveCluster, id: MemberId) -> Self {
        Self {
            cluster,
            id: StoredValue::new(id),
        }
    }

    /// `None` if it is not a member any more.
    pub fn with_view<T>(self, select: impl FnOnce(&ClusterView, &MemberView) -> T) -> Option<T> {
        let id = self.id.try_get_value()?;
        self.cluster
            .with_view(|view| view.member(&id).map(|member| select(view, member)))
            .flatten()
    }

    pub fn read<T: Default>(self, select: impl FnOnce(&ClusterView, &MemberView) -> T) -> T {
        self.with_view(select).unwrap_or_default()
    }

    /// The value of `aria-current` for a link to this member.
    #[must_use]
    pub fn is_current(self, selected: Memo<Option<String>>) -> Option<&'static str> {
        let id = self.id.try_get_value()?;
        let is_selected = selected.with(|selected| selected.as_deref() == Some(id.as_str()));
        is_selected.then_some("true")
    }
}
