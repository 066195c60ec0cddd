//! `cargo xtask release`: all files of a release in one folder, and the check of that folder.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{
    Architecture, Archive, CHECKSUMS, Folder, Packages, VERSION, client, commit_time,
    contents_check, create_empty_folder, gzip, libraries, notices::NOTICES, read, sbom,
    write_server,
};
use crate::{docs, step, system, toolchain::BROWSER, tools, workspace::Workspace};

/// What a release needs on the machine.
const PROGRAMS: [system::Program; 7] = [
    ("aarch64-linux-gnu-gcc", "gcc-aarch64-linux-gnu"),
    ("/usr/aarch64-linux-gnu/lib/crt1.o", "libc6-dev-arm64-cross"),
    ("qemu-aarch64", "qemu-user"),
    // Without them, the browser's program would not be optimised.
    ("node", "nodejs"),
    ("npm", "npm"),
    system::PIP,
    ("systemd-analyze", "systemd"),
];
/// The glibc of Ubuntu 22.04, the oldest system that the install guide names: 2.35.
const OLDEST_SUPPORTED_GLIBC: u32 = 35;

fn chart_name() -> String {
    format!("quorate-{VERSION}.tgz")
}

fn docs_name() -> String {
    format!("quorate-docs-{VERSION}.tar.gz")
}

fn sbom_name(program: &str) -> String {
    format!("{program}-{VERSION}.cdx.json")
}

/// Creates the release, and returns its folder.
///
/// # Errors
/// If something cannot be built.
pub fn build(workspace: &Workspace) -> anyhow::Result<PathBuf> {
    ensure!(
        cfg!(all(target_os = "linux", target_arch = "x86_64")),
        "a release needs Linux on x86-64; `cargo xtask package` and `cargo xtask client` build for this machine"
    );
    system::require(&PROGRAMS)?;
    // `target/release` belongs to cargo.
    let mut folder = Folder::create(workspace.path("target/dist"))?;

    // The quick parts come first, so that they do not fail after an hour of compiling.
    let first_page = docs::build(workspace)?;
    let site = first_page.parent().context("the docs have no folder")?;
    let inside = format!("quorate-docs-{VERSION}");
    folder.write(&docs_name(), &folder_archive(workspace, site, &inside)?)?;
    let chart = workspace.path("packaging/helm/quorate");
    folder.write(
        &chart_name(),
        &folder_archive(workspace, &chart, "quorate")?,
    )?;
    for (program, inside) in [
        ("quorate", Some(("quorate-hydrate", BROWSER))),
        (client::PACKAGE, None),
    ] {
        let mut builds = Architecture::ALL
            .map(|each| (program, each.target))
            .to_vec();
        builds.extend(inside);
        let sbom = sbom::create(workspace, program, &builds)?;
        folder.write(&sbom_name(program), &sbom)?;
    }
    let targets = Architecture::ALL.map(|each| each.target);
    client::write(workspace, &targets, &mut folder)?;
    write_server(workspace, &Architecture::ALL, &mut folder)?;
    folder.finish()
}

/// The files of `source` and Quorate's license, in a folder named `inside`. A packaged chart has this form too.
fn folder_archive(workspace: &Workspace, source: &Path, inside: &str) -> anyhow::Result<Vec<u8>> {
    let paths = step::read(
        Command::new("find")
            .args([".", "-type", "f", "-printf", "%P\\n"])
            .current_dir(source),
    )?;
    let mut files = vec![("LICENSE".to_owned(), read(&workspace.path("LICENSE"))?)];
    for path in paths.lines() {
        files.push((path.to_owned(), read(&source.join(path))?));
    }
    files.sort();
    let mut archive = Archive::new(commit_time(workspace));
    archive.files(inside, &files)?;
    gzip(&archive.finish()?)
}

