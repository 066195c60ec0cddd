//! Clusters that share hosts, and the proofs of rolling restarts.

use std::time::Duration;

use quorate_control::{ControlError, Decision, Operator};
use quorate_model::{
    AccessRole, ClusterSelector, Expect, Goal, Grant, Kind, MaintenanceEnd, MaintenanceRequest,
    MaintenanceState, MaintenanceTarget, Plan, PlanState, RebootProof, StopPreview, Task,
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

use crate::{
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, granted, settings},
    maintenance::{self, blocked, end, end_at_once, grant, kill, request},
    plans,
};

/// `green` has the three hosts of `blue`, and a fourth one with its learner.
pub async fn shared_hosts() -> (Fixture, SimulatedCluster) {
    let green = SimulatedCluster::healthy(3, 1);
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 0), |first| {
        let mut other = settings(&first.data_dir, &green).clusters;
        other[0].registration.name = "green".into();
        first.clusters.append(&mut other);
    });
    (plans::with_account(fixture.await).await, green)
}

pub fn admin_of(cluster: &str) -> Operator {
    granted(
        "mia",
        vec![Grant {
            role: AccessRole::Admin,
            selector: ClusterSelector::new(&[cluster], &[]),
        }],
    )
}

fn reboot(member: &str) -> MaintenanceRequest {
    MaintenanceRequest {
        expect: Expect::Reboot,
        boot_id: Some("1".to_owned()),
        ..request(member)
    }
}

async fn let_stable_time_pass() {
    tokio::time::sleep(Duration::from_millis(
        Kind::Simulated.profile().stable_ms + 2_000,
    ))
    .await;
}

async fn until(fixture: &Fixture, plan: &Plan, holds: impl Fn(&Plan) -> bool) -> Plan {
    wait::for_value(
        "the plan",
        WAIT_LIMIT,
        || plans::current(fixture, plan),
        holds,
    )
    .await
}

fn is_restarting(plan: &Plan, member: &str) -> bool {
    plan.current().is_some_and(|(_, step)| {
        step.task == Task::Restart && step.member.as_deref() == Some(member)
    })
}

#[tokio::test]
async fn extended_reboot_ends_only_with_another_boot_id() {
    let (fixture, green) = shared_hosts().await;
    grant(&fixture, &reboot("n2")).await;
    let open = grant(&fixture, &request("n2")).await;
    assert_eq!(
        (open.members.len(), open.request.expect),
        (2, Expect::Reboot)
    );
    fixture.cluster.restart("n2");
    green.restart("n2");
    let with = |id: &str| MaintenanceEnd {
        boot_id: Some(id.to_owned()),
        ..MaintenanceEnd::default()
    };
    let empty = fixture
        .control
        .maintenance
        .end(&fixture.ada, &open.id, with(""))
        .await;
    assert!(
        matches!(empty, Err(ControlError::Invalid { .. })),
        "{empty:?}"
    );
    end(&fixture, &open, with("1")).await;
    let_stable_time_pass().await;
    blocked(&fixture, &request("n3")).await;
    end(&fixture, &open, with("2")).await;
    let ended = maintenance::wait_for_state(&fixture, &open, MaintenanceState::Ended).await;
    assert_eq!(ended.members[0].reboot, Some(RebootProof::BootId));
}

#[tokio::test]
async fn each_audit_entry_has_only_its_own_cluster() {
    let (fixture, _) = shared_hosts().await;
    let open = grant(&fixture, &reboot("n2")).await;
    let shown = format!("{:?}", fixture.control.maintenance.open(&admin_of("green")));
    assert!(
        shown.contains(&open.id) && !shown.contains(CLUSTER),
        "{shown}"
    );
    blocked(&fixture, &reboot("n3")).await;
    end_at_once(&fixture, &open).await;
    for (own, other) in [(CLUSTER, "green"), ("green", CLUSTER)] {
        let mut entries = fixture.entries().await;
        entries.retain(|entry| entry.cluster == Some(own.into()));
        let text = format!("{entries:?}");
        assert!(
            text.contains("maintenance_started")
                && text.contains("tolerates")
                && !text.contains(other),
            "{text}"
        );
    }
}

