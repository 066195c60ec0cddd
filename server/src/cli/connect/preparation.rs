//! What the user has to do before the test: create a credential, and give its files to the service.

use std::path::{Path, PathBuf};

use quorate_ctl::Exit;
use quorate_domain::text::{Platform, quoted};
use quorate_drivers::{http::address_of, recognition::RecognizedBackend};
use quorate_model::Kind;
use url::Url;

use super::{
    ConnectArgs, block,
    credential_guide::{CredentialGuide, CredentialMethod, GuideContext},
    error::ConnectFailure,
    installation::{Installation, service_group, sudo},
    options::{option, read_file},
};
use crate::cli::privileges;

pub struct Preparation<'a> {
    options: &'a ConnectArgs,
    address: String,
    name: &'a str,
    installation: Option<&'a Installation>,
    /// Where new files belong: next to the configuration, or else here.
    folder: PathBuf,
}

impl<'a> Preparation<'a> {
    pub fn new(
        options: &'a ConnectArgs,
        url: &Url,
        name: &'a str,
        installation: Option<&'a Installation>,
    ) -> Result<Self, ConnectFailure> {
        block::require_valid_name(name)?;
        let folder = match installation {
            // The user creates them outside the pod, and puts them into a Secret.
            _ if Platform::current().is_pod() => PathBuf::new(),
            Some(installation) => installation.folder().to_owned(),
            None => std::env::current_dir().map_err(anyhow::Error::from)?,
        };
        Ok(Self {
            options,
            address: address_of(url),
            name,
            installation,
            folder,
        })
    }

    fn context(&self) -> GuideContext<'_> {
        let options = self.options;
        let permissions = match service_group() {
            Some(group) => format!("-g {} -m 640", quoted(&group)),
            None => "-m 600".to_owned(),
        };
        GuideContext {
            name: self.name,
            address: &self.address,
            ca_file: options.ca_file.as_deref(),
            tls_server_name: options.tls_server_name.as_deref(),
            client_files: options
                .cert_file
                .as_deref()
                .zip(options.key_file.as_deref()),
            mount: options.mount.as_deref(),
            stem: self.folder.join(self.name).display().to_string(),
            install: format!("{}install {permissions}", sudo()),
            sudo: sudo(),
        }
    }

    /// For a port that reveals nothing without a client certificate.
    pub fn for_client_certificate(&self, likely: Option<Kind>) -> ConnectFailure {
        let mut guide = CredentialGuide::default();
        guide.add_client_certificate(&self.context());
        if let Err(error) = self.add_file_steps(&mut guide) {
            return error;
        }
        let guess = likely.map(|kind| format!(" It is probably {}.", kind.title()));
        let text = format!(
            "{} requires a client certificate.{} If you have one, give it with --cert-file and --key-file.",
            self.address,
            guess.unwrap_or_default()
        );
        self.with_guide(
            ConnectFailure::new(Exit::NotAllowed, "client-certificate-missing", text),
            guide,
        )
    }

    /// Passes if the options name a credential that suits the backend, in files that the service can read.
    pub fn require_files(&self, backend: &RecognizedBackend) -> Result<(), ConnectFailure> {
        let methods = CredentialMethod::of_backend(backend.kind);
        let title = backend.kind.title();
        let missing = match self.options.credential() {
            Some((method, _)) if !methods.contains(&method) => {
                let text = format!("{title} does not accept this type of credential.");
                let hint = "Run this command without it to see what is needed.";
                return Err(ConnectFailure::new(Exit::Usage, "wrong-credential", text).hint(hint));
            }
            Some((method, is_complete)) => (!is_complete).then_some(method),
            None => methods
                .first()
                .copied()
                .filter(|_| backend.needs_credential),
        };
        let mut guide = CredentialGuide::default();
        if let Some(method) = missing {
            guide.add_credential(backend.kind, method, &self.context());
        }
        self.add_file_steps(&mut guide)?;
        let error = match missing {
            Some(_) => {
                let text = "Quorate needs a credential for this cluster.";
                ConnectFailure::new(Exit::NotAllowed, "credential-missing", text)
            }
            None if guide.steps.is_empty() => return Ok(()),
            None => {
                let text = "The service cannot read all files of this cluster.";
                ConnectFailure::new(Exit::Usage, "unreadable-for-service", text)
            }
        };
        Err(self.with_guide(error, guide))
    }

    /// Adds a step for each file that the caller can read and the service cannot.
    fn add_file_steps(&self, guide: &mut CredentialGuide) -> Result<(), ConnectFailure> {
        let context = self.context();
        for (key, path) in self.options.files() {
            let read = privileges::as_caller(|| read_file(path));
            read.map_err(|error| ConnectFailure::unreadable(&option(key), path, &error))?;
            let is_hidden = self
                .installation
                .is_some_and(|installation| installation.hides(Path::new(path)));
            if read_file(path).is_ok() && !is_hidden {
                continue;
            }
            let target = context.file(key);
            let source = quoted(path);
            let sudo = sudo();
            match service_group()
                .filter(|_| Path::new(path).parent() == Some(self.folder.as_path()))
            {
                Some(group) => guide.add_step(
                    format!("Let the service read {path}:"),
                    Some(format!(
                        "{sudo}chgrp {} {source} && {sudo}chmod 640 {source}",
                        quoted(&group)
                    )),
                ),
                None => {
                    guide.add_step(
                        format!(
                            "The service cannot read {path}. Copy it next to the configuration:"
                        ),
                        Some(format!("{} {source} {}", context.install, quoted(&target))),
                    );
                    // The file that the user has named takes the place of a suggested one.
                    guide.keys.retain(|(other, _)| *other != key);
                    guide.keys.push((key, target));
                }
            }
        }
        Ok(())
    }

    /// The next command has the name, because the new files are named after it.
    fn with_guide(&self, error: ConnectFailure, mut guide: CredentialGuide) -> ConnectFailure {
        if let Platform::Pod { namespace, .. } = Platform::current() {
            guide.move_files_to_secret(namespace, self.name);
        }
        guide.keys.insert(0, ("name", self.name.to_owned()));
        let next = self.options.command(&self.address, &guide.keys);
        error.steps(guide.steps).next(next)
    }
}
