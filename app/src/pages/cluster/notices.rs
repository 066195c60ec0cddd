//! The only banner of the page, and one line for everything else that needs attention.

use leptos::prelude::*;
use quorate_domain::{
    job::{LikelyJob, likely_job},
    text::headline,
    urgency::{self, Banner as Subject, Notices},
};
use quorate_model::{Action, ClusterView, Issue, PictureMember, StepRecord};

use super::{
    action_button::{ActionButton, ButtonStyle, plan_button},
    live_cluster::LiveCluster,
    maintenance::open_maintenance,
    member_panel,
    policy::policy,
};
use crate::{
    base::{change_path, plan_path},
    components::{
        banner::Banner, links::review_link, next_steps::next_steps, tags::Tone, unbroken::prose,
    },
    live::{PageState, use_live},
    pages::lazy_pages::or_out_of_date,
    reactive::{keyed_list, memo, reactive_view},
    words::{cluster as words, plans},
};

pub fn notices(cluster: LiveCluster) -> AnyView {
    let state = use_live().state;
    let has_maintenance = memo(move || state.with(|state| !state.maintenance.is_empty()));
    let shown = memo(move || {
        let action = state.with(running_change).map(|change| change.action);
        let has_maintenance = has_maintenance.get();
        cluster.read(|view| urgency::notices(view, action.as_ref(), has_maintenance))
    });
    let is_banner =
        move |subject: Subject| memo(move || shown.with(|shown| shown.banner == Some(subject)));
    let is_work = is_banner(Subject::Work);
    let is_maintenance = is_banner(Subject::Maintenance);
    let maintenance = reactive_view(move || {
        has_maintenance.get().then(|| {
            Suspend::new(
                async move { or_out_of_date(open_maintenance(cluster, is_maintenance).await) },
            )
        })
    });
    let urgent = issues(cluster, shown, URGENT);
    let others = issues(cluster, shown, BELOW);
    let is_proposal = is_banner(Subject::Proposal);
    let proposal = reactive_view(move || is_proposal.get().then(|| proposal(cluster, shown)));
    let has_policy = banner_has_policy(cluster, shown);
    view! {
        <section class="issues" aria-label=words::ISSUES>
            {urgent}
            {proposal}
            {running(cluster, shown, is_work)}
            {maintenance}
            {others}
        </section>
        {reactive_view(move || (!has_policy.get()).then(|| policy(cluster, false)))}
    }
    .into_any()
}

/// If the button of the banner is the policy's proposal, the policy is among its details.
fn banner_has_policy(cluster: LiveCluster, shown: Memo<Notices>) -> Memo<bool> {
    memo(move || {
        let proposal =
            cluster.read(|view| urgency::proposal(view).cloned().map(LikelyJob::ReviewPlan));
        proposal.is_some()
            && shown.with(|shown| shown.job == proposal && shown.banner != Some(Subject::Work))
    })
}

fn proposal(cluster: LiveCluster, shown: Memo<Notices>) -> AnyView {
    let details = policy(cluster, true);
    let button = main_button(cluster, shown);
    view! { <Banner tone=Tone::Warn fact=words::PROPOSAL consequence=words::PROPOSAL_WAITS details button/> }.into_any()
}

fn main_button(cluster: LiveCluster, shown: Memo<Notices>) -> AnyView {
    let job = memo(move || shown.with(|shown| shown.job.clone()));
    reactive_view(move || {
        job_button(
            cluster,
            job.get()?,
            ButtonStyle::Primary,
            "main-job".to_owned(),
        )
    })
}

/// `None` for a job outside Quorate.
fn job_button(
    cluster: LiveCluster,
    job: LikelyJob,
    appearance: ButtonStyle,
    id: String,
) -> Option<AnyView> {
    Some(match job {
        LikelyJob::ReviewPlan(plan) => review_link(&plan),
        LikelyJob::Plan(goal) => plan_button(cluster, goal, appearance, id),
        LikelyJob::Change(action) => {
            let (verb, member) = (action.verb(), action.member().cloned());
            let name =
                untrack(|| cluster.read(|view| Some(view.name_of(action.member()?).to_owned())));
            view! { <ActionButton cluster verb member name appearance id/> }.into_any()
        }
        LikelyJob::Unseal | LikelyJob::StartMembers | LikelyJob::FollowSteps => return None,
    })
}

/// The issues whose keys begin with `place`.
fn issues(cluster: LiveCluster, shown: Memo<Notices>, place: char) -> AnyView {
    let own = memo(move || {
        let mut own = shown.with(keys);
        own.retain(|key| key.starts_with(place));
        own
    });
    keyed_list(move || own.get(), move |key| issue(cluster, shown, key))
}

