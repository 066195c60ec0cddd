//! The action that a proof is valid for: exactly one request, identified by its digest. Does not
//! depend on users or methods.

use quorate_model::{Action, ChangeId, ClusterName, Plan, PlanRequest, PlanStepState, Verb};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::ChangeParameters;

/// Prefix of the digested text, so that no other digest can match.
const LABEL: &str = "quorate step-up, version 1";

/// An action that may need a step-up proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProtectedAction {
    /// A change of a cluster, as it was previewed.
    Change {
        cluster: ClusterName,
        action: Action,
        request: Box<ChangeParameters>,
    },
    /// Approval of another person's change; `basis` is the digest of what the approver was shown.
    Approve {
        change: ChangeId,
        basis: String,
        /// The approver's comment.
        reason: Option<String>,
        steps: Vec<String>,
    },
    /// A whole plan. `title` and `verbs` are those of its steps.
    Plan {
        cluster: ClusterName,
        request: Box<PlanRequest>,
        title: String,
        verbs: Vec<Verb>,
        steps: Vec<String>,
    },
    /// Approval of another person's plan; `basis` is its digest.
    ApprovePlan {
        plan: String,
        basis: String,
        reason: Option<String>,
        steps: Vec<String>,
    },
    /// The remaining steps of a paused plan; `basis` is its digest.
    ResumePlan {
        cluster: ClusterName,
        plan: String,
        basis: String,
        reason: Option<String>,
        title: String,
        verbs: Vec<Verb>,
        steps: Vec<String>,
    },
    /// A new passkey for the user.
    Passkey { name: String },
    /// A sign-in link for another person's account.
    Link { account: String },
    /// Erasing a person from the audit log, by stable ID or by name.
    Erase {
        subject: Option<String>,
        name: Option<String>,
        reason: String,
        /// Random. The digest is recorded, and the salt prevents that a guessed name can be checked against
        /// it.
        salt: String,
    },
    /// Signing the audit log again after suspected tampering.
    Acknowledge { reason: String },
    /// Downloading a snapshot, which contains all data of its cluster.
    Download {
        cluster: ClusterName,
        snapshot: String,
    },
}

impl ProtectedAction {
    /// SHA-256 of the canonical request, without the idempotency key.
    #[must_use]
    pub fn digest(&self) -> [u8; 32] {
        let text = match self {
            Self::Change {
                cluster,
                action,
                request,
            } => json!([
                LABEL,
                "change",
                cluster,
                request.group,
                action.verb().as_str(),
                action.member(),
                address(action),
                request.revision,
                request.fingerprint,
                request.reason,
                request.ticket
            ]),
            Self::Approve {
                change,
                basis,
                reason,
                ..
            } => json!([LABEL, "approve", change, basis, reason]),
            Self::Plan {
                cluster,
                request,
                verbs,
                ..
            } => json!([LABEL, "plan", cluster, request, verbs]),
            Self::ApprovePlan {
                plan,
                basis,
                reason,
                ..
            } => json!([LABEL, "approve plan", plan, basis, reason]),
            Self::ResumePlan {
                plan,
                basis,
                reason,
                verbs,
                ..
            } => json!([LABEL, "resume plan", plan, basis, reason, verbs]),
            Self::Passkey { name } => json!([LABEL, "passkey", name]),
            Self::Link { account } => json!([LABEL, "link", account]),
            Self::Erase {
                subject,
                name,
                reason,
                salt,
            } => json!([LABEL, "erase", subject, name, reason, salt]),
            Self::Acknowledge { reason } => json!([LABEL, "acknowledge", reason]),
            Self::Download { cluster, snapshot } => json!([LABEL, "download", cluster, snapshot]),
        };
        Sha256::digest(text.to_string().as_bytes()).into()
    }

    /// What will happen, where the summary leaves that open.
    #[must_use]
    pub fn steps(&self) -> &[String] {
        match self {
            Self::Approve { steps, .. }
            | Self::Plan { steps, .. }
            | Self::ApprovePlan { steps, .. }
            | Self::ResumePlan { steps, .. } => steps,
            _ => &[],
        }
    }

