//! A hashicorp/raft program with the embedded agent.

mod first_seconds;
mod moved_voter;