#[tokio::test]
async fn hidden_host_looks_like_an_unknown_one() {
    let (fixture, _) = shared_hosts().await;
    let service = &fixture.control.maintenance;
    let mia = admin_of(CLUSTER);
    for host in ["10.0.0.4", "10.0.0.99"] {
        let target = MaintenanceTarget::Host {
            host: host.to_owned(),
        };
        let asked = service
            .preview(&mia, &target, Expect::Nothing)
            .await
            .unwrap_err();
        let started = service
            .start(
                &mia,
                &MaintenanceRequest {
                    target,
                    ..request("")
                },
            )
            .await
            .unwrap_err();
        for problem in [asked.problem(), started.problem()] {
            assert_eq!(problem.status, 404);
            assert!(
                problem
                    .with_hint()
                    .ends_with("10.0.0.1, 10.0.0.2, 10.0.0.3."),
                "{problem:?}"
            );
        }
    }
    let hosts = service.hosts(&mia).await;
    assert!(
        hosts.len() == 3
            && hosts
                .iter()
                .all(|host| !host.may_stop && host.members.len() == 1),
        "{hosts:?}"
    );
    let hosts = service.hosts(&fixture.ada).await;
    assert!(
        hosts.len() == 4
            && hosts
                .iter()
                .all(|host| host.may_stop && host.reason.is_none()),
        "{hosts:?}"
    );
}

#[tokio::test]
async fn host_is_not_called_safe_while_a_cluster_is_unread() {
    for read_only in [false, true] {
        let green = SimulatedCluster::healthy(1, 0);
        green.kill("n1");
        let fixture = Fixture::with(SimulatedCluster::healthy(3, 0), |all| {
            let mut other = settings(&all.data_dir, &green).clusters;
            other[0].registration.name = "green".into();
            all.clusters.append(&mut other);
            all.read_only = read_only;
        })
        .await;
        let service = &fixture.control.maintenance;
        let host = MaintenanceTarget::Host {
            host: "10.0.0.2".to_owned(),
        };
        let preview = wait::for_value(
            "a permitted stop",
            WAIT_LIMIT,
            async || {
                let preview = service.preview(&fixture.ada, &host, Expect::Nothing);
                preview.await.unwrap()
            },
            |preview: &StopPreview| preview.ready,
        )
        .await;
        let sentence = preview.sentence;
        assert!(sentence.contains("it may have others"), "{sentence}");
        assert_eq!(sentence.contains("dry run"), read_only, "{sentence}");
    }
}

#[tokio::test]
async fn rolling_reboot_counts_the_other_cluster() {
    let (fixture, green) = shared_hosts().await;
    let is_held = |plan: &Plan| {
        plan.waiting_for
            .as_ref()
            .is_some_and(|text| text.contains("Another cluster still needs 10.0.0.2"))
    };
    green.kill("n3");
    let plan = plans::submit(
        &fixture,
        &Goal::Restart {
            version: None,
            expect: Expect::Reboot,
        },
    )
    .await;
    // Before the grant, and after it.
    for task in [Task::Reserve, Task::Restart] {
        green.kill("n3");
        let held = until(&fixture, &plan, is_held).await;
        let (_, step) = held.current().unwrap();
        assert_eq!((&step.task, &step.command), (&task, &None));
        green.revive("n3");
        plans::wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    }
    let both = [&fixture.cluster, &green];
    for cluster in both {
        cluster.restart("n2");
    }
    let_stable_time_pass().await;
    assert!(is_restarting(&plans::current(&fixture, &plan).await, "n2"));
    for cluster in both {
        cluster.hide("n2");
    }
    wait::until("the host is away", WAIT_LIMIT, async || {
        fixture.control.maintenance.open(&fixture.ada)[0].members[0]
            .reboot_progress
            .outage
            .is_some()
    })
    .await;
    for cluster in both {
        cluster.restart("n2");
        cluster.show("n2");
    }
    until(&fixture, &plan, |plan| is_restarting(plan, "n3")).await;
}