    /// A short summary: "remove n3 in vault-eu".
    #[must_use]
    pub fn summary(&self) -> String {
        match self {
            Self::Change {
                cluster,
                action,
                request,
            } => {
                let target = match &request.group {
                    Some(group) => format!("{cluster}, group {group}"),
                    None => cluster.to_string(),
                };
                let what = action
                    .member()
                    .map(ToString::to_string)
                    .or_else(|| address(action).map(str::to_owned))
                    .map(|what| format!(" {what}"))
                    .unwrap_or_default();
                format!("{}{what} in {target}", verb(action.verb()))
            }
            Self::Approve { change, .. } => format!("approve change {change}"),
            Self::Plan { cluster, title, .. } => format!("run the plan \"{title}\" in {cluster}"),
            Self::ApprovePlan { plan, .. } => format!("approve plan {plan}"),
            Self::ResumePlan { cluster, title, .. } => {
                format!("resume the plan \"{title}\" in {cluster}")
            }
            Self::Passkey { name } => format!("add the passkey {name}"),
            Self::Link { account } => format!("create a sign-in link for {account}"),
            // Without the name: this text is recorded and would identify the person forever.
            Self::Erase { .. } => "erase a person from the audit log".to_owned(),
            Self::Acknowledge { .. } => "acknowledge a problem of the audit log".to_owned(),
            Self::Download { cluster, .. } => format!("download a snapshot of {cluster}"),
        }
    }
}

/// The remaining steps, for a challenge or an audit entry. Both have a limited size.
pub(crate) fn steps_of(plan: &Plan) -> Vec<String> {
    const LISTED: usize = 50;
    let mut steps = plan
        .steps
        .iter()
        .filter(|step| step.state != PlanStepState::Done);
    let mut texts: Vec<String> = steps
        .by_ref()
        .take(LISTED)
        .map(|step| step.text.clone())
        .collect();
    let more = steps.count();
    texts.extend((more > 0).then(|| format!("And {more} more")));
    texts
}

fn address(action: &Action) -> Option<&str> {
    match action {
        Action::AddLearner { address, .. } => Some(address),
        _ => None,
    }
}

const fn verb(verb: Verb) -> &'static str {
    match verb {
        Verb::AddLearner => "add learner",
        Verb::Promote => "promote",
        Verb::Demote => "demote",
        Verb::Remove => "remove",
        Verb::Transfer => "transfer leadership to",
        Verb::Snapshot => "take a snapshot",
        Verb::Defragment => "defragment",
        Verb::CheckIntegrity => "check the integrity",
        Verb::Compact => "compact",
        Verb::Disarm => "disarm the alarms",
        Verb::AcceptCluster => "accept the cluster",
        Verb::Recover => "recover",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn remove(
        change: impl FnOnce(&mut ClusterName, &mut String, &mut ChangeParameters),
    ) -> ProtectedAction {
        let mut cluster = ClusterName::from("blue");
        let mut member = "n3".to_owned();
        let mut request = ChangeParameters {
            fingerprint: Some("q1.x".to_owned()),
            reason: "disk is broken".to_owned(),
            ..ChangeParameters::default()
        };
        change(&mut cluster, &mut member, &mut request);
        ProtectedAction::Change {
            cluster,
            action: Action::Remove {
                member: member.into(),
            },
            request: Box::new(request),
        }
    }

    #[test]
    fn digest_covers_every_part_of_request() {
        let digest = remove(|_, _, _| {}).digest();
        let others = [
            remove(|cluster, _, _| *cluster = "green".into()),
            remove(|_, member, _| *member = "n2".to_owned()),
            remove(|_, _, request| request.fingerprint = Some("q1.y".to_owned())),
            remove(|_, _, request| request.revision = Some("7".to_owned())),
            remove(|_, _, request| request.group = Some("1".to_owned())),
            remove(|_, _, request| request.reason = "another".to_owned()),
            remove(|_, _, request| request.ticket = Some("T-1".to_owned())),
            ProtectedAction::Change {
                cluster: "blue".into(),
                action: Action::Demote {
                    member: "n3".into(),
                },
                request: Box::new(ChangeParameters {
                    fingerprint: Some("q1.x".to_owned()),
                    reason: "disk is broken".to_owned(),
                    ..ChangeParameters::default()
                }),
            },
        ];
        for other in others {
            assert_ne!(other.digest(), digest, "{other:?}");
        }
        let repeated = remove(|_, _, request| request.idempotency_key = Some("k".to_owned()));
        assert_eq!(repeated.digest(), digest);
    }

    #[test]
    fn protected_action_has_short_summary() {
        assert_eq!(remove(|_, _, _| {}).summary(), "remove n3 in blue");
        let grouped = remove(|_, _, request| request.group = Some("7".to_owned()));
        assert_eq!(grouped.summary(), "remove n3 in blue, group 7");
    }
}
