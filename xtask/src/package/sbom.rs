//! The software bill of materials: the crates in a program, as syft describes them in CycloneDX.

use std::{collections::BTreeSet, fs, process::Command};

use anyhow::Context as _;
use serde_json::{Value, json};

use super::{VERSION, create_empty_folder};
use crate::{step, toolchain, tools, workspace::Workspace};

const LOCK_ENTRY: &str = "[[package]]\n";

/// `builds`: each package of the program, with a target for which it is built.
///
/// # Errors
/// If cargo or syft fails.
pub fn create(
    workspace: &Workspace,
    name: &str,
    builds: &[(&str, &str)],
) -> anyhow::Result<Vec<u8>> {
    let mut trees = String::new();
    for (package, target) in builds {
        trees.push_str(&step::read(
            toolchain::cargo()
                .current_dir(workspace.root())
                .args(["tree", "--locked", "--prefix=none", "--format={p} |{l}|"])
                .arg("--edges=normal,no-proc-macro")
                .args(["--package", package, "--target", target]),
        )?);
    }
    let folder = workspace.target().join("sbom");
    create_empty_folder(&folder)?;
    let lock = fs::read_to_string(workspace.path("Cargo.lock"))?;
    fs::write(folder.join("Cargo.lock"), keep_crates(&lock, &trees))?;
    let mut sbom: Value = serde_json::from_str(&step::read(
        Command::new(tools::SYFT.install(workspace, "syft")?)
            .current_dir(folder)
            .args(["scan", "dir:.", "--quiet", "--output=cyclonedx-json"])
            .arg("--override-default-catalogers=rust-cargo-lock-cataloger")
            .args(["--source-name", name, "--source-version", VERSION])
            .env("SYFT_CHECK_FOR_APP_UPDATE", "false")
            // It would list the lock file, with its path on this machine.
            .env("SYFT_FILE_METADATA_SELECTION", "none"),
    )?)?;
    // They are optional, and differ in each run.
    for (parent, key) in [("", "serialNumber"), ("/metadata", "timestamp")] {
        if let Some(Value::Object(object)) = sbom.pointer_mut(parent) {
            object.remove(key);
        }
    }
    sbom["metadata"]["component"]["type"] = json!("application");
    // The lock file has no licenses.
    for component in sbom["components"].as_array_mut().into_iter().flatten() {
        let license = license_of(component, &trees)
            .with_context(|| format!("{} has no license", component["name"]))?;
        component["licenses"] = json!([{ "expression": license }]);
    }
    Ok(serde_json::to_vec_pretty(&sbom)?)
}

/// As an SPDX expression. Old crates write a choice with a slash.
fn license_of(component: &Value, tree: &str) -> Option<String> {
    let start = format!(
        "{} v{} ",
        component["name"].as_str()?,
        component["version"].as_str()?
    );
    let line = tree.lines().find(|line| line.starts_with(&start))?;
    let license = line.split('|').nth(1).filter(|text| !text.is_empty())?;
    let choices: Vec<&str> = license.split('/').map(str::trim).collect();
    Some(choices.join(" OR "))
}

/// The lock file also has the crates of tests, of tools and of other systems.
fn keep_crates(lock: &str, tree: &str) -> String {
    let start_of_entry = |line: &str| {
        let (name, rest) = line.split_once(" v")?;
        let version = rest.split(' ').next()?;
        Some(format!("name = \"{name}\"\nversion = \"{version}\"\n"))
    };
    let starts: BTreeSet<String> = tree.lines().filter_map(start_of_entry).collect();
    let mut parts = lock.split(LOCK_ENTRY);
    let mut kept: Vec<&str> = parts.next().into_iter().collect();
    kept.extend(parts.filter(|entry| starts.iter().any(|start| entry.starts_with(start.as_str()))));
    kept.join(LOCK_ENTRY)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{LOCK_ENTRY, keep_crates, license_of};

    #[test]
    fn finds_the_license_of_the_same_version() {
        let tree = "rand v0.9.20 |ISC|\nrand v0.9.2 |MIT / Zlib| (*)\nrand v0.8.0 ||\n";
        let license = |version| license_of(&json!({ "name": "rand", "version": version }), tree);
        assert_eq!(license("0.9.2").as_deref(), Some("MIT OR Zlib"));
        assert_eq!(license("0.8.0"), None);
    }

    #[test]
    fn keeps_only_the_linked_versions() {
        let lock = |crates: &[(&str, &str)]| {
            let mut lock = String::from("version = 4\n\n");
            for (name, version) in crates {
                lock.push_str(LOCK_ENTRY);
                lock.push_str(&format!("name = \"{name}\"\nversion = \"{version}\"\n\n"));
            }
            lock
        };
        let linked = [("quorate", "0.1.0"), ("rand", "0.9.2")];
        let unused = [("insta", "1.0.0"), ("rand", "0.9.20")];
        let tree = "quorate v0.1.0 (/src/server)\nrand v0.9.2\nrand v0.9.2 (*)\n";
        assert_eq!(
            keep_crates(&lock(&[linked, unused].concat()), tree),
            lock(&linked)
        );
    }
}
