//! Measures the first `cargo xtask demo` in a new checkout, without any build results.

use std::{fs, process::Command, time::Instant};

use super::results::Results;
use crate::{step, toolchain, workspace::Workspace};

/// Builds the last commit, not the changes since then. cargo has downloaded the dependencies
/// already.
///
/// # Errors
/// If the checkout or the build fails.
pub fn measure(workspace: &Workspace, results: &Results) -> anyhow::Result<()> {
    let checkout = workspace.target().join("first-build");
    if checkout.exists() {
        fs::remove_dir_all(&checkout)?;
    }
    let mut clone = Command::new("git");
    clone.args(["clone", "--quiet", "--depth", "1"]);
    let origin = format!("file://{}", workspace.root().display());
    step::run("creating a new checkout", clone.arg(origin).arg(&checkout))?;
    let (start, before) = (Instant::now(), step::processor_seconds());
    // `demo --help` ends as soon as the demo could start.
    step::run(
        "building the demo from nothing",
        toolchain::cargo()
            .current_dir(&checkout)
            .env_remove("CARGO_TARGET_DIR")
            .args(["xtask", "demo", "--help"]),
    )?;
    let processor = (step::processor_seconds() - before) / 60;
    let elapsed = start.elapsed().as_secs_f64() / 60.0;
    fs::remove_dir_all(&checkout)?;
    let result = format!("{processor} minutes of processor time, {elapsed:.1} minutes");
    results.add("first build of `cargo xtask demo`", &result)
}
