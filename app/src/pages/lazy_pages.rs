//! Parts of the program that the browser loads on demand: the overviews, the records, access, the
//! change dialog. The code of a cluster's page is in the initial download.

use leptos::prelude::*;

use super::{
    access::AccessPage,
    activity::ActivityPage,
    audit::AuditPage,
    audit_entry::AuditEntryPage,
    change::ChangePage,
    changes::ChangesPage,
    fleet::FleetPage,
    groups::GroupsPage,
    hosts::{HostPage, HostsPage},
    issues::IssuesPage,
    plan::PlanPage,
    readiness::ReadinessPage,
    sign_in::SignInPage,
    snapshots::SnapshotsPage,
};
use crate::{
    components::states::OutOfDate,
    lazy_part::{PartNotLoaded, part},
};

/// Pages that show all clusters.
#[derive(Clone, Copy)]
pub enum Overview {
    Fleet,
    Groups,
    Issues,
    Snapshots,
    Readiness,
}

/// Pages that show past activity.
#[derive(Clone, Copy)]
pub enum Record {
    Changes,
    Change,
    Plan,
    Activity,
    Audit,
    AuditEntry,
}

part! {
    overview: pub fn overview / preload_overview (page: Overview) {
        match page {
            Overview::Fleet => view! { <FleetPage/> }.into_any(),
            Overview::Groups => view! { <GroupsPage/> }.into_any(),
            Overview::Issues => view! { <IssuesPage/> }.into_any(),
            Overview::Snapshots => view! { <SnapshotsPage/> }.into_any(),
            Overview::Readiness => view! { <ReadinessPage/> }.into_any(),
        }
    }
}

part! {
    record: pub fn record / preload_record (page: Record) {
        match page {
            Record::Changes => view! { <ChangesPage/> }.into_any(),
            Record::Change => view! { <ChangePage/> }.into_any(),
            Record::Plan => view! { <PlanPage/> }.into_any(),
            Record::Activity => view! { <ActivityPage/> }.into_any(),
            Record::Audit => view! { <AuditPage/> }.into_any(),
            Record::AuditEntry => view! { <AuditEntryPage/> }.into_any(),
        }
    }
}

part! {
    hosts: pub fn hosts / preload_hosts () {
        view! { <HostsPage/> }.into_any()
    }
}

part! {
    hosts: pub fn host / preload_host () {
        view! { <HostPage/> }.into_any()
    }
}

part! {
    access: pub fn access / preload_access () {
        view! { <AccessPage/> }.into_any()
    }
}

part! {
    /// Only for signed-in users; for others the page is a form that needs no scripts.
    access: pub fn sign_in / preload_sign_in () {
        view! { <SignInPage/> }.into_any()
    }
}

/// A part with whole pages. Its name in lower case is the one in `part!`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum PagePart {
    Overview,
    Record,
    Hosts,
    Access,
}

impl PagePart {
    /// The part with the page at `path`, below the base path.
    #[must_use]
    pub fn of_path(path: &str) -> Option<Self> {
        match path.trim_matches('/').split('/').next().unwrap_or_default() {
            "" | "issues" | "snapshots" => Some(Self::Overview),
            "changes" | "plans" | "activity" | "audit" => Some(Self::Record),
            "hosts" => Some(Self::Hosts),
            "access" | "sign-in" => Some(Self::Access),
            "clusters" if crate::title::readiness_cluster(path).is_some() => Some(Self::Overview),
            "clusters" if path.trim_end_matches('/').ends_with("/groups") => Some(Self::Overview),
            _ => None,
        }
    }
}

/// Loads the parts that the page at `path` (below the base path) needs with this query, because
/// hydration cannot wait for them.
///
/// # Errors
/// If a part cannot be loaded.
#[cfg(feature = "hydrate")]
pub async fn load(path: &str, query: &str) -> Result<(), PartNotLoaded> {
    if document().get_element_by_id("open-maintenance").is_some() {
        super::cluster::maintenance::preload_open_maintenance().await?;
    }
    match PagePart::of_path(path) {
        Some(PagePart::Overview) => preload_overview().await?,
        Some(PagePart::Record) => preload_record().await?,
        Some(PagePart::Hosts) => {
            preload_hosts().await?;
            preload_host().await?;
        }
        Some(PagePart::Access) => {
            preload_access().await?;
            preload_sign_in().await?;
        }
        None if document().get_element_by_id("hosts").is_some() => {
            super::cluster::groups_summary::preload_groups_summary().await?;
        }
        None if query.contains("member=") => {
            super::cluster::member_panel::preload_member_panel().await?;
        }
        None => {}
    }
    Ok(())
}

/// The loaded view, or a notice that loading failed.
#[must_use]
pub fn or_out_of_date(loaded: Result<AnyView, PartNotLoaded>) -> AnyView {
    loaded.unwrap_or_else(|PartNotLoaded| view! { <OutOfDate/> }.into_any())
}
