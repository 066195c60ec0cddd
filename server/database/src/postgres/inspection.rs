//! What an operator should know of a server before Quorate relies on it.

use super::{CONNECT_TIMEOUT, tunnel::is_local};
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
        // With verified TLS, the options name the socket of the tunnel.
        let is_exposed = !is_local(&self.options()?);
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
