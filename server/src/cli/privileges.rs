//! Commands that root runs on a data directory act as its owner, usually the service's user. The
//! service can then use all files that they create, and a link that it has planted there cannot lead
//! root to other files.

use std::{
    fs, io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use quorate_ctl::Exit;
use rustix::{
    process::{Gid, Uid, geteuid, getuid},
    thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid},
};

use super::errors;

/// The real and the saved user of a thread stay root, for `as_caller`.
const KEEP: Option<Uid> = None;
/// The group without any rights.
const NO_GROUP: u32 = 65_534;
/// In such a folder, users cannot rename or delete the files of others.
const STICKY: u32 = 0o1000;

/// Whether a command can become root again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Root {
    /// For `as_caller`.
    Kept,
    /// For servers.
    GivenUp,
}

/// Runs an async command that uses `data_dir`; if the caller is root, as the owner of the directory.
/// Linux changes the user of a single thread, so call this before others start: they inherit it.
pub fn run_as_owner(
    data_dir: &Path,
    root: Root,
    work: impl Future<Output = anyhow::Result<Exit>>,
) -> Exit {
    match become_owner(data_dir, root) {
        Ok(()) => super::wait_for(work),
        Err(error) => errors::failed(&error),
    }
}

/// For commands that otherwise act as their caller: runs `read` on a thread that is the owner of
/// `data_dir`.
///
/// # Errors
/// Those of `read`, or if root must not or cannot become the owner.
pub fn read_as_owner<T: Send>(
    data_dir: &Path,
    read: impl FnOnce() -> anyhow::Result<T> + Send,
) -> anyhow::Result<T> {
    let read = || become_owner(data_dir, Root::GivenUp).and_then(|()| read());
    let read = std::thread::scope(|scope| scope.spawn(read).join());
    read.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn become_owner(data_dir: &Path, root: Root) -> anyhow::Result<()> {
    if !geteuid().is_root() {
        return Ok(());
    }
    match owner(data_dir)? {
        (0, _) => make_private(data_dir),
        (user, group) => become_user(user, group, root)
            .with_context(|| format!("cannot act as the owner of {}", data_dir.display())),
    }
}

/// Whether this is a folder in which users other than the owner can create files.
fn is_shared(found: &fs::Metadata) -> bool {
    found.is_dir() && found.mode() & 0o022 != 0
}

/// Closes a data directory of root that others can write to, as is usual for volumes of containers.
fn make_private(data_dir: &Path) -> anyhow::Result<()> {
    let Some(found) = fs::metadata(data_dir).ok().filter(is_shared) else {
        return Ok(());
    };
    let shown = data_dir.display();
    anyhow::ensure!(
        found.mode() & STICKY == 0,
        "root does not use {shown}, because it is a folder for all users. Use a new directory inside it"
    );
    match fs::set_permissions(data_dir, fs::Permissions::from_mode(0o700)) {
        Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => {}
        changed => changed.with_context(|| {
            format!("root does not use {shown}, because other users can write to it")
        })?,
    }
    // Somebody may have planted a link since the first check.
    owner(data_dir).map(|_| ())
}

/// The entries of `folder`, and of the folders in it that other users can write to.
fn contents(folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        paths.push(entry.path());
        let found = entry.metadata();
        if found.is_ok_and(|found| found.uid() == 0 && is_shared(&found)) {
            paths.extend(contents(&entry.path()));
        }
    }
    paths
}

