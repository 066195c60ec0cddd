#![allow(clippy::unwrap_used)]

use quorate_model::{Actor, Approval, AuthMethod, MemberId, ReasonCode, Revision, Term, Verdict};

use super::*;

fn rule(clusters: &str, tags: &str, actions: &[Verb], approvals: u32) -> Rule {
    let words = |text: &str| text.split_whitespace().map(str::to_owned).collect();
    Rule {
        selector: ClusterSelector {
            clusters: words(clusters),
            tags: words(tags),
        },
        actions: actions.to_vec(),
        approvals,
        expires_after_ms: 3_600_000,
        execute_within_ms: 300_000,
    }
}

fn basis() -> PreviewBasis {
    PreviewBasis {
        action: None,
        revision: Revision::from("a91f"),
        leader: Some(MemberId::from("n1")),
        term: Some(Term(41)),
        verdict: Verdict::Ok,
        reasons: vec![ReasonCode::EvenVoters],
        subjects: std::collections::BTreeSet::new(),
        target: None,
    }
}

#[test]
fn rule_covers_its_clusters_tags_and_actions_only() {
    let name = ClusterName::from("vault-eu");
    let tags = ["prod".to_owned(), "eu".to_owned()];
    let remove = [Verb::Remove];
    for (rule, verb, expected) in [
        (rule("*", "", &remove, 1), Verb::Remove, Some(1)),
        (rule("*", "", &remove, 1), Verb::Promote, None),
        (rule("*", "", &remove, 0), Verb::Remove, None),
        (rule("vault-eu", "", &remove, 2), Verb::Remove, Some(2)),
        (rule("vault-us", "", &remove, 2), Verb::Remove, None),
        (rule("", "", &remove, 2), Verb::Remove, None),
        (rule("*", "prod", &remove, 1), Verb::Remove, Some(1)),
        (rule("*", "test prod", &remove, 1), Verb::Remove, Some(1)),
        (rule("*", "test", &remove, 1), Verb::Remove, None),
        (rule("*", "", &Verb::ALL, 3), Verb::Snapshot, Some(3)),
    ] {
        let found = demand(std::slice::from_ref(&rule), &name, &tags, verb);
        assert_eq!(
            found.map(|needed| needed.approvals),
            expected,
            "{rule:?} {verb:?}"
        );
    }
}

#[test]
fn strictest_part_of_each_rule_applies() {
    let mut short = rule("*", "", &[Verb::Remove], 1);
    short.expires_after_ms = 60_000;
    let mut many = rule("*", "", &Verb::ALL, 2);
    many.execute_within_ms = 1_000;
    let name = ClusterName::from("blue");
    let found = demand(&[short, many], &name, &[], Verb::Remove).unwrap();
    assert_eq!(
        found,
        ApprovalRequirement {
            approvals: 2,
            expires_after_ms: 60_000,
            execute_within_ms: 1_000,
        }
    );
}

#[test]
fn approval_transitions_match_the_table() {
    use Act::{Approve, ApproveLast, Begin, Deny, Expire, Lapse, MakeVoid, Withdraw};
    use Stage::{Approved, Begun, Denied, Expired, Void, Waiting, Withdrawn};
    let acts = [
        Approve,
        ApproveLast,
        Deny,
        Withdraw,
        Expire,
        MakeVoid,
        Begin,
        Lapse,
    ];
    let waiting = [
        Some(Waiting),
        Some(Approved),
        Some(Denied),
        Some(Withdrawn),
        Some(Expired),
        Some(Void),
        None,
        Some(Waiting),
    ];
    let approved = [
        None,
        None,
        None,
        Some(Withdrawn),
        Some(Expired),
        Some(Void),
        Some(Begun),
        Some(Waiting),
    ];
    for stage in Stage::ALL {
        let row = match stage {
            Waiting => waiting,
            Approved => approved,
            // Used once, or final.
            Begun | Denied | Expired | Void | Withdrawn => [None; 8],
        };
        for (act, expected) in acts.into_iter().zip(row) {
            assert_eq!(stage.after(act), expected, "{stage:?} {act:?}");
        }
    }
}

#[test]
fn approval_stages_map_to_change_states() {
    for stage in Stage::ALL {
        let open = matches!(stage, Stage::Waiting | Stage::Approved | Stage::Begun);
        assert_eq!(stage.shown().is_final(), !open, "{stage:?}");
        let read = Stage::of(stage.shown());
        // Both are shown as cancelled.
        assert!(read == stage || stage == Stage::Withdrawn, "{stage:?}");
    }
}

