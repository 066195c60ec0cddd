//! What the cluster's policy wants, with a plain form that pauses or resumes it without scripts. The
//! server checks the permission again.

use leptos::prelude::*;
use quorate_model::{ClusterView, Permission, PolicyState, Verb, Verdict};

use super::live_cluster::LiveCluster;
use crate::{
    base::{cluster_path, plan_path},
    components::tags::Tone,
    reactive::reactive_view,
    session::{UserSession, use_session},
    words::{cluster as words, plans},
};

/// `is_in_banner`: the banner has the button for its plan.
pub fn policy(cluster: LiveCluster, is_in_banner: bool) -> AnyView {
    let session = use_session();
    reactive_view(move || cluster.read(|view| line(view, session.as_ref(), is_in_banner)))
}

fn line(view: &ClusterView, session: Option<&UserSession>, is_in_banner: bool) -> Option<AnyView> {
    let policy = view.policy.as_ref()?;
    // Its proposal cannot run now, and would compete with the advice of the banner.
    if policy.state == PolicyState::Proposed && view.verdict == Verdict::NoQuorum && !is_in_banner {
        return None;
    }
    let mut controls = Vec::new();
    let is_linked = |id: &String| is_in_banner || view.plan.iter().any(|plan| plan.id == *id);
    if let Some(id) = policy.plan.as_ref().filter(|id| !is_linked(id)) {
        let label = match policy.state {
            PolicyState::Proposed => words::REVIEW_PLAN,
            _ => words::SHOW_PLAN,
        };
        controls.push(view! { <a class="button" href=plan_path(id)>{label}</a> }.into_any());
    }
    let permission = Permission::Act(Verb::Promote);
    if session.is_some_and(|session| session.allows_on(permission, &view.name, &view.tags)) {
        // The wait after a repair has both.
        if policy.can_resume {
            controls.push(button("resume", plans::RESUME));
        }
        if policy.state != PolicyState::Paused {
            controls.push(button("pause", plans::PAUSE));
        }
    }
    let tone = match policy.state {
        PolicyState::Satisfied => Tone::Ok,
        PolicyState::Waiting | PolicyState::Acting => Tone::Plain,
        PolicyState::Blocked | PolicyState::Proposed | PolicyState::Paused => Tone::Warn,
    };
    let class = format!("tag {}", tone.class());
    let action = format!("{}/policy", cluster_path(view.name.as_str()));
    let sentence = policy.sentence.clone();
    let line = view! {
        <form class="policy" method="post" action=action aria-label=words::POLICY>
            <span class=class>{words::POLICY}</span>
            <p>{sentence}</p>
            {controls}
        </form>
    };
    Some(line.into_any())
}

fn button(value: &'static str, label: &'static str) -> AnyView {
    view! { <button class="button" type="submit" name="decision" value=value>{label}</button> }
        .into_any()
}
