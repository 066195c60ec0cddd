//! Issues that several backends have. No I/O.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use quorate_model::{Answer, MemberId, Note, Observation, ResponseStatus, Revision};

use super::node::NodeResponse;
use crate::http::{Connections, plain_http};

/// Addresses that use plain HTTP, and those with an invalid response.
pub(crate) fn about_addresses<'a, S: 'a>(
    responses: impl IntoIterator<Item = &'a NodeResponse<S>>,
) -> Vec<Note> {
    let mut notes: Vec<Note> = Vec::new();
    for node in responses {
        notes.extend(plain_http(&node.url));
        if let Answer::InvalidResponse(why) = &node.answer {
            notes.push(Note::InvalidResponse {
                address: node.address(),
                why: why.clone(),
            });
        }
    }
    notes
}

/// Quotes the errors and unknown states with which members respond. Their addresses are right, so this
/// replaces the note about an invalid response there.
pub(crate) fn quote_member_errors(observation: &mut Observation) {
    let Some(membership) = &observation.membership else {
        return;
    };
    for node in &observation.nodes {
        if let Answer::InvalidResponse(text) = &node.answer
            && node.response.status == Some(ResponseStatus::NotServing)
            && membership.member(&node.id).is_some()
        {
            observation.notes.retain(|note| {
                !matches!(note, Note::InvalidResponse { address, .. } if node.asked.as_ref() == Some(address))
            });
            observation.notes.push(Note::BackendError {
                member: Some(node.id.clone()),
                text: text.clone(),
            });
        }
    }
}

/// The end of Quorate's own client certificate.
pub(crate) fn client_certificate(connections: &Connections) -> Option<Note> {
    let at = connections.client_certificate_expires()?;
    Some(Note::ClientCertificateExpires { at })
}

pub(crate) fn views_differ(members: impl IntoIterator<Item = MemberId>) -> Option<Note> {
    let members: Vec<MemberId> = members.into_iter().collect();
    (!members.is_empty()).then_some(Note::ViewsDiffer { members })
}

/// A new membership reaches all members within this time, also on a busy machine.
const REPLICATION_TIME: Duration = Duration::from_secs(2);

/// Members whose membership differs from the leader's, with the revision that they have, and since
/// when. For backends whose members are not polled twice in one poll.
#[derive(Debug, Default)]
pub(crate) struct DifferingViews(BTreeMap<MemberId, (Revision, Instant)>);

impl DifferingViews {
    /// Replaces them by those of this poll. Only members that keep the same wrong revision for longer
    /// than replication takes are reported.
    pub(crate) fn replace(&mut self, found: BTreeMap<MemberId, Revision>) -> Option<Note> {
        let mut before = std::mem::take(&mut self.0);
        let now = Instant::now();
        for (id, revision) in found {
            let known = before.remove(&id).filter(|(known, _)| *known == revision);
            let since = known.map_or(now, |(_, since)| since);
            self.0.insert(id, (revision, since));
        }
        let lasting = self
            .0
            .iter()
            .filter(|(_, (_, since))| now.saturating_duration_since(*since) >= REPLICATION_TIME);
        views_differ(lasting.map(|(id, _)| id.clone()))
    }
}
