//! The members as a table: the accessible equivalent of the graph, with the same data and actions.

use leptos::prelude::*;
use quorate_domain::job::{MemberJob, member_job, replacement};
use quorate_model::{ClusterView, MemberId, MemberView, Verb};

use super::{
    action_button::{ActionButton, ButtonStyle, dialog_button},
    live_cluster::{LiveCluster, LiveMember},
    member_panel,
    menu::menu,
};
use crate::{
    components::{
        DialogSubject,
        tags::{RoleTag, StateTag},
        timestamp::age_now,
    },
    reactive::{keyed_list, memo, reactive_view},
    words::{cluster as words, figures, maintenance::MAINTENANCE},
};

/// The characters of a name and a zone that fit into a row with all columns.
const ROOM_FOR_NAMES: usize = 20;

#[component]
pub fn Members(cluster: LiveCluster, chosen: Memo<Option<String>>) -> impl IntoView {
    let ids = memo(move || cluster.read(sorted_member_ids));
    let known = |has: fn(&MemberView) -> bool| {
        memo(move || cluster.read(|view| view.members.iter().any(has)))
    };
    let zoned = known(|m| m.zone.is_some());
    let versioned = known(|m| m.version.is_some());
    let measured = known(|m| m.requests_per_second.is_some());
    let long = known(|m| m.name.len() + m.zone.as_ref().map_or(0, String::len) > ROOM_FOR_NAMES);
    let none = memo(move || ids.with(Vec::is_empty));
    view! {
        <section class="panel members-panel" aria-label=words::MEMBERS>
            <table
                class="members"
                class:members-long=move || long.get()
                class:members-unzoned=move || !zoned.get()
                class:members-unversioned=move || !versioned.get()
                class:members-unmeasured=move || !measured.get()
            >
                <caption class="unseen">{words::MEMBERS}</caption>
                <thead>
                    <tr>
                        <th scope="col">{words::MEMBER}</th>
                        <th scope="col">{words::ROLE}</th>
                        <th scope="col">{words::STATE}</th>
                        <th scope="col" class="members-zone">{words::ZONE}</th>
                        <th scope="col" class="num">{words::LAG}</th>
                        <th scope="col" class="num members-requests">{words::REQUESTS}</th>
                        <th scope="col">{words::LAST_SEEN}</th>
                        <th scope="col" class="members-version">{words::VERSION}</th>
                        <th scope="col" class="needs-script"><span class="unseen">{words::ACTIONS}</span></th>
                    </tr>
                </thead>
                <tbody>
                    {keyed_list(
                        move || ids.with(|ids| ids.iter().map(ToString::to_string).collect()),
                        move |id| row(cluster, MemberId(id), chosen),
                    )}
                </tbody>
            </table>
            {reactive_view(move || none.get().then(|| view! { <p class="topo-none">{words::NO_MEMBERS}</p> }))}
        </section>
    }
    .into_any()
}

/// Voters before learners, each sorted by name, so that a new leader moves no row.
pub(super) fn sorted_member_ids(view: &ClusterView) -> Vec<MemberId> {
    let mut ranked: Vec<&MemberView> = view.members.iter().collect();
    ranked.sort_by_key(|member| (!member.role.votes(), natural_key(&member.name)));
    ranked.into_iter().map(|member| member.id.clone()).collect()
}

/// Sorts `node-10` after `node-9`.
fn natural_key(name: &str) -> (String, u64, String) {
    let digits = name.len() - name.trim_end_matches(|c: char| c.is_ascii_digit()).len();
    let (stem, number) = name.split_at(name.len() - digits);
    (
        stem.to_owned(),
        number.parse().unwrap_or(0),
        name.to_owned(),
    )
}

