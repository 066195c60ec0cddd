//! Polls one address for the state of its node, the leader it names, and its configuration. Three
//! calls that the caller limits together; none changes anything.

use std::time::Duration;

use quorate_model::{Answer, Membership};
use url::Url;

use super::{
    answers::{Stats, configuration},
    grpc::{GrpcError, call},
    messages::{GetConfigurationResponse, LeaderResponse, Method, Nothing, StatsResponse},
};
use crate::{
    common::{node, wire_text::is_safe_identifier},
    http::{Connections, RequestError},
};

/// The response from one address. The status is complete or missing: if one call fails, nothing from
/// the node counts.
pub(super) type NodeResponse = node::NodeResponse<Option<RaftStatus>>;

/// What a node reports.
#[derive(Clone, Debug)]
pub(super) struct RaftStatus {
    pub stats: Stats,
    /// The Raft address of the leader that it names; its own if it leads.
    pub leader: Option<String>,
    pub configuration: Membership,
}

impl NodeResponse {
    /// Its status, if it belongs to a cluster.
    pub(super) fn cluster_status(&self) -> Option<&RaftStatus> {
        self.reported
            .as_ref()
            .filter(|status| !status.configuration.members.is_empty())
    }
}

impl RaftStatus {
    /// The Raft address that it leads from; `None` if it does not claim leadership.
    pub fn leads_from(&self) -> Option<&str> {
        self.leader.as_deref().filter(|_| self.stats.is_leader())
    }
}

/// Polls the node at `url`. `expected` is the Raft address of the member that should be there.
pub(super) async fn probe_node(
    client: &Connections,
    url: Url,
    expected: Option<String>,
    wait: Duration,
) -> NodeResponse {
    let mut status = read_status(client, &url, wait).await;
    let elsewhere = |status: &RaftStatus| {
        let from = status.leads_from().map(str::to_owned);
        from.filter(|from| expected.as_ref().is_some_and(|own| own != from))
    };
    // Leadership may have changed between the calls. If the second attempt has the same result, it
    // is real.
    if status
        .as_ref()
        .is_ok_and(|status| elsewhere(status).is_some())
    {
        status = read_status(client, &url, wait).await;
    }
    let status = match status {
        Ok(status) => status,
        Err(why) => {
            let mut response = NodeResponse::new(url, None, why.answer());
            response.response.status = why.response_status();
            return response;
        }
    };
    if let Some(from) = elsewhere(&status) {
        let why = format!("the member at {from} responds at this address");
        return NodeResponse::new(url, None, Answer::InvalidResponse(why));
    }
    let answer = if status.configuration.members.is_empty() {
        Answer::NotStarted
    } else {
        Answer::Answered
    };
    let mut response = NodeResponse::new(url, None, answer);
    response.reported = Some(status);
    response
}

pub(super) async fn read_status(
    client: &Connections,
    url: &Url,
    wait: Duration,
) -> Result<RaftStatus, GrpcError> {
    // Sent first and alone: if several calls wait for the same connection, only one learns why it
    // failed.
    let stats = stats(client, url, wait).await?;
    let (leader, reported) = tokio::join!(
        call::<_, LeaderResponse>(client, url, Method::Leader, Nothing {}, wait, wait),
        call::<_, GetConfigurationResponse>(
            client,
            url,
            Method::GetConfiguration,
            Nothing {},
            wait,
            wait
        ),
    );
    let leader = leader?.address;
    let reported = reported?;
    if !is_safe_identifier(&leader) {
        let why = RequestError::Shape("the address of its leader".to_owned());
        return Err(GrpcError::Http(why));
    }
    Ok(RaftStatus {
        stats,
        leader: (!leader.is_empty()).then_some(leader),
        configuration: configuration(&reported).map_err(GrpcError::Http)?,
    })
}

pub(super) async fn stats(
    client: &Connections,
    url: &Url,
    wait: Duration,
) -> Result<Stats, GrpcError> {
    let reported: StatsResponse = call(client, url, Method::Stats, Nothing {}, wait, wait).await?;
    Stats::read(&reported).map_err(GrpcError::Http)
}
