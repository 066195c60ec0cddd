//! A member that sends an endless snapshot.

use std::{convert::Infallible, path::Path, time::Duration};

use axum::{
    Json, Router,
    body::Body,
    routing::{get, post},
};
use bytes::Bytes;
use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{client, json as body_of};
use quorate_test_support::etcd::with_grpc;
use serde_json::{Value, json};

use crate::program::{ADMIN, Program, Site};

const MEMBER: u64 = 0xb40f_fd8e_87cf_a25a;

/// An etcd member that responds like etcd 3.5, except for its snapshots.
async fn endless_member() -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let header = json!({ "cluster_id": "18", "member_id": MEMBER.to_string(), "raft_term": "3" });
    let list = json!({ "header": header, "members": [{
        "ID": MEMBER.to_string(), "name": "n1", "clientURLs": [address],
        "peerURLs": ["http://127.0.0.1:2380"],
    }] });
    let status = json!({
        "header": header, "version": "3.5.21", "leader": MEMBER.to_string(), "dbSize": "20480",
        "raftIndex": "25", "raftAppliedIndex": "25", "raftTerm": "3",
    });
    let id = format!("{MEMBER:x}");
    let variables = json!({ "raft.status": {
        "applied": 25, "commit": 25, "id": id, "lead": id, "leadtransferee": "0", "term": 3,
        "vote": id, "raftState": "StateLeader",
        "progress": { &id: { "match": 25, "next": 26, "state": "StateReplicate" } },
    } });
    let range = json!({ "header": header });
    let always = |answer: Value| move || std::future::ready(Json(answer));
    let router = Router::new()
        .route("/v3/cluster/member/list", post(always(list)))
        .route("/v3/maintenance/status", post(always(status)))
        .route("/v3/kv/range", post(always(range)))
        .route("/debug/vars", get(always(variables)))
        .route("/v3/maintenance/snapshot", post(endless));
    tokio::spawn(async move { axum::serve(listener, with_grpc(router)).await });
    address
}

/// 24 KiB per chunk, about 5 MB/s.
async fn endless() -> Body {
    let line = format!(
        "{{\"result\":{{\"blob\":\"{}\"}}}}\n",
        "QUJD".repeat(8 * 1024)
    );
    let line = Bytes::from(line);
    Body::from_stream(futures::stream::unfold((), move |()| {
        let line = line.clone();
        async move {
            tokio::time::sleep(Duration::from_millis(5)).await;
            Some((Ok::<_, Infallible>(line), ()))
        }
    }))
}

async fn take_snapshot(program: &Program, token: &str) -> String {
    let http = client();
    let url = format!("{}/api/v1/clusters/endless", program.address);
    let mut fingerprint = Value::Null;
    wait::until("the cluster has a leader", wait::DEFAULT, async || {
        let preview = http.post(format!("{url}/preview")).bearer_auth(token);
        let preview = preview
            .json(&json!({ "action": "snapshot" }))
            .send()
            .await
            .unwrap();
        let preview = body_of(preview).await;
        fingerprint = preview["fingerprint"].clone();
        preview["allowed"] == true || preview["before"]["leader"].is_string()
    })
    .await;
    let body = json!({ "action": "snapshot", "fingerprint": fingerprint, "reason": "backup" });
    let change = http.post(format!("{url}/changes")).bearer_auth(token);
    let answer = change.json(&body).send().await.unwrap();
    assert_eq!(answer.status(), 202, "{}", answer.text().await.unwrap());
    body_of(answer).await["id"].as_str().unwrap().to_owned()
}

/// The size of each file.
fn files(folder: &Path) -> Vec<u64> {
    let files = std::fs::read_dir(folder).unwrap();
    files
        .map(|file| file.unwrap().metadata().map_or(0, |file| file.len()))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_snapshot_leaves_no_file() {
    let member = endless_member().await;
    let site = Site::new(&format!(
        "[[clusters]]\nname = \"endless\"\nkind = \"etcd\"\nseeds = [{member:?}]\n\
         [snapshots]\nmax_mb = 8\n"
    ));
    let token = site.account(ADMIN, AccessRole::Admin).await;
    let snapshots = site.data().join("snapshots");

    let killed = site.start("true").await;
    take_snapshot(&killed, &token).await;
    wait::until("a part of it is here", wait::DEFAULT, async || {
        files(&snapshots).iter().any(|bytes| *bytes > 0)
    })
    .await;
    drop(killed);
    assert_eq!(files(&snapshots).len(), 1, "killed in the middle");

    let program = site.start("true").await;
    assert_eq!(files(&snapshots), [0_u64; 0], "removed at start");
    let id = take_snapshot(&program, &token).await;
    let http = client();
    let mut change = Value::Null;
    let mut most = 0;
    wait::until("the end of the change", wait::DEFAULT, async || {
        most = most.max(files(&snapshots).iter().sum());
        let answer = http.get(format!("{}/api/v1/changes/{id}", program.address));
        change = body_of(answer.bearer_auth(&token).send().await.unwrap()).await;
        change["state"] == "failed"
    })
    .await;
    assert!(change.to_string().contains("larger than 8 MB"), "{change}");
    assert!(most <= 8 * 1024 * 1024, "{most}");
    assert_eq!(files(&snapshots), [0_u64; 0]);
}
