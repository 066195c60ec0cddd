//! Texts for programs with an agent.

use quorate_model::ClusterView;

pub(super) struct Agent;

impl super::BackendTexts for Agent {
    fn address_hint(&self) -> (&'static str, &'static str) {
        ("The address of its agent.", "http://127.0.0.1:7001")
    }

    fn without_recovery_plan(&self, view: &ClusterView) -> String {
        match view.backend() {
            "openraft" => "openraft cannot force a new membership, so Quorate has no recovery plan for it. A majority of the former voters must return, or start empty under their former IDs with a snapshot that the program itself installs. See docs/recovery.md.".to_owned(),
            backend => format!(
                "No member reports a command for offline recovery, and [clusters.hosts] has no recover, so Quorate has no plan for this {backend} cluster. The agents for hashicorp/raft and Dragonboat have a function for it: see docs/recovery.md."
            ),
        }
    }
}
