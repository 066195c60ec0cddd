//! Object storage for snapshots and reports: local folders, S3-compatible servers, Google Cloud Storage
//! and Azure. Independent of clusters, schedules and the audit log.
//!
//! An object becomes visible only when it is complete, and is read back after the upload. A snapshot
//! counts as stored once its manifest exists, which is written last.

mod connection;
mod digest;
mod encryption;
mod error;
mod folder;
mod objects;
mod snapshots;
mod source;

pub use connection::StorageSettings;
pub use digest::Digest;
pub use encryption::Recipients;
pub use error::StorageError;
pub use objects::Storage;
pub use snapshots::{Manifest, StoredSnapshot};
