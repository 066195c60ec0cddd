//! Tables of the log's own file. All SQL of this crate is here, except for the write-ahead log.

use quorate_database::{from_json, signed, to_json, unsigned};

pub(crate) mod acknowledgements;
pub(crate) mod checkpoints;
pub(crate) mod entries;
mod migrations;
pub(crate) mod people;
mod period;
pub(crate) mod removals;

pub(crate) use migrations::MIGRATIONS;
