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

/// Builds the optimised program of a package. For another machine's target, which must be one of Linux,
/// Debian's cross compiler links it.
///
/// # Errors
/// If the build fails.
pub fn release_for(workspace: &Workspace, package: &str, target: &str) -> anyhow::Result<PathBuf> {
    let mut cargo = toolchain::cargo();
    cargo.current_dir(workspace.root()).args([
        "build",
        "--release",
        "--package",
        package,
        "--bin",
        package,
    ]);
    if package == "quorate" {
        cargo.env(
            "QUORATE_SITE",
            site::build(workspace, BuildProfile::Release)?,
        );
    }
    let mut folder = workspace.target().to_owned();
    // With `--target`, cargo would not reuse what it has built for this machine.
    if target != toolchain::host()? {
        toolchain::ensure_target(target)?;
        let linker = format!("{}-gcc", target.replace("-unknown", ""));
        cargo
            .args(["--target", target, "--config"])
            .arg(format!("target.{target}.linker='{linker}'"));
        folder.push(target);
    }
    step::run(&format!("compiling {package} for {target}"), &mut cargo)?;
    Ok(folder.join("release").join(package))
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
