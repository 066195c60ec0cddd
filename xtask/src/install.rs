//! Installs one tool into a folder of its own. Needs no root, and changes nothing on the machine.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
    sync::OnceLock,
};

use anyhow::{Context as _, ensure};

use crate::{step, system, toolchain, workspace::Workspace};

/// The folder with the files that pin versions.
pub const PINS: &str = "server/test-support/programs";

/// Where a tool comes from. `path` is its place in what was installed; if it is empty, the tool is the
/// whole folder.
#[derive(Debug)]
pub enum Source {
    /// A package of conda-forge with a program that has the tool's name. The hash is that of the build
    /// for Linux on x86-64.
    Conda {
        package: &'static str,
        version: &'static str,
        sha256: &'static str,
    },
    /// A crate that has the tool's name, compiled with its own lock file. Only for tools that the other
    /// sources lack, because it takes minutes.
    Crate {
        version: &'static str,
        features: &'static str,
    },
    /// Python packages. The file in [`PINS`] has their versions and hashes.
    Pip {
        requirements: &'static str,
        path: &'static str,
    },
    /// Debian's packages with the libraries that the machine lacks. They are only unpacked, so no
    /// service starts.
    Debian {
        packages: &'static [&'static str],
        path: &'static str,
    },
}

const RATTLER: Source = Source::Pip {
    requirements: "rattler.txt",
    path: "",
};

impl Source {
    /// Installs the tool unless it is up to date, and returns its path.
    ///
    /// # Errors
    /// If it cannot be downloaded.
    pub fn install(&self, workspace: &Workspace, name: &str) -> anyhow::Result<PathBuf> {
        let folder = workspace.tools().join("installed").join(name);
        let (path, pins) = match self {
            Self::Conda { .. } | Self::Crate { .. } => {
                (folder.join("bin").join(name), String::new())
            }
            Self::Debian { path, .. } => (folder.join(path), String::new()),
            Self::Pip { requirements, path } => {
                let pins = fs::read_to_string(workspace.path(PINS).join(requirements))?;
                (folder.join(path), pins)
            }
        };
        // Written last, so that an interrupted installation is repeated.
        let stamp = folder.join("installed-from");
        let origin = format!("{self:?}\n{pins}");
        if fs::read_to_string(&stamp).is_ok_and(|installed| installed == origin) {
            return Ok(path);
        }
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder)?;
        self.download(workspace, name, &folder)
            .with_context(|| format!("cannot install {name}"))?;
        ensure!(path.exists(), "{name} has no {}", path.display());
        fs::write(stamp, origin)?;
        Ok(path)
    }

    fn download(&self, workspace: &Workspace, name: &str, folder: &Path) -> anyhow::Result<()> {
        match self {
            Self::Conda {
                package,
                version,
                sha256,
            } => step::run(
                &format!("installing {package} {version} from conda-forge"),
                Command::new("python3")
                    .args(["-c", include_str!("install/conda.py")])
                    .arg(format!(
                        "{package}[version=\"=={version}\",sha256={sha256}]"
                    ))
                    .arg(folder)
                    .env("PYTHONPATH", RATTLER.install(workspace, "rattler")?)
                    .env("RATTLER_CACHE_DIR", workspace.tools().join("cache/conda")),
            ),
            Self::Crate { version, features } => step::run(
                &format!("compiling {name} {version} (minutes, once)"),
                toolchain::cargo()
                    .args(["install", "--locked", "--version", version])
                    .args(["--features", features, name, "--root"])
                    .arg(folder)
                    .env("CARGO_PROFILE_RELEASE_LTO", "false"),
            ),
            Self::Pip { requirements, .. } => {
                system::require(&[system::PIP])?;
                step::run(
                    &format!("installing {name} with pip"),
                    Command::new("python3")
                        .args([
                            "-m",
                            "pip",
                            "install",
                            "--quiet",
                            "--no-deps",
                            "--no-compile",
                        ])
                        .args(["--require-hashes", "--only-binary=:all:"])
                        .args(["--disable-pip-version-check", "--target"])
                        .arg(folder)
                        .arg("--requirement")
                        .arg(workspace.path(PINS).join(requirements))
                        .env("PIP_ROOT_USER_ACTION", "ignore"),
                )
            }
            Self::Debian { packages, .. } => unpack_debian(workspace, None, packages, folder),
        }
    }
}

/// `foreign`: Debian's name of another machine's architecture.
///
/// # Errors
/// If the packages cannot be downloaded.
pub fn unpack_debian(
    workspace: &Workspace,
    foreign: Option<&str>,
    packages: &[&str],
    folder: &Path,
) -> anyhow::Result<()> {
    static HAS_LISTS: OnceLock<()> = OnceLock::new();
    // The machine's own package lists may be missing or old, and only root can renew them.
    let cache = workspace.tools().join(match foreign {
        Some(architecture) => format!("cache/apt-{architecture}"),
        None => "cache/apt".to_owned(),
    });
    let archives = cache.join("archives");
    let _ = fs::remove_dir_all(&archives);
    fs::create_dir_all(archives.join("partial"))?;
    fs::create_dir_all(cache.join("lists/partial"))?;
    let apt = || {
        let mut command = Command::new("apt-get");
        command
            .args(["-qq", "-oDebug::NoLocking=1"])
            .arg(format!("-oDir::State::lists={}/lists", cache.display()))
            .arg(format!("-oDir::Cache={}", cache.display()));
        if let Some(architecture) = foreign {
            command
                .arg(format!("-oAPT::Architecture={architecture}"))
                .arg(format!("-oAPT::Architectures={architecture}"))
                .arg("-oDir::State::status=/dev/null");
        }
        command
    };
    if foreign.is_some() || HAS_LISTS.set(()).is_ok() {
        step::run("reading Debian's package lists", apt().arg("update"))?;
    }
    step::run(
        &format!("unpacking Debian's {}", packages.join(", ")),
        apt()
            .args(["install", "--download-only", "--reinstall"])
            .arg("--no-install-recommends")
            .args(packages),
    )?;
    for entry in fs::read_dir(&archives)? {
        let package = entry?.path();
        if package.extension().is_some_and(|end| end == "deb") {
            step::run_quietly(Command::new("dpkg-deb").arg("-x").arg(package).arg(folder))?;
        }
    }
    Ok(())
}

/// Makes `path` available as `target/tools/NAME`.
///
/// # Errors
/// If the link cannot be written.
pub fn link(workspace: &Workspace, name: &str, path: &Path) -> anyhow::Result<()> {
    let link = workspace.tools().join(name);
    fs::create_dir_all(workspace.tools())?;
    let _ = fs::remove_file(&link);
    symlink(path, &link).with_context(|| format!("cannot create {}", link.display()))
}
