//! Expected access for every route, page and server function, and every role.

use quorate_model::{AccessRole, PolicyMode};
use quorate_test_console::console::Running;
use reqwest::RequestBuilder;

use crate::{
    examples::{self, Example, ExistingIds},
    policies::with_policy,
};

const TABLE: &str = include_str!("access.txt");
const ROLES: [Option<AccessRole>; 7] = [
    None,
    Some(AccessRole::Viewer),
    Some(AccessRole::Operator),
    Some(AccessRole::Admin),
    Some(AccessRole::Approver),
    Some(AccessRole::Auditor),
    Some(AccessRole::Maintainer),
];
/// The column for a maintainer in lines that have none.
const VIEWER: usize = 1;

/// How a user authenticates.
struct Credentials {
    token: String,
    cookie: String,
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_matches_access_table_for_every_role() {
    let table = examples::table(TABLE);
    examples::must_cover_every_route(&table);
    let console = Running::with(with_policy(PolicyMode::Propose)).await;
    let existing = ExistingIds::make(&console).await;
    let mut wrong = Vec::new();
    for (column, role) in ROLES.into_iter().enumerate() {
        let name = role.map_or("anonymous", AccessRole::as_str);
        let credentials = match role {
            Some(role) => Some(credentials(&console, role).await),
            None => None,
        };
        // Routes that end the session or change the password go last.
        let mut routes: Vec<_> = table.iter().collect();
        routes.sort_by_key(|((_, path), _)| (path == "/password", path == "/sign-out"));
        for ((method, path), expected) in routes {
            let example = examples::of(&console, &existing, method, path, name).await;
            let example = example.unwrap_or_else(|| panic!("no example for {method} {path}"));
            let request = request(&console, method, &example, credentials.as_ref());
            let status = request.send().await.unwrap().status().as_u16().to_string();
            if Some(&status) != expected.get(column).or(expected.get(VIEWER)) {
                wrong.push(format!(
                    "{method} {path} as {name}: {status}, not {expected:?}"
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

async fn credentials(console: &Running, role: AccessRole) -> Credentials {
    Credentials {
        token: console.token(role).await,
        cookie: console.session(role).await,
    }
}

fn request(
    console: &Running,
    method: &str,
    example: &Example,
    credentials: Option<&Credentials>,
) -> RequestBuilder {
    let mut request = console
        .call(method, &example.path)
        .header("sec-fetch-site", "same-origin");
    if let Some(body) = &example.json {
        request = request.json(body);
    }
    if let Some(form) = &example.form {
        request = request
            .header("content-type", example.form_type())
            .body(form.clone());
    }
    match credentials {
        Some(own) if example.path.starts_with("/api/v1/") => request.bearer_auth(&own.token),
        Some(own) => request.header("cookie", &own.cookie),
        None => request,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_role_can_request_only_its_actions() {
    let console = Running::start().await;
    for (role, cases) in [
        (
            AccessRole::Viewer,
            [
                ("promote", 403),
                ("transfer", 403),
                ("demote", 403),
                ("remove", 403),
            ],
        ),
        (
            AccessRole::Approver,
            [
                ("promote", 403),
                ("transfer", 403),
                ("demote", 403),
                ("remove", 403),
            ],
        ),
        (
            AccessRole::Auditor,
            [
                ("promote", 403),
                ("transfer", 403),
                ("demote", 403),
                ("remove", 403),
            ],
        ),
        (
            AccessRole::Operator,
            [
                ("promote", 409),
                ("transfer", 409),
                ("demote", 403),
                ("remove", 403),
            ],
        ),
        (
            AccessRole::Admin,
            [
                ("promote", 409),
                ("transfer", 409),
                ("demote", 409),
                ("remove", 409),
            ],
        ),
    ] {
        let token = console.token(role).await;
        for (action, expected) in cases {
            let body = serde_json::json!({
                "action": action, "member": "n2", "revision": "stale", "reason": "test"
            });
            let response = console
                .call("POST", "/api/v1/clusters/sim/changes")
                .json(&body);
            let status = response.bearer_auth(&token).send().await.unwrap().status();
            assert_eq!(status, expected, "{role:?} {action}");
        }
    }
    assert!(console.cluster.sent().is_empty());
}

/// Every place where routes are registered. `router::listed` reads each of them, and the table is compared
/// with it. A route registered anywhere else would be in no table.
const ADDED: [(&str, usize); 4] = [
    // A standby has only `/healthz` and `/metrics`, and no data.
    ("console/standby.rs", 2),
    // The route tables.
    ("http/route.rs", 1),
    // The server functions, the pages.
    ("http/router.rs", 2),
    // The OpenAPI description, which is listed by name.
    ("http/rest.rs", 1),
];
/// Where routers are combined, and from which parts.
const PUT_TOGETHER: [(&str, &[&str]); 2] = [
    (
        "http/router.rs",
        &[
            ".merge(functions)",
            ".merge(with_database)",
            ".merge(with_session(console, life))",
            ".nest(\"/api/v1\", rest::routes(console))",
        ],
    ),
    ("http/rest.rs", &[".merge(guarded)"]),
];

/// Source text of the program, by path.
fn sources(folder: &std::path::Path, found: &mut Vec<(String, String)>) {
    for file in std::fs::read_dir(folder).unwrap() {
        let path = file.unwrap().path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            // Tests have their own routers.
            let text = text.split("#[cfg(test)]").next().unwrap_or_default();
            found.push((path.display().to_string(), text.to_owned()));
        }
    }
}

#[test]
fn every_route_is_covered_by_access_table() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut all = Vec::new();
    sources(&root, &mut all);
    assert!(all.len() > 50, "{} sources", all.len());
    let mut wrong = Vec::new();
    for (path, text) in &all {
        let relative = path.strip_prefix(&format!("{}/", root.display()));
        let relative = relative.unwrap_or(path);
        let may = ADDED.iter().find(|(file, _)| *file == relative);
        let count = text.matches(".route(").count();
        if count != may.map_or(0, |(_, count)| *count) {
            wrong.push(format!("{relative}: {count} routes"));
        }
        let may = PUT_TOGETHER.iter().find(|(file, _)| *file == relative);
        let mut rest = text.clone();
        for part in may.map_or(&[][..], |(_, parts)| *parts) {
            assert!(rest.contains(part), "{relative}: {part} is gone");
            rest = rest.replacen(part, "", 1);
        }
        for other in [
            ".merge(",
            ".nest(",
            "route_service(",
            "nest_service(",
            "fallback_service(",
        ] {
            if rest.contains(other) && rest.contains("Router") {
                wrong.push(format!("{relative}: {other}…)"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
