//! The alert rules and the dashboard of the packages: they use metrics that exist, and Prometheus accepts
//! the rules.

use std::{collections::BTreeSet, path::Path, process::Command};

use quorate_model::AccessRole;
use quorate_test_base::{tools, wait};
use quorate_test_console::console::Running;

const ALERTS: &str = include_str!("../../../packaging/prometheus-alerts.yml");
const DASHBOARD: &str = include_str!("../../../packaging/grafana-dashboard.json");

/// The names of Quorate's metrics in `text`.
fn metrics(text: &str) -> BTreeSet<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words.filter(|word| word.starts_with("quorate_")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_and_dashboard_use_existing_metrics() {
    serde_json::from_str::<serde_json::Value>(DASHBOARD).unwrap();
    let used = &metrics(ALERTS) | &metrics(DASHBOARD);
    assert!(used.contains("quorate_cluster_verdict"), "{used:?}");
    let console = Running::start().await;
    let token = console.token(AccessRole::Viewer).await;
    let mut missing = used.clone();
    wait::until("all metrics have a sample", wait::DEFAULT, async || {
        let response = console.get("/metrics").bearer_auth(&token).send().await;
        let text = response.unwrap().text().await.unwrap();
        let samples = text.lines().filter(|line| !line.starts_with('#'));
        let existing: BTreeSet<_> = samples.flat_map(metrics).collect();
        missing.retain(|name| !existing.contains(name));
        missing.is_empty()
    })
    .await;
}

mod full {
    use super::*;

    #[test]
    fn alert_rules_pass_their_tests_in_prometheus() {
        let promtool = tools::path("prometheus").join("usr/bin/promtool");
        let packaging = Path::new(env!("CARGO_MANIFEST_DIR")).join("../packaging");
        for arguments in [
            ["check", "rules", "prometheus-alerts.yml"],
            ["test", "rules", "test/prometheus-alerts.yml"],
        ] {
            let mut command = Command::new(&promtool);
            let output = command.args(arguments).current_dir(&packaging).output();
            let output = output.unwrap();
            assert!(output.status.success(), "{arguments:?}: {output:?}");
        }
    }
}
