//! The client for laptops, in an archive. This also runs on macOS, so it uses no tool of Debian or of
//! conda-forge.

use std::path::{Path, PathBuf};

use anyhow::ensure;

use super::{
    Archive, Folder, VERSION, commit_time, contents_check, create_empty_folder, gzip, notices, read,
};
use crate::{compile, step, toolchain, workspace::Workspace};

pub const PACKAGE: &str = "quorate-client";
/// Linking for them needs Apple's SDK, so only a Mac builds them.
const MACOS: [&str; 2] = ["aarch64-apple-darwin", "x86_64-apple-darwin"];
/// Replaces the build script of ring, whose C code needs the SDK too. Cargo knows it by its key `links`.
const WITHOUT_C: &str = "ring_core_0_17_14_.rustc-link-lib=['ring']";

/// `cargo xtask client`: creates the archive for this machine in `target/client`, and runs its program.
///
/// # Errors
/// If it cannot be built, or does not run.
pub fn build(workspace: &Workspace) -> anyhow::Result<()> {
    let mut folder = Folder::create(workspace.path("target/client"))?;
    let host = toolchain::host()?;
    write(workspace, &[host.as_str()], &mut folder)?;
    let archive = folder.finish()?.join(archive_name(&host));
    let unpacked = workspace.target().join("client-contents");
    contents_check::has_version(&unpack(&archive, &unpacked)?)
}

pub fn archive_name(target: &str) -> String {
    format!("{PACKAGE}-{VERSION}-{target}.tar.gz")
}

/// An archive for each target.
pub(super) fn write(
    workspace: &Workspace,
    targets: &[&str],
    folder: &mut Folder,
) -> anyhow::Result<()> {
    let notices = notices::of_client(workspace, targets)?;
    let inside = format!("{PACKAGE}-{VERSION}");
    for target in targets {
        let program = read(&compile::release_for(workspace, PACKAGE, target)?)?;
        let mut archive = Archive::new(commit_time(workspace));
        archive.file(&format!("{inside}/quorate"), 0o755, &program)?;
        archive.files(&inside, &notices)?;
        folder.write(&archive_name(target), &gzip(&archive.finish()?)?)?;
    }
    Ok(())
}

/// Returns the path of the program.
///
/// # Errors
/// If the notices are missing.
pub fn unpack(archive: &Path, folder: &Path) -> anyhow::Result<PathBuf> {
    create_empty_folder(folder)?;
    contents_check::extract(archive, folder)?;
    let inside = folder.join(format!("{PACKAGE}-{VERSION}"));
    for name in notices::NAMES {
        ensure!(inside.join(name).is_file(), "the client lacks {name}");
    }
    Ok(inside.join("quorate"))
}

/// Checks the Rust code of the client for macOS, and that of xtask, which builds it there.
///
/// # Errors
/// If it does not compile.
pub fn check_for_macos(workspace: &Workspace) -> anyhow::Result<()> {
    for target in MACOS {
        toolchain::ensure_target(target)?;
        step::run(
            &format!("checking the client for {target}"),
            toolchain::cargo()
                .current_dir(workspace.root())
                .args(["check", "--package", PACKAGE, "--package", "xtask"])
                .args(["--target", target, "--config"])
                .arg(format!("target.{target}.{WITHOUT_C}")),
        )?;
    }
    Ok(())
}
