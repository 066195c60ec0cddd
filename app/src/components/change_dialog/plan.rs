//! The dialog for all plans: the fields of the goal, the preview with all steps, reason and ticket.
//! Only the previewed steps can run, because the request contains their digest.

use leptos::{ev, html, prelude::*, task::spawn_local};
use quorate_domain::text;
use quorate_model::{ClusterView, Expect, Goal, Level, MemberIds, PlanRequest};

use super::{
    checks::checks,
    draft::{PreviewStatus, non_empty},
    progress::notes,
    request::{RequestForm, expect_field, footer, members, select, zones},
    submission::new_key,
};
use crate::{
    api::{self, RequestFailure, plan::PlanPreview},
    base::{path, segment},
    components::{
        notice::problem_notice,
        plan_steps::{plan_effect, plan_steps},
        text_field::TextField,
    },
    live::ShownPlan,
    reactive::{memo, reactive_view},
    words::{actions, plans as words},
};

/// The preview of the goal in the fields.
#[derive(Clone, PartialEq)]
enum PreviewState {
    Incomplete,
    NotRequested,
    Loading,
    Failed(RequestFailure),
    Ready(PlanPreview),
}

/// All signals of one opened dialog.
#[derive(Clone, Copy)]
struct PlanDialog {
    /// The cluster, and its group.
    place: StoredValue<(String, Option<String>)>,
    request: RequestForm,
    /// `None` while a field is missing.
    goal: Memo<Option<Goal>>,
    /// The newest requested preview, with its goal.
    requested: RwSignal<Option<(Goal, PreviewState)>>,
}

impl PlanDialog {
    fn preview(self) -> PreviewState {
        match (self.goal.get(), self.requested.get()) {
            (None, _) => PreviewState::Incomplete,
            (Some(goal), Some((asked, preview))) if goal == asked => preview,
            (Some(_), _) => PreviewState::NotRequested,
        }
    }

    fn read<T>(self, select: impl FnOnce(&ShownPlan) -> T) -> Option<T> {
        match self.preview() {
            PreviewState::Ready(PlanPreview::Possible(shown)) => Some(select(&shown)),
            _ => None,
        }
    }

    fn load_preview(self) {
        let Some(goal) = self.goal.get_untracked() else {
            return;
        };
        let loading = Some((goal.clone(), PreviewState::Loading));
        // Leaving a field and pressing the button both ask for it.
        if self.requested.get_untracked() == loading {
            return;
        }
        self.requested.set(loading.clone());
        self.request.submission.rejection.set(None);
        let (cluster, group) = self.place.get_value();
        spawn_local(async move {
            let response = api::plan::preview(cluster, group, goal.clone()).await;
            // Otherwise the dialog was closed, or another preview was requested.
            if self.requested.try_get_untracked() == Some(loading) {
                let preview = response.map_or_else(PreviewState::Failed, PreviewState::Ready);
                self.requested.set(Some((goal, preview)));
            }
        });
    }

    fn disabled_reason(self) -> Option<&'static str> {
        let status = match self.preview() {
            PreviewState::Incomplete => return Some(words::WHY_FIELDS),
            PreviewState::NotRequested => PreviewStatus::NotPreviewed,
            PreviewState::Loading => PreviewStatus::Loading,
            PreviewState::Failed(_) => PreviewStatus::Failed,
            PreviewState::Ready(PlanPreview::Refused(_)) => PreviewStatus::Ready(Level::Refuse),
            PreviewState::Ready(PlanPreview::Possible(shown)) if !shown.can_control => {
                return Some(words::WHY_ROLE);
            }
            PreviewState::Ready(PlanPreview::Possible(_)) => PreviewStatus::Ready(Level::Allow),
        };
        self.request.disabled_reason(status)
    }

    fn label(self) -> &'static str {
        match self.read(|shown| shown.plan.needs_approval.is_some()) {
            Some(true) => actions::REQUEST_APPROVAL,
            _ => words::START,
        }
    }

    /// Submits the plan, and opens its page below the path `pages`.
    fn submit(self, pages: String) {
        let digest = self.read(|shown| shown.plan.digest.clone());
        let (Some(goal), None) = (self.goal.get(), self.disabled_reason()) else {
            return;
        };
        let (cluster, group) = self.place.get_value();
        let (reason, ticket) = self.request.reason_and_ticket();
        let request = PlanRequest {
            goal,
            group,
            revision: None,
            digest,
            reason,
            ticket,
        };
        let (submission, key) = (self.request.submission, new_key());
        submission.start(move || {
            let (cluster, request) = (cluster.clone(), request.clone());
            let (key, pages) = (key.clone(), pages.clone());
            spawn_local(async move {
                let response = api::plan::submit(cluster, request, Some(key)).await;
                if let Some(id) = submission.finish(response) {
                    // If this fails, the cluster's page has a link to the plan.
                    let _stays = window()
                        .location()
                        .set_href(&format!("{pages}/{}", segment(&id)));
                }
            });
        });
    }
}

