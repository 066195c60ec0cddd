//! The Rust tools: cargo and its targets.

use std::{env, ffi::OsStr, path::PathBuf, process::Command};

use anyhow::bail;

use crate::step;

pub const BROWSER: &str = "wasm32-unknown-unknown";

/// The cargo that runs this program, otherwise the one in `PATH`.
pub fn cargo() -> Command {
    builder(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

/// A program that builds with cargo, without the variables in which `cargo run` describes xtask. Build
/// scripts watch them, so cargo would compile again whatever a developer has compiled directly.
pub fn builder(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(name);
        }
    }
    command
}

/// Makes cargo lint the crates of this repository while it compiles them. A separate lint
/// would make cargo check all dependencies a second time.
pub fn lint_while_compiling(cargo: &mut Command) {
    // Set through the configuration and not the environment, which programs under test would inherit.
    cargo
        .args(["--config", "build.rustc-workspace-wrapper='clippy-driver'"])
        .env("CLIPPY_ARGS", "--deny__CLIPPY_HACKERY__warnings");
}

/// Ensures that code for this target can be compiled. `rust-toolchain.toml` lists only that of the browser,
/// and not every rustup installs the listed targets.
///
/// # Errors
/// If the target is missing and there is no rustup to add it.
pub fn ensure_target(target: &str) -> anyhow::Result<()> {
    let library = sysroot()?.join("lib/rustlib").join(target).join("lib");
    if library.is_dir() {
        return Ok(());
    }
    if !step::succeeds("rustup", &["--version"]) {
        bail!(
            "the Rust target {target} is missing and there is no rustup to add it; \
             install Rust by rustup, or the standard library for {target} next to your Rust"
        );
    }
    step::run(
        &format!("adding the Rust target {target}"),
        Command::new("rustup").args(["target", "add", target]),
    )
}

/// The folder in which Rust is installed.
///
/// # Errors
/// If rustc fails.
pub fn sysroot() -> anyhow::Result<PathBuf> {
    ask_rustc("sysroot").map(PathBuf::from)
}

/// The target of this machine.
///
/// # Errors
/// If rustc fails.
pub fn host() -> anyhow::Result<String> {
    ask_rustc("host-tuple")
}

fn ask_rustc(question: &str) -> anyhow::Result<String> {
    let rustc = env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let answer = step::read(Command::new(rustc).args(["--print", question]))?;
    Ok(answer.trim().to_owned())
}
