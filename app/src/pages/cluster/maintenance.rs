//! The open maintenance of a cluster, with plain forms to end it that work without scripts. The
//! server checks the permission again.

use leptos::prelude::*;
use leptos_router::hooks::use_query_map;
use quorate_domain::{
    maintenance::{Maintenance, MaintenanceState},
    permission::Permission,
    view::ClusterView,
};

use super::live_cluster::LiveCluster;
use crate::{
    base::{path, segment},
    components::{ask_first::ask_first, tags::Tone},
    lazy_part::part,
    live::{parsed, use_live},
    reactive::{memo, reactive_view},
    session::use_session,
    words::maintenance as words,
};

part! {
    /// Most of the time there is none, so this is not part of the first load.
    inspected: pub fn open_maintenance / preload_open_maintenance (cluster: LiveCluster) {
        view! { <OpenMaintenance cluster/> }.into_any()
    }
}

/// What the forms depend on.
#[derive(Clone, Default, PartialEq)]
struct Access {
    /// The cluster's page, which the forms return to.
    place: String,
    can_end: bool,
    can_force: bool,
}

#[component]
fn OpenMaintenance(cluster: LiveCluster) -> impl IntoView {
    let (state, session, query) = (use_live().state, use_session(), use_query_map());
    let open = memo(move || state.with(|state| parsed::<Maintenance>(&state.maintenance)));
    let access = memo(move || {
        cluster.read(|view: &ClusterView| {
            let may = |permission: Permission| {
                let session = session.as_ref();
                session.is_some_and(|it| it.allows_on(permission, &view.name, &view.tags))
            };
            Access {
                place: view.place(),
                can_end: may(Permission::Maintain),
                can_force: may(Permission::ForceMaintenance),
            }
        })
    });
    let problem = reactive_view(move || {
        let text = query
            .with(|query| query.get("problem"))
            .map(|code| words::problem(&code));
        text.map(|text| view! { <p class="field-problem" role="alert">{text}</p> })
    });
    let banners = reactive_view(move || {
        let access = access.get();
        open.with(|open| {
            open.iter()
                .map(|it| banner(it, &access))
                .collect::<Vec<AnyView>>()
        })
    });
    view! {
        <section class="issues" id="open-maintenance" aria-label=words::MAINTENANCE>{problem} {banners}</section>
    }
    .into_any()
}

fn banner(maintenance: &Maintenance, access: &Access) -> AnyView {
    let class = format!(
        "banner maintenance {}",
        Tone::of_maintenance(maintenance.state).class()
    );
    let headline = words::headline(maintenance);
    let who = words::requested(maintenance);
    let details = maintenance.waiting_for.iter().chain(&maintenance.warnings);
    let details: Vec<AnyView> = details
        .map(|text| words::without_commands(text))
        .chain(words::outlook(maintenance.state).map(str::to_owned))
        .map(|text| view! { <p>{text}</p> }.into_any())
        .collect();
    let form = access.can_end.then(|| form(maintenance, access));
    view! {
        <div class=class>
            <div class="issue-text">
                <p class="issue-title">{headline}</p>
                {details}
                <span class="under">{who}</span>
            </div>
            {form}
        </div>
    }
    .into_any()
}

fn form(maintenance: &Maintenance, access: &Access) -> AnyView {
    let button = |value: &'static str, label: &'static str| {
        view! { <button class="button" type="submit" name="how" value=value>{label}</button> }
            .into_any()
    };
    let mut buttons = Vec::new();
    if maintenance.state == MaintenanceState::Waiting {
        buttons.push(button("end", words::CANCEL));
    } else if maintenance.released_at.is_none() {
        buttons.push(button("end", words::END));
    } else {
        let mut members = maintenance.members.iter();
        if maintenance.request.needs_restart
            && members.any(|it| it.restart.is_none() && !it.is_removed)
        {
            buttons.push(button("confirm", words::CONFIRM));
        }
        if access.can_force {
            let force = button("force", words::END_BY_FORCE);
            buttons.push(ask_first(words::END_BY_FORCE, words::FORCE_EFFECT, force));
        }
    }
    let action = path(&format!("/maintenance/{}/end", segment(&maintenance.id)));
    let place = access.place.clone();
    view! {
        <form class="head-actions" method="post" action=action>
            <input type="hidden" name="cluster" value=place/>
            {buttons}
        </form>
    }
    .into_any()
}
