//! Texts for programs with an agent.

use crate::text::{Script, quoted};
use crate::types::ClusterView;

pub(super) struct Agent;

impl super::BackendTexts for Agent {
    fn address_hint(&self) -> (&'static str, &'static str) {
        ("The address of its agent.", "http://127.0.0.1:7001")
    }

    fn without_recovery_plan(&self, view: &ClusterView) -> String {
        match view.backend() {
            "openraft" => "openraft cannot force a new membership, so Quorate has no recovery plan for it. A majority of the former voters must return, or start empty under their former IDs with a snapshot that the program itself installs. See docs/recovery.md.".to_owned(),
            backend => format!(
                "No member has published a command for offline recovery, so Quorate has no plan for this {backend} cluster. The agents for hashicorp/raft and Dragonboat have a function for it: see docs/recovery.md."
            ),
        }
    }

    fn rewrite(&self, script: &mut Script<'_>) -> (String, String) {
        let (facts, name) = (script.facts, script.name());
        let mut words: Vec<&str> = facts.command.iter().map(String::as_str).collect();
        let file = facts.snapshot_file();
        words.extend(file.iter().flat_map(|it| ["--snapshot", it]));
        words.extend(facts.groups.iter().flat_map(|it| ["--group", it]));
        let words: Vec<String> = words.into_iter().map(quoted).collect();
        script
            .check_snapshot()
            .stop_again()
            .note_owner()
            .copy_data();
        script.line(words.join(" ")).restore_owner().start();
        (
            format!("Copy the data of {name}, make it the only voter, and start it"),
            "The program has published the command in the middle: read it before you run it."
                .to_owned(),
        )
    }
}
