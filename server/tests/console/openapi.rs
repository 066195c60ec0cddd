//! The OpenAPI description matches the routes, their parameters and their responses. `full/api_fuzzing` also
//! compares the bodies with their schemas.

use std::{collections::BTreeSet, sync::LazyLock};

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{Running, json};
use reqwest::{RequestBuilder, Response};
use serde_json::Value;

use crate::examples::{self, ExistingIds};

static DOCUMENT: LazyLock<Value> = LazyLock::new(quorate_api::openapi::document);

#[test]
fn openapi_and_routes_match() {
    let document = &*DOCUMENT;
    let described: BTreeSet<(String, String)> = document["paths"]
        .as_object()
        .unwrap()
        .iter()
        .flat_map(|(path, methods)| {
            let methods = methods.as_object().unwrap().keys();
            methods.map(move |method| (method.to_uppercase(), path.clone()))
        })
        .collect();
    let routed: BTreeSet<(String, String)> = quorate::http::rest::listed()
        .into_iter()
        .map(|(method, path)| (method.to_owned(), path.to_owned()))
        .collect();
    assert_eq!(described, routed);
}

#[test]
fn every_openapi_reference_resolves() {
    let document = &*DOCUMENT;
    let text = document.to_string();
    let references = text
        .split("\"$ref\":\"#")
        .skip(1)
        .map(|rest| rest.split('"').next().unwrap());
    let broken: BTreeSet<&str> = references
        .filter(|pointer| document.pointer(pointer).is_none())
        .collect();
    assert!(broken.is_empty(), "{broken:?}");
}

/// The description of a route below `/api/v1`.
fn operation(method: &str, route: &str) -> Value {
    DOCUMENT["paths"][route][method.to_lowercase()].clone()
}

