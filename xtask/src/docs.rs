//! `cargo xtask docs`: the pages in docs/ as a searchable site.

use std::{path::PathBuf, process::Command};

use crate::{step, tools, workspace::Workspace};

/// Returns the first page.
///
/// # Errors
/// If mdBook cannot be installed, or a page of `SUMMARY.md` is missing.
pub fn build(workspace: &Workspace) -> anyhow::Result<PathBuf> {
    step::run("building the docs", &mut mdbook(workspace, "build")?)?;
    Ok(workspace.target().join("docs/index.html"))
}

/// # Errors
/// Those of [`build`], or if the port is in use.
pub fn serve(workspace: &Workspace) -> anyhow::Result<()> {
    step::run(
        "serving the docs at http://localhost:3000/",
        &mut mdbook(workspace, "serve")?,
    )
}

fn mdbook(workspace: &Workspace, action: &str) -> anyhow::Result<Command> {
    let mut command = Command::new(tools::MDBOOK.install(workspace, "mdbook")?);
    command.arg(action).arg(workspace.path("docs"));
    command
        .arg("--dest-dir")
        .arg(workspace.target().join("docs"));
    Ok(command)
}
