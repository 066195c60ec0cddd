//! What an operator should know of a server before Quorate relies on it.

use std::net::IpAddr;

use sqlx::postgres::{PgConnectOptions, PgSslMode};

use super::CONNECT_TIMEOUT;
use crate::{Postgres, connection::within, query_as, schema};

#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct PostgresFacts {
    /// For example `15.8`.
    pub version: String,
    pub can_create_tables: bool,
    /// Quorate has created its tables there.
    pub has_tables: bool,
    pub has_fsync: bool,
    /// Somebody on the network could read the connection, or pose as the server.
    pub is_exposed: bool,
}

impl Postgres {
    /// Changes nothing.
    ///
    /// # Errors
    /// Those of [`Postgres::connect`].
    pub async fn inspect(&self) -> sqlx::Result<PostgresFacts> {
        let is_exposed = is_exposed(&self.options()?);
        let mut connection = self.connect().await?;
        within(CONNECT_TIMEOUT, async move {
            let facts = query_as(
                "SELECT split_part(current_setting('server_version'), ' ', 1),
                     COALESCE(has_schema_privilege(current_schema(), 'CREATE'), FALSE),
                     current_setting('fsync') = 'on'",
            );
            let (version, can_create_tables, has_fsync): (String, bool, bool) =
                facts.fetch_one(&mut connection).await?;
            let has_tables = schema::has_common_tables(&mut connection).await?;
            connection.close().await?;
            Ok(PostgresFacts {
                version,
                can_create_tables,
                has_tables,
                has_fsync,
                is_exposed,
            })
        })
        .await
    }
}

/// `verify-ca` is not enough: the system's authorities certify anybody's server. With `sslrootcert`, the options
/// name the socket of the tunnel.
fn is_exposed(options: &PgConnectOptions) -> bool {
    let host = options.get_host();
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    let is_local = options.get_socket().is_some()
        || host.starts_with('/')
        || host == "localhost"
        || address.is_ok_and(|address| address.is_loopback());
    !is_local && !matches!(options.get_ssl_mode(), PgSslMode::VerifyFull)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    #[test]
    fn remote_server_needs_a_verified_certificate() {
        for (url, is_exposed) in [
            ("postgres://db.example/q", true),
            ("postgres://db.example/q?sslmode=require", true),
            ("postgres://db.example/q?sslmode=verify-full", false),
            ("postgres://127.0.0.1/q", false),
            ("postgres://[::1]/q", false),
            ("postgres:///q?host=/run/postgresql", false),
        ] {
            assert_eq!(
                super::is_exposed(&url.parse().unwrap()),
                is_exposed,
                "{url}"
            );
        }
    }
}
