//! Checks what the packages contain, without installing them. Takes seconds.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{Architecture, Packages, VERSION, create_empty_folder, notices, read};
use crate::{step, system, workspace::Workspace};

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
-rw-r--r-- 0/0 usr/share/doc/quorate/LICENSE
-rw-r--r-- 0/0 usr/share/doc/quorate/NOTICES.txt
-rw-r--r-- 0/0 usr/share/doc/quorate/NOTICES-rust.html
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
/// A sample of each kind of notice: crates of the server and of the pages, a crate's own file, the fonts, and
/// the messages.
const NOTICE_SAMPLES: [&str; 7] = [
    "\n  sqlx ",
    "crates of the pages:",
    "NOTICE.txt of object_store",
    "The Inter Project Authors",
    "Noto Sans",
    "Jille Timmermans",
    "definitions of etcd",
];

/// The folder into which the packages of one architecture were unpacked.
pub struct Unpacked {
    architecture: Architecture,
    folder: PathBuf,
}

impl Unpacked {
    pub fn archive(&self) -> PathBuf {
        self.folder.join(format!("quorate-{VERSION}"))
    }

    fn debian(&self) -> PathBuf {
        self.folder.join("debian")
    }

    fn image(&self) -> PathBuf {
        self.folder.join("image")
    }

    /// The program itself, or a script that runs it under emulation with the libraries of the image.
    ///
    /// # Errors
    /// If QEMU is missing.
    pub fn runnable(&self, program: &Path) -> anyhow::Result<PathBuf> {
        if self.architecture.is_native() {
            return Ok(program.to_owned());
        }
        // QEMU prefers each file of this folder to the machine's, so it has only the libraries.
        let root = self.folder.join("emulation");
        create_empty_folder(&root)?;
        symlink(self.image().join("lib"), root.join("lib"))?;
        let qemu = format!("qemu-{}", self.architecture.name);
        let qemu = system::find(&qemu).with_context(|| format!("{qemu} is missing"))?;
        let script = program.with_extension("sh");
        let [qemu, root, program] = [qemu.as_path(), root.as_path(), program].map(Path::display);
        fs::write(
            &script,
            format!("#!/bin/sh\nexec '{qemu}' -L '{root}' '{program}' \"$@\"\n"),
        )?;
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755))?;
        Ok(script)
    }
}

/// # Errors
/// The first problem.
pub fn run(workspace: &Workspace, packages: &Packages) -> anyhow::Result<Unpacked> {
    let architecture = packages.architecture;
    step::log(&format!(
        "checking the packages for {}",
        architecture.debian
    ));
    let folder = workspace.target().join("package-contents");
    let unpacked = Unpacked {
        architecture,
        folder: folder.join(architecture.debian),
    };
    create_empty_folder(&unpacked.folder)?;
    image(&packages.image, &unpacked)?;
    debian_package(&packages.debian, &unpacked)?;
    archive(&packages.archive, &unpacked)?;
    have_same_program_and_notices(&unpacked)?;
    Ok(unpacked)
}

fn have_same_program_and_notices(unpacked: &Unpacked) -> anyhow::Result<()> {
    let mut files = vec![("usr/bin", "quorate")];
    files.extend(notices::NAMES.map(|name| ("usr/share/doc/quorate", name)));
    for (folder, name) in files {
        let in_archive = read(&unpacked.archive().join(name))?;
        for root in [unpacked.debian(), unpacked.image()] {
            let path = root.join(folder).join(name);
            ensure!(
                read(&path)? == in_archive,
                "{} differs from the file in the archive",
                path.display()
            );
        }
    }
    let text = fs::read_to_string(unpacked.archive().join(notices::NOTICES))?;
    for sample in NOTICE_SAMPLES {
        ensure!(text.contains(sample), "the notices lack {sample:?}");
    }
    Ok(())
}

fn debian_package(package: &Path, unpacked: &Unpacked) -> anyhow::Result<()> {
    let root = unpacked.debian();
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
    for (field, expected) in [
        ("Version", VERSION),
        ("Architecture", unpacked.architecture.debian),
    ] {
        let value = step::output_of("dpkg-deb", &["--field", &package, field]);
        ensure!(value.as_deref() == Some(expected), "{field}: {value:?}");
    }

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
    let program = unpacked.runnable(&program)?;
    has_version(&program)?;
    step::run(
        "checking the installed configuration",
        Command::new(&program)
            .args(["check", "--config"])
            .arg(root.join("etc/quorate/quorate.toml")),
    )?;
    system::require(&[("systemd-analyze", "systemd")])?;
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

/// # Errors
/// If tar fails.
pub fn extract(archive: &Path, folder: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(folder)?;
    step::run_quietly(
        Command::new("tar")
            .arg("--extract")
            .arg("--file")
            .arg(archive)
            .arg("--directory")
            .arg(folder),
    )
}

fn archive(archive: &Path, unpacked: &Unpacked) -> anyhow::Result<()> {
    extract(archive, &unpacked.folder)?;
    let folder = unpacked.archive();
    for name in [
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
    has_version(&unpacked.runnable(&folder.join("quorate"))?)
}

/// # Errors
/// If the program does not run, or has another version.
pub fn has_version(program: &Path) -> anyhow::Result<()> {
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
fn image(image: &Path, unpacked: &Unpacked) -> anyhow::Result<()> {
    let layout = unpacked.folder.join("oci");
    extract(image, &layout)?;
    let json = |path: PathBuf| anyhow::Ok(serde_json::from_slice::<Value>(&read(&path)?)?);
    let blob = |descriptor: &Value| {
        let digest = descriptor["digest"].as_str().unwrap_or_default();
        layout.join("blobs").join(digest.replace(':', "/"))
    };
    let architecture = unpacked.architecture.debian;
    let index = json(blob(&json(layout.join("index.json"))?["manifests"][0]))?;
    let mut variants = index["manifests"].as_array().into_iter().flatten();
    let variant = variants
        .find(|variant| variant["platform"]["architecture"] == architecture)
        .with_context(|| format!("the image lacks {architecture}"))?;
    let manifest = json(blob(variant))?;
    let config = json(blob(&manifest["config"]))?;
    ensure!(config["architecture"] == architecture, "{config}");
    let user = &config["config"]["User"];
    ensure!(user == "65532:65532", "the image runs as {user}");
    extract(&blob(&manifest["layers"][0]), &unpacked.image())
}
