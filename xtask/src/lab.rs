//! `cargo xtask lab`: builds what `lab/hosts.sh` needs, and runs it.

use std::{
    os::unix::process::CommandExt as _,
    process::{Command, ExitCode},
};

use anyhow::{Context as _, ensure};

use crate::{package, system, test, tiers::Tier, tools, workspace::Workspace};

/// `package` only packages the last build. The tests call it, so that they never install an older one.
///
/// # Errors
/// If the build fails, or the script cannot be started.
pub fn run(workspace: &Workspace, arguments: &[&str]) -> anyhow::Result<ExitCode> {
    match arguments {
        ["package"] => return package::build_for_lab(workspace).map(|()| ExitCode::SUCCESS),
        ["up" | "install", ..] => {
            ensure!(system::is_root(), "the lab needs root");
            tools::check_machine(Tier::Full)?;
            test::build(workspace, Tier::Full)?;
            package::build_for_lab(workspace)?;
        }
        _ => {}
    }
    let error = Command::new(workspace.path("lab/hosts.sh"))
        .args(arguments)
        .env("CARGO_TARGET_DIR", workspace.target())
        .exec();
    Err(error).context("could not start lab/hosts.sh")
}
