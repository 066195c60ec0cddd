//! Attacks and accidents, played against the program.

mod data_files;
mod file_access;
