//! The saved results of inspections.

use quorate_control::{ClusterSetup, ControlError};
use quorate_model::{AccessRole, Deployment, Installation};
use quorate_simulated::SimulatedCluster;

use crate::fixture::{CLUSTER, Fixture, person};

pub fn set_unit(clusters: &mut [ClusterSetup], unit: &str) {
    clusters[0].registration.hosts.deployment = Deployment::Systemd {
        unit: unit.to_owned(),
    };
}

fn installed(host: &str, data_dir: &str) -> Installation {
    Installation {
        host: host.to_owned(),
        hostname: host.to_owned(),
        unit: "etcd.service".to_owned(),
        user: "etcd".to_owned(),
        program: "/usr/bin/etcd".to_owned(),
        data_dir: data_dir.to_owned(),
        ..Installation::default()
    }
}

pub async fn save(fixture: &Fixture, host: &str, data_dir: &str) {
    let monitor = &fixture.control.monitor;
    monitor
        .save_installations(&fixture.ada, CLUSTER, vec![installed(host, data_dir)], &[])
        .await
        .unwrap();
}

pub fn saved_directories(fixture: &Fixture) -> Vec<String> {
    let cluster = fixture
        .control
        .monitor
        .registration(&fixture.ada, CLUSTER)
        .unwrap();
    cluster
        .hosts
        .installations
        .iter()
        .map(|own| own.data_dir.clone())
        .collect()
}

async fn start() -> Fixture {
    Fixture::with(SimulatedCluster::healthy(3, 0), |settings| {
        set_unit(&mut settings.clusters, "etcd")
    })
    .await
}

#[tokio::test]
async fn newest_of_each_host_survives_a_restart() {
    let fixture = start().await;
    for (host, data_dir) in [("h1", "/old"), ("h2", "/other"), ("h1", "/new")] {
        save(&fixture, host, data_dir).await;
    }
    let entries = fixture.entries().await;
    assert_eq!(
        entries
            .iter()
            .filter(|entry| entry.action == "installations_saved")
            .count(),
        3
    );
    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again_with(directory, cluster, |settings| {
        set_unit(&mut settings.clusters, "etcd")
    })
    .await;
    assert_eq!(saved_directories(&fixture), ["/new", "/other"]);
    for number in 0..31 {
        save(&fixture, &format!("n{number}"), "/more").await;
    }
    assert_eq!(saved_directories(&fixture)[31..], ["/new"]);
}

#[tokio::test]
async fn only_administrators_save_and_only_plain_values() {
    let fixture = start().await;
    let monitor = &fixture.control.monitor;
    let valid = installed("h1", "/data");
    let olga = person("olga", AccessRole::Operator);
    let result = monitor
        .save_installations(&olga, CLUSTER, vec![valid.clone()], &[])
        .await;
    assert!(matches!(result, Err(ControlError::NotAllowed { .. })));
    for installations in [
        vec![valid.clone(); 33],
        vec![valid.clone(), installed("h2", "/data/$(id)")],
        vec![installed("h1", "/data/../etc")],
        vec![installed("h1", "data")],
        vec![installed("-oProxyJump", "/data")],
        vec![Installation {
            unit: "ssh.service".to_owned(),
            ..valid
        }],
    ] {
        let result = monitor
            .save_installations(&fixture.ada, CLUSTER, installations, &[])
            .await;
        assert!(matches!(result, Err(ControlError::Invalid { .. })));
    }
    assert!(saved_directories(&fixture).is_empty());
}

#[tokio::test]
async fn failed_host_has_no_installation_also_after_a_restart() {
    let fixture = start().await;
    save(&fixture, "h1.example", "/failed").await;
    save(&fixture, "h2.example", "/other").await;
    let monitor = &fixture.control.monitor;
    monitor
        .save_installations(&fixture.ada, CLUSTER, Vec::new(), &["H1".to_owned()])
        .await
        .unwrap();
    let entries = fixture.entries().await;
    let text = "on h1.example, because an inspection has failed";
    assert!(entries.iter().any(|entry| entry.text.contains(text)));
    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again_with(directory, cluster, |settings| {
        set_unit(&mut settings.clusters, "etcd")
    })
    .await;
    assert_eq!(saved_directories(&fixture), ["/other"]);
}
