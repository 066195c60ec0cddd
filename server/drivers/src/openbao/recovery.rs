//! OpenBao's part of a recovery: the state of a single node, and the proof that the recovered cluster
//! takes a write.

use std::time::Duration;

use http::Method;
use quorate_driver_api::{Applied, Exchange, Receipt, SnapshotTarget};
use quorate_model::{MemberId, NodeProbe, NodeState, RecoveryOperation, Secret, Step};
use serde_json::json;
use url::Url;

use super::{
    Openbao,
    answers::{membership, raft_address},
    probe::{NodeResponse, Responder, probe_node, without_forwarding},
    replies::{TOKEN, api_url},
};
use crate::{
    common::{outcome::not_sent, polling, recovery, recovery::SAVE_BEGINS_WITHIN},
    http::{RequestError, origin},
};

/// An entry that exists only for a moment, to prove a write or a restore.
pub(super) const TEST_ENTRY: &str = "cubbyhole/quorate-recovery";
/// Includes the time in which a majority writes to slow disks.
pub(super) const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

impl Openbao {
    pub(super) async fn recover(
        &self,
        operation: &RecoveryOperation,
        step: &Step,
        target: &SnapshotTarget,
    ) -> Applied {
        match operation {
            RecoveryOperation::Save { member, address } => match origin(address) {
                Ok(url) => {
                    let call = without_forwarding(self.snapshot_call(&url, SAVE_BEGINS_WITHIN));
                    self.snapshot(call, &url, member.clone(), target).await
                }
                Err(why) => not_sent("address-malformed", why.to_string()),
            },
            RecoveryOperation::Restore { .. } => match self.restore(step, &target.file).await {
                Ok(applied) | Err(applied) => applied,
            },
            RecoveryOperation::Verify => {
                recovery::verify(self.cluster.change_timeout / 2, || self.verify_once()).await
            }
            RecoveryOperation::Adopt { .. } => {
                not_sent("not-supported", "OpenBao cannot do this through its API.")
            }
        }
    }

    pub(super) async fn inspect_node(&self, url: &Url, wait: Duration) -> Option<NodeProbe> {
        let response = probe_node(self.node(url, wait), None, Responder::OnlyNode).await;
        // A recovery must know the cluster of a node, and only its health names that.
        if response.answered() && response.reported.health.is_none() {
            return None;
        }
        let mut probe = recovery::node_probe(&response)?;
        let has_failed = self
            .token
            .session()
            .is_some_and(|session| session.has_failed());
        if response.withheld.is_some() {
            probe.state = NodeState::Denied;
        } else if self.awaits_login(&response) && !has_failed {
            probe.state = NodeState::Running;
        }
        let sys_leader = response.reported.sys_leader.as_ref();
        probe.index = sys_leader.and_then(|status| status.raft_committed_index);
        probe.unseal = response.response.unseal;
        probe.leader = self.named_leader(&response);
        if response.claims_leadership() {
            probe.id = probe.id.or_else(|| probe.leader.clone());
        }
        if let Some(servers) = response.own_servers() {
            probe.members = membership(servers).members;
        }
        Some(probe)
    }

    /// Without its own configuration, a node names the leader only by its Raft address.
    fn named_leader(&self, node: &NodeResponse) -> Option<MemberId> {
        if let Some(servers) = node.own_servers() {
            let leader = servers.iter().find(|server| server.leader)?;
            return Some(MemberId::from(leader.node_id.as_str()));
        }
        let address = raft_address(&node.reported.sys_leader.as_ref()?.leader_cluster_address);
        let state = self.cluster.state();
        let mut members = state
            .membership
            .iter()
            .flat_map(|membership| &membership.members);
        let known = members.find(|member| member.address == address);
        let known = known.map(|member| member.id.clone());
        if node.claims_leadership() {
            (node.confirmed_id.clone().or(known)).or_else(|| Some(MemberId::from(address)))
        } else {
            known
        }
    }

    async fn verify_once(&self) -> Result<Receipt, String> {
        polling::poll(self, self.cluster.status_timeout * 3).await;
        let leader = {
            let state = self.cluster.state();
            let balancer = state.address_book.shared().first().cloned();
            state.leader_url().or(balancer)
        };
        let leader = leader.ok_or("No member responds as the leader.")?;
        let entry = api_url(&leader, TEST_ENTRY);
        let token = self.token.current();
        self.write_entry(&entry, token.as_ref()).await?;
        let deleted = self.delete_entry(&entry, token.as_ref()).await;
        deleted.map_err(|why| format!("The leader does not delete an entry: {why}."))?;
        Ok(Receipt {
            exchange: Exchange {
                sent: json!({ "methods": ["POST", "DELETE"], "url": entry.as_str() }),
                received: json!({ "ok": true }),
            },
            ..Receipt::default()
        })
    }

    /// Writes to the token's own cubbyhole, which no other token can read. The error is a full sentence.
    pub(super) async fn write_entry(
        &self,
        entry: &Url,
        token: Option<&Secret>,
    ) -> Result<(), String> {
        let call = self
            .client
            .post(entry, &json!({ "value": rand::random::<u32>() }));
        let call = call.secret_header(TOKEN, token);
        let reply = call.within(WRITE_TIMEOUT).send().await;
        match reply.and_then(|reply| reply.success()) {
            Ok(_) => Ok(()),
            // Batch tokens get the status 400.
            Err(why @ (RequestError::Denied { .. } | RequestError::Status { status: 400, .. })) => {
                Err(format!(
                    "Quorate's token cannot write to its cubbyhole: {why}. It must be a valid service token with the policy `default`."
                ))
            }
            Err(why) => Err(format!("The leader does not take a write: {why}.")),
        }
    }

    pub(super) async fn delete_entry(
        &self,
        entry: &Url,
        token: Option<&Secret>,
    ) -> Result<(), RequestError> {
        let call = self.client.change(Method::DELETE, entry);
        let call = call.secret_header(TOKEN, token);
        call.within(WRITE_TIMEOUT).send().await?.success()?;
        Ok(())
    }
}
