#![allow(clippy::expect_used)]

use quorate_model::{
    Action, Answer, Issue, IssueCode, Kind, MemberId, Note, ResponseStatus, Role, StoreSize,
};

use crate::test_cluster::TestCluster;

fn etcd(voters: &[&str]) -> TestCluster {
    let mut cluster = TestCluster::voters(1);
    cluster.kind = Kind::Etcd;
    let others = voters.iter().filter(|id| **id != "n1");
    others.fold(cluster, |cluster, id| cluster.with(id, Role::Voter))
}

/// The first issue on the page, after enough time for silence to become one.
fn first(cluster: TestCluster) -> Issue {
    let view = cluster.poll().later(6_000).poll().view();
    view.issues.into_iter().next().expect("an issue")
}

fn actions(issue: &Issue) -> Vec<Action> {
    let steps = issue.next_steps.iter();
    steps.filter_map(|step| step.action.clone()).collect()
}

#[test]
fn c1_replacement_steps_lead_to_the_next() {
    let dead = first(etcd(&["n1", "n2", "n3"]).silent("n2"));
    let remove = Action::Remove {
        member: "n2".into(),
    };
    assert_eq!(actions(&dead), [remove]);

    let two = || etcd(&["n1", "n3"]);
    let add = Action::AddLearner {
        address: String::new(),
        member: None,
    };
    assert_eq!(actions(&first(two())), [add]);

    let added = first(two().learner("n4").answer("n4", Answer::NotStarted));
    let command = added.next_steps[0].command.as_deref().expect("a command");
    assert!(command.contains("--initial-cluster n1="), "{command}");

    let level = first(two().learner("n4"));
    let promote = Action::Promote {
        member: "n4".into(),
    };
    assert_eq!(actions(&level), [promote]);
}

#[test]
fn learner_that_is_gone_is_removed_before_another_is_added() {
    let cluster = etcd(&["n1", "n3"]).learner("n4").silent("n4");
    let view = cluster.poll().later(6_000).poll().view();
    let steps = view.issues.iter().flat_map(actions);
    let remove = Action::Remove {
        member: "n4".into(),
    };
    assert_eq!(steps.collect::<Vec<_>>(), [remove]);
}

fn with_store(cluster: TestCluster, id: &str, bytes: u64, bytes_in_use: u64) -> TestCluster {
    cluster.says(id, |says| {
        says.store = Some(StoreSize {
            bytes,
            bytes_in_use,
            quota_bytes: 1_000,
        });
    })
}

#[test]
fn full_store_is_repaired_step_by_step() {
    let defragment = |id: &str| Action::Defragment { member: id.into() };
    let alarm = Note::Alarm {
        member: Some("n2".into()),
        alarm: "NOSPACE".to_owned(),
    };
    let sizes = |sizes: [(u64, u64); 3]| {
        let members = ["n1", "n2", "n3"].into_iter().zip(sizes);
        members.fold(
            etcd(&["n1", "n2", "n3"]),
            |cluster, (id, (size, in_use))| with_store(cluster, id, size, in_use),
        )
    };
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(defragment);
    let transfer = Action::Transfer {
        member: Some("n2".into()),
    };
    let table = [
        (
            [(990, 980), (980, 980), (900, 900)],
            vec![
                Action::Compact,
                n2.clone(),
                n3.clone(),
                transfer.clone(),
                n1.clone(),
            ],
        ),
        (
            [(990, 300), (980, 300), (900, 300)],
            vec![n2, n3.clone(), transfer.clone(), n1.clone()],
        ),
        ([(990, 300), (300, 300), (900, 300)], vec![n3, transfer, n1]),
        ([(300, 300), (300, 300), (300, 300)], vec![]),
    ];
    for (stores, mut expected) in table {
        if !expected.is_empty() {
            let found = first(sizes(stores));
            assert_eq!(found.code, IssueCode::StoreNearlyFull);
            assert_eq!(actions(&found), expected);
        }
        let found = first(sizes(stores).note(alarm.clone()));
        expected.push(Action::Disarm);
        assert_eq!(found.code, IssueCode::BackendAlarm);
        assert_eq!(actions(&found), expected);
    }
}

#[test]
fn alarm_of_a_removed_member_is_disarmed() {
    let corrupt = |member: &str| {
        first(etcd(&["n1", "n2", "n3"]).note(Note::Alarm {
            member: Some(member.into()),
            alarm: "CORRUPT".to_owned(),
        }))
    };
    let remove = Action::Remove {
        member: "n3".into(),
    };
    assert_eq!(actions(&corrupt("n3")), [remove, Action::Disarm]);
    assert_eq!(actions(&corrupt("n4")), [Action::Disarm]);
}

#[test]
fn same_alarm_of_several_members_is_one_issue() {
    let full = |member: &str| Note::Alarm {
        member: Some(member.into()),
        alarm: "NOSPACE".to_owned(),
    };
    let cluster = etcd(&["n1", "n2", "n3"]).note(full("n2")).note(full("n3"));
    let issues = cluster.view().issues;
    assert_eq!(issues.len(), 1, "{issues:?}");
    let text = &issues[0].text;
    assert!(text.starts_with("The store of n2 and n3 is full"), "{text}");
}

fn hint(cluster: TestCluster) -> String {
    first(cluster.poll().later(4_000).poll().later(4_000))
        .hint
        .expect("steps")
}

#[test]
fn lost_quorum_names_the_fewest_voters_to_start() {
    let two_down = etcd(&["n1", "n2", "n3"]).silent("n2").silent("n3");
    assert!(hint(two_down).starts_with("Start n2 or n3. Leave n1 running. Only if"));
    let five = ["n2", "n3", "n4", "n5"].into_iter();
    let four_down = five.fold(TestCluster::voters(5), TestCluster::silent);
    assert!(hint(four_down).starts_with("Start two of these voters: n2, n3, n4 and n5."));
}

