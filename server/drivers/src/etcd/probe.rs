//! Polls one member for its status and its member list. Both calls are sent at once, have a
//! timeout, and change nothing.

use std::{sync::Arc, time::Duration};

use quorate_model::{Answer, Blockage, MemberId, Membership, ResponseStatus, Revision};
use url::Url;

use super::{
    Etcd,
    answers::{MemberEntry, Status, is_list_of_proxies, member_id, membership, read_members},
    api::{ApiError, MEMBER_LIST, STATUS, call},
    identity::identity_of,
    late_status::{Polled, SLOW_CALL},
    wrong_address::{cause, peer_port},
};
use crate::{
    common::{
        node,
        node::{NodeStatus, Position},
    },
    http::RequestError,
};

/// The response from one address.
pub(super) type NodeResponse = node::NodeResponse<MemberStatus>;

/// What a member reports.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemberStatus {
    /// If the member rejects the token, only what it reports without one.
    pub(super) status: Option<Status>,
    /// Its own copy of the member list. Learners do not report one.
    pub(super) list: Option<Vec<MemberEntry>>,
    /// The request had no token, or one that is not valid.
    pub(super) needs_token: bool,
    /// It has no address of its own.
    pub(super) is_behind_balancer: bool,
}

impl NodeStatus for MemberStatus {
    fn leads_as(node: &NodeResponse) -> Option<String> {
        let status = node.reported.status.as_ref()?;
        status.is_leader().then(|| member_id(status.leader).0)
    }

    fn names_leader(node: &NodeResponse) -> Option<String> {
        let leader = node.reported.status.as_ref()?.leader;
        (leader != 0).then(|| member_id(leader).0)
    }

    fn position(node: &NodeResponse) -> Option<Position> {
        let status = node.reported.status.as_ref()?;
        node.reported.list.as_ref()?;
        Some(Position {
            is_voter: Some(!status.is_learner),
            term: status.term,
            index: Some(status.commit_index),
        })
    }

    fn membership(node: &NodeResponse) -> Option<Membership> {
        node.reported.list.as_deref().map(membership)
    }

    fn revision(node: &NodeResponse, _current: &Membership) -> Option<Revision> {
        Self::membership(node).map(|own| own.revision)
    }

    fn is_forwarded(node: &NodeResponse) -> bool {
        node.reported.is_behind_balancer
    }

    fn version(node: &NodeResponse) -> Option<String> {
        let status = node.reported.status.as_ref()?;
        (!status.version.is_empty()).then(|| status.version.clone())
    }
}

/// A member's own copy of the member list, or why it reports none.
type ListResult = Result<Vec<MemberEntry>, ApiError>;

impl Etcd {
    /// The cheapest read, which each member answers itself.
    pub(super) async fn read_status(&self, url: &Url, wait: Duration) -> Result<Status, ApiError> {
        let token = self.session.token();
        let status = call(url, STATUS, Vec::new(), token.as_ref(), wait);
        let response = self.api.read(status).await;
        let status = response.and_then(|response| Ok(Status::read(&response)?));
        // Behind a proxy, a connection outlasts the member.
        let connections = self.pages.client.connections();
        match &status {
            Ok(status) => connections.record_identity(url, Some(identity_of(&status.header))),
            Err(why) if why.needs_token() => connections.record_identity(url, None),
            Err(_) => {}
        }
        status
    }

    pub(super) async fn read_list(&self, url: &Url, wait: Duration) -> ListResult {
        let token = self.session.token();
        let list = call(url, MEMBER_LIST, Vec::new(), token.as_ref(), wait);
        let list = self.api.read(list).await?;
        if is_list_of_proxies(&list) {
            return Err(ApiError::GrpcProxy);
        }
        Ok(read_members(&list)?)
    }

    /// Reads the status in a poll. What else is due runs in the background, so that it delays no poll.
    pub(super) async fn poll_status(&self, url: &Url, wait: Duration) -> Result<Polled, ApiError> {
        let timeout = self.cluster.status_timeout;
        if self.session.start_status_call(url) {
            let session = Arc::clone(&self.session);
            let api = Arc::clone(&self.api);
            let url = url.clone();
            tokio::spawn(async move { session.sign_in(&api, &url, SLOW_CALL).await });
        }
        let polled = self.read_status_or_raft(url, wait).await?;
        if polled.late_for.is_none() {
            self.session.record_status_response();
            self.pages.read_clock_if_due(url, timeout);
        }
        Ok(polled)
    }

