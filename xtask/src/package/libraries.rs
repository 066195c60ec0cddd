//! The shared libraries that the program needs.
//!
//! `dpkg-shlibdeps` cannot do this for another architecture: it demands the version of glibc that the
//! cross compiler has, which would exclude older systems on which the program runs.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, ensure};

use super::{Architecture, Files, create_empty_folder, read};
use crate::{install, step, system, workspace::Workspace};

const PACKAGES: [&str; 2] = ["libc6", "libgcc-s1"];
/// What the program may load from [`PACKAGES`], in addition to the loader.
const LIBRARIES: [&str; 3] = ["libc.so.6", "libm.so.6", "libgcc_s.so.1"];

/// The oldest glibc on which the program runs: 34 for version 2.34.
///
/// # Errors
/// If the program needs a library that the packages would lack.
pub fn oldest_glibc(program: &Path) -> anyhow::Result<u32> {
    system::require(&[("readelf", "binutils")])?;
    parse_oldest_glibc(&step::read(
        Command::new("readelf")
            .args(["--wide", "--dynamic", "--version-info"])
            .arg(program)
            .env("LC_ALL", "C"),
    )?)
}

fn parse_oldest_glibc(listing: &str) -> anyhow::Result<u32> {
    for rest in listing.split("Shared library: [").skip(1) {
        let library = rest.split(']').next().unwrap_or_default();
        ensure!(
            LIBRARIES.contains(&library) || library.starts_with("ld-linux"),
            "the program needs {library}, which the packages lack; add it in {}",
            file!()
        );
    }
    let versions = listing.split("Name: GLIBC_2.").skip(1);
    let versions = versions.filter_map(|rest| rest.split(['.', ' ']).next()?.parse::<u32>().ok());
    versions.max().context("the program does not use glibc")
}

/// For the field `Depends` of the Debian package.
pub fn dependencies(oldest_glibc: u32) -> String {
    let [glibc, gcc] = PACKAGES;
    format!("{glibc} (>= 2.{oldest_glibc}), {gcc}")
}

/// The loader, the libraries and their notices, for the image.
///
/// # Errors
/// If they cannot be downloaded or read.
pub fn files(workspace: &Workspace, architecture: Architecture) -> anyhow::Result<Files> {
    let root = root(workspace, architecture)?;
    let mut paths = vec![architecture.loader.to_owned()];
    paths.extend(LIBRARIES.map(|name| format!("lib/{}-linux-gnu/{name}", architecture.name)));
    paths.extend(PACKAGES.map(|name| format!("usr/share/doc/{name}/copyright")));
    let mut files = Vec::new();
    for path in paths {
        // Since Debian 13, packages have all libraries below /usr.
        let content =
            fs::read(root.join("usr").join(&path)).or_else(|_| read(&root.join(&path)))?;
        files.push((path, content));
    }
    Ok(files)
}

/// The libraries of the cross compiler get no security updates, so Debian's own are downloaded each time.
fn root(workspace: &Workspace, architecture: Architecture) -> anyhow::Result<PathBuf> {
    if architecture.is_native() {
        return Ok(PathBuf::from("/"));
    }
    let root = workspace.target().join("foreign-libraries");
    create_empty_folder(&root)?;
    install::unpack_debian(workspace, Some(architecture.debian), &PACKAGES, &root)?;
    Ok(root)
}

#[cfg(test)]
mod tests {
    use super::parse_oldest_glibc;

    const LISTING: &str = "\
 0x0000000000000001 (NEEDED)             Shared library: [libc.so.6]
 0x0000000000000001 (NEEDED)             Shared library: [ld-linux-x86-64.so.2]
  0x0060:   Name: GCC_4.2.0  Flags: none  Version: 25
  0x0080:   Name: GLIBC_2.2.5  Flags: none  Version: 3
  0x01a0:   Name: GLIBC_2.34  Flags: none  Version: 2
  0x01b0:   Name: GLIBC_2.9  Flags: none  Version: 7
";

    #[test]
    fn newest_symbol_decides_the_version() {
        assert_eq!(parse_oldest_glibc(LISTING).ok(), Some(34));
    }

    #[test]
    fn rejects_library_that_the_packages_lack() {
        assert!(parse_oldest_glibc(&LISTING.replace("libc.so.6", "libssl.so.3")).is_err());
    }
}
