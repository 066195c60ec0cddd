//! SeaweedFS, a real S3-compatible server for the tests of object storage.

use std::path::PathBuf;

use crate::{
    apt,
    conda::{self, CondaPackage},
    step,
    workspace::Workspace,
};

/// Environment variable with the path of the program, for journeys and measurements.
pub const PROGRAM: &str = "QUORATE_TEST_SEAWEEDFS";

/// `server/tests/accidents/object_storage.rs` has the same version.
const SEAWEEDFS: CondaPackage = CondaPackage {
    name: "seaweedfs",
    version: "4.18",
    sha256: "9267bfd6eaa3b3c0fd8278f28cca98b8f63c8593b1ab02b309aad26043445288",
};

/// Installs it if it is missing, and returns the program.
///
/// # Errors
/// If it cannot be downloaded.
pub fn ensure(workspace: &Workspace) -> anyhow::Result<PathBuf> {
    if !step::succeeds("curl", &["--version"]) {
        apt::install("curl signs the tests' own requests to S3", &["curl"])?;
    }
    conda::install(workspace, &SEAWEEDFS).map(|programs| programs.join("weed"))
}
