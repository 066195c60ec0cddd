//! All details of one member.

use leptos::prelude::*;
use quorate_model::{ClusterView, IssueCode, MemberId, MemberView};

use super::live_cluster::{LiveCluster, LiveMember};
use crate::{
    base::segment,
    components::{
        tags::{RoleTag, StateTag},
        unbroken::whole_ports,
    },
    lazy_part::part,
    reactive::{memo, reactive_view},
    words::{self as common, cluster as words, figures, maintenance},
};

/// The URL of the same page with this member selected.
#[must_use]
pub fn address(id: &str) -> String {
    format!("?member={}", segment(id))
}

part! {
    /// Most pages open without a selected member, so this is not part of the first load.
    inspected: pub fn inspected / preload_inspected (cluster: LiveCluster, id: MemberId) {
        view! { <Inspector cluster id/> }.into_any()
    }
}

#[component]
pub fn Inspector(cluster: LiveCluster, #[prop(into)] id: MemberId) -> impl IntoView {
    let member = LiveMember::of(cluster, id);
    let head = memo(move || {
        member.with_view(|view, m| {
            let leads = view.is_led_by(&m.id);
            (
                m.name.clone(),
                m.role,
                leads,
                m.state,
                m.maintenance.is_some(),
            )
        })
    });
    let state_text = memo(move || member.read(|_, member| member.state_text.clone()));
    let facts = memo(move || member.read(facts));
    let issues = memo(move || {
        member.read(|view, member| {
            let own = view
                .issues
                .iter()
                // A maintenance is shown among the facts, with its author and reason.
                .filter(|f| f.member.as_ref() == Some(&member.id))
                .filter(|f| f.code != IssueCode::InMaintenance);
            own.map(|issue| issue.text.clone()).collect::<Vec<_>>()
        })
    });
    view! {
        <section class="panel inspector" aria-labelledby="inspector-title">
            <div class="panel-head">
                <h2 class="panel-title inspector-title" id="inspector-title">
                    {move || head.get().map(|(name, ..)| name).unwrap_or_default()}
                </h2>
                <a class="quiet" href="?" data-noscroll="true">{words::INSPECTOR_CLOSE}</a>
            </div>
            <div class="panel-body">
                <p class="inspector-tags">
                    {reactive_view(move || head.get().map(|(_, role, leads, state, in_maintenance)| view! {
                        <RoleTag role leads/> " " <StateTag state in_maintenance/>
                    }))}
                </p>
                {reactive_view(move || state_text.get().map(|state_text| view! { <p class="inspector-said">{state_text}</p> }))}
                <dl class="inspector-facts">
                    {reactive_view(move || facts.get().into_iter().map(|(term, value)| view! {
                        <div><dt>{term}</dt><dd>{whole_ports(&value)}</dd></div>
                    }).collect_view())}
                </dl>
                {reactive_view(move || {
                    let issues = issues.get();
                    (!issues.is_empty()).then(|| view! {
                        <ul class="inspector-issues">
                            {issues.into_iter().map(|text| view! { <li>{text}</li> }).collect_view()}
                        </ul>
                    })
                })}
            </div>
        </section>
    }
    .into_any()
}

/// The known values, the most useful first; values that a backend never reports are left out.
fn facts(view: &ClusterView, member: &MemberView) -> Vec<(&'static str, String)> {
    let figure =
        |value: Option<u64>| Some(value.map_or(words::UNKNOWN.to_owned(), figures::number));
    let named = member.names_leader.as_ref().map(|id| view.name_of(id));
    let mut named = named.unwrap_or(words::NOBODY).to_owned();
    if member.claims_leadership {
        named = format!("{named}, {}", words::CLAIMS);
    }
    let reservation = view
        .maintenance
        .iter()
        .find(|reservation| reservation.member == member.id);
    let rows = [
        (words::ID, Some(member.id.to_string())),
        (words::ADDRESS, Some(member.address.clone())),
        (words::API_ADDRESS, member.api_address.clone()),
        (words::ZONE, member.zone.clone()),
        (words::INSTANCE, member.instance.clone()),
        (
            words::WANTED_ROLE,
            member.wanted_role.map(|role| common::role(role).to_owned()),
        ),
        (words::TERM, member.term.map(|term| term.to_string())),
        (words::LAST_INDEX, figure(member.last_index)),
        (words::APPLIED, figure(member.applied_index)),
        // As in the table: the last known lag of a member that does not respond is out of date.
        (words::LAG, figure(member.lag.filter(|_| member.answering))),
        (
            words::REQUESTS,
            member.requests_per_second.map(figures::number),
        ),
        (words::NAMES_LEADER, Some(named)),
        (
            words::LAST_CONTACT,
            member.last_contact_ms.map(figures::seen),
        ),
        (
            words::LAST_SEEN,
            Some(figures::answered(member.age_ms, member.answering)),
        ),
        (words::RESTARTED, member.restarted_ms.map(figures::ago)),
        (
            words::READINESS,
            Some(common::readiness(member.readiness).to_owned()),
        ),
        (words::READS, Some(common::reads(member.reads).to_owned())),
        (
            maintenance::MAINTENANCE,
            reservation.map(|reservation| {
                maintenance::who_and_why(&reservation.by, &reservation.reason, reservation.until)
            }),
        ),
    ];
    rows.into_iter()
        .filter_map(|(term, value)| Some((term, value?)))
        .collect()
}
