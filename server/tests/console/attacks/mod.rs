//! Attacks on a running server, each refused or reported.

mod downloads;
mod foreign_text;
mod selectors;
