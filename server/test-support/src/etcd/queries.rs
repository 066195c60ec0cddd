//! Reads and writes on the cluster without the driver.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use quorate_test_base::{ports, wait};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::Cluster;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListedEtcdMember {
    pub id: String,
    /// Empty until the member has started.
    pub name: String,
    pub is_learner: bool,
}

impl Cluster {
    /// The leader, if all responding voters name it.
    pub async fn leader(&self) -> Option<String> {
        let mut named = Vec::new();
        for node in &self.nodes {
            if let Some(response) = self.status(&node.name).await {
                named.push(response["leader"].as_str().map(str::to_owned)?);
            }
        }
        let first = named.first()?;
        if named.iter().any(|other| other != first) {
            return None;
        }
        for node in &self.nodes {
            let response = self.status(&node.name).await;
            if response.is_some_and(|response| response["header"]["member_id"] == first.as_str()) {
                return Some(node.name.clone());
            }
        }
        None
    }

    /// Waits until all responding members name the same leader. On a busy machine elections happen
    /// at any time.
    pub async fn settled_leader(&self) -> String {
        self.until("all name one leader", 60, async |cluster| {
            cluster.leader().await.is_some()
        })
        .await;
        self.leader_of_responding_members().await
    }

    /// The member that claims leadership, independent of the others.
    pub async fn leader_of_responding_members(&self) -> String {
        for node in &self.nodes {
            let response = self.status(&node.name).await;
            if response
                .is_some_and(|response| response["header"]["member_id"] == response["leader"])
            {
                return node.name.clone();
            }
        }
        panic!("there is no leader");
    }

    /// The variables of a member, with its Raft status.
    pub async fn variables(&self, name: &str) -> Value {
        let request = self
            .http
            .get(format!("{}/debug/vars", self.node(name).client));
        read(request).await.unwrap().1
    }

    /// Changes the client address of a member from its next start on.
    pub fn move_client(&mut self, name: &str) -> String {
        let client = format!("{}://127.0.0.1:{}", self.shape.scheme, ports::reserve());
        self.node_mut(name).client.clone_from(&client);
        client
    }

    pub async fn follower(&self) -> String {
        let leader = self.settled_leader().await;
        let mut others = self.nodes[..self.shape.voters].iter().rev();
        others
            .find(|node| node.name != leader)
            .unwrap()
            .name
            .clone()
    }

    /// The status of a member; `None` if it does not respond.
    pub async fn status(&self, name: &str) -> Option<Value> {
        let call = self.call(name, "maintenance/status", json!({}));
        let (status, response) = timeout(Duration::from_secs(1), call).await.ok()?;
        (status == 200).then_some(response)
    }

    /// Calls one member. Returns status 0 without a response.
    pub async fn call(&self, name: &str, path: &str, body: Value) -> (u16, Value) {
        let send = || read(self.request(&self.node(name).client, path, &body));
        let mut response = send().await;
        // A member forgets all tokens when it restarts.
        if matches!(response, Some((401, _))) && self.sign_in(name).await {
            response = send().await;
        }
        response.unwrap_or((0, Value::Null))
    }

    fn request(&self, client: &str, path: &str, body: &Value) -> reqwest::RequestBuilder {
        let request = self.http.post(format!("{client}/v3/{path}")).json(body);
        match &self.root {
            Some(root) => request.header("Authorization", root.token()),
            None => request,
        }
    }

    /// The members that `name` lists.
    pub async fn members(&self, name: &str) -> Vec<ListedEtcdMember> {
        let (_, response) = self.call(name, "cluster/member/list", json!({})).await;
        let rows = response["members"].as_array().cloned().unwrap_or_default();
        let row = |row: &Value| ListedEtcdMember {
            id: hex(&row["ID"]),
            name: row["name"].as_str().unwrap_or_default().to_owned(),
            is_learner: row["isLearner"] == true,
        };
        rows.iter().map(row).collect()
    }

    /// Waits until every member has applied what `source` has committed. Skips dead and frozen members.
    /// All others must reach the leader.
    pub async fn wait_until_applied(&self, source: &str) {
        let read = async || self.index(source, "raftIndex").await;
        let committed = wait::for_some("the commit index", 60, read).await;
        for node in &self.nodes {
            let what = format!("{} applies entry {committed}", node.name);
            let has_applied = async |cluster: &Self| {
                !node.process.can_respond()
                    || cluster.index(&node.name, "raftAppliedIndex").await >= Some(committed)
            };
            self.until(&what, 60, has_applied).await;
        }
    }

    async fn index(&self, name: &str, field: &str) -> Option<u64> {
        let status = self.status(name).await?;
        status[field].as_str()?.parse().ok()
    }

    /// Writes `count` values of `size` bytes, and waits until the members have applied them.
    pub async fn fill(&self, count: usize, size: usize) {
        for number in 0..count {
            self.until("a value is stored", 60, async |cluster| {
                let Some(leader) = cluster.leader().await else {
                    return false;
                };
                cluster
                    .put(&leader, &format!("filled-{number}"), size)
                    .await
                    .0
                    == 200
            })
            .await;
        }
        let leader = wait::for_some("a leader", 60, async || self.leader().await).await;
        self.wait_until_applied(&leader).await;
    }

