//! `cargo xtask package`: the release program as a Debian package, an archive and a container image.
//! [`release`] makes them for all architectures, and adds the rest of a release.
//!
//! The same commit and program always result in the same files: all files in them have the time of
//! the commit.

mod architecture;
mod archive;
pub mod client;
mod contents_check;
mod debian;
mod generated;
mod image;
mod installation_test;
mod libraries;
mod notices;
pub mod release;
mod sbom;

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Context as _;
use architecture::Architecture;
use archive::{Archive, gzip};
pub use contents_check::run as check_contents;
use debian::Compression;
pub use installation_test::{PROGRAMS as INSTALLATION_PROGRAMS, run as test_installation};
use sha2::{Digest as _, Sha256};

use crate::{compile, step, workspace::Workspace};

const VERSION: &str = env!("CARGO_PKG_VERSION");
const CHECKSUMS: &str = "SHA256SUMS";

/// The relative path and the content of each file.
type Files = Vec<(String, Vec<u8>)>;

/// The files with the server for one architecture.
pub struct Packages {
    architecture: Architecture,
    debian: PathBuf,
    archive: PathBuf,
    image: PathBuf,
}

impl Packages {
    fn new(folder: &Path, architecture: Architecture) -> Self {
        Self {
            architecture,
            debian: folder.join(debian_name(architecture)),
            archive: folder.join(archive_name(architecture)),
            image: folder.join(image_name()),
        }
    }
}

fn debian_name(architecture: Architecture) -> String {
    format!("quorate_{VERSION}_{}.deb", architecture.debian)
}

fn archive_name(architecture: Architecture) -> String {
    format!("quorate-{VERSION}-{}.tar.gz", architecture.name)
}

fn image_name() -> String {
    format!("quorate-{VERSION}.oci.tar")
}

/// A folder of finished files, with their checksums.
struct Folder {
    path: PathBuf,
    checksums: String,
}

impl Folder {
    fn create(path: PathBuf) -> anyhow::Result<Self> {
        create_empty_folder(&path)?;
        Ok(Self {
            path,
            checksums: String::new(),
        })
    }

    fn write(&mut self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        let path = self.path.join(name);
        fs::write(&path, content)?;
        step::log(&format!("  {}", path.display()));
        self.checksums
            .push_str(&format!("{}  {name}\n", sha256(content)));
        Ok(())
    }

    /// Returns the folder's path.
    fn finish(self) -> anyhow::Result<PathBuf> {
        fs::write(self.path.join(CHECKSUMS), self.checksums)?;
        Ok(self.path)
    }
}

/// Creates the packages for this machine in `target/package`.
///
/// # Errors
/// If something cannot be built.
pub fn build(workspace: &Workspace) -> anyhow::Result<Packages> {
    let architecture = Architecture::native()?;
    let mut folder = Folder::create(workspace.path("target/package"))?;
    write_server(workspace, &[architecture], &mut folder)?;
    Ok(Packages::new(&folder.finish()?, architecture))
}

/// A Debian package and an archive for each architecture, and one image for all.
fn write_server(
    workspace: &Workspace,
    architectures: &[Architecture],
    folder: &mut Folder,
) -> anyhow::Result<()> {
    let targets: Vec<&str> = architectures.iter().map(|each| each.target).collect();
    let notices = notices::of_server(workspace, &targets)?;
    let generated = generated::files(workspace, &compile::release(workspace)?)?;
    let mut all = Vec::new();
    for &architecture in architectures {
        let program = compile::release_for(workspace, "quorate", architecture.target)?;
        let contents = Contents::read(workspace, architecture, &program, &generated, &notices)?;
        let package = debian::package(&contents, VERSION, Compression::Gzip)?;
        folder.write(&debian_name(architecture), &package)?;
        folder.write(&archive_name(architecture), &program_archive(&contents)?)?;
        all.push(contents);
    }
    folder.write(&image_name(), &image::build(&all, Compression::Gzip)?)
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
    let generated = generated::files(workspace, &program)?;
    // Without notices: they take minutes, and these packages stay on this machine.
    let contents = Contents::read(
        workspace,
        Architecture::native()?,
        &program,
        &generated,
        &[],
    )?;
    fs::write(
        folder.join("quorate.oci.tar"),
        image::build(std::slice::from_ref(&contents), Compression::None)?,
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
    architecture: Architecture,
    program: Vec<u8>,
    /// See [`libraries::oldest_glibc`].
    oldest_glibc: u32,
    /// Manual pages and scripts for completion.
    generated: &'a [(String, Vec<u8>)],
    notices: &'a [(String, Vec<u8>)],
    /// Time of the commit, in seconds since 1970.
    time: u64,
}

impl<'a> Contents<'a> {
    fn read(
        workspace: &'a Workspace,
        architecture: Architecture,
        program: &Path,
        generated: &'a [(String, Vec<u8>)],
        notices: &'a [(String, Vec<u8>)],
    ) -> anyhow::Result<Self> {
        Ok(Self {
            workspace,
            architecture,
            program: read(program)?,
            oldest_glibc: libraries::oldest_glibc(program)?,
            generated,
            notices,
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
        ("prometheus-alerts.yml", "packaging/prometheus-alerts.yml"),
        ("grafana-dashboard.json", "packaging/grafana-dashboard.json"),
    ] {
        archive.file(
            &format!("{folder}/{name}"),
            0o644,
            &contents.source(source)?,
        )?;
    }
    archive.files(&folder, contents.notices)?;
    archive.files(&folder, contents.generated)?;
    gzip(&archive.finish()?)
}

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

fn create_empty_folder(path: &Path) -> std::io::Result<()> {
    if path.exists() {
        fs::remove_dir_all(path)?;
    }
    fs::create_dir_all(path)
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

fn sha256(content: &[u8]) -> String {
    format!("{:x}", Sha256::digest(content))
}
