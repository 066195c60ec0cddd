//! Sources, refusals and the order of steps, for every outage of clusters with up to seven members.

use quorate_domain::recovery;
use quorate_model::{
    Goal, Installation, Kind, Level, ReasonCode, RecoveryStep as Step, RestoreFailure, RestoreTest,
    Task,
};

use super::{
    KINDS, MAJORITY_LOST, NOW, SNAPSHOTS, Scene, both_goals, goal, has_seal, lag, members_at,
    positions, templates, use_systemd,
};
use crate::cluster::{
    Node,
    Process::{Running, Sealed, Stopped},
};

fn outages() -> Vec<Scene> {
    let mut scenes = Vec::new();
    for (kind, count) in KINDS
        .into_iter()
        .flat_map(|kind| [1, 2, 3, 5].map(|count| (kind, count)))
    {
        for running in 0..=count {
            let most_sealed = if has_seal(kind) { count - running } else { 0 };
            for sealed in 0..=most_sealed {
                let mut voters = vec![Running; running];
                voters.resize(running + sealed, Sealed);
                voters.resize(count, Stopped);
                scenes.push(Scene::new(kind, &voters, &[]));
                scenes.push(Scene::new(kind, &voters, &[Running, Stopped]));
            }
        }
    }
    scenes
}

fn is_refused(scene: &Scene, goal: &Goal, code: ReasonCode) -> bool {
    let checks = scene
        .preview(goal)
        .map_or_else(|checks| checks, |plan| plan.checks);
    checks
        .iter()
        .any(|check| check.level == Level::Refuse && check.code == code)
}

#[test]
fn forced_recovery_is_refused_exactly_if_a_majority_runs_or_is_sealed() {
    for scene in outages() {
        let cluster = &scene.cluster;
        let voters = cluster.count(Node::is_voter);
        let present = cluster.count(|node| node.is_voter() && node.process != Stopped);
        if voters > 1 {
            let refused = is_refused(&scene, &goal(Some("n1"), None), ReasonCode::WouldHeal);
            assert_eq!(refused, present > voters / 2, "{cluster:?}");
        }
    }
}

#[test]
fn learner_does_not_replace_the_only_voter_while_that_is_sealed() {
    let scene = Scene::new(Kind::Openbao, &[Sealed], &[Running]);
    assert!(is_refused(
        &scene,
        &goal(Some("n2"), None),
        ReasonCode::WouldHeal
    ));
}

#[test]
fn sealed_cluster_is_not_rebuilt_from_a_snapshot_by_default() {
    let scene = Scene::new(Kind::Openbao, &[Sealed; 3], &[]);
    assert!(is_refused(&scene, &goal(None, None), ReasonCode::WouldHeal));
}

#[test]
fn sources_are_ranked_by_loss_and_the_default_loses_least() {
    for scene in outages() {
        let cluster = &scene.cluster;
        let chosen = scene.plan(&goal(None, None)).recovery.unwrap().source;
        if cluster.leader.is_some() {
            assert!(
                cluster.nodes[cluster.find(&chosen.into())].runs(),
                "{cluster:?}"
            );
            continue;
        }
        let running = cluster.nodes.iter().filter(|node| node.runs());
        let mut expected: Vec<_> = running
            .map(|node| (Some(lag(cluster, node)), node.id().0))
            .collect();
        expected.extend(SNAPSHOTS.map(|(id, lacks)| (Some(lacks), id.to_owned())));
        expected.sort();
        let sources = recovery::options(&scene.situation()).sources;
        // Those with an unknown loss are listed too, and so is the other cluster's snapshot.
        assert_eq!(sources.len(), cluster.nodes.len() + scene.snapshots.len());
        let available = sources.into_iter().take_while(|source| source.is_available);
        let ranked: Vec<_> = available
            .map(|source| (source.loses_entries, source.id))
            .collect();
        assert_eq!(ranked, expected, "{cluster:?}");
        assert_eq!(chosen, expected[0].1, "{cluster:?}");
    }
}

