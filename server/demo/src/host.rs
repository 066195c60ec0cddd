//! The program-specific part of the embedded agent.

use std::{sync::Arc, time::Duration};

use futures::{FutureExt, future::BoxFuture};
use openraft::{BasicNode, alias::CommittedLeaderIdOf, async_runtime::watch::WatchReceiver};
use quorate_agent_openraft::{Host, NewMember, SnapshotExport};
use serde::{Deserialize, Serialize};

use crate::{
    identity::NodeIdentity,
    machine::{Machine, Raft},
    types::{TypeConfig, id_of, member_of},
};

/// A node's response to unauthenticated requests, also before it is a member.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Hello {
    pub id: u64,
    pub cluster_id: String,
    /// Whether its log is empty.
    pub empty: bool,
}

pub struct DemoHost {
    /// Id of the data and, after a dot, of the process.
    pub instance: String,
    pub identity: Arc<NodeIdentity>,
    pub machine: Machine,
    pub raft: Raft,
    pub http: reqwest::Client,
}

impl Host<TypeConfig> for DemoHost {
    fn program(&self) -> String {
        concat!("quorate-demo ", env!("CARGO_PKG_VERSION")).to_owned()
    }

    fn cluster_id(&self) -> Option<String> {
        Some(self.identity.cluster_id.clone())
    }

    fn instance(&self) -> String {
        self.instance.clone()
    }

    fn member_of(&self, id: &u64) -> String {
        member_of(*id)
    }

    fn id_of(&self, member: &str) -> Option<u64> {
        id_of(member)
    }

    fn term_of(&self, leader: &CommittedLeaderIdOf<TypeConfig>) -> u64 {
        leader.term
    }

    fn raft_address(&self, node: &BasicNode) -> String {
        node.addr.clone()
    }

    fn agent_address(&self, node: &BasicNode) -> Option<String> {
        Some(format!("http://{}", node.addr))
    }

    fn burned(&self) -> Vec<u64> {
        let membership = self
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .clone();
        let former_ids = self.machine.past_member_ids().into_iter();
        former_ids
            .filter(|id| membership.get_node(id).is_none())
            .collect()
    }

    fn contact(&self, address: String) -> BoxFuture<'_, Result<NewMember<TypeConfig>, String>> {
        self.identify(address).boxed()
    }

    fn export_snapshot(&self) -> Option<SnapshotExport<'_, TypeConfig>> {
        let read = async {
            let newest = self.raft.get_snapshot().await;
            let newest = newest.map_err(|error| error.to_string())?;
            newest.ok_or_else(|| "this node has none".to_owned())
        };
        Some(read.boxed())
    }
}

impl DemoHost {
    async fn identify(&self, address: String) -> Result<NewMember<TypeConfig>, String> {
        let address = loopback(&address)?;
        // Sends no token, because the identity of the address is not verified yet.
        let request = self.http.get(format!("http://{address}/demo/hello"));
        let response = request.timeout(Duration::from_secs(2)).send().await;
        let response = response.map_err(|_| "nothing responds at this address".to_owned())?;
        let hello: Hello = response
            .json()
            .await
            .map_err(|_| "there is no demo node at this address".to_owned())?;
        Ok(NewMember {
            id: hello.id,
            node: BasicNode::new(address),
            cluster_id: Some(hello.cluster_id),
            empty: hello.empty,
        })
    }
}

/// Accepts `http://127.0.0.1:7001/` or `127.0.0.1:7001`, and only loopback addresses.
fn loopback(address: &str) -> Result<String, String> {
    let bare = address
        .strip_prefix("http://")
        .unwrap_or(address)
        .trim_end_matches('/');
    let parsed: Result<std::net::SocketAddr, _> = bare.parse();
    match parsed {
        Ok(parsed) if parsed.ip().is_loopback() => Ok(parsed.to_string()),
        Ok(_) => Err("demo nodes run on this machine only".to_owned()),
        Err(_) => Err("this is not an address with a port".to_owned()),
    }
}
