//! The login, with responses that a real cluster gives only on a bad day.

use std::{fs, path::PathBuf, sync::Arc};

use quorate_domain::health::Lineage;
use quorate_driver_api::{Depth, Driver, PollContext};
use quorate_drivers::{
    ConnectionSettings, connect,
    openbao::{TokenLogin, TokenLoginMethod},
};
use quorate_model::{Action, ForcedRecovery, Kind, NodeState, Note, Observation};
use quorate_test_base::wait;
use quorate_test_support::contract::{
    checks::{DEADLINE, assert_refused_with},
    replay::{Replay, connection},
};
use serde_json::json;
use tempfile::TempDir;

use super::four_nodes;

const NODES: [&str; 4] = ["n1", "n2", "n3", "n4"];
const LOGIN: &str = "POST /v1/auth/approle/login";
const LOOKUP: &str = "GET /v1/auth/token/lookup-self";
const CONFIGURATION: &str = "GET /v1/sys/storage/raft/configuration";
const INVALID_TOKEN: &str = r#"{"errors":["permission denied"]}"#;
const NO_PERMISSION: &str = r#"{"errors":["1 error occurred:\n\t* permission denied\n\n"]}"#;

struct Site {
    replay: Replay,
    driver: Arc<dyn Driver>,
    context: PollContext,
    dir: TempDir,
}

impl Site {
    /// `cluster_id`: the one that Quorate knows from before.
    async fn start(cluster_id: Option<&str>) -> Self {
        let replay = four_nodes().await;
        let dir = tempfile::tempdir().unwrap();
        let file = |name: &str| -> PathBuf {
            fs::write(dir.path().join(name), format!("first-{name}\n")).unwrap();
            dir.path().join(name)
        };
        let login = TokenLogin {
            mount: "approle".to_owned(),
            method: TokenLoginMethod::AppRole {
                role_id_file: file("role"),
                secret_id_file: file("secret"),
            },
        };
        let driver = connect(ConnectionSettings {
            token: None,
            token_login: Some(login),
            cluster_id: cluster_id.map(str::to_owned),
            ..connection(Kind::Openbao, vec![replay.address("n1")])
        });
        let site = Self {
            replay,
            driver: driver.unwrap(),
            context: PollContext::default(),
            dir,
        };
        site.issue("first", 3_600);
        site
    }

    async fn logged_in() -> Self {
        let site = Self::start(None).await;
        site.poll_until_it_uses("first").await;
        site
    }

    /// From now on, a login returns this token, which cannot be renewed.
    fn issue(&self, token: &str, seconds: u32) {
        let body = json!({ "auth": { "client_token": token, "lease_duration": seconds } });
        for id in NODES {
            self.replay.set_body(id, LOGIN, &body.to_string());
        }
    }

    fn reply(&self, line: &str, status: u16, body: &str) {
        for id in NODES {
            self.replay.set_reply(id, line, status, body);
        }
    }

    fn count(&self, line: &str) -> usize {
        let requests = self.replay.requests();
        requests
            .iter()
            .filter(|request| request.line == line)
            .count()
    }

    async fn poll_until(&self, what: &str, holds: impl Fn(&Observation) -> bool) -> Observation {
        wait::for_value(
            what,
            30,
            || self.driver.poll(Depth::Complete, &self.context, DEADLINE),
            holds,
        )
        .await
    }

    async fn poll_until_it_uses(&self, token: &str) {
        let is_used = |_: &Observation| {
            let requests = self.replay.requests();
            requests
                .iter()
                .any(|request| request.token.as_deref() == Some(token))
        };
        self.poll_until("it uses the token", is_used).await;
    }

    /// Returns the last poll.
    async fn poll_often(&self) -> Observation {
        for _ in 0..10 {
            self.driver
                .poll(Depth::Complete, &self.context, DEADLINE)
                .await;
        }
        self.driver
            .poll(Depth::Complete, &self.context, DEADLINE)
            .await
    }
}

/// The reason and the next step.
fn failure(observation: &Observation) -> Option<String> {
    observation.notes.iter().find_map(|note| match note {
        Note::LoginFailed { why, hint, .. } => Some(format!("{why}. {hint}")),
        _ => None,
    })
}

#[track_caller]
fn assert_blames_no_credential(observation: &Observation) {
    let blames = |note: &Note| match note {
        Note::LoginFailed { .. }
        | Note::CredentialEnded { .. }
        | Note::CredentialExpires { .. } => true,
        // The recorded list of capabilities does not have this path.
        Note::MissingPermission { what } => !what.ends_with("autopilot/state"),
        _ => false,
    };
    assert!(!observation.notes.iter().any(blames), "{observation:#?}");
    assert!(observation.nodes.iter().all(|node| node.answered()));
}

#[tokio::test]
async fn concurrent_polls_share_one_login() {
    let site = Site::start(None).await;
    tokio::join!(site.poll_often(), site.poll_often(), site.poll_often());
    site.poll_until_it_uses("first").await;
    assert_eq!(site.count(LOGIN), 1);
}

#[tokio::test]
async fn rotated_file_keeps_the_token() {
    let site = Site::logged_in().await;
    fs::write(site.dir.path().join("secret"), "second-secret").unwrap();
    assert_blames_no_credential(&site.poll_often().await);
    assert_eq!(site.count(LOGIN), 1);
}

#[tokio::test]
async fn missing_permission_causes_no_login() {
    let site = Site::logged_in().await;
    site.reply(CONFIGURATION, 403, NO_PERMISSION);
    site.reply(LOOKUP, 403, NO_PERMISSION);
    let notes = site.poll_often().await.notes;
    let is_missing = |note: &Note| matches!(note, Note::MissingPermission { .. });
    assert!(notes.iter().any(is_missing), "{notes:?}");
    assert_eq!(site.count(LOGIN), 1);
}