/// The user and group of `data_dir`, or of the folder in which it will be created. Fails if another
/// user could choose the files that this user opens.
fn owner(data_dir: &Path) -> anyhow::Result<(u32, u32)> {
    // With a trailing slash, the system would follow a link at the end.
    let given: PathBuf = std::path::absolute(data_dir)?.components().collect();
    let real = given.ancestors().find_map(|path| path.canonicalize().ok());
    let real = real.with_context(|| format!("cannot find {}", data_dir.display()))?;
    let directory = fs::metadata(&real)?;
    let owner = directory.uid();
    let above = given.ancestors().chain(real.ancestors());
    let paths = above.map(Path::to_path_buf);
    for path in paths.chain(contents(&given)) {
        let Ok(found) = fs::symlink_metadata(&path) else {
            continue;
        };
        let is_foreign = ![0, owner].contains(&found.uid());
        anyhow::ensure!(
            !(is_foreign && (owner == 0 || found.is_symlink())),
            "root does not use {}, because another user ({}) owns {} and could redirect it to other files. Give the data directory and its files to one user, and run the command as that user",
            data_dir.display(),
            found.uid(),
            path.display()
        );
    }
    for folder in real.ancestors().skip(usize::from(given.exists())) {
        let found = fs::metadata(folder)?;
        let others = if found.gid() == 0 { 0o002 } else { 0o022 };
        anyhow::ensure!(
            owner != 0 || found.mode() & others == 0 || found.mode() & STICKY != 0,
            "root does not use {}, because other users can write to {} and could replace it. Take that permission away, or make that folder the data directory",
            data_dir.display(),
            folder.display()
        );
    }
    Ok((owner, directory.gid()))
}

fn become_user(user: u32, directory_group: u32, root: Root) -> io::Result<()> {
    let read = |path: &str| quorate_limits::read_text(path).unwrap_or_default();
    let accounts = read("/etc/passwd");
    let mut groups = other_groups(user, &accounts, &read("/etc/group"));
    let group = Gid::from_raw(primary_group(user, &accounts, directory_group));
    groups.push(group);
    set_thread_groups(&groups)?;
    set_thread_res_gid(group, group, group)?;
    let user = Uid::from_raw(user);
    let others = (root == Root::GivenUp).then_some(user);
    set_thread_res_uid(others, user, others)?;
    Ok(())
}

/// Opens a file that the caller has named. Only the caller may have access to it.
///
/// # Errors
/// Those of `open`, or if the system refuses.
pub fn as_caller<T>(open: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let caller = getuid();
    let owner = geteuid();
    if caller == owner {
        return open();
    }
    set_thread_res_uid(KEEP, caller, KEEP)?;
    let opened = open();
    set_thread_res_uid(KEEP, owner, KEEP)?;
    opened
}

/// The name and the primary group of the user.
fn account(user: u32, accounts: &str) -> Option<(&str, u32)> {
    accounts
        .lines()
        .find_map(|line| match line.split(':').collect::<Vec<_>>()[..] {
            [name, _, id, group, ..] if id.parse() == Ok(user) => Some((name, group.parse().ok()?)),
            _ => None,
        })
}

/// The group of the user's account, or else that of the data directory. Never the group root.
fn primary_group(user: u32, accounts: &str, directory_group: u32) -> u32 {
    let own = account(user, accounts).map(|(_, group)| group);
    own.into_iter()
        .chain([directory_group])
        .find(|group| *group != 0)
        .unwrap_or(NO_GROUP)
}

/// The groups that the user was added to, such as `ssl-cert` for reading keys. Never the group root.
fn other_groups(user: u32, accounts: &str, groups: &str) -> Vec<Gid> {
    let name = account(user, accounts).map(|(name, _)| name);
    let is_user = |member| Some(member) == name;
    groups
        .lines()
        .filter_map(|line| match line.split(':').collect::<Vec<_>>()[..] {
            [_, _, id, members] if members.split(',').any(is_user) => id.parse().ok(),
            _ => None,
        })
        .filter(|group: &u32| *group != 0)
        .map(Gid::from_raw)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_groups_that_the_user_was_added_to() {
        let accounts =
            "root:x:0:0::/root:/bin/sh\nquorate:x:990:989::/var/lib/quorate:/bin/false\n";
        let groups =
            "root:x:0:quorate\nquorate:x:989:\nssl-cert:x:109:postgres,quorate\nadm:x:4:quorate2\n";
        assert_eq!(other_groups(990, accounts, groups), [Gid::from_raw(109)]);
        assert!(other_groups(991, accounts, groups).is_empty());
    }

    #[test]
    fn primary_group_is_never_root() {
        let accounts = "quorate:x:990:989::/:/bin/false\npod:x:991:0::/:/bin/false\n";
        for (user, directory_group, expected) in [
            (990, 0, 989),
            (990, 7, 989),
            (991, 0, NO_GROUP),
            (992, 7, 7),
            (992, 0, NO_GROUP),
        ] {
            assert_eq!(primary_group(user, accounts, directory_group), expected);
        }
    }
}
