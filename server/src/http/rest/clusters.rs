//! Clusters, their groups, their issues and their activity.

use quorate_api::{
    ClusterItem, IssueItem, List,
    endpoints::{
        GetCluster, GetGroup, GetReadiness, ListActivity, ListClusters, ListGroups, ListIssues,
    },
};
use quorate_model::ActivityQuery;

use super::call::{RestCall, RestResult, all, json, page};

pub(super) async fn list(call: RestCall<ListClusters>) -> RestResult<ListClusters> {
    let monitor = &call.console.control.monitor;
    monitor.refresh(&call.operator, None).await;
    let mut clusters = monitor.fleet(&call.operator, call.query.after.as_deref());
    let items: Vec<ClusterItem> = clusters
        .by_ref()
        .take(usize::try_from(call.query.limit.get()).unwrap_or(usize::MAX))
        .map(|cluster| {
            let is_multi_group = monitor.is_multi_group(&cluster.name);
            ClusterItem::new(cluster, is_multi_group)
        })
        .collect();
    let next = clusters
        .next()
        .and(items.last())
        .map(|last| last.name.to_string());
    Ok(json(List { items, next }))
}

pub(super) async fn get(call: RestCall<GetCluster>) -> RestResult<GetCluster> {
    let monitor = &call.console.control.monitor;
    Ok(json(monitor.view(&call.operator, &call.path.name).await?))
}

pub(super) async fn get_readiness(call: RestCall<GetReadiness>) -> RestResult<GetReadiness> {
    let readiness = &call.console.control.readiness;
    Ok(json(
        readiness
            .of_cluster(&call.operator, &call.path.name)
            .await?,
    ))
}

pub(super) async fn list_groups(call: RestCall<ListGroups>) -> RestResult<ListGroups> {
    let query = call.query;
    let groups = call.console.control.monitor.groups(
        &call.operator,
        &call.path.name,
        query.class,
        query.q.as_deref(),
        query.after.as_deref(),
        query.limit.get(),
    );
    Ok(page(groups.await?))
}

pub(super) async fn get_group(call: RestCall<GetGroup>) -> RestResult<GetGroup> {
    let GetGroup { name, group } = &call.path;
    let monitor = &call.console.control.monitor;
    Ok(json(monitor.group_view(&call.operator, name, group).await?))
}

pub(super) async fn list_issues(call: RestCall<ListIssues>) -> RestResult<ListIssues> {
    let monitor = &call.console.control.monitor;
    monitor.refresh(&call.operator, None).await;
    let issues = monitor
        .issues(&call.operator)
        .into_iter()
        .map(|(cluster, issue)| IssueItem { cluster, issue });
    Ok(all(issues))
}

pub(super) async fn list_activity(call: RestCall<ListActivity>) -> RestResult<ListActivity> {
    let query = ActivityQuery {
        cluster: call.query.cluster,
        from: call.query.from,
        to: call.query.to,
        kinds: call.query.kind.unwrap_or_default().0,
        after: call.query.after,
        limit: call.query.limit.get(),
    };
    let monitor = &call.console.control.monitor;
    Ok(page(monitor.activity(&call.operator, &query).await?))
}
