//! `quorate check` for OpenBao: whether each seed is reachable and trusted, and what polls do not
//! report about the token.

use std::time::{Duration, Instant};

use quorate_driver_api::Diagnosis;
use quorate_model::{Kind, Note, Observation};
use url::Url;

use super::{Openbao, answers::SealStatus, login::session::TokenSource, permissions::TokenEnd};
use crate::{
    common::{
        check::{failed, fine, http_error},
        polling,
    },
    http::{RequestError, address_of},
};

impl Openbao {
    pub(super) async fn diagnose(&self) -> Vec<Diagnosis> {
        let mut lines = Vec::new();
        let seeds = self.cluster.state().address_book.seeds().to_vec();
        for seed in &seeds {
            let node = self.node(seed, self.cluster.status_timeout);
            let call = node.get_without_token("sys/seal-status");
            let answer = call.json::<SealStatus>().await;
            lines.push(seed_line(seed, answer.err().as_ref()).of_seed(address_of(seed)));
        }
        if matches!(self.token, TokenSource::File(None)) {
            // No seed is of use without it.
            lines.retain(|line| !line.ok);
            let text = "No token is configured. Without one, OpenBao does not report its members.";
            let hint = "Create a policy and a token for Quorate, and set `token_file`. Or let Quorate log in, with [clusters.login].";
            lines.push(failed("token-missing", text, hint));
        }
        if lines.iter().any(|line| line.ok) {
            let long = self.cluster.status_timeout * 2 + Duration::from_millis(500);
            // The first poll only finds the leader, and starts a login. It may reach a standby that does
            // not know a new token or policy yet, so the permissions wait for the second.
            self.cluster.state().memory.permissions_at = Some(Instant::now());
            polling::poll(self, long).await;
            if let Some(session) = self.token.session() {
                lines.extend(session.diagnose().await);
            }
            self.cluster.state().memory.permissions_at = None;
            let observation = polling::poll(self, long).await;
            lines.extend(self.kind_line(&observation));
            lines.extend(self.token_lines());
        }
        lines
    }

    /// Not a failed, because the driver handles either program, whichever is configured.
    fn kind_line(&self, observation: &Observation) -> Option<Diagnosis> {
        let (is, written) = match observation.kind {
            Kind::Vault => ("Vault", "vault"),
            _ => ("OpenBao", "openbao"),
        };
        let text = format!(
            "This cluster runs {is}. Quorate handles it correctly, but set kind = \"{written}\"."
        );
        (observation.kind != self.kind).then(|| fine("other-kind", &text))
    }

    /// Empty if no member reported anything about the token: the reason is an issue.
    fn token_lines(&self) -> Vec<Diagnosis> {
        let permissions = self.cluster.state().memory.permissions.clone();
        let Some(permissions) = permissions else {
            return Vec::new();
        };
        let mut lines = Vec::new();
        let notes = &permissions.notes;
        let is_missing = |note: &Note| matches!(note, Note::MissingPermission { .. });
        let is_expiry = |note: &Note| matches!(note, Note::CredentialExpires { .. });
        if !permissions.are_known {
            lines.push(failed(
                "rights-unknown",
                "OpenBao did not report the permissions of the token.".to_owned(),
                "Add this to its policy: path \"sys/capabilities-self\" { capabilities = [\"update\"] }",
            ));
        } else if !notes.iter().any(is_missing) {
            lines.push(fine(
                "permissions",
                "The token may read the state, change members and take snapshots.",
            ));
        }
        if let Some(left) = permissions.uses_left {
            lines.push(failed(
                "token-limited-uses",
                format!("The token allows only {left} more requests, and each poll needs several."),
                "Create a token without a limited number of uses: omit -use-limit, or set token_num_uses = 0 in the auth role.",
            ));
        }
        if let Some(at) = permissions.expires.filter(|_| !notes.iter().any(is_expiry)) {
            let valid = format!("The token is valid until {}.", at.in_words());
            let text = match permissions.end {
                _ if !permissions.is_renewable => format!("{valid} It cannot be renewed."),
                TokenEnd::Never => format!("{valid} Quorate renews it."),
                TokenEnd::Unknown => format!(
                    "{valid} It is not periodic, so renewals end at its maximum TTL, by default after 32 days."
                ),
                TokenEnd::At(end) => format!(
                    "The token ends for good at its maximum TTL: {}. Use a periodic token, or let Quorate log in with [clusters.login].",
                    end.in_words()
                ),
            };
            lines.push(fine("token-expires", text));
        }
        lines
    }
}

