//! The shared HTTP client of a process. All nodes are on this machine.

use std::{io, time::Duration};

use quorate_net::{TlsSettings, client_builder};

/// A client with a timeout of 10 s, unless a request sets its own.
///
/// # Errors
/// If the TLS back end cannot be set up.
pub fn client() -> io::Result<reqwest::Client> {
    client_builder(&TlsSettings::default())
        .map_err(io::Error::other)?
        .connect_timeout(Duration::from_millis(500))
        .timeout(Duration::from_secs(10))
        .pool_max_idle_per_host(4)
        .build()
        .map_err(io::Error::other)
}
