//! Texts for raftadmin.

pub(super) struct Raftadmin;

impl super::BackendTexts for Raftadmin {
    fn address_hint(&self) -> (&'static str, &'static str) {
        ("Its Raft address (host:port).", "10.20.0.4:7000")
    }
}
