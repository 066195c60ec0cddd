//! Requests to identity providers: without redirects, and with a limited size of responses.

use std::{io, time::Duration};

use quorate_net::{TlsSettings, client_builder};
use reqwest::{Client, Response};

/// A client whose requests may take up to `timeout`.
pub fn client(timeout: Duration) -> io::Result<Client> {
    client_builder(&TlsSettings::default())
        .map_err(io::Error::other)?
        .timeout(timeout)
        // Requests are seconds or minutes apart, which is when servers close idle connections. A
        // request on a closing connection is lost, and the sign-in with it.
        .pool_max_idle_per_host(0)
        .build()
        .map_err(io::Error::other)
}

/// The body of a response; `None` if it has more than `limit` bytes.
pub async fn body(response: &mut Response, limit: usize) -> reqwest::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    while let Some(part) = response.chunk().await? {
        bytes.extend_from_slice(&part);
        if bytes.len() > limit {
            return Ok(None);
        }
    }
    Ok(Some(bytes))
}
