//! What the server shows on each page. All decisions about a cluster come from its services.

use quorate_control::{Control, ControlError, Operator};
use quorate_domain::{activity, urgency::most_urgent};
use quorate_model::{
    Change, ClusterName, ClusterSummary, ClusterView, IssueCode, LeaderStatus, Maintenance,
    MaintenanceState, PlanState, Severity,
};
use serde::Serialize;
use serde_json::Value;

use super::{EmergencyStatus, Navigation, PageState, ShownPlan, Topic};

/// How many ended plans, and how much ended maintenance, the page of changes lists.
const RECENT: u32 = 20;

/// The state of a page that is opened now. Polls its cluster first, so that it is up to date even if
/// nobody has watched the cluster and no stream follows.
///
/// # Errors
/// See [`page_state`].
pub async fn initial_state(
    control: &Control,
    operator: &Operator,
    topic: &Topic,
) -> Result<PageState, ControlError> {
    match topic {
        Topic::Cluster { name } => {
            control
                .monitor
                .refresh(operator, Some(split_group_name(name).0))
                .await
        }
        Topic::Fleet | Topic::Issues | Topic::Change { .. } | Topic::Plan { .. } => {
            control.monitor.refresh(operator, None).await
        }
        Topic::Hosts { .. } | Topic::Host { .. } => {
            super::hosts::prepare(control, operator, topic).await
        }
        Topic::Changes | Topic::Rail => {}
    }
    let mut state = page_state(control, operator, topic).await?;
    state.navigation = navigation(control, operator).await;
    Ok(state)
}

/// The current state of what `topic` shows. Only [`Topic::Rail`] includes the navigation.
///
/// # Errors
/// If the cluster or change does not exist or is not visible to `operator`.
pub async fn page_state(
    control: &Control,
    operator: &Operator,
    topic: &Topic,
) -> Result<PageState, ControlError> {
    let mut state = PageState::default();
    let readiness = |cluster: &ClusterName| {
        let score = control.readiness.score(operator, cluster.as_str())?;
        Some((cluster.clone(), score))
    };
    match topic {
        Topic::Rail => state.navigation = navigation(control, operator).await,
        Topic::Fleet => {
            let rows = control.monitor.rows(operator);
            state.fleet = rows.iter().map(|row| list_row(row)).collect();
            let outages = control.monitor.host_outages(operator);
            let urgent = most_urgent(rows.iter().map(|row| &**row), &outages);
            state.most_urgent = json(urgent.as_slice());
            state.readiness = rows.iter().filter_map(|row| readiness(&row.name)).collect();
            state.events = activity::digest(&control.monitor.events(operator, None, 12).await?);
        }
        Topic::Hosts { filter } => state = super::hosts::list(control, operator, filter),
        Topic::Host { name } => state = super::hosts::page(control, operator, name).await?,
        Topic::Issues => {
            state.host_outages = control.monitor.host_outages(operator);
            let rows = control.monitor.rows(operator);
            state.fleet = rows.iter().map(|row| issues_row(row)).collect();
        }
        Topic::Cluster { name } => {
            let (cluster, group) = split_group_name(name);
            let mut view = view_of(control, operator, cluster, group).await?;
            let maintenance = maintenance_of(control, operator, &view);
            remove_repetitions(&mut view, &maintenance);
            state.maintenance = json(&maintenance);
            state.readiness.extend(readiness(&view.name));
            state.cluster = Some(view);
            // The changes of all groups are in one list, so read more to find enough of this group.
            let limit = if group.is_none() { 5 } else { 100 };
            let all = control
                .changes
                .list(operator, Some(cluster), None, limit)
                .await?
                .items;
            let mut changes = match group {
                None => all,
                Some(_) => changes_of_group(all, group),
            };
            changes.truncate(5);
            state.changes = json(&changes);
            state.events =
                activity::digest(&control.monitor.events(operator, Some(name), 30).await?);
            for item in &mut state.events {
                item.title = without_cluster(&item.title, name).to_owned();
            }
            // The page has the policy's present sentence already.
            if let Some(policy) = state.cluster.as_ref().and_then(|view| view.policy.as_ref()) {
                let sentence = policy.sentence.trim_end_matches('.');
                state.events.retain(|item| item.title != sentence);
            }
        }
        Topic::Changes => {
            state.changes = json(&control.changes.list(operator, None, None, 100).await?.items);
            state.plans = json(&listed_plans(control, operator).await?);
            state.maintenance = json(&listed_maintenance(control, operator).await?);
        }
        Topic::Plan { id } => {
            let plan = control.plans.get(operator, id).await?;
            let view = view_of(
                control,
                operator,
                plan.cluster.as_str(),
                plan.group.as_deref(),
            );
            // A plan is shown even if its group no longer exists.
            state.cluster = view.await.ok();
            let can_control = control.plans.allows(operator, &plan);
            state.plans = json(&[ShownPlan::new(plan, can_control)]);
        }
        Topic::Change { id } => {
            let change = control.changes.get(operator, id).await?;
            let cluster = change.cluster.as_str();
            let group = change.group.as_deref();
            // A change is shown even if its group no longer exists.
            let view = view_of(control, operator, cluster, group).await;
            state.cluster = match group {
                Some(_) => view.ok(),
                None => Some(view?),
            };
            state.changes = json(&[change]);
        }
    }
    Ok(state)
}