/// One opening of the dialog. `initial` has the kind of the goal, and the first values.
pub fn opened(
    view: &ClusterView,
    initial: Goal,
    dialog: NodeRef<html::Dialog>,
    close: Callback<()>,
) -> AnyView {
    let title = words::goal(&initial);
    let place = view.place();
    let main = RwSignal::new(String::new());
    let with = RwSignal::new(initial.with().join(", "));
    let remove = RwSignal::new(String::new());
    let fields = vec![
        main_field(view, &initial, main),
        with_field(view, &initial, with),
        remove_field(&initial, remove),
    ];
    let state = PlanDialog {
        place: StoredValue::new((view.name.to_string(), view.group.clone())),
        request: RequestForm::new(),
        goal: memo(move || goal(&initial, &main.get(), &with.get(), &remove.get())),
        requested: RwSignal::new(None),
    };
    // It reads no signal with tracking, so it runs once.
    Effect::new(move |_| state.load_preview());
    let load = move |event: ev::SubmitEvent| {
        event.prevent_default();
        state.load_preview();
    };
    let pages = path("/plans");
    let send = Callback::new(move |()| {
        let pages = pages.clone();
        untrack(move || state.submit(pages));
    });
    let preview = memo(move || state.preview());
    let upper = reactive_view(move || preview.with(summary));
    let steps = reactive_view(move || state.read(steps_and_notes));
    let rejection = state.request.submission.notice(actions::NOT_DONE, false);
    let form = state.request.form(None, send);
    let command = memo(move || state.read(|shown| shown.plan.command.clone()));
    let command = state.request.command(command);
    let label = memo(move || state.label());
    let why = memo(move || state.disabled_reason());
    view! {
        <header class="dialog-head">
            <h2 id="dialog-title">{title}</h2>
            <p class="dialog-basis">{place}</p>
        </header>
        <div class="dialog-body">
            <form class="aim" on:submit=load on:change=move |_| state.load_preview()>
                {fields}
                <button type="submit" class="button">{actions::SHOW_WHAT_HAPPENS}</button>
            </form>
            {rejection}
            <div class="dialog-upper">{upper}</div>
            {form}
            {steps}
            {command}
        </div>
        {footer(dialog, close, label, why)}
    }
    .into_any()
}

/// A goal of the same kind as `kind`, from the texts of the fields.
fn goal(kind: &Goal, main: &str, with: &str, remove: &str) -> Option<Goal> {
    let with: Vec<String> = with.split([',', ' ']).filter_map(non_empty).collect();
    let main = non_empty(main);
    Some(match kind {
        Goal::Replace { .. } if with.is_empty() => return None,
        Goal::Replace { .. } => Goal::Replace {
            member: main?,
            with,
        },
        Goal::Resize { .. } => Goal::Resize {
            voters: main?.parse().ok()?,
            with,
            remove: remove.split([',', ' ']).filter_map(non_empty).collect(),
        },
        Goal::Evacuate { .. } => Goal::Evacuate { zone: main?, with },
        Goal::Restart { .. } => Goal::Restart {
            version: main,
            expect: with
                .first()
                .and_then(|text| Expect::parse(text))
                .unwrap_or(Expect::Restart),
        },
        Goal::Defragment => Goal::Defragment,
        // A recovery has a page of its own, and only a policy reshapes.
        Goal::Recover { .. } | Goal::Reshape { .. } => return None,
    })
}

