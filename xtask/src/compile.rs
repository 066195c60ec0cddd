//! Builds the console as one program with the site embedded.

use std::{fs, path::PathBuf};

use crate::{bundle::BuildProfile, site, step, toolchain, workspace::Workspace};

/// Builds `target/release/quorate`.
///
/// # Errors
/// If the build fails.
pub fn release(workspace: &Workspace) -> anyhow::Result<PathBuf> {
    let built = console(workspace, BuildProfile::Release)?;
    let program = workspace.program();
    if built != program {
        if let Some(folder) = program.parent() {
            fs::create_dir_all(folder)?;
        }
        fs::copy(&built, &program)?;
    }
    Ok(program)
}

/// Builds `target/debug/quorate`.
///
/// # Errors
/// If the build fails.
pub fn debug(workspace: &Workspace) -> anyhow::Result<PathBuf> {
    console(workspace, BuildProfile::Development)
}

/// Builds the example `fixture`, with which the browser tests start OpenBao clusters.
///
/// # Errors
/// If the build fails.
pub fn fixture(workspace: &Workspace) -> anyhow::Result<()> {
    step::run(
        "compiling the launcher of OpenBao clusters",
        toolchain::cargo()
            .current_dir(workspace.root())
            .args(["build", "--package", "quorate-test-support"])
            .args(["--example", "fixture"]),
    )
}

fn console(workspace: &Workspace, profile: BuildProfile) -> anyhow::Result<PathBuf> {
    let (cargo_profile, folder) = match profile {
        BuildProfile::Release => ("release", "release"),
        BuildProfile::Development | BuildProfile::Test => ("dev", "debug"),
    };
    let site = site::build(workspace, profile)?;
    step::run(
        "compiling the console with the site inside (minutes the first time)",
        toolchain::cargo()
            .current_dir(workspace.root())
            .args(["build", "--package", "quorate", "--bin", "quorate"])
            .args(["--profile", cargo_profile])
            .env("QUORATE_SITE", &site),
    )?;
    Ok(workspace.target().join(folder).join("quorate"))
}