fn row(cluster: LiveCluster, id: MemberId, chosen: Memo<Option<String>>) -> AnyView {
    let member = LiveMember::of(cluster, id.clone());
    let text = move |cell: fn(&ClusterView, &MemberView) -> String| memo(move || member.read(cell));
    let name = text(|_, member| member.name.clone());
    let zone = text(|_, member| member.zone.clone().unwrap_or_default());
    let version = text(|_, member| member.version.clone().unwrap_or("–".to_owned()));
    let lag = text(|view, member| match member.lag {
        _ if view.is_led_by(&member.id) => "–".to_owned(),
        Some(lag) if member.answering => figures::number(lag),
        _ => words::UNKNOWN.to_owned(),
    });
    let requests = text(|_, member| match member.requests_per_second {
        Some(requests) => figures::number(requests),
        None => "–".to_owned(),
    });
    let tags = memo(move || {
        member.with_view(|view, m| {
            (
                m.role,
                view.is_led_by(&m.id),
                m.state,
                m.maintenance.is_some(),
            )
        })
    });
    let age = age_now(Signal::derive(move || {
        member.read(|_, member| member.age_ms)
    }));
    let answered = memo(move || {
        let age = age.get();
        member.read(|_, member| figures::answered(age, member.answering))
    });
    let href = member_panel::address(id.as_str());
    view! {
        <tr>
            <th scope="row" class="members-name" data-zone=move || zone.get()>
                <a href=href data-noscroll="true" aria-current=move || member.is_current(chosen)>{move || name.get()}</a>
            </th>
            <td class="members-role">{reactive_view(move || tags.get().map(|(role, leads, _, _)| view! { <RoleTag role leads/> }))}</td>
            <td class="members-state">{reactive_view(move || tags.get().map(|(_, _, state, in_maintenance)| view! { <StateTag state in_maintenance/> }))}</td>
            <td class="members-zone">{move || zone.get()}</td>
            <td class="num" data-label=words::LAG>{move || lag.get()}</td>
            <td class="num members-requests" data-label=words::REQUESTS>{move || requests.get()}</td>
            <td class="members-seen" data-label=words::LAST_SEEN>{move || answered.get()}</td>
            <td class="members-version" data-label=words::VERSION>{move || version.get()}</td>
            <td class="members-act needs-script">{actions(cluster, member, id)}</td>
        </tr>
    }
    .into_any()
}

/// The most likely action as a button, the others in the row's menu.
fn actions(cluster: LiveCluster, member: LiveMember, id: MemberId) -> AnyView {
    let offered = memo(move || {
        member.with_view(|view, member| {
            let leads = view.is_led_by(&member.id);
            let verbs: Vec<Verb> = member
                .actions
                .iter()
                .map(|verdict| verdict.action)
                .collect();
            let first = member_job(view, member);
            (leads, member.name.clone(), first, verbs)
        })
    });
    let offer = move || {
        let (leads, name, first, verbs) = offered.get()?;
        if verbs.is_empty() {
            return None;
        }
        let more: Vec<Verb> = verbs
            .into_iter()
            .filter(|verb| Some(MemberJob::Change(*verb)) != first)
            .collect();
        let button =
            first.map(|job| job_button(cluster, &id, leads, job, ButtonStyle::Small, "act"));
        let menu = menu(cluster, &id, &name, leads, more, format!("more-{id}"));
        Some(view! {
            <div class="members-acts">
                {button}
                {menu}
            </div>
        })
    };
    reactive_view(offer)
}

/// `prefix` makes the ID of the button unique on the page.
pub(super) fn job_button(
    cluster: LiveCluster,
    id: &MemberId,
    leads: bool,
    job: MemberJob,
    appearance: ButtonStyle,
    prefix: &str,
) -> AnyView {
    let (subject, label, name) = match job {
        MemberJob::Change(verb) => {
            let button = format!("{prefix}-{}-{id}", verb.as_str());
            let member = Some(id.clone());
            return view! { <ActionButton cluster verb member leads appearance id=button/> }
                .into_any();
        }
        MemberJob::Replace => (
            DialogSubject::Plan(replacement(id)),
            words::REPLACE,
            "replace",
        ),
        MemberJob::Maintenance => (
            DialogSubject::Maintenance(Some(id.clone())),
            MAINTENANCE,
            "maintenance",
        ),
    };
    dialog_button(
        cluster,
        subject,
        label,
        appearance,
        format!("{prefix}-{name}-{id}"),
    )
}

#[cfg(test)]
mod tests {
    use super::natural_key;

    #[test]
    fn trailing_numbers_sort_by_value() {
        assert!(natural_key("node-9") < natural_key("node-10"));
        assert!(natural_key("a") < natural_key("b1"));
    }
}
