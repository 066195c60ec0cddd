//! The license notices that go with each program. cargo-about finds those of the crates.

use std::{collections::BTreeSet, fs, path::PathBuf};

use anyhow::Context as _;
use serde::Deserialize;

use super::{Files, read};
use crate::{
    step,
    toolchain::{self, BROWSER},
    tools,
    workspace::Workspace,
};

pub const NOTICES: &str = "NOTICES.txt";
const RUST_NOTICES: &str = "NOTICES-rust.html";
/// The files that go with each program.
pub const NAMES: [&str; 3] = ["LICENSE", NOTICES, RUST_NOTICES];

/// What the server contains in addition to crates: a heading, and the file with the notice.
const NOT_CRATES: [(&str, &str); 4] = [
    (
        "SQLite, time zones, etcd, and the container image",
        "packaging/notices/server.txt",
    ),
    ("The font of the pages", "style/fonts/OFL.txt"),
    (
        "The fonts of the reports",
        "server/audit-report/fonts/OFL.txt",
    ),
    (
        "The messages of raftadmin",
        "server/drivers/src/raftadmin/LICENSE",
    ),
];

/// The part of cargo-about's report that is used.
#[derive(Deserialize)]
struct Report {
    licenses: Vec<License>,
}

#[derive(Deserialize)]
struct License {
    name: String,
    text: String,
    used_by: Vec<UsedBy>,
}

#[derive(Deserialize)]
struct UsedBy {
    #[serde(rename = "crate")]
    package: Crate,
}

#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Crate {
    name: String,
    version: String,
    manifest_path: PathBuf,
}

/// For the server with the browser's program inside.
///
/// # Errors
/// If cargo-about fails, for example because it does not accept a license.
pub fn of_server(workspace: &Workspace, targets: &[&str]) -> anyhow::Result<Files> {
    let mut text = String::new();
    for (heading, path) in NOT_CRATES {
        let notice = String::from_utf8(read(&workspace.path(path))?)?;
        text.push_str(&section(heading, &notice));
    }
    text.push_str(&crates(workspace, "server", "server", targets)?);
    text.push_str(&crates(workspace, "pages", "app/hydrate", &[BROWSER])?);
    files(workspace, &text)
}

/// # Errors
/// Those of [`of_server`].
pub fn of_client(workspace: &Workspace, targets: &[&str]) -> anyhow::Result<Files> {
    let text = crates(workspace, "client", "server/client", targets)?;
    files(workspace, &text)
}

fn files(workspace: &Workspace, sections: &str) -> anyhow::Result<Files> {
    let mut notices = read(&workspace.path("packaging/notices/introduction.txt"))?;
    notices.extend(sections.bytes());
    let of_rust = toolchain::sysroot()?.join("share/doc/rust/COPYRIGHT-library.html");
    let contents = [read(&workspace.path("LICENSE"))?, notices, read(&of_rust)?];
    Ok(NAMES.map(str::to_owned).into_iter().zip(contents).collect())
}

/// The licenses of all that the crate in `folder` depends on.
fn crates(
    workspace: &Workspace,
    program: &str,
    folder: &str,
    targets: &[&str],
) -> anyhow::Result<String> {
    let mut about = toolchain::builder(tools::CARGO_ABOUT.install(workspace, "cargo-about")?);
    // With a network, it would also read the crates' repositories, and the result would depend on them.
    step::run(
        &format!("collecting the licenses of the {program}"),
        toolchain::cargo()
            .current_dir(workspace.root())
            .args(["fetch", "--locked"]),
    )?;
    about
        .current_dir(workspace.root())
        .args(["generate", "--frozen", "--fail", "--format=json"])
        .arg("--config=packaging/notices/about.toml")
        .arg("--manifest-path")
        .arg(workspace.path(folder).join("Cargo.toml"))
        .args(targets.iter().map(|target| format!("--target={target}")));
    let report: Report = serde_json::from_str(&step::read(&mut about)?)
        .context("cannot read the report of cargo-about")?;

    let mut text = String::new();
    let mut all: BTreeSet<&Crate> = BTreeSet::new();
    for license in &report.licenses {
        let packages: BTreeSet<&Crate> = license.used_by.iter().map(|by| &by.package).collect();
        let mut heading = format!("{}, for these crates of the {program}:", license.name);
        for Crate { name, version, .. } in &packages {
            heading.push_str(&format!("\n  {name} {version}"));
        }
        text.push_str(&section(&heading, &license.text));
        all.extend(packages);
    }
    // The Apache License demands these files too, and cargo-about leaves them out.
    for package in all {
        for file in ["NOTICE", "NOTICE.txt", "NOTICE.md"] {
            if let Ok(notice) = fs::read_to_string(package.manifest_path.with_file_name(file)) {
                let heading = format!("{file} of {} {}", package.name, package.version);
                text.push_str(&section(&heading, &notice));
            }
        }
    }
    Ok(text)
}

fn section(heading: &str, text: &str) -> String {
    let line = "=".repeat(80);
    format!("\n{line}\n{heading}\n{line}\n\n{}\n", text.trim_end())
}

#[cfg(test)]
mod tests {
    fn list<'a>(file: &'a str, key: &str) -> Option<&'a str> {
        let (_, rest) = file.split_once(&format!("\n{key} = ["))?;
        rest.split(']').next()
    }

    /// Otherwise a new license would pass the checks, and fail the release.
    #[test]
    fn both_tools_accept_the_same_licenses() {
        let allowed = list(include_str!("../../../deny.toml"), "allow");
        let about = include_str!("../../../packaging/notices/about.toml");
        assert!(allowed.is_some());
        assert_eq!(allowed, list(about, "accepted"));
    }
}
