//! Object storage for snapshots and reports: local folders, S3-compatible servers, Google Cloud Storage
//! and Azure. Independent of clusters, schedules and the audit log.
//!
//! An object becomes visible only when it is complete, and is read back after the upload. A snapshot
//! counts as stored once its signed manifest exists, which is written last.

mod backups;
mod connection;
mod data_directory;
mod digest;
mod encryption;
mod error;
mod folder;
mod manifest;
mod objects;
mod snapshots;

pub use backups::BackupName;
pub use connection::StorageSettings;
pub use digest::Digest;
pub use encryption::{Recipients, decrypt};
pub use error::StorageError;
pub use manifest::{Signature, SnapshotManifest};
pub use objects::Storage;
pub use snapshots::{SnapshotName, StoredSnapshot};
