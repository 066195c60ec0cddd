//! The buttons of the panel: the likely job first, as in the member's row.

use leptos::prelude::*;
use quorate_domain::{
    job::{MemberJob, member_job},
    urgency::{proposal, waits_for_person},
};
use quorate_model::{MemberId, Verb};

use crate::{
    base::plan_path,
    pages::cluster::{
        action_button::ButtonStyle,
        live_cluster::{LiveCluster, LiveMember},
        members::job_button,
        menu::menu,
    },
    reactive::{memo, reactive_view},
    words::cluster as words,
};

pub(super) fn actions(cluster: LiveCluster, member: LiveMember, id: MemberId) -> AnyView {
    let offered = memo(move || {
        member.with_view(|view, member| {
            let job = member_job(view, member);
            let verbs = member.actions.iter().map(|verdict| verdict.action);
            let more: Vec<Verb> = verbs
                .filter(|verb| Some(MemberJob::Change(*verb)) != job)
                .collect();
            let plan = view
                .plan
                .as_ref()
                .map(|plan| (plan.id.clone(), waits_for_person(plan.state)));
            let plan = plan.or_else(|| Some((proposal(view)?.clone(), true)));
            (
                member.name.clone(),
                view.is_led_by(&member.id),
                job,
                more,
                plan,
            )
        })
    });
    reactive_view(move || {
        let (name, leads, job, more, plan) = offered.get()?;
        let button = |job| {
            let appearance = if job == MemberJob::Replace && plan.is_none() {
                ButtonStyle::Primary
            } else {
                ButtonStyle::Plain
            };
            job_button(cluster, &id, leads, job, appearance, "member")
        };
        // The panel covers the banner with this link.
        let plan = plan.as_ref().map(|(id, is_waiting)| {
            let (class, label) = if *is_waiting {
                ("button button-primary", words::REVIEW_PLAN)
            } else {
                ("button", words::SHOW_PLAN)
            };
            let href = plan_path(id);
            view! { <a class=class href=href>{label}</a> }
        });
        let first = job.map(button);
        let second =
            matches!(job, Some(MemberJob::Change(_))).then(|| button(MemberJob::Maintenance));
        let menu = menu(cluster, &id, &name, leads, more, "member-more".to_owned());
        Some(view! { <div class="member-actions">{plan} {first} {second} {menu}</div> })
    })
}
