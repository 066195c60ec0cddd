//! Liveness, readiness and metrics. None of them reveals names from the configuration to
//! anonymous callers.

use std::{collections::HashSet, sync::OnceLock, time::Duration};

use axum::{
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use quorate_model::{ClusterSelector, Source};

use crate::http::{
    guards::{inactive, problems::HttpError},
    rest::bearer,
    state::Console,
};

const SUMMARIZE_EVERY: Duration = Duration::from_secs(30);

/// Labels whose values are fixed in the program. Every other label may contain a name.
const PUBLIC_LABELS: [&str; 7] = [
    "kind", "phase", "quantile", "result", "severity", "state", "status",
];

pub async fn alive() -> &'static str {
    "ok\n"
}

/// Checks that the store and the audit log can be written. This writes to the disk, so anonymous
/// callers can cause it at most once a second.
pub async fn ready(State(console): State<Console>) -> Response {
    let control = console.control.clone();
    if !control.is_active() {
        return inactive::database_down().into_response();
    }
    let probe = async move {
        let ready = control.ready().await;
        if let Err(error) = &ready {
            tracing::error!("not ready: {error}");
        }
        ready.is_ok()
    };
    match console.readiness.get(probe).await {
        Some(true) if !console.closing.is_cancelled() => "ready\n".into_response(),
        Some(true) => not_ready("stopping"),
        _ => not_ready("the store or the audit log cannot be used"),
    }
}

fn not_ready(why: &str) -> Response {
    HttpError::new(
        StatusCode::SERVICE_UNAVAILABLE,
        "not-ready",
        format!("Not ready: {why}."),
        "Quorate's log has the cause.",
    )
    .into_response()
}

/// With an API token: also the metrics of the clusters that it may view. With a role for all
/// clusters: also those of receivers, storages and destinations.
///
/// # Errors
/// `NotSignedIn` for a token that is not valid.
pub async fn metrics(
    State(console): State<Console>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let kind = [(
        header::CONTENT_TYPE,
        "text/plain; version=0.0.4; charset=utf-8",
    )];
    let metrics = console.metrics.clone();
    let is_active = console.control.is_active();
    let instance = InstanceGauges {
        is_active,
        can_be_active: is_active,
    }
    .render();
    // Without the database, no token can be checked.
    if is_active && headers.contains_key(header::AUTHORIZATION) {
        let operator = bearer::operator(&console, &headers, Source::default()).await?;
        let text = render(metrics).await;
        let clusters = console.control.monitor.rows(&operator);
        let visible: HashSet<&str> = clusters
            .iter()
            .map(|cluster| cluster.name.as_str())
            .collect();
        let all = ClusterSelector::all();
        let sees_all = operator
            .grants
            .iter()
            .any(|grant| grant.selector.includes(&all));
        let is_visible = |sample: &str| {
            // The series of a cluster outlast its removal, and would keep its alerts firing.
            match sample.split_once("cluster=\"") {
                Some((_, rest)) => rest
                    .split_once('"')
                    .is_some_and(|(name, _)| visible.contains(name)),
                None => sees_all || is_public(sample),
            }
        };
        let text = filtered(&text, is_visible) + &limits() + &instance;
        return Ok((kind, text).into_response());
    }
    let text = async move { Bytes::from(filtered(&render(metrics).await, is_public) + &limits()) };
    let text = console.figures.get(text).await.unwrap_or_default();
    Ok((kind, [&text, instance.as_bytes()].concat()).into_response())
}

/// Thousands of clusters take long enough to delay polls.
async fn render(metrics: PrometheusHandle) -> String {
    let rendering = tokio::task::spawn_blocking(move || metrics.render());
    rendering.await.unwrap_or_default()
}

#[derive(Clone, Copy)]
pub struct InstanceGauges {
    pub is_active: bool,
    /// A standby needs the database and the signing key.
    pub can_be_active: bool,
}

impl InstanceGauges {
    pub fn render(self) -> String {
        let gauge = |name, value| format!("# TYPE {name} gauge\n{name} {}\n", u8::from(value));
        gauge("quorate_active", self.is_active)
            + &gauge("quorate_can_be_active", self.can_be_active)
    }
}

/// The table of limits as metrics.
fn limits() -> String {
    let mut text = String::from("# TYPE quorate_limit gauge\n");
    for limit in quorate_limits::ALL {
        text += &format!(
            "quorate_limit{{name=\"{}\",unit=\"{}\"}} {}\n",
            limit.name, limit.unit, limit.most
        );
    }
    text += "# TYPE quorate_limit_reached_total counter\n";
    for limit in quorate_limits::ALL {
        let times = limit.times_reached();
        text += &format!(
            "quorate_limit_reached_total{{name=\"{}\"}} {times}\n",
            limit.name
        );
    }
    text
}

/// Whether a sample has only public labels.
fn is_public(sample: &str) -> bool {
    // Each part but the last one ends with the name of a label.
    sample.rsplit("=\"").skip(1).all(|part| {
        let label = part.rsplit(['{', ',']).next().unwrap_or_default();
        PUBLIC_LABELS.contains(&label)
    })
}

/// Removes the samples that are not visible, and the descriptions of metrics that are left without one.
fn filtered(text: &str, is_visible: impl Fn(&str) -> bool) -> String {
    let mut shown = String::new();
    let mut description = String::new();
    for line in text.lines() {
        if line.starts_with('#') {
            if line.starts_with("# HELP") || !description.starts_with("# HELP") {
                description.clear();
            }
            description.extend([line, "\n"]);
        } else if !line.is_empty() && is_visible(line) {
            shown.push_str(&std::mem::take(&mut description));
            shown.extend([line, "\n"]);
        }
    }
    shown
}

/// The process's only metrics recorder.
pub fn recorder() -> PrometheusHandle {
    static HANDLE: OnceLock<PrometheusHandle> = OnceLock::new();
    let start = || {
        let recorder = PrometheusBuilder::new().build_recorder();
        let handle = recorder.handle();
        if metrics::set_global_recorder(recorder).is_err() {
            tracing::warn!("another metrics recorder is installed; /metrics stays empty");
        }
        super::metric_table::describe_all();
        // Until then, or until somebody reads the metrics, the recorder keeps every measured duration.
        let summarizing = handle.clone();
        std::thread::spawn(move || {
            loop {
                std::thread::sleep(SUMMARIZE_EVERY);
                summarizing.run_upkeep();
            }
        });
        handle
    };
    HANDLE.get_or_init(start).clone()
}
