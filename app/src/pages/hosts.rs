//! Hosts: the list, the page of one, and what both show. The server decides what may stop, and which
//! command fits.

use leptos::prelude::*;
use quorate_domain::text::first_sentence;
use quorate_model::{
    ClusterName, ClusterSummary, HostAnswer, HostList, HostRow, HostedMember, Installation,
    LeaderStatus, Role,
};
use serde::{Deserialize, Serialize};

use crate::{
    base::{cluster_path, host_path, path, plan_path, with_query},
    components::{
        DialogSubject,
        banner::Banner,
        change_button::change_button_with_class,
        next_steps::next_steps,
        ring::RingSize,
        tags::{RoleTag, Tag, Tone},
    },
    live::{PageState, use_live},
    pages::fleet::table::drawn,
    reactive::{memo, reactive_view},
    words::{cluster::WHAT_TO_DO, hosts as words},
};

mod jobs;
mod list;
mod page;
#[cfg(all(test, feature = "ssr"))]
mod tests;

pub use jobs::replace_path;
pub use list::HostsPage;
pub use page::HostPage;

/// What a page has in addition to its rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostContent {
    List {
        filter: String,
        counts: HostList,
    },
    Page {
        /// As in the URL.
        name: String,
        /// For each cluster that can be inspected.
        installations: Vec<(ClusterName, Vec<Installation>)>,
    },
}

impl HostContent {
    fn of(state: &PageState) -> Option<Self> {
        Self::deserialize(state.host_content.as_ref()?).ok()
    }
}

/// A host in the live state; `None` once it is gone.
#[derive(Clone, Copy)]
struct LiveHost(Memo<Option<HostRow>>);

impl LiveHost {
    /// A part of it, so that other changes rebuild no open menu and no field.
    fn select<T: Default + PartialEq + Send + Sync + 'static>(
        self,
        part: impl Fn(&HostRow) -> T + Send + Sync + 'static,
    ) -> Memo<T> {
        memo(move || {
            self.0
                .with(|row| row.as_ref().map(&part).unwrap_or_default())
        })
    }

    /// A view that is not rebuilt for texts that change with every poll, which it must not show.
    fn steady_view(self, build: impl Fn(&HostRow) -> AnyView + Send + 'static) -> AnyView {
        let steady = self.select(|row| {
            let mut row = row.clone();
            row.verdicts.clear();
            row.summary.reason = None;
            if let Some(issue) = &mut row.summary.issue {
                issue.text.clear();
            }
            Some(row)
        });
        reactive_view(move || steady.get().as_ref().map(&build))
    }
}

fn find_cluster<'a>(state: &'a PageState, name: &ClusterName) -> Option<&'a ClusterSummary> {
    let at = state
        .fleet
        .binary_search_by(|cluster| cluster.name.cmp(name));
    state.fleet.get(at.ok()?)
}

/// A view that follows one cluster.
fn cluster_view(
    name: &ClusterName,
    build: impl Fn(&ClusterSummary) -> AnyView + Send + 'static,
) -> AnyView {
    let (state, name) = (use_live().state, name.clone());
    let cluster = memo(move || state.with(|state| find_cluster(state, &name).cloned()));
    reactive_view(move || cluster.get().as_ref().map(&build))
}

/// The ring and the name of its cluster, and its role.
fn member_badge(member: &HostedMember) -> AnyView {
    let ring = cluster_view(&member.cluster, |cluster| drawn(cluster, RingSize::Small));
    let tag = member.role.map(|role: Role| {
        let id = member.id.clone();
        cluster_view(&member.cluster, move |cluster| {
            let leads = cluster.leader.status == LeaderStatus::Agreed
                && cluster.leader.member.as_ref() == Some(&id);
            view! { <RoleTag role leads/> }.into_any()
        })
    });
    let href = cluster_path(member.cluster.as_str());
    view! { <span class="host-member">{ring} <a href=href>{member.cluster.to_string()}</a> {tag}</span> }.into_any()
}

/// A host of a program with many groups has no panel.
fn member_link(member: &HostedMember) -> AnyView {
    let query = member.role.map(|_| ("member", member.id.to_string()));
    let href = with_query(&cluster_path(member.cluster.as_str()), query.as_slice());
    view! { <a class="wraps" href=href>{member.name.clone()}</a> }.into_any()
}