/// The names of an operation's parameters in the path or in the query.
fn parameters(operation: &Value, location: &str) -> BTreeSet<String> {
    let all = operation["parameters"].as_array().into_iter().flatten();
    all.filter(|parameter| parameter["in"] == location)
        .map(|parameter| parameter["name"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn openapi_describes_every_path_parameter() {
    for (method, route) in quorate::http::rest::listed() {
        let routed: BTreeSet<String> = route
            .split('/')
            .filter_map(|segment| Some(segment.strip_prefix('{')?.strip_suffix('}')?.to_owned()))
            .collect();
        let described = parameters(&operation(method, route), "path");
        assert_eq!(described, routed, "{method} {route}");
    }
}

/// The address of a route with this name or ID for each of its parameters.
fn path_with(route: &str, value: &str) -> String {
    let segments = route.split('/');
    let segments = segments.map(|segment| {
        if segment.starts_with('{') {
            value
        } else {
            segment
        }
    });
    format!("/api/v1{}", segments.collect::<Vec<_>>().join("/"))
}

#[tokio::test(flavor = "multi_thread")]
async fn openapi_describes_every_query_parameter() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Admin).await;
    for (method, route) in quorate::http::rest::listed() {
        // Each route refuses an unknown parameter, and lists the known ones.
        let request = console.call(method, &format!("{}?unknown=1", path_with(route, "none")));
        let problem = json(request.bearer_auth(&token).send().await.unwrap()).await;
        assert!(
            problem["status"] == 400 || route == "/openapi.json",
            "{method} {route}"
        );
        let hint = problem["hint"].as_str().unwrap_or_default();
        let known: BTreeSet<String> = hint
            .split('`')
            .skip(1)
            .step_by(2)
            .map(str::to_owned)
            .collect();
        let described = parameters(&operation(method, route), "query");
        assert_eq!(described, known, "{method} {route}");
    }
}

#[test]
fn openapi_describes_every_status_of_access_table() {
    let table = examples::table(include_str!("access.txt"));
    for (method, route) in quorate::http::rest::listed() {
        let responses = &operation(method, route)["responses"];
        for status in &table[&(method.to_owned(), format!("/api/v1{route}"))] {
            assert!(responses[status].is_object(), "{method} {route}: {status}");
        }
        // Every request can time out.
        assert!(responses["5XX"].is_object(), "{method} {route}");
    }
}

/// Fails unless the operation describes the status and the media type of the response.
async fn assert_described(method: &str, route: &str, response: Response) {
    let status = response.status();
    let mut described = operation(method, route)["responses"][status.as_str()].clone();
    assert!(described.is_object(), "{method} {route}: {status}");
    if described["$ref"].is_string() {
        described = DOCUMENT["components"]["responses"]["Problem"].clone();
    }
    let media_type = response.headers().get("content-type");
    let media_type = media_type.and_then(|header| header.to_str().unwrap().split(';').next());
    let is_described = match media_type {
        Some(media_type) => described["content"][media_type].is_object(),
        None => described["content"].is_null(),
    };
    assert!(is_described, "{method} {route}: {status} {media_type:?}");
    // A download keeps its slot until it is read.
    if media_type != Some("text/event-stream") {
        response.bytes().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn openapi_describes_statuses_and_media_types() {
    let console = Running::start().await;
    let existing = ExistingIds::make(&console).await;
    let token = console.token(AccessRole::Admin).await;
    for (method, route) in quorate::http::rest::listed() {
        let full_route = format!("/api/v1{route}");
        let example = examples::of(&console, &existing, method, &full_route, "openapi").await;
        let example = example.unwrap();
        let call = |path: &str| console.call(method, path).bearer_auth(&token);
        let with_body = |request: RequestBuilder| match &example.json {
            Some(body) => request.json(body),
            None => request,
        };
        let path = example.path.as_str();
        let requests = [
            with_body(call(path)),
            with_body(console.call(method, path)),
            with_body(call(&path_with(route, "none"))),
            with_body(call(&format!("{path}?twice=1&twice=2"))),
            with_body(call(&format!("{path}?cluster=none"))),
            call(path).body("no media type"),
            call(path).json("no object"),
            call(path).json(&"too long ".repeat(10_000)),
        ];
        for request in requests {
            assert_described(method, route, request.send().await.unwrap()).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn openapi_describes_every_export_format() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Admin).await;
    let formats = &DOCUMENT["components"]["schemas"]["ExportFormat"]["enum"];
    for format in formats.as_array().unwrap() {
        let request = console.call("POST", "/api/v1/audit/exports");
        let request = request.json(&serde_json::json!({ "format": format }));
        let response = request.bearer_auth(&token).send().await.unwrap();
        assert_eq!(response.status(), 200, "{format}");
        assert_described("POST", "/audit/exports", response).await;
    }
}

/// Collects fields of `value` that the schema with this name lacks.
fn undescribed(name: &str, value: &Value, wrong: &mut Vec<String>) {
    let document = &*DOCUMENT;
    let schema = document["components"]["schemas"][name]["properties"].clone();
    let fields = value
        .as_object()
        .unwrap_or_else(|| panic!("{name}: {value}"));
    let missing = fields
        .keys()
        .filter(|field| schema[field.as_str()].is_null());
    wrong.extend(missing.map(|field| format!("{name}.{field}")));
}

#[tokio::test(flavor = "multi_thread")]
async fn openapi_describes_every_view_field() {
    let console = Running::start().await;
    console.cluster.kill("n3");
    let token = console.token(AccessRole::Viewer).await;
    let mut view = Value::Null;
    wait::until("an issue with a next step", wait::DEFAULT, async || {
        let request = console.get("/api/v1/clusters/sim").bearer_auth(&token);
        view = json(request.send().await.unwrap()).await;
        let mut issues = view["issues"].as_array().unwrap().iter();
        issues.any(|issue| {
            let mut steps = issue["next_steps"].as_array().unwrap().iter();
            steps.any(|step| step["action"].is_object())
        })
    })
    .await;
    let mut wrong = Vec::new();
    undescribed("Quorum", &view["quorum"], &mut wrong);
    for member in view["members"].as_array().unwrap() {
        undescribed("Member", member, &mut wrong);
        undescribed("Participation", &member["participation"], &mut wrong);
    }
    for issue in view["issues"].as_array().unwrap() {
        undescribed("Issue", issue, &mut wrong);
        for step in issue["next_steps"].as_array().unwrap() {
            undescribed("NextStep", step, &mut wrong);
        }
    }
    wrong.dedup();
    assert!(wrong.is_empty(), "{wrong:?}");
}
