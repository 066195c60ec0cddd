//! The contract on recorded responses, and the outcome of each recorded response to a change.

use std::time::Duration;

use quorate_domain::lag;
use quorate_driver_api::{Applied, Depth, PollContext};
use quorate_drivers::connect;
use quorate_model::{
    Action, Answer, Kind, LagSource, MemberId, Note, Observation, Verb, capability,
};
use quorate_test_support::contract::{
    checks::{self, DEADLINE, apply, claims, report, role},
    replay::recording,
};

use super::{
    ALL, LIST, NEW, OLD, PASSWORD, RANGE, STATUS, VARIABLES, at, driver, expected, four_members,
    id, open, poll, signing_in,
};

#[tokio::test]
async fn etcd_recordings_keep_contract_from_any_voter() {
    for folder in ALL {
        let replay = four_members(folder).await;
        for seed in ["n1", "n2", "n3"] {
            let driver = driver(&replay, seed);
            checks::assert_reports_healthy_cluster(&driver, &expected(folder)).await;
            let observation = poll(&driver).await;
            assert_eq!(observation.kind, Kind::Etcd);
            let version = folder.strip_prefix("etcd-");
            assert_eq!(observation.version.as_deref(), version);
            let n4 = MemberId::from(id(folder, "n4"));
            let member = observation
                .membership
                .as_ref()
                .unwrap()
                .member(&n4)
                .unwrap();
            assert_eq!(member.api_address, Some(replay.address("n4")));
            assert_eq!(member.name, "n4");
            let status = report(&observation, n4.as_str()).says.as_ref().unwrap();
            assert!(status.term.is_some_and(|term| term.0 > 1));
            assert_eq!(
                status.revision, None,
                "learners do not report the membership"
            );
            assert_eq!(observation.progress.len(), 4);
            let check = capability::of(&observation.capabilities, Verb::CheckIntegrity);
            assert_eq!(check, None, "etcd has no such call");
            let demote = capability::of(&observation.capabilities, Verb::Demote).unwrap();
            assert!(!demote.supported && demote.note.is_some());
            assert_eq!(observation.notes, []);
        }
    }
}

#[tokio::test]
async fn pulse_reads_status_of_each_member_and_progress_of_leader() {
    for folder in ALL {
        let replay = four_members(folder).await;
        let driver = driver(&replay, "n1");
        poll(&driver).await;
        let complete = poll(&driver).await;
        for (depth, expected) in [(Depth::Pulse, [5, 0, 1]), (Depth::Evidence, [5, 1, 1])] {
            let skipped = replay.requests().len();
            let pulse = driver.poll(depth, &PollContext::default(), DEADLINE).await;
            let requests = replay.requests().split_off(skipped);
            let count = |line| {
                requests
                    .iter()
                    .filter(|request| request.line == line)
                    .count()
            };
            assert_eq!([STATUS, LIST, VARIABLES].map(count), expected, "{folder}");
            assert_eq!(pulse.membership, complete.membership);
            assert_eq!(claims(&pulse), claims(&complete));
            assert_eq!(pulse.progress, complete.progress);
        }
    }
}

#[tokio::test]
async fn reports_added_member_that_never_started() {
    for folder in ALL {
        let replay = four_members(folder).await;
        for name in ["n1", "n2", "n3"] {
            replay.change(name, LIST, at(folder, "list-not-started"));
        }
        let observation = poll(&driver(&replay, "n2")).await;
        let n4 = id(folder, "n4");
        let reported = report(&observation, n4);
        assert_eq!(
            (&reported.answer, &reported.asked),
            (&Answer::NotStarted, &None)
        );
        let member = observation
            .membership
            .as_ref()
            .unwrap()
            .member(&n4.into())
            .unwrap();
        assert_eq!(member.name, n4, "it has no name yet");
        assert!(!observation.progress.contains_key(&n4.into()));
    }
}

#[tokio::test]
async fn accident_05_frozen_member_is_silent() {
    for folder in ALL {
        let replay = four_members(folder).await;
        replay.change("n1", VARIABLES, at(folder, "variables-frozen"));
        let frozen = id(folder, "n3");
        let raft = &recording(at(folder, "variables-frozen"))["response"]["body"]["raft.status"];
        assert_eq!(raft["progress"][frozen]["state"], "StateReplicate");
        replay.mute("n3");
        let observation = poll(&driver(&replay, "n1")).await;
        assert!(matches!(
            report(&observation, frozen).answer,
            Answer::Silent(_)
        ));
        let matched = raft["progress"][frozen]["match"].as_u64();
        assert_eq!(observation.progress[&frozen.into()].last_index, matched);
        assert_eq!(observation.progress[&frozen.into()].healthy, None);
        let (_, source) = lag::lag(&observation, &frozen.into()).unwrap();
        assert_eq!(source, LagSource::Leader);
    }
}

