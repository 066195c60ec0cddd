//! Attacks that worked against an earlier version.

mod restored_data;
