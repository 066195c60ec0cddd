//! The form fields: the target of the action, if it is open, and the reason.

use leptos::{ev, prelude::*};
use quorate_domain::{preflight, text};
use quorate_model::{Action, ClusterView, Level, MemberId, MemberIds, Verb, capability};

use super::dialog_state::DialogState;
use crate::{components::text_field::TextField, words::actions as words};

/// The address of a new member, or the target of a transfer; nothing for other verbs.
#[component]
pub fn TargetFields(state: DialogState) -> impl IntoView {
    match state.verb {
        Verb::AddLearner => address(state),
        Verb::Transfer => target(state),
        _ => ().into_any(),
    }
}

fn address(state: DialogState) -> AnyView {
    let submit = move |event: ev::SubmitEvent| {
        event.prevent_default();
        state.load_preview();
    };
    let kind = state.view.with_value(|view| view.kind);
    let (id_label, id_hint) =
        words::expected_id(kind.membership_rules().ids == MemberIds::Required);
    let (address_hint, example) = text::of_backend(kind).address_hint();
    view! {
        <form
            class="aim"
            on:submit=submit
            on:input=move |_| state.discard_preview()
            hidden=move || state.is_submitted()
        >
            <TextField
                class="field field-wide"
                id="dialog-address"
                label=words::ADDRESS
                value=state.address
                hint=address_hint.into_any()
                is_name=true
                placeholder=example
                required=true
            />
            <TextField
                id="dialog-id"
                label=id_label
                value=state.new_member_id
                hint=id_hint.into_any()
                is_name=true
            />
            <button type="submit" class="button">{words::SHOW_WHAT_HAPPENS}</button>
        </form>
    }
    .into_any()
}

fn target(state: DialogState) -> AnyView {
    let view = state.view.get_value();
    if !may_choose(&view) {
        return view! {
            <p class="aim-fact">{words::TARGET}": "<strong>{words::TARGET_BY_BACKEND}</strong></p>
        }
        .into_any();
    }
    let chosen = state.member.get_untracked();
    let options: Vec<_> = targets(&view)
        .into_iter()
        .map(|(id, name)| {
            let selected = chosen.as_ref() == Some(&id);
            view! { <option value=id.0 selected=selected>{name}</option> }
        })
        .collect();
    let choose = move |event: ev::Event| {
        state.member.set(Some(MemberId(event_target_value(&event))));
        state.load_preview();
    };
    view! {
        <div class="aim" hidden=move || state.is_submitted()>
            <div class="field">
                <label class="field-label" for="dialog-target">{words::TARGET}</label>
                <select class="input" id="dialog-target" on:change=choose>{options}</select>
            </div>
        </div>
    }
    .into_any()
}

/// Whether the backend lets the target of a transfer be chosen.
#[must_use]
pub fn may_choose(view: &ClusterView) -> bool {
    capability::of(&view.capabilities, Verb::Transfer).is_none_or(|transfer| transfer.target)
}

/// The possible new leaders: every voter except the leader.
fn targets(view: &ClusterView) -> Vec<(MemberId, String)> {
    view.members
        .iter()
        .filter(|member| member.role.votes() && Some(&member.id) != view.leader.member.as_ref())
        .map(|member| (member.id.clone(), member.name.clone()))
        .collect()
}

/// The initial action of the dialog. For a transfer: the requested target if it is not the leader
/// already, else the allowed voter with the least lag, else any voter.
#[must_use]
pub fn opening(view: &ClusterView, requested: Action) -> Action {
    let Action::Transfer { member } = requested else {
        return requested;
    };
    if !may_choose(view) {
        return Action::Transfer { member: None };
    }
    let targets = targets(view);
    if member.is_some() && targets.iter().any(|(id, _)| Some(id) == member.as_ref()) {
        return Action::Transfer { member };
    }
    let lag = |id: &MemberId| view.member(id).and_then(|member| member.lag);
    let refused = |id: &MemberId| {
        let action = Action::Transfer {
            member: Some(id.clone()),
        };
        preflight::worst(&preflight::check(view, &action)) == Level::Refuse
    };
    let best = targets
        .into_iter()
        .map(|(id, _)| id)
        .min_by_key(|id| (refused(id), lag(id).unwrap_or(u64::MAX)));
    Action::Transfer { member: best }
}

/// Reason, ticket and, for a removal, the member's name.
#[component]
pub fn Fields(state: DialogState) -> impl IntoView {
    let submit = move |event: ev::SubmitEvent| {
        event.prevent_default();
        state.confirm();
    };
    let name = state.name.get_value().map(|name| {
        view! {
            <TextField
                class="field field-whole"
                id="dialog-name"
                label=words::type_the_name(&name)
                value=state.typed_name
                is_name=true
            />
        }
    });
    view! {
        <form
            id="dialog-form"
            class="fields"
            on:submit=submit
            hidden=move || state.is_submitted()
        >
            {name}
            <TextField
                class="field field-wide"
                id="dialog-reason"
                label=words::REASON
                value=state.reason
            />
            <TextField id="dialog-ticket" label=words::TICKET value=state.ticket/>
        </form>
    }
}
