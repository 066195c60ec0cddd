//! Access tables: every role with every action, and with every decision on a waiting change. Each refusal
//! is audited. A new role or action without a line here fails.

use quorate_control::{ChangeParameters, Control, ControlError, Decision, Operator};
use quorate_domain::permission::roles_with;
use quorate_model::{AccessRole, Action, Permission, RecoveryOperation, Verb, audit::EntryKind};

use crate::{
    approvals,
    fixture::{CLUSTER, Fixture, person, promote},
};

/// Which role can request which actions.
const ALLOWED_ACTIONS: [(AccessRole, &[Verb]); 6] = [
    (AccessRole::Viewer, &[]),
    (
        AccessRole::Operator,
        &[
            Verb::AddLearner,
            Verb::Promote,
            Verb::Transfer,
            Verb::Snapshot,
            Verb::Defragment,
            Verb::CheckIntegrity,
            Verb::Compact,
            Verb::Disarm,
        ],
    ),
    (
        AccessRole::Admin,
        &[
            Verb::AddLearner,
            Verb::Promote,
            Verb::Demote,
            Verb::Remove,
            Verb::Transfer,
            Verb::Snapshot,
            Verb::Defragment,
            Verb::CheckIntegrity,
            Verb::Compact,
            Verb::Disarm,
            Verb::AcceptCluster,
            Verb::Recover,
        ],
    ),
    (AccessRole::Approver, &[]),
    (AccessRole::Auditor, &[]),
    (AccessRole::Maintainer, &[]),
];

fn action(verb: Verb) -> Action {
    let member = || "n4".into();
    match verb {
        Verb::AddLearner => Action::AddLearner {
            address: "10.0.0.9:7000".to_owned(),
            member: None,
        },
        Verb::Promote => Action::Promote { member: member() },
        Verb::Demote => Action::Demote { member: member() },
        Verb::Remove => Action::Remove { member: member() },
        Verb::Transfer => Action::Transfer {
            member: Some(member()),
        },
        Verb::Snapshot => Action::Snapshot,
        Verb::Defragment => Action::Defragment { member: member() },
        Verb::CheckIntegrity => Action::CheckIntegrity,
        Verb::Compact => Action::Compact,
        Verb::Disarm => Action::Disarm,
        Verb::AcceptCluster => Action::AcceptCluster,
        Verb::Recover => Action::Recover {
            operation: RecoveryOperation::Verify,
        },
    }
}

#[tokio::test]
async fn every_role_requests_only_actions_in_table() {
    assert_eq!(
        ALLOWED_ACTIONS.map(|(role, _)| role),
        AccessRole::ALL,
        "a line for each role"
    );
    let every = ALLOWED_ACTIONS
        .iter()
        .find(|(role, _)| *role == AccessRole::Admin)
        .unwrap()
        .1;
    assert_eq!(every, Verb::ALL, "administrators may ask for everything");
    let fixture = Fixture::small().await;
    let mut expected = Vec::new();
    for (role, may) in ALLOWED_ACTIONS {
        let operator = person(role.as_str(), role);
        for verb in Verb::ALL {
            // Deliberately incomplete, so that nothing runs: no reason, and no previewed state.
            let asked = ChangeParameters::default();
            let answer = fixture
                .control
                .changes
                .submit(&operator, CLUSTER, &action(verb), &asked)
                .await;
            let refused = matches!(answer, Err(ControlError::NotAllowed { .. }));
            assert_eq!(
                refused,
                !may.contains(&verb),
                "{role:?} {verb:?}: {answer:?}"
            );
            assert!(answer.is_err(), "{role:?} {verb:?}");
            if refused {
                expected.push((verb.as_str().to_owned(), operator.actor.name.clone()));
            }
        }
    }
    let story = fixture.story().await;
    assert!(story.iter().all(|entry| entry.kind == EntryKind::Refusal));
    assert!(story.iter().all(|entry| !entry.grants.is_empty()));
    let recorded: Vec<(String, String)> = story
        .into_iter()
        .map(|entry| (entry.action, entry.actor.name))
        .collect();
    assert_eq!(recorded, expected);
    assert!(fixture.cluster.sent().is_empty());
}

/// Decisions on another person's waiting change, and the permission each needs.
const DECISIONS: [(&str, Permission); 3] = [
    ("approve", Permission::Approve),
    ("deny", Permission::Approve),
    ("cancel", Permission::Administer),
];

async fn decide(
    control: &Control,
    operator: &Operator,
    word: &str,
    id: &str,
) -> Result<(), ControlError> {
    let decision = Decision {
        reason: "looked at it".to_owned(),
        digest: None,
    };
    let said = match word {
        "approve" => control.changes.approve(operator, id, &decision).await,
        "deny" => control.changes.deny(operator, id, &decision).await,
        _ => control.changes.cancel(operator, id, &decision).await,
    };
    said.map(|_| ())
}

#[tokio::test]
async fn every_role_decides_pending_changes_as_in_table() {
    // Two approvals are required, so that a single one starts nothing.
    let fixture = approvals::fixture(approvals::rule(2)).await;
    let mut refusals = 0;
    for role in AccessRole::ALL {
        let operator = person(role.as_str(), role);
        for (word, permission) in DECISIONS {
            let change = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
            let answer = decide(&fixture.control, &operator, word, &change.id.0).await;
            if roles_with(permission).contains(&role) {
                assert!(answer.is_ok(), "{role:?} {word}: {answer:?}");
            } else {
                let refused = matches!(answer, Err(ControlError::NotAllowed { .. }));
                assert!(refused, "{role:?} {word}: {answer:?}");
                refusals += 1;
                let last = fixture.entries().await.pop().unwrap();
                assert_eq!(
                    (last.kind, last.action.as_str(), last.actor.name.as_str()),
                    (EntryKind::Refusal, word, operator.actor.name.as_str())
                );
                assert_eq!(last.change.as_ref(), Some(&change.id));
            }
            // The requester cancels it, so that the next case starts again.
            let _over = decide(&fixture.control, &fixture.ada, "cancel", &change.id.0).await;
        }
    }
    assert_eq!(refusals, 3 * AccessRole::ALL.len() - 3);
    assert!(fixture.cluster.sent().is_empty());
}
