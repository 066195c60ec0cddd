//! Installs the Debian package in a new Debian system that boots systemd, and runs the container image.
//! Needs root and takes minutes.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, bail, ensure};

use super::{Packages, VERSION};
use crate::{step, system, workspace::Workspace};

/// Packages of the system in which Quorate is installed, in addition to the essential ones.
const SYSTEM: &str = "systemd-sysv,ca-certificates,curl,etcd-server,etcd-client,bubblewrap,man-db";
/// How long the script in the system may take, in seconds.
const TIMEOUT: &str = "600";

/// What the test needs on the machine.
pub const PROGRAMS: [system::Program; 6] = [
    ("mmdebstrap", "mmdebstrap"),
    ("systemd-nspawn", "systemd-container"),
    ("podman", "podman"),
    ("runc", "runc"),
    ("iptables", "iptables"),
    ("curl", "curl"),
];

/// # Errors
/// The first problem, with the log.
pub fn run(workspace: &Workspace, packages: &Packages) -> anyhow::Result<()> {
    ensure!(
        system::is_root(),
        "the installation test needs root: it boots a Debian system in a container"
    );
    system::require(&PROGRAMS)?;
    debian_package(workspace, &packages.debian)?;
    container_image(workspace, &packages.image)
}

fn container_image(workspace: &Workspace, image: &Path) -> anyhow::Result<()> {
    step::run(
        "running the container image",
        Command::new(workspace.path("packaging/test/image.sh"))
            .arg(image)
            .arg(VERSION),
    )
}

fn debian_package(workspace: &Workspace, package: &Path) -> anyhow::Result<()> {
    let system = debian_system(workspace)?;
    let root = workspace.target().join("installation");
    let _ = fs::remove_dir_all(&root);
    fs::create_dir_all(&root)?;
    step::run(
        "unpacking the Debian system",
        Command::new("tar")
            .arg("--extract")
            .arg("--file")
            .arg(system)
            .arg("--directory")
            .arg(&root),
    )?;
    let folder = root.join("packages");
    fs::create_dir(&folder)?;
    fs::copy(package, folder.join("quorate.deb"))?;
    fs::copy(
        workspace.path("packaging/test/debian.sh"),
        folder.join("debian.sh"),
    )?;
    let units = root.join("etc/systemd/system");
    let unit = "installation-test.service";
    fs::copy(
        workspace.path("packaging/test/debian.service"),
        units.join(unit),
    )?;
    fs::create_dir_all(units.join("multi-user.target.wants"))?;
    std::os::unix::fs::symlink(
        Path::new("..").join(unit),
        units.join("multi-user.target.wants").join(unit),
    )?;
    // The system ends with the status of the script.
    let ended = step::run(
        "booting the Debian system, and installing, upgrading and purging the package in it",
        Command::new("timeout")
            .args([
                "--kill-after=10",
                TIMEOUT,
                "systemd-nspawn",
                "--quiet",
                "--boot",
            ])
            // There may be no systemd on this machine that could manage the container.
            .args([
                "--register=no",
                "--keep-unit",
                "--private-network",
                "--console=read-only",
            ])
            .arg("--directory")
            .arg(&root),
    );
    let log = fs::read_to_string(folder.join("log")).unwrap_or_default();
    if let Err(error) = ended {
        bail!("{error:#}; the log of the installation:\n{log}");
    }
    step::log(log.lines().last().unwrap_or_default());
    Ok(fs::remove_dir_all(&root)?)
}

/// A minimal system of the release on which the program was built, as a tar file. Created once.
fn debian_system(workspace: &Workspace) -> anyhow::Result<PathBuf> {
    let release = fs::read_to_string("/etc/os-release")?;
    let release = release
        .lines()
        .find_map(|line| line.strip_prefix("VERSION_CODENAME="));
    let release = release.context("/etc/os-release names no Debian release")?;
    // Other packages need a new system.
    let name = format!("debian-{release}-{}.tar", SYSTEM.replace(',', "_"));
    let system = workspace.tools().join(name);
    if system.is_file() {
        return Ok(system);
    }
    let part = system.with_extension("part.tar");
    fs::create_dir_all(workspace.tools())?;
    step::run(
        &format!("creating a Debian system ({release}, once)"),
        Command::new("mmdebstrap")
            .args(["--variant=minbase", "--include", SYSTEM, release])
            .arg(&part),
    )?;
    fs::rename(part, &system)?;
    Ok(system)
}
