//! What only PostgreSQL has.

use quorate_database::Postgres;
use quorate_test_base::postgres::{PostgresServer, TestDatabase};

mod connecting;
mod import;
mod lease;

/// An empty database on a server of its own.
fn start() -> (PostgresServer, TestDatabase, Postgres) {
    let server = PostgresServer::new();
    let database = server.create_database();
    let postgres = Postgres::new(&database.url_file);
    (server, database, postgres)
}
