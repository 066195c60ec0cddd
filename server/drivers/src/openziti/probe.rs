//! Polls one controller for its member list, the leader it names, and its log index. Limited in
//! time and size, and read-only.

use std::time::{Duration, Instant};

use quorate_limits::RESPONSE_BYTES;
use quorate_model::{Answer, MemberId, Membership, Note, ResponseStatus, Revision};
use serde_json::json;
use url::Url;

use super::{
    answers::{DataEnvelope, ErrorBody, Inspected, MemberRow, MemberRows, ModelIndex, membership},
    identity::Identity,
    sessions::Sessions,
    sign_in::{Session, SignInError},
    version::Version,
};
use crate::{
    common::node::{self, NodeStatus, Position},
    http::{Call, Client, Reply, RequestError},
};

/// The maximum size of one value from one controller: the list of all members.
const INSPECTED_BYTES: usize = 64 * 1024;

/// What is unknown without the inspection `data-model-index`.
const LAG: &str = "the lag of the controllers";

/// The response of one controller. Its certificate confirms its ID and its network.
pub(super) type NodeResponse = node::NodeResponse<ControllerStatus>;

/// What a controller reports.
#[derive(Clone, Debug, Default)]
pub(crate) struct ControllerStatus {
    /// Its own list of members and other connected controllers.
    pub(super) rows: Option<Vec<MemberRow>>,
    pub(super) index: Option<ModelIndex>,
    /// An error of its inspection, or why the index is missing.
    pub(super) note: Option<Note>,
    /// The controller has no known address, so another one forwarded the request.
    pub(super) is_forwarded: bool,
}

impl NodeResponse {
    /// The entry about itself. A controller lists itself only if it is a member.
    pub(super) fn own_row(&self) -> Option<&MemberRow> {
        self.row(self.id()?)
    }

    pub(super) fn row(&self, id: &MemberId) -> Option<&MemberRow> {
        let mut rows = self.reported.rows.iter().flatten();
        rows.find(|row| row.id == id.as_str())
    }

    /// The ID of the controller that it considers the leader.
    pub(super) fn names(&self) -> Option<&str> {
        let mut rows = self.reported.rows.iter().flatten();
        rows.find(|row| row.leader).map(|row| row.id.as_str())
    }

    pub(super) fn version(&self) -> Option<Version> {
        Version::parse(&self.own_row()?.version)
    }

    pub(super) fn index(&self) -> Option<u64> {
        self.reported.index.as_ref().map(|index| index.index)
    }
}

impl NodeStatus for ControllerStatus {
    fn leads_as(node: &NodeResponse) -> Option<String> {
        let own = node.own_row().filter(|own| own.leader);
        own.map(|own| own.id.clone())
    }

    fn names_leader(node: &NodeResponse) -> Option<String> {
        node.names().map(str::to_owned)
    }

    fn position(node: &NodeResponse) -> Option<Position> {
        node.own_row().map(|own| Position {
            is_voter: Some(own.voter),
            term: 0,
            index: node.index(),
        })
    }

    /// Includes controllers that are only connected.
    fn membership(node: &NodeResponse) -> Option<Membership> {
        node.reported.rows.as_ref().map(membership)
    }

    fn revision(node: &NodeResponse, current: &Membership) -> Option<Revision> {
        own_membership(node, current).map(|own| own.revision)
    }

    fn version(node: &NodeResponse) -> Option<String> {
        let version = node.own_row()?.version.trim_start_matches('v');
        (!version.is_empty()).then(|| version.to_owned())
    }

    fn is_forwarded(node: &NodeResponse) -> bool {
        node.reported.is_forwarded
    }
}

/// `{origin}{path}`
pub(super) fn api_url(origin: &Url, path: &str) -> Url {
    let mut url = origin.clone();
    url.set_path(path);
    url
}

/// `{origin}/fabric/v1/{path}`
pub(super) fn fabric(origin: &Url, path: &str) -> Url {
    api_url(origin, &format!("/fabric/v1/{path}"))
}

/// Sends authenticated requests to controllers.
#[derive(Clone)]
pub(super) struct ControllerClient {
    pub client: Client,
    pub sessions: Sessions,
}

/// Why a controller could not be read.
#[derive(Clone, Debug)]
pub(super) enum ControllerError {
    Http(RequestError),
    SignIn(SignInError),
    /// Signed in, but without permission to list the members.
    NoRight,
    /// A single controller, not part of a cluster.
    NotClustered,
    /// An error response: status, code and text.
    ErrorBody(u16, String, String),
}

