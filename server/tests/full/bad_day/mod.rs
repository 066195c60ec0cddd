//! Faults that users report from their worst days, on real programs with default timings.

use quorate_model::Kind;
use quorate_test_base::tools;
use quorate_test_console::console::watching::{Console, driver};
use quorate_test_support::openbao::{Cluster, Seal, Shape};
use serde_json::Value;

mod check;
mod check_saved_state;
mod empty_disk;
mod etcd_access;
mod etcd_alarm;
mod history;
mod kubeadm;
mod missing_voters;
mod needs_namespaces;
mod outage;
mod peer_certificates;
mod rate_limit;
mod reports;
mod restrictions;
mod sealed_nodes;
mod unsealing;
mod waiting_changes;

/// Three voters with the settings of a first installation.
fn usual_shape(kind: Kind) -> Shape {
    let is_vault = kind == Kind::Vault;
    Shape {
        program: is_vault.then(|| tools::path("vault")),
        // Vault does not start without a choice about mlock.
        options: ["", "disable_mlock = true\n"][usize::from(is_vault)].to_owned(),
        learners: 0,
        seal: Seal::Shamir,
        default_timing: true,
        ..Shape::default()
    }
}

/// Starts Quorate with the first node as its only seed, and waits for the verdict `ok`.
async fn watch(kind: Kind, cluster: &Cluster) -> Console {
    let seeds = vec![cluster.nodes[0].api.clone()];
    let console = Console::start(kind, driver(kind, seeds, &cluster.operator)).await;
    console.wait_for_view("ok", 60, is_ok).await;
    console
}

fn is_ok(view: &Value) -> bool {
    view["verdict"] == "ok"
}

fn codes(view: &Value) -> Vec<&str> {
    let issues = view["issues"].as_array().unwrap().iter();
    issues
        .map(|issue| issue["code"].as_str().unwrap())
        .collect()
}

fn first_is(code: &str) -> impl Fn(&Value) -> bool {
    move |view| view["issues"][0]["code"] == code
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("no text: {value}"))
}
