//! Programs with agents: hashicorp/raft, openraft and Dragonboat, and hashicorp/raft with raftadmin.

mod causes;
mod named_nodes;
mod needs_namespaces;
mod settings;

use std::{path::Path, sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Action, Kind, MemberId, Secret};
use quorate_test_support::{
    contract::checks::{apply_until_accepted, observe_until},
    hashicorp_raft::Nodes,
};

const TOKEN: &str = "a-token-for-tests";

fn connection(token: &str, seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        token: Some(Secret::new(token)),
        change_timeout: Duration::from_secs(10),
        ..ConnectionSettings::new("agents", Kind::Agent, seeds)
    }
}

fn driver(seeds: Vec<String>) -> Arc<dyn Driver> {
    connect(connection(TOKEN, seeds)).unwrap()
}

/// Adds a node as a learner, then promotes it.
async fn add_voter(driver: &Arc<dyn Driver>, id: &str, address: String, dir: &Path) {
    let kind = driver.observe(Duration::from_secs(2)).await.kind;
    let member = (kind == Kind::Raftadmin).then(|| MemberId::from(id));
    let add = Action::AddLearner { address, member };
    apply_until_accepted(driver, add, dir).await;
    observe_until(driver, "it answers as a learner", 60, |observation| {
        observation
            .nodes
            .iter()
            .any(|node| node.id.as_str() == id && node.answered())
    })
    .await;
    let promote = Action::Promote {
        member: MemberId::from(id),
    };
    apply_until_accepted(driver, promote, dir).await;
}

/// hashicorp/raft with the voters a, b and c.
async fn hashicorp_raft() -> Nodes {
    let mut nodes = Nodes::start();
    let driver = driver(nodes.origins());
    for id in ["b", "c"] {
        let origin = nodes.new_member(id);
        add_voter(&driver, id, origin, nodes.dir.path()).await;
    }
    nodes
}
