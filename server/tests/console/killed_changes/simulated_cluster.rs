//! A cluster of three agents that records each request, and signals when to kill the server.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{SystemTime, UNIX_EPOCH},
};

use axum::{
    Json, Router,
    body::Bytes,
    extract::State,
    routing::{get, post},
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, sync::Notify};

use super::KillPoint;

/// A request that arrived: its time, the transfer's target, and whether it was carried out.
#[derive(Clone, Debug)]
pub(super) struct Call {
    /// In milliseconds since 1970.
    pub(super) at: i64,
    pub(super) to: String,
    pub(super) carried_out: bool,
}

/// State of one simulated cluster.
pub(super) struct StandInCluster {
    pub(super) name: String,
    pub(super) addresses: Vec<String>,
    state: Mutex<Cluster>,
    /// Where to kill the server, and the signal to do it.
    pub(super) kill_point: Mutex<Option<KillPoint>>,
    die: Arc<Notify>,
}

struct Cluster {
    leader: String,
    term: u64,
    calls: Vec<Call>,
}

/// Three voters, each on its own port.
impl StandInCluster {
    pub(super) async fn start(name: String, die: Arc<Notify>) -> Arc<Self> {
        let mut listeners = Vec::new();
        for _ in 0..3 {
            listeners.push(TcpListener::bind("127.0.0.1:0").await.unwrap());
        }
        let address = |listener: &TcpListener| format!("http://{}", listener.local_addr().unwrap());
        let simulated = Arc::new(Self {
            name,
            addresses: listeners.iter().map(address).collect(),
            state: Mutex::new(Cluster {
                leader: "n1".to_owned(),
                term: 3,
                calls: Vec::new(),
            }),
            kill_point: Mutex::default(),
            die,
        });
        for (number, listener) in listeners.into_iter().enumerate() {
            let group = "/quorate/agent/v1/groups/default";
            let router = Router::new()
                .route("/quorate/agent/v1/identity", get(identity))
                .route(group, get(view))
                .route(&format!("{group}/changes"), post(change))
                .with_state((Arc::clone(&simulated), number + 1));
            tokio::spawn(async move { axum::serve(listener, router).await });
        }
        simulated
    }

    pub(super) fn calls(&self) -> Vec<Call> {
        self.state.lock().unwrap().calls.clone()
    }

    fn is_now(&self, matches: impl Fn(KillPoint) -> bool) -> bool {
        self.kill_point.lock().unwrap().is_some_and(matches)
    }
}

type Node = State<(Arc<StandInCluster>, usize)>;

async fn identity(State((simulated, number)): Node) -> Json<Value> {
    let can = |action: &str| json!({ "action": action, "supported": true });
    let capabilities = [can("transfer")];
    Json(json!({
        "protocol": 1,
        "implementation": "stand-in",
        "cluster_id": simulated.name,
        "member": format!("n{number}"),
        "rights": ["read", "change"],
        "capabilities": capabilities,
    }))
}

async fn view(State((simulated, number)): Node) -> Json<Value> {
    let cluster = simulated.state.lock().unwrap();
    let name = format!("n{number}");
    let leads = name == cluster.leader;
    let names: Vec<String> = (1..=3).map(|id| format!("n{id}")).collect();
    let members: Vec<Value> = names
        .iter()
        .zip(&simulated.addresses)
        .map(|(id, address)| {
            json!({ "id": id, "address": address, "agent_address": address, "role": "voter" })
        })
        .collect();
    let heard = json!({ "matched_index": 9, "last_contact_ms": 5 });
    let others = names.iter().filter(|id| leads && **id != name);
    let progress: BTreeMap<&String, &Value> = others.map(|id| (id, &heard)).collect();
    Json(json!({
        "member": name,
        "state": if leads { "leader" } else { "follower" },
        "term": cluster.term,
        "leader": cluster.leader,
        "claims_leadership": leads,
        "quorum_evidence_ms": leads.then_some(5),
        "election_timeout_ms": 1_000,
        "last_index": 9, "commit_index": 9, "applied_index": 9,
        "voter": true,
        "membership": { "revision": "r1", "members": members, "configs": [names] },
        "progress": progress,
    }))
}

async fn change(State((simulated, _)): Node, body: Bytes) -> Json<Value> {
    let body: Value = serde_json::from_slice(&body).unwrap();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let mut call = Call {
        at: i64::try_from(now.as_millis()).unwrap(),
        to: body["member"].as_str().unwrap().to_owned(),
        carried_out: false,
    };
    let dies_first = simulated.is_now(|kill_point| kill_point == KillPoint::Arrived);
    {
        let mut cluster = simulated.state.lock().unwrap();
        if !dies_first {
            cluster.leader.clone_from(&call.to);
            cluster.term += 1;
            call.carried_out = true;
        }
        cluster.calls.push(call);
    }
    if dies_first || simulated.is_now(|kill_point| kill_point == KillPoint::CarriedOut) {
        simulated.die.notify_one();
        // The client is dead, so never answer.
        std::future::pending::<()>().await;
    }
    if simulated.is_now(|kill_point| matches!(kill_point, KillPoint::Answered(_))) {
        simulated.die.notify_one();
    }
    Json(json!({ "outcome": "done" }))
}
