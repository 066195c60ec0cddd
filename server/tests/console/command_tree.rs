//! What all commands have in common, and what is generated from their definitions.

use std::{
    collections::BTreeSet,
    fs,
    process::{Command, Stdio},
};

use clap::CommandFactory as _;
use quorate::cli::Cli;

/// The commands of `ctl` that only read. All others change something.
const CTL_READS: [&str; 18] = [
    "activity",
    "audit",
    "changes",
    "clusters",
    "download-snapshot",
    "groups",
    "hosts",
    "inspect",
    "maintenance list",
    "plan show",
    "plans",
    "policy show",
    "readiness",
    "schedules",
    "show",
    "snapshots",
    "wait",
    "watch",
];

fn quorate(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments).env_remove("NO_COLOR");
    command.env_remove("CLICOLOR_FORCE");
    command
}

fn stdout(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Every public command with its whole name, such as `quorate ctl plan show`.
fn commands() -> Vec<(String, clap::Command)> {
    let mut open = vec![("quorate".to_owned(), Cli::command())];
    let mut all = Vec::new();
    while let Some((name, command)) = open.pop() {
        let public = command
            .get_subcommands()
            .filter(|command| !command.is_hide_set());
        open.extend(
            public.map(|command| (format!("{name} {}", command.get_name()), command.clone())),
        );
        all.push((name, command));
    }
    all
}

#[test]
fn changes_and_reads_take_the_common_options() {
    Cli::command().debug_assert();
    let mut missing = Vec::new();
    for (name, command) in commands() {
        let expected: &[&str] = match name.strip_prefix("quorate ctl ") {
            _ if command.has_subcommands() => &[],
            Some(name) if CTL_READS.contains(&name) => &["json"],
            Some(_) => &["reason", "dry-run", "yes", "wait"],
            None if name.ends_with(" list") => &["json"],
            None => &[],
        };
        for option in expected {
            if !command
                .get_arguments()
                .any(|argument| argument.get_long() == Some(*option))
            {
                missing.push(format!("{name} --{option}"));
            }
        }
    }
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn every_public_command_has_a_manual_page() {
    let folder = tempfile::tempdir().unwrap();
    stdout(quorate(&["manual-pages", "--out"]).arg(folder.path()));
    let pages = fs::read_dir(folder.path()).unwrap();
    let pages = pages.map(|page| page.unwrap().file_name().into_string().unwrap());
    let expected = commands()
        .into_iter()
        .map(|command| command.0.replace(' ', "-") + ".1");
    assert_eq!(
        pages.collect::<BTreeSet<_>>(),
        expected.collect::<BTreeSet<_>>()
    );
    let page = fs::read_to_string(folder.path().join("quorate-ctl-promote.1")).unwrap();
    assert!(page.contains("quorate ctl promote"), "{page}");
    assert!(page.contains("Reason for the audit log"), "{page}");
}

#[test]
fn bash_completes_public_commands_and_options() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("quorate.bash");
    fs::write(&file, stdout(&mut quorate(&["completions", "bash"]))).unwrap();
    let script = r#". "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))
        _quorate quorate "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[*]}""#;
    for (typed, expected) in [
        ("quorate dem", "demo"),
        ("quorate ctl prom", "promote"),
        ("quorate ctl add-learner sim --dry", "--dry-run"),
    ] {
        let mut bash = Command::new("bash");
        bash.args(["-c", script]).arg(&file).args(typed.split(' '));
        assert_eq!(stdout(&mut bash).trim_end(), expected, "{typed}");
    }
}

#[test]
fn help_has_colour_in_a_pipe_only_if_forced() {
    assert!(!stdout(&mut quorate(&["--help"])).contains('\u{1b}'));
    let forced = stdout(quorate(&["ctl", "--help"]).env("CLICOLOR_FORCE", "1"));
    assert!(forced.contains("\u{1b}[32m"), "{forced}");
}

#[test]
fn closed_pipe_is_no_error() {
    for arguments in [
        &["completions", "zsh"][..],
        &["completions", "fish"],
        &["serve", "--print-config"],
        &["--help"],
    ] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = quorate(arguments);
        command.stdout(writer).stderr(Stdio::piped());
        let output = command.output().unwrap();
        assert!(
            output.status.success() && output.stderr.is_empty(),
            "{output:?}"
        );
    }
}
