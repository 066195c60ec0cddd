//! Polls one node for its health, the leader it names, and its Raft configuration. All three calls
//! have a timeout, and change nothing. Only the last one has the token, so it waits until the others have
//! shown who responds. OpenBao writes it to its audit log, so a pulse omits it.

use std::time::{Duration, Instant};

use http::header::{HeaderName, HeaderValue};
use quorate_model::{Answer, MemberId, Membership, ResponseStatus, Revision};
use serde::de::DeserializeOwned;
use serde_json::Value;
use url::Url;

pub(super) use super::replies::node_id;
use super::{
    Memory,
    answers::{Health, SealStatus, Server, SysLeader, membership, raft_address},
    login::session::TokenSource,
    replies::{ConfigurationReply, HealthReply, TOKEN, api_url, health_of, read_data, read_json},
};
use crate::{
    common::{
        cluster::Cluster,
        node,
        node::{NodeStatus, Position},
    },
    http::{Call, Client, NodeIdentity, RequestError},
};

const HEALTH: &str = "sys/health";
const CONFIGURATION: &str = "sys/storage/raft/configuration";

/// Makes a standby answer itself. Those of Vault, and of OpenBao with `disable_standby_reads`,
/// normally forward the request for the configuration to the leader. They answer late if the leader
/// does not respond, and the response proves nothing about the standby.
pub(super) fn without_forwarding(call: Call) -> Call {
    let name = HeaderName::from_static("x-vault-no-request-forwarding");
    call.header(name, HeaderValue::from_static("true"))
}

/// The response of one node.
pub(super) type NodeResponse = node::NodeResponse<ServerStatus>;

/// What a node reports.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerStatus {
    pub(super) sys_leader: Option<SysLeader>,
    pub(super) health: Option<Health>,
    /// The HTTP status that came with `health`.
    pub(super) health_status: u16,
    /// Why `health` is missing although its other responses count, in its own words.
    pub(super) health_error: Option<String>,
    /// The API address to which it redirects, if its `sys/leader` hides the leader's addresses.
    pub(super) hidden_leader: Option<String>,
    /// Why it did not report its status.
    pub(super) error: Option<RequestError>,
    /// The Raft configuration it returned: its own copy, unless `is_forwarded`.
    pub(super) servers: Option<Vec<Server>>,
    /// The configuration is from an earlier poll.
    pub(super) is_configuration_old: bool,
    /// The leader answered in place of this node.
    pub(super) is_forwarded: bool,
    /// Why it did not return the Raft configuration, although it reports its own status.
    pub(super) rejection: Option<RequestError>,
    /// What the leader reports about this member, if nothing else is known.
    pub(super) relayed: Option<RelayedStatus>,
}

impl NodeResponse {
    /// Marks its status as unknown.
    pub(super) fn fail(&mut self, why: RequestError) {
        self.answer = why.answer();
        self.response.status = why.response_status();
        self.reported.error = Some(why);
    }

    /// The node's own copy of the configuration.
    pub(super) fn own_servers(&self) -> Option<&[Server]> {
        let servers = self.reported.servers.as_deref();
        servers.filter(|_| !self.reported.is_forwarded)
    }

    /// The node's entry in its own configuration.
    fn own_entry(&self) -> Option<&Server> {
        let id = self.id()?;
        self.own_servers()?
            .iter()
            .find(|server| server.node_id == id.as_str())
    }

    pub(super) fn claims_leadership(&self) -> bool {
        let sys_leader = self.reported.sys_leader.as_ref();
        sys_leader.is_some_and(|sys_leader| sys_leader.is_self)
    }

    /// The ID of a leader without the ID header: its configuration marks the leader.
    fn id_from_leader_mark(&self) -> Option<MemberId> {
        let servers = self.own_servers().filter(|_| self.claims_leadership());
        let own = servers?.iter().find(|server| server.leader)?;
        Some(MemberId::from(own.node_id.as_str()))
    }
}

impl NodeStatus for ServerStatus {
    /// Its Raft address, if it claims leadership and its own configuration agrees. Without the
    /// second condition, a removed node that still runs could count as the leader. One that rejects
    /// the request for its configuration may still lead: the membership decides.
    fn leads_as(node: &NodeResponse) -> Option<String> {
        if let Some(relayed) = &node.reported.relayed {
            return relayed.leads_as();
        }
        if node.reported.rejection.is_some() || node.withheld.is_some() {
            return Self::names_leader(node).filter(|_| node.claims_leadership());
        }
        let own = node.own_entry().filter(|own| own.leader)?;
        node.claims_leadership().then(|| own.address.clone())
    }

