//! The view of one cluster as an event stream, or of one group in a multi-group program
//! (`?group=`).

use quorate_api::{ClusterResponse, endpoints::WatchCluster};
use quorate_control::{Attention, ControlError, Operator};
use quorate_model::ClusterView;

use super::call::{RestCall, RestResult, raw};
use crate::http::{
    live::{
        events::PAUSE,
        live_documents::{DocumentSource, Render},
        merge::PatchFormat,
        stream::{self, CheckAccess, Ids, StreamContent},
    },
    state::Console,
};

pub(super) async fn stream(call: RestCall<WatchCluster>) -> RestResult<WatchCluster> {
    // A client that reconnects gets a full snapshot, with an ID above its last one.
    let last_id = call.last_event_id().unwrap_or(0);
    let RestCall {
        console,
        operator,
        path: WatchCluster { name },
        query,
        ..
    } = call;
    let group = query.group;
    // All users who may see the cluster share the document, so this checks that `operator` may.
    show(&console, &operator, &name, group.as_deref()).await?;
    let slot = stream::take_slot(&console, &operator)?;
    let target = match &group {
        None => name.clone(),
        Some(group) => format!("{name}/{group}"),
    };
    let (shared, reader, followed) = (console.clone(), operator.clone(), target.clone());
    let subscribe = move || shared.control.monitor.ticks(&reader, Some(&followed));
    let source = DocumentSource {
        key: format!("rest {target}"),
        format: PatchFormat::Rest,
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
    let content = StreamContent {
        documents: vec![(0, document)],
        ids: Ids::Counted(last_id),
        check_access,
        viewers: vec![viewer],
        slots: vec![slot],
    };
    Ok(raw(stream::open(&console, content, String::new())))
}

fn render(console: &Console, operator: &Operator, name: String, group: Option<String>) -> Render {
    let (shared, operator) = (console.clone(), operator.clone());
    Box::new(move || {
        let (console, operator) = (shared.clone(), operator.clone());
        let (name, group) = (name.clone(), group.clone());
        Box::pin(async move {
            let view = show(&console, &operator, &name, group.as_deref()).await?;
            serde_json::to_value(ClusterResponse::from(view)).map_err(|_| ControlError::Internal {
                doing: "writing a cluster as JSON",
            })
        })
    })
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
