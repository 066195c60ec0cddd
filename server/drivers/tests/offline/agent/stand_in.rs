//! A stand-in agent with responses that a test sets.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{
    Json, Router,
    extract::{Path, State},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::{get, post},
};
use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Kind, Secret};
use serde_json::{Value, json};

/// The responses of a stand-in. Tests change them while it runs.
#[derive(Clone, Default)]
pub struct Script {
    answers: Arc<Mutex<BTreeMap<String, (u16, Value)>>>,
    /// Bytes after which a response ends.
    pub truncate_after: Arc<Mutex<BTreeMap<String, usize>>>,
    /// Status and body of the response to a change; `None`: no response.
    change: Arc<Mutex<Option<(u16, Value)>>>,
    change_count: Arc<Mutex<u32>>,
}

pub struct FakeAgent {
    pub address: String,
    pub script: Script,
}

impl FakeAgent {
    pub async fn start(member: &str) -> Self {
        let script = Script::default();
        let app = Router::new()
            .route("/quorate/agent/v1/{*path}", get(answer))
            .route("/quorate/agent/v1/groups/default/changes", post(change))
            .with_state(script.clone());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, app).await });
        let agent = Self { address, script };
        agent.set_response(
            "identity",
            json!({
                "protocol": 1, "implementation": "openraft", "cluster_id": "c1", "member": member,
            }),
        );
        agent
    }

    pub fn set_response(&self, path: &str, answer: Value) {
        self.set_status_and_response(path, 200, answer);
    }

    pub fn set_status_and_response(&self, path: &str, status: u16, answer: Value) {
        let mut answers = self.script.answers.lock().unwrap();
        answers.insert(path.to_owned(), (status, answer));
    }

    pub fn set_change_response(&self, status: u16, body: Value) {
        *self.script.change.lock().unwrap() = Some((status, body));
    }

    pub fn change_count(&self) -> u32 {
        *self.script.change_count.lock().unwrap()
    }
}

async fn answer(State(script): State<Script>, Path(path): Path<String>) -> Response {
    let answer = script.answers.lock().unwrap().get(&path).cloned();
    let truncate_after = script.truncate_after.lock().unwrap().get(&path).copied();
    if let (Some((_, answer)), Some(bytes)) = (&answer, truncate_after) {
        let mut text = answer.to_string();
        text.truncate(bytes);
        return text.into_response();
    }
    answer.map_or(StatusCode::NOT_FOUND.into_response(), |(status, answer)| {
        (StatusCode::from_u16(status).unwrap(), Json(answer)).into_response()
    })
}

async fn change(State(script): State<Script>) -> Response {
    *script.change_count.lock().unwrap() += 1;
    let answer = script.change.lock().unwrap().clone();
    match answer {
        Some((status, body)) => (StatusCode::from_u16(status).unwrap(), Json(body)).into_response(),
        None => {
            tokio::time::sleep(Duration::from_secs(30)).await;
            StatusCode::OK.into_response()
        }
    }
}

pub fn driver(seeds: &[&FakeAgent]) -> Arc<dyn Driver> {
    let seeds = seeds.iter().map(|seed| seed.address.clone()).collect();
    connect(ConnectionSettings {
        token: Some(Secret::new("a-token-for-tests")),
        // For busy machines.
        status_timeout: Duration::from_secs(8),
        change_timeout: Duration::from_millis(500),
        ..ConnectionSettings::new("agents", Kind::Agent, seeds)
    })
    .unwrap()
}