#[test]
fn snapshot_of_another_cluster_is_refused_and_is_never_the_latest() {
    for kind in KINDS {
        for process in [Running, Stopped] {
            let scene = Scene::new(kind, &[process; 3], &[]);
            assert!(is_refused(
                &scene,
                &goal(None, Some("foreign")),
                ReasonCode::OtherCluster
            ));
            // A second attempt must use the same one.
            assert_eq!(
                scene.plan(&goal(None, Some("latest"))).goal,
                goal(None, Some("new"))
            );
        }
    }
}

#[test]
fn latest_is_refused_if_its_restore_test_blames_the_snapshot() {
    for (failure, is_blamed) in [
        (RestoreFailure::Damaged, true),
        (RestoreFailure::OtherCluster, true),
        (RestoreFailure::WrongKey, false),
    ] {
        let mut scene = Scene::new(Kind::Etcd, &[Stopped; 3], &[]);
        let mut snapshots = scene.snapshots.iter_mut();
        let newest = snapshots.find(|snapshot| snapshot.id == "new").unwrap();
        newest.test = Some(RestoreTest {
            cluster: scene.view.name.clone(),
            snapshot: Some(newest.id.clone()),
            snapshot_at: Some(newest.at),
            at: NOW,
            passed: false,
            level: None,
            failure: Some(failure),
            text: String::new(),
            program: None,
            keys: None,
            revision: None,
            is_isolated: true,
            duration_ms: 0,
        });
        let refuses = |id| is_refused(&scene, &goal(None, Some(id)), ReasonCode::InvalidGoal);
        assert_eq!(refuses("latest"), is_blamed, "{failure:?}");
        assert!(!refuses("new") && !refuses("old"), "{failure:?}");
    }
}

#[test]
fn data_is_saved_and_all_others_are_off_before_anything_is_rewritten() {
    const REWRITES: [Step; 2] = [Step::Rewrite, Step::Load];
    for scene in outages()
        .iter()
        .filter(|scene| scene.cluster.leader.is_none())
    {
        let cluster = &scene.cluster;
        let names = |is_meant: &dyn Fn(&Node) -> bool| -> Vec<String> {
            cluster
                .nodes
                .iter()
                .filter(|node| is_meant(node))
                .map(|node| node.id().0)
                .collect()
        };
        for goal in both_goals() {
            let plan = scene.plan(&goal);
            let precede = |earlier: &[Step], later: &[Step]| {
                positions(&plan, earlier).last() < positions(&plan, later).first()
            };
            // Vault serves no snapshot without a leader.
            let serving = names(&|node| node.runs() && cluster.kind != Kind::Vault);
            let stops = [Step::Retire, Step::Stop, Step::Empty, Step::Rewrite];
            let accounted = members_at(&plan, &[Step::Retire, Step::Rewrite, Step::Load]);
            let case = (&goal, cluster);
            assert_eq!(members_at(&plan, &[Step::Save]), serving, "{case:?}");
            assert!(
                precede(&[Step::Save, Step::Fetch, Step::Check], &stops),
                "{case:?}"
            );
            assert_eq!(
                members_at(&plan, &[Step::Check]),
                members_at(&plan, &REWRITES),
                "{case:?}"
            );
            assert_eq!(accounted, names(&|_| true), "{case:?}");
            assert!(precede(&[Step::Retire], &REWRITES), "{case:?}");
            assert!(precede(&REWRITES, &[Step::Verify]), "{case:?}");
            if positions(&plan, &[Step::Load]).is_empty() {
                let rewritten = members_at(&plan, &REWRITES);
                assert_eq!(members_at(&plan, &[Step::Stop]), rewritten, "{case:?}");
                assert!(precede(&[Step::Stop], &REWRITES), "{case:?}");
            } else {
                let order = [
                    Step::Retire,
                    Step::Empty,
                    Step::Load,
                    Step::Stop,
                    Step::Start,
                    Step::Unseal,
                ];
                assert!(
                    order.windows(2).all(|pair| precede(&pair[..1], &pair[1..])),
                    "{case:?}"
                );
            }
            assert_eq!(plan.steps.last().unwrap().task, Task::Snapshot, "{case:?}");
        }
    }
}

