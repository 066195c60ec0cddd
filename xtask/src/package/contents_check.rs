//! Checks what the packages contain, without installing them. Takes seconds.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{Packages, VERSION};
use crate::{step, workspace::Workspace};

/// Modes and owners matter: the configuration may contain secrets.
const DEBIAN: &str = "\
drwxr-xr-x 0/0 etc/
drwxr-x--- 0/0 etc/quorate/
drwxr-xr-x 0/0 usr/
drwxr-xr-x 0/0 usr/bin/
-rwxr-xr-x 0/0 usr/bin/quorate
-rw-r----- 0/0 etc/quorate/quorate.toml
drwxr-xr-x 0/0 usr/lib/
drwxr-xr-x 0/0 usr/lib/systemd/
drwxr-xr-x 0/0 usr/lib/systemd/system/
-rw-r--r-- 0/0 usr/lib/systemd/system/quorate.service
-rw-r--r-- 0/0 usr/lib/systemd/system/quorate-restore-test@.service
-rw-r--r-- 0/0 usr/lib/systemd/system/quorate-restore-test@.timer
drwxr-xr-x 0/0 usr/lib/sysusers.d/
-rw-r--r-- 0/0 usr/lib/sysusers.d/quorate.conf
drwxr-xr-x 0/0 usr/share/
drwxr-xr-x 0/0 usr/share/doc/
drwxr-xr-x 0/0 usr/share/doc/quorate/
-rw-r--r-- 0/0 usr/share/doc/quorate/copyright
-rw-r--r-- 0/0 usr/share/doc/quorate/OFL.txt
drwxr-xr-x 0/0 usr/share/doc/quorate/examples/
-rw-r--r-- 0/0 usr/share/doc/quorate/examples/nginx.conf
-rw-r--r-- 0/0 usr/share/doc/quorate/examples/rolling-reboot.yml
-rw-r--r-- 0/0 usr/share/doc/quorate/examples/admission-configuration.yaml
-rw-r--r-- 0/0 usr/share/doc/quorate/examples/admission-kubeconfig.yaml
-rw-r--r-- 0/0 usr/share/doc/quorate/examples/eviction-webhook.yaml
drwxr-xr-x 0/0 usr/share/quorate/
-rw-r--r-- 0/0 usr/share/quorate/prometheus-alerts.yml
-rw-r--r-- 0/0 usr/share/quorate/grafana-dashboard.json
-rw-r--r-- 0/0 usr/share/doc/quorate/changelog.gz
drwxr-xr-x 0/0 usr/share/bash-completion/
drwxr-xr-x 0/0 usr/share/bash-completion/completions/
-rw-r--r-- 0/0 usr/share/bash-completion/completions/quorate
drwxr-xr-x 0/0 usr/share/fish/
drwxr-xr-x 0/0 usr/share/fish/vendor_completions.d/
-rw-r--r-- 0/0 usr/share/fish/vendor_completions.d/quorate.fish
drwxr-xr-x 0/0 usr/share/man/
drwxr-xr-x 0/0 usr/share/man/man1/
-rw-r--r-- 0/0 usr/share/man/man1/quorate-ctl-maintenance-start.1.gz
-rw-r--r-- 0/0 usr/share/man/man1/quorate.1.gz
drwxr-xr-x 0/0 usr/share/zsh/
drwxr-xr-x 0/0 usr/share/zsh/vendor-completions/
-rw-r--r-- 0/0 usr/share/zsh/vendor-completions/_quorate
";
/// Each command has a manual page. [`DEBIAN`] names only some of them.
const MANUAL_PAGE: &str = "-rw-r--r-- 0/0 usr/share/man/man1/quorate-";
/// Exposure level 2.0 of 10.
const MAX_EXPOSURE: &str = "--threshold=20";
/// Maximum size of the program in bytes.
const MAX_PROGRAM_SIZE: u64 = 80_000_000;

/// # Errors
/// The first problem.
pub fn run(workspace: &Workspace, packages: &Packages) -> anyhow::Result<()> {
    step::log("checking the packages");
    let folder = workspace.target().join("package-contents");
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    debian_package(&packages.debian, &folder.join("debian"))?;
    archive(&packages.archive, &folder)?;
    image(&packages.image)
}

