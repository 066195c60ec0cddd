//! The activity of a cluster: elections, findings, changes and snapshots on one timeline.

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeOwned, Error as _},
};
use serde_json::Value;

use crate::types::{
    ChangeId, ChangeState, ClusterName, FindingCode, MemberId, Severity, Term, Timestamp,
};

/// One line of the activity list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub id: u64,
    pub at: Timestamp,
    pub cluster: ClusterName,
    #[serde(flatten)]
    pub what: EventKind,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "event")]
pub enum EventKind {
    LeaderAgreed {
        member: MemberId,
        term: Option<Term>,
    },
    LeaderLost {
        member: MemberId,
    },
    FindingRaised {
        #[serde(deserialize_with = "from_name")]
        code: FindingCode,
        member: Option<MemberId>,
        severity: Severity,
        text: String,
    },
    FindingCleared {
        #[serde(deserialize_with = "from_name")]
        code: FindingCode,
        member: Option<MemberId>,
        text: String,
    },
    MembershipChanged {
        text: String,
    },
    /// A decision of the cluster's policy, or its pause.
    Policy {
        text: String,
    },
    Change {
        /// On the wire, `id` is the ID of the event itself.
        #[serde(rename = "change")]
        id: ChangeId,
        #[serde(deserialize_with = "from_name")]
        state: ChangeState,
        text: String,
        actor: String,
        ticket: Option<String>,
    },
}

/// Reads a large enum through a `Value`. Directly inside a tagged enum, serde would add a second copy
/// of its names, matched byte by byte, to the browser's program.
fn from_name<'de, D: Deserializer<'de>, T: DeserializeOwned>(from: D) -> Result<T, D::Error> {
    let name = Value::String(String::deserialize(from)?);
    T::deserialize(&name).map_err(D::Error::custom)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn event_kinds_survive_serialization() {
        let member = MemberId::from("n1");
        let kinds = [
            EventKind::LeaderAgreed {
                member: member.clone(),
                term: Some(Term(4)),
            },
            EventKind::LeaderLost {
                member: member.clone(),
            },
            EventKind::FindingRaised {
                code: FindingCode::MemberUnreachable,
                member: Some(member.clone()),
                severity: Severity::Warning,
                text: "n1 does not respond.".to_owned(),
            },
            EventKind::FindingCleared {
                code: FindingCode::MemberUnreachable,
                member: Some(member),
                text: "n1 answers again.".to_owned(),
            },
            EventKind::MembershipChanged {
                text: "n2 is now a voter.".to_owned(),
            },
            EventKind::Change {
                id: ChangeId("c-1".to_owned()),
                state: ChangeState::Running,
                text: "Promote n2".to_owned(),
                actor: "ada".to_owned(),
                ticket: None,
            },
        ];
        for what in kinds {
            let event = Event {
                id: 7,
                at: Timestamp::from_unix_ms(1_795_270_972_412),
                cluster: ClusterName("demo".to_owned()),
                what,
            };
            let json = serde_json::to_string(&event).unwrap();
            assert_eq!(serde_json::from_str::<Event>(&json).unwrap(), event);
            let json = serde_json::to_string(&event.what).unwrap();
            assert_eq!(
                serde_json::from_str::<EventKind>(&json).unwrap(),
                event.what
            );
        }
    }

    #[test]
    fn event_without_required_field_is_refused() {
        let error = serde_json::from_str::<EventKind>(r#"{"event":"leader_lost"}"#).unwrap_err();
        assert!(
            error.to_string().starts_with("missing field `member`"),
            "{error}"
        );
    }
}