#[test]
fn emptied_voter_needs_its_data_to_end_an_outage() {
    let hint = hint(TestCluster::voters(3).emptied("n2").silent("n3"));
    let start = "Start n2 or n3. n2 counts only if you start it with its existing data directory.";
    assert!(hint.starts_with(start), "{hint}");
}

#[test]
fn unsealing_comes_first_and_may_suffice() {
    let cluster = TestCluster::voters(3).openbao().silent("n2");
    let cluster = cluster.answer("n3", Answer::Sealed);
    let expected = "Unseal n3 at its own address. If unsealing hangs, restart that node: an emptied node with retry_join can look sealed until it restarts. Leave n1 running.";
    assert_eq!(hint(cluster), expected);
}

/// The issue about a full store, on a cluster whose leader `n1` and voter `n3` are full.
fn full_store(cluster: TestCluster) -> Issue {
    let cluster = with_store(with_store(cluster, "n1", 990, 980), "n3", 990, 980);
    let cluster = cluster.note(Note::Alarm {
        member: Some("n1".into()),
        alarm: "NOSPACE".to_owned(),
    });
    let view = cluster.poll().later(6_000).poll().view();
    let alarm = view.issue(IssueCode::BackendAlarm);
    alarm.expect("the alarm").clone()
}

#[test]
fn missing_voter_comes_before_defragmenting() {
    let found = full_store(etcd(&["n1", "n2", "n3"]).silent("n2"));
    let verbs: Vec<_> = actions(&found)
        .iter()
        .map(|action| action.verb().as_str())
        .collect();
    let expected = [
        "remove",
        "compact",
        "defragment",
        "transfer",
        "defragment",
        "disarm",
    ];
    assert_eq!(verbs, expected);
    let hint = found.hint.expect("steps");
    let start = "Start n2 again. If n2 does not come back, remove it. Compact";
    assert!(hint.starts_with(start), "{hint}");
}

#[test]
fn full_learner_is_removed_before_disarming() {
    let cluster = etcd(&["n1", "n2", "n3"]).learner("n4");
    let found = full_store(with_store(cluster, "n4", 990, 980));
    let remove = Action::Remove {
        member: "n4".into(),
    };
    assert!(
        actions(&found).ends_with(&[remove, Action::Disarm]),
        "{found:?}"
    );
}

#[test]
fn later_step_that_stays_refused_is_not_offered() {
    // Leadership does not go to an older version.
    let versions = [("n1", "3.6.0"), ("n2", "3.5.0"), ("n3", "3.5.0")].into_iter();
    let cluster = versions.fold(etcd(&["n1", "n2", "n3"]), |cluster, (id, version)| {
        cluster.says(id, |report| report.version = Some(version.to_owned()))
    });
    let found = full_store(cluster);
    let defragment = |id: &str| Action::Defragment { member: id.into() };
    let offered = [Action::Compact, defragment("n2"), defragment("n3")];
    assert_eq!(actions(&found), offered);
    let transfer = &found.next_steps[3];
    assert!(transfer.text.contains("not possible now"), "{transfer:?}");
}

#[test]
fn autopilot_adds_only_what_nothing_else_explains() {
    let report = |cluster: TestCluster, id: &str, is_trailing: bool| {
        let note = Note::UnhealthyMembers {
            members: vec![id.into()],
            trailing: is_trailing
                .then(|| MemberId::from(id))
                .into_iter()
                .collect(),
        };
        let view = cluster.note(note).view();
        let found = view.issue(IssueCode::BackendUnhealthy);
        found.and_then(|issue| issue.hint.clone())
    };
    let settled = || TestCluster::voters(3).openbao().poll().later(6_000);
    assert_eq!(report(settled(), "removed", true), None);
    assert_eq!(report(settled().names("n3", None), "n3", true), None);
    let trailing = report(settled(), "n3", true).expect("steps");
    assert!(trailing.starts_with("Increase max_trailing_logs"));
    let other = report(settled(), "n3", false).expect("steps");
    assert!(!other.contains("max_trailing_logs"), "{other}");
}

#[test]
fn surviving_learner_is_left_running() {
    let cluster = TestCluster::voters(3).learner("n4");
    let voters = ["n1", "n2", "n3"].into_iter();
    let hint = hint(voters.fold(cluster, TestCluster::silent));
    let start = "Start two of these voters: n1, n2 and n3. Leave n4 running. Only if";
    assert!(hint.starts_with(start), "{hint}");
}

#[test]
fn timeout_is_not_taken_for_a_stopped_process() {
    let frozen = |cluster: TestCluster| {
        let cluster = cluster.silent("n3");
        cluster.response("n3", |response| {
            response.status = Some(ResponseStatus::Timeout)
        })
    };
    assert!(hint(frozen(TestCluster::voters(3))).starts_with("Requests to n3 time out."));
    let without_quorum = hint(frozen(TestCluster::voters(3).silent("n2")));
    assert!(without_quorum.starts_with("Start n2 or n3. Requests to n3 time out."));
}

#[test]
fn only_voter_cancels_its_demotion() {
    let cluster = TestCluster::voters(1).openbao();
    let view = cluster.with_pending_role("n1", Role::Learner).view();
    let found = view.issue(IssueCode::RoleChangePending);
    let promote = Action::Promote {
        member: "n1".into(),
    };
    assert_eq!(found.expect("pending").next_steps[0].action, Some(promote));
}
