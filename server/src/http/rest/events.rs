//! The view of one cluster as an event stream, or of one group in a multi-group program
//! (`?group=`).

use axum::{
    extract::{Extension, Path, Request, State},
    http::HeaderMap,
    response::Response,
};
use quorate_control::{Attention, ControlError, Operator};
use quorate_model::ClusterView;

use super::{groups, page::Query};
use crate::http::{
    guards::problems::HttpError,
    live::{
        events::PAUSE,
        live_documents::{Render, Source},
        merge::Format,
        stream::{self, CheckAccess, Content, Ids},
    },
    state::Console,
};

pub async fn stream(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, HttpError> {
    let group = Query::of(&request, &["group"])?
        .text("group")
        .map(str::to_owned);
    // All users who may see the cluster share the document, so this checks that `operator` may.
    show(&console, &operator, &name, group.as_deref()).await?;
    let slot = stream::take_slot(&console, &operator)?;
    let target = groups::target(&name, group.as_deref());
    let (shared, reader, followed) = (console.clone(), operator.clone(), target.clone());
    let subscribe = move || shared.control.monitor.ticks(&reader, Some(&followed));
    let source = Source {
        key: format!("rest {target}"),
        format: Format::Rest,
        render: render(&console, &operator, name, group),
        subscribe: Box::new(subscribe),
        pause: PAUSE,
    };
    let document = console.documents.read(source, None).await?;
    let monitor = &console.control.monitor;
    let viewer = monitor.add_viewer(&operator, &target, Attention::Page)?;
    let (shared, reader) = (console.clone(), operator.clone());
    let check_access: CheckAccess = Box::new(move || {
        let (console, operator) = (shared.clone(), reader.clone());
        let target = target.clone();
        Box::pin(async move {
            // A revoked token or a changed role takes effect immediately.
            let operator = console.control.access.current_operator(&operator).await?;
            console.control.monitor.ticks(&operator, Some(&target))?;
            Ok(())
        })
    });
    let content = Content {
        documents: vec![(0, document)],
        ids: Ids::Counted(last_seen(&headers)),
        check_access,
        viewers: vec![viewer],
        slots: vec![slot],
    };
    Ok(stream::open(&console, content, String::new()))
}

fn render(console: &Console, operator: &Operator, name: String, group: Option<String>) -> Render {
    let (shared, operator) = (console.clone(), operator.clone());
    Box::new(move || {
        let (console, operator) = (shared.clone(), operator.clone());
        let (name, group) = (name.clone(), group.clone());
        Box::pin(async move {
            let view = show(&console, &operator, &name, group.as_deref()).await?;
            groups::view_json(&view).map_err(|_| ControlError::Internal {
                doing: "writing a cluster as JSON",
            })
        })
    })
}

/// A client that reconnects gets a full snapshot, with an id above its last one.
fn last_seen(headers: &HeaderMap) -> u64 {
    let id = headers.get("last-event-id").and_then(|id| id.to_str().ok());
    id.and_then(|id| id.parse().ok()).unwrap_or(0)
}

async fn show(
    console: &Console,
    operator: &Operator,
    name: &str,
    group: Option<&str>,
) -> Result<ClusterView, ControlError> {
    let monitor = &console.control.monitor;
    match group {
        None => monitor.view_now(operator, name),
        Some(group) => monitor.group_view(operator, name, group).await,
    }
}
