//! Verifies the audit log: its hash tree, signed checkpoints and exported bundles.
//!
//! The crate is small, so that auditors can review all of it. It depends on no database, network or clock.
//! The formats are defined in RFC 6962 and on c2sp.org (signed note, checkpoint, proof).

pub mod archive;
pub mod bundle;
pub mod checkpoint;
pub mod external_copies;
pub mod manifest;
pub mod note;
pub mod personal;
pub mod proof;
pub mod report;
pub mod table;
pub mod tlog_proof;
pub mod tree;
pub mod trust;
pub mod verify;

#[cfg(test)]
mod bundle_tests;
