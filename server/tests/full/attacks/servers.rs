//! `quorate serve` on a real etcd or OpenBao, for tests that need several servers or kill one.

use quorate_model::Kind;
use quorate_test_base::wait;
use quorate_test_console::program::Program;
use quorate_test_support::{etcd, openbao};
use serde_json::{Value, json};

pub enum Real {
    Etcd(etcd::Cluster),
    Openbao(openbao::Cluster),
}

impl Real {
    pub async fn start(kind: Kind, voters: usize) -> Self {
        if kind == Kind::Etcd {
            let shape = etcd::Shape {
                voters,
                has_peer_proxies: false,
                ..etcd::Shape::default()
            };
            return Self::Etcd(etcd::start(shape).await);
        }
        Self::Openbao(start_openbao(voters).await)
    }

    /// `more`: further lines of the configuration.
    pub async fn serve(&self, more: &str) -> Program {
        match self {
            Self::Etcd(cluster) => {
                let seeds = cluster.nodes.iter().map(|node| node.client.as_str());
                serve("etcd", seeds.collect(), more, "").await
            }
            Self::Openbao(cluster) => serve_openbao(cluster, &cluster.operator, more).await,
        }
    }

    /// The number of members, if the cluster takes a write.
    pub async fn members_if_writable(&self) -> Option<usize> {
        match self {
            Self::Etcd(cluster) => {
                let leader = cluster.leader_of_responding_members().await;
                let (status, _) = cluster.put(&leader, "probe", 1).await;
                (status == 200).then_some(cluster.members(&leader).await.len())
            }
            Self::Openbao(cluster) => {
                let leader = cluster.leader().await?;
                let (status, _) = cluster
                    .put(&leader, "cubbyhole/probe", json!({ "a": "b" }))
                    .await;
                (status == 204).then_some(cluster.members(&leader).await.len())
            }
        }
    }
}

pub async fn start_openbao(voters: usize) -> openbao::Cluster {
    let shape = openbao::Shape {
        voters,
        learners: 0,
        ..openbao::Shape::default()
    };
    openbao::Cluster::start(shape).await
}

pub async fn serve_openbao(cluster: &openbao::Cluster, token: &str, more: &str) -> Program {
    let seeds = cluster.nodes.iter().map(|node| node.api.as_str());
    let more = format!("token_file = \"DIR/token\"\n{more}");
    serve("openbao", seeds.collect(), &more, token).await
}

async fn serve(kind: &str, seeds: Vec<&str>, more: &str, token: &str) -> Program {
    let seeds = json!(seeds);
    let entry =
        format!("[[clusters]]\nname = \"real\"\nkind = \"{kind}\"\nseeds = {seeds}\n{more}\n");
    let program = Program::start(&entry, &[("token", token)]).await;
    healthy(&program).await;
    program
}

pub async fn healthy(program: &Program) -> Value {
    program
        .wait_for_view("real", "ok", |view| view["verdict"] == "ok")
        .await
}

/// The IDs of the followers that respond.
pub fn followers(view: &Value) -> Vec<String> {
    let members = view["members"].as_array().unwrap().iter();
    members
        .filter(|member| member["id"] != view["leader"]["member"] && member["answering"] == true)
        .map(|member| member["id"].as_str().unwrap().to_owned())
        .collect()
}

pub fn issue<'a>(view: &'a Value, code: &str) -> Option<&'a Value> {
    let mut issues = view["issues"].as_array().unwrap().iter();
    issues.find(|issue| issue["code"] == code)
}

/// The maintenance, or the text of the refusal.
pub async fn request_stop(
    program: &Program,
    member: &str,
    mut body: Value,
) -> Result<Value, String> {
    body["cluster"] = json!("real");
    body["members"] = json!([member]);
    body["reason"] = json!("patches");
    let (status, response) = program.post("/maintenance", &body).await;
    if status < 300 {
        return Ok(response);
    }
    assert_eq!(response["code"], "maintenance-blocked", "{response}");
    Err(response.to_string())
}

pub async fn end_stop(program: &Program, maintenance: &Value) {
    let path = format!("/maintenance/{}/end", maintenance["id"].as_str().unwrap());
    let (status, response) = program.post(&path, &json!({ "force": true })).await;
    assert_eq!(status, 200, "{response}");
}

/// The ID of the change, unless it is refused.
pub async fn submit(program: &Program, mut action: Value, view: &Value) -> Option<String> {
    action["reason"] = json!("a race");
    action["revision"] = view["revision"].clone();
    let (status, response) = program.post("/clusters/real/changes", &action).await;
    assert!(
        [202, 409, 412, 422].contains(&status),
        "{status} {response}"
    );
    (status == 202).then(|| response["id"].as_str().unwrap().to_owned())
}

pub async fn read(program: &Program, path: &str) -> Value {
    serde_json::from_str(&program.get(&format!("/api/v1{path}")).await).unwrap()
}

pub async fn has_succeeded(program: &Program, change: Option<String>) -> bool {
    let Some(id) = change else { return false };
    let has_ended = |change: &Value| !change["ended_at"].is_null();
    let path = format!("/changes/{id}");
    let change = wait::for_value("its end", 90, || read(program, &path), has_ended).await;
    change["state"] == "succeeded"
}
