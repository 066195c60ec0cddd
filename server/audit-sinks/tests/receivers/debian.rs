//! Programs from Debian's packages. They are downloaded on first use and unpacked into `target/tools`,
//! without installation.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The folder with the unpacked packages, which contain `program`.
pub fn unpacked(packages: &[&str], program: &str) -> PathBuf {
    let home = tools().join(format!("{}-debian", packages[0]));
    if home.join(program).is_file() {
        return home;
    }
    let fetched = tempfile::tempdir_in(tools()).unwrap();
    let folder = fetched.path();
    if !download(packages, folder) {
        let _ = Command::new("apt-get").args(["update", "-q"]).status();
        assert!(
            download(packages, folder),
            "{packages:?} are fetched by apt-get: run `sudo apt-get update`, then try again"
        );
    }
    let unpacked = folder.join("unpacked");
    for file in fs::read_dir(folder).unwrap() {
        let file = file.unwrap().path();
        if file.extension().is_some_and(|kind| kind == "deb") {
            run(Command::new("dpkg-deb").arg("-x").arg(file).arg(&unpacked));
        }
    }
    settle(&unpacked, &home)
}

/// `target/tools` of the workspace.
pub fn tools() -> PathBuf {
    let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let workspace = folders.find(|folder| folder.join("Cargo.lock").is_file());
    let tools = workspace.unwrap().join("target/tools");
    fs::create_dir_all(&tools).unwrap();
    fs::canonicalize(tools).unwrap()
}

fn download(packages: &[&str], folder: &Path) -> bool {
    let mut command = Command::new("apt-get");
    command.args(["download", "-q"]).args(packages);
    let status = command.current_dir(folder).stdout(Stdio::null()).status();
    status.is_ok_and(|status| status.success())
}

pub fn run(command: &mut Command) {
    let status = command.stdout(Stdio::null()).status();
    let done = status.as_ref().is_ok_and(std::process::ExitStatus::success);
    assert!(done, "{command:?}: {status:?}");
}

/// If another process was faster, uses its result.
pub fn settle(made: &Path, home: &Path) -> PathBuf {
    let _ = fs::rename(made, home);
    home.to_owned()
}
