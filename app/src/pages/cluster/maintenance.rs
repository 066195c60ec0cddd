//! The open maintenance of a cluster, with plain forms to end it that work without scripts. The
//! server checks the permission again.

use leptos::prelude::*;
use leptos_router::hooks::use_query_map;
use quorate_model::{ClusterView, Maintenance, MaintenanceState, Permission};

use super::live_cluster::LiveCluster;
use crate::{
    base::{path, segment},
    components::{ask_first::ask_first, banner::Banner, tags::Tone},
    lazy_part::part,
    live::{parsed, use_live},
    reactive::{memo, reactive_view},
    session::use_session,
    words::{cluster::first_sentence, maintenance as words},
};

part! {
    /// Most of the time there is none, so this is not part of the first load.
    inspected: pub fn open_maintenance / preload_open_maintenance (cluster: LiveCluster, is_banner: Memo<bool>) {
        view! { <OpenMaintenance cluster is_banner/> }.into_any()
    }
}

/// What the forms depend on.
#[derive(Clone, Default, PartialEq)]
pub struct MaintenanceAccess {
    /// The page that the forms return to: `cluster` or `host`, and its name.
    pub place: (&'static str, String),
    pub can_end: bool,
    pub can_force: bool,
}

/// With `is_banner`, the most urgent one is the banner. The others have one line each.
#[component]
pub fn OpenMaintenance(cluster: LiveCluster, is_banner: Memo<bool>) -> impl IntoView {
    let session = use_session();
    let access = memo(move || {
        cluster.read(|view: &ClusterView| {
            let may = |permission: Permission| {
                let session = session.as_ref();
                session.is_some_and(|session| session.allows_on(permission, &view.name, &view.tags))
            };
            MaintenanceAccess {
                place: ("cluster", view.place()),
                can_end: may(Permission::Maintain),
                can_force: may(Permission::ForceMaintenance),
            }
        })
    });
    maintenance_notices(access, is_banner)
}

/// The open maintenance in the live state, also for the page of a host.
pub fn maintenance_notices(access: Memo<MaintenanceAccess>, is_banner: Memo<bool>) -> AnyView {
    let state = use_live().state;
    let query = use_query_map();
    let open = memo(move || {
        let mut open = state.with(|state| parsed::<Maintenance>(&state.maintenance));
        // Overdue ones first, then those whose members may be stopped.
        open.sort_by_key(|maintenance| {
            (
                maintenance.state != MaintenanceState::Overdue,
                maintenance.state == MaintenanceState::Waiting,
            )
        });
        open
    });
    let problem = reactive_view(move || {
        let text = query
            .with(|query| query.get("problem"))
            .map(|code| words::problem(&code));
        text.map(|text| view! { <p class="field-error" role="alert">{text}</p> })
    });
    let notices = reactive_view(move || {
        let access = access.get();
        let is_banner = is_banner.get();
        open.with(|open| {
            open.iter()
                .enumerate()
                .map(|(at, maintenance)| notice(maintenance, &access, is_banner && at == 0))
                .collect::<Vec<AnyView>>()
        })
    });
    view! {
        <section class="issues" id="open-maintenance" aria-label=words::MAINTENANCE>{problem} {notices}</section>
    }
    .into_any()
}

fn notice(maintenance: &Maintenance, access: &MaintenanceAccess, is_banner: bool) -> AnyView {
    let tone = Tone::of_maintenance(maintenance.state);
    let fact = words::headline(maintenance);
    let texts = maintenance.waiting_for.iter().chain(&maintenance.warnings);
    let texts: Vec<String> = texts
        .map(|text| words::without_commands(text))
        .chain(words::outlook(maintenance.state).map(str::to_owned))
        .collect();
    let (consequence, rest) = if is_banner {
        first_sentence(&texts.join(" "))
    } else {
        (String::new(), texts.join(" "))
    };
    let [button, force] = buttons(maintenance, access).map(|button| {
        let button = button.filter(|_| access.can_end);
        button
            .map(|button| form(maintenance, access, button))
            .into_any()
    });
    let rest = (!rest.is_empty()).then(|| view! { <p>{rest}</p> });
    let who = words::requested(maintenance);
    let details = view! { <div class="issue-text">{rest} <p class="under">{who}</p> {force}</div> }
        .into_any();
    if is_banner {
        return view! { <Banner tone subject="maintenance" fact consequence details button/> }
            .into_any();
    }
    view! {
        <details class=format!("issue {}", tone.class())>
            <summary class="issue-title">{fact}</summary>
            {details}
            {button}
        </details>
    }
    .into_any()
}

/// The usual way to end it, and the one by force.
fn buttons(maintenance: &Maintenance, access: &MaintenanceAccess) -> [Option<AnyView>; 2] {
    let button = |value: &'static str, label: &'static str| {
        view! { <button class="button" type="submit" name="how" value=value>{label}</button> }
            .into_any()
    };
    if maintenance.state == MaintenanceState::Waiting {
        return [Some(button("end", words::CANCEL)), None];
    }
    if maintenance.released_at.is_none() {
        return [Some(button("end", words::END)), None];
    }
    let confirm = maintenance
        .unproven()
        .map(|_| button("confirm", words::CONFIRM));
    let force = access.can_force.then(|| {
        let force = button("force", words::END_BY_FORCE);
        ask_first(words::END_BY_FORCE, words::FORCE_EFFECT, force)
    });
    [confirm, force]
}

fn form(maintenance: &Maintenance, access: &MaintenanceAccess, button: AnyView) -> AnyView {
    let action = path(&format!("/maintenance/{}/end", segment(&maintenance.id)));
    let (field, place) = access.place.clone();
    view! {
        <form class="head-actions" method="post" action=action>
            <input type="hidden" name=field value=place/>
            {button}
        </form>
    }
    .into_any()
}
