//! Simulated hosts with thousands of groups. They serve the agent protocol from a table in memory.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use axum::{
    Json, Router,
    extract::{Path, Query, State},
    http::StatusCode,
    routing::{get, post},
};
use serde_json::{Value, json};

const HOSTS: usize = 3;

struct Group {
    leader: Option<usize>,
    term: u64,
    /// The hosts report only the number of learners, not their ids.
    learners: u32,
    moved: u64,
}

struct GroupTable {
    groups: Vec<Group>,
    moved: u64,
    origins: Vec<String>,
}

/// Three hosts. Each group has a voter on all of them.
pub struct FakeHosts {
    table: Arc<Mutex<GroupTable>>,
    /// Group rows sent since the last read of this counter.
    reported_lines: Arc<AtomicU64>,
    stopped: Vec<Arc<AtomicBool>>,
    servers: Vec<tokio::task::JoinHandle<()>>,
}

#[derive(Clone)]
struct Host {
    number: usize,
    table: Arc<Mutex<GroupTable>>,
    reported_lines: Arc<AtomicU64>,
    stopped: Arc<AtomicBool>,
}

pub fn name(group: usize) -> String {
    format!("group-{group:05}")
}

impl FakeHosts {
    /// The leaders are spread evenly over the hosts.
    pub async fn start(groups: usize) -> Self {
        let group = |number| Group {
            leader: Some(number % HOSTS),
            term: 7,
            learners: 0,
            moved: 1,
        };
        let table = GroupTable {
            groups: (0..groups).map(group).collect(),
            moved: 1,
            origins: Vec::new(),
        };
        let mut fake = Self {
            table: Arc::new(Mutex::new(table)),
            reported_lines: Arc::default(),
            stopped: Vec::new(),
            servers: Vec::new(),
        };
        for number in 0..HOSTS {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let origin = format!("http://{}", listener.local_addr().unwrap());
            fake.table.lock().unwrap().origins.push(origin);
            let stopped: Arc<AtomicBool> = Arc::default();
            fake.stopped.push(Arc::clone(&stopped));
            let host = Host {
                stopped,
                number,
                table: Arc::clone(&fake.table),
                reported_lines: Arc::clone(&fake.reported_lines),
            };
            let app = Router::new()
                .route("/quorate/agent/v1/identity", get(identity))
                .route("/quorate/agent/v1/groups", get(bulk))
                .route("/quorate/agent/v1/groups/{group}", get(view))
                .route("/quorate/agent/v1/groups/{group}/changes", post(change))
                .with_state(host);
            let serving = async move { axum::serve(listener, app).await.unwrap() };
            fake.servers.push(tokio::spawn(serving));
        }
        fake
    }

    pub fn origin(&self, host: usize) -> String {
        self.table.lock().unwrap().origins[host].clone()
    }

    /// Sets the leader of a group, or none, in a new term.
    pub fn set_leader(&self, group: usize, leader: Option<usize>) {
        let mut table = self.table.lock().unwrap();
        table.moved += 1;
        let moved = table.moved;
        let group = &mut table.groups[group];
        group.leader = leader;
        group.term += 1;
        group.moved = moved;
    }

    /// Sets the number of learners of a group.
    #[allow(dead_code)]
    pub fn set_learners(&self, group: usize, learners: u32) {
        let mut table = self.table.lock().unwrap();
        table.moved += 1;
        let moved = table.moved;
        let group = &mut table.groups[group];
        (group.learners, group.moved) = (learners, moved);
    }

    /// The number of group rows sent since the last call.
    pub fn take_reported_lines(&self) -> u64 {
        self.reported_lines.swap(0, Ordering::SeqCst)
    }

    /// The host rejects all requests from now on.
    #[allow(dead_code)]
    pub fn stop(&self, host: usize) {
        self.stopped[host].store(true, Ordering::SeqCst);
    }
}

impl Drop for FakeHosts {
    fn drop(&mut self) {
        for server in &self.servers {
            server.abort();
        }
    }
}

fn host(number: usize) -> String {
    format!("host-{}", number + 1)
}

