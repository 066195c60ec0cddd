//! Attacks on a running server, each refused or reported.

mod downloads;
mod foreign_text;
mod selectors;
//! Attacks that worked against an earlier version.

mod long_lists;
//! Attacks on the program.

mod two_names;
//! Attacks and accidents, played against the real program.

mod wrong_clock;
//! Attacks that worked against an earlier version.

mod restored_data;
//! Attacks and accidents, played against the program.

mod data_files;
mod file_access;
