//! The change that is running on the cluster.

use leptos::prelude::*;
use quorate_domain::job::ChangeId;

use super::live_cluster::LiveCluster;
use crate::{
    base::change_path,
    live::use_live,
    reactive::{memo, reactive_view},
    words::cluster as words,
};

#[component]
pub fn Running(cluster: LiveCluster) -> impl IntoView {
    let state = use_live().state;
    let running = memo(move || {
        let id: ChangeId = cluster
            .with_view(|view| view.running_change.clone())
            .flatten()?;
        let title_and_progress = state.with(|state| {
            let change = state.changes.iter().find(|change| change.id == id)?;
            Some((change.title.clone(), words::progress(change)))
        });
        let (title, progress) =
            title_and_progress.unwrap_or_else(|| (words::CHANGE_RUNS.to_owned(), String::new()));
        Some((id.to_string(), title, progress))
    });
    reactive_view(move || {
        running.get().map(|(id, title, progress)| {
            view! {
                <section class="banner running" aria-label=words::CHANGE_RUNS>
                    <div class="issue-text"><p class="issue-title">{title}</p> <p>{progress}</p></div>
                    <a class="button" href=change_path(&id)>{words::OPEN_CHANGE}</a>
                </section>
            }
        })
    })
}
