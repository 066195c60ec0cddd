//! The settings of all outgoing connections. No other crate builds an HTTP client or accepts a server's certificate;
//! `server/tests/console/outgoing.rs` tests that.

mod http;
mod tls;
mod verifier;

pub use http::client_builder;
pub use tls::{NameCheck, PROVIDER, TlsError, TlsSettings};
pub use verifier::is_version_1_certificate;
