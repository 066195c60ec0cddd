//! The OpenAPI description matches the routes.

use std::collections::BTreeSet;

use quorate_domain::permission::AccessRole;
use quorate_test_support::console::{Running, json, until};
use serde_json::Value;

#[test]
fn openapi_and_routes_match() {
    let document = quorate::http::rest::document();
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
    let document = quorate::http::rest::document();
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

/// Collects fields of `value` that the schema with this name lacks.
fn undescribed(name: &str, value: &Value, wrong: &mut Vec<String>) {
    let document = quorate::http::rest::document();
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
    until("a finding with a next step", async || {
        let request = console.get("/api/v1/clusters/sim").bearer_auth(&token);
        view = json(request.send().await.unwrap()).await;
        let mut findings = view["findings"].as_array().unwrap().iter();
        findings.any(|finding| {
            let mut steps = finding["next_steps"].as_array().unwrap().iter();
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
    for finding in view["findings"].as_array().unwrap() {
        undescribed("Finding", finding, &mut wrong);
        for step in finding["next_steps"].as_array().unwrap() {
            undescribed("NextStep", step, &mut wrong);
        }
    }
    wrong.dedup();
    assert!(wrong.is_empty(), "{wrong:?}");
}
