//! Restores a snapshot into the running cluster.
//!
//! OpenBao responds with 204 before it has applied anything. A standby responds so too, restores nothing
//! and seals itself. So only the active node gets the snapshot, and only the loss of an entry that is
//! newer than the snapshot proves the restore.

use std::{
    collections::BTreeMap,
    path::Path,
    time::{Duration, Instant},
};

use http::{Method, header::HeaderName};
use quorate_driver_api::{Applied, Exchange, Receipt};
use quorate_model::{Secret, Step};
use serde::Deserialize;
use serde_json::{Value, json};
use url::Url;

use super::{
    Openbao,
    answers::{SysLeader, errors, raft_address},
    change::interpret_reply,
    login::TokenStanding,
    probe::without_forwarding,
    recovery::{TEST_ENTRY, WRITE_TIMEOUT},
    replies::{SNAPSHOT, TOKEN, api_url, node_id, read_json},
};
use crate::{
    common::{
        outcome::{interpret_error, leader_unknown, not_sent, refused, reply_record},
        polling::leader_of,
    },
    http::{Reply, RequestError, address_of},
};

/// Each has a new connection, which a load balancer would send to another node.
const LEADER_CHECKS: usize = 3;
/// The slowest upload and restore that Quorate waits for.
const BYTES_PER_SECOND: u64 = 1024 * 1024;
const NEXT_READ: Duration = Duration::from_millis(250);
const WRAP_TTL: HeaderName = HeaderName::from_static("x-vault-wrap-ttl");
const RAISE_READ_TIMEOUT: &str = "Raise http_read_timeout (default: 30 s) in the listener of each member, restart them one by one, and restore again.";

/// The settings of autopilot that `set-config` has an option for.
const SETTINGS: [&str; 6] = [
    "cleanup_dead_servers",
    "dead_server_last_contact_threshold",
    "last_contact_threshold",
    "max_trailing_logs",
    "min_quorum",
    "server_stabilization_time",
];

/// Values by the name of their option.
type Settings = BTreeMap<String, String>;

/// A wrapping token that is newer than the snapshot. Quorate's own token cannot serve: if a restore removes it,
/// that looks like a revocation. This one has no parent, and its lookup needs no other token.
struct Marker {
    token: Secret,
    expires: Instant,
}

#[derive(Deserialize)]
struct WrappedResponse {
    wrap_info: WrapInfo,
}

#[derive(Deserialize)]
struct WrapInfo {
    token: String,
    /// In seconds.
    ttl: u32,
}

impl Openbao {
    pub(super) async fn restore(&self, step: &Step, file: &Path) -> Result<Applied, Applied> {
        let unreadable = |why: std::io::Error| {
            let text = format!("The snapshot cannot be read: {why}. Nothing was sent.");
            not_sent("file-not-read", text)
        };
        let content = tokio::fs::File::open(file).await.map_err(unreadable)?;
        let bytes = content.metadata().await.map_err(unreadable)?.len();
        let wait = self.cluster.change_timeout * 2 + Duration::from_secs(bytes / BYTES_PER_SECOND);
        let leader = self.active_node(step).await?;
        let login_wait = self.cluster.status_timeout * 2;
        self.maintain_token(&leader, TokenStanding::NotRejected, login_wait)
            .await;
        let before = self.read_settings(&leader).await;
        // The upload and the restore may each take `wait`.
        let marker = self.set_marker(&leader, wait * 3).await;
        let marker = marker
            .map_err(|text| not_sent("marker-not-written", format!("{text} Nothing was sent.")))?;
        let (exchange, interruption) = self.upload(step, content, bytes, wait).await?;
        if let Err(state) = self.wait_until_gone(&leader, &marker, wait).await {
            let mut text = format!(
                "The snapshot was sent, but nothing proves a restore after {} s: {state}. Read the log of the node at {}.",
                wait.as_secs(),
                address_of(&leader)
            );
            if let Some(why) = interruption {
                text += &format!(
                    " The upload has ended without a response ({why}), perhaps because it took too long for the listener. In that case: {RAISE_READ_TIMEOUT}"
                );
            }
            return Ok(Applied::Unknown { exchange, text });
        }
        // The restore may have removed the token.
        self.maintain_token(&leader, TokenStanding::Rejected, login_wait)
            .await;
        let after = self.read_settings(&leader).await;
        let program = if self.is_vault(&self.cluster.state()) {
            "vault"
        } else {
            "bao"
        };
        Ok(Applied::Accepted(Receipt {
            exchange,
            note: before
                .and_then(|settings| settings_note(&settings, after.as_ref(), program, &leader)),
            ..Receipt::default()
        }))
    }

