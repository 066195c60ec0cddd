//! The only banner of the page, and one line for everything else that needs attention.

use leptos::prelude::*;
use quorate_domain::urgency::{self, Banner};

use super::{
    issues::issues,
    live_cluster::LiveCluster,
    maintenance::open_maintenance,
    running::{running, running_change},
};
use crate::{
    live::use_live,
    pages::lazy_pages::or_out_of_date,
    reactive::{memo, reactive_view},
    words::cluster as words,
};

pub fn notices(cluster: LiveCluster) -> AnyView {
    let state = use_live().state;
    let has_maintenance = memo(move || state.with(|state| !state.maintenance.is_empty()));
    let shown = memo(move || {
        let action = state.with(running_change).map(|it| it.action);
        let has_maintenance = has_maintenance.get();
        cluster.read(|view| urgency::notices(view, action.as_ref(), has_maintenance))
    });
    let is_banner =
        move |subject: Banner| memo(move || shown.with(|it| it.banner == Some(subject)));
    let (is_work, is_maintenance) = (is_banner(Banner::Work), is_banner(Banner::Maintenance));
    let maintenance = reactive_view(move || {
        has_maintenance.get().then(|| {
            Suspend::new(
                async move { or_out_of_date(open_maintenance(cluster, is_maintenance).await) },
            )
        })
    });
    let (urgent, others) = issues(cluster, shown);
    view! {
        <section class="issues" aria-label=words::ISSUES>
            {urgent}
            {running(cluster, is_work)}
            {maintenance}
            {others}
        </section>
    }
    .into_any()
}
