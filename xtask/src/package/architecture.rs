//! The processors for which there are packages.

use std::env::consts::ARCH;

use anyhow::Context as _;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Architecture {
    /// As Rust, GCC and QEMU call it.
    pub name: &'static str,
    /// As Debian and container images call it.
    pub debian: &'static str,
    /// The target of rustc.
    pub target: &'static str,
    /// The dynamic loader, relative to the root folder.
    pub loader: &'static str,
}

impl Architecture {
    pub const AMD64: Self = Self {
        name: "x86_64",
        debian: "amd64",
        target: "x86_64-unknown-linux-gnu",
        loader: "lib64/ld-linux-x86-64.so.2",
    };
    pub const ARM64: Self = Self {
        name: "aarch64",
        debian: "arm64",
        target: "aarch64-unknown-linux-gnu",
        loader: "lib/ld-linux-aarch64.so.1",
    };
    pub const ALL: [Self; 2] = [Self::AMD64, Self::ARM64];

    /// # Errors
    /// If this machine has another processor.
    pub fn native() -> anyhow::Result<Self> {
        let native = Self::ALL.into_iter().find(|known| known.is_native());
        native.with_context(|| format!("there are no packages for {ARCH}"))
    }

    pub fn is_native(self) -> bool {
        self.name == ARCH
    }
}
