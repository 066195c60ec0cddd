//! Installs Node and npm packages: wasm-opt for release builds, Playwright for the end-to-end tests.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{step, workspace::Workspace};

/// The version of the npm package with wasm-opt. A new version rebuilds the site.
const BINARYEN: &str = "132.0.0";

fn is_installed() -> bool {
    step::succeeds("node", &["--version"]) && step::succeeds("npm", &["--version"])
}

/// Returns the path of the Node script `wasm-opt`, and downloads it if necessary. Returns `None` if
/// that fails: the bundle works without it, but is a third larger.
pub fn wasm_opt(workspace: &Workspace) -> Option<PathBuf> {
    let folder = workspace.tools().join(format!("binaryen-{BINARYEN}"));
    let script = folder.join("node_modules/binaryen/bin/wasm-opt");
    if !is_installed() {
        step::log(
            "Node is not installed: the browser program is built without wasm-opt and is larger",
        );
        return None;
    }
    if script.is_file() {
        return Some(script);
    }
    let fetched = fs::create_dir_all(&folder)
        .map_err(anyhow::Error::from)
        .and_then(|()| {
            step::run(
                &format!(
                    "downloading wasm-opt (npm package binaryen {BINARYEN}) into {}",
                    folder.display()
                ),
                npm(&folder)
                    .args(["install", "--no-save", "--ignore-scripts"])
                    .arg(format!("binaryen@{BINARYEN}")),
            )
        });
    match fetched {
        Ok(()) => Some(script),
        Err(error) => {
            step::log(&format!(
                "cannot download wasm-opt ({error:#}): continuing without it"
            ));
            None
        }
    }
}

/// Installs Playwright and the other packages of the end-to-end tests, in the locked versions.
///
/// # Errors
/// If npm fails.
pub fn ensure_journey_packages(workspace: &Workspace) -> anyhow::Result<()> {
    let folder = workspace.path("end2end");
    let lock = fs::read(folder.join("package-lock.json"))?;
    let stamp = folder.join("node_modules/.locked");
    if fs::read(&stamp).is_ok_and(|installed| installed == lock) {
        return Ok(());
    }
    step::run(
        "installing the npm packages of the end-to-end tests (Playwright, axe)",
        npm(&folder).args(["ci", "--ignore-scripts"]),
    )?;
    fs::write(stamp, lock)?;
    Ok(())
}

fn npm(folder: &Path) -> Command {
    let mut command = Command::new("npm");
    command
        .current_dir(folder)
        .args([
            "--no-audit",
            "--no-fund",
            "--no-update-notifier",
            "--prefix",
        ])
        .arg(folder)
        .env("PLAYWRIGHT_SKIP_BROWSER_DOWNLOAD", "1");
    command
}
