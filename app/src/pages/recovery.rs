//! The page that prepares a recovery: harmless remedies, sources, the preview, which prints as a
//! runbook, and the form that starts it. Only the server renders it, and it needs no scripts.

use leptos::prelude::*;
use quorate_model::{
    Goal, GuideSection, Level, Plan, Problem, RecoveryMethod, RecoveryOptions, RecoverySource,
    SourceKind, Timestamp,
};
use serde::Deserialize;

use crate::{
    base::{path, plan_path, recovery_path},
    components::{
        banner::Banner,
        change_dialog::{checks::checks, draft::non_empty, progress::notes},
        next_steps::next_steps,
        notice::problem_notice,
        panel::{Panel, text_panel},
        plan_steps::plan_steps,
        recovery_sources::recovery_sources,
        tags::Tone,
    },
    initial_data::InitialData,
    live::ShownPlan,
    static_page::{self, FieldRule, Frame, field},
    words::{self as common, actions, changes, plans, recovery as words},
};

#[cfg(test)]
mod tests;

/// Enough for the addresses of a large cluster.
const ADDRESSES_LIMIT: usize = 2_000;
/// Longer than the name of any cluster.
const NAME_LIMIT: usize = 200;

/// The query of the page. Empty values are not set.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct RecoveryQuery {
    from: String,
    from_snapshot: String,
    undo: String,
    /// Separated by commas or blanks.
    with: String,
    group: String,
}

impl RecoveryQuery {
    #[must_use]
    pub fn goal(&self) -> Goal {
        Goal::Recover {
            from: non_empty(&self.from),
            from_snapshot: non_empty(&self.from_snapshot),
            undo: non_empty(&self.undo),
            with: self.with.split([',', ' ']).filter_map(non_empty).collect(),
        }
    }

    #[must_use]
    pub fn group(&self) -> Option<String> {
        non_empty(&self.group)
    }

    /// The values that make up the goal.
    fn of_goal(&self) -> Vec<(&'static str, String)> {
        let all = [
            ("from", &self.from),
            ("from_snapshot", &self.from_snapshot),
            ("undo", &self.undo),
            ("with", &self.with),
        ];
        let set = all.into_iter().filter(|(_, value)| !value.is_empty());
        set.map(|(name, value)| (name, value.clone())).collect()
    }
}

/// The form that starts a recovery.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartForm {
    /// Of the preview that the page showed.
    pub digest: String,
    pub reason: String,
    #[serde(default)]
    pub ticket: String,
    /// The name of the cluster, as the user has typed it.
    pub confirmation: String,
}

/// Everything that the page shows.
pub struct RecoveryPage {
    pub cluster: String,
    pub query: RecoveryQuery,
    pub options: RecoveryOptions,
    pub observed_at: Option<Timestamp>,
    /// The plan, or why there is none; `None` if the backend has no recovery.
    pub preview: Option<Result<ShownPlan, Problem>>,
    /// A plan of the cluster that has not ended.
    pub open: Option<Plan>,
    /// The form that was just submitted, and why it was rejected.
    pub rejected: Option<(StartForm, Problem)>,
}

impl RecoveryPage {
    /// The whole document.
    #[must_use]
    pub fn render(&self, frame: &Frame, initial: InitialData) -> String {
        let title = words::title(&self.place());
        let script = include_str!("recovery.js");
        static_page::page_of_cluster(frame, initial, &self.place(), &title, Some(script), || {
            self.body()
        })
    }

    fn place(&self) -> String {
        match self.query.group() {
            Some(group) => format!("{}/{group}", self.cluster),
            None => self.cluster.clone(),
        }
    }

    /// A plan that cannot start is shown only if the user has chosen its source.
    fn plan(&self) -> Option<&ShownPlan> {
        let shown = self.preview.as_ref()?.as_ref().ok()?;
        let is_chosen = !self.query.of_goal().is_empty();
        (is_chosen || refusal(&shown.plan).is_none()).then_some(shown)
    }

    /// In place of the plan from a source that would be refused.
    fn no_choice(&self, refused: &Plan) -> AnyView {
        let mut sources = self.options.sources.iter();
        let has_snapshot = sources.any(|source| source.kind == SourceKind::Snapshot);
        let (first, second) = match (self.options.has_leader, has_snapshot) {
            (true, true) => (words::CHOOSE_SNAPSHOT, words::CHOOSE_MEMBER),
            (true, false) => (words::NO_SNAPSHOT, words::CHOOSE_MEMBER),
            (false, _) => (refusal(refused).unwrap_or_default(), words::CHOOSE_ANY),
        };
        let first = first.to_owned();
        let content = view! { <div class="stacked"><p>{first}</p> <p>{second}</p></div> };
        text_panel("choose", words::CHOOSE, content.into_any())
    }

