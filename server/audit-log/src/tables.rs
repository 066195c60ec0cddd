//! Tables of the log. All SQL of this crate is here, except for the write-ahead log.

use quorate_database::{from_json, signed, to_json, unsigned};

pub(crate) mod acknowledgements;
pub(crate) mod checkpoints;
pub(crate) mod entries;
mod migrations;
pub(crate) mod people;
mod period;
pub(crate) mod removals;

pub use migrations::SCHEMA;