impl ControllerError {
    pub fn answer(&self) -> Answer {
        match self {
            Self::Http(why) | Self::SignIn(SignInError::Http(why)) => why.answer(),
            Self::SignIn(why @ (SignInError::NotOpenziti | SignInError::TooOld(_))) => {
                Answer::InvalidResponse(why.to_string())
            }
            Self::SignIn(why) => Answer::Denied(why.to_string()),
            Self::NoRight => Answer::Denied(
                "Quorate's identity is not an administrator and may not list the members"
                    .to_owned(),
            ),
            Self::NotClustered => Answer::InvalidResponse(
                "this is a single controller, not part of a cluster".to_owned(),
            ),
            Self::ErrorBody(status, code, text) => {
                Answer::InvalidResponse(format!("status {status} {code}: {text}"))
            }
        }
    }

    /// The HTTP status of an error response.
    const fn status(&self) -> Option<u16> {
        match self {
            Self::ErrorBody(status, ..)
            | Self::Http(RequestError::Status { status, .. })
            | Self::SignIn(SignInError::Http(RequestError::Status { status, .. })) => Some(*status),
            _ => None,
        }
    }

    /// The note for a failed read that only adds `what` to the member list. `None` if the controller
    /// does not respond or denies access, because its member list then shows that too.
    pub fn note(&self, member: Option<&MemberId>, what: &str) -> Option<Note> {
        let Answer::InvalidResponse(text) = self.answer() else {
            return None;
        };
        Some(match self.status() {
            None | Some(403 | 404) => Note::EvidenceMissing {
                what: what.to_owned(),
                why: text.trim_end_matches('.').to_owned(),
            },
            Some(_) => Note::BackendError {
                member: member.cloned(),
                text,
            },
        })
    }
}

impl ControllerClient {
    /// Sends a read. If the session is refused, tries again with a new one.
    pub async fn read(
        &self,
        url: &Url,
        within: Duration,
        call: impl Fn() -> Call,
    ) -> Result<Reply, ControllerError> {
        let until = Instant::now() + within;
        let left = || {
            until
                .saturating_duration_since(Instant::now())
                .max(Duration::from_millis(10))
        };
        let session = self.session(url, left()).await?;
        let reply = session.sign(call().within(left())).send().await;
        let reply = reply.map_err(ControllerError::Http)?;
        if reply.status != 401 {
            self.sessions.record_accepted(url);
            return Ok(reply);
        }
        if !self.sessions.reject(url, &session) {
            return Err(ControllerError::NoRight);
        }
        let session = self.session(url, left()).await?;
        let reply = session.sign(call().within(left())).send().await;
        let reply = reply.map_err(ControllerError::Http)?;
        if reply.status == 401 {
            self.sessions.record_missing_permission(url);
            return Err(ControllerError::NoRight);
        }
        Ok(reply)
    }

    async fn session(&self, url: &Url, wait: Duration) -> Result<Session, ControllerError> {
        match tokio::time::timeout(wait, self.sessions.session(url)).await {
            Ok(outcome) => outcome.map_err(ControllerError::SignIn),
            Err(_) => Err(ControllerError::Http(RequestError::TimedOut(wait))),
        }
    }

    /// The member list of the controller at `url`, and the identity in its certificate.
    pub async fn list(
        &self,
        url: &Url,
        within: Duration,
    ) -> Result<(Vec<MemberRow>, Option<Identity>), ControllerError> {
        let endpoint = fabric(url, "cluster/list-members");
        let reply = self
            .read(url, within, || self.client.get(&endpoint).for_pulse())
            .await?;
        let identity = reply.certificate.as_deref().and_then(Identity::of);
        let rows: DataEnvelope<MemberRows> = checked(&reply)?;
        if rows.data.0.iter().any(|row| row.id.is_empty()) {
            let why = RequestError::Shape("a member has no ID".to_owned());
            return Err(ControllerError::Http(why));
        }
        Ok((rows.data.0, identity))
    }

    /// Values that the controllers `ids` report about themselves, requested through `url`.
    pub async fn inspect(
        &self,
        url: &Url,
        ids: &[&MemberId],
        values: &[&str],
        within: Duration,
    ) -> Result<Inspected, ControllerError> {
        let names: Vec<String> = ids.iter().map(|id| escape_regex(id.as_str())).collect();
        let body = json!({
            "appRegex": format!("^({})$", names.join("|")), "requestedValues": values
        });
        let endpoint = fabric(url, "inspections");
        let most = values.len() * ids.len() * INSPECTED_BYTES;
        let call = || {
            let call = self.client.read_post(&endpoint, &body).for_pulse();
            call.at_most(most.min(RESPONSE_BYTES.most_usize()))
        };
        let reply = self.read(url, within, call).await?;
        checked(&reply)
    }

