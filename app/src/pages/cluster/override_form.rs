//! The manual override of a member's state: a plain form that works without scripts.

use leptos::prelude::*;
use quorate_domain::permission::Permission;

use super::live_cluster::LiveMember;
use crate::{
    base::{path, segment},
    reactive::{memo, reactive_view},
    session::use_session,
    words::cluster as words,
};

/// `None` for users who may not override it. `problem` is the error code of a failed attempt.
#[component]
pub fn OverrideForm(member: LiveMember, problem: Option<String>) -> impl IntoView {
    let session = use_session();
    let state = memo(move || {
        member.read(|view, member| {
            let may = session.as_ref().is_some_and(|session| {
                session.allows_on(Permission::OverrideState, &view.name, &view.tags)
            });
            let (cluster, group) = (view.name.clone(), view.group.clone());
            may.then(|| {
                (
                    cluster,
                    group,
                    member.id.to_string(),
                    member.manual.is_some(),
                )
            })
        })
    });
    reactive_view(move || {
        state.get().map(|(cluster, group, id, set)| {
            let target = path(&format!("/clusters/{}/override", segment(cluster.as_str())));
            view! {
                <details class="override" open=problem.is_some()>
                    <summary>{if set { words::CHANGE_OVERRIDE } else { words::OVERRIDE_STATE }}</summary>
                    {problem.as_deref().map(|code| view! {
                        <p class="field-problem" role="alert">{words::override_problem(code)}</p>
                    })}
                    <p class="field-hint">{words::OVERRIDE_MEANING}</p>
                    <form class="stacked-form" method="post" action=target>
                        <input type="hidden" name="member" value=id/>
                        {group.map(|group| view! { <input type="hidden" name="group" value=group/> })}
                        <label class="field">
                            <span class="field-label">{words::OVERRIDE_REASON}</span>
                            <input class="input" name="reason" maxlength="500" required=!set/>
                        </label>
                        <label class="field">
                            <span class="field-label">{words::OVERRIDE_DURATION}</span>
                            <select class="input" name="hours">
                                {words::OVERRIDE_HOURS.iter().map(|(hours, words)| view! {
                                    <option value=*hours>{*words}</option>
                                }).collect_view()}
                                {set.then(|| view! { <option value="0">{words::REMOVE_OVERRIDE}</option> })}
                            </select>
                        </label>
                        <button class="button" type="submit">{words::SAVE_OVERRIDE}</button>
                    </form>
                </details>
            }
        })
    })
}
