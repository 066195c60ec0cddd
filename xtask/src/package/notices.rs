//! The license notices that go with each program. cargo-about finds those of the crates.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use anyhow::Context as _;
use serde::Deserialize;
use walkdir::WalkDir;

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

/// If cargo-about recognises no file of a crate, it gives the license's template, with this in the line of the holder.
const PLACEHOLDER: &str = "<year>";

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
    authors: Vec<String>,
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
        &format!("collecting the licenses of the {program} (a few minutes)"),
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
    describe(program, &report)
}

fn describe(program: &str, report: &Report) -> anyhow::Result<String> {
    let mut text = String::new();
    let mut lacks_holder: BTreeMap<&Crate, bool> = BTreeMap::new();
    for license in &report.licenses {
        let placeholder = license.text.lines().find(|line| line.contains(PLACEHOLDER));
        let packages: BTreeSet<&Crate> = license.used_by.iter().map(|by| &by.package).collect();
        let mut heading = format!("{}, for these crates of the {program}:", license.name);
        for package in packages {
            heading.push_str(&format!("\n  {} {}", package.name, package.version));
            *lacks_holder.entry(package).or_default() |= placeholder.is_some();
        }
        let terms = match placeholder {
            Some(line) => &license
                .text
                .replace(line, "Copyright: see the section of each crate below."),
            None => &license.text,
        };
        text.push_str(&section(&heading, terms));
    }
    for (package, lacks_holder) in lacks_holder {
        text.push_str(&own_notices(package, lacks_holder)?);
    }
    Ok(text)
}

/// What cargo-about can leave out: NOTICE files, the licenses of code that a crate has copied, and the holder of its
/// copyright.
fn own_notices(package: &Crate, lacks_holder: bool) -> anyhow::Result<String> {
    let Crate {
        name,
        version,
        authors,
        manifest_path,
    } = package;
    let folder = manifest_path.parent().context("a crate has no folder")?;
    let mut text = String::new();
    let mut has_own_license = false;
    for entry in WalkDir::new(folder).sort_by_file_name() {
        let entry = entry?;
        let file = entry.file_name().to_string_lossy();
        let is_license = ["LICENSE", "LICENCE", "COPYING"]
            .iter()
            .any(|start| file.starts_with(start));
        let is_own = entry.depth() == 1;
        let is_needed = file.starts_with("NOTICE") || (is_license && (lacks_holder || !is_own));
        if is_needed && entry.file_type().is_file() {
            has_own_license |= is_license && is_own;
            let path = entry.path().strip_prefix(folder)?.display();
            let content = read(entry.path())?;
            text.push_str(&section(
                &format!("{path} of {name} {version}"),
                &String::from_utf8_lossy(&content),
            ));
        }
    }
    if lacks_holder && !has_own_license {
        let notice = format!("The authors of {name}\n{}", authors.join("\n"));
        text.push_str(&section(
            &format!("Copyright of {name} {version}, which has no license file"),
            &notice,
        ));
    }
    Ok(text)
}

fn section(heading: &str, text: &str) -> String {
    let line = "=".repeat(80);
    format!("\n{line}\n{heading}\n{line}\n\n{}\n", text.trim_end())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::json;

    use super::{PLACEHOLDER, describe};

    #[test]
    fn names_the_holders_that_a_template_lacks() -> anyhow::Result<()> {
        let (with_file, without) = (tempfile::tempdir()?, tempfile::tempdir()?);
        fs::write(with_file.path().join("LICENSE.txt"), "holder in the file")?;
        fs::create_dir(without.path().join("copied"))?;
        fs::write(without.path().join("copied/LICENSE"), "holder of the copy")?;
        let used_by = [&with_file, &without].map(|folder| {
            json!({ "crate": {
                "name": "example", "version": "1.0.0", "authors": ["holder in the manifest"],
                "manifest_path": folder.path().join("Cargo.toml"),
            } })
        });
        let template = "Copyright (c) <year> <owner>\nthe terms";
        let report =
            json!({ "licenses": [{ "name": "MIT", "text": template, "used_by": used_by }] });
        let text = describe("server", &serde_json::from_value(report)?)?;
        for part in ["in the file", "of the copy", "in the manifest", "the terms"] {
            assert_eq!(text.matches(part).count(), 1, "{part}: {text}");
        }
        assert!(!text.contains(PLACEHOLDER), "{text}");
        Ok(())
    }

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