    /// The status and the member list at `url`, or the cause of a failure. Polls and `quorate check` both
    /// use this.
    pub(super) async fn read_member(
        &self,
        url: &Url,
        wait: Duration,
    ) -> Result<(Polled, ListResult), ApiError> {
        // The status must still arrive in time if only the list is late.
        let read = || async {
            tokio::join!(
                self.poll_status(url, wait),
                self.read_list(url, wait * 9 / 10)
            )
        };
        let is_not_grpc = |status: &Result<Polled, ApiError>| {
            matches!(
                status,
                Err(ApiError::Http(
                    RequestError::Broken
                        | RequestError::NotGrpc
                        | RequestError::Status {
                            status: 400 | 404 | 405 | 415 | 505,
                            ..
                        }
                ))
            )
        };
        let (mut status, mut list) = read().await;
        let has_pages = is_not_grpc(&status) && self.pages.is_etcd(url, wait / 4).await;
        if has_pages {
            // A connection also breaks once when the member restarts.
            (status, list) = read().await;
        }
        let is_http_port = has_pages && is_not_grpc(&status);
        if matches!(list, Err(ApiError::GrpcProxy)) {
            return Err(ApiError::GrpcProxy);
        }
        if let Some(why) = list.as_deref().ok().and_then(|list| peer_port(url, list)) {
            return Err(why);
        }
        match status {
            Ok(status) => Ok((status, list)),
            Err(why) => Err(match cause(&self.pages.client, url, why, wait / 2).await {
                ApiError::Http(_) if is_http_port => ApiError::HttpPort,
                why => why,
            }),
        }
    }

    /// Polls the member at `url`.
    pub(super) async fn probe_node(
        &self,
        url: Url,
        expected: Option<MemberId>,
        wait: Duration,
    ) -> NodeResponse {
        let member = self.read_member(&url, wait).await;
        let mut response = NodeResponse::new(url, expected, Answer::Answered);
        let (polled, list) = match member {
            Ok(member) => member,
            Err(why) => {
                record_error(&mut response, &why);
                if why.needs_token() || why.withheld().is_some() {
                    self.read_raft_status(&mut response, wait / 2).await;
                }
                return response;
            }
        };
        match list {
            Ok(list) => response.reported.list = Some(list),
            Err(ApiError::Http(RequestError::TimedOut(_))) => {}
            Err(why) if polled.status.is_learner => {
                response.reported.needs_token = why.needs_token()
            }
            // A proxy denies access, so no issue about the credential would explain it.
            Err(why @ ApiError::Http(_)) if matches!(why.answer(), Answer::Denied(_)) => {
                record_error(&mut response, &why);
                return response;
            }
            Err(why) => record_error(&mut response, &why),
        }
        record_status(&mut response, polled);
        response
    }

    /// A member that requires a token for its status reports its Raft status without one.
    async fn read_raft_status(&self, response: &mut NodeResponse, wait: Duration) {
        let variables = self.pages.read_variables(&response.url, wait).await;
        if let Some(status) = variables
            .ok()
            .and_then(|variables| variables.raft.to_status())
        {
            response.confirmed_id = Some(member_id(status.header.member_id));
            response.reported.status = Some(status);
        }
    }
}

fn record_status(response: &mut NodeResponse, polled: Polled) {
    response.confirmed_id = Some(member_id(polled.status.header.member_id));
    response.cluster_id = polled.status.header.cluster();
    response.response.blockage = polled.is_blocked().then_some(Blockage::Unknown);
    if response.answered() {
        response.response.status = polled.late_for.map(|_| ResponseStatus::Timeout);
    }
    response.reported.status = Some(polled.status);
}

fn record_error(response: &mut NodeResponse, why: &ApiError) {
    response.answer = why.answer();
    response.response.status = why.response_status();
    response.reported.needs_token = why.needs_token();
    if let Some(identity) = why.withheld() {
        response.withhold(identity);
    }
}

/// The response of a member whose status alone was read again.
pub(super) fn renew(last: &NodeResponse, status: Result<Polled, ApiError>) -> NodeResponse {
    let mut response = last.clone();
    response.at = quorate_clock::now();
    match status {
        Ok(polled) => {
            if last.reported.status.is_none() {
                response.answer = Answer::Answered;
            }
            record_status(&mut response, polled);
            response
        }
        Err(why) => {
            let url = last.url.clone();
            let expected = last.id().cloned();
            let mut response = NodeResponse::new(url, expected, why.answer());
            response.response.status = why.response_status();
            if let Some(identity) = why.withheld() {
                response.withhold(identity);
            }
            response
        }
    }
}
