//! Recognizes an address with the wrong port or scheme. etcd closes such connections without a
//! reason. So this requests a page that only the peer port has, with both schemes.

use std::time::Duration;

use url::Url;

use super::{answers::MemberEntry, api::ApiError, pages::page};
use crate::http::{self, Client, Reply, RequestError};

/// The default peer port.
const PEER_PORT: u16 = 2380;

/// The error for `url` if `list` has it as a peer address. Before 3.6, that port also serves gRPC.
pub(super) fn peer_port(url: &Url, list: &[MemberEntry]) -> Option<ApiError> {
    let mut peers = list.iter().flat_map(|entry| &entry.peer_urls);
    let is_peer = peers.any(|peer| http::origin(peer).is_ok_and(|peer| peer == *url));
    is_peer.then(|| ApiError::PeerPort(port_of(url)))
}

/// The cause of `error`: a wrong port or scheme if that is the reason, else `error` itself.
pub(super) async fn cause(client: &Client, url: &Url, error: ApiError, wait: Duration) -> ApiError {
    let port = port_of(url);
    let why = match error {
        ApiError::Http(RequestError::Untrusted(_)) if port == PEER_PORT => {
            return ApiError::PeerPort(port);
        }
        ApiError::Http(
            why @ (RequestError::Broken
            | RequestError::Handshake(_)
            | RequestError::NeedsTls
            | RequestError::NotGrpc
            | RequestError::NotTls
            | RequestError::Status { .. }
            | RequestError::Unreachable(_)),
        ) => why,
        other => return other,
    };
    let (plain, tls) = tokio::join!(
        read_peer_page(client, url, "http", wait),
        read_peer_page(client, url, "https", wait)
    );
    let is_plain = plain
        .as_ref()
        .is_ok_and(|reply| reply.problem() != Some(RequestError::NeedsTls));
    // A server that requires a client certificate may close the connection before it reports that.
    let is_tls = !is_plain
        && matches!(
            tls,
            Ok(_)
                | Err(RequestError::Handshake(_)
                    | RequestError::Untrusted(_)
                    | RequestError::Broken)
        );
    let has_peer_page = plain
        .iter()
        .chain(&tls)
        .any(|reply| reply.status == 200 && reply.json::<Vec<serde::de::IgnoredAny>>().is_ok());
    // With TLS, the peer port requires a member's certificate, so only its number identifies it.
    if has_peer_page || (is_tls && port == PEER_PORT) {
        return ApiError::PeerPort(port);
    }
    ApiError::Http(match (url.scheme(), tls) {
        ("http", _) if is_tls => RequestError::NeedsTls,
        ("https", _) if is_plain => RequestError::NotTls,
        // HTTP/2 sends at once, and so often misses why the server ends the handshake.
        ("https", Err(reason @ (RequestError::Handshake(_) | RequestError::Unreachable(_))))
            if matches!(
                why,
                RequestError::Broken | RequestError::Handshake(_) | RequestError::Unreachable(_)
            ) =>
        {
            reason
        }
        _ => why,
    })
}

async fn read_peer_page(
    client: &Client,
    url: &Url,
    scheme: &str,
    wait: Duration,
) -> Result<Reply, RequestError> {
    let mut members = page(url, "members");
    members
        .set_scheme(scheme)
        .and_then(|()| members.set_port(Some(port_of(url))))
        .map_err(|()| RequestError::Request("the address has no host".to_owned()))?;
    client.get(&members).within(wait).send().await
}

fn port_of(url: &Url) -> u16 {
    url.port_or_known_default().unwrap_or_default()
}