fn seed_line(seed: &Url, why: Option<&RequestError>) -> Diagnosis {
    let address = address_of(seed);
    match why {
        None => fine("seed-reached", format!("{address} responds.")),
        // A server without this path is not OpenBao.
        Some(why @ RequestError::Status { status: 404, .. }) => failed(
            "not-openbao",
            format!("{address} is neither OpenBao nor Vault: {why}."),
            "Check the port and `kind`.",
        ),
        Some(why) => http_error(&address, why),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use axum::{
        Router,
        http::{StatusCode, Uri},
    };
    use quorate_model::{Kind, Secret};
    use serde_json::Value;
    use tokio::net::TcpListener;

    use super::*;
    use crate::ConnectionSettings;

    macro_rules! recorded {
        ($name:literal) => {
            include_str!(concat!(
                "../../tests/recorded/openbao-2.7.2/",
                $name,
                ".json"
            ))
        };
    }

    fn recording(path: &str, leads: bool) -> &'static str {
        match (path, leads) {
            ("sys/seal-status", _) => {
                r#"{"response":{"status":200,"body":{"type":"static","initialized":true}}}"#
            }
            ("sys/health", true) => recorded!("health-leader"),
            ("sys/health", false) => recorded!("health-standby"),
            ("sys/leader", true) => recorded!("sys-leader-at-leader"),
            ("sys/leader", false) => recorded!("sys-leader-at-standby"),
            ("sys/storage/raft/configuration", _) => recorded!("configuration-leader"),
            ("sys/storage/raft/autopilot/state", true) => recorded!("autopilot-state"),
            ("sys/ha-status", true) => recorded!("ha-status-leader"),
            ("sys/capabilities-self", false) => {
                r#"{"response":{"status":403,"body":{"errors":["permission denied"]}}}"#
            }
            ("sys/capabilities-self", true) => recorded!("capabilities-self-operator"),
            _ => r#"{"response":{"status":404,"body":{"errors":[]}}}"#,
        }
    }

    /// Starts the four nodes of the recorded cluster and returns their addresses. The first is the
    /// leader.
    async fn four_nodes() -> Vec<String> {
        let mut listeners = Vec::new();
        for recorded in ["9200", "9210", "9220", "9230"] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let port = listener.local_addr().unwrap().port();
            listeners.push((listener, format!("127.0.0.1:{recorded}\""), port));
        }
        let ports: Vec<(String, u16)> = listeners
            .iter()
            .map(|(_, recorded, port)| (recorded.clone(), *port))
            .collect();
        let ports = Arc::new(ports);
        let mut addresses = Vec::new();
        for (at, (listener, _, port)) in listeners.into_iter().enumerate() {
            let ports = Arc::clone(&ports);
            let answer = move |uri: Uri| async move {
                let path = uri.path().trim_start_matches("/v1/");
                let reported: Value = serde_json::from_str(recording(path, at == 0)).unwrap();
                let reported = &reported["response"];
                let status = u16::try_from(reported["status"].as_u64().unwrap()).unwrap();
                let mut body = reported["body"].to_string();
                for (recorded, port) in ports.iter() {
                    body = body.replace(recorded, &format!("127.0.0.1:{port}\""));
                }
                let id = [("x-vault-raft-node-id", format!("n{}", at + 1))];
                (StatusCode::from_u16(status).unwrap(), id, body)
            };
            let router = Router::new().fallback(answer);
            tokio::spawn(async move { axum::serve(listener, router).await });
            addresses.push(format!("http://127.0.0.1:{port}"));
        }
        addresses
    }

    fn driver(seed: &str) -> Openbao {
        Openbao::new(ConnectionSettings {
            token: Some(Secret::new("s.recorded-token")),
            status_timeout: Duration::from_secs(30),
            ..ConnectionSettings::new("recorded", Kind::Openbao, vec![seed.to_owned()])
        })
        .unwrap()
    }

    #[tokio::test]
    async fn permissions_come_from_the_leader_if_the_seed_is_behind() {
        let addresses = four_nodes().await;
        let driver = driver(&addresses[1]);
        let lines = driver.diagnose().await;
        let permissions = driver.cluster.state().memory.permissions.clone();
        assert!(permissions.unwrap().are_known, "{lines:?}");
    }

    /// A standby reports only the address of the leader; the leader reports those of all others.
    #[tokio::test]
    async fn first_poll_reaches_all_members_from_any_seed() {
        let addresses = four_nodes().await;
        for seed in &addresses {
            let driver = driver(seed);
            let nodes = polling::poll(&driver, Duration::from_secs(60)).await.nodes;
            let reached = nodes.iter().filter(|node| node.answered());
            assert_eq!(reached.count(), 4, "from {seed}: {nodes:?}");
        }
    }
}
