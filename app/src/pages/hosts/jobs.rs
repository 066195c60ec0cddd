//! Reboot and replacement. Each is a panel on the host's page, so it has a URL, and its command
//! shows without scripts.

use leptos::{ev, prelude::*, task::spawn_local};
use leptos_router::hooks::use_query_map;
use quorate_domain::text::hosts::filled_command;
use quorate_model::{Goal, HostAnswer, HostJob, HostRow, HostedMember};

use super::{LiveHost, cluster_view, host_link, member_badge, refused_item};
use crate::{
    api::{self, RequestFailure, plan::PlanPreview},
    base::{host_path, plan_path},
    components::{
        DialogSubject,
        change_button::change_button,
        change_dialog::{checks::checks, command::Command},
        notice::problem_notice,
        panel::Panel,
    },
    reactive::{memo, reactive_view},
    words::{actions, hosts as words, maintenance::without_commands},
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Job {
    Reboot,
    Replace,
}

/// The page of a host, with its replacement.
#[must_use]
pub fn replace_path(host: &str) -> String {
    Job::Replace.path(host)
}

impl Job {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Reboot => "reboot",
            Self::Replace => "replace",
        }
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        [Self::Reboot, Self::Replace]
            .into_iter()
            .find(|job| job.as_str() == text)
    }

    fn path(self, host: &str) -> String {
        format!("{}?job={}", host_path(host), self.as_str())
    }

    const fn of(self, row: &HostRow) -> &HostJob {
        match self {
            Self::Reboot => &row.reboot,
            Self::Replace => &row.replace,
        }
    }

    const fn verb_and_hint(self, is_pod: bool) -> (&'static str, &'static str) {
        match self {
            Self::Reboot if is_pod => (words::RESTART, words::RESTART_HINT),
            Self::Reboot => (words::REBOOT, words::REBOOT_HINT),
            Self::Replace if is_pod => (words::REPLACE, words::REPLACE_POD_HINT),
            Self::Replace => (words::REPLACE, words::REPLACE_HINT),
        }
    }

    /// If the job is not possible, an entry for a menu with the reason.
    pub(super) fn link(self, row: &HostRow, class: &'static str) -> AnyView {
        let (verb, _) = self.verb_and_hint(row.is_pod);
        let text = match self.of(row) {
            Err(why) => return refused_item(verb.to_owned(), why),
            Ok(_) if self == Self::Reboot && row.answer == HostAnswer::NotNow => {
                words::when_safe(verb)
            }
            Ok(_) => verb.to_owned(),
        };
        let name = &row.summary.name;
        let label = format!("{text}, {name}");
        view! { <a class=class href=self.path(name) aria-label=label>{text}</a> }.into_any()
    }

    pub(super) fn panel(self, host: LiveHost) -> AnyView {
        let Some(row) = host.0.get_untracked() else {
            return ().into_any();
        };
        let (verb, hint) = self.verb_and_hint(row.is_pod);
        let query = use_query_map().get_untracked();
        let [new_host, reason] =
            ["with", "reason"].map(|name| RwSignal::new(query.get(name).unwrap_or_default()));
        let needs_host = self == Self::Replace && !row.is_pod;
        // A preview may connect to the new host, so neither a keystroke nor a link starts one.
        let submitted = RwSignal::new(String::new());
        let job = host.select(move |row| Some(self.of(row).clone()));
        let with = memo(move || {
            job.get()?.ok()?;
            let typed = new_host.get();
            (typed == submitted.get() && is_host(typed.trim())).then(|| typed.trim().to_owned())
        });
        let submit = move |event: ev::SubmitEvent| {
            event.prevent_default();
            submitted.set(new_host.get_untracked());
        };
        let command = reactive_view(move || {
            let typed = new_host.get();
            Some(match job.get()? {
                Err(why) => view! { <p>{without_commands(&why)}</p> }.into_any(),
                Ok(_) if !typed.trim().is_empty() && !is_host(typed.trim()) => {
                    view! { <p class="field-error">{words::NOT_A_HOST}</p> }.into_any()
                }
                Ok(command) => {
                    let command = filled_command(&command, &typed, &reason.get());
                    view! { <p class="hint">{hint}</p> <Command command label=words::COMMAND/> }
                        .into_any()
                }
            })
        });
        let is_possible = memo(move || matches!(job.get(), Some(Ok(_))));
        let form = reactive_view(move || {
            let class = if needs_host {
                "button"
            } else {
                "button needs-no-script"
            };
            is_possible.get().then(|| {
                view! {
                    <form class="aim" method="get" on:submit=submit>
                        <input type="hidden" name="job" value=self.as_str()/>
                        {needs_host.then(|| field("with", words::NEW_HOST, new_host))}
                        {field("reason", actions::REASON, reason)}
                        <button type="submit" class=class>{actions::SHOW_WHAT_HAPPENS}</button>
                    </form>
                }
            })
        });
        let previews = (self == Self::Replace).then(|| plans(host, with));
        let title = format!("{verb} {}", row.summary.name);
        let aside = host_link(&row.summary.name, "panel-aside", actions::CLOSE.to_owned());
        view! {
            <Panel id="job" title aside><div class="panel-body host-job">{form} {previews} {command}</div></Panel>
        }
        .into_any()
    }
}