    fn body(&self) -> AnyView {
        let rejection = self
            .rejected
            .as_ref()
            .map(|(_, problem)| problem_notice(problem, None));
        let remedies = &self.options.remedies;
        let remedies = (!remedies.is_empty() && self.query.undo.is_empty()).then(|| {
            text_panel(
                "remedies",
                words::REMEDIES,
                next_steps(remedies, "issue-step").into_any(),
            )
        });
        let columns = self.preview.as_ref().map(|preview| {
            let preview = match preview {
                Ok(shown) if self.plan().is_none() => self.no_choice(&shown.plan),
                Ok(shown) => view! { {runbook(shown)} {self.start(shown)} }.into_any(),
                Err(problem) if problem.checks.is_empty() => problem_notice(problem, None),
                Err(problem) => text_panel("checks", words::NO_PLAN, checks(&problem.checks)),
            };
            view! { <div class="plan-columns"><div>{self.sources()}</div><div>{preview}</div></div> }
        });
        view! {
            <div class="recovery" data-copied=actions::COPIED data-failed=actions::COPY_FAILED>
                {self.head()}
                {rejection}
                {self.open.as_ref().map(open_plan)}
                {remedies}
                {columns}
            </div>
        }
        .into_any()
    }

    fn head(&self) -> AnyView {
        let place = self.place();
        let sentence = if self.query.undo.is_empty() {
            self.options.text.clone()
        } else {
            words::UNDO.to_owned()
        };
        let print = self.plan().map(|_| {
            view! { <button type="button" id="print" class="button needs-script">{plans::PRINT}</button> }
        });
        view! {
            <div class="head">
                <div class="head-words">
                    <h1 class="head-title">{words::title(&place)}</h1>
                    <p class="head-sentence">{sentence}</p>
                    <p class="head-facts">{self.observed_at.map(words::as_of)}</p>
                </div>
                <div class="head-actions">
                    {print}
                    <a class="button" href=path(GuideSection::PATH)>{common::GUIDE}</a>
                </div>
            </div>
        }
        .into_any()
    }

    /// Links that choose a source, and for a snapshot the machines to put it on.
    fn sources(&self) -> AnyView {
        if !self.query.undo.is_empty() {
            return self.machines(&self.query.undo, false);
        }
        let options = &self.options;
        let place = self.place();
        let recovery = self.plan().and_then(|shown| shown.plan.recovery.as_deref());
        let chosen = match recovery {
            Some(recovery) => &recovery.source,
            None if self.query.from.is_empty() => &self.query.from_snapshot,
            None => &self.query.from,
        };
        let link = |source: &RecoverySource| {
            let name = match source.kind {
                SourceKind::Snapshot => "from_snapshot",
                SourceKind::Voter | SourceKind::Learner => "from",
            };
            let href = recovery_path(&place, &[(name, source.id.clone())]);
            view! { <a href=href>{source.name.clone()}</a> }.into_any()
        };
        let list = recovery_sources(
            &options.sources,
            chosen,
            &options.basis,
            plans::BEST_FIRST,
            link,
        );
        let needs_machines = match recovery {
            Some(recovery) if recovery.method != RecoveryMethod::Restore => true,
            // The field must stay, so that wrong addresses can be removed.
            Some(_) => !self.query.with.is_empty(),
            None => !self.query.from_snapshot.is_empty() || !self.query.with.is_empty(),
        };
        let is_member = recovery.map_or(self.query.from_snapshot.is_empty(), |recovery| {
            recovery.method == RecoveryMethod::Survivor
        });
        let machines = needs_machines.then(|| self.machines(chosen, is_member));
        view! { {list} {machines} }.into_any()
    }