    pub async fn put(&self, name: &str, key: &str, size: usize) -> (u16, Value) {
        let body =
            json!({ "key": STANDARD.encode(key), "value": STANDARD.encode(vec![120; size]) });
        self.call(name, "kv/put", body).await
    }

    /// Writes continuously to the member until the handle is dropped.
    pub fn load(&self, name: &str, writers: usize) -> Load {
        let tasks = (0..writers).map(|writer| {
            let body = json!({ "key": STANDARD.encode(format!("load-{writer}")), "value": "eA==" });
            let request = self.request(&self.node(name).client, "kv/put", &body);
            tokio::spawn(async move {
                loop {
                    let again = request.try_clone().unwrap();
                    if again.send().await.is_err() {
                        tokio::task::yield_now().await;
                    }
                }
            })
        });
        Load {
            tasks: tasks.collect(),
        }
    }

    /// Creates the users `root` and `op` (without a role) and enables authentication.
    pub async fn enable_authentication(&mut self, root: &str, op: &str) {
        let steps = [
            ("auth/user/add", json!({ "name": "root", "password": root })),
            ("auth/user/add", json!({ "name": "op", "password": op })),
            ("auth/role/add", json!({ "name": "root" })),
            ("auth/user/grant", json!({ "user": "root", "role": "root" })),
            ("auth/enable", json!({})),
        ];
        for (path, body) in steps {
            let (status, response) = self.call("n1", path, body).await;
            assert_eq!(status, 200, "{path}: {response}");
        }
        self.root = Some(Root {
            password: root.to_owned(),
            token: Arc::default(),
        });
        assert!(self.sign_in("n1").await);
        // Until a member has applied these steps, it reports that authentication is off.
        self.wait_until_applied("n1").await;
    }

    /// Gets a new token of `root` from a member. Returns whether there is one.
    async fn sign_in(&self, name: &str) -> bool {
        let Some(root) = &self.root else {
            return false;
        };
        let url = format!("{}/v3/auth/authenticate", self.node(name).client);
        let body = json!({ "name": "root", "password": root.password });
        let Some((200, response)) = read(self.http.post(url).json(&body)).await else {
            return false;
        };
        let token = response["token"].as_str().unwrap();
        token.clone_into(&mut root.token.lock().unwrap());
        true
    }

    /// Writes a key through the v2 API, and waits until all members have it.
    pub async fn put_v2(&self, name: &str, key: &str) {
        let url = format!("{}/v2/keys/{key}?value=1", self.node(name).client);
        let response = self.http.put(url).send().await.unwrap();
        assert!(response.status().is_success(), "{response:?}");
        self.wait_until_applied(name).await;
    }

    /// Whether a member serves this key through the v2 API.
    pub async fn has_v2_key(&self, name: &str, key: &str) -> bool {
        let url = format!("{}/v2/keys/{key}", self.node(name).client);
        let response = self.http.get(url).send().await;
        response.is_ok_and(|response| response.status().is_success())
    }

    /// Runs `etcdctl` and returns its JSON output.
    pub async fn etcdctl(&self, arguments: &[&str]) -> Value {
        let program = self.shape.version.etcdctl();
        let all: Vec<&str> = self.nodes.iter().map(|node| node.client.as_str()).collect();
        let output = tokio::process::Command::new(program)
            .arg(format!("--endpoints={}", all.join(",")))
            .args(["--write-out=json", "--command-timeout=2s"])
            .args(arguments)
            .output()
            .await
            .unwrap();
        serde_json::from_slice(&output.stdout).unwrap_or(Value::Null)
    }
}

/// The credentials of the user `root`. Clones share the token.
#[derive(Clone)]
pub struct Root {
    password: String,
    token: Arc<Mutex<String>>,
}

impl Root {
    /// The newest token.
    pub fn token(&self) -> String {
        self.token.lock().unwrap().clone()
    }

    /// Makes the next call sign in again. After a restore, calls with the old token would hang.
    pub fn sign_out(&self) {
        "signed-out".clone_into(&mut self.token.lock().unwrap());
    }
}

/// Stops its writers when dropped.
pub struct Load {
    tasks: Vec<tokio::task::JoinHandle<()>>,
}

impl Drop for Load {
    fn drop(&mut self) {
        self.tasks.iter().for_each(tokio::task::JoinHandle::abort);
    }
}

/// Converts a decimal id of the gateway to the usual hexadecimal form.
pub fn hex(decimal: &Value) -> String {
    let number: u64 = decimal
        .as_str()
        .and_then(|text| text.parse().ok())
        .unwrap_or(0);
    format!("{number:x}")
}

async fn read(request: reqwest::RequestBuilder) -> Option<(u16, Value)> {
    let answer = request.send().await.ok()?;
    let status = answer.status().as_u16();
    let body = answer.bytes().await.ok()?;
    Some((status, serde_json::from_slice(&body).unwrap_or(Value::Null)))
}
