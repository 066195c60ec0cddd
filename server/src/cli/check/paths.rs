//! Whether this process can read the configured files and write to the configured folders, and the
//! commands that allow it.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use quorate_domain::text::{POD_MOUNT_FOLDER, Platform, quoted};
use rustix::{
    fs::{Access, AtFlags, CWD, StatVfsMountFlags, accessat, statvfs},
    process::{getegid, geteuid},
};

use super::{
    line::{CheckLine, CheckMark},
    service::UNIT,
};
use crate::configuration::{Configuration, CopyTarget, Listen};

/// `ProtectHome` and `PrivateTmp` hide these, whatever `ReadWritePaths` says.
const HIDDEN: [&str; 5] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp"];

/// The name of this process's user.
pub fn user() -> String {
    name_in("/etc/passwd", geteuid().as_raw())
}

fn group() -> String {
    name_in("/etc/group", getegid().as_raw())
}

fn name_in(file: &str, id: u32) -> String {
    let id = id.to_string();
    let text = quorate_limits::read_text(file).unwrap_or_default();
    let line = text
        .lines()
        .find(|line| line.split(':').nth(2) == Some(&id));
    line.and_then(|line| line.split(':').next())
        .map_or(id, str::to_owned)
}

fn hidden_by(path: &Path) -> Option<&'static str> {
    HIDDEN.into_iter().find(|folder| path.starts_with(folder))
}

/// A problem if the service cannot read the file of this key.
pub fn unreadable(key: &str, file: &Path) -> Option<CheckLine> {
    let error = File::open(file).err()?;
    let text = format!("Cannot read {}: {error}.", file.display());
    let line = CheckLine::new(CheckMark::Failure, key, text);
    let (path, group) = (quoted(&file.to_string_lossy()), quoted(&group()));
    if file.starts_with("/run/credentials") {
        return Some(line.with_hint(Some(
            "Add this credential to the unit with LoadCredential=.",
        )));
    }
    if error.kind() != ErrorKind::PermissionDenied && hidden_by(file).is_none() {
        return Some(line.with_hint(Some("Create the file, or correct the path.")));
    }
    // Other programs may depend on the group of a file elsewhere.
    if file
        .canonicalize()
        .is_ok_and(|real| real.starts_with("/etc/quorate"))
    {
        let command = format!("sudo chgrp {group} {path} && sudo chmod g+rX {path}");
        return Some(line.with_command("Let the service read it:", command));
    }
    let copy = format!("/etc/quorate/{}", key.replace('[', "-").replace(']', ""));
    Some(line.with_command(
        &format!("Pass it with LoadCredential= in the unit, or copy it and use the path {copy}:"),
        format!("sudo install -g {group} -m 640 {path} {copy}"),
    ))
}

/// The problems of all paths that the server writes to, except storages.
pub fn unwritable_paths(configuration: &Configuration, is_in_unit: bool) -> Vec<CheckLine> {
    let parent = |path: &Path| Some(std::path::absolute(path).ok()?.parent()?.to_owned());
    let retention = configuration.retention.as_ref();
    let archive = retention.and_then(|retention| retention.archive_dir.clone());
    let mut paths: Vec<(&str, Option<PathBuf>)> = vec![("audit.retention.archive_dir", archive)];
    // Elsewhere, whatever starts the server may create these folders.
    if is_in_unit {
        let data_dir = &configuration.data_dir;
        let existing = data_dir.ancestors().find(|folder| folder.exists());
        if existing.is_none_or(|folder| test_writing(folder).is_err()) {
            paths.push(("server.data_dir", Some(data_dir.clone())));
        }
        if let Listen::Unix(socket) = &configuration.listen {
            paths.push(("server.listen", parent(socket)));
        }
        if let Some(break_glass) = &configuration.break_glass {
            paths.push(("identity.break_glass.socket", parent(&break_glass.socket)));
        }
        for copy in &configuration.copies {
            match &copy.to {
                CopyTarget::File(file) if file.exists() => {
                    paths.push(("audit.copies", Some(file.clone())))
                }
                CopyTarget::File(file) => paths.push(("audit.copies", parent(file))),
                _ => {}
            }
        }
    }
    paths
        .into_iter()
        .filter_map(|(key, path)| unwritable(key, &path?, is_in_unit))
        .collect()
}

/// Unlike a write, this reports missing permissions also below a read-only mount.
fn test_writing(path: &Path) -> io::Result<()> {
    let mut access = Access::WRITE_OK;
    access.set(Access::EXEC_OK, path.is_dir());
    Ok(accessat(CWD, path, access, AtFlags::EACCESS)?)
}

/// A problem if this process cannot write to the folder or file of this key.
pub fn unwritable(key: &str, path: &Path, is_in_unit: bool) -> Option<CheckLine> {
    let path = &std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let error = test_writing(path).err()?;
    let text = format!("Cannot write to {}: {error}.", path.display());
    let mut line = CheckLine::new(CheckMark::Failure, key, text);
    if Platform::current().is_pod() {
        return Some(line.with_hint(Some(POD_MOUNT_FOLDER)));
    }
    let is_visible = path.exists();
    if let Some(folder) = hidden_by(path).filter(|_| is_in_unit && !is_visible) {
        let hint = format!("The unit hides {folder}. Use another folder, for example in /srv.");
        return Some(line.with_hint(Some(&hint)));
    }
    let (user, group, word) = (
        quoted(&user()),
        quoted(&group()),
        quoted(&path.to_string_lossy()),
    );
    let mut entries = fs::read_dir(path).into_iter().flatten().flatten();
    let is_in_use = entries.any(|entry| entry.file_name() != "lost+found");
    line = match error.kind() {
        ErrorKind::NotFound => line.with_command(
            "If its disk is not mounted, mount it. Otherwise create the folder:",
            format!("sudo install -d -o {user} -g {group} -m 750 {word}"),
        ),
        ErrorKind::PermissionDenied if !is_visible => {
            line.with_hint(Some(&format!("Let the user {user} enter the folders above it.")))
        }
        ErrorKind::PermissionDenied if is_in_use => line.with_hint(Some(&format!(
            "It has other files. Configure a new folder inside it, or let the user {user} write to it."
        ))),
        ErrorKind::PermissionDenied => line.with_command(
            "If no other program uses it, give it to Quorate:",
            format!("sudo chown {user} {word} && sudo chmod u+rwX {word}"),
        ),
        _ => line,
    };
    let mount = path.ancestors().find_map(|folder| statvfs(folder).ok());
    if is_in_unit && mount.is_some_and(|mount| mount.f_flag.contains(StatVfsMountFlags::RDONLY)) {
        let text =
            "It is read-only for the service. Add it to ReadWritePaths, and restart Quorate:";
        line = line.with_command(text, allow_writing(path));
    }
    Some(line)
}

fn allow_writing(path: &Path) -> String {
    let path = path.to_string_lossy();
    let path = path
        .replace('\\', r"\\")
        .replace('"', "\\\"")
        .replace('%', "%%");
    // With `-`, the service also starts while the disk is missing.
    let setting = quoted(&format!("ReadWritePaths=\"-{path}\""));
    let folder = format!("/etc/systemd/system/{UNIT}.d");
    format!(
        "sudo mkdir -p {folder}\n\
         printf '%s\\n' '[Service]' {setting} | sudo tee -a {folder}/writable.conf\n\
         sudo systemctl daemon-reload && sudo systemctl restart {UNIT}"
    )
}
