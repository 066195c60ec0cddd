//! Attacks that worked against an earlier version.

mod long_lists;
