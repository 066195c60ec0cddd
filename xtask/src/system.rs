//! Programs that must be installed on the machine, because they cannot live in the checkout.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::bail;

use crate::step;

/// A program on the `PATH` or the absolute path of a file, and the Debian package that has it.
pub type Program = (&'static str, &'static str);

pub const CHROMIUM: Program = ("chromium", "chromium");
/// A module of Python, and not always a program.
pub const PIP: Program = ("pip", "python3-pip");
/// Debian has it in a folder for each version.
pub const POSTGRESQL: Program = ("initdb", "postgresql");

/// While this file has [`NO_CLUSTER`], the package `postgresql` creates and starts no server.
const CLUSTER_SETTINGS: &str = "/etc/postgresql-common/createcluster.d/quorate-tests.conf";
const NO_CLUSTER: &str = "create_main_cluster = false\n";

const CHROMIUM_NAMES: [&str; 4] = [
    "chromium",
    "chromium-browser",
    "google-chrome",
    "google-chrome-stable",
];

/// Installs the missing programs, if that is possible without a prompt.
///
/// # Errors
/// If this is not Debian or the user is not root: one message names everything to install.
pub fn require(programs: &[Program]) -> anyhow::Result<()> {
    let missing = programs.iter().filter(|program| !is_installed(**program));
    let missing: Vec<Program> = missing.copied().collect();
    if missing.is_empty() {
        return Ok(());
    }
    if !is_root() || find("apt-get").is_none() {
        bail!("{}", advice(&missing));
    }
    step::run(
        "reading Debian's package lists",
        Command::new("apt-get").args(["update", "-qq"]),
    )?;
    let settings = missing
        .contains(&POSTGRESQL)
        .then(|| Path::new(CLUSTER_SETTINGS));
    if let Some(file) = settings {
        file.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(file, NO_CLUSTER)?;
    }
    let packages = packages(&missing);
    let installed = step::run(
        &format!("installing {}", packages.join(" ")),
        Command::new("apt-get")
            .args(["install", "-qq", "-y", "--no-install-recommends"])
            .args(packages)
            .env("DEBIAN_FRONTEND", "noninteractive"),
    );
    settings.map_or(Ok(()), fs::remove_file)?;
    installed
}

fn packages(programs: &[Program]) -> Vec<&'static str> {
    let mut packages: Vec<&str> = programs.iter().map(|(_, package)| *package).collect();
    packages.sort_unstable();
    packages.dedup();
    packages
}

fn advice(missing: &[Program]) -> String {
    let names: Vec<&str> = missing.iter().map(|(name, _)| *name).collect();
    format!(
        "these programs are missing: {}. Install them, then try again. On Debian, run:\n\n    \
         sudo apt-get install {}\n",
        names.join(", "),
        packages(missing).join(" ")
    )
}

fn is_installed(program: Program) -> bool {
    match program {
        CHROMIUM => chromium().is_some(),
        PIP => step::succeeds("python3", &["-m", "pip", "--version"]),
        POSTGRESQL => {
            let mut versions = fs::read_dir("/usr/lib/postgresql")
                .into_iter()
                .flatten()
                .flatten();
            versions.any(|version| version.path().join("bin/initdb").is_file())
                || find("initdb").is_some()
        }
        (name, _) => find(name).is_some(),
    }
}

/// The browser for the journeys. `QUORATE_TEST_CHROMIUM` selects another one.
pub fn chromium() -> Option<PathBuf> {
    let chosen = env::var_os("QUORATE_TEST_CHROMIUM").map(PathBuf::from);
    chosen.or_else(|| CHROMIUM_NAMES.into_iter().find_map(find))
}

pub fn find(name: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?)
        .map(|folder| folder.join(name))
        .find(|candidate| candidate.is_file())
}

pub fn is_root() -> bool {
    step::output_of("id", &["-u"]).as_deref() == Some("0")
}

#[cfg(test)]
mod tests {
    use super::{CHROMIUM, advice};

    #[test]
    fn one_command_installs_all_missing_programs() {
        let advice = advice(&[
            ("setpriv", "util-linux"),
            CHROMIUM,
            ("unshare", "util-linux"),
        ]);
        assert!(advice.contains("missing: setpriv, chromium, unshare."));
        assert!(advice.contains("sudo apt-get install chromium util-linux\n"));
    }
}
