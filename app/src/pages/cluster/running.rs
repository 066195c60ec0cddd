//! The plan or the change that is running on the cluster.

use leptos::prelude::*;
use quorate_domain::{job::StepRecord, view::ClusterView};

use super::live_cluster::LiveCluster;
use crate::{
    base::{change_path, plan_path},
    live::{PageState, use_live},
    reactive::{memo, reactive_view},
    words::{cluster as words, plans},
};

#[derive(Clone, PartialEq)]
struct Banner {
    is_plan: bool,
    id: String,
    title: String,
    progress: String,
}

/// Reading a whole change would add several kilobytes to the first page.
#[derive(serde::Deserialize)]
struct RunningChange {
    title: String,
    waiting_for: Option<String>,
    steps: Vec<StepRecord>,
}

#[component]
pub fn Running(cluster: LiveCluster) -> impl IntoView {
    let state = use_live().state;
    let running = memo(move || state.with(|state| cluster.read(|view| banner(view, state))));
    reactive_view(move || {
        running.get().map(|Banner { is_plan, id, title, progress }| {
            let (label, href, open) = if is_plan {
                (plans::IS_OPEN, plan_path(&id), plans::OPEN)
            } else {
                (words::CHANGE_RUNS, change_path(&id), words::OPEN_CHANGE)
            };
            view! {
                <section class="banner running" aria-label=label>
                    <div class="issue-text"><p class="issue-title">{title}</p> <p>{progress}</p></div>
                    <a class="button" href=href>{open}</a>
                </section>
            }
        })
    })
}

fn banner(view: &ClusterView, state: &PageState) -> Option<Banner> {
    // While a plan is active, the running change is one of its steps.
    let plan = view.plan.as_ref();
    if let Some(plan) = plan.filter(|it| it.state.is_active() || view.running_change.is_none()) {
        return Some(Banner {
            is_plan: true,
            id: plan.id.clone(),
            title: plan.title.clone(),
            progress: plans::progress(plan),
        });
    }
    let id = view.running_change.as_ref()?;
    let change = state.change::<RunningChange>(&id.0);
    let change = change.as_ref();
    Some(Banner {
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