/// The member, the number of voters, the zone or the version. Sets its first value.
fn main_field(view: &ClusterView, goal: &Goal, value: RwSignal<String>) -> AnyView {
    let id = "dialog-goal";
    match goal {
        Goal::Replace { member, .. } => {
            let all = members(view);
            let all: Vec<(String, String)> = all
                .iter()
                .map(|choice| (choice.id.to_string(), choice.name.to_owned()))
                .collect();
            let by_id = all.iter().find(|(id, _)| id == member);
            let named = by_id.or(all.iter().find(|(_, name)| name == member));
            value.set(
                named
                    .or(all.first())
                    .map(|(id, _)| id.clone())
                    .unwrap_or_default(),
            );
            select(id, words::MEMBER, all, value)
        }
        Goal::Resize { voters, .. } => {
            value.set(voters.to_string());
            view! { <TextField id=id label=words::VOTERS value=value/> }.into_any()
        }
        // Only the groups know their zones.
        Goal::Evacuate { .. } if view.groups.is_some() => {
            view! { <TextField id=id label=words::ZONE value=value is_name=true/> }.into_any()
        }
        Goal::Evacuate { .. } => {
            let all = zones(view);
            value.set(all.first().cloned().unwrap_or_default());
            let options = all.into_iter().map(|zone| (zone.clone(), zone)).collect();
            select(id, words::ZONE, options, value)
        }
        Goal::Restart { .. } => {
            let hint = words::VERSION_HINT.into_any();
            view! { <TextField id=id label=words::VERSION value=value hint=hint is_name=true/> }
                .into_any()
        }
        Goal::Defragment | Goal::Recover { .. } | Goal::Reshape { .. } => ().into_any(),
    }
}

/// The new members, for goals that have any; for a restart, whether it reboots.
fn with_field(view: &ClusterView, goal: &Goal, value: RwSignal<String>) -> AnyView {
    let label = match goal {
        Goal::Replace { .. } => words::WITH_ONE,
        Goal::Resize { .. } | Goal::Evacuate { .. } => words::WITH_MANY,
        Goal::Restart { expect, .. } => {
            value.set(expect.as_str().to_owned());
            return expect_field(&[Expect::Restart, Expect::Reboot], value);
        }
        Goal::Defragment | Goal::Recover { .. } | Goal::Reshape { .. } => {
            return ().into_any();
        }
    };
    let (address_hint, example) = text::of_backend(view.kind).address_hint();
    let mut hints = vec![address_hint.to_owned()];
    if view.kind.membership_rules().ids == MemberIds::Required {
        hints.push(words::WITH_ID.to_owned());
    }
    let learners = view.members.iter().filter(|member| !member.votes());
    let learners: Vec<&str> = learners.map(|member| member.name.as_str()).collect();
    if !learners.is_empty() {
        hints.push(words::learners(&learners));
    }
    let hint = hints.join(" ").into_any();
    view! {
        <TextField
            class="field field-wide"
            id="dialog-with"
            label=label
            value=value
            hint=hint
            is_name=true
            placeholder=example
        />
    }
    .into_any()
}

/// The members that leave in a resize. Sets its first value.
fn remove_field(goal: &Goal, value: RwSignal<String>) -> AnyView {
    let Goal::Resize { remove, .. } = goal else {
        return ().into_any();
    };
    value.set(remove.join(", "));
    view! {
        <TextField class="field field-wide" id="dialog-remove" label=words::REMOVE value=value is_name=true/>
    }
    .into_any()
}

/// The content above the reason.
fn summary(preview: &PreviewState) -> AnyView {
    match preview {
        PreviewState::Incomplete | PreviewState::NotRequested => {
            view! { <p class="hint">{words::FIELDS_FIRST}</p> }.into_any()
        }
        PreviewState::Loading => {
            view! { <p class="looking">{actions::LOADING_PREVIEW}</p> }.into_any()
        }
        PreviewState::Failed(failure) => problem_notice(&failure.0, None),
        PreviewState::Ready(PlanPreview::Refused(refusals)) => checks(refusals),
        PreviewState::Ready(PlanPreview::Possible(shown)) => {
            let plan = &shown.plan;
            let warnings = (!plan.checks.is_empty()).then(|| checks(&plan.checks));
            view! { {plan_effect(plan)} {warnings} }.into_any()
        }
    }
}

/// Below the reason, so that it stays in view.
fn steps_and_notes(shown: &ShownPlan) -> AnyView {
    let steps = plan_steps(shown, None);
    let remarks = (!shown.plan.notes.is_empty()).then(|| notes("", &shown.plan.notes));
    view! { <div class="panel">{steps}</div> {remarks} }.into_any()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replacement_needs_its_new_member() {
        let replace = |with: &[&str]| Goal::Replace {
            member: "n2".to_owned(),
            with: with.iter().map(|value| (*value).to_owned()).collect(),
        };
        assert_eq!(goal(&replace(&[]), "n2", " , ", ""), None);
        let typed = goal(&replace(&[]), "n2", "n4, n5=10.0.0.5:7000 ", "");
        assert_eq!(typed, Some(replace(&["n4", "n5=10.0.0.5:7000"])));
    }
}