/// Unpacks and checks each file of the release. Returns a script that runs the arm64 program of the archive
/// under emulation.
///
/// # Errors
/// The first problem.
pub fn check(workspace: &Workspace, release: &Path) -> anyhow::Result<PathBuf> {
    check_checksums(release)?;
    check_chart(workspace, &release.join(chart_name()))?;
    let folder = workspace.target().join("docs-contents");
    create_empty_folder(&folder)?;
    contents_check::extract(&release.join(docs_name()), &folder)?;
    let guide = folder.join(format!("quorate-docs-{VERSION}/guides/install.html"));
    ensure!(guide.is_file(), "the docs lack {}", guide.display());
    check_programs(workspace, release, Architecture::AMD64)?;
    check_programs(workspace, release, Architecture::ARM64)
}

/// The checksums are right, and no file lacks one.
fn check_checksums(release: &Path) -> anyhow::Result<()> {
    let verified = step::read(
        Command::new("sha256sum")
            .args(["--check", "--strict", CHECKSUMS])
            .env("LC_ALL", "C")
            .current_dir(release),
    )?;
    for entry in fs::read_dir(release)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let is_verified = verified
            .lines()
            .any(|line| line.strip_suffix(": OK") == Some(name.as_str()));
        ensure!(is_verified || name == CHECKSUMS, "{CHECKSUMS} lacks {name}");
    }
    Ok(())
}

fn check_chart(workspace: &Workspace, chart: &Path) -> anyhow::Result<()> {
    let helm = tools::HELM.install(workspace, "helm")?;
    let described = step::read(Command::new(&helm).args(["show", "chart"]).arg(chart))?;
    for key in ["version", "appVersion"] {
        let expected = format!("{key}: {VERSION}");
        ensure!(
            described.lines().any(|line| line == expected),
            "Chart.yaml lacks `{expected}`"
        );
    }
    step::run(
        "checking the chart",
        Command::new(helm).arg("lint").arg(chart),
    )
}

/// Returns what runs the server of the archive on this machine.
fn check_programs(
    workspace: &Workspace,
    release: &Path,
    architecture: Architecture,
) -> anyhow::Result<PathBuf> {
    let unpacked = contents_check::run(workspace, &Packages::new(release, architecture))?;
    let server = unpacked.archive().join("quorate");
    let client = client::unpack(
        &release.join(client::archive_name(architecture.target)),
        &workspace.target().join("client-contents"),
    )?;
    contents_check::has_version(&unpacked.runnable(&client)?)?;
    for (name, program) in [("quorate", &server), (client::PACKAGE, &client)] {
        let glibc = libraries::oldest_glibc(program)?;
        ensure!(
            glibc <= OLDEST_SUPPORTED_GLIBC,
            "{name} needs glibc 2.{glibc}, which Ubuntu 22.04 lacks; build the release on Debian 12"
        );
        let notices = fs::read_to_string(program.with_file_name(NOTICES))?;
        check_crates(&release.join(sbom_name(name)), &notices)?;
    }
    unpacked.runnable(&server)
}

/// Each crate of the SBOM has a notice. Two tools make these lists, so one checks the other.
fn check_crates(sbom: &Path, notices: &str) -> anyhow::Result<()> {
    let sbom: Value = serde_json::from_slice(&read(sbom)?)?;
    let components = sbom["components"].as_array().into_iter().flatten();
    let crates: Vec<(&str, &str)> = components
        .filter_map(|entry| entry["name"].as_str().zip(entry["version"].as_str()))
        .collect();
    ensure!(
        crates.iter().any(|(name, _)| *name == "rustls"),
        "the SBOM lacks rustls"
    );
    let listed: BTreeSet<&str> = notices.lines().map(str::trim).collect();
    for (name, version) in crates {
        ensure!(
            name.starts_with("quorate") || listed.contains(format!("{name} {version}").as_str()),
            "{NOTICES} lacks {name} {version}"
        );
    }
    Ok(())
}
