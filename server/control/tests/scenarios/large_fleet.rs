//! Many simulated clusters in one Quorate. `cargo xtask bench polling` measures thousands, over TLS.

use std::time::Duration;

use quorate_control::{ClusterSetup, Operator, PollIntervals};
use quorate_limits::POLLED_LIST;
use quorate_model::{AccessRole, ClusterName, ClusterSelector, Grant};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

use crate::{
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, granted},
    notifications::{N2_SILENT, Receiver, notify},
};

/// The usual cluster and `count` others, each polled once.
async fn fleet(count: usize, polling: PollIntervals) -> (Fixture, Vec<SimulatedCluster>) {
    let others = Vec::from_iter((0..count).map(|_| SimulatedCluster::healthy(3, 0)));
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 0), |settings| {
        for (number, cluster) in others.iter().enumerate() {
            let mut registration = settings.clusters[0].registration.clone();
            registration.name = ClusterName(format!("other-{number}"));
            settings.clusters.push(ClusterSetup {
                registration,
                driver: cluster.driver(),
                seeds: Vec::new(),
                join_allowed: Vec::new(),
                polling,
            });
        }
    })
    .await;
    wait::until("all are polled", WAIT_LIMIT.every_ms(500), async || {
        let rows = fixture.control.monitor.rows(&fixture.ada);
        rows.iter().all(|row| row.age_ms.is_some())
    })
    .await;
    (fixture, others)
}

#[tokio::test]
async fn only_a_short_list_polls_its_clusters() {
    let hour = Duration::from_secs(3_600);
    let never = PollIntervals {
        idle: hour,
        fleet: hour,
        active: hour,
        details: hour,
    };
    let (fixture, _others) = fleet(POLLED_LIST.most_usize(), never).await;
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    let monitor = &fixture.control.monitor;
    let is_polled_for = async |operator: &Operator| {
        let began = std::time::Instant::now();
        monitor.refresh(operator, None).await;
        let mut rows: Vec<_> = monitor.fleet(operator, None).collect();
        rows.retain(|row| row.name.as_str() != CLUSTER);
        let waited = began.elapsed().as_millis() + 1;
        rows.iter()
            .any(|row| u128::from(row.age_ms.unwrap()) <= waited)
    };
    assert!(!is_polled_for(&fixture.ada).await);
    let grant = Grant {
        role: AccessRole::Viewer,
        selector: ClusterSelector::new(&["other-7"], &[]),
    };
    assert!(is_polled_for(&granted("bob", vec![grant])).await);
}

#[tokio::test]
async fn receiver_gets_a_pause_after_many_issues() {
    let polling = PollIntervals {
        idle: Duration::from_secs(1),
        ..PollIntervals::default()
    };
    let (fixture, others) = fleet(40, polling).await;
    let receiver = Receiver::new();
    notify(&fixture, &receiver).await;
    for cluster in &others {
        cluster.kill("n2");
    }
    receiver.wait_for_reports(N2_SILENT, 40, 0).await;
    for cluster in &others {
        cluster.revive("n2");
    }
    receiver.wait_for_reports(N2_SILENT, 40, 40).await;
    let accepted = receiver.accepted();
    for (one, next) in accepted.iter().zip(&accepted[1..]) {
        let count = u64::try_from(one.issues.len()).unwrap();
        let pause_ms = next.sent_at.since(one.sent_at);
        assert!(pause_ms >= count.min(100) * 190, "{pause_ms} after {count}");
    }
}
