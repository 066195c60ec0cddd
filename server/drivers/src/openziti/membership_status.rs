//! Decides which of the listed controllers are members. A controller lists its Raft configuration
//! and also, as non-voters, all other controllers that are connected to it: a new one, one that was
//! just removed, or one that never was a member. No I/O.

use std::collections::BTreeSet;

use quorate_limits::MEMBERS;
use quorate_model::{MemberId, Membership};

use super::{
    answers::{MemberRow, membership},
    probe::NodeResponse,
};
use crate::common::node::membership_source;

/// Evidence about members besides the lists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct MembershipEvidence {
    /// Members according to an event, or added by Quorate: ID and address.
    pub members: BTreeSet<(String, String)>,
    /// Not members according to an event, or removed by Quorate.
    pub removed: BTreeSet<String>,
}

impl MembershipEvidence {
    /// Stores the member list of a cluster event, which contains all members by ID and address.
    pub fn learn_all(&mut self, members: BTreeSet<(String, String)>) {
        let lost = self.members.iter().filter(|one| !members.contains(*one));
        let lost: Vec<String> = lost.map(|(id, _)| id.clone()).collect();
        self.removed.extend(lost);
        self.removed
            .retain(|id| !members.iter().any(|(member, _)| member == id));
        self.members = members;
        self.trim();
    }

    pub fn learn_added(&mut self, id: &str, address: &str) {
        self.removed.remove(id);
        self.members.insert((id.to_owned(), address.to_owned()));
    }

    pub fn learn_removed(&mut self, id: &str) {
        self.members.retain(|(member, _)| member != id);
        self.removed.insert(id.to_owned());
        self.trim();
    }

    /// Limits the memory for former members, in case a cluster reports other members at every poll.
    fn trim(&mut self) {
        while self.removed.len() > 2 * MEMBERS.most_usize() {
            self.removed.pop_first();
        }
    }
}

/// Whether a listed controller is a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MembershipStatus {
    Member,
    /// It may be a member or only connected.
    Unconfirmed,
    /// It is only connected.
    NotMember,
}

/// The current membership, and which members are uncertain.
#[derive(Clone, Debug)]
pub(super) struct CurrentMembers {
    pub membership: Membership,
    pub unconfirmed: Vec<MemberId>,
    /// Controllers that are only connected: ID and control address.
    pub non_members: Vec<(String, String)>,
}

/// The current membership: the leader's, else that of the voter with the highest index.
pub(super) fn current_members(
    own: &[&NodeResponse],
    evidence: &MembershipEvidence,
) -> Option<CurrentMembers> {
    let source = membership_source(own)?;
    let mut unconfirmed = Vec::new();
    let mut non_members = Vec::new();
    let mut members: Vec<&MemberRow> = Vec::new();
    for row in source.reported.rows.iter().flatten() {
        match classify_row(row, source, own, evidence) {
            MembershipStatus::Member => members.push(row),
            MembershipStatus::Unconfirmed => {
                members.push(row);
                unconfirmed.push(MemberId::from(row.id.as_str()));
            }
            MembershipStatus::NotMember => {
                non_members.push((row.id.clone(), row.address.clone()));
            }
        }
    }
    Some(CurrentMembers {
        membership: membership(members),
        unconfirmed,
        non_members,
    })
}

/// Classifies `row` of the list of `source`, using the responses of all others.
pub(super) fn classify_row(
    row: &MemberRow,
    source: &NodeResponse,
    responses: &[&NodeResponse],
    evidence: &MembershipEvidence,
) -> MembershipStatus {
    // Only members are listed as voters, or while they are not connected.
    if row.voter || !row.connected {
        return MembershipStatus::Member;
    }
    let id = MemberId::from(row.id.as_str());
    if evidence
        .members
        .contains(&(row.id.clone(), row.address.clone()))
    {
        return MembershipStatus::Member;
    }
    let others = || responses.iter().filter(|other| other.id() != source.id());
    let listed_apart = others().any(|other| {
        let apart = |listed: &MemberRow| !listed.connected && listed.address == row.address;
        // A controller that lags may still list a removed member.
        is_caught_up(other, source) && other.row(&id).is_some_and(apart)
    });
    let own_response =
        others().find(|other| other.id() == Some(&id) && other.reported.rows.is_some());
    if listed_apart {
        return MembershipStatus::Member;
    }
    if evidence.removed.contains(&row.id) {
        return MembershipStatus::NotMember;
    }
    match own_response.map(|own| own.own_row()) {
        // It lists itself only if its own configuration contains it, and with the role it has
        // there.
        Some(Some(own)) if own.voter == row.voter && own.address == row.address => {
            return MembershipStatus::Member;
        }
        Some(Some(_)) => return MembershipStatus::Unconfirmed,
        Some(None) => return MembershipStatus::NotMember,
        None => {}
    }
    let unlisted = others().any(|other| is_caught_up(other, source) && other.row(&id).is_none());
    if unlisted {
        MembershipStatus::NotMember
    } else {
        MembershipStatus::Unconfirmed
    }
}

