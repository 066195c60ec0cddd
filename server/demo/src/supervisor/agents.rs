//! The supervisor's requests to the nodes, the same that an operator would send.

use std::{collections::BTreeMap, time::Duration};

use futures::future::join_all;
use quorate_agent_openraft::wire::{ChangeRequest, GroupView, Verb};
use serde_json::json;
use tokio::time::sleep;

use crate::types::member_of;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const STATUS_LIMIT: Duration = Duration::from_secs(1);

pub struct Agents {
    pub http: reqwest::Client,
    pub token: String,
}

impl Agents {
    /// Whether a node responds.
    pub async fn answers(&self, url: &str) -> bool {
        let result = self
            .http
            .get(format!("{url}/demo/hello"))
            .timeout(STATUS_LIMIT)
            .send()
            .await;
        result.is_ok_and(|response| response.status().is_success())
    }

    pub async fn view(&self, url: &str) -> Option<GroupView> {
        let request = self
            .http
            .get(format!("{url}/quorate/agent/v1/groups/default"));
        let response = request
            .bearer_auth(&self.token)
            .timeout(STATUS_LIMIT)
            .send()
            .await
            .ok()?;
        response.error_for_status().ok()?.json().await.ok()
    }

    /// The view of the leader: recent quorum evidence, and the highest term of those.
    pub async fn leader(&self, urls: &[String]) -> Option<GroupView> {
        let views = join_all(urls.iter().map(|url| self.view(url))).await;
        let leading = views.into_iter().flatten().filter(|view| {
            let fresh = |age| age <= view.election_timeout_ms;
            view.claims_leadership && view.quorum_evidence_ms.is_some_and(fresh)
        });
        leading.max_by_key(|view| view.term)
    }

    pub async fn wait_for_leader(&self, urls: &[String]) -> GroupView {
        loop {
            if let Some(leader) = self.leader(urls).await {
                return leader;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Initializes a cluster of `voters`. Succeeds if it already exists.
    pub async fn initialize(&self, voters: &[(u64, String)]) -> Result<(), String> {
        let urls: Vec<String> = voters.iter().map(|(_, url)| url.clone()).collect();
        let Some(first) = urls.first() else {
            return Err("no voters".to_owned());
        };
        let members: BTreeMap<u64, String> = voters
            .iter()
            .map(|(id, url)| (*id, url.replacen("http://", "", 1)))
            .collect();
        let request = self
            .http
            .post(format!("{first}/demo/init"))
            .bearer_auth(&self.token);
        let response = request
            .json(&members)
            .send()
            .await
            .map_err(|error| error.to_string())?;
        if response.status().is_success() || self.view(first).await.is_some_and(|v| v.voter) {
            return Ok(());
        }
        Err(response.text().await.unwrap_or_default())
    }

    /// Sets the leader's own writes per second.
    pub async fn set_load(&self, members: &[String], per_second: u32) {
        let load = json!({ "per_second": per_second });
        // Only the leader accepts it, and leadership can move at any time.
        for url in members.iter().cycle() {
            let request = self.http.post(format!("{url}/demo/load"));
            let sent = request.bearer_auth(&self.token).json(&load).send().await;
            if sent.is_ok_and(|response| response.status().is_success()) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Adds a learner through the leader's agent. Succeeds if it is one already.
    pub async fn add_learner(&self, members: &[String], id: u64, url: &str) -> Result<(), String> {
        let mut refused = String::new();
        // A new leader must commit its first membership before it accepts changes.
        for _ in 0..50 {
            let leader = self.wait_for_leader(members).await;
            if leader
                .membership
                .members
                .iter()
                .any(|member| member.id == member_of(id))
            {
                return Ok(());
            }
            match self.ask_to_add(&leader, id, url).await {
                Ok(()) => return Ok(()),
                Err(text) => refused = text,
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(refused)
    }

    async fn ask_to_add(&self, leader: &GroupView, id: u64, url: &str) -> Result<(), String> {
        let own = leader
            .membership
            .members
            .iter()
            .find(|member| member.id == leader.member);
        let address = own
            .and_then(|member| member.agent_address.clone())
            .unwrap_or_default();
        let change = ChangeRequest {
            action: Verb::AddLearner,
            member: Some(member_of(id)),
            address: Some(url.to_owned()),
            expected_revision: Some(leader.membership.revision.clone()),
        };
        let request = self
            .http
            .post(format!("{address}/quorate/agent/v1/groups/default/changes"));
        let sent = request.bearer_auth(&self.token).json(&change).send().await;
        let response = sent.map_err(|error| error.to_string())?;
        if response.status().is_success() {
            return Ok(());
        }
        Err(response.text().await.unwrap_or_default())
    }
}
