//! `cargo xtask demo`: builds the program and replaces this process by the demo.

use std::{
    os::unix::process::CommandExt as _,
    process::{Command, ExitCode},
};

use anyhow::Context as _;

use crate::{compile, step, workspace::Workspace};

/// Returns only if the program cannot be started. Replacing the process lets signals reach the demo
/// itself.
///
/// # Errors
/// If the build fails or the program cannot be started.
pub fn run(workspace: &Workspace, arguments: &[String]) -> anyhow::Result<ExitCode> {
    if !workspace.target().join("debug/quorate").is_file() {
        step::log("the first build takes about 12 minutes on two cores, later ones take seconds");
    }
    let program = compile::debug(workspace)?;
    step::log("starting the demo");
    let error = Command::new(&program).arg("demo").args(arguments).exec();
    Err(error).with_context(|| format!("could not start {}", program.display()))
}
