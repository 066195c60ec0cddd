//! Finds the programs that tests run. `cargo xtask tools` installs them.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

/// The folder of the checkout.
pub fn root() -> &'static Path {
    let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    folders.nth(2).unwrap()
}

/// The canonical path of the program or folder `target/tools/{name}`.
pub fn path(name: &str) -> PathBuf {
    let target = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    let link = root().join(target).join("tools").join(name);
    fs::canonicalize(&link).unwrap_or_else(|error| {
        panic!(
            "{name} is not installed at {} ({error}): run `cargo xtask tools`",
            link.display()
        )
    })
}

/// The path of an example of the workspace, built with the same profile as the running test.
pub fn example(name: &str) -> PathBuf {
    let test = env::current_exe().unwrap();
    let profile = test.ancestors().nth(2).unwrap();
    let program = profile.join("examples").join(name);
    assert!(
        program.is_file(),
        "{} is not built: run `cargo build --workspace --examples`",
        program.display()
    );
    program
}
