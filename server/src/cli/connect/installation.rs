//! The server that a cluster is added to: its configuration, the user of its service, and its reload.

use std::{
    fs::{self, Permissions},
    io::{self, Write as _},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use quorate_ctl::{Exit, output};
use quorate_domain::text::quoted;
use quorate_model::Registration;
use rustix::process::{getegid, geteuid, getuid};

use super::error::ConnectFailure;
use crate::{
    cli::{instance::last_run, privileges, reload},
    configuration::{Configuration, ConfigurationError, INSTALLED_CONFIGURATION, additions_dir},
    console::ADDRESS_FILE,
};

/// `ProtectHome` and `PrivateTmp` of the packaged service hide these folders, whatever their permissions.
const HIDDEN_BY_SYSTEMD: [&str; 5] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp"];

pub struct Installation {
    /// Absolute.
    file: PathBuf,
    pub configuration: Configuration,
}

impl Installation {
    /// The given configuration, or the installed one. Only `is_required` makes its absence an error.
    pub fn find(
        given: Option<&Path>,
        is_required: bool,
    ) -> Result<Option<Self>, ConfigurationError> {
        let file = given.unwrap_or(Path::new(INSTALLED_CONFIGURATION));
        if given.is_none()
            && !is_required
            && let Err(error) = fs::File::open(file)
        {
            if error.kind() != io::ErrorKind::NotFound {
                output::print_error(format!(
                    "warning: cannot read {INSTALLED_CONFIGURATION} ({error}). Run this command with sudo, so that it can check what the service can read."
                ));
            }
            return Ok(None);
        }
        Ok(Some(Self {
            configuration: Configuration::read(file)?,
            file: std::path::absolute(file).unwrap_or_else(|_| file.to_owned()),
        }))
    }

    pub fn data_dir(&self) -> &Path {
        &self.configuration.data_dir
    }

    pub fn folder(&self) -> &Path {
        self.file.parent().unwrap_or(Path::new("/"))
    }

    pub fn has_cluster(&self, name: &str) -> bool {
        has_cluster(&self.configuration, name)
    }

    fn is_packaged(&self) -> bool {
        self.file == Path::new(INSTALLED_CONFIGURATION)
    }

    /// Whether the service cannot see `path`, although its user can.
    pub fn hides(&self, path: &Path) -> bool {
        self.is_packaged()
            && Path::new("/run/systemd/system").exists()
            && HIDDEN_BY_SYSTEMD
                .iter()
                .any(|folder| path.starts_with(folder))
    }

    fn file_of(&self, cluster: &str) -> PathBuf {
        additions_dir(&self.file).join(format!("{cluster}.toml"))
    }

    /// As the server reads them after [`Self::add`].
    pub fn set_files(&self, cluster: &mut Registration) {
        cluster.config_file = (!self.is_packaged()).then(|| self.file.display().to_string());
        cluster.cluster_file = Some(self.file_of(cluster.name.as_str()).display().to_string());
    }

    /// Saves the block in a new file, and keeps that only if the whole configuration is valid with it.
    pub fn add(&self, name: &str, block: &str) -> Result<PathBuf, ConnectFailure> {
        let folder = additions_dir(&self.file);
        let file = self.file_of(name);
        let add = || -> io::Result<Option<String>> {
            create(&folder, &file, block)?;
            let error = match Configuration::read(&self.file) {
                Ok(configuration) if has_cluster(&configuration, name) => return Ok(None),
                Ok(_) => "Quorate does not read a file with this name".to_owned(),
                Err(error) => error.messages.join("; "),
            };
            fs::remove_file(&file)?;
            Ok(Some(error))
        };
        let shown = file.display().to_string();
        match privileges::as_caller(add) {
            Ok(None) => Ok(file),
            Ok(Some(error)) => {
                let text = format!(
                    "The configuration is not valid with this cluster, so {shown} was removed again: {error}."
                );
                Err(ConnectFailure::new(
                    Exit::Usage,
                    "invalid-configuration",
                    text,
                ))
            }
            Err(error) => {
                let text = format!("Cannot create {shown}: {error}.");
                let hint = match error.kind() {
                    io::ErrorKind::AlreadyExists => {
                        "Choose another --name, or move that file away."
                    }
                    io::ErrorKind::PermissionDenied => "Run this command with sudo.",
                    _ => "Run this command without --write, and add the block yourself.",
                };
                Err(ConnectFailure::new(Exit::Failed, "not-written", text).hint(hint))
            }
        }
    }

    /// Makes the server read `added`. Returns what it has applied; `None` if no server runs.
    pub async fn reload(&self, added: &Path) -> Result<Option<String>, ConnectFailure> {
        let error = match reload::ask_server(self.data_dir()).await {
            Ok(reloaded) => return Ok(reloaded.map(|reloaded| reloaded.to_string())),
            Err(error) => error,
        };
        let text = format!(
            "Created {}, but the server has not applied it: {error:#}",
            added.display()
        );
        let config = if self.is_packaged() {
            String::new()
        } else {
            format!(" --config {}", quoted(&self.file.display().to_string()))
        };
        Err(ConnectFailure::new(Exit::Failed, "not-reloaded", text)
            .hint("Remove the cause.")
            .next(format!("{}quorate reload{config}", sudo())))
    }

    pub fn page_of(&self, name: &str) -> Option<String> {
        let address = last_run(self.data_dir(), ADDRESS_FILE)?;
        Some(format!("{}/clusters/{name}", address.trim_end_matches('/')))
    }
}

fn has_cluster(configuration: &Configuration, name: &str) -> bool {
    configuration
        .clusters
        .iter()
        .any(|cluster| cluster.name() == name)
}

/// A reload sees the whole file or none. It has only the paths of secrets, so everybody who can enter the
/// configuration's folder may read it, whichever user runs the service.
fn create(folder: &Path, file: &Path, text: &str) -> io::Result<()> {
    match fs::create_dir(folder) {
        Ok(()) => fs::set_permissions(folder, Permissions::from_mode(0o755))?,
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(error),
    }
    let mut new = tempfile::NamedTempFile::new_in(folder)?;
    new.write_all(text.as_bytes())?;
    new.as_file()
        .set_permissions(Permissions::from_mode(0o644))?;
    new.as_file().sync_all()?;
    new.persist_noclobber(file).map_err(|error| error.error)?;
    fs::File::open(folder)?.sync_all()
}

/// What printed commands need to get the rights of this one.
pub fn sudo() -> &'static str {
    if getuid().is_root() && std::env::var_os("SUDO_USER").is_some() {
        "sudo "
    } else {
        ""
    }
}

