//! A multi-group program through REST: summary, list and single groups.

mod changes;
mod timeline;

use std::{collections::BTreeMap, time::Duration};

use quorate_control::{ClusterSetup, PollIntervals};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{
    AccessRole, ClusterHosts, ClusterName, Kind, Registration, Secret, Thresholds,
};
use quorate_test_base::wait;
use quorate_test_console::console::{Events, Running};
use quorate_test_support::dragonboat::fake_hosts::FakeHosts;
use reqwest::Method;
use serde_json::{Value, json};

fn setup(seed: String) -> ClusterSetup {
    let connection = ConnectionSettings {
        token: Some(Secret::new("a-token-for-tests")),
        change_timeout: Duration::from_secs(10),
        ..ConnectionSettings::new("many", Kind::Agent, vec![seed])
    };
    ClusterSetup {
        registration: Registration {
            name: ClusterName::from("many"),
            kind: Kind::Agent,
            tags: Vec::new(),
            zones: BTreeMap::new(),
            thresholds: Thresholds::default(),
            read_only: false,
            ca_file: None,
            tls_server_name: None,
            config_file: None,
            cluster_file: None,
            policy: None,
            hosts: ClusterHosts::default(),
        },
        driver: connect(connection).unwrap(),
        seeds: Vec::new(),
        join_allowed: Vec::new(),
        polling: PollIntervals::default(),
    }
}

struct GroupsSetup {
    console: Running,
    token: String,
}

impl GroupsSetup {
    async fn with(hosts: &FakeHosts) -> Self {
        let seed = hosts.origin(0);
        let console = Running::with(|settings| settings.clusters.push(setup(seed))).await;
        let token = console.token(AccessRole::Viewer).await;
        Self { console, token }
    }

    async fn ask(&self, path: &str) -> (u16, Value) {
        let path = format!("/api/v1/clusters/{path}");
        let call = self.console.get(&path).bearer_auth(&self.token);
        let response = call.send().await.unwrap();
        (response.status().as_u16(), response.json().await.unwrap())
    }

    async fn get(&self, path: &str) -> Value {
        let (status, body) = self.ask(path).await;
        assert_eq!(status, 200, "{path}: {body}");
        body
    }

    async fn counts(&self, class: &str, number: u32) {
        wait::until(
            &format!("{number} are {class}"),
            wait::DEFAULT,
            async || self.get("many").await["classes"][class] == number,
        )
        .await;
    }
}

