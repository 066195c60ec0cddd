//! One host: its members, whether it may stop, its jobs, its installations and its activity.

use leptos::prelude::*;
use leptos_router::hooks::{use_params_map, use_query_map};
use quorate_model::{ClusterName, HostAnswer, HostRow, Installation, Permission};

use super::{
    HostContent, LiveHost, cluster_view, has_banner, is_replacement_advised, jobs::Job,
    maintenance_button, member_badge, member_link, menu, outage_banner,
};
use crate::{
    base::path,
    components::{
        change_dialog::maintenance::verdict_row,
        page_head::PageHead,
        panel::Panel,
        states::{ErrorState, LoadingState},
        table::{Column, table},
        tags::StateTag,
    },
    live::{parsed, use_live},
    pages::{
        cluster::{
            history::History,
            maintenance::{MaintenanceAccess, maintenance_notices},
        },
        readiness::installation_panel,
    },
    reactive::{memo, reactive_view},
    session::use_session,
    words::{self as common, hosts as words},
};

type Installations = Vec<(ClusterName, Vec<Installation>)>;

#[component]
pub fn HostPage() -> impl IntoView {
    let live = use_live();
    let params = use_params_map();
    let wanted = memo(move || params.with(|params| params.get("name")).unwrap_or_default());
    // After a client-side navigation, the state is still that of the previous page.
    let installations = memo(move || match live.state.with(HostContent::of)? {
        HostContent::Page {
            name,
            installations,
        } if name == wanted.get() => Some(installations),
        _ => None,
    });
    let host = LiveHost(memo(move || {
        let is_current = installations.with(Option::is_some) && live.problem.with(Option::is_none);
        live.state
            .with(|state| parsed::<HostRow>(&state.hosts).pop())
            .filter(|_| is_current)
    }));
    let name = host.select(|row| Some(row.summary.name.clone()));
    let sentence = host.select(words::host_sentence);
    let content = reactive_view(move || match (live.problem.get(), name.get()) {
        (Some(problem), _) => {
            view! { <ErrorState problem/> <p><a href=path("/hosts")>{words::SHOW_ALL}</a></p> }
                .into_any()
        }
        (None, None) => view! { <LoadingState/> }.into_any(),
        (None, Some(name)) => body(host, name, installations),
    });
    view! {
        <PageHead
            title=Signal::derive(move || name.get().unwrap_or_else(|| wanted.get()))
            sentence=Signal::derive(move || sentence.get().0)
            rest=Signal::derive(move || sentence.get().1)
        >
            {host.steady_view(actions)}
        </PageHead>
        {content}
    }
    .into_any()
}

/// Those that cannot be used are in the menu, which has room for the reason.
fn actions(row: &HostRow) -> AnyView {
    let (mut buttons, mut refused) = (Vec::new(), Vec::new());
    for (is_possible, action) in [
        (row.reboot.is_ok(), Job::Reboot.link(row, "button")),
        (
            row.maintenance_refusal.is_none(),
            maintenance_button(row, "button"),
        ),
        (row.replace.is_ok(), Job::Replace.link(row, "button")),
    ] {
        if is_possible {
            buttons.push(action);
        } else {
            refused.push(action);
        }
    }
    // The banner has the replacement, which is the last button.
    if has_banner(row) && is_replacement_advised(row) {
        buttons.pop();
    }
    buttons.extend((!refused.is_empty()).then(|| menu(&row.summary.name, refused)));
    view! { <div class="host-actions">{buttons}</div> }.into_any()
}

fn body(host: LiveHost, name: String, installations: Memo<Option<Installations>>) -> AnyView {
    let query = use_query_map();
    let job = memo(move || Job::parse(&query.with(|query| query.get("job"))?));
    let installed = reactive_view(move || {
        let all = installations.get().unwrap_or_default();
        all.iter()
            .map(|(cluster, found)| {
                installation_panel(
                    format!("installation-{cluster}"),
                    words::installation_of(cluster.as_str()),
                    cluster.as_str(),
                    found,
                )
            })
            .collect::<Vec<AnyView>>()
    });
    view! {
        {outage_banner(host, memo(move || job.get() != Some(Job::Replace)))}
        {maintenance(host, name)}
        <div class="fleet-columns">
            <div class="fleet-main">
                {reactive_view(move || job.get().map(|job| job.panel(host)))}
                {stop_panel(host)}
                <Panel id="host-members" title=words::MEMBERS>{host.steady_view(members)}</Panel>
                {installed}
            </div>
            <History/>
        </div>
    }
    .into_any()
}

fn maintenance(host: LiveHost, name: String) -> AnyView {
    let state = use_live().state;
    let session = use_session();
    let can_end = host.select(|row| row.maintenance_refusal.is_none());
    let access = memo(move || MaintenanceAccess {
        place: ("host", name.clone()),
        can_end: can_end.get(),
        can_force: session.as_ref().is_some_and(|session| {
            state.with(|state| {
                state.fleet.iter().all(|cluster| {
                    session.allows_on(Permission::ForceMaintenance, &cluster.name, &cluster.tags)
                })
            })
        }),
    });
    let is_open = memo(move || state.with(|state| !state.maintenance.is_empty()));
    let is_banner = host.select(|row| !has_banner(row));
    reactive_view(move || {
        is_open
            .get()
            .then(|| maintenance_notices(access, is_banner))
    })
}

/// The answer of each cluster. It is also the preview of a reboot.
fn stop_panel(host: LiveHost) -> AnyView {
    let answers = host.select(|row| match row.answer {
        HostAnswer::InMaintenance | HostAnswer::Outage(_) => None,
        HostAnswer::Unknown | HostAnswer::Checking => row.summary.reason.clone().map(Err),
        HostAnswer::Yes | HostAnswer::NotNow | HostAnswer::No => Some(Ok(row.verdicts.clone())),
    });
    reactive_view(move || {
        let content = match answers.get()? {
            Ok(verdicts) => {
                let rows: Vec<AnyView> = verdicts.iter().map(verdict_row).collect();
                view! { <ul aria-label=common::maintenance::CLUSTERS>{rows}</ul> }.into_any()
            }
            Err(why) => view! { <p class="panel-body">{why}</p> }.into_any(),
        };
        Some(view! { <Panel id="may-stop" title=words::MAY_STOP>{content}</Panel> })
    })
}

fn members(row: &HostRow) -> AnyView {
    let rows = row.summary.members.iter().map(|member| {
        let id = member.id.clone();
        let state = cluster_view(&member.cluster, move |cluster| {
            let found = cluster.members.iter().find(|other| other.id == id);
            let found = found.map(|member| (member.state, member.in_maintenance));
            found
                .map(|(state, in_maintenance)| view! { <StateTag state in_maintenance/> })
                .into_any()
        });
        [member_link(member), member_badge(member), state]
    });
    table(
        "ledger hosts",
        words::MEMBERS,
        [words::MEMBER, words::CLUSTER, words::STATE].map(Column::Text),
        rows,
    )
}