pub(super) fn json<T: Serialize>(list: &[T]) -> Vec<Value> {
    list.iter()
        .filter_map(|element| serde_json::to_value(element).ok())
        .collect()
}

/// The open maintenance of a cluster. That of its plan is a step on the plan's page.
fn maintenance_of(control: &Control, operator: &Operator, view: &ClusterView) -> Vec<Maintenance> {
    let plan = view.plan.as_ref().map(|plan| &plan.id);
    let mut open = control.maintenance.open(operator);
    open.retain(|maintenance| {
        maintenance
            .members
            .iter()
            .any(|member| member.cluster == view.name)
    });
    open.retain(|maintenance| plan.is_none() || maintenance.plan.as_ref() != plan);
    for maintenance in &mut open {
        maintenance.title = without_cluster(&maintenance.title, view.name.as_str()).to_owned();
    }
    open
}

/// A title for the cluster's own page: "n2 is unreachable" for "keys: n2 is unreachable", and "n2" for
/// "n2 in keys".
pub fn without_cluster<'a>(title: &'a str, cluster: &str) -> &'a str {
    let rest = title.strip_prefix(&format!("{cluster}: "));
    rest.or_else(|| title.strip_suffix(&format!(" in {cluster}")))
        .unwrap_or(title)
}

/// Removes what the banners of a plan and of `shown` already say.
fn remove_repetitions(view: &mut ClusterView, shown: &[Maintenance]) {
    let mut reservations = view.maintenance.clone();
    reservations.retain(|reservation| shown.iter().any(|other| other.id == reservation.id));
    view.issues.retain(|issue| match &issue.member {
        Some(id) if issue.code == IssueCode::MaintenanceOverdue => !reservations
            .iter()
            .any(|reservation| reservation.member == *id),
        Some(_) => true,
        // Their advice, such as adding a voter, is what the plan does.
        None => !issue.muted,
    });
    if !reservations.is_empty()
        && view.sentence.ends_with(" in maintenance.")
        && let Some(end) = view.sentence.rfind(". ")
    {
        view.sentence.truncate(end + 1);
    }
    if let Some(plan) = &mut view.plan {
        plan.title = without_cluster(&plan.title, view.name.as_str()).to_owned();
    }
    let paused = view
        .plan
        .as_mut()
        .filter(|plan| plan.state == PlanState::Paused);
    if let Some(plan) = paused {
        // The banner has the state, and the plan's page says who has paused it.
        plan.waiting_for = plan
            .waiting_for
            .take()
            .filter(|text| !text.starts_with("Paused by "));
    }
}

async fn listed_plans(
    control: &Control,
    operator: &Operator,
) -> Result<Vec<ShownPlan>, ControlError> {
    let recent = control.plans.list(operator, None, None, RECENT).await?;
    let ended = recent
        .items
        .into_iter()
        .filter(|plan| plan.state.is_final());
    let all = control.plans.open(operator).into_iter().chain(ended);
    Ok(all.map(ShownPlan::row).collect())
}

async fn listed_maintenance(
    control: &Control,
    operator: &Operator,
) -> Result<Vec<Maintenance>, ControlError> {
    let recent = control
        .maintenance
        .list(operator, None, None, RECENT)
        .await?;
    let has_ended = |maintenance: &Maintenance| {
        maintenance.state == MaintenanceState::Ended && maintenance.plan.is_none()
    };
    let mut all = control.maintenance.open(operator);
    all.extend(recent.items.into_iter().filter(has_ended));
    Ok(all)
}

/// Running changes, open plans, and open maintenance that is not a step of an open plan.
fn open_work(control: &Control, operator: &Operator) -> u32 {
    let maintenance = control.maintenance.open(operator);
    let plans = control.plans.open(operator);
    let is_step = |maintenance: &Maintenance| {
        plans
            .iter()
            .any(|plan| maintenance.plan.as_ref() == Some(&plan.id))
    };
    let maintenance = maintenance
        .iter()
        .filter(|maintenance| !is_step(maintenance))
        .count();
    let open = u32::try_from(plans.len() + maintenance);
    open.unwrap_or(u32::MAX)
        .saturating_add(control.changes.running(operator))
}

async fn navigation(control: &Control, operator: &Operator) -> Navigation {
    let rows = control.monitor.rows(operator);
    let console = control.monitor.console_issues(operator);
    let of_clusters: usize = rows.iter().map(|row| row.issues.len()).sum();
    // Merging copies all issues, so it is done only during an outage.
    let count = if control.monitor.host_outages(operator).is_empty() {
        of_clusters + console.len()
    } else {
        control.monitor.issues(operator).len()
    };
    let issues = rows.iter().flat_map(|row| &row.issues).chain(&console);
    let worst = issues.map(|issue| issue.severity).max();
    Navigation {
        clusters: rows.len(),
        issues: count,
        is_alert: worst == Some(Severity::Critical),
        has_warning: worst == Some(Severity::Warning),
        running_changes: open_work(control, operator),
        console,
        emergency: emergency(control).await,
        build: String::new(),
    }
}