    /// Polls the controller at `url` for its list and its index.
    pub async fn probe(
        &self,
        url: Url,
        expected: Option<MemberId>,
        within: Duration,
    ) -> NodeResponse {
        let until = Instant::now() + within;
        let index_of = async |id: &MemberId| {
            let left = until.saturating_duration_since(Instant::now());
            let inspected = self.inspect(&url, &[id], &["data-model-index"], left).await;
            match inspected {
                Ok(inspected) => read_index(id, &inspected),
                Err(why) => (None, why.note(Some(id), LAG)),
            }
        };
        let early = async {
            match &expected {
                Some(id) => index_of(id).await,
                None => (None, None),
            }
        };
        let (listed, early) = tokio::join!(self.list(&url, within), early);
        let (rows, proven) = match listed {
            Ok(listed) => listed,
            Err(
                ControllerError::Http(why @ RequestError::Withheld(_))
                | ControllerError::SignIn(SignInError::Http(why @ RequestError::Withheld(_))),
            ) => {
                return NodeResponse::no_answer(url, expected, &why);
            }
            Err(why) => {
                let mut response = NodeResponse::new(url.clone(), expected, why.answer());
                response.response.status = why.status().map(|_| ResponseStatus::NotServing);
                return response;
            }
        };
        // If another controller answers than expected, the index came from the expected one by
        // forwarding. Ask again for the index of the one that answered.
        let (index, note) = match &proven {
            Some(proven) if expected.as_ref() != Some(&proven.id) => index_of(&proven.id).await,
            _ => early,
        };
        let mut response = NodeResponse::new(url.clone(), expected, Answer::Answered);
        if let Some(proven) = proven {
            response.confirmed_id = Some(proven.id);
            response.cluster_id = Some(proven.domain);
        }
        response.reported.rows = Some(rows);
        response.reported.index = index;
        response.reported.note = note;
        response
    }

    /// Polls controllers without a known address, in one call through `url`. Those that are slow or
    /// not connected to it are missing from the result.
    pub async fn probe_through(
        &self,
        url: &Url,
        ids: &[MemberId],
        within: Duration,
    ) -> Vec<NodeResponse> {
        let names: Vec<&MemberId> = ids.iter().collect();
        let values = ["data-model-index", "connected-peers"];
        let Ok(inspected) = self.inspect(url, &names, &values, within).await else {
            return Vec::new();
        };
        let one = |id: &MemberId| {
            let mut response = NodeResponse::new(url.clone(), Some(id.clone()), Answer::Answered);
            response.reported.is_forwarded = true;
            if let Some(error) = inspected.error(&format!("{id}:")) {
                response.answer = Answer::InvalidResponse(error);
                response.response.status = Some(ResponseStatus::NotServing);
            } else {
                response.reported.rows = Some(inspected.rows(id.as_str())?);
                response.reported.index = inspected.index(id.as_str());
            }
            Some(response)
        };
        ids.iter().filter_map(one).collect()
    }
}

/// The index of the only controller that was inspected, and a note if something went wrong.
fn read_index(id: &MemberId, inspected: &Inspected) -> (Option<ModelIndex>, Option<Note>) {
    let index = inspected.index(id.as_str());
    let note = match inspected.failure() {
        Some(text) => Some(Note::BackendError {
            member: Some(id.clone()),
            text,
        }),
        None => index.is_none().then(|| Note::EvidenceMissing {
            what: LAG.to_owned(),
            why: "a controller does not report its index".to_owned(),
        }),
    };
    (index, note)
}

/// The JSON of a successful response, or the kind of error.
pub(super) fn checked<T: serde::de::DeserializeOwned>(reply: &Reply) -> Result<T, ControllerError> {
    let Some(wire) = reply.problem() else {
        return reply.json().map_err(ControllerError::Http);
    };
    match ErrorBody::of(&reply.body) {
        Some(problem) if problem.code == "SERVER_NOT_RUNNING_IN_HA_MODE" => {
            Err(ControllerError::NotClustered)
        }
        Some(problem) => Err(ControllerError::ErrorBody(
            reply.status,
            problem.code.clone(),
            problem.text(),
        )),
        None => Err(ControllerError::Http(wire)),
    }
}

/// Escapes an ID, so that as a regular expression it matches only itself.
fn escape_regex(id: &str) -> String {
    let mut pattern = String::new();
    for letter in id.chars() {
        if !letter.is_ascii_alphanumeric() && letter != '-' && letter != '_' {
            pattern.push('\\');
        }
        pattern.push(letter);
    }
    pattern
}

/// The membership according to one controller. Its list also contains controllers that are only connected to
/// it; these are left out.
pub(super) fn own_membership(node: &NodeResponse, current: &Membership) -> Option<Membership> {
    let rows = node.reported.rows.as_ref()?;
    let is_member = |row: &&MemberRow| {
        let id = MemberId::from(row.id.as_str());
        row.voter || !row.connected || current.member(&id).is_some()
    };
    Some(membership(rows.iter().filter(is_member)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escaped_id_matches_only_itself() {
        assert_eq!(escape_regex("ctrl-1"), "ctrl-1");
        assert_eq!(escape_regex("a.b*"), r"a\.b\*");
    }
}