    fn names_leader(node: &NodeResponse) -> Option<String> {
        if let Some(relayed) = &node.reported.relayed {
            return relayed.names_leader();
        }
        let sys_leader = node.reported.sys_leader.as_ref()?;
        Some(raft_address(&sys_leader.leader_cluster_address).to_owned())
    }

    fn position(node: &NodeResponse) -> Option<Position> {
        node.reported.servers.as_ref()?;
        let sys_leader = node.reported.sys_leader.as_ref();
        Some(Position {
            is_voter: node.own_entry().map(|own| own.voter),
            term: 0,
            index: sys_leader.and_then(|sys_leader| sys_leader.raft_committed_index),
        })
    }

    fn membership(node: &NodeResponse) -> Option<Membership> {
        node.reported.servers.as_deref().map(membership)
    }

    fn revision(node: &NodeResponse, _current: &Membership) -> Option<Revision> {
        let servers = node.own_servers();
        servers.map(|servers| membership(servers).revision)
    }

    fn version(node: &NodeResponse) -> Option<String> {
        node.reported.health.as_ref()?.version.clone()
    }

    fn is_forwarded(node: &NodeResponse) -> bool {
        node.reported.relayed.is_some()
    }
}

fn not_own() -> RequestError {
    RequestError::Shape("it does not name this cluster".to_owned())
}

/// Reads from the node at `url`, each with the timeout `wait`.
#[derive(Clone, Copy)]
pub(super) struct NodeClient<'a> {
    pub client: &'a Client,
    pub token: &'a TokenSource,
    pub cluster: &'a Cluster<Memory>,
    pub url: &'a Url,
    pub wait: Duration,
}

impl NodeClient<'_> {
    /// OpenBao does not log these requests.
    pub fn get_without_token(&self, path: &str) -> Call {
        let call = self.client.get(&api_url(self.url, path));
        call.for_pulse().within(self.wait)
    }

    pub fn get(&self, path: &str) -> Call {
        let call = self.client.get(&api_url(self.url, path));
        call.within(self.wait)
            .secret_header(TOKEN, self.token.current().as_ref())
    }

    async fn health(&self) -> Result<HealthReply, RequestError> {
        self.read_health(self.get_without_token(HEALTH)).await
    }

    async fn read_health(&self, call: Call) -> Result<HealthReply, RequestError> {
        // A standby responds with 429 too, but with its health as the body.
        let call = call.expecting_429();
        // The other responses must still arrive in time if only this one is late.
        let reply = call.within(self.wait * 9 / 10).send().await?;
        let health = health_of(&reply);
        if health.as_ref().is_err_and(RequestError::is_rate_limit) {
            let url = api_url(self.url, HEALTH);
            self.client.connections().pause(&url, &reply.headers);
        }
        Ok(HealthReply {
            id: node_id(&reply),
            status: reply.status,
            health,
        })
    }

    /// `None` for a sealed node and for another program, which name no cluster.
    fn identity(
        &self,
        reply: &HealthReply,
        sys_leader: Option<&SysLeader>,
    ) -> Option<NodeIdentity> {
        let cluster_id = match &reply.health {
            Ok(health) if health.initialized && !health.sealed => health.cluster_id.clone(),
            Err(RequestError::Status { status: 500.., .. } | RequestError::TimedOut(_)) => None,
            _ => return None,
        };
        let state = self.cluster.state();
        let addresses = &state.memory.addresses;
        let leader = sys_leader
            .and_then(|status| addresses.former(raft_address(&status.leader_cluster_address)));
        // `sys/health` of a working member can fail, for example during a seal migration.
        let follows_member =
            leader.is_some() || (sys_leader.is_some() && state.cluster_id.is_none());
        let is_active = sys_leader.is_some_and(|status| status.is_self);
        let member = reply.id.as_ref().or(leader.filter(|_| is_active));
        (cluster_id.is_some() || follows_member).then(|| NodeIdentity {
            cluster_id,
            member: member.cloned(),
            is_active,
        })
    }

    /// For a connection that is newer than the last poll.
    pub async fn read_identity(&self) -> Result<NodeIdentity, RequestError> {
        let get = |path| {
            self.client
                .get_identity(&api_url(self.url, path))
                .within(self.wait)
        };
        let (health, sys_leader) =
            tokio::join!(self.read_health(get(HEALTH)), get("sys/leader").send());
        let sys_leader = sys_leader.and_then(|reply| read_json::<SysLeader>(&reply));
        let health = health.or_else(|why| match sys_leader {
            Ok(_) => Ok(HealthReply::missing(why)),
            Err(_) => Err(why),
        })?;
        let identity = self.identity(&health, sys_leader.as_ref().ok());
        identity.ok_or_else(|| health.health.err().unwrap_or_else(not_own))
    }

    /// The node's health and its leader, and whether they show who it is.
    async fn read_status(
        &self,
    ) -> Result<(HealthReply, Result<SysLeader, RequestError>, bool), RequestError> {
        let (health, sys_leader) = tokio::join!(self.health(), self.sys_leader());
        let health = health.or_else(|why| match sys_leader {
            Ok(_) => Ok(HealthReply::missing(why)),
            Err(_) => Err(why),
        });
        let identity = health
            .as_ref()
            .ok()
            .and_then(|health| self.identity(health, sys_leader.as_ref().ok()));
        let is_identified = identity.is_some();
        self.client
            .connections()
            .record_identity(self.url, identity);
        Ok((health?, sys_leader, is_identified))
    }

    /// Precedes calls outside of polls. Behind a proxy, an open connection can lead to another node by now.
    pub async fn confirm_identity(&self) -> Option<()> {
        let (_, _, is_identified) = self.read_status().await.ok()?;
        is_identified.then_some(())
    }

    /// Sends no token. A sealed node does not name its cluster.
    pub async fn has_data_of(&self, cluster_id: Option<&str>) -> Option<bool> {
        let health = self.health().await.ok()?.health.ok()?;
        Some(health.initialized && health.cluster_id.as_deref()? == cluster_id?)
    }

    pub async fn sys_leader(&self) -> Result<SysLeader, RequestError> {
        read_json(&self.get_without_token("sys/leader").send().await?)
    }

    /// Adds what a sealed node waits for, or why `sys/health` fails, if that can be read in the time left.
    async fn add_seal_status(&self, response: &mut NodeResponse, began: Instant) {
        response.response.unseal = None;
        response.response.sealed_version = None;
        let is_sealed = response.answer == Answer::Sealed;
        if !is_sealed && response.reported.health_error.is_none() {
            return;
        }
        let call = self.get_without_token("sys/seal-status");
        let call = call.within(self.wait.saturating_sub(began.elapsed()) / 2);
        match (
            call.json::<SealStatus>().await,
            &mut response.reported.health_error,
        ) {
            (Ok(status), _) if is_sealed => {
                response.response.unseal = status.unseal();
                response.response.sealed_version = status.version;
            }
            (
                Err(RequestError::Status {
                    status: 500..,
                    text,
                }),
                Some(error),
            ) => *error = format!("sys/seal-status: {text}"),
            _ => {}
        }
    }

    /// A read for which OpenBao requires POST.
    pub fn read_post(&self, path: &str, body: &Value) -> Call {
        let call = self.client.read_post(&api_url(self.url, path), body);
        call.within(self.wait)
            .secret_header(TOKEN, self.token.current().as_ref())
    }

    /// The `data` of a response from a logical endpoint.
    pub async fn get_data<T: DeserializeOwned>(&self, path: &str) -> Result<T, RequestError> {
        read_data(&self.get(path).send().await?)
    }
}