/// The places of an issue: the banner, a line in its details, and a line below it.
const URGENT: char = '!';
const DETAIL: char = '_';
const BELOW: char = '-';

/// A unique key for each issue. Texts change every second, for example with the duration of a
/// silence. The keys do not, so an open issue stays open and a focused button keeps the focus.
fn keys(shown: &Notices) -> Vec<String> {
    let mut keys = Vec::with_capacity(shown.issues.len());
    for issue in &shown.issues {
        let member = issue.member.as_ref().map_or("", |id| id.as_str());
        let place = if keys.is_empty() && shown.banner == Some(Subject::Issue) {
            URGENT
        } else if shown.is_detail_of_banner(issue) {
            DETAIL
        } else {
            BELOW
        };
        let mut key = format!("{place}{} {member}", issue.code.as_str());
        while keys.contains(&key) {
            key.push('+');
        }
        keys.push(key);
    }
    keys
}

fn members(view: &ClusterView) -> Vec<PictureMember> {
    view.members.iter().map(PictureMember::of).collect()
}

/// The plans and the first change that Quorate offers for the issue, except the `main` one.
fn other_jobs(view: &ClusterView, issue: &Issue, main: Option<&LikelyJob>) -> Vec<LikelyJob> {
    let steps = || issue.next_steps.iter();
    let plans = steps().filter_map(|step| step.plan.clone().map(LikelyJob::Plan));
    let change = steps().find_map(|step| step.action.clone().map(LikelyJob::Change));
    let mut jobs = Vec::from_iter(likely_job(issue, &members(view)));
    jobs.extend(plans.chain(change));
    jobs.dedup();
    jobs.retain(|job| Some(job) != main);
    jobs
}

fn issue(cluster: LiveCluster, shown: Memo<Notices>, key: String) -> AnyView {
    let is_urgent = key.starts_with(URGENT);
    let key = StoredValue::new(key);
    let texts = memo(move || {
        let texts =
            |issue: &Issue| cluster.read(|view| headline(issue, &view.quorum, &members(view)));
        with_issue(shown, key, texts).unwrap_or_default()
    });
    let tone = memo(move || {
        with_issue(shown, key, |issue| Tone::of_severity(issue.severity)).unwrap_or(Tone::Plain)
    });
    if !is_urgent {
        let text = memo(move || {
            with_issue(shown, key, |issue| words::first_sentence(&issue.text)).unwrap_or_default()
        });
        return view! {
            <details class=move || format!("issue {}", tone.get().class())>
                <summary class="issue-title">{move || text.get().0}</summary>
                {advice(cluster, shown, key, memo(move || text.get().1))}
            </details>
        }
        .into_any();
    }
    let fact = memo(move || texts.get().fact);
    let consequence = memo(move || texts.get().consequence);
    let job = memo(move || {
        let label = shown.with(|shown| match shown.job {
            Some(LikelyJob::Unseal) => words::HOW_TO_UNSEAL,
            Some(LikelyJob::StartMembers) => words::HOW_TO_START,
            Some(LikelyJob::FollowSteps) => words::WHAT_TO_DO,
            _ => "",
        });
        label.to_owned()
    });
    let has_policy = banner_has_policy(cluster, shown);
    let details = view! {
        {advice(cluster, shown, key, memo(move || texts.get().causes))}
        {issues(cluster, shown, DETAIL)}
        {reactive_view(move || has_policy.get().then(|| policy(cluster, true)))}
    }
    .into_any();
    let button = main_button(cluster, shown);
    view! { <Banner tone fact consequence job details button/> }.into_any()
}

/// The causes, the next steps, and the buttons that the banner does not have.
fn advice(
    cluster: LiveCluster,
    shown: Memo<Notices>,
    key: StoredValue<String>,
    causes: Memo<String>,
) -> AnyView {
    let id = key.get_value().replace(' ', "-");
    let is_urgent = id.starts_with(URGENT);
    let steps =
        memo(move || with_issue(shown, key, |issue| issue.next_steps.clone()).unwrap_or_default());
    let offered = memo(move || {
        let main = shown.with(|shown| shown.job.clone().filter(|_| is_urgent));
        with_issue(shown, key, |issue| {
            cluster.read(|view| {
                let member = issue.member.as_ref().and_then(|id| view.member(id));
                let member = member.map(|member| (member.id.to_string(), member.name.clone()));
                (other_jobs(view, issue, main.as_ref()), member)
            })
        })
    });
    let buttons = reactive_view(move || {
        let (jobs, member) = offered.get()?;
        let mut buttons = Vec::new();
        for job in jobs {
            let id = format!("fix-{}-{}", id.trim_start_matches(BELOW), buttons.len());
            buttons.extend(job_button(cluster, job, ButtonStyle::Plain, id));
        }
        buttons.extend(member.map(|(id, name)| {
            view! { <a class="button" href=member_panel::address(&id) data-noscroll="true">{words::details_of(&name)}</a> }.into_any()
        }));
        (!buttons.is_empty()).then(|| view! { <div class="head-actions">{buttons}</div> })
    });
    let steps = reactive_view(move || next_steps(&steps.get(), "issue-step"));
    view! { <div class="issue-text">{paragraph(causes)} {steps} {buttons}</div> }.into_any()
}