fn answer_view(row: &HostRow) -> AnyView {
    let tone = match row.answer {
        HostAnswer::Yes => Tone::Ok,
        HostAnswer::NotNow | HostAnswer::No => Tone::Warn,
        HostAnswer::Outage(_) => Tone::Bad,
        HostAnswer::Unknown | HostAnswer::Checking | HostAnswer::InMaintenance => Tone::Plain,
    };
    let now = use_live().now;
    let note = match (row.answer, &row.summary.issue) {
        (HostAnswer::Outage(_), Some(issue)) => {
            let since = issue.since;
            reactive_view(move || words::lasts(now.get().since(since)))
        }
        _ => row.note.clone().into_any(),
    };
    let text = words::answer(row.answer);
    view! { <span class="host-answer"><Tag tone text/> " " <span>{note}</span></span> }.into_any()
}

/// An outage that no maintenance explains.
fn has_banner(row: &HostRow) -> bool {
    row.summary
        .issue
        .as_ref()
        .is_some_and(|issue| !issue.muted || !row.plans.is_empty())
}

/// `has_button`: the page does not show the replacement already.
fn outage_banner(host: LiveHost, has_button: Memo<bool>) -> AnyView {
    let is_shown = host.select(has_banner);
    let issue = host.select(|row| row.summary.issue.clone());
    let text = memo(move || {
        issue
            .get()
            .map(|issue| first_sentence(&issue.text))
            .unwrap_or_default()
    });
    let fact = memo(move || text.get().0);
    let consequence = memo(move || text.get().1);
    let tone = memo(move || {
        issue
            .get()
            .map_or(Tone::Plain, |issue| Tone::of_severity(issue.severity))
    });
    reactive_view(move || {
        is_shown.get().then(|| {
            let details = host.steady_view(|row| {
                let steps = row
                    .summary
                    .issue
                    .as_ref()
                    .map(|issue| next_steps(&issue.next_steps, "issue-row-hint"));
                let refusal = row.replace.clone().err().map(|why| view! { <p>{why}</p> });
                view! { <div class="issue-text">{steps} {refusal}</div> }.into_any()
            });
            let button =
                host.steady_view(move |row| has_button.get().then(|| likely_job(row)).into_any());
            view! { <Banner tone fact consequence details button/> }
        })
    })
}

fn likely_job(row: &HostRow) -> AnyView {
    let plans: Vec<&String> = row.plans.values().collect();
    let (href, text) = match plans.as_slice() {
        [only] if row.summary.members.len() == 1 => (plan_path(only), words::REVIEW_PLAN),
        [_, ..] => (replace_path(&row.summary.name), words::REVIEW_PLANS),
        [] if !is_replacement_advised(row) => match row.summary.members.as_slice() {
            [only] => (cluster_path(only.cluster.as_str()), WHAT_TO_DO),
            _ => (path("/issues"), WHAT_TO_DO),
        },
        [] if row.is_pod => (replace_path(&row.summary.name), words::REPLACE_POD),
        [] => (replace_path(&row.summary.name), words::REPLACE_HOST),
    };
    view! { <a class="button button-primary" href=href>{text}</a> }.into_any()
}

/// The issue does not advise it while a leader reaches the host.
fn is_replacement_advised(row: &HostRow) -> bool {
    let mut steps = row.summary.issue.iter().flat_map(|issue| &issue.next_steps);
    row.replace
        .as_ref()
        .is_ok_and(|command| steps.any(|step| step.command.as_ref() == Some(command)))
}

/// An entry of a menu that cannot be used, with the reason.
fn refused_item(label: String, why: &str) -> AnyView {
    let why = crate::words::maintenance::without_commands(why);
    view! {
        <button type="button" class="menu-item" aria-disabled="true">{label} <span class="under">{why}</span></button>
    }
    .into_any()
}

/// Opens the dialog, which needs one cluster as its starting point.
fn maintenance_button(row: &HostRow, class: &'static str) -> AnyView {
    if let Some(why) = &row.maintenance_refusal {
        return refused_item(words::MAINTENANCE.to_owned(), why);
    }
    let name = row.summary.name.clone();
    let button = row.summary.members.first().map(|member| {
        cluster_view(&member.cluster, move |cluster| {
            let subject = DialogSubject::HostMaintenance(name.clone());
            let label = format!("{}, {name}", words::MAINTENANCE);
            change_button_with_class(
                &cluster.name,
                &cluster.tags,
                subject,
                words::MAINTENANCE,
                label,
                class,
            )
        })
    });
    button.into_any()
}

fn host_link(name: &str, class: &'static str, text: String) -> AnyView {
    view! { <a class=class href=host_path(name)>{text}</a> }.into_any()
}

fn menu(name: &str, items: Vec<AnyView>) -> AnyView {
    let items: Vec<_> = items
        .into_iter()
        .map(|item| view! { <li>{item}</li> })
        .collect();
    view! {
        <details class="menu" name="menu">
            <summary id=format!("more-{name}") aria-label=crate::words::cluster::more_for(name)>"⋯"</summary>
            <ul class="menu-list">{items}</ul>
        </details>
    }
    .into_any()
}
