//! Opens files in folders that other users can write to. Each part of the path is opened by its name
//! in its open parent, so nobody can swap it after the check.

use std::{
    ffi::{OsStr, OsString},
    fs::File,
    io,
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::Path,
};

use rustix::{
    fs::{Mode, OFlags, openat, readlinkat},
    io::Errno,
    process::geteuid,
};

/// As in Linux.
const MAX_LINKS: u32 = 40;

#[derive(Clone, Copy, Debug)]
pub enum FileAccess {
    Read,
    /// Also allows reading.
    Append,
    /// Like `Append`, and creates a missing file.
    CreateOrAppend,
}

/// Follows only the links of root and of the current user, in all parts of the path.
///
/// # Errors
/// An error of the file system, or if another user may have redirected the path.
pub fn open_without_foreign_links(path: &Path, access: FileAccess) -> io::Result<File> {
    let flags = match access {
        FileAccess::Read => OFlags::RDONLY,
        FileAccess::Append => OFlags::RDWR | OFlags::APPEND,
        FileAccess::CreateOrAppend => OFlags::RDWR | OFlags::APPEND | OFlags::CREATE,
    };
    let on_the_way = OFlags::PATH | OFlags::DIRECTORY;
    let mut names = reversed_names(&std::path::absolute(path)?);
    let mut folder = File::from(rustix::fs::open(
        "/",
        on_the_way | OFlags::CLOEXEC,
        Mode::empty(),
    )?);
    let mut links = 0;
    while let Some(name) = names.pop() {
        let is_last = names.is_empty();
        // A named pipe must not block.
        let flags = if is_last {
            flags | OFlags::NONBLOCK
        } else {
            on_the_way
        };
        match open_in(&folder, &name, flags) {
            Ok(file) if is_last => return refuse_hard_link(&folder, file),
            Ok(next) => folder = next,
            Err(error) => {
                names.extend(link_target(&folder, &name)?.ok_or(error)?);
                links += 1;
                if links > MAX_LINKS {
                    return Err(Errno::LOOP.into());
                }
            }
        }
    }
    Err(io::ErrorKind::InvalidInput.into())
}

fn reversed_names(path: &Path) -> Vec<OsString> {
    path.iter().rev().map(OsStr::to_owned).collect()
}

fn is_trusted(user: u32) -> bool {
    user == 0 || user == geteuid().as_raw()
}

fn open_in(folder: &File, name: &OsStr, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(openat(folder, name, flags, Mode::from_raw_mode(0o640))?.into())
}

/// The reversed names of the target; `None` if `name` is not a link.
fn link_target(folder: &File, name: &OsStr) -> io::Result<Option<Vec<OsString>>> {
    let Ok(link) = open_in(folder, name, OFlags::PATH) else {
        return Ok(None);
    };
    let found = link.metadata()?;
    if !found.is_symlink() {
        return Ok(None);
    }
    if !is_trusted(found.uid()) {
        let name = Path::new(name).display();
        let problem = format!("{name} is a symbolic link of another user");
        return Err(io::Error::other(problem));
    }
    let target = readlinkat(&link, "", Vec::new())?;
    let target = Path::new(OsStr::from_bytes(target.as_bytes()));
    Ok(Some(reversed_names(target)))
}

/// A hard link does not show who has created it.
fn refuse_hard_link(folder: &File, file: File) -> io::Result<File> {
    let (folder, found) = (folder.metadata()?, file.metadata()?);
    let is_shared = !is_trusted(folder.uid()) || folder.mode() & 0o022 != 0;
    if is_shared && found.is_file() && found.nlink() > 1 {
        let problem = "it is a hard link in a folder that other users can write to";
        return Err(io::Error::other(problem));
    }
    Ok(file)
}
