//! Recorded responses with one mutation each: the verdict is never `ok` without its evidence.

use std::collections::BTreeSet;

use quorate_model::{Note, Observation};
use quorate_test_support::contract::replay::{Replay, recording};
use serde_json::{Value, json};

use super::{ALL, LIST, STATUS, VARIABLES, at, driver, four_members, id, poll};
use crate::evidence::{is_ok, mutations};

/// The fields of a status without which a member proves nothing.
const STATUS_EVIDENCE: [&str; 7] = [
    "/header",
    "/header/cluster_id",
    "/header/member_id",
    "/version",
    "/leader",
    "/raftIndex",
    "/raftTerm",
];
/// The same for a member list.
const LIST_EVIDENCE: [&str; 3] = ["/members", "/members/0/ID", "/members/0/peerURLs"];

/// One recorded response in a healthy cluster.
struct Subject {
    replay: Replay,
    node: &'static str,
    line: &'static str,
    body: Value,
}

impl Subject {
    async fn new(folder: &str, node: &'static str, line: &'static str, file: &str) -> Self {
        let replay = four_members(folder).await;
        let recorded = recording(at(folder, &format!("{file}-{node}")));
        let mut body = recorded["response"]["body"].to_string();
        let members = recording(at(folder, "members"));
        for (name, address) in &replay.addresses {
            let port = &members[name.as_str()]["port"];
            body = body.replace(
                &format!("http://127.0.0.1:{port}\""),
                &format!("{address}\""),
            );
        }
        let subject = Self {
            replay,
            node,
            line,
            body: serde_json::from_str(&body).unwrap(),
        };
        let unchanged = subject.poll(200, &subject.body).await;
        assert!(is_ok(&unchanged), "{unchanged:#?}");
        subject
    }

    /// A new driver, so that nothing is remembered. Its seed is never the subject.
    async fn poll(&self, status: u16, body: &Value) -> Observation {
        let body = body.to_string();
        self.replay.set_reply(self.node, self.line, status, &body);
        poll(&driver(&self.replay, "n2")).await
    }
}

async fn assert_needs_evidence(
    folders: &[&str],
    line: &'static str,
    file: &str,
    evidence: &[&str],
) {
    for &folder in folders {
        // The leader and a follower.
        for node in ["n1", "n3"] {
            let subject = Subject::new(folder, node, line, file).await;
            let mut checked = BTreeSet::new();
            for (path, body) in mutations(&subject.body) {
                let is_ok = is_ok(&subject.poll(200, &body).await);
                if evidence.contains(&path.as_str()) {
                    assert!(!is_ok, "{folder} {node} {path}: {body}");
                    checked.insert(path);
                }
            }
            assert_eq!(checked.len(), evidence.len());
        }
    }
}

#[tokio::test]
async fn etcd_status_without_evidence_is_never_ok() {
    assert_needs_evidence(&ALL[2..], STATUS, "status", &STATUS_EVIDENCE).await;
}

#[tokio::test]
async fn etcd_member_list_without_evidence_is_never_ok() {
    assert_needs_evidence(&ALL[2..], LIST, "list", &LIST_EVIDENCE).await;
}

mod full {
    use super::*;

    #[tokio::test]
    async fn older_etcd_without_evidence_is_never_ok() {
        assert_needs_evidence(&ALL[..2], STATUS, "status", &STATUS_EVIDENCE).await;
        assert_needs_evidence(&ALL[..2], LIST, "list", &LIST_EVIDENCE).await;
    }
}

#[tokio::test]
async fn etcd_error_of_any_code_is_never_ok() {
    for (line, file) in [(STATUS, "status"), (LIST, "list")] {
        let subject = Subject::new(ALL[2], "n3", line, file).await;
        // 0 is success, here without a message. 17 does not exist.
        for code in 0..=17 {
            let error = json!({ "code": code, "message": "etcdserver: something new" });
            assert!(!is_ok(&subject.poll(500, &error).await), "{line} {code}");
        }
        for status in [302, 403, 404, 429, 503] {
            let observation = subject.poll(status, &subject.body).await;
            assert!(!is_ok(&observation), "{line} {status}");
        }
    }
}

#[tokio::test]
async fn etcd_status_errors_are_never_dropped() {
    for folder in ALL {
        let subject = Subject::new(folder, "n3", STATUS, "status").await;
        let quoted = |text: &str| Note::BackendError {
            member: Some(id(folder, "n3").into()),
            text: text.to_owned(),
        };
        let without_member = Note::Alarm {
            member: None,
            alarm: "CORRUPT".to_owned(),
        };
        for (error, expected) in [
            ("alarm:CORRUPT ", without_member),
            ("memberID:7 alarm:3 ", quoted("memberID:7 alarm:3")),
            (
                "etcdserver: something new",
                quoted("etcdserver: something new"),
            ),
            ("etcdserver: no leader", quoted("etcdserver: no leader")),
            ("", quoted("(no message)")),
        ] {
            let mut body = subject.body.clone();
            body["errors"] = json!([error]);
            let observation = subject.poll(200, &body).await;
            assert_eq!(observation.notes, [expected], "{folder}");
            assert!(!is_ok(&observation), "{folder} {error}");
        }
    }
}

#[tokio::test]
async fn etcd_variables_are_optional_evidence() {
    let subject = Subject::new(ALL[2], "n1", VARIABLES, "variables").await;
    let required = ["/raft.status", "/raft.status/id", "/raft.status/raftState"];
    for (path, body) in mutations(&subject.body) {
        let observation = subject.poll(200, &body).await;
        let is_ok = is_ok(&observation);
        if required.contains(&path.as_str()) {
            assert!(is_ok, "{path}: {observation:#?}");
            assert!(observation.progress.is_empty(), "{path}");
        }
    }
    let observation = subject.poll(404, &Value::Null).await;
    assert!(is_ok(&observation), "{observation:#?}");
    assert!(matches!(
        observation.notes[..],
        [Note::EvidenceMissing { .. }]
    ));
}