/// As `quorate ctl replace --host` demands it.
fn is_host(text: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    text.starts_with(|first: char| first.is_ascii_alphanumeric()) && text.chars().all(is_plain)
        || text
            .trim_matches(['[', ']'])
            .parse::<std::net::Ipv6Addr>()
            .is_ok()
}

fn field(name: &'static str, label: &'static str, value: RwSignal<String>) -> AnyView {
    let follow = move |event: ev::Event| value.set(event_target_value(&event));
    view! {
        <label class="field">
            <span class="field-label">{label}</span>
            <input class="input" name=name autocomplete="off" value=value.get_untracked() on:input=follow/>
        </label>
    }
    .into_any()
}

/// For each cluster its open plan, or the preview of one.
fn plans(host: LiveHost, with: Memo<Option<String>>) -> AnyView {
    let members = host.select(|row| {
        let members = row.summary.members.iter();
        members
            .map(|member| (member.clone(), row.plans.get(&member.cluster).cloned()))
            .collect::<Vec<_>>()
    });
    reactive_view(move || {
        let with = with.get();
        let mut rows = Vec::new();
        for (member, plan) in members.get() {
            let content = match (plan, &with) {
                (Some(id), _) => view! { <p>{words::HAS_PLAN}</p> <a class="button button-small" href=plan_path(&id)>{words::REVIEW_PLAN}</a> }.into_any(),
                (None, Some(with)) => preview(&member, with),
                (None, None) => continue,
            };
            rows.push(view! { <li class="host-plan">{member_badge(&member)} {content}</li> });
        }
        (!rows.is_empty()).then(|| view! { <ul aria-label=words::PLANS>{rows}</ul> })
    })
}

fn preview(member: &HostedMember, with: &str) -> AnyView {
    let goal = Goal::Replace {
        member: member.id.to_string(),
        with: vec![with.to_owned()],
    };
    let response: RwSignal<Option<Result<PlanPreview, RequestFailure>>> = RwSignal::new(None);
    let request = (member.cluster.to_string(), goal.clone());
    Effect::new(move |_| {
        let (cluster, goal) = request.clone();
        spawn_local(async move {
            let _closed = response.try_set(Some(api::plan::preview(cluster, None, goal).await));
        });
    });
    let name = member.cluster.clone();
    reactive_view(move || match response.get() {
        None => view! { <p class="hint">{actions::LOADING_PREVIEW}</p> }.into_any(),
        Some(Err(failure)) => problem_notice(&failure.0, None),
        Some(Ok(PlanPreview::Refused(refusals))) => checks(&refusals),
        Some(Ok(PlanPreview::Possible(shown))) => {
            let subject = DialogSubject::Plan(goal.clone());
            let button = cluster_view(&name, move |cluster| {
                let label = format!("{}, {}", words::REVIEW_PLAN, cluster.name);
                change_button(
                    &cluster.name,
                    &cluster.tags,
                    subject.clone(),
                    words::REVIEW_PLAN,
                    label,
                )
            });
            let warnings = (!shown.plan.checks.is_empty()).then(|| checks(&shown.plan.checks));
            view! { <div><p>{words::plan_preview(&shown.plan.title, shown.step_count)}</p> {warnings}</div> {button} }.into_any()
        }
    })
}
