//! `cargo xtask package`: the release program as a Debian package, an archive and a container image.
//!
//! The same commit and program always result in the same files: all files in them have the time of
//! the commit.

mod archive;
mod contents_check;
mod debian;
mod generated;
mod image;
mod installation_test;

use std::{
    env::{self, consts::ARCH},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Context as _;
use archive::{Archive, gzip};
pub use contents_check::run as check_contents;
use debian::Compression;
pub use installation_test::{PROGRAMS as INSTALLATION_PROGRAMS, run as test_installation};
use sha2::{Digest as _, Sha256};

use crate::{compile, step, workspace::Workspace};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The created files.
pub struct Packages {
    debian: PathBuf,
    archive: PathBuf,
    image: PathBuf,
}

/// Creates the packages in `target/package`.
///
/// # Errors
/// If something cannot be built.
pub fn build(workspace: &Workspace) -> anyhow::Result<Packages> {
    let contents = Contents::read(workspace, compile::release(workspace)?)?;
    step::log("creating the packages");
    let folder = workspace.path("target/package");
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    let mut checksums = String::new();
    let mut write = |name: String, content: Vec<u8>| -> anyhow::Result<PathBuf> {
        checksums.push_str(&format!("{}  {name}\n", sha256(&content)));
        let path = folder.join(name);
        fs::write(&path, content)?;
        step::log(&format!("  {}", path.display()));
        Ok(path)
    };
    let packages = Packages {
        debian: write(
            format!("quorate_{VERSION}_{}.deb", architecture()),
            debian::package(&contents, VERSION, Compression::Gzip)?,
        )?,
        archive: write(
            format!("quorate-{VERSION}-{ARCH}.tar.gz"),
            program_archive(&contents)?,
        )?,
        image: write(
            format!("quorate-{VERSION}.oci.tar"),
            image::build(&contents, Compression::Gzip)?,
        )?,
    };
    fs::write(folder.join("SHA256SUMS"), checksums)?;
    Ok(packages)
}

/// Creates the Debian package and the image in `target/lab` with the program that the tests built last, unless
/// they are up to date.
///
/// # Errors
/// If the program is missing.
pub fn build_for_lab(workspace: &Workspace) -> anyhow::Result<()> {
    let program = workspace.target().join("debug/quorate");
    let folder = workspace.target().join("lab");
    let package = folder.join("quorate.deb");
    fs::create_dir_all(&folder)?;
    // Several tests start at once.
    let lock = fs::File::open(&folder)?;
    lock.lock()?;
    let mut changed = Command::new("find");
    changed.args([&program, &workspace.path("packaging")]);
    if package.exists() && step::read(changed.arg("-cnewer").arg(&package))?.is_empty() {
        return Ok(());
    }
    let contents = Contents::read(workspace, program)?;
    fs::write(
        folder.join("quorate.oci.tar"),
        image::build(&contents, Compression::None)?,
    )?;
    // Another lab may be reading the former package.
    let part = folder.join("quorate.part");
    fs::write(
        &part,
        debian::package(&contents, VERSION, Compression::None)?,
    )?;
    Ok(fs::rename(part, package)?)
}

/// What the packages are made of.
struct Contents<'a> {
    workspace: &'a Workspace,
    program_path: PathBuf,
    program: Vec<u8>,
    /// The Debian packages with the shared libraries that the program needs.
    libraries: String,
    /// Manual pages and scripts for completion.
    generated: Vec<(String, Vec<u8>)>,
    /// Time of the commit, in seconds since 1970.
    time: u64,
}

impl<'a> Contents<'a> {
    fn read(workspace: &'a Workspace, program_path: PathBuf) -> anyhow::Result<Self> {
        Ok(Self {
            workspace,
            program: read(&program_path)?,
            libraries: debian::libraries(workspace, &program_path)?,
            generated: generated::files(workspace, &program_path)?,
            program_path,
            time: commit_time(workspace),
        })
    }

    /// A file of the repository.
    fn source(&self, path: &str) -> anyhow::Result<Vec<u8>> {
        read(&self.workspace.path(path))
    }
}

/// The program alone, for machines without Debian's packages.
fn program_archive(contents: &Contents) -> anyhow::Result<Vec<u8>> {
    let mut archive = Archive::new(contents.time);
    let folder = format!("quorate-{VERSION}");
    archive.file(&format!("{folder}/quorate"), 0o755, &contents.program)?;
    for (name, source) in [
        ("quorate.toml", "server/src/configuration/example.toml"),
        ("LICENSE", "LICENSE"),
        ("OFL.txt", FONT_LICENSE),
        ("prometheus-alerts.yml", "packaging/prometheus-alerts.yml"),
        ("grafana-dashboard.json", "packaging/grafana-dashboard.json"),
    ] {
        archive.file(
            &format!("{folder}/{name}"),
            0o644,
            &contents.source(source)?,
        )?;
    }
    for (path, content) in &contents.generated {
        archive.file(&format!("{folder}/{path}"), 0o644, content)?;
    }
    gzip(&archive.finish()?)
}

/// The license of the fonts inside the program.
const FONT_LICENSE: &str = "server/audit-report/fonts/OFL.txt";

/// `SOURCE_DATE_EPOCH` replaces the time of the commit, as in other tools for reproducible builds. Without
/// either, as in an archive of the source code, it is 1970.
fn commit_time(workspace: &Workspace) -> u64 {
    let root = workspace.root().to_string_lossy();
    env::var("SOURCE_DATE_EPOCH")
        .ok()
        .or_else(|| step::output_of("git", &["-C", &root, "log", "-1", "--format=%ct"]))
        .and_then(|time| time.parse().ok())
        .unwrap_or_default()
}

/// This machine's architecture, as Debian and container images call it.
fn architecture() -> &'static str {
    match ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

fn sha256(content: &[u8]) -> String {
    format!("{:x}", Sha256::digest(content))
}
