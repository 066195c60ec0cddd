//! Multi-group programs: the list of groups, and the view of one group.

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    response::Response,
};
use quorate_control::Operator;
use quorate_model::{Class, ClusterView};
use serde_json::{Value, json};

use super::page::{self, Query};
use crate::http::{guards::problems::HttpError, state::Console};

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::of(&request, &["class", "q", "after", "limit"])?;
    let (class, q) = (class(&query)?, query.text("q"));
    let (after, limit) = (query.text("after"), query.limit()?);
    let groups = console
        .control
        .monitor
        .groups(&operator, &name, class, q, after, limit);
    Ok(page::page(groups.await?))
}

pub async fn view(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path((name, group)): Path<(String, String)>,
    request: Request,
) -> Result<Json<ClusterView>, HttpError> {
    Query::of(&request, &[])?;
    Ok(Json(
        console
            .control
            .monitor
            .group_view(&operator, &name, &group)
            .await?,
    ))
}

fn class(query: &Query) -> Result<Option<Class>, HttpError> {
    let Some(text) = query.text("class") else {
        return Ok(None);
    };
    Class::parse(text).map(Some).ok_or_else(|| {
        let known = Class::ALL.map(Class::as_str).join(", ");
        let hint = format!("Known classes are: {known}.");
        HttpError::malformed("`class` is not valid.", &hint)
    })
}

/// The name of a cluster, or of one group of a multi-group program, for `quorate_control`.
pub fn target(cluster: &str, group: Option<&str>) -> String {
    match group {
        None => cluster.to_owned(),
        Some(group) => format!("{cluster}/{group}"),
    }
}

/// A view in the format of REST. A multi-group program has no single leader, quorum or membership:
/// these fields are null, and its hosts and classes are added.
///
/// # Errors
/// If it cannot be serialized.
pub fn view_json(view: &ClusterView) -> serde_json::Result<Value> {
    let mut value = serde_json::to_value(view)?;
    if let (Some(groups), Value::Object(fields)) = (&view.groups, &mut value) {
        for name in ["leader", "quorum", "members", "revision", "leader_sentence"] {
            fields.insert(name.to_owned(), Value::Null);
        }
        fields.insert("groups".to_owned(), json!(groups.total));
        fields.insert("hosts".to_owned(), json!(groups.hosts));
        fields.insert("classes".to_owned(), json!(groups.classes));
    }
    Ok(value)
}
