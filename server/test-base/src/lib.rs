//! Fixtures that know no cluster: processes, ports, waiting and databases. They are apart from
//! `quorate-test-support`, so that a changed rule or driver does not rebuild the tests of the audit log
//! and the database.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

pub mod authenticator;
pub mod pdf_text;
pub mod ports;
pub mod postgres;
pub mod process;
pub mod samples;
pub mod statements;
pub mod stored;
pub mod tools;
pub mod trial;
pub mod wait;
