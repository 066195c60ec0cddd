//! The paths of the checkout, the target folder and the build results.

use std::path::{Path, PathBuf};

use anyhow::Context as _;

pub struct Workspace {
    root: PathBuf,
    target: PathBuf,
}

impl Workspace {
    /// The checkout that this program was built from.
    ///
    /// # Errors
    /// If the folder no longer exists.
    pub fn find() -> anyhow::Result<Self> {
        let manifest = Path::new(env!("CARGO_MANIFEST_DIR"));
        let root = manifest
            .parent()
            .context("xtask lies in no workspace")?
            .to_path_buf();
        let target = match std::env::var_os("CARGO_TARGET_DIR") {
            Some(path) => std::path::absolute(path)?,
            None => root.join("target"),
        };
        Ok(Self { root, target })
    }

    /// Another checkout, with the same tools.
    #[cfg(test)]
    pub fn with_root(&self, root: &Path) -> Self {
        Self {
            root: root.to_owned(),
            target: self.target.clone(),
        }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn path(&self, relative: &str) -> PathBuf {
        self.root.join(relative)
    }

    pub fn target(&self) -> &Path {
        &self.target
    }

    /// Downloaded tools for building and testing; nothing is installed on the machine.
    pub fn tools(&self) -> PathBuf {
        self.target.join("tools")
    }

    /// The program's documented path: always under the checkout, wherever cargo builds.
    pub fn program(&self) -> PathBuf {
        self.root.join("target/release/quorate")
    }
}
