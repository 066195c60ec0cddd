//! Agents with deliberate defects. The conformance checks must detect each of them.

use axum::{
    Json, Router,
    body::Body,
    extract::{Request, State},
    http::{StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
};
use quorate_test_support::{
    contract::conformance::AgentUnderTest,
    openraft::{Cluster, TOKEN},
};
use serde_json::{Value, json};

#[derive(Clone, Copy)]
enum Defect {
    SkipsAuthentication,
    ReportsTimestamps,
    AcceptsNoOps,
    OmitsFields,
    NeverPushes,
}

#[derive(Clone)]
struct DefectiveProxy {
    origin: String,
    http: reqwest::Client,
    defect: Defect,
}

/// Forwards all requests to a conforming agent and adds one defect.
async fn forward(State(proxy): State<DefectiveProxy>, request: Request, _next: Next) -> Response {
    let (parts, body) = request.into_parts();
    let url = format!("{}{}", proxy.origin, parts.uri);
    let body = axum::body::to_bytes(body, 1 << 20).await.unwrap();
    let changes = parts.uri.path().ends_with("/changes");
    let mut forwarded = proxy.http.request(parts.method, url).body(body);
    for (name, value) in &parts.headers {
        if *name != header::HOST && *name != header::AUTHORIZATION {
            forwarded = forwarded.header(name, value);
        }
    }
    forwarded = match (proxy.defect, parts.headers.get(header::AUTHORIZATION)) {
        (Defect::SkipsAuthentication, _) => forwarded.bearer_auth(TOKEN),
        (_, Some(value)) => forwarded.header(header::AUTHORIZATION, value),
        (_, None) => forwarded,
    };
    if matches!(proxy.defect, Defect::NeverPushes) && parts.uri.path().ends_with("/events") {
        let is_authorized = parts
            .headers
            .get(header::AUTHORIZATION)
            .is_some_and(|v| v.as_bytes().ends_with(TOKEN.as_bytes()));
        if is_authorized {
            let silent =
                Body::from_stream(futures::stream::pending::<Result<String, std::io::Error>>());
            return ([(header::CONTENT_TYPE, "text/event-stream")], silent).into_response();
        }
    }
    let response = forwarded.send().await.unwrap();
    let status = response.status();
    let headers = response.headers().clone();
    if headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind == "text/event-stream")
    {
        return (headers, Body::from_stream(response.bytes_stream())).into_response();
    }
    if matches!(proxy.defect, Defect::AcceptsNoOps) && changes && status == 422 {
        return (StatusCode::OK, Json(json!({ "outcome": "done" }))).into_response();
    }
    let mut body: Value = response.json().await.unwrap_or_default();
    apply_defect(proxy.defect, &mut body);
    let kind = headers.get(header::CONTENT_TYPE).cloned();
    let mut answer = (status, Json(body)).into_response();
    if let Some(kind) = kind {
        answer.headers_mut().insert(header::CONTENT_TYPE, kind);
    }
    answer
}

fn apply_defect(defect: Defect, body: &mut Value) {
    let Some(fields) = body.as_object_mut() else {
        return;
    };
    match defect {
        Defect::ReportsTimestamps if fields.contains_key("quorum_evidence_ms") => {
            fields.insert(
                "quorum_evidence_ms".to_owned(),
                json!(1_795_239_871_138_294_267_u64),
            );
        }
        Defect::OmitsFields => {
            fields.remove("fault");
        }
        _ => {}
    }
}

async fn conformance_error(cluster: &Cluster, defect: Defect) -> String {
    let leader = cluster.leader().await;
    let proxy = DefectiveProxy {
        origin: format!("http://{}", cluster.nodes[&leader].address),
        http: cluster.http.clone(),
        defect,
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let app = Router::new().layer(middleware::from_fn_with_state(proxy, forward));
    let server = tokio::spawn(async move { axum::serve(listener, app).await });
    let outcome = AgentUnderTest::new(&address, TOKEN)
        .with_short_timeout()
        .conforms()
        .await;
    server.abort();
    outcome.unwrap_err()
}

#[tokio::test(flavor = "multi_thread")]
async fn detects_nonconforming_agents() {
    let cluster = Cluster::start(3, 0).await;
    for (defect, issue) in [
        (Defect::SkipsAuthentication, "lets strangers in"),
        (Defect::ReportsTimestamps, "no age"),
        (Defect::AcceptsNoOps, "200 instead of 422"),
        (Defect::OmitsFields, "`fault` is missing"),
        (Defect::NeverPushes, "no event came"),
    ] {
        let conformance_error = conformance_error(&cluster, defect).await;
        assert!(conformance_error.contains(issue), "{conformance_error}");
    }
}