/// As many points as a small chart draws. With every sample, the chart would change all the time.
fn chart_points(lags: &[u64]) -> Vec<u64> {
    const SAMPLES: usize = 3;
    if lags.iter().all(|lag| *lag == 0) {
        // A flat line has two points.
        return vec![0; lags.len().min(2)];
    }
    let points = lags.rchunks(SAMPLES).rev();
    points
        .filter_map(|samples| samples.iter().copied().max())
        .collect()
}

/// A cluster without what its row does not show: there may be hundreds.
pub(super) fn list_row(cluster: &ClusterSummary) -> ClusterSummary {
    let mut row = cluster.clone();
    row.age_ms = None;
    row.lag_history = chart_points(&row.lag_history);
    row.leader.votes.clear();
    // The fleet shows the worst issue, and the snapshots page those about snapshots. Those
    // about the cluster's own state decide its colour.
    let worst = cluster.issues.first();
    let decisive = cluster
        .issues
        .iter()
        .find(|issue| issue.code.affects_verdict());
    row.issues.retain(|issue| {
        Some(issue) == worst
            || Some(issue) == decisive
            || issue.severity == Severity::Critical
            || issue.code.is_about_snapshots()
    });
    for issue in &mut row.issues {
        issue.hint = None;
        issue.next_steps.clear();
        issue.restriction = None;
    }
    // The cause instead of its symptom, as in the cluster's banner.
    let symptom = row.issues.first_mut().filter(|issue| issue.muted);
    if let Some((symptom, cause)) = symptom.zip(row.work.take()) {
        symptom.text = cause;
    }
    row
}

/// A cluster without the figures that change with every poll, which the page of issues does not
/// show.
fn issues_row(cluster: &ClusterSummary) -> ClusterSummary {
    let mut row = cluster.clone();
    row.age_ms = None;
    row.worst_lag = None;
    row.lag_history.clear();
    row
}

async fn emergency(control: &quorate_control::Control) -> Option<EmergencyStatus> {
    let emergency = control.sign_in.emergency().await?;
    Some(EmergencyStatus {
        open: emergency.open,
        text: crate::words::emergency(
            emergency.open,
            &emergency.by,
            emergency.at,
            &emergency.reason,
        ),
    })
}

/// The name of a cluster, and of a group after a slash: a cluster's name contains none.
#[must_use]
pub fn split_group_name(name: &str) -> (&str, Option<&str>) {
    match name.split_once('/') {
        Some((cluster, group)) => (cluster, Some(group)),
        None => (name, None),
    }
}

async fn view_of(
    control: &Control,
    operator: &Operator,
    cluster: &str,
    group: Option<&str>,
) -> Result<ClusterView, ControlError> {
    let mut view = match group {
        Some(group) => control.monitor.group_view(operator, cluster, group).await?,
        None => control.monitor.view_now(operator, cluster)?,
    };
    if view.leader.status == LeaderStatus::Agreed {
        // Pages show the leader's name instead. The sentence would change every second.
        view.leader_sentence.clear();
    }
    for member in &mut view.members {
        // Pages refer to members by ID, so the name is only displayed.
        member.name = member.label().to_owned();
        member.lag_history = chart_points(&member.lag_history);
    }
    Ok(view)
}

fn changes_of_group(changes: Vec<Change>, group: Option<&str>) -> Vec<Change> {
    changes
        .into_iter()
        .filter(|change| change.group.as_deref() == group)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    #[test]
    fn chart_changes_only_with_its_line() {
        assert_eq!(chart_points(&[0]), [0]);
        assert_eq!(chart_points(&[0; 40]), [0, 0]);
        assert_eq!(chart_points(&[5, 0, 1, 0, 0, 7, 2]), [5, 1, 7]);
    }

    #[test]
    fn row_has_only_what_the_list_shows() {
        let mut cluster = sample::healthy("blue");
        cluster.age_ms = Some(300);
        let row = list_row(&cluster);
        assert_eq!((row.age_ms, row.name.as_str()), (None, "blue"));
        assert!(row.issues.len() <= 1 && row.leader.votes.is_empty());
    }

    #[test]
    fn row_shows_the_cause_of_a_muted_issue() {
        const CAUSE: &str = "In maintenance: n2.";
        let mut cluster = sample::summary("blue", &sample::view());
        cluster.work = Some(CAUSE.to_owned());
        assert_eq!(list_row(&cluster).issues[0].text, cluster.issues[0].text);
        cluster.issues[0].muted = true;
        assert_eq!(list_row(&cluster).issues[0].text, CAUSE);
    }

    #[test]
    fn titles_do_not_repeat_the_cluster_on_its_page() {
        for (title, shown) in [
            ("keys: n2 is unreachable", "n2 is unreachable"),
            ("zone a in keys", "zone a"),
            ("keys lost its quorum", "keys lost its quorum"),
            ("keys/7: No leader", "keys/7: No leader"),
        ] {
            assert_eq!(without_cluster(title, "keys"), shown);
        }
    }
}
