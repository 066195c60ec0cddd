//! One panel for each snapshot schedule, with buttons that work without scripts.

use leptos::prelude::*;
use quorate_model::{ClusterName, NextStep, Permission, ScheduleStatus, Verb};

use super::{ListedCluster, TagLabel, fact_list, tag};
use crate::{
    base::{path, segment},
    components::{change_dialog::command::Command, panel::Panel, tags::Tone, unbroken::prose},
    session::use_session,
    words::snapshots as words,
};

pub(super) fn panels(clusters: &[ListedCluster], schedules: &[ScheduleStatus]) -> Vec<AnyView> {
    let panels = schedules.iter().map(|schedule| panel(clusters, schedule));
    panels.collect()
}

/// Schedules are part of the configuration, so the page has the text to paste.
pub(super) fn add(cluster: &ClusterName, step: &NextStep) -> AnyView {
    let title = format!("{} for {cluster}", words::ADD_SCHEDULE);
    let text = prose(&step.text);
    let command = step
        .command
        .clone()
        .map(|command| view! { <Command command label=words::ADD_SCHEDULE/> }.into_any());
    view! {
        <Panel id="add-schedule" title>
            <div class="panel-body add-schedule"><p>{text}</p> {command}</div>
        </Panel>
    }
    .into_any()
}

fn panel(clusters: &[ListedCluster], schedule: &ScheduleStatus) -> AnyView {
    let state = if schedule.paused {
        TagLabel::new(Tone::Warn, words::PAUSED)
    } else {
        TagLabel::new(Tone::Ok, words::ACTIVE)
    };
    let names = schedule
        .clusters
        .iter()
        .map(|cluster| cluster.name.as_str());
    let names: Vec<&str> = names.collect();
    let storages = words::storages(&schedule.storage, schedule.encrypted);
    // The schedule's own rule applies only to storages.
    let keeps = if schedule.storage.is_empty() {
        words::KEEPS_LOCALLY.to_owned()
    } else {
        words::keeps(schedule.keep)
    };
    let mut facts = vec![
        (words::RUNS, words::runs(schedule)),
        (words::CLUSTERS, names.join(", ")),
        (words::STORED_IN, storages),
        (words::KEEPS, keeps),
    ];
    let leaving: usize = schedule
        .clusters
        .iter()
        .map(|cluster| cluster.to_delete.len())
        .sum();
    if leaving > 0 {
        facts.push((words::NEXT_RUN_DELETES, words::old_snapshots(leaving)));
    }
    for cluster in &schedule.clusters {
        if let Some(error) = &cluster.error {
            facts.push((words::LAST_ERROR, format!("{}: {error}", cluster.name)));
        }
    }
    let facts = facts
        .into_iter()
        .map(|(label, value)| (label.to_owned(), value));
    let facts = fact_list(&facts.collect::<Vec<_>>());
    let buttons = buttons(clusters, schedule);
    view! {
        <Panel id=format!("schedule-{}", schedule.name) title=schedule.name.clone() aside=tag(state)>
            {facts}
            {buttons}
        </Panel>
    }
    .into_any()
}

/// Run now, and pause or resume. Only for users who may take snapshots of all its clusters.
fn buttons(clusters: &[ListedCluster], schedule: &ScheduleStatus) -> Option<AnyView> {
    let session = use_session()?;
    let is_allowed = schedule.clusters.iter().all(|scheduled| {
        let cluster = clusters
            .iter()
            .find(|cluster| cluster.name == scheduled.name);
        let tags = cluster.map_or(&[][..], |cluster| &cluster.tags);
        session.allows_on(Permission::Act(Verb::Snapshot), &scheduled.name, tags)
    });
    let (switch, label) = if schedule.paused {
        ("resume", words::RESUME)
    } else {
        ("pause", words::PAUSE)
    };
    let target = path(&format!("/snapshots/schedules/{}", segment(&schedule.name)));
    is_allowed.then(|| {
        view! {
            <form class="panel-body panel-buttons" method="post" action=target>
                <button class="button button-small" type="submit" name="action" value="run">{words::RUN_NOW}</button>
                <button class="button button-small" type="submit" name="action" value=switch>{label}</button>
            </form>
        }
        .into_any()
    })
}
