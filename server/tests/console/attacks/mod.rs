//! Attacks and accidents, played against the program. Each is refused or reported.

mod data_files;
mod downloads;
mod file_access;
mod foreign_text;
mod long_lists;
mod restored_data;
mod selectors;
mod snapshots;
mod two_names;
mod unreadable_work;
mod wrong_clock;
