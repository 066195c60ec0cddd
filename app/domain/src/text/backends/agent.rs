//! Texts for programs with an agent.

pub(super) struct Agent;

impl super::BackendTexts for Agent {
    fn address_hint(&self) -> (&'static str, &'static str) {
        ("The address of its agent.", "http://127.0.0.1:7001")
    }
}
