//! A viewer asks for lists whose rows belong to other clusters, to use up the processor.

use std::time::Duration;

use quorate_model::{AccessRole, Grant};
use quorate_test_console::console::{CLUSTER, Running, json};
use serde_json::{Value, json};
use sqlx::{ConnectOptions as _, Connection as _, sqlite::SqliteConnectOptions};

/// Adds three snapshots of the configured cluster, and 43,200 newer ones of 20 others. Those are
/// invalid, so a request that reads even one of them fails.
async fn fill(console: &Running) {
    let file = console.data.path().join("data/quorate.db");
    let options = SqliteConnectOptions::new().filename(file);
    let mut store = options.connect().await.unwrap();
    let fill = sqlx::query(
        "WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 43203)
         INSERT INTO snapshots (id, cluster, document)
         SELECT printf('%05d', n), iif(n > 3, 'busy-' || (n % 20), ?1), iif(n > 3, '0',
             json_object('version', 1, 'data', json_object(
             'id', printf('%05d', n), 'cluster', ?1, 'change', printf('%05d', n),
             'at', '2026-01-01T00:00:00.000Z', 'here', json('false'), 'copies', json_array())))
         FROM numbers",
    );
    fill.bind(CLUSTER).execute(&mut store).await.unwrap();
    store.close().await.unwrap();
}

async fn viewer_of(console: &Running, cluster: &str) -> String {
    let grant = Grant {
        selector: quorate_model::ClusterSelector::new(&[cluster], &[]),
        ..Grant::everywhere(AccessRole::Viewer)
    };
    let control = &console.control;
    let life = Duration::from_secs(3_600);
    let machine = control.access.command_line_operator();
    let created = control
        .accounts
        .create_token(&machine, cluster, vec![grant], life);
    created.await.unwrap().1.reveal().to_owned()
}

/// The IDs and the cursor of a page, or the status of an error.
async fn listed(console: &Running, token: &str, query: &str) -> Value {
    let request = console.get(&format!("/api/v1/snapshots{query}"));
    let response = request.bearer_auth(token).send().await.unwrap();
    if !response.status().is_success() {
        return json!(response.status().as_u16());
    }
    let page = json(response).await;
    let items = page["items"].as_array().unwrap();
    let ids: Vec<&Value> = items.iter().map(|item| &item["id"]).collect();
    json!([ids, page["next"]])
}

#[tokio::test(flavor = "multi_thread")]
async fn list_reads_only_the_rows_of_its_page() {
    let console = Running::start().await;
    fill(&console).await;
    let nothing = viewer_of(&console, "other").await;
    let quiet = viewer_of(&console, CLUSTER).await;
    let admin = console.token(AccessRole::Admin).await;
    let first = json!([["00003", "00002"], "00002"]);
    for (token, query, expected) in [
        (&nothing, "", json!([[], null])),
        (&nothing, "?after=40000", json!([[], null])),
        (&nothing, "?cluster=sim", json!(404)),
        (&quiet, "?limit=2", first.clone()),
        (&quiet, "?limit=2&after=00002", json!([["00001"], null])),
        (&admin, "?limit=2&cluster=sim", first.clone()),
        (&admin, "?limit=2&after=00004", first),
    ] {
        assert_eq!(listed(&console, token, query).await, expected, "{query}");
    }
    // The invalid rows are noticed when they are read.
    let status = listed(&console, &admin, "").await;
    assert!(
        status.as_u64().is_some_and(|status| status >= 500),
        "{status}"
    );
    console.stop().await;
}