/// Whether a node may forward a request to the leader.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Responder {
    OnlyNode,
    NodeOrLeader,
}

/// Polls one node.
pub(super) async fn probe_node(
    node: NodeClient<'_>,
    expected: Option<MemberId>,
    responder: Responder,
) -> NodeResponse {
    let began = Instant::now();
    let (health, sys_leader, is_identified) = match node.read_status().await {
        Ok(status) => status,
        Err(why) => return NodeResponse::no_answer(node.url.clone(), expected, &why),
    };
    let configuration = async {
        if !is_identified {
            return Err(not_own());
        }
        // A standby may forward this request to a leader that does not answer. Its own status must still
        // arrive in time.
        let call = node
            .get(CONFIGURATION)
            .within(node.wait.saturating_sub(began.elapsed()) * 3 / 4);
        let call = match responder {
            Responder::OnlyNode => without_forwarding(call),
            Responder::NodeOrLeader => call,
        };
        ConfigurationReply::read(&call.send().await?)
    };
    let configuration = configuration.await;
    let silent = RequestError::Broken.answer();
    let mut response = NodeResponse::new(node.url.clone(), expected, silent);
    response.confirmed_id.clone_from(&health.id);
    response.at = quorate_clock::now();
    match combine(&mut response, health, sys_leader, configuration) {
        Ok(answer) => response.answer = answer,
        Err(why) => response.fail(why),
    }
    if response.id().is_none() {
        response.confirmed_id = response.id_from_leader_mark();
    }
    node.add_seal_status(&mut response, began).await;
    response
}

