//! The manual pages and the scripts for completion, which the program generates itself.

use std::{fs, path::Path, process::Command};

use super::{Files, create_empty_folder, gzip, read};
use crate::{step, workspace::Workspace};

/// Each shell, and where it finds the scripts of Debian's packages.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/quorate"),
    ("fish", "share/fish/vendor_completions.d/quorate.fish"),
    ("zsh", "share/zsh/vendor-completions/_quorate"),
];

/// The path of each file below a prefix such as `/usr`, and its content. Always in the same order.
///
/// # Errors
/// If the program or gzip fails.
pub fn files(workspace: &Workspace, program: &Path) -> anyhow::Result<Files> {
    let mut files = Vec::new();
    for (shell, path) in COMPLETIONS {
        let script = step::read(Command::new(program).args(["completions", shell]))?;
        files.push((path.to_owned(), script.into_bytes()));
    }
    let folder = workspace.target().join("manual-pages");
    create_empty_folder(&folder)?;
    step::run_quietly(
        Command::new(program)
            .args(["manual-pages", "--out"])
            .arg(&folder),
    )?;
    for page in fs::read_dir(&folder)? {
        let page = page?;
        let path = format!("share/man/man1/{}.gz", page.file_name().to_string_lossy());
        files.push((path, gzip(&read(&page.path())?)?));
    }
    files.sort();
    Ok(files)
}
