//! `quorate check` for etcd: whether each seed is a client port, and how Quorate identifies itself.

use quorate_driver_api::Diagnosis;
use tonic::Code;
use url::Url;

use super::{Etcd, api::ApiError, late_status::Polled, session::AuthStatus};
use crate::{
    common::{
        check::{failed, fine, http_error},
        polling,
    },
    http::{RequestError, address_of},
};

impl Etcd {
    pub(super) async fn diagnose(&self) -> Vec<Diagnosis> {
        let mut lines = Vec::new();
        let seeds = self.cluster.state().address_book.seeds().to_vec();
        for seed in &seeds {
            lines.push(self.seed_line(seed).await.of_seed(address_of(seed)));
        }
        if lines.iter().any(|line| line.ok) {
            polling::poll(self, self.cluster.status_timeout * 3).await;
            lines.extend(self.access_line());
        }
        lines
    }

    /// Whether etcd's gRPC API answers at `seed`, and if not, what does.
    async fn seed_line(&self, seed: &Url) -> Diagnosis {
        let address = address_of(seed);
        let wait = self.cluster.status_timeout;
        match self.read_member(seed, wait).await {
            Ok((Polled { status, .. }, _)) if status.is_learner => failed(
                "seed-is-learner",
                format!(
                    "{address} is a learner (etcd {}). Learners do not report the members.",
                    status.version
                ),
                "Add a voter to the seeds.",
            ),
            Ok((Polled { status, .. }, _)) => fine(
                "seed-reached",
                format!("{address} responds (etcd {}).", status.version),
            ),
            // Polls report this.
            Err(why) if why.needs_token() || why.withheld().is_some() => {
                fine("seed-reached", format!("{address} responds."))
            }
            Err(why) => not_reached(&address, &why),
        }
    }

    /// A credential that does not suffice is an issue.
    fn access_line(&self) -> Option<Diagnosis> {
        let user = self.session.username().unwrap_or_default();
        Some(match self.session.status() {
            AuthStatus::Unknown
            | AuthStatus::SignedIn { root: false }
            | AuthStatus::Needed
            | AuthStatus::Refused(_) => return None,
            AuthStatus::Open if self.session.has_certificate => fine(
                "client-certificate",
                "Quorate identifies itself with its client certificate, and etcd asks for no password.",
            ),
            AuthStatus::Open => fine(
                "authentication-off",
                "etcd has no authentication: anyone who can reach it has full access.",
            ),
            AuthStatus::Token => fine("token-known", "etcd accepts the token.".to_owned()),
            AuthStatus::SignedIn { root: true } => fine(
                "permissions",
                format!("{user} has all permissions that Quorate needs."),
            ),
        })
    }
}

/// Nothing at `address` answered like an etcd client port.
fn not_reached(address: &str, why: &ApiError) -> Diagnosis {
    let text = format!("{address}: {why}.");
    match why {
        ApiError::HttpPort => failed(
            "not-grpc",
            text,
            "Use an address from listen-client-urls, not from listen-client-http-urls. A proxy must forward TCP or gRPC.",
        ),
        ApiError::GrpcProxy => failed(
            "grpc-proxy",
            text,
            "Use the addresses in the proxy's --endpoints as seeds.",
        ),
        ApiError::PeerPort(_) => failed(
            "peer-port",
            text,
            "Use an address from advertise-client-urls as the seed.",
        ),
        ApiError::Failed(error) if error.code != Code::Unimplemented => {
            failed("status-not-read", text, "Check the log of the member.")
        }
        ApiError::Http(
            RequestError::Status { .. } | RequestError::NotGrpc | RequestError::Shape(_),
        )
        | ApiError::Failed(_) => failed(
            "not-etcd",
            format!("{address} is not etcd: {why}."),
            "Check the port and `kind`.",
        ),
        ApiError::Http(why) => http_error(address, why),
    }
}
