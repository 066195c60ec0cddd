//! The agent driver on stand-ins.

mod groups;
mod invalid_responses;
mod mutated;
mod recovery;
mod stand_in;
