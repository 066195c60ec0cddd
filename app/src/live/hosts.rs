//! What the server shows on the list of hosts and on the page of one.

use std::collections::{BTreeMap, BTreeSet};

use quorate_control::{Control, ControlError, Operator};
use quorate_domain::{activity, member_history::is_about};
use quorate_model::{
    ClusterName, ClusterSummary, HostRow, Plan, Task, is_same_host, normalize_host,
};

use super::{
    PageState, Topic,
    content::{json, list_row},
};
use crate::pages::hosts::HostContent;

/// Of each cluster, and in the list of a host.
const READ_EVENTS: u32 = 100;
const SHOWN_EVENTS: usize = 30;

/// Polls and tests before the first rendering.
pub(super) async fn prepare(control: &Control, operator: &Operator, topic: &Topic) {
    control.monitor.refresh(operator, None).await;
    let service = &control.maintenance;
    let rows = match topic {
        Topic::Hosts { filter } => service.host_list(operator, filter).rows,
        Topic::Host { name } => Vec::from_iter(service.host(operator, name)),
        _ => return,
    };
    service.wait_for_host_tests(&rows).await;
}

pub(super) fn list(control: &Control, operator: &Operator, filter: &str) -> PageState {
    let mut counts = control.maintenance.host_list(operator, filter);
    let mut rows = std::mem::take(&mut counts.rows);
    add_plans(&mut rows, &control.plans.open(operator));
    for row in &mut rows {
        row.verdicts.clear();
        row.summary.reason = None;
    }
    let content = HostContent::List {
        filter: filter.to_owned(),
        counts,
    };
    PageState {
        fleet: clusters(control, operator, &rows),
        hosts: json(&rows),
        host_content: serde_json::to_value(content).ok(),
        ..PageState::default()
    }
}

pub(super) async fn page(
    control: &Control,
    operator: &Operator,
    name: &str,
) -> Result<PageState, ControlError> {
    let mut rows = [control.maintenance.host(operator, name)?];
    let plans = control.plans.open(operator);
    add_plans(&mut rows, &plans);
    let host = &rows[0].summary;
    let fleet = clusters(control, operator, &rows);
    let (mut events, mut installations) = (Vec::new(), Vec::new());
    for cluster in &fleet {
        let mut own = control
            .monitor
            .events(operator, Some(cluster.name.as_str()), READ_EVENTS)
            .await?;
        let mut members = control
            .monitor
            .view_now(operator, cluster.name.as_str())?
            .members;
        members.retain(|member| {
            host.members
                .iter()
                .any(|own| own.cluster == cluster.name && own.id == member.id)
        });
        own.retain(|event| members.iter().any(|member| is_about(event, member)));
        events.extend(own);
        let registration = control
            .monitor
            .registration(operator, cluster.name.as_str())?;
        if registration.hosts.deployment.is_built_in() {
            let mut found = registration.hosts.installations.clone();
            found.retain(|installation| {
                let mut names = host.aliases.iter().chain([&host.name]);
                names.any(|name| is_same_host(name, &normalize_host(&installation.host)))
            });
            installations.push((cluster.name.clone(), found));
        }
    }
    events.sort_by_key(|event| std::cmp::Reverse(event.id));
    events.truncate(SHOWN_EVENTS);
    let mut maintenance = control.maintenance.open(operator);
    maintenance.retain(|open| {
        // The maintenance of an open plan ends with its step.
        plans
            .iter()
            .all(|plan| open.plan.as_ref() != Some(&plan.id))
            && open.members.iter().any(|other| {
                host.members
                    .iter()
                    .any(|own| own.cluster == other.cluster && own.id == other.id)
            })
    });
    let content = HostContent::Page {
        name: name.to_owned(),
        installations,
    };
    Ok(PageState {
        fleet,
        events: activity::digest(&events),
        maintenance: json(&maintenance),
        hosts: json(&rows),
        host_content: serde_json::to_value(content).ok(),
        ..PageState::default()
    })
}

/// Gives each host the open or proposed plans that take its members out.
fn add_plans(rows: &mut [HostRow], plans: &[Plan]) {
    let mut by_member = BTreeMap::new();
    for plan in plans {
        for step in &plan.steps {
            if let (Task::Remove | Task::Demote, Some(member)) = (&step.task, &step.member_id) {
                by_member.insert((plan.cluster.clone(), member.clone()), plan);
            }
        }
    }
    for row in rows {
        for member in &row.summary.members {
            if let Some(plan) = by_member.get(&(member.cluster.clone(), member.id.clone())) {
                row.plans.insert(member.cluster.clone(), plan.id.clone());
            }
        }
    }
}

/// The clusters on these hosts, for their rings, by name.
fn clusters(control: &Control, operator: &Operator, hosts: &[HostRow]) -> Vec<ClusterSummary> {
    let members = hosts.iter().flat_map(|host| &host.summary.members);
    let names: BTreeSet<&ClusterName> = members.map(|member| &member.cluster).collect();
    let mut clusters = Vec::new();
    for row in control
        .monitor
        .rows(operator)
        .iter()
        .filter(|row| names.contains(&row.name))
    {
        let mut row = list_row(row);
        // They change with every poll.
        row.worst_lag = None;
        row.lag_history.clear();
        row.sentence.clear();
        row.issues.iter_mut().for_each(|issue| issue.text.clear());
        clusters.push(row);
    }
    clusters
}
