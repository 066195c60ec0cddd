//! `cargo xtask pictures`: builds the console and takes the pictures in docs/pictures.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{compile, step, system, test::journeys, tiers::Tier, tools, workspace::Workspace};

/// `arguments` go to Playwright, for example to take only some pictures (`--grep cluster`).
///
/// # Errors
/// If something cannot be built or downloaded, or a page does not appear.
pub fn run(workspace: &Workspace, arguments: &[String]) -> anyhow::Result<()> {
    system::require(&[("pngquant", "pngquant"), ("pdftoppm", "poppler-utils")])?;
    tools::ensure(workspace, Tier::Default)?;
    compile::fixture(workspace)?;
    let mut playwright = journeys::playwright(workspace, &compile::release(workspace)?);
    playwright.args(["--config", "pictures.config.ts"]);
    step::run("taking the pictures", playwright.args(arguments))?;
    let pictures = png_files(&workspace.path("docs/pictures"))?;
    step::run(
        "compressing the pictures",
        Command::new("pngquant")
            .args(["--force", "--strip", "--speed", "1", "--ext", ".png", "--"])
            .args(pictures),
    )
}

fn png_files(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "png") {
            found.push(path);
        }
    }
    Ok(found)
}