/// Polls one node without its configuration, which stays that of `last`.
pub(super) async fn pulse_node(node: NodeClient<'_>, last: &NodeResponse) -> NodeResponse {
    let began = Instant::now();
    let (health, sys_leader, _) = match node.read_status().await {
        Ok(status) => status,
        Err(why) => {
            return NodeResponse::no_answer(last.url.clone(), last.id().cloned(), &why);
        }
    };
    let mut response = last.clone();
    response.at = quorate_clock::now();
    response.confirmed_id = health.id.clone().or(response.confirmed_id);
    response.reported.is_configuration_old = true;
    let had_status = last.reported.sys_leader.is_some();
    match read_own_status(&mut response, health, sys_leader, last.answered()) {
        Ok(None) if had_status => {}
        Ok(answer) => {
            response.answer = answer.unwrap_or(Answer::Answered);
            response.response.status = None;
            response.reported.error = None;
        }
        Err(why) => response.fail(why),
    }
    node.add_seal_status(&mut response, began).await;
    response
}

/// Reads the node's own status. Returns an answer if it takes no part: a sealed node answers 503 to
/// `sys/leader`. Only `sys/health` names the cluster, so a node counts without it only if it `is_known` otherwise.
fn read_own_status(
    response: &mut NodeResponse,
    reply: HealthReply,
    sys_leader: Result<SysLeader, RequestError>,
    is_known: bool,
) -> Result<Option<Answer>, RequestError> {
    let can_go_on = is_known && sys_leader.is_ok();
    let (health, error) = match reply.health {
        Ok(health) => (Some(health), None),
        Err(why @ RequestError::Status { status: 500.., .. }) if can_go_on => {
            (None, Some(format!("sys/health: {why}")))
        }
        Err(RequestError::TimedOut(_)) if can_go_on => (None, None),
        Err(why) => return Err(why),
    };
    response.reported.health.clone_from(&health);
    response.reported.health_error = error;
    response.reported.health_status = reply.status;
    if let Some(health) = &health {
        response.cluster_id.clone_from(&health.cluster_id);
        if !health.initialized {
            return Ok(Some(Answer::NotStarted));
        }
    }
    // It may be sealed or unsealed between the two responses.
    let is_sealed = matches!(&sys_leader, Err(RequestError::Status { status: 503, text }) if text.contains("is sealed"));
    if health.is_some_and(|health| health.sealed) || is_sealed {
        response.reported.sys_leader = None;
        return Ok(Some(Answer::Sealed));
    }
    let sys_leader = sys_leader?;
    if !sys_leader.leader_address.is_empty() {
        response.reported.hidden_leader = None;
    }
    response.reported.sys_leader = Some(sys_leader);
    Ok(None)
}

fn combine(
    response: &mut NodeResponse,
    health: HealthReply,
    sys_leader: Result<SysLeader, RequestError>,
    configuration: Result<ConfigurationReply, RequestError>,
) -> Result<Answer, RequestError> {
    let is_known = matches!(configuration, Ok(_) | Err(RequestError::Withheld(_)));
    if let Some(answer) = read_own_status(response, health, sys_leader, is_known)? {
        return Ok(answer);
    }
    match configuration {
        Ok(ConfigurationReply::Received { servers, by }) => {
            response.reported.servers = Some(servers);
            response.reported.is_forwarded =
                by.is_some() && response.confirmed_id.is_some() && by != response.confirmed_id;
        }
        Ok(ConfigurationReply::LeaderOnly { at }) => {
            let sys_leader = response.reported.sys_leader.as_ref();
            let is_hidden = sys_leader.is_some_and(|status| status.leader_address.is_empty());
            response.reported.hidden_leader = at.filter(|_| is_hidden);
            response.response.status = Some(ResponseStatus::Forwards);
        }
        Err(RequestError::Withheld(identity)) => response.withhold(&identity),
        Err(why) if is_rejection(&why) => {
            let denied = matches!(why, RequestError::Denied { .. });
            let answer = denied.then(|| why.answer());
            response.reported.rejection = Some(why);
            return Ok(answer.unwrap_or(Answer::Answered));
        }
        Err(why) => return Err(why),
    }
    Ok(Answer::Answered)
}

/// Whether the error leaves the node's own status valid. Otherwise something else than OpenBao
/// answers.
fn is_rejection(why: &RequestError) -> bool {
    match why {
        RequestError::Status { status, .. } => *status >= 500,
        RequestError::Denied { .. } => true,
        _ => matches!(why.answer(), Answer::Silent(_)),
    }
}

/// What the leader reports about a member, in place of the member's own status.
#[derive(Clone, Debug)]
pub(super) struct RelayedStatus {
    pub leader: Option<MemberId>,
    /// The Raft address of the leader.
    pub leader_address: Option<String>,
    pub leads: bool,
    /// It has the entries that the leader had some seconds ago.
    pub follows: bool,
}
