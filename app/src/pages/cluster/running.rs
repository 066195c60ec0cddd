//! The plan or the change that is running on the cluster.

use leptos::prelude::*;
use quorate_model::{Action, ClusterView, StepRecord};

use super::live_cluster::LiveCluster;
use crate::{
    base::{change_path, plan_path},
    components::unbroken::whole_ports,
    live::{PageState, use_live},
    reactive::{memo, reactive_view},
    words::{cluster as words, plans},
};

#[derive(Clone, PartialEq)]
struct Work {
    is_plan: bool,
    id: String,
    title: String,
    progress: String,
}

/// Reading a whole change would add several kilobytes to the first page.
#[derive(serde::Deserialize)]
pub struct RunningChange {
    pub action: Action,
    title: String,
    waiting_for: Option<String>,
    steps: Vec<StepRecord>,
}

/// `None` also until the document has the change.
pub fn running_change(state: &PageState) -> Option<RunningChange> {
    let id = state.cluster.as_ref()?.running_change.as_ref()?;
    state.change(&id.0)
}

/// As the banner, or as one line.
pub fn running(cluster: LiveCluster, is_banner: Memo<bool>) -> AnyView {
    let state = use_live().state;
    let current = memo(move || state.with(|state| cluster.read(|view| work(view, state))));
    reactive_view(move || {
        let class = if is_banner.get() {
            "banner running"
        } else {
            "issue running"
        };
        let work = current.get()?;
        let (label, href, open) = if work.is_plan {
            (plans::IS_OPEN, plan_path(&work.id), plans::OPEN)
        } else {
            (
                words::CHANGE_RUNS,
                change_path(&work.id),
                words::OPEN_CHANGE,
            )
        };
        let (title, progress) = (whole_ports(&work.title), whole_ports(&work.progress));
        Some(view! {
            <section class=class aria-label=label>
                <div class="issue-text"><p class="issue-title">{title}</p> <p>{progress}</p></div>
                <a class="button" href=href>{open}</a>
            </section>
        })
    })
}

fn work(view: &ClusterView, state: &PageState) -> Option<Work> {
    // While a plan is active, the running change is one of its steps.
    let plan = view.plan.as_ref();
    if let Some(plan) = plan.filter(|it| it.state.is_active() || view.running_change.is_none()) {
        return Some(Work {
            is_plan: true,
            id: plan.id.clone(),
            title: plan.title.clone(),
            progress: plans::progress(plan),
        });
    }
    let id = view.running_change.as_ref()?;
    let change = running_change(state);
    let change = change.as_ref();
    Some(Work {
        is_plan: false,
        id: id.to_string(),
        title: change
            .map_or(words::CHANGE_RUNS, |it| it.title.as_str())
            .to_owned(),
        progress: change
            .map(|it| words::progress(&it.steps, it.waiting_for.as_deref()))
            .unwrap_or_default(),
    })
}