fn names(page: &Value) -> Vec<&str> {
    let items = page["items"].as_array().unwrap();
    items
        .iter()
        .map(|row| row["group"].as_str().unwrap())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn multi_group_program_has_summary_and_group_views() {
    let hosts = FakeHosts::start(40).await;
    let groups_setup = GroupsSetup::with(&hosts).await;
    groups_setup.counts("ok", 40).await;
    let view = groups_setup.get("many").await;
    for unknown in ["leader", "quorum", "members"] {
        assert_eq!(view[unknown], Value::Null, "{unknown}");
    }
    assert_eq!(view["groups"], 40);
    assert_eq!(view["verdict"], "ok");
    assert_eq!(
        view["sentence"],
        "40 groups on 3 hosts. All groups have a leader and all their voters."
    );
    let rows: Vec<&Value> = view["hosts"].as_array().unwrap().iter().collect();
    assert_eq!(rows.len(), 3, "{rows:?}");
    assert_eq!(rows[0]["id"], "host-1");
    assert_eq!(rows[0]["leads"], 14);
    assert_eq!(
        (&rows[0]["votes"], &rows[0]["learns"]),
        (&json!(40), &json!(0))
    );

    let page = groups_setup.get("many/groups?limit=30").await;
    assert_eq!(names(&page).len(), 30);
    let rest = format!("many/groups?after={}", page["next"].as_str().unwrap());
    let rest = groups_setup.get(&rest).await;
    assert_eq!((names(&rest).len(), &rest["next"]), (10, &Value::Null));
    assert_eq!(
        names(&groups_setup.get("many/groups?q=-0003").await).len(),
        10
    );

    for group in [4, 9] {
        hosts.set_leader(group, None);
    }
    groups_setup.counts("no_leader", 2).await;
    let leaderless = groups_setup.get("many/groups?class=no_leader").await;
    assert_eq!(names(&leaderless), ["group-00004", "group-00009"]);
    let fleet = groups_setup
        .console
        .get("/api/v1/clusters")
        .bearer_auth(&groups_setup.token);
    let fleet: Value = fleet.send().await.unwrap().json().await.unwrap();
    let lines = fleet["items"].as_array().unwrap();
    let many = lines.iter().find(|line| line["name"] == "many").unwrap();
    assert_eq!(
        many["sentence"],
        "40 groups on 3 hosts: 2 without a leader."
    );
    assert_eq!(
        (&many["leader"], &many["quorum"]),
        (&Value::Null, &Value::Null)
    );
    let sim = lines.iter().find(|line| line["name"] == "sim").unwrap();
    assert!(sim["leader"].is_object() && sim["quorum"].is_object());

    wait::until("the group's own view is led", wait::DEFAULT, async || {
        let view = groups_setup.get("many/groups/group-00007").await;
        view["leader"]["member"] == "host-2"
    })
    .await;
    let group = groups_setup.get("many/groups/group-00007").await;
    assert_eq!(
        (&group["name"], &group["group"]),
        (&json!("many"), &json!("group-00007"))
    );
    assert_eq!(group["members"].as_array().unwrap().len(), 3);
    assert_eq!(group["quorum"]["voters"], 3);
    groups_setup.console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_group_is_404_and_unknown_class_400() {
    let hosts = FakeHosts::start(3).await;
    let groups_setup = GroupsSetup::with(&hosts).await;
    groups_setup.counts("ok", 3).await;
    for (path, status, code) in [
        ("many/groups/group-00099", 404, "not-found"),
        ("sim/groups", 404, "not-found"),
        ("sim/groups/default", 404, "not-found"),
        ("nowhere/groups", 404, "not-found"),
        ("many/groups?class=lost", 400, "malformed"),
        ("many/groups?limit=0", 400, "malformed"),
    ] {
        let (found, problem) = groups_setup.ask(path).await;
        assert_eq!(
            (found, &problem["code"]),
            (status, &json!(code)),
            "{path}: {problem}"
        );
    }
    groups_setup.console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn multi_group_pages_are_complete_without_scripts() {
    let hosts = FakeHosts::start(130).await;
    let groups_setup = GroupsSetup::with(&hosts).await;
    groups_setup.counts("ok", 130).await;
    hosts.set_leader(5, None);
    groups_setup.counts("no_leader", 1).await;
    let session = groups_setup.console.session(AccessRole::Viewer).await;
    let page = async |path: &str| {
        let call = groups_setup.console.get(path).header("cookie", &session);
        let response = call.send().await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
        response.text().await.unwrap()
    };
    let cluster = page("/clusters/many").await;
    assert!(cluster.contains("130 groups on 3 hosts: 1 without a leader."));
    assert!(
        cluster.contains("href=\"/clusters/many/groups\""),
        "{cluster}"
    );

    let list = page("/clusters/many/groups").await;
    for part in [
        "host-1",
        "host-3",
        "href=\"/clusters/many/groups?class=no_leader\"",
        "href=\"/clusters/many/groups/group-00000\"",
        "href=\"/clusters/many/groups?after=group-00099\"",
    ] {
        assert!(list.contains(part), "{part}: {list}");
    }
    assert!(!list.contains("group-00100<"), "a page has 100 rows");
    let narrowed = page("/clusters/many/groups?class=no_leader&q=Group").await;
    assert!(narrowed.contains("group-00005<") && !narrowed.contains("group-00004<"));

    wait::until(
        "the group's page shows its members",
        wait::DEFAULT,
        async || {
            let group = page("/clusters/many/groups/group-00007").await;
            group.contains("many/group-00007") && group.contains("host-3")
        },
    )
    .await;
    let missing = groups_setup
        .console
        .get("/clusters/many/groups/group-99999");
    let missing = missing.header("cookie", &session).send().await.unwrap();
    assert_eq!(missing.status(), 404);
    groups_setup.console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn readiness_counts_the_groups_of_each_host() {
    let hosts = FakeHosts::start(6).await;
    let groups_setup = GroupsSetup::with(&hosts).await;
    groups_setup.counts("ok", 6).await;
    let lines = groups_setup.get("many/readiness").await;
    let [member, zone, restart, replace] = [0, 1, 2, 3].map(|at| lines["items"][at].to_string());
    assert!(member.contains("Every group keeps its quorum"), "{lines:#}");
    assert!(
        zone.contains("host-3") && restart.contains("stop = "),
        "{lines:#}"
    );
    assert!(replace.contains("http://127.0.0.0/24:*"), "{lines:#}");

    hosts.set_leader(4, None);
    groups_setup.counts("no_leader", 1).await;
    let lines = groups_setup.get("many/readiness").await;
    assert_eq!(lines["items"][0]["state"], "missing", "{lines:#}");
    groups_setup.console.stop().await;
}