#[test]
fn rejects_own_repeated_and_late_approvals() {
    let approved = ["dana".to_owned()];
    let at = Timestamp::from_unix_ms;
    let desk = |stage| ApprovalContext {
        stage,
        until: at(1_000),
        requester: "ada",
        approved: &approved,
    };
    let waiting = desk(Stage::Waiting);
    for (person, now, approving, denying) in [
        ("erin", 999, None, None),
        (
            "ada",
            0,
            Some(Objection::OwnRequest),
            Some(Objection::OwnRequest),
        ),
        ("dana", 0, Some(Objection::AlreadyApproved), None),
        (
            "erin",
            1_000,
            Some(Objection::TooLate),
            Some(Objection::TooLate),
        ),
        (
            "ada",
            1_000,
            Some(Objection::TooLate),
            Some(Objection::TooLate),
        ),
    ] {
        assert_eq!(
            waiting.approval_objection(person, at(now)),
            approving,
            "{person} at {now}"
        );
        assert_eq!(
            waiting.decision_objection(person, at(now)),
            denying,
            "{person} at {now}"
        );
    }
    for stage in Stage::ALL
        .into_iter()
        .filter(|stage| *stage != Stage::Waiting)
    {
        let found = desk(stage).approval_objection("erin", at(0));
        assert_eq!(found, Some(Objection::NotWaiting), "{stage:?}");
    }
}

#[test]
fn any_difference_changes_the_approved_text() {
    let cluster = ClusterName::from("blue");
    let other = ClusterName::from("green");
    let action = Action::Remove {
        member: MemberId::from("n3"),
    };
    let another = Action::Remove {
        member: MemberId::from("n2"),
    };
    let seen = basis();
    let mut later = basis();
    later.term = Some(Term(42));
    let bound = Bound {
        change: "0193-a",
        cluster: &cluster,
        group: None,
        action: &action,
        issuer: "local",
        subject: "a-1",
        reason: "disk is replaced",
        ticket: Some("CHG-1"),
        basis: &seen,
        needed: 2,
    };
    assert_eq!(bound.canonical(), bound.canonical());
    let different = [
        Bound {
            change: "0193-b",
            ..bound
        },
        Bound {
            cluster: &other,
            ..bound
        },
        Bound {
            group: Some("7"),
            ..bound
        },
        Bound {
            action: &another,
            ..bound
        },
        Bound {
            issuer: "oidc",
            ..bound
        },
        Bound {
            subject: "a-2",
            ..bound
        },
        Bound {
            reason: "disk is replaced ",
            ..bound
        },
        Bound {
            ticket: None,
            ..bound
        },
        Bound {
            basis: &later,
            ..bound
        },
        Bound { needed: 1, ..bound },
    ];
    for other in different {
        assert_ne!(other.canonical(), bound.canonical(), "{other:?}");
    }
}

#[test]
fn lists_cluster_changes_since_approval_request() {
    let then = basis();
    assert_eq!(moved(&then, &basis()), Vec::<String>::new());
    let mut now = basis();
    now.term = Some(Term(42));
    assert_eq!(moved(&then, &now).len(), 1, "a new term under one leader");
    now.leader = Some(MemberId::from("n2"));
    assert_eq!(moved(&then, &now).len(), 1, "the leader says it");
    now.revision = Revision::from("b2");
    assert_eq!(moved(&then, &now).len(), 2);
    let mut better = basis();
    better.reasons.clear();
    assert!(
        moved(&then, &better).is_empty(),
        "a warning less is no move"
    );
    // Backends that report no terms.
    now = basis();
    now.term = None;
    assert!(moved(&then, &now).is_empty());
}

#[test]
fn approvals_survive_serialization() {
    let given = Approval {
        by: Actor {
            issuer: "local".to_owned(),
            subject: "0193".to_owned(),
            name: "dana".to_owned(),
            means: AuthMethod::Password,
        },
        at: Timestamp::from_unix_ms(1_795_270_972_412),
        reason: "seen".to_owned(),
        seq: 8,
    };
    let approvals = Approvals {
        requested_at: Timestamp::default(),
        needed: 2,
        until: Timestamp::from_unix_ms(1_795_270_973_000),
        digest: "ab".to_owned(),
        seq: Some(7),
        given: vec![given],
        denied: None,
    };
    let written = serde_json::to_string(&approvals).unwrap();
    assert_eq!(
        serde_json::from_str::<Approvals>(&written).unwrap(),
        approvals
    );
}
