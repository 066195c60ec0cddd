//! Runs the commands of docs/recovery.md, as they are written there, on clusters of three members.

mod etcd;
mod openbao;

use std::{
    env,
    os::unix::fs::symlink,
    path::Path,
    process::{Command, Output, Stdio},
};

use tempfile::TempDir;

const DOCUMENT: &str = include_str!("../../../../../docs/recovery.md");

/// The heading of a section with `N` blocks of commands.
pub struct Section<const N: usize>(&'static str);

// `recovery::etcd::documented` runs those that need Quorate.
pub const WITH_QUORATE: Section<1> = Section("Recover with Quorate");
pub const CHOOSE_SOURCE: Section<1> = Section("Choose the source");
pub const UNDO: Section<1> = Section("Undo a recovery");
pub const WITHOUT_SERVER: Section<1> = Section("If Quorate is down too");
pub const RUNBOOK: Section<1> = Section("Prepare while the cluster is healthy");
const OPENBAO_SURVIVOR: Section<4> = Section("OpenBao and Vault: recover a survivor");
const OPENBAO_LEARNER: Section<1> = Section("OpenBao: only learners survive");
const OPENBAO_JOIN: Section<1> = Section("OpenBao and Vault: add the other nodes");
const OPENBAO_RUNNING: Section<1> = Section("OpenBao and Vault: the cluster is running");
const OPENBAO_ALL_LOST: Section<2> = Section("OpenBao and Vault: all machines are lost");
const ETCD_SURVIVOR: Section<2> = Section("etcd: recover a survivor");
const ETCD_STOPPED_SURVIVOR: Section<1> =
    Section("etcd: a learner, or a survivor that does not respond");
const ETCD_RESTORE: Section<3> = Section("etcd: restore all members");
const ETCD_ALARM: Section<1> = Section("etcd: an alarm has returned");
const SPLIT: Section<2> = Section("The cluster has split");

impl<const N: usize> Section<N> {
    pub fn blocks(&self) -> [&'static str; N] {
        let heading = self.0;
        let section = DOCUMENT.split_once(&format!("# {heading}\n"));
        let section = section.expect(heading).1.split("\n##").next().unwrap();
        let blocks = section.split("```sh\n").skip(1);
        let blocks = blocks.map(|block| block.split_once("```").unwrap().0.trim());
        blocks.collect::<Vec<_>>().try_into().expect(heading)
    }
}

#[test]
fn every_block_belongs_to_a_tested_section() {
    let tested = [
        WITH_QUORATE.blocks().len(),
        CHOOSE_SOURCE.blocks().len(),
        UNDO.blocks().len(),
        WITHOUT_SERVER.blocks().len(),
        RUNBOOK.blocks().len(),
        OPENBAO_SURVIVOR.blocks().len(),
        OPENBAO_LEARNER.blocks().len(),
        OPENBAO_JOIN.blocks().len(),
        OPENBAO_RUNNING.blocks().len(),
        OPENBAO_ALL_LOST.blocks().len(),
        ETCD_SURVIVOR.blocks().len(),
        ETCD_STOPPED_SURVIVOR.blocks().len(),
        ETCD_RESTORE.blocks().len(),
        ETCD_ALARM.blocks().len(),
        SPLIT.blocks().len(),
    ];
    let blocks = DOCUMENT.matches("```").count() / 2;
    assert_eq!(blocks, tested.iter().sum::<usize>());
}

/// A block that sets variables, with the values of the test instead of the examples.
fn with_values(example: &str, values: &[(&str, &str)]) -> String {
    let lines = example.lines().map(|line| {
        let (variable, _) = line.trim().split_once('=').unwrap();
        let found = values.iter().find(|(name, _)| *name == variable);
        format!("{variable}={}\n", found.expect(variable).1)
    });
    lines.collect()
}

/// An administrator's shell with the backend's programs. All scripts run in the same folder.
struct Shell(TempDir);

impl Shell {
    fn with_programs(programs: &[(&str, &Path)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for (name, program) in programs {
            symlink(program, folder.path().join(name)).unwrap();
        }
        Self(folder)
    }

    fn try_run(&self, script: &str, variables: &[(&str, &str)]) -> Output {
        let folder = self.0.path();
        let path = format!("{}:{}", folder.display(), env::var("PATH").unwrap());
        let mut command = Command::new("/bin/sh");
        command.args(["-c", script]).current_dir(folder);
        command.env_clear().env("PATH", path).env("HOME", folder);
        for (name, value) in variables {
            command.env(name, value);
            command.env(name.replace("BAO_", "VAULT_"), value);
        }
        command.stdin(Stdio::null()).output().unwrap()
    }

    /// Runs a script that must succeed. Returns its output, which may contain secrets.
    fn run(&self, script: &str, variables: &[(&str, &str)]) -> String {
        let output = self.try_run(script, variables);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{script}: {errors}");
        String::from_utf8(output.stdout).unwrap()
    }
}