#[tokio::test]
async fn reports_alarms_and_lost_quorum() {
    for folder in ALL {
        let replay = four_members(folder).await;
        let driver = driver(&replay, "n1");
        replay.change("n1", STATUS, at(folder, "status-alarm"));
        let observation = poll(&driver).await;
        let alarm = Note::Alarm {
            member: Some(id(folder, "n2").into()),
            alarm: "NOSPACE".to_owned(),
        };
        assert_eq!(observation.notes, [alarm]);
        replay.change("n1", STATUS, at(folder, "status-no-quorum"));
        replay.change("n1", LIST, at(folder, "list-no-quorum"));
        for name in ["n2", "n3", "n4"] {
            replay.mute(name);
        }
        let observation = poll(&driver).await;
        assert_eq!(claims(&observation), [""; 0]);
        let status = report(&observation, id(folder, "n1"))
            .says
            .as_ref()
            .unwrap();
        assert_eq!((&status.names_leader, status.term), (&None, None));
        assert!(!observation.membership_remembered);
    }
}

#[tokio::test]
async fn maps_recorded_change_responses_to_outcomes() {
    let refusals = [
        ("promote-unknown", "member-unknown"),
        ("promote-voter", "already-voter"),
        ("promote-not-started", "learner-behind"),
        ("remove-unknown", "member-unknown"),
        ("id-malformed", "refused-by-backend"),
        ("add-taken", "address-taken"),
        ("add-second-learner", "learner-limit"),
        ("add-malformed", "address-malformed"),
        ("transfer-unknown", "target-not-possible"),
        ("transfer-learner", "target-not-possible"),
        ("transfer-not-leader", "not-leader"),
        ("transfer-no-quorum", "not-leader"),
        ("list-n4", "asked-a-learner"),
        ("add-no-token", "sign-in-needed"),
        ("add-denied", "denied"),
        ("add-garbage", "token-refused"),
        ("unknown-path", "not-supported"),
    ];
    let unknown = ["transfer-frozen", "remove-no-quorum-bounded"];
    let accepted = ["promote", "transfer", "remove", "add-learner"];
    for folder in ALL {
        let replay = four_members(folder).await;
        let driver = driver(&replay, "n1");
        let dir = tempfile::tempdir().unwrap();
        poll(&driver).await;
        let reported = async |name: &str| {
            replay.change("n1", "POST /v3/cluster/member/promote", at(folder, name));
            let member = id(folder, "n4").into();
            apply(&driver, Action::Promote { member }, dir.path()).await
        };
        for (name, code) in refusals {
            match reported(name).await {
                Applied::Refused {
                    code: found, text, ..
                } => {
                    assert_eq!(found, code, "{folder} {name}");
                    assert!(text.ends_with('.'), "{text}");
                }
                other => panic!("{folder} {name}: {other:?}"),
            }
        }
        for name in unknown {
            let outcome = reported(name).await;
            assert!(
                matches!(outcome, Applied::Unknown { .. }),
                "{name}: {outcome:?}"
            );
        }
        for name in accepted {
            let outcome = reported(name).await;
            assert!(
                matches!(outcome, Applied::Accepted(_)),
                "{name}: {outcome:?}"
            );
        }
    }
}

#[tokio::test]
async fn add_receipt_names_new_member() {
    for folder in ALL {
        let replay = four_members(folder).await;
        let driver = driver(&replay, "n3");
        let dir = tempfile::tempdir().unwrap();
        poll(&driver).await;
        replay.change(
            "n1",
            "POST /v3/cluster/member/add",
            at(folder, "add-learner"),
        );
        let add = Action::AddLearner {
            address: "http://10.0.0.4:2380".to_owned(),
            member: None,
        };
        let Applied::Accepted(receipt) = apply(&driver, add, dir.path()).await else {
            panic!("refused")
        };
        assert_eq!(receipt.member, Some(id(folder, "n4").into()));
        assert_eq!(receipt.exchange.sent["body"]["isLearner"], true);
    }
}

