//! `quorate reload`, and the server's side of it.
//!
//! A signal has no response, and a process ID means another process in another container. So the command
//! creates an empty file in the data directory. The server writes the result into it, and deletes it.

use std::{
    fs,
    io::{self, Write as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use clap::Args;
use quorate_control::{Control, Reloaded};
use quorate_ctl::{Exit, output};
use rustix::process::{Pid, kill_process};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    time::Instant,
};
use tokio_util::sync::CancellationToken;
use url::Url;

use super::{INSTALLED_CONFIGURATION, errors, privileges};
use crate::{configuration::Configuration, console::reload::Reloader};

/// The folder of the requests in the data directory.
const FOLDER: &str = "reload-requests";
const KEPT: &str = "the previous configuration stays in use";
const CHECK_EVERY: Duration = Duration::from_millis(250);
const RETRY_EVERY: Duration = Duration::from_secs(15);
/// Shorter than systemd's timeout for a reload.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Args)]
pub struct ReloadArgs {
    /// Configuration file of the server
    #[arg(long, value_name = "FILE", default_value = INSTALLED_CONFIGURATION)]
    config: PathBuf,
    /// Print what has changed as JSON
    #[arg(long)]
    json: bool,
    /// Send SIGHUP to this process if no server runs in the configured data directory
    #[arg(long, value_name = "PID", value_parser = clap::value_parser!(i32).range(1..))]
    pid: Option<i32>,
}

impl ReloadArgs {
    pub fn run(self) -> Exit {
        let data_dir = match Configuration::data_dir_of(&self.config) {
            Ok(data_dir) => data_dir,
            Err(error) => return errors::misconfigured(&error),
        };
        privileges::run_as_owner(&data_dir, privileges::Root::Kept, async {
            if let Some(pid) = self.pid.and_then(Pid::from_raw)
                && !quorate_control::is_running(&data_dir).unwrap_or(false)
            {
                kill_process(pid, rustix::process::Signal::HUP)
                    .context("cannot send SIGHUP to the process of --pid")?;
                output::print_error(format!(
                    "No server runs in {}, so the process of --pid got SIGHUP. Its log has the result.",
                    data_dir.display()
                ));
                Configuration::read(&self.config)?;
                return Ok(Exit::Done);
            }
            let response = ask_server(&data_dir).await;
            // Invalid files have the same message and exit code as in other commands.
            if !matches!(response, Ok(Some(_)))
                && let Err(error) = Configuration::read(&self.config)
            {
                let exit = errors::misconfigured(&error);
                if quorate_control::is_running(&data_dir).unwrap_or(false) {
                    output::print_error(format!("quorate: {KEPT}"));
                }
                return Ok(exit);
            }
            let reloaded = response?.with_context(|| {
                let shown = data_dir.display();
                format!("no server runs in {shown}. It reads the configuration when it starts. If one runs with an earlier server.data_dir, send it SIGHUP")
            })?;
            if self.json {
                output::json(&reloaded)
            } else {
                output::print(reloaded.to_string())
            }
            Ok(Exit::Done)
        })
    }
}

/// Makes the server in `data_dir` reload, and waits for the result. `None` if no server runs there.
///
/// # Errors
/// If the server has kept its previous configuration.
pub async fn ask_server(data_dir: &Path) -> anyhow::Result<Option<Reloaded>> {
    let shown = data_dir.display();
    let is_running = || {
        quorate_control::is_running(data_dir)
            .with_context(|| format!("cannot open {shown}. Run this command with sudo"))
    };
    if !is_running()? {
        return Ok(None);
    }
    let folder = data_dir.join(FOLDER);
    let request =
        fs::create_dir_all(&folder).and_then(|()| tempfile::NamedTempFile::new_in(&folder));
    let mut request =
        request.with_context(|| format!("cannot write to {shown}. Send SIGHUP instead"))?;
    let deadline = Instant::now() + TIMEOUT;
    while request.as_file().metadata()?.nlink() > 0 {
        if !is_running()? {
            return Ok(None);
        }
        anyhow::ensure!(
            Instant::now() < deadline,
            "the server has not responded within {} s. Its log shows whether it has reloaded",
            TIMEOUT.as_secs()
        );
        tokio::time::sleep(CHECK_EVERY / 5).await;
    }
    let response = quorate_limits::FILE_BYTES.read_text(&mut request)?;
    let result: Result<Reloaded, String> = serde_json::from_str(&response).context(
        "the server could not write its response. Its log shows whether it has reloaded",
    )?;
    let kept = |why| anyhow::anyhow!("{KEPT}. {why}");
    result.map(Some).map_err(kept)
}

/// The version of a configuration that Kubernetes has mounted. The kubelet replaces all files at once, by
/// changing one link. Other files are not watched, because a person may be halfway through an edit.
pub struct MountedVersion {
    link: PathBuf,
    target: Option<PathBuf>,
}

impl MountedVersion {
    /// Call it before reading `file`, so that no change is missed.
    pub fn of(file: &Path) -> Self {
        let link = file.with_file_name("..data");
        let target = fs::read_link(&link).ok();
        Self { link, target }
    }

    /// Returns whether it has changed.
    fn update(&mut self) -> bool {
        let before = std::mem::replace(&mut self.target, fs::read_link(&self.link).ok());
        before != self.target
    }
}

/// The requests to a server: SIGHUP, `quorate reload`, and a change of its mounted configuration.
pub struct Requests {
    hangup: Signal,
    folder: PathBuf,
    mounted: MountedVersion,
    is_due: bool,
}

impl Requests {
    /// From now on, SIGHUP does not end the process.
    pub fn listen(data_dir: &Path, mounted: MountedVersion) -> io::Result<Self> {
        Ok(Self {
            hangup: signal(SignalKind::hangup())?,
            folder: data_dir.join(FOLDER),
            mounted,
            is_due: false,
        })
    }

    /// Adds a request of the server itself.
    pub const fn request_reload(&mut self) {
        self.is_due = true;
    }

    /// Reloads for each request until `stop`. One reload serves all requests from before it. A standby
    /// has nothing `active`.
    pub async fn answer(
        &mut self,
        reloader: &mut Reloader,
        active: Option<(&Control, &Url)>,
        stop: &CancellationToken,
    ) {
        let mut retry_at: Option<Instant> = None;
        loop {
            let is_signalled = tokio::select! {
                biased;
                () = stop.cancelled() => return,
                _ = self.hangup.recv() => true,
                () = tokio::time::sleep(CHECK_EVERY) => false,
            };
            let waiting = self.waiting();
            let has_changed = self.mounted.update();
            let is_due = std::mem::take(&mut self.is_due);
            if !is_signalled && !has_changed && !is_due && waiting.is_empty() {
                if let Some((control, site)) = active
                    && retry_at.is_some_and(|at| at <= Instant::now())
                {
                    let result = reloader.apply(control, site).await;
                    retry_at = result.is_err().then(|| Instant::now() + RETRY_EVERY);
                }
                continue;
            }
            let result = match active {
                Some((control, site)) => reloader.reload(control, site).await,
                None => reloader.reload_standby(),
            };
            // Open work ends and Secrets arrive without another change of the mounted files.
            retry_at = (result.is_err() && self.mounted.target.is_some())
                .then(|| Instant::now() + RETRY_EVERY);
            let response = serde_json::to_vec(&result).unwrap_or_default();
            for (path, mut file) in waiting {
                if let Err(error) = file.write_all(&response).and(fs::remove_file(path)) {
                    tracing::debug!(%error, "cannot respond to a request for a reload");
                }
            }
        }
    }

    /// Only files that can take a response and have none yet, so that no request is served again and again.
    fn waiting(&self) -> Vec<(PathBuf, fs::File)> {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let requests = entries.filter(|entry| {
            entry
                .metadata()
                .is_ok_and(|metadata| metadata.is_file() && metadata.len() == 0)
        });
        let open = |path: PathBuf| {
            let file = fs::File::options().write(true).open(&path).ok()?;
            Some((path, file))
        };
        requests
            .filter_map(|request| open(request.path()))
            .collect()
    }
}