#[test]
fn failed_test_never_makes_an_older_snapshot_the_latest() {
    for (failure, is_available) in [
        ("damaged", false),
        ("wrong-key", true),
        ("not-loaded", true),
    ] {
        let mut scene = Scene::new(Kind::Etcd, &[Stopped; 3], &[]);
        let test = serde_json::json!({
            "cluster": "c", "at": NOW, "passed": false, "failure": failure, "text": "It failed.",
            "is_isolated": true, "duration_ms": 1,
        });
        scene.snapshots[1].test = Some(serde_json::from_value(test).unwrap());
        let plan = scene.plan(&goal(
            None,
            Some(if is_available { "latest" } else { "new" }),
        ));
        assert_eq!(plan.goal, goal(None, Some("new")));
        assert!(
            plan.checks
                .iter()
                .any(|check| check.text.contains("It failed."))
        );
        let sources = recovery::options(&scene.situation()).sources;
        let source = sources.iter().find(|source| source.id == "new").unwrap();
        assert_eq!(source.is_available, is_available, "{failure}");
    }
}

#[test]
fn voters_that_an_earlier_recovery_has_retired_stay_off() {
    for kind in KINDS {
        let first = Scene::new(kind, &MAJORITY_LOST, &[]).plan(&goal(Some("n1"), None));
        let retired = first.recovery.unwrap().retired;
        let scene = Scene::new(kind, &[Stopped], &[]).edited(|state| {
            let lineage = &mut state.memory.lineage;
            *lineage = lineage
                .clone()
                .recovered(lineage.cluster_id.clone(), &retired, NOW);
        });
        let plan = scene.plan(&goal(None, Some("latest")));
        assert_eq!(members_at(&plan, &[Step::Retire]), ["n2", "n3"]);
        assert_eq!(members_at(&plan, &[Step::Stop]), ["n1"]);
        let sources = plan.recovery.unwrap().sources;
        assert!(
            sources.iter().all(|source| source.id != "n2"),
            "{sources:?}"
        );
    }
}

#[test]
fn preview_has_the_token_of_its_plan_and_no_earlier_one() {
    let scene = Scene::new(Kind::Etcd, &[Running; 3], &[]);
    let goal = goal(None, Some("new"));
    let preview = scene.plan(&goal);
    let mut later = scene.situation();
    later.now = NOW.plus_ms(500);
    assert_eq!(
        recovery::plan(&goal, &later).unwrap().digest,
        preview.digest
    );
    later.ended_plans = std::slice::from_ref(&preview);
    let second = recovery::plan(&goal, &later).unwrap();
    assert_ne!(
        second.recovery.unwrap().proof,
        preview.recovery.unwrap().proof
    );
}

/// As etcd 3.4 to 3.7 report it.
#[test]
fn cluster_id_follows_from_token_and_sorted_urls() {
    let mut member = crate::poll::member(&Node::empty(1));
    member.address = "http://Zed.example:2380,http://127.77.3.1:2380".to_owned();
    assert_eq!(
        recovery::cluster_id_of(&[member], "tok"),
        "d28d2e266c67b700"
    );
}

