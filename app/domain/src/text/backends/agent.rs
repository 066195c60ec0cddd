//! Texts for programs with an agent.

use quorate_model::ClusterView;

use crate::text::{Reported, Script, quoted};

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

    fn rewrite(&self, script: &mut Script<'_>) -> (String, String) {
        let facts = script.facts;
        let name = script.name();
        let mut words = vec![
            script.recover_command(),
            format!("--recovery-id {}", facts.token),
        ];
        words.extend(
            facts
                .snapshot_file()
                .map(|file| format!("--snapshot {}", quoted(&file))),
        );
        // The name of a group may have slashes.
        let groups = facts.groups.iter();
        words.extend(groups.map(|group| format!("--group {}", Reported::address(group))));
        script
            .check_snapshot()
            .stop_again()
            .note_owner()
            .copy_data();
        script.line(words.join(" ")).restore_owner().start();
        (
            format!("Copy the data of {name}, make it the only voter, and start it"),
            "The command in the middle is the program's own for offline recovery: recover under [clusters.hosts]."
                .to_owned(),
        )
    }
}