#[tokio::test]
async fn discards_truncated_snapshot() {
    for folder in ALL {
        let replay = four_members(folder).await;
        let driver = driver(&replay, "n1");
        let dir = tempfile::tempdir().unwrap();
        poll(&driver).await;
        let Applied::Accepted(receipt) = apply(&driver, Action::Snapshot, dir.path()).await else {
            panic!("no snapshot")
        };
        let snapshot = receipt.snapshot.unwrap();
        assert_ne!(snapshot.member.as_deref(), Some(id(folder, "n1")));
        assert!(snapshot.index.is_some_and(|index| index > 5));
        let file = snapshot.file.unwrap();
        let found = quorate_drivers::snapshot::verify(&file).unwrap();
        assert_eq!(Some(found.sha256), snapshot.sha256);
        let mut names: Vec<String> = found.members.into_iter().map(|(name, _)| name).collect();
        names.sort_unstable();
        assert_eq!(names, ["n1", "n2", "n3", "n4"]);
        std::fs::remove_file(&file).unwrap();
        replay.cut("POST /v3/maintenance/snapshot", 20_000);
        let outcome = apply(&driver, Action::Snapshot, dir.path()).await;
        assert!(matches!(outcome, Applied::Refused { .. }), "{outcome:?}");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}

#[tokio::test]
async fn sends_token_unchanged_and_password_once() {
    for folder in ALL {
        let replay = four_members(folder).await;
        for name in ["n1", "n2", "n3"] {
            replay.change(
                name,
                "POST /v3/auth/authenticate",
                at(folder, "authenticate"),
            );
            replay.change(name, "POST /v3/auth/user/get", at(folder, "user-root"));
        }
        let driver = connect(signing_in(vec![replay.address("n1")])).unwrap();
        let observation = poll(&driver).await;
        assert_eq!(observation.notes, []);
        poll(&driver).await;
        let requests = replay.requests();
        let logins = requests
            .iter()
            .filter(|request| request.line.contains("authenticate"));
        assert_eq!(logins.count(), 1);
        assert!(
            requests
                .iter()
                .any(|request| request.token.as_deref() == Some("REDACTED"))
        );
        let dir = tempfile::tempdir().unwrap();
        replay.change("n1", "POST /v3/cluster/member/remove", at(folder, "remove"));
        let member = id(folder, "n4").into();
        let outcome = apply(&driver, Action::Remove { member }, dir.path()).await;
        let reported = format!("{outcome:?}{observation:?}");
        assert!(
            !reported.contains(PASSWORD) && !reported.contains("REDACTED"),
            "{reported}"
        );
    }
}

#[tokio::test]
async fn check_reports_missing_access() {
    let replay = four_members(NEW).await;
    let everywhere = |line: &str, file: &'static str| {
        for name in ["n1", "n2", "n3", "n4"] {
            replay.change(name, line, at(NEW, file));
        }
    };
    let lacks = |observation: &Observation| {
        let found = observation.notes.iter().find_map(|note| match note {
            Note::MissingPermission { what } => Some(what.clone()),
            _ => None,
        });
        let promote = capability::of(&observation.capabilities, Verb::Promote).unwrap();
        assert_eq!(promote.supported, found.is_none(), "{observation:#?}");
        found.unwrap_or_default()
    };
    everywhere(STATUS, "status-no-token");
    everywhere(LIST, "list-no-token");
    everywhere(RANGE, "range-no-token");
    let observation = poll(&driver(&replay, "n1")).await;
    assert!(
        lacks(&observation).contains("requires a user name"),
        "{observation:#?}"
    );
    assert!(matches!(observation.nodes[0].answer, Answer::Denied(_)));
    everywhere("POST /v3/auth/authenticate", "authenticate-wrong");
    let wrong = connect(signing_in(vec![replay.address("n1")])).unwrap();
    assert!(lacks(&poll(&wrong).await).contains("wrong name or password"));
    everywhere("POST /v3/auth/authenticate", "authenticate");
    everywhere("POST /v3/auth/user/get", "user-op");
    let poor = connect(signing_in(vec![replay.address("n1")])).unwrap();
    assert!(lacks(&poll(&poor).await).contains("role root"));
}

#[tokio::test]
async fn reports_two_clusters_behind_one_address() {
    let old = four_members(OLD).await;
    let new = four_members(NEW).await;
    let seeds = vec![old.address("n1"), old.address("n2"), new.address("n1")];
    // Most seeds decide which cluster is meant, also if another one responds first.
    old.delay(Duration::from_millis(400));
    let mut connection = open(seeds);
    connection.status_timeout = Duration::from_secs(8);
    let driver = connect(connection).unwrap();
    let deadline = Duration::from_secs(30);
    let observation = driver.observe(deadline).await;
    let reported = |observation: &Observation| {
        observation
            .notes
            .iter()
            .any(|note| matches!(note, Note::TwoClusters { .. }))
    };
    assert!(reported(&observation), "{:?}", observation.notes);
    assert_eq!(role(&observation, id(NEW, "n1")), None);
    assert!(
        observation
            .nodes
            .iter()
            .all(|node| node.id.as_str() != id(NEW, "n1"))
    );
    assert_eq!(claims(&observation), [id(OLD, "n1")]);
    // From now on the other cluster responds at an address of this one.
    old.change("n3", STATUS, at(NEW, "status-n3"));
    old.change("n3", LIST, at(NEW, "list-n3"));
    let observation = driver.observe(deadline).await;
    let Answer::InvalidResponse(why) = &report(&observation, id(OLD, "n3")).answer else {
        panic!("{observation:#?}")
    };
    assert!(why.contains("another cluster"), "{why}");
}
