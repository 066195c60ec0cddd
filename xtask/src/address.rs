//! `cargo xtask address URL`: sets the public address of the repository.
//!
//! `repository` in `Cargo.toml` has the present address. The command replaces that text in all files, so
//! there is no list of places to maintain.

use std::{fs, process::Command};

use anyhow::{Context as _, ensure};

use crate::{step, workspace::Workspace};

/// # Errors
/// If `url` cannot be the start of a Go module's path, or a file cannot be read or written.
pub fn set(workspace: &Workspace, url: &str) -> anyhow::Result<()> {
    let new = parse(url)?;
    let old = read(workspace)?;
    let files = step::read(
        Command::new("git")
            .args(["grep", "--untracked", "--files-with-matches", "--null"])
            .args(["-I", "--fixed-strings", "-e", &old])
            .current_dir(workspace.root()),
    )?;
    // A file that cannot be read must not leave two addresses behind.
    let mut changes = Vec::new();
    for file in files.split_terminator('\0') {
        let text = fs::read_to_string(workspace.path(file));
        let text = text.with_context(|| format!("cannot read {file}"))?;
        changes.push((file, replace(&text, &old, new)));
    }
    for (file, text) in changes {
        fs::write(workspace.path(file), text).with_context(|| format!("cannot write {file}"))?;
    }
    step::log(&format!("the address is now https://{new}"));
    Ok(())
}

/// The present address, without its scheme.
fn read(workspace: &Workspace) -> anyhow::Result<String> {
    let manifest = fs::read_to_string(workspace.path("Cargo.toml"))?;
    let url = manifest
        .lines()
        .find_map(|line| line.strip_prefix("repository = "))
        .context("Cargo.toml has no `repository`")?;
    parse(url.trim_matches('"')).map(str::to_owned)
}

/// Returns the address without its scheme, as Go writes it.
fn parse(url: &str) -> anyhow::Result<&str> {
    let address = url.strip_prefix("https://").unwrap_or_default();
    let address = address.trim_end_matches('/');
    let (host, path) = address.split_once('/').unwrap_or_default();
    let is_name = |name: &str| {
        let mut words = name.split('.');
        words.all(|word| !word.is_empty() && word.chars().all(is_in_word))
    };
    let is_host = host.contains('.') && !host.contains(|c: char| c == '_' || c.is_uppercase());
    ensure!(
        is_host && is_name(host) && path.split('/').all(is_name),
        "the address must have the form https://HOST/PATH, with the host in lower case, and without a user, a port or a query"
    );
    ensure!(
        host != "github.com" || !path.ends_with(".git"),
        "Go refuses `.git` in an address on GitHub: leave it out"
    );
    Ok(address)
}

fn is_in_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_')
}

/// Skips other addresses that contain `old`, such as that of a repository with a longer name.
fn replace(text: &str, old: &str, new: &str) -> String {
    let mut replaced = String::new();
    let mut copied = 0;
    for (start, _) in text.match_indices(old) {
        let end = start + old.len();
        let (before, after) = (&text[..start], &text[end..]);
        // A dot also ends a sentence.
        let after = after.strip_prefix('.').unwrap_or(after);
        let is_other = before.ends_with(|letter: char| letter == '.' || is_in_word(letter))
            || after.starts_with(is_in_word);
        if !is_other {
            replaced.push_str(&text[copied..start]);
            replaced.push_str(new);
            copied = end;
        }
    }
    replaced.push_str(&text[copied..]);
    replaced
}

#[cfg(test)]
mod tests;