async fn identity(State(state): State<Host>) -> Result<Json<Value>, StatusCode> {
    state.runs()?;
    Ok(Json(json!({
        "protocol": 1, "implementation": "dragonboat", "library_version": "v4.0.0",
        "agent_version": "0", "program": "made up", "cluster_id": "c1",
        "member": host(state.number), "instance": "1", "rights": ["read", "change"],
        "capabilities": [{ "action": "transfer", "supported": true, "target": true, "note": null }],
    })))
}

#[derive(serde::Deserialize)]
struct BulkQuery {
    since: Option<String>,
}

impl Host {
    fn runs(&self) -> Result<(), StatusCode> {
        if self.stopped.load(Ordering::SeqCst) {
            return Err(StatusCode::SERVICE_UNAVAILABLE);
        }
        Ok(())
    }
}

async fn bulk(
    State(state): State<Host>,
    Query(query): Query<BulkQuery>,
) -> Result<Json<Value>, StatusCode> {
    state.runs()?;
    let table = state.table.lock().unwrap();
    let since: Option<u64> = query.since.and_then(|text| text.parse().ok());
    let groups = table.groups.iter().enumerate();
    let reported_lines = groups.filter(|(_, group)| since.is_none_or(|since| group.moved > since));
    let lines: Vec<Value> = reported_lines
        .map(|(number, group)| {
            json!({
                "member": host(state.number), "membership_revision": "3", "voters": HOSTS,
                "learners": group.learners, "fault": null, "group": name(number), "last_index": 100,
                "commit_index": 100, "term": group.term, "leader": group.leader.map(host),
                "state": if group.leader == Some(state.number) { "leader" } else { "follower" },
                "claims_leadership": group.leader == Some(state.number),
            })
        })
        .collect();
    state
        .reported_lines
        .fetch_add(u64::try_from(lines.len()).unwrap(), Ordering::SeqCst);
    let complete = since.is_none();
    Ok(Json(json!({
        "revision": table.moved.to_string(), "complete": complete, "groups": lines, "gone": [],
    })))
}

/// Transfers leadership to the requested member. Other changes are not supported.
async fn change(
    State(state): State<Host>,
    Path(group): Path<String>,
    Json(query): Json<Value>,
) -> Result<Json<Value>, StatusCode> {
    let mut table = state.table.lock().unwrap();
    let target = (0..HOSTS).find(|number| query["member"] == host(*number));
    let target = target.filter(|_| query["action"] == "transfer");
    table.moved += 1;
    let moved = table.moved;
    let number = (0..table.groups.len()).find(|number| name(*number) == group);
    let (Some(target), Some(number)) = (target, number) else {
        return Err(StatusCode::NOT_FOUND);
    };
    let led = &mut table.groups[number];
    (led.leader, led.moved) = (Some(target), moved);
    led.term += 1;
    Ok(Json(json!({
        "action": "transfer", "member": host(target), "outcome": "done", "revision": "3",
        "leader": host(target), "term": led.term, "snapshot": null,
    })))
}

async fn view(
    State(state): State<Host>,
    Path(group): Path<String>,
) -> Result<Json<Value>, StatusCode> {
    state.runs()?;
    let table = state.table.lock().unwrap();
    let mut all = table.groups.iter().enumerate();
    let (_, found) = all
        .find(|(number, _)| name(*number) == group)
        .ok_or(StatusCode::NOT_FOUND)?;
    let leads = found.leader == Some(state.number);
    let member = |number: usize| {
        json!({
            "id": host(number), "name": host(number), "address": format!("10.0.0.{number}:1"),
            "agent_address": table.origins[number], "role": "voter",
        })
    };
    Ok(Json(json!({
        "group": group, "member": host(state.number), "instance": "1",
        "state": if leads { "leader" } else { "follower" }, "term": found.term,
        "leader": found.leader.map(host), "claims_leadership": leads,
        "quorum_evidence_ms": leads.then_some(1), "election_timeout_ms": 1000,
        "heartbeat_interval_ms": 100, "last_index": 100, "commit_index": 100,
        "applied_index": 100, "snapshot": null, "voter": true, "fault": null, "burned": [],
        "membership": {
            "revision": "3", "committed": true,
            "members": (0..HOSTS).map(member).collect::<Vec<_>>(),
            "configs": [(0..HOSTS).map(host).collect::<Vec<_>>()],
        },
        "progress": {},
    })))
}
