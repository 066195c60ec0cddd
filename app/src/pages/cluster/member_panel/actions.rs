//! The buttons of the panel: the likely job first, as in the member's row.

use leptos::prelude::*;
use quorate_domain::job::{MemberJob, member_job};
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
            let plan = view.plan.as_ref().map(|plan| plan.id.clone());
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
            let appearance = match job {
                MemberJob::Replace => ButtonStyle::Primary,
                MemberJob::Maintenance | MemberJob::Change(_) => ButtonStyle::Plain,
            };
            job_button(cluster, &id, leads, job, appearance, "member")
        };
        // The panel covers the banner with this link.
        let plan = plan
            .map(|plan| view! { <a class="button" href=plan_path(&plan)>{words::SHOW_PLAN}</a> });
        let first = job.map(button);
        let second =
            matches!(job, Some(MemberJob::Change(_))).then(|| button(MemberJob::Maintenance));
        let menu = menu(cluster, &id, &name, leads, more, "member-more".to_owned());
        Some(view! { <div class="member-actions">{plan} {first} {second} {menu}</div> })
    })
}