fn debian_package(package: &Path, root: &Path) -> anyhow::Result<()> {
    let (package, folder) = (package.to_string_lossy(), root.to_string_lossy());
    let contents = step::output_of("dpkg-deb", &["--contents", &package]);
    let contents = contents.context("dpkg-deb cannot read the package")?;
    // Without size, date and time.
    let entry = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [mode, owner, _, _, _, path] => format!("{mode} {owner} {path}\n"),
        _ => format!("{line}\n"),
    };
    let is_compared =
        |line: &String| !line.starts_with(MANUAL_PAGE) || DEBIAN.contains(line.as_str());
    let contents: String = contents.lines().map(entry).filter(is_compared).collect();
    ensure!(
        contents == DEBIAN,
        "the Debian package contains, with other modes or paths than expected:\n{contents}"
    );
    let version = step::output_of("dpkg-deb", &["--field", &package, "Version"]);
    ensure!(version.as_deref() == Some(VERSION), "version {version:?}");

    step::run(
        "unpacking the Debian package",
        Command::new("dpkg-deb").args(["--extract", &package, &folder]),
    )?;
    let program = root.join("usr/bin/quorate");
    let size = fs::metadata(&program)?.len();
    step::log(&format!(
        "  {size:>10} bytes in the program; the limit is {MAX_PROGRAM_SIZE}"
    ));
    ensure!(
        size <= MAX_PROGRAM_SIZE,
        "the program has {size} bytes; the limit is {MAX_PROGRAM_SIZE}"
    );
    has_version(&program)?;
    step::run(
        "checking the installed configuration",
        Command::new(&program)
            .args(["check", "--config"])
            .arg(root.join("etc/quorate/quorate.toml")),
    )?;
    crate::system::require(&[("systemd-analyze", "systemd")])?;
    step::run(
        "checking the units",
        // The folder has no other units.
        Command::new("systemd-analyze")
            .arg(format!("--root={folder}"))
            .args(["verify", "--recursive-errors=no", "quorate.service"])
            .args(["service", "timer"].map(|kind| format!("quorate-restore-test@keys.{kind}"))),
    )?;
    let unit = root.join("usr/lib/systemd/system/quorate.service");
    let unit = unit.to_string_lossy();
    ensure!(
        step::succeeds(
            "systemd-analyze",
            &["security", "--offline=yes", MAX_EXPOSURE, &unit]
        ),
        "the unit has too few restrictions; `systemd-analyze security --offline=yes {unit}` lists them"
    );
    Ok(())
}

fn archive(archive: &Path, folder: &Path) -> anyhow::Result<()> {
    step::run(
        "unpacking the archive",
        Command::new("tar")
            .arg("--extract")
            .arg("--file")
            .arg(archive)
            .arg("--directory")
            .arg(folder),
    )?;
    let folder = folder.join(format!("quorate-{VERSION}"));
    for name in [
        "LICENSE",
        "OFL.txt",
        "grafana-dashboard.json",
        "prometheus-alerts.yml",
        "quorate.toml",
        "share/bash-completion/completions/quorate",
        "share/fish/vendor_completions.d/quorate.fish",
        "share/man/man1/quorate-ctl-maintenance-start.1.gz",
        "share/man/man1/quorate.1.gz",
        "share/zsh/vendor-completions/_quorate",
    ] {
        ensure!(folder.join(name).is_file(), "the archive lacks {name}");
    }
    has_version(&folder.join("quorate"))
}

fn has_version(program: &Path) -> anyhow::Result<()> {
    let version = step::output_of(program, &["--version"]);
    let expected = format!("quorate {VERSION}");
    ensure!(
        version == Some(expected),
        "{}: {version:?}",
        program.display()
    );
    Ok(())
}

/// The image does not run as root. Whether it runs at all is part of the installation test.
fn image(image: &Path) -> anyhow::Result<()> {
    let file = |path: &str| {
        let mut archive = tar::Archive::new(fs::File::open(image)?);
        let entry = archive
            .entries()?
            .filter_map(Result::ok)
            .find(|entry| entry.path().is_ok_and(|found| found == Path::new(path)))
            .with_context(|| format!("the image lacks {path}"))?;
        anyhow::Ok(serde_json::from_reader::<_, Value>(entry)?)
    };
    let blob = |descriptor: &Value| {
        let digest = descriptor["digest"].as_str().unwrap_or_default();
        file(&format!("blobs/{}", digest.replace(':', "/")))
    };
    let manifest = blob(&file("index.json")?["manifests"][0])?;
    let user = &blob(&manifest["config"])?["config"]["User"];
    ensure!(user == "65532:65532", "the image runs as {user}");
    Ok(())
}