    /// The own address of the step's leader, after the node there has confirmed that it is active.
    async fn active_node(&self, step: &Step) -> Result<Url, Applied> {
        let (id, url) = leader_of(self, step).await.ok_or_else(leader_unknown)?;
        let address = {
            let state = self.cluster.state();
            let member = state
                .membership
                .as_ref()
                .and_then(|membership| membership.member(&id));
            let member = member.filter(|_| !state.address_book.is_shared(&url));
            member.map(|member| member.address.clone())
        };
        let refusal = |why: String| {
            let text = format!(
                "The node at {} {why}. Only the active node may get a snapshot, at its own address and not through a load balancer. Nothing was sent.",
                address_of(&url)
            );
            not_sent("not-leader", text)
        };
        let address = address.ok_or_else(|| refusal("may be any member".to_owned()))?;
        for _ in 0..LEADER_CHECKS {
            let call = self
                .client
                .change(Method::GET, &api_url(&url, "sys/leader"));
            let reply = call.within(self.cluster.status_timeout * 2).send().await;
            let status =
                reply.and_then(|reply| Ok((node_id(&reply), read_json::<SysLeader>(&reply)?)));
            let (own_id, status) =
                status.map_err(|why| refusal(format!("does not report its status ({why})")))?;
            // A listener may hide the address.
            let own_address = raft_address(&status.leader_cluster_address);
            let is_member = own_id.is_none_or(|own_id| own_id == id)
                && (own_address.is_empty() || own_address == address);
            if !(status.is_self && is_member) {
                return Err(refusal(format!("is not {id}, or not active")));
            }
        }
        Ok(url)
    }

    /// Sends the snapshot, never with force. Fails unless the node may have begun to restore it. Also returns why
    /// there was no response.
    async fn upload(
        &self,
        step: &Step,
        content: tokio::fs::File,
        bytes: u64,
        wait: Duration,
    ) -> Result<(Exchange, Option<RequestError>), Applied> {
        // Leadership may have moved during the calls since the first check.
        let url = api_url(&self.active_node(step).await?, SNAPSHOT);
        let sent = json!({ "method": "POST", "url": url.as_str(), "bytes": bytes });
        let call = self.client.change(Method::POST, &url).file(content, bytes);
        let call = without_forwarding(call).secret_header(TOKEN, self.token.current().as_ref());
        match call.within(wait).send().await {
            Ok(reply) => Ok((interpret_upload(sent, &reply)?, None)),
            // The marker still shows the result.
            Err(why) if why.was_sent() => {
                let received = json!({ "problem": why.to_string() });
                Ok((Exchange { sent, received }, Some(why)))
            }
            Err(why) => Err(interpret_error(sent, &why)),
        }
    }

    /// Also shows that the token can make the write that ends the recovery.
    async fn set_marker(&self, leader: &Url, ttl: Duration) -> Result<Marker, String> {
        let entry = api_url(leader, TEST_ENTRY);
        let token = self.token.current();
        self.write_entry(&entry, token.as_ref()).await?;
        let sent = Instant::now();
        let call = self.client.get(&entry).secret_header(TOKEN, token.as_ref());
        let call = call.header(WRAP_TTL, ttl.as_secs().into());
        let reply = call.within(WRITE_TIMEOUT).send().await;
        // An entry that stays does no harm.
        let _ = self.delete_entry(&entry, token.as_ref()).await;
        let WrappedResponse { wrap_info } =
            reply.and_then(|reply| read_json(&reply)).map_err(|why| {
                format!("The leader does not wrap a response for Quorate's token: {why}.")
            })?;
        let marker = Marker {
            token: Secret::new(wrap_info.token),
            expires: sent + Duration::from_secs(wrap_info.ttl.into()),
        };
        // One that cannot be found now would count as gone.
        let found = self.look_up(leader, &marker).await.and_then(Reply::success);
        found.map_err(|why| format!("The leader does not find its new wrapping token: {why}."))?;
        Ok(marker)
    }

