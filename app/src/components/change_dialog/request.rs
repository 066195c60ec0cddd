//! What the dialogs of a maintenance and of a plan share: reason and ticket, choices, the buttons.

use leptos::{ev, html, prelude::*};
use quorate_domain::change;
use quorate_model::{ClusterView, Expect, MemberId};

use super::{
    command::Command,
    draft::{ChangeForm, PreviewStatus, non_empty},
    focus,
    submission::Submission,
};
use crate::{
    components::text_field::TextField,
    reactive::{memo, reactive_view},
    words::{
        actions as words,
        maintenance::{WORK, work},
    },
};

/// The signals of one request.
#[derive(Clone, Copy)]
pub struct RequestForm {
    reason: RwSignal<String>,
    ticket: RwSignal<String>,
    pub submission: Submission,
}

impl RequestForm {
    pub fn new() -> Self {
        Self {
            reason: RwSignal::new(String::new()),
            ticket: RwSignal::new(String::new()),
            submission: Submission::new(),
        }
    }

    /// Why it cannot be sent, in words.
    pub fn disabled_reason(self, preview: PreviewStatus) -> Option<&'static str> {
        let reason = self.reason.get();
        let ticket = self.ticket.get();
        let draft = ChangeForm {
            preview,
            moved: false,
            sending: self.submission.is_open(),
            reason: &reason,
            ticket: &ticket,
            name: None,
        };
        draft.disabled_reason()
    }

    pub fn reason_and_ticket(self) -> (String, Option<String>) {
        let reason = self.reason.get_untracked().trim().to_owned();
        (reason, non_empty(&self.ticket.get_untracked()))
    }

    /// The form that the primary button submits. `more` is between the reason and the ticket.
    pub fn form(self, more: Option<AnyView>, send: Callback<()>) -> AnyView {
        let submit = move |event: ev::SubmitEvent| {
            event.prevent_default();
            send.run(());
        };
        let reason = self.reason;
        let ticket = self.ticket;
        view! {
            <form id="dialog-form" class="fields" on:submit=submit>
                <TextField class="field field-wide" id="dialog-reason" label=words::REASON value=reason/>
                {more}
                <TextField id="dialog-ticket" label=words::TICKET value=ticket/>
            </form>
        }
        .into_any()
    }

    /// The equivalent command, collapsed at first.
    pub fn command(self, template: Memo<Option<String>>) -> AnyView {
        let command = memo(move || {
            let reason = self.reason.get();
            let ticket = self.ticket.get();
            template
                .get()
                .map(|command| change::with_reason(&command, &reason, &ticket))
        });
        reactive_view(move || {
            command.get().map(|command| {
                let command = view! { <Command command/> }.into_any();
                view! { <details class="plan"><summary>{words::SAME_AS_COMMAND}</summary> {command}</details> }
            })
        })
    }
}

/// The buttons. Also opens the dialog, with the focus on Cancel.
pub fn footer(
    dialog: NodeRef<html::Dialog>,
    close: Callback<()>,
    label: Memo<&'static str>,
    why: Memo<Option<&'static str>>,
) -> AnyView {
    let leave = NodeRef::<html::Button>::new();
    Effect::new(move |_| {
        let Some(dialog) = dialog.get() else { return };
        if !dialog.open() && dialog.show_modal().is_ok() {
            focus(leave);
        }
    });
    view! {
        <footer class="dialog-foot">
            <p class="dialog-why" id="dialog-why">{move || why.get()}</p>
            <div class="dialog-buttons">
                <button type="button" class="button" node_ref=leave autofocus=true on:click=move |_| close.run(())>
                    {words::CANCEL}
                </button>
                <button
                    type="submit"
                    form="dialog-form"
                    class="button button-primary"
                    aria-disabled=move || why.get().map(|_| "true")
                    aria-describedby=move || why.get().map(|_| "dialog-why")
                >
                    {move || label.get()}
                </button>
            </div>
        </footer>
    }
    .into_any()
}

/// A choice between values with their labels.
pub fn select(
    id: &'static str,
    label: &'static str,
    options: Vec<(String, String)>,
    chosen: RwSignal<String>,
) -> AnyView {
    let initial = chosen.get_untracked();
    let options: Vec<_> = options
        .into_iter()
        .map(|(value, text)| {
            let selected = value == initial;
            view! { <option value=value selected=selected>{text}</option> }
        })
        .collect();
    let choose = move |event: ev::Event| chosen.set(event_target_value(&event));
    view! {
        <div class="field">
            <label class="field-label" for=id>{label}</label>
            <select class="input" id=id on:change=choose>{options}</select>
        </div>
    }
    .into_any()
}

pub struct MemberChoice<'a> {
    pub id: &'a MemberId,
    pub name: &'a str,
    pub address: &'a str,
}

/// The members; in a program with many groups, the hosts.
pub fn members(view: &ClusterView) -> Vec<MemberChoice<'_>> {
    match &view.groups {
        Some(groups) => groups
            .hosts
            .iter()
            .map(|host| MemberChoice {
                id: &host.id,
                name: host.id.as_str(),
                address: &host.address,
            })
            .collect(),
        None => view
            .members
            .iter()
            .map(|member| MemberChoice {
                id: &member.id,
                name: &member.name,
                address: &member.address,
            })
            .collect(),
    }
}

pub fn zones(view: &ClusterView) -> Vec<String> {
    let mut zones: Vec<String> = Vec::new();
    for zone in view
        .members
        .iter()
        .filter_map(|member| member.zone.as_ref())
    {
        if !zones.contains(zone) {
            zones.push(zone.clone());
        }
    }
    zones
}

/// What the user is going to do to the members.
pub fn expect_field(choices: &[Expect], chosen: RwSignal<String>) -> AnyView {
    let option = |expect: &Expect| (expect.as_str().to_owned(), work(*expect).to_owned());
    select(
        "dialog-expect",
        WORK,
        choices.iter().map(option).collect(),
        chosen,
    )
}
