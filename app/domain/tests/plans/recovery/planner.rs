//! Sources, refusals and the order of steps, for every outage of clusters with up to seven members.

use quorate_domain::{
    cluster::Kind,
    plan::{Goal, Task},
    preflight::{Level, ReasonCode},
    recovery::{self, RecoveryStep as Step},
};

use super::{
    KINDS, MAJORITY_LOST, NOW, SNAPSHOTS, Scene, both_goals, goal, has_seal, lag, members_at,
    positions,
};
use crate::cluster::{
    Node,
    Process::{Running, Sealed, Stopped},
};

fn outages() -> Vec<Scene> {
    let mut scenes = Vec::new();
    for (kind, count) in KINDS
        .into_iter()
        .flat_map(|kind| [1, 2, 3, 5].map(|it| (kind, it)))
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
    let checks = scene.preview(goal).map_or_else(|it| it, |it| it.checks);
    checks
        .iter()
        .any(|it| it.level == Level::Refuse && it.code == code)
}

#[test]
fn forced_recovery_is_refused_exactly_if_a_majority_runs_or_is_sealed() {
    for scene in outages() {
        let cluster = &scene.cluster;
        let voters = cluster.count(Node::is_voter);
        let present = cluster.count(|it| it.is_voter() && it.process != Stopped);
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
        let running = cluster.nodes.iter().filter(|it| it.runs());
        let mut expected: Vec<_> = running
            .map(|it| (Some(lag(cluster, it)), it.id().0))
            .collect();
        expected.extend(SNAPSHOTS.map(|(id, lacks)| (Some(lacks), id.to_owned())));
        expected.sort();
        let sources = recovery::options(&scene.situation()).sources;
        // Those with an unknown loss are listed too, and so is the other cluster's snapshot.
        assert_eq!(sources.len(), cluster.nodes.len() + scene.snapshots.len());
        let available = sources.into_iter().take_while(|it| it.is_available);
        let ranked: Vec<_> = available.map(|it| (it.loses_entries, it.id)).collect();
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
fn data_is_saved_and_all_others_are_off_before_anything_is_rewritten() {
    const REWRITES: [Step; 2] = [Step::Rewrite, Step::Load];
    for scene in outages().iter().filter(|it| it.cluster.leader.is_none()) {
        let cluster = &scene.cluster;
        let names = |is_meant: &dyn Fn(&Node) -> bool| -> Vec<String> {
            cluster
                .nodes
                .iter()
                .filter(|it| is_meant(it))
                .map(|it| it.id().0)
                .collect()
        };
        for goal in both_goals() {
            let plan = scene.plan(&goal);
            let precede = |earlier: &[Step], later: &[Step]| {
                positions(&plan, earlier).last() < positions(&plan, later).first()
            };
            // Vault serves no snapshot without a leader.
            let serving = names(&|it| it.runs() && cluster.kind != Kind::Vault);
            let stops = [Step::Retire, Step::Stop, Step::Load, Step::Rewrite];
            let accounted = members_at(&plan, &[Step::Retire, Step::Rewrite, Step::Load]);
            let case = (&goal, cluster);
            assert_eq!(members_at(&plan, &[Step::Save]), serving, "{case:?}");
            assert!(precede(&[Step::Save, Step::Fetch], &stops), "{case:?}");
            assert_eq!(accounted, names(&|_| true), "{case:?}");
            assert!(precede(&[Step::Retire], &REWRITES), "{case:?}");
            assert!(precede(&REWRITES, &[Step::Verify]), "{case:?}");
            if positions(&plan, &[Step::Load]).is_empty() {
                let rewritten = members_at(&plan, &REWRITES);
                assert_eq!(members_at(&plan, &[Step::Stop]), rewritten, "{case:?}");
                assert!(precede(&[Step::Stop], &REWRITES), "{case:?}");
            } else {
                let order = [Step::Load, Step::Stop, Step::Start, Step::Unseal];
                assert!(
                    order.windows(2).all(|it| precede(&it[..1], &it[1..])),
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
        let plan = scene.plan(&goal(None, Some("latest")));
        assert_eq!(plan.goal, goal(None, Some("new")));
        assert!(plan.checks.iter().any(|it| it.text.contains("It failed.")));
        let sources = recovery::options(&scene.situation()).sources;
        let source = sources.iter().find(|it| it.id == "new").unwrap();
        assert_eq!(source.is_available, is_available, "{failure}");
    }
}

#[test]
fn voters_that_an_earlier_recovery_has_retired_stay_off() {
    for kind in KINDS {
        let first = Scene::new(kind, &MAJORITY_LOST, &[]).plan(&goal(Some("n1"), None));
        let retired = first.recovery.unwrap().retired;
        let scene = Scene::new(kind, &[Stopped], &[]).edited(|state| {
            let history = &mut state.memory.history;
            *history = history
                .clone()
                .recovered(history.cluster_id.clone(), &retired, NOW);
        });
        let plan = scene.plan(&goal(None, Some("latest")));
        assert_eq!(members_at(&plan, &[Step::Retire]), ["n2", "n3"]);
        assert_eq!(members_at(&plan, &[Step::Stop]), ["n1"]);
        let sources = plan.recovery.unwrap().sources;
        assert!(sources.iter().all(|it| it.id != "n2"), "{sources:?}");
    }
}