#[tokio::test]
async fn only_the_new_version_proves_an_upgrade() {
    let fixture = plans::fixture(3, 0).await;
    kill(&fixture, "n3").await;
    let plan = plans::submit(&fixture, &Goal::restart(Some("1.1".to_owned()))).await;
    plans::wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    fixture.cluster.revive("n3");
    let_stable_time_pass().await;
    let waiting = plans::current(&fixture, &plan).await;
    assert!(
        waiting.state == PlanState::Waiting && is_restarting(&waiting, "n3"),
        "{waiting:#?}"
    );
    fixture.cluster.set_version("n3", "1.1");
    fixture.cluster.restart("n3");
    until(&fixture, &plan, |plan| is_restarting(plan, "n2")).await;
}

#[tokio::test]
async fn plan_waits_for_the_command_then_checks_the_version() {
    let fixture = plans::fixture(3, 0).await;
    let plan = plans::submit(&fixture, &Goal::restart(Some("1.1".to_owned()))).await;
    plans::wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    fixture
        .control
        .plans
        .claim(
            &fixture.ada,
            &plan.id,
            Default::default(),
            &Decision::default(),
        )
        .await
        .unwrap();
    fixture.cluster.set_version("n2", "1.1");
    fixture.cluster.restart("n2");
    let_stable_time_pass().await;
    // The command goes back to the old version.
    fixture.cluster.set_version("n2", "1.0");
    fixture.cluster.restart("n2");
    let open = fixture.control.maintenance.open(&fixture.ada);
    end(&fixture, &open[0], MaintenanceEnd::default()).await;
    let stopped = plans::wait_for_state(&fixture, &plan, PlanState::Stopped).await;
    assert!(
        stopped
            .outcome
            .as_ref()
            .unwrap()
            .contains("n2 has restarted with 1.0"),
        "{stopped:#?}"
    );
}

#[tokio::test]
async fn forced_end_is_no_return() {
    let fixture = plans::fixture(3, 0).await;
    let plan = plans::submit(&fixture, &Goal::restart(None)).await;
    plans::wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    kill(&fixture, "n2").await;
    fixture
        .control
        .plans
        .skip(&fixture.ada, &plan.id, Some(2), &Decision::default())
        .await
        .unwrap();
    end_at_once(&fixture, &fixture.control.maintenance.open(&fixture.ada)[0]).await;
    let_stable_time_pass().await;
    let plan = plans::current(&fixture, &plan).await;
    assert_eq!(plan.current().unwrap().1.task, Task::AwaitReturn);
}

mod full {
    use std::{net::IpAddr, sync::Arc};

    use async_trait::async_trait;
    use parking_lot::Mutex;
    use quorate_driver_api::NameResolver;

    use super::*;

    /// Has the address of `db.lab.test`; without one, lookups fail.
    #[derive(Default)]
    struct OneName(Mutex<Option<IpAddr>>);

    #[async_trait]
    impl NameResolver for OneName {
        async fn addresses_of(&self, host: &str) -> Vec<IpAddr> {
            let address = *self.0.lock();
            address
                .filter(|_| host == "db.lab.test")
                .into_iter()
                .collect()
        }
    }

    #[tokio::test]
    async fn changed_or_failed_lookup_frees_no_member() {
        let dns = Arc::new(OneName::default());
        let fixture = Fixture::with(SimulatedCluster::healthy(3, 1), |settings| {
            settings.resolver = Some(dns.clone())
        })
        .await;
        let target = MaintenanceTarget::Host {
            host: "db.lab.test".to_owned(),
        };
        let request = MaintenanceRequest {
            target,
            ..request("")
        };
        let let_answer_expire = || tokio::time::sleep(Duration::from_secs(6));
        *dns.0.lock() = Some([10, 0, 0, 2].into());
        grant(&fixture, &request).await;
        *dns.0.lock() = Some([10, 0, 0, 4].into());
        let_answer_expire().await;
        let extended = grant(&fixture, &request).await;
        let names: Vec<&str> = extended
            .members
            .iter()
            .map(|member| member.label())
            .collect();
        assert_eq!(names, ["n2", "n4"]);
        end_at_once(&fixture, &extended).await;
        *dns.0.lock() = None;
        let_answer_expire().await;
        assert_eq!(grant(&fixture, &request).await.members[0].name, "n4");
    }
}
