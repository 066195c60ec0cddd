//! The pages, and which of them are in the initial download.

use leptos::prelude::*;
use leptos_router::ChooseView;

pub mod access;
pub mod activity;
pub mod audit;
pub mod audit_entry;
pub mod change;
pub mod changes;
pub mod cluster;
pub mod fleet;
pub mod groups;
pub mod hosts;
pub mod issues;
pub mod lazy_pages;
#[cfg(feature = "ssr")]
pub mod login;
pub mod not_found;
#[cfg(feature = "ssr")]
pub mod one_time_link;
pub mod plan;
pub mod readiness;
#[cfg(feature = "ssr")]
pub mod recovery;
pub mod sign_in;
pub mod snapshots;
#[cfg(feature = "ssr")]
pub mod step_up;
#[cfg(feature = "ssr")]
pub mod suspended;

use lazy_pages::{Overview, Record, or_out_of_date};

/// The page of a route.
#[derive(Clone, Copy)]
pub enum RoutedPage {
    Fleet,
    Cluster,
    Groups,
    Hosts,
    Host,
    Issues,
    Snapshots,
    Readiness,
    Changes,
    Change,
    Plan,
    Activity,
    Audit,
    AuditEntry,
    Access,
    SignIn,
}

impl ChooseView for RoutedPage {
    async fn choose(self) -> AnyView {
        let loaded = match self {
            Self::Cluster => return view! { <cluster::ClusterPage/> }.into_any(),
            Self::Fleet => lazy_pages::overview(Overview::Fleet).await,
            Self::Groups => lazy_pages::overview(Overview::Groups).await,
            Self::Hosts => lazy_pages::hosts().await,
            Self::Host => lazy_pages::host().await,
            Self::Issues => lazy_pages::overview(Overview::Issues).await,
            Self::Snapshots => lazy_pages::overview(Overview::Snapshots).await,
            Self::Readiness => lazy_pages::overview(Overview::Readiness).await,
            Self::Changes => lazy_pages::record(Record::Changes).await,
            Self::Change => lazy_pages::record(Record::Change).await,
            Self::Plan => lazy_pages::record(Record::Plan).await,
            Self::Activity => lazy_pages::record(Record::Activity).await,
            Self::Audit => lazy_pages::record(Record::Audit).await,
            Self::AuditEntry => lazy_pages::record(Record::AuditEntry).await,
            Self::Access => lazy_pages::access().await,
            Self::SignIn => lazy_pages::sign_in().await,
        };
        or_out_of_date(loaded)
    }

    async fn preload(&self) {}
}
