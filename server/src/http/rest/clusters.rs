//! The visible clusters, and the view of one cluster.

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    response::{IntoResponse, Response},
};
use quorate_control::Operator;
use quorate_model::{ClusterName, ClusterSummary, Issue, Kind, Leader, Quorum, Verdict};
use serde::Serialize;

use super::{
    groups,
    page::{self, Query},
};
use crate::http::{guards::problems::HttpError, state::Console};

/// One item of the list. A multi-group program has no single leader and no single quorum.
#[derive(Serialize)]
struct ClusterItem {
    name: ClusterName,
    kind: Kind,
    version: Option<String>,
    tags: Vec<String>,
    sentence: String,
    verdict: Verdict,
    leader: Option<Leader>,
    leader_name: Option<String>,
    quorum: Option<Quorum>,
    worst_lag: Option<u64>,
    issues: Vec<Issue>,
    age_ms: Option<u64>,
}

impl ClusterItem {
    fn of(cluster: ClusterSummary, many: bool) -> Self {
        let leader = cluster.leader.member.as_ref().filter(|_| !many);
        Self {
            leader_name: leader.map(|id| cluster.name_of(id).to_owned()),
            name: cluster.name,
            kind: cluster.kind,
            version: cluster.version,
            tags: cluster.tags,
            sentence: cluster.sentence,
            verdict: cluster.verdict,
            leader: (!many).then_some(cluster.leader),
            quorum: (!many).then_some(cluster.quorum),
            worst_lag: cluster.worst_lag,
            issues: cluster.issues,
            age_ms: cluster.age_ms,
        }
    }
}

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::of(&request, &["limit", "after"])?;
    let limit = usize::try_from(query.limit()?).unwrap_or(usize::MAX);
    console.control.monitor.refresh(&operator, None).await;
    let mut lines: Vec<ClusterItem> = console
        .control
        .monitor
        .fleet(&operator)
        .into_iter()
        .map(|cluster| {
            let many = console.control.monitor.is_multi_group(&cluster.name);
            ClusterItem::of(cluster, many)
        })
        .collect();
    let Some(after) = query.text("after") else {
        return Ok(paged(lines, limit));
    };
    let passed = lines.iter().position(|line| line.name.as_str() == after);
    let rest = lines.split_off(passed.map_or(lines.len(), |index| index + 1));
    Ok(paged(rest, limit))
}

fn paged(mut lines: Vec<ClusterItem>, limit: usize) -> Response {
    let more = lines.len() > limit;
    lines.truncate(limit);
    let next = lines
        .last()
        .filter(|_| more)
        .map(|line| line.name.0.clone());
    Json(page::Items { items: lines, next }).into_response()
}

pub async fn view(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<serde_json::Value>, HttpError> {
    Query::of(&request, &[])?;
    let view = console.control.monitor.view(&operator, &name).await?;
    groups::view_json(&view)
        .map(Json)
        .map_err(|_| HttpError::internal())
}
