//! `quorate check` for raftadmin: whether each seed is reachable and trusted, and provides raftadmin.
//! Read-only.

use futures::future::join_all;
use quorate_driver_api::Diagnosis;
use url::Url;

use super::{
    Raftadmin,
    grpc::GrpcError,
    probe::{RaftStatus, read_status},
};
use crate::{
    common::check::{failed, fine, http_error},
    http::{RequestError, address_of},
};

impl Raftadmin {
    pub(super) async fn check(&self) -> Vec<Diagnosis> {
        let seeds = self.state().seeds.clone();
        if seeds.is_empty() {
            let text = "No address is configured.".to_owned();
            return vec![failed("no-seeds", text, "Give `seeds`.")];
        }
        let found = join_all(seeds.iter().map(|seed| self.seed_line(seed))).await;
        let lines = found.into_iter().zip(&seeds);
        lines
            .map(|(line, seed)| line.of_seed(address_of(seed)))
            .collect()
    }

    async fn seed_line(&self, seed: &Url) -> Diagnosis {
        let address = address_of(seed);
        match self.read_seed_status(seed).await {
            Ok(status) => reached_line(&address, &status),
            Err(why) if why.has_no_such_service() => failed(
                "not-raftadmin",
                format!("{address}: {why}."),
                "Check the port, and that the program registers raftadmin on this server.",
            ),
            Err(GrpcError::Http(why)) => {
                let why = if why == RequestError::Broken && self.speaks_tls(seed).await {
                    RequestError::NeedsTls
                } else {
                    why
                };
                http_error_line(&address, &why)
            }
            Err(why) => failed(
                "not-answered",
                format!("{address}: {why}."),
                "Check the log of the member.",
            ),
        }
    }

    /// Tries up to three times, because a connection may break before the real cause arrives.
    async fn read_seed_status(&self, seed: &Url) -> Result<RaftStatus, GrpcError> {
        let mut reported = read_status(&self.clients.reads, seed, self.status_timeout).await;
        for _ in 0..2 {
            if !matches!(reported, Err(GrpcError::Http(RequestError::Broken))) {
                break;
            }
            reported = read_status(&self.clients.reads, seed, self.status_timeout).await;
        }
        reported
    }

    /// Whether the port uses TLS. Servers in Go close plain gRPC connections there without an
    /// error.
    async fn speaks_tls(&self, seed: &Url) -> bool {
        let mut secure = seed.clone();
        if seed.scheme() != "http" || secure.set_scheme("https").is_err() {
            return false;
        }
        match read_status(&self.clients.reads, &secure, self.status_timeout).await {
            Ok(_) | Err(GrpcError::Service { .. }) => true,
            Err(GrpcError::Http(RequestError::Handshake(why))) => {
                why.starts_with("the server reports")
            }
            Err(GrpcError::Http(why)) => matches!(why, RequestError::Untrusted(_)),
        }
    }
}

fn reached_line(address: &str, status: &RaftStatus) -> Diagnosis {
    let members = status.configuration.members.len();
    if members == 0 {
        return failed(
            "outside",
            format!("{address} is running but does not belong to a cluster."),
            "Use the address of a member.",
        );
    }
    let text = format!("{address} responds (raftadmin, cluster of {members}).");
    fine("seed-reached", text)
}

fn http_error_line(address: &str, why: &RequestError) -> Diagnosis {
    let mut line = http_error(address, why);
    let hint = match why {
        RequestError::Broken => {
            "Check that this is the port of raftadmin and not of Raft (if they differ, set `api_address_pattern`), and if it requires a client certificate."
        }
        RequestError::Shape(_) => "Check `kind`.",
        _ => return line,
    };
    line.hint = Some(hint.to_owned());
    line
}
