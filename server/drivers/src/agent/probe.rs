//! Polls one node for its identity and its view of the group. Read-only.

use std::time::Duration;

use quorate_model::{Answer, MemberId, Secret, SelfReport, Timestamp};
use url::Url;

use super::answers::{Identity, PROTOCOL, View};
use crate::{
    common::node,
    http::{Client, RequestError},
};

/// The name of the group in a program with only one.
pub(super) const GROUP: &str = "default";

/// The response from one address.
pub(super) type NodeResponse = node::NodeResponse<AgentStatus>;

/// What an agent reports: both or nothing.
#[derive(Clone, Debug, Default)]
pub(super) struct AgentStatus {
    pub identity: Option<Identity>,
    pub view: Option<View>,
}

impl NodeResponse {
    pub(super) fn self_report(&self) -> Option<SelfReport> {
        let identity = self.reported.identity.as_ref();
        let view = self.reported.view.as_ref();
        view.map(|view| view.self_report(identity))
    }
}

/// `{origin}/quorate/agent/v1/{path}`
pub(super) fn api_url(origin: &Url, path: &str) -> Url {
    let mut url = origin.clone();
    url.set_path(&format!("/quorate/agent/v1/{path}"));
    url
}

/// `{origin}/quorate/agent/v1/groups/{group}/{tail}`. The group name is escaped, because it may
/// contain any character.
pub(super) fn group_url(origin: &Url, group: &str, tail: Option<&str>) -> Url {
    let mut url = api_url(origin, "groups");
    if let Ok(mut path) = url.path_segments_mut() {
        path.push(group).extend(tail);
    }
    url
}

pub(super) async fn identity(
    client: &Client,
    token: Option<&Secret>,
    url: &Url,
    wait: Duration,
) -> Result<Identity, RequestError> {
    let call = client
        .get(&api_url(url, "identity"))
        .for_pulse()
        .within(wait);
    let identity: Identity = call.bearer(token).json().await?;
    if identity.protocol == PROTOCOL {
        return Ok(identity);
    }
    let Identity { protocol, .. } = identity;
    Err(RequestError::Shape(format!(
        "agent protocol version {protocol} instead of {PROTOCOL}"
    )))
}

/// Sends both calls at once, each with the timeout `wait`.
pub(super) async fn probe_node(
    client: &Client,
    token: Option<&Secret>,
    url: Url,
    group: &str,
    wait: Duration,
) -> NodeResponse {
    let group = group_url(&url, group, None);
    let view = async {
        let call = client.get(&group).for_pulse().within(wait);
        let view: Result<View, RequestError> = call.bearer(token).json().await;
        (view, quorate_clock::now())
    };
    let (identity, (view, at)) = tokio::join!(identity(client, token, &url, wait), view);
    match (identity, view) {
        (Ok(identity), Ok(view)) => read(url, at, identity, view),
        (Err(RequestError::Status { status: 404, .. }), _) => {
            let why = "there is no agent at this port; it may use another port than the program";
            NodeResponse::new(url, None, Answer::InvalidResponse(why.to_owned()))
        }
        (Ok(_), Err(RequestError::Status { status: 404, .. })) => {
            let why = "the program does not have this group";
            NodeResponse::new(url, None, Answer::InvalidResponse(why.to_owned()))
        }
        (Err(why), _) | (_, Err(why)) => {
            let mut response = NodeResponse::no_answer(url, None, &why);
            let identity = response.withheld.as_ref();
            if identity.is_some_and(|identity| identity.member.is_some() && !identity.is_active) {
                response.answer = Answer::NotStarted;
            }
            response
        }
    }
}

pub(super) fn read(url: Url, at: Timestamp, identity: Identity, view: View) -> NodeResponse {
    // Behind a load balancer, two calls may reach two members.
    let is_member = |id: &str| view.membership.members.iter().any(|member| member.id == id);
    let are_two_members = is_member(&identity.member) && is_member(&view.member);
    let identity = if are_two_members && identity.member != view.member {
        Identity {
            member: view.member.clone(),
            raft_address: None,
            recovery_command: Vec::new(),
            recoveries: Vec::new(),
            ..identity
        }
    } else {
        identity
    };
    if view.member.is_empty() || identity.member != view.member {
        let why = RequestError::Shape("it reports no name, or two different ones".to_owned());
        return NodeResponse::no_answer(url, None, &why);
    }
    if let Err(why) = view.validate() {
        return NodeResponse::no_answer(url, None, &why);
    }
    let answer = if view.is_outside_cluster() {
        Answer::NotStarted
    } else {
        Answer::Answered
    };
    NodeResponse {
        at,
        confirmed_id: Some(MemberId(view.member.clone())),
        cluster_id: identity.cluster_id.clone(),
        reported: AgentStatus {
            identity: Some(identity),
            view: Some(view),
        },
        ..NodeResponse::new(url, None, answer)
    }
}
