//! Attacks on the program.

mod two_names;