/// Whether `other` has the same voters as `source` and at least its index.
fn is_caught_up(other: &NodeResponse, source: &NodeResponse) -> bool {
    let voters = |node: &NodeResponse| -> Option<BTreeSet<String>> {
        let rows = node.reported.rows.as_ref()?.iter();
        Some(
            rows.filter(|row| row.voter)
                .map(|row| row.id.clone())
                .collect(),
        )
    };
    let same = other.reported.rows.is_some() && voters(other) == voters(source);
    let timeline = |node: &NodeResponse| {
        node.reported
            .index
            .as_ref()
            .and_then(|index| index.timeline.clone())
    };
    let level = match (other.index(), source.index()) {
        (Some(other), Some(source)) => other >= source,
        _ => true,
    };
    same && level && timeline(other) == timeline(source)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::Answer;
    use serde_json::json;
    use url::Url;

    use super::*;

    fn row(id: &str, voter: bool, connected: bool) -> MemberRow {
        serde_json::from_value(json!({
            "id": id, "address": format!("tls:{id}:1"), "voter": voter,
            "leader": id == "c1", "connected": connected, "readOnly": false
        }))
        .unwrap()
    }

    fn response(id: &str, rows: Vec<MemberRow>) -> NodeResponse {
        let url = Url::parse(&format!("https://{id}:1280")).unwrap();
        let mut response = NodeResponse::new(url, Some(id.into()), Answer::Answered);
        response.reported.rows = Some(rows);
        response
    }

    fn voters(connected: bool) -> Vec<MemberRow> {
        ["c1", "c2", "c3"]
            .iter()
            .map(|id| row(id, true, connected))
            .collect()
    }

    fn with_x(connected: bool) -> Vec<MemberRow> {
        let mut rows = voters(true);
        rows.push(row("x", false, connected));
        rows
    }

    #[test]
    fn accident_37_connected_controller_needs_proof_of_membership() {
        let leader = response("c1", with_x(true));
        let x = row("x", false, true);
        let cases: [(
            &str,
            Vec<NodeResponse>,
            MembershipEvidence,
            MembershipStatus,
        ); 7] = [
            (
                "nobody else says anything",
                vec![],
                MembershipEvidence::default(),
                MembershipStatus::Unconfirmed,
            ),
            (
                "all are connected to it",
                vec![response("c2", with_x(true))],
                MembershipEvidence::default(),
                MembershipStatus::Unconfirmed,
            ),
            (
                "a follower lists it without being connected",
                vec![response("c2", with_x(false))],
                MembershipEvidence::default(),
                MembershipStatus::Member,
            ),
            (
                "a follower that is level does not list it",
                vec![response("c2", voters(true))],
                MembershipEvidence::default(),
                MembershipStatus::NotMember,
            ),
            (
                "it does not list itself",
                vec![response("x", voters(true))],
                MembershipEvidence::default(),
                MembershipStatus::NotMember,
            ),
            (
                "it lists itself so",
                vec![response("x", with_x(true))],
                MembershipEvidence::default(),
                MembershipStatus::Member,
            ),
            (
                "it lists itself, and was seen to go",
                vec![response("x", with_x(true))],
                MembershipEvidence {
                    removed: ["x".to_owned()].into(),
                    ..MembershipEvidence::default()
                },
                MembershipStatus::NotMember,
            ),
        ];
        for (name, mut responses, evidence, expected) in cases {
            responses.push(leader.clone());
            let responses: Vec<&NodeResponse> = responses.iter().collect();
            assert_eq!(
                classify_row(&x, &leader, &responses, &evidence),
                expected,
                "{name}"
            );
        }
    }

    #[test]
    fn evidence_stays_until_a_newer_event() {
        let mut evidence = MembershipEvidence::default();
        let pair = |id: &str| (id.to_owned(), format!("tls:{id}:1"));
        evidence.learn_all([pair("c1"), pair("x")].into());
        evidence.learn_all([pair("c1")].into());
        assert!(evidence.removed.contains("x"));
        evidence.learn_added("x", "tls:x:1");
        assert!(evidence.members.contains(&pair("x")) && !evidence.removed.contains("x"));
        evidence.learn_removed("x");
        assert!(evidence.removed.contains("x"));
    }
}