    async fn look_up(&self, leader: &Url, marker: &Marker) -> Result<Reply, RequestError> {
        let url = api_url(leader, "sys/wrapping/lookup");
        let call = self
            .client
            .read_post(&url, &json!({ "token": marker.token.reveal() }));
        call.within(self.cluster.status_timeout * 2).send().await
    }

    /// Fails with what the last read has shown. Reads hang or fail while the node restores.
    async fn wait_until_gone(
        &self,
        leader: &Url,
        marker: &Marker,
        wait: Duration,
    ) -> Result<(), String> {
        let until = Instant::now() + wait;
        loop {
            let state = match self.look_up(leader, marker).await {
                _ if marker.expires <= Instant::now() => {
                    return Err("the token that could prove it has expired meanwhile".to_owned());
                }
                Ok(reply) if is_gone(&reply) => return Ok(()),
                Ok(reply) => match reply.problem() {
                    Some(why) => why.to_string(),
                    None => "a token that is newer than the snapshot still exists".to_owned(),
                },
                Err(why) => why.to_string(),
            };
            if Instant::now() >= until {
                return Err(state);
            }
            tokio::time::sleep(NEXT_READ).await;
        }
    }

    /// `None` if the token cannot read them.
    async fn read_settings(&self, leader: &Url) -> Option<Settings> {
        let node = self.node(leader, self.cluster.status_timeout * 2);
        let reported = node.get_data("sys/storage/raft/autopilot/configuration");
        let reported: BTreeMap<String, Value> = reported.await.ok()?;
        let setting = |name: &&str| {
            let value = reported.get(*name)?.to_string().replace('"', "");
            // It becomes part of a command.
            let is_plain = value
                .chars()
                .all(|character| character.is_alphanumeric() || character == '.');
            (is_plain && value.len() <= 32).then(|| (name.replace('_', "-"), value))
        };
        Some(SETTINGS.iter().filter_map(setting).collect())
    }
}

fn interpret_upload(sent: Value, reply: &Reply) -> Result<Exchange, Applied> {
    let received = reply_record(reply);
    let exchange = Exchange { sent, received };
    if matches!(reply.status, 401 | 403) {
        let text = format!("Quorate's token lacks `update` on {SNAPSHOT}. Nothing was restored.");
        return Err(refused(exchange, "denied", text));
    }
    // OpenBao's own message advises force, which would seal every node.
    if errors(&reply.body).is_some_and(|text| text.contains("could not verify hash file")) {
        let text =
            "The snapshot was made with other keys than this cluster has. Nothing was restored.";
        return Err(refused(exchange, "other-keys", text));
    }
    // The node reads the whole snapshot before it restores any of it.
    let is_cut = errors(&reply.body).is_some_and(|text| {
        text.contains("failed to read snapshot") && text.contains("i/o timeout")
    });
    if is_cut {
        let text = format!(
            "The listener has cut the upload off, because it took too long. Nothing was restored. {RAISE_READ_TIMEOUT}"
        );
        return Err(refused(exchange, "upload-too-slow", text));
    }
    match interpret_reply(exchange, reply) {
        Applied::Accepted(receipt) => Ok(receipt.exchange),
        other => Err(other),
    }
}

fn is_gone(reply: &Reply) -> bool {
    reply.status == 400
        && errors(&reply.body).is_some_and(|text| text.contains("wrapping token is not valid"))
}

/// A restore also brings back the settings of autopilot, which may then remove or promote members.
fn settings_note(
    before: &Settings,
    after: Option<&Settings>,
    program: &str,
    leader: &Url,
) -> Option<String> {
    let mut changes = Vec::new();
    let mut options = Vec::new();
    for (name, value) in before {
        let now = after.and_then(|settings| settings.get(name));
        if now != Some(value) {
            changes.extend(now.map(|now| format!("{name} from {value} to {now}")));
            options.push(format!("-{name}={value}"));
        }
    }
    let state = if changes.is_empty() {
        "Autopilot has the settings of the snapshot, which Quorate cannot read.".to_owned()
    } else {
        format!(
            "The restore has changed autopilot's {}.",
            changes.join(", ")
        )
    };
    (!options.is_empty()).then(|| {
        format!(
            "{state} To get the former settings back, run: {program} operator raft autopilot set-config -address={} {}",
            address_of(leader),
            options.join(" ")
        )
    })
}