/// The group of the service, if this command acts as its user and the caller is another one.
pub fn service_group() -> Option<String> {
    if getuid() == geteuid() {
        return None;
    }
    let id = getegid().as_raw().to_string();
    let groups = quorate_limits::read_text("/etc/group").unwrap_or_default();
    let line = groups
        .lines()
        .find(|line| line.split(':').nth(2) == Some(id.as_str()));
    let name = line.and_then(|line| line.split(':').next());
    Some(name.unwrap_or(&id).to_owned())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn block(name: &str) -> String {
        format!("[[clusters]]\nname = \"{name}\"\nkind = \"simulated\"\n")
    }

    #[test]
    fn adds_only_new_and_valid_files() {
        let dir = tempfile::tempdir().unwrap();
        let main = dir.path().join("quorate.toml");
        fs::write(&main, block("first")).unwrap();
        let installation = Installation::find(Some(&main), true).unwrap().unwrap();
        let code = |error: ConnectFailure| serde_json::json!(error)["code"].clone();

        let file = installation.add("second", &block("second")).unwrap();
        let mode = fs::metadata(&file).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o644);
        let again = installation.add("second", &block("other")).unwrap_err();
        assert_eq!(code(again), "not-written");
        assert_eq!(fs::read_to_string(&file).unwrap(), block("second"));
        let twice = installation.add("first", &block("first")).unwrap_err();
        assert_eq!(code(twice), "invalid-configuration");
        assert_eq!(fs::read_dir(additions_dir(&main)).unwrap().count(), 1);
    }
}
