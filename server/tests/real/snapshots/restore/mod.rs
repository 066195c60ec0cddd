//! Runs the commands of "Restore" in docs/snapshots.md, as they are written there, on clusters of three
//! members.

mod etcd;
mod openbao;

use std::{
    env,
    os::unix::fs::symlink,
    process::{Command, Output, Stdio},
};

use quorate_test_support::tools;
use tempfile::TempDir;

const DOCUMENT: &str = include_str!("../../../../../docs/snapshots.md");

/// The `sh` blocks of one section of "Restore", which must have exactly `N` of them.
fn blocks<const N: usize>(heading: &str) -> [&'static str; N] {
    let (_, restore) = DOCUMENT.split_once("\n## Restore\n").unwrap();
    let section = restore.split_once(&format!("\n### {heading}\n"));
    let section = section.expect(heading).1.split("\n##").next().unwrap();
    let blocks = section.split("```sh\n").skip(1);
    let blocks: Vec<_> = blocks.map(|it| it.split_once("```").unwrap().0).collect();
    blocks.try_into().expect(heading)
}

/// An administrator's shell with the backend's programs. All scripts run in the same folder.
struct Shell(TempDir);

impl Shell {
    fn with_programs(names: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for name in names {
            symlink(tools::path(name), folder.path().join(name)).unwrap();
        }
        Self(folder)
    }

    fn try_run(&self, script: &str, variables: &[(&str, &str)]) -> Output {
        let folder = self.0.path();
        let path = format!("{}:{}", folder.display(), env::var("PATH").unwrap());
        let mut command = Command::new("/bin/sh");
        command.args(["-c", script]).current_dir(folder);
        command.env_clear().env("PATH", path).env("HOME", folder);
        command.envs(variables.iter().copied());
        command.stdin(Stdio::null()).output().unwrap()
    }

    /// Runs a script that must succeed. Returns its output.
    fn run(&self, script: &str, variables: &[(&str, &str)]) -> String {
        let output = self.try_run(script, variables);
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}