fn paragraph(text: Memo<String>) -> AnyView {
    reactive_view(move || {
        let text = text.get();
        (!text.is_empty()).then(|| view! { <p>{prose(&text)}</p> })
    })
}

fn with_issue<T>(
    shown: Memo<Notices>,
    key: StoredValue<String>,
    select: impl FnOnce(&Issue) -> T,
) -> Option<T> {
    let key = key.try_get_value()?;
    shown.with(|shown| {
        let place = keys(shown).iter().position(|other| *other == key)?;
        shown.issues.get(place).map(select)
    })
}

#[derive(Clone, PartialEq)]
struct Work {
    is_plan: bool,
    id: String,
    title: String,
    progress: String,
}

/// Reading a whole change would add several kilobytes to the first page.
#[derive(serde::Deserialize)]
struct RunningChange {
    pub action: Action,
    title: String,
    waiting_for: Option<String>,
    steps: Vec<StepRecord>,
}

/// `None` also until the document has the change.
fn running_change(state: &PageState) -> Option<RunningChange> {
    let id = state.cluster.as_ref()?.running_change.as_ref()?;
    state.change(&id.0)
}

/// As the banner, or as one line.
fn running(cluster: LiveCluster, shown: Memo<Notices>, is_banner: Memo<bool>) -> AnyView {
    let state = use_live().state;
    let current = memo(move || state.with(|state| cluster.read(|view| work(view, state))));
    let text =
        move |part: fn(Work) -> String| memo(move || current.get().map(part).unwrap_or_default());
    let fact = text(|work| format!("{}.", work.title.trim_end_matches('.')));
    let consequence = text(|work| words::first_sentence(&work.progress).0);
    let rest = text(|work| words::first_sentence(&work.progress).1);
    let target = memo(move || current.get().map(|work| (work.is_plan, work.id)));
    let has_details = memo(move || !rest.with(String::is_empty));
    let is_main = memo(move || is_banner.get() && shown.with(|shown| shown.job.is_some()));
    reactive_view(move || {
        let (is_plan, id) = target.get()?;
        let (label, href, open) = if is_plan {
            (plans::IS_OPEN, plan_path(&id), plans::OPEN)
        } else {
            (words::CHANGE_RUNS, change_path(&id), words::OPEN_CHANGE)
        };
        let class = move || {
            if is_main.get() {
                "button button-primary"
            } else {
                "button"
            }
        };
        let button = view! { <a class=class href=href>{open}</a> }.into_any();
        let (tone, subject) = (Tone::Plain, "running");
        let content = if !is_banner.get() {
            view! {
                <div class="issue running">
                    <p><span class="issue-title">{move || fact.get()}</span> " " {move || consequence.get()}</p>
                    {button}
                </div>
            }
            .into_any()
        } else if has_details.get() {
            view! { <Banner tone subject fact consequence details=paragraph(rest) button/> }
                .into_any()
        } else {
            view! { <Banner tone subject fact consequence button/> }.into_any()
        };
        Some(view! { <section aria-label=label>{content}</section> })
    })
}

fn work(view: &ClusterView, state: &PageState) -> Option<Work> {
    // While a plan is active, the running change is one of its steps.
    let plan = view.plan.as_ref();
    if let Some(plan) = plan.filter(|plan| plan.state.is_active() || view.running_change.is_none())
    {
        return Some(Work {
            is_plan: true,
            id: plan.id.clone(),
            title: plan.title.clone(),
            progress: format!(
                "{} {}",
                plans::progress(plan),
                plan.waiting_for.as_deref().unwrap_or_default()
            ),
        });
    }
    let id = view.running_change.as_ref()?;
    let change = running_change(state);
    let change = change.as_ref();
    Some(Work {
        is_plan: false,
        id: id.to_string(),
        title: change
            .map_or(words::CHANGE_RUNS, |change| change.title.as_str())
            .to_owned(),
        progress: change
            .map(|change| words::progress(&change.steps, change.waiting_for.as_deref()))
            .unwrap_or_default(),
    })
}