    fn machines(&self, source: &str, is_member: bool) -> AnyView {
        let source = source.to_owned();
        let with = &self.query.with;
        let (parameter, label, hint) = if !self.query.undo.is_empty() {
            ("undo", words::MEMBERS_BACK, words::MEMBERS_BACK_HINT)
        } else if is_member {
            ("from", words::NEW_ADDRESS, words::NEW_ADDRESS_HINT)
        } else {
            (
                "from_snapshot",
                words::NEW_MACHINES,
                words::NEW_MACHINES_HINT,
            )
        };
        let group = self.query.group();
        let group = group.map(|group| view! { <input type="hidden" name="group" value=group/> });
        let action = recovery_path(&self.cluster, &[]);
        view! {
            <form class="panel panel-body stacked-form" method="get" action=action>
                <input type="hidden" name=parameter value=source/>
                {group}
                {field("with", label, ADDRESSES_LIMIT, FieldRule::Optional, with)}
                <p class="field-hint">{hint}</p>
                <button class="button" type="submit">{actions::SHOW_WHAT_HAPPENS}</button>
            </form>
        }
        .into_any()
    }

    /// The form, or a disabled button with the reason.
    fn start(&self, shown: &ShownPlan) -> AnyView {
        let plan = &shown.plan;
        let label = match plan.recovery.as_ref().map(|recovery| recovery.method) {
            _ if plan.needs_approval.is_some() => actions::REQUEST_APPROVAL,
            Some(RecoveryMethod::Restore) => words::RESTORE,
            Some(RecoveryMethod::Undo) => words::START_UNDO,
            _ => words::START,
        };
        let why = refusal(plan).map(str::to_owned);
        let why = why.or_else(|| (!shown.can_control).then(|| words::WHY_ROLE.to_owned()));
        let content = match why {
            Some(why) => view! {
                <div class="stacked-form">
                    <button class="button" type="button" aria-disabled="true" aria-describedby="why-not">{label}</button>
                    <p class="why" id="why-not">{why}</p>
                </div>
            }
            .into_any(),
            None => self.form(plan, label),
        };
        text_panel("start", words::START_TITLE, content)
    }

    fn form(&self, plan: &Plan, label: &'static str) -> AnyView {
        let empty = StartForm::default();
        let typed = self.rejected.as_ref().map_or(&empty, |(form, _)| form);
        let reason = &typed.reason;
        let ticket = &typed.ticket;
        let name = actions::type_the_name(&self.cluster);
        let fields = vec![
            field(
                "reason",
                actions::REASON,
                actions::REASON_LIMIT,
                FieldRule::Reason,
                reason,
            ),
            field(
                "ticket",
                actions::TICKET,
                actions::TICKET_LIMIT,
                FieldRule::Optional,
                ticket,
            ),
            field("confirmation", &name, NAME_LIMIT, FieldRule::Required, ""),
        ];
        let action = recovery_path(&self.place(), &self.query.of_goal());
        let digest = plan.digest.clone();
        let approvals = plan
            .needs_approval
            .as_ref()
            .map(|approval| actions::needs_approvals(approval.needed));
        view! {
            <form class="stacked-form" method="post" action=action>
                <input type="hidden" name="digest" value=digest/>
                {fields}
                <p class="field-hint">{words::START_EFFECT}</p>
                <button class="button button-primary" type="submit">{label}</button>
                {approvals.map(|text| view! { <p class="why">{text}</p> })}
            </form>
        }
        .into_any()
    }
}

fn refusal(plan: &Plan) -> Option<&str> {
    let check = plan
        .checks
        .iter()
        .find(|check| check.level == Level::Refuse)?;
    Some(&check.text)
}

/// Warnings and notes come before the steps, because they must be read before the first one.
fn runbook(shown: &ShownPlan) -> AnyView {
    let plan = &shown.plan;
    let warnings = (!plan.checks.is_empty())
        .then(|| text_panel("checks", plans::WARNINGS, checks(&plan.checks)));
    let remarks = (!plan.notes.is_empty())
        .then(|| text_panel("notes", actions::NOTES, notes("", &plan.notes)));
    let list = plan_steps(shown, None);
    let aside = view! { <span class="panel-aside">{words::PREVIEW}</span> }.into_any();
    view! { {warnings} {remarks} <Panel id="steps" title=changes::STEPS aside=aside>{list}</Panel> }
        .into_any()
}

fn open_plan(plan: &Plan) -> AnyView {
    let title = plan.title.clone();
    let href = plan_path(&plan.id);
    let button = view! { <a class="button" href=href>{plans::OPEN}</a> }.into_any();
    view! { <Banner tone=Tone::Plain subject="running" fact=format!("{title}.") consequence=plans::IS_OPEN button/> }
    .into_any()
}