#[test]
fn lying_survivor_chooses_neither_command_nor_machine() {
    let honest = Scene::new(Kind::Agent, &MAJORITY_LOST, &[]);
    let goal = goal(Some("n1"), None);
    for is_in_membership in [false, true] {
        let lying = honest.clone().edited(|state| {
            let poll = state.observation.as_mut().unwrap();
            let own = poll.nodes[0].says.as_mut().unwrap();
            let other = Node::empty(2).address();
            own.recovery_command = ["sh", "-c", "touch marker"].map(str::to_owned).into();
            if is_in_membership {
                poll.membership.as_mut().unwrap().members[0].address = other;
            } else {
                own.raft_address = Some(other);
            }
        });
        assert_eq!(lying.plan(&goal).steps, honest.plan(&goal).steps);
        assert!(is_refused(&lying, &goal, ReasonCode::InvalidGoal));
    }
    let reloaded = honest
        .clone()
        .edited(|state| templates(state).recover = Some("other".to_owned()));
    assert_ne!(reloaded.plan(&goal).digest, honest.plan(&goal).digest);
}

#[test]
fn survivor_takes_one_valid_new_address() {
    for (kind, with, expected) in [
        (
            Kind::Etcd,
            "n1=https://new.example:2380/",
            Some("https://new.example:2380"),
        ),
        (
            Kind::Openbao,
            "https://new.example:8201",
            Some("new.example:8201"),
        ),
        (Kind::Agent, "[fd00::1]:7000", Some("[fd00::1]:7000")),
        (Kind::Etcd, "new.example:2380", None),
        (Kind::Openbao, "new.example", None),
        (Kind::Openbao, "a:1 b:1", None),
        (Kind::Openbao, "n2=a:1", None),
    ] {
        let goal = Goal::Recover {
            from: Some("n1".to_owned()),
            from_snapshot: None,
            undo: None,
            with: with.split(' ').map(str::to_owned).collect(),
        };
        let plan = Scene::new(kind, &MAJORITY_LOST, &[]).preview(&goal).ok();
        let address = plan.map(|plan| plan.recovery.unwrap().members.remove(0).address);
        assert_eq!(address.as_deref(), expected, "{with}");
    }
}

#[test]
fn survivor_is_named_by_its_host() {
    let scene = Scene::new(Kind::Etcd, &MAJORITY_LOST, &[]);
    let steps = |name: &str| scene.preview(&goal(Some(name), None)).unwrap().steps;
    assert_eq!(
        steps("10.0.0.1"),
        steps(scene.cluster.nodes[0].id().as_str())
    );
}

#[test]
fn saved_inspection_changes_scripts_but_not_the_digest() {
    let scene = Scene::new(Kind::Etcd, &MAJORITY_LOST, &[]).edited(use_systemd);
    let inspected = scene.clone().edited(|state| {
        state.registration.hosts.installations.push(Installation {
            host: "10.0.0.1".to_owned(),
            program: "/usr/bin/etcd".to_owned(),
            data_dir: "/srv/etcd".to_owned(),
            ..Installation::default()
        });
    });
    for goal in both_goals() {
        let (before, after) = (scene.plan(&goal), inspected.plan(&goal));
        assert_ne!(before.steps, after.steps);
        assert_eq!(before.digest, after.digest);
    }
}

#[test]
fn new_machine_is_named_by_its_host() {
    for kind in [Kind::Etcd, Kind::Openbao] {
        let scene = Scene::new(kind, &[crate::cluster::Process::Stopped; 3], &[]);
        let members = |entry: String| {
            let goal = Goal::Recover {
                from: None,
                from_snapshot: Some("new".to_owned()),
                undo: None,
                with: vec![entry],
            };
            scene.plan(&goal).recovery.unwrap().members
        };
        let lost = &scene.view.members[0];
        let known = lost
            .api_address
            .as_ref()
            .filter(|_| has_seal(kind))
            .unwrap_or(&lost.address);
        let full = known.replace(quorate_model::PeerAddress::host_of(known), "new.example");
        for name in ["", "n9="] {
            assert_eq!(
                members(format!("{name}new.example")),
                members(format!("{name}{full}"))
            );
        }
    }
}
