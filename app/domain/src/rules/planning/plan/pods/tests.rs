//! Plays the plans for all small StatefulSets against a model of its controller.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;

use quorate_model::{Answer, Deployment, Plan};

use super::{
    super::{Subject, plan},
    *,
};
use crate::{
    rules::{job::LikelyJob, urgency::notices, view::render},
    test_cluster::TestCluster,
};

fn set() -> StatefulSet {
    StatefulSet {
        namespace: "prod".to_owned(),
        name: "bao".to_owned(),
    }
}

/// The first of `pods` leads.
fn cluster(pods: &[u32], dead: Option<u32>) -> TestCluster {
    let mut cluster = TestCluster::voters(pods.len().try_into().unwrap()).openbao();
    for (index, pod) in (1..).zip(pods) {
        let id = format!("n{index}");
        cluster = cluster.member(&id, |member| {
            member.address = format!("bao-{pod}.bao-internal:8201");
            member.api_address = Some(format!("https://bao-{pod}.bao-internal.prod.svc:8200"));
        });
        if dead == Some(*pod) {
            cluster = cluster.silent(&id);
        }
    }
    cluster
}

fn planned(cluster: TestCluster, goal: &Goal) -> Planned<Plan> {
    let mut registration = cluster.registration();
    registration.hosts.deployment = Deployment::StatefulSet(set());
    plan(
        goal,
        &Subject {
            view: &cluster.view(),
            registration: &registration,
            group_table: None,
            groups: &[],
        },
    )
}

/// Returns the members and the replicas afterwards.
fn play(pods: &[u32], plan: &Plan) -> (Vec<u32>, u32) {
    let mut members: BTreeSet<u32> = pods.iter().copied().collect();
    let mut replicas = pods.iter().max().unwrap() + 1;
    for step in &plan.steps {
        let pod = set().number_of(step.host.as_ref().unwrap()).unwrap();
        match step.task {
            Task::Remove => assert!(members.remove(&pod)),
            Task::StartNode { .. } => {
                assert!(
                    (0..pod).all(|lower| members.contains(&lower)),
                    "{pod} cannot exist yet"
                );
                assert!(members.insert(pod), "a member is emptied");
                replicas = replicas.max(pod + 1);
            }
            Task::StopNode => {
                assert!(
                    pod + 1 == replicas && !members.contains(&pod),
                    "{pod} cannot leave"
                );
                replicas = pod;
            }
            _ => {}
        }
        if let Some(command) = &step.command {
            assert!(
                command.contains("kubectl")
                    && !command.contains("sudo")
                    && !command.contains("REPLACE_WITH"),
                "{command}"
            );
        }
    }
    (Vec::from_iter(members), replicas)
}

#[test]
fn each_resize_ends_with_the_first_pods() {
    for mask in 1..64_u32 {
        let mut pods: Vec<u32> = (0..6).filter(|pod| mask & (1 << pod) != 0).collect();
        for _ in 0..pods.len() {
            pods.rotate_left(1);
            for voters in (1..=5).filter(|voters| mask + 1 != 1 << voters) {
                let plan =
                    planned(cluster(&pods, None), &Goal::resize(voters, Vec::new())).unwrap();
                assert_eq!(
                    play(&pods, &plan),
                    ((0..voters).collect(), voters),
                    "{pods:?}"
                );
            }
        }
    }
}

fn replace(pod: &str, with: &[&str]) -> Goal {
    Goal::Replace {
        member: pod.to_owned(),
        with: with.iter().map(|&entry| entry.to_owned()).collect(),
    }
}

#[test]
fn pod_is_replaced_in_place() {
    for (pod, dead) in [("bao-0", None), ("bao-1", Some(1)), ("bao-2", None)] {
        let plan = planned(cluster(&[0, 1, 2], dead), &replace(pod, &[])).unwrap();
        assert_eq!(play(&[0, 1, 2], &plan), (vec![0, 1, 2], 3));
    }
}

#[test]
fn preview_holds_when_the_pod_returns() {
    let goal = replace("bao-1", &[]);
    let preview = planned(cluster(&[0, 1, 2], Some(1)), &goal).unwrap();
    for answer in [Answer::NotStarted, Answer::Sealed] {
        let returned = cluster(&[0, 1, 2], Some(1)).answer("n2", answer);
        assert_eq!(planned(returned, &goal).unwrap().digest, preview.digest);
    }
}

#[test]
fn goals_that_kubernetes_cannot_follow_are_refused() {
    for (dead, goal, reason) in [
        (None, replace("bao-1", &["bao-5"]), "is bao-1 again"),
        (Some(1), replace("bao-3", &[]), "replace n2 first"),
        (Some(1), Goal::resize(7, Vec::new()), "replace n2 first"),
        (
            None,
            Goal::resize(6, vec!["bao-7".to_owned()]),
            "bao-0 to bao-5",
        ),
    ] {
        let checks = planned(cluster(&[0, 1, 2, 3, 4], dead), &goal).unwrap_err();
        assert!(checks[0].text.contains(reason), "{checks:?}");
    }
}

#[test]
fn banner_offers_released_volume_before_recovery() {
    let cluster = cluster(&[0, 1, 2], Some(2))
        .emptied("n2")
        .poll()
        .later(60_000)
        .poll();
    let mut state = cluster.state();
    state.registration.hosts.deployment = Deployment::StatefulSet(set());
    let shown = notices(&render(&state, cluster.at), None, false);
    assert_eq!(shown.job, Some(LikelyJob::StartMembers));
    for (at, issue) in shown.issues.iter().enumerate() {
        let hint = issue.hint.clone().unwrap_or_default();
        assert_eq!(hint.contains("released volume of bao-1"), at == 0, "{hint}");
    }
}
