//! `cargo xtask check`: static checks.

use std::process::{Command, ExitCode};

use anyhow::bail;

use crate::{
    bundle::BuildProfile,
    docs, site, step,
    test::summary::Summary,
    toolchain::{self, BROWSER},
    tools,
    workspace::Workspace,
};

/// Maximum compressed size in bytes of the files that a cluster page loads first.
const MAX_FIRST_VISIT_SIZE: u64 = 450_000;

/// Runs every check, even if an earlier one failed.
pub fn run(workspace: &Workspace) -> ExitCode {
    let mut summary = Summary::default();
    summary.check("format", format(workspace));
    summary.check("lints for shell scripts", shell_lints(workspace));
    summary.check("lints for workflows", workflow_lints(workspace));
    summary.check("licenses and sources", dependencies(workspace));
    summary.check("documentation site", docs::build(workspace).map(drop));
    summary.check("lints for the server", server_lints(workspace));
    summary.check("lints for the browser", browser_lints(workspace));
    summary.finish()
}

/// # Errors
/// If `cargo fmt` would change anything.
pub fn format(workspace: &Workspace) -> anyhow::Result<()> {
    step::run(
        "checking the format",
        cargo(workspace).args(["fmt", "--all", "--check"]),
    )
}

/// Advisories are left out: their database changes daily, and needs more than a registry.
///
/// # Errors
/// If `deny.toml` does not allow the license or the source of a crate.
pub fn dependencies(workspace: &Workspace) -> anyhow::Result<()> {
    step::run(
        "checking the licenses and sources of crates",
        toolchain::builder(tools::CARGO_DENY.install(workspace, "cargo-deny")?)
            .args(["--locked", "--workspace", "check", "licenses", "sources"])
            .current_dir(workspace.root()),
    )
}

fn workflow_lints(workspace: &Workspace) -> anyhow::Result<()> {
    step::run(
        "linting the workflows",
        Command::new(tools::ACTIONLINT.install(workspace, "actionlint")?)
            .arg("-shellcheck")
            .arg(tools::SHELLCHECK.install(workspace, "shellcheck")?)
            .current_dir(workspace.root()),
    )
}

/// Checks each `*.sh` file that Git does not ignore.
fn shell_lints(workspace: &Workspace) -> anyhow::Result<()> {
    let files = step::read(
        Command::new("git")
            .args([
                "ls-files",
                "--cached",
                "--others",
                "--exclude-standard",
                "*.sh",
            ])
            .current_dir(workspace.root()),
    )?;
    step::run(
        "linting the shell scripts",
        Command::new(tools::SHELLCHECK.install(workspace, "shellcheck")?)
            .args(["--external-sources", "--source-path=SCRIPTDIR"])
            .args(files.lines().filter(|file| workspace.path(file).exists()))
            .current_dir(workspace.root()),
    )
}

fn server_lints(workspace: &Workspace) -> anyhow::Result<()> {
    step::run(
        "linting the server's code",
        cargo(workspace)
            .args([
                "clippy",
                "--workspace",
                "--exclude",
                "quorate-hydrate",
                "--all-targets",
            ])
            .args(["--", "--deny", "warnings"]),
    )
}

fn browser_lints(workspace: &Workspace) -> anyhow::Result<()> {
    toolchain::ensure_target(BROWSER)?;
    step::run(
        "linting the browser's code",
        cargo(workspace)
            .args([
                "clippy",
                "--package",
                "quorate-hydrate",
                "--package",
                "quorate-app",
            ])
            .args(["--features", "quorate-app/hydrate", "--target", BROWSER])
            .args(["--", "--deny", "warnings"]),
    )
}

/// Builds the site.
///
/// # Errors
/// If it does not build or is too large.
pub fn size(workspace: &Workspace) -> anyhow::Result<()> {
    let folder = site::build(workspace, BuildProfile::Release)?;
    let files = site::compressed_size(&folder)?;
    for (name, bytes) in &files {
        step::log(&format!("  {bytes:>7} bytes  {name}"));
    }
    let total: u64 = files.iter().map(|(_, bytes)| bytes).sum();
    step::log(&format!(
        "  {total:>7} bytes in total; the limit is {MAX_FIRST_VISIT_SIZE}"
    ));
    if total > MAX_FIRST_VISIT_SIZE {
        bail!("the browser downloads {total} bytes; the limit is {MAX_FIRST_VISIT_SIZE}");
    }
    Ok(())
}

fn cargo(workspace: &Workspace) -> Command {
    let mut command = toolchain::cargo();
    command.current_dir(workspace.root());
    command
}