#[tokio::test]
async fn standby_without_the_token_causes_no_login() {
    let site = Site::logged_in().await;
    site.replay
        .set_reply("n2", CONFIGURATION, 403, INVALID_TOKEN);
    assert_blames_no_credential(&site.poll_often().await);
    assert_eq!(site.count(LOGIN), 1);
}

#[tokio::test]
async fn ended_token_does_not_mask_a_missing_leader() {
    let site = Site::logged_in().await;
    let replay = &site.replay;
    replay.change("n1", "GET /v1/sys/health", "health-standby");
    let former = "no-quorum-sys-leader-former-leader";
    replay.change("n1", "GET /v1/sys/leader", former);
    site.reply(CONFIGURATION, 403, INVALID_TOKEN);
    site.reply(LOOKUP, 403, INVALID_TOKEN);
    let no_leader = r#"{"errors":["local node not active but active cluster node not found"]}"#;
    site.reply(LOGIN, 500, no_leader);
    let has_tried_twice = |_: &Observation| site.count(LOGIN) > 2;
    site.poll_until("two attempts", has_tried_twice).await;
    assert_blames_no_credential(&site.poll_often().await);
    let node = site.driver.probe(&replay.address("n2"), DEADLINE).await;
    assert_eq!(node.state, NodeState::Running);

    site.issue("second", 3_600);
    replay.change("n1", "GET /v1/sys/health", "health-leader");
    replay.change("n1", "GET /v1/sys/leader", "sys-leader-at-leader");
    site.poll_until_it_uses("second").await;
}

#[tokio::test]
async fn only_a_recovery_logs_in_at_a_probed_leader() {
    let site = Site::logged_in().await;
    site.reply(CONFIGURATION, 403, INVALID_TOKEN);
    site.reply(LOOKUP, 403, INVALID_TOKEN);
    let leader = site.replay.address("n1");
    let node = site.driver.probe(&leader, DEADLINE).await;
    assert_eq!(node.state, NodeState::Running);
    assert_eq!(site.count(LOGIN), 1);
    site.driver.log_in_at(&leader, DEADLINE).await;
    let logins = || async { site.count(LOGIN) };
    wait::for_value("a second login", 30, logins, |count| *count == 2).await;
}

#[tokio::test]
async fn retired_leader_gets_no_credentials() {
    let mut site = Site::logged_in().await;
    let mut former_voters = site.poll_often().await.membership.unwrap().members;
    former_voters.truncate(1);
    former_voters[0].api_address = Some(site.replay.address("n1"));
    let lineage = Lineage {
        recovery: Some(ForcedRecovery {
            at: quorate_clock::now(),
            former_voters,
            cluster_id: None,
            is_reversed: false,
            groups: None,
        }),
        ..Lineage::default()
    };
    site.context.lineage = lineage;
    site.reply(CONFIGURATION, 403, INVALID_TOKEN);
    site.reply(LOOKUP, 403, INVALID_TOKEN);
    site.issue("second", 3_600);
    site.poll_until_it_uses("second").await;
    let requests = site.replay.requests();
    let mut later = requests
        .iter()
        .filter(|request| request.line == LOGIN)
        .skip(1);
    assert!(later.all(|request| request.node != "n1"));
}

#[tokio::test]
async fn other_cluster_gets_no_credentials() {
    let site = Site::start(Some("the-known-cluster")).await;
    site.reply(CONFIGURATION, 403, INVALID_TOKEN);
    site.poll_often().await;
    let leader = site.replay.address("n1");
    let node = site.driver.probe(&leader, DEADLINE).await;
    assert_eq!(node.state, NodeState::Denied);
    site.driver.log_in_at(&leader, DEADLINE).await;
    assert_eq!(site.count(LOGIN), 0);
}

#[tokio::test]
async fn rejected_credentials_are_neither_repeated_nor_quoted() {
    let site = Site::start(None).await;
    let quoting = r#"{"errors":["invalid secret_id first-secret"]}"#;
    site.reply(LOGIN, 400, quoting);
    site.poll_until("it fails", |observation| failure(observation).is_some())
        .await;
    let text = failure(&site.poll_often().await).unwrap();
    assert!(text.contains("invalid secret_id ***"), "{text}");
    // Even a slow machine reaches no lockout.
    assert!(site.count(LOGIN) <= 2);
}

#[tokio::test]
async fn missing_file_is_an_issue_until_it_is_written() {
    let site = Site::start(None).await;
    let file = site.dir.path().join("secret");
    fs::remove_file(&file).unwrap();
    let failed = site.poll_until("it fails", |observation| failure(observation).is_some());
    let text = failure(&failed.await).unwrap();
    assert!(text.contains("cannot read secret_id_file"), "{text}");
    assert!(text.contains("Write the credential to this file"), "{text}");
    fs::write(file, "second-secret").unwrap();
    site.poll_until_it_uses("first").await;
    assert_blames_no_credential(&site.poll_often().await);
}

#[tokio::test]
async fn change_with_a_rejected_token_is_sent_once() {
    const PROMOTE: &str = "POST /v1/sys/storage/raft/promote";
    let site = Site::logged_in().await;
    for line in [PROMOTE, CONFIGURATION, LOOKUP] {
        site.reply(line, 403, INVALID_TOKEN);
    }
    site.issue("second", 3_600);
    let member = "n4".into();
    let promote = Action::Promote { member };
    assert_refused_with(&site.driver, promote, site.dir.path(), "denied").await;
    site.poll_until_it_uses("second").await;
    assert_eq!(site.count(PROMOTE), 1);
}
