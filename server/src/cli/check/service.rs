//! Runs the check in a temporary unit that has the settings of the installed service. So systemd itself
//! applies the user, the sandbox, the environment and the credentials, also if the service cannot start.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::{Command, Output, Stdio},
};

use anyhow::Context as _;
use quorate_ctl::Exit;
use rustix::process::geteuid;

use super::INSTALLED_CONFIGURATION;

/// The unit of the packages.
pub const UNIT: &str = "quorate.service";

/// The beginnings of the keys that say how the server starts and ends, and not what it may do.
const LIFECYCLE_KEYS: [&str; 16] = [
    "BusName",
    "ExecCondition",
    "ExecReload",
    "ExecStart",
    "ExecStop",
    "FailureAction",
    "NotifyAccess",
    "PIDFile",
    "RemainAfterExit",
    "Restart",
    "Sockets",
    "Standard",
    "StartLimit",
    "SuccessExitStatus",
    "Type",
    "Watchdog",
];

/// The section `[Service]` of the unit and its drop-ins, in order.
pub struct InstalledService(Vec<(String, String)>);

impl InstalledService {
    /// `None` unless systemd runs, and has a unit that uses this configuration file.
    pub fn using(config: &Path) -> Option<Self> {
        if !Path::new("/run/systemd/system").is_dir() {
            return None;
        }
        let service = Self::parse(&output_of("systemctl", &["cat", UNIT])?);
        let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        (real(Path::new(service.config()?)) == real(config)).then_some(service)
    }

    fn parse(text: &str) -> Self {
        let lines = text.lines().map(str::trim);
        let lines: Vec<_> = lines.filter(|line| !line.starts_with(['#', ';'])).collect();
        let mut is_service = false;
        let mut settings = Vec::new();
        for line in lines.join("\n").replace("\\\n", " ").lines() {
            if line.starts_with('[') {
                is_service = line == "[Service]";
            } else if is_service && let Some((key, value)) = line.split_once('=') {
                settings.push((key.trim().to_owned(), value.trim().to_owned()));
            }
        }
        Self(settings)
    }

    fn last(&self, key: &str) -> Option<&str> {
        let (_, value) = self.0.iter().rfind(|(name, _)| name == key)?;
        Some(value)
    }

    fn config(&self) -> Option<&str> {
        let words = self.last("ExecStart")?.split([' ', '\t', '=', '"', '\'']);
        let words = words.filter(|word| !word.is_empty());
        let given = words.skip_while(|word| *word != "--config").nth(1);
        Some(given.unwrap_or(INSTALLED_CONFIGURATION))
    }

    /// What the user must do before the check can run as the service.
    pub fn obstacle(&self) -> Option<&'static str> {
        let property = |name| output_of("systemctl", &["show", "--value", "-p", name, UNIT]);
        let running_as = property("UID").filter(|id| id.parse::<u32>().is_ok());
        let user = self.last("User").unwrap_or("root");
        if !geteuid().is_root() {
            Some("Run the check with sudo.")
        } else if !Path::new("/run/dbus/system_bus_socket").exists() {
            Some("Install and start D-Bus, which systemd-run needs.")
        } else if property("NeedDaemonReload").as_deref() == Some("yes") {
            Some("The unit has changed. Run `sudo systemctl daemon-reload`, and check again.")
        } else if running_as
            .is_some_and(|id| id != user && Some(id) != output_of("id", &["-u", user]))
        {
            // systemd would give the data directory to the new user while the server uses it.
            Some("The service still runs as another user. Stop it, and check again.")
        } else {
            None
        }
    }

    /// A drop-in, because the properties of `systemd-run` know no specifiers, and would show the
    /// environment to other users.
    fn drop_in(&self) -> String {
        let mut lines = vec!["[Service]".to_owned()];
        for (key, value) in &self.0 {
            if !LIFECYCLE_KEYS.iter().any(|start| key.starts_with(start)) {
                let parts: Vec<_> = value.split("%%").map(with_unit_name).collect();
                lines.push(format!("{key}={}", parts.join("%%")));
            }
        }
        // The running server has its sockets there.
        lines.push("RuntimeDirectoryPreserve=yes".to_owned());
        // The configuration names credentials by the service's path.
        lines.push(format!(
            "BindReadOnlyPaths=-/run/credentials/%n:/run/credentials/{UNIT}"
        ));
        // Without this drop-in, the command is invalid, and cannot pass as root.
        lines.push("Environment=CHECK_OPTION=--in-unit\n".to_owned());
        lines.join("\n")
    }

    /// Runs `quorate check --json`. If that cannot start, `stderr` has the reason from the journal.
    ///
    /// # Errors
    /// If the unit cannot be created.
    pub fn run_check(&self) -> anyhow::Result<Output> {
        let folder = tempfile::Builder::new()
            .prefix("quorate-check-")
            .suffix(".service.d")
            .tempdir_in("/run/systemd/system")?;
        let file = folder.path().join("settings.conf");
        fs::write(&file, self.drop_in())?;
        // systemd warns of other modes. The folder is private.
        fs::set_permissions(&file, Permissions::from_mode(0o644))?;
        let unit = folder
            .path()
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy();
        let mut output = Command::new("systemd-run")
            .args(["--quiet", "--wait", "--pipe", "--collect", "--unit", &unit])
            .arg("--description=quorate check")
            .arg(std::env::current_exe()?)
            .args(["check", "${CHECK_OPTION}", "--json", "--config"])
            .args(self.config())
            .stdin(Stdio::piped())
            .output()
            .context("cannot run systemd-run")?;
        if output.stdout.is_empty() && output.status.code() != Some(Exit::Usage.code().into()) {
            output_of("journalctl", &["--sync"]);
            let log = output_of(
                "journalctl",
                &["-q", "-o", "cat", "-p", "warning", "-u", &unit],
            );
            output.stderr.extend(
                log.unwrap_or_default()
                    .replace(&format!("{unit}: "), "")
                    .bytes(),
            );
        }
        Ok(output)
    }
}

/// Replaces the specifiers that would name the temporary unit.
fn with_unit_name(text: &str) -> String {
    text.replace("%n", UNIT)
        .replace("%N", "quorate")
        .replace("%p", "quorate")
}

fn output_of(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program)
        .args(arguments)
        .env("SYSTEMD_COLORS", "0")
        .output()
        .ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    output.status.success().then(|| text.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packaged_with(drop_in: &str) -> InstalledService {
        let packaged = include_str!("../../../../packaging/quorate.service");
        InstalledService::parse(&format!("{packaged}\n# override.conf\n{drop_in}"))
    }

    #[test]
    fn copies_the_sandbox_and_no_commands() {
        let service = packaged_with(
            "[Unit]\nOnFailure=page.service\n[Service]\nExecStopPost=/bin/page \\\n to=all\n\
             ReadWritePaths = /srv/%N\\\n# a comment\n /srv/100%%n\n",
        );
        let text = service.drop_in();
        for kept in [
            "User=quorate",
            "ProtectSystem=strict",
            "ReadWritePaths=/srv/quorate /srv/100%%n",
        ] {
            assert!(text.lines().any(|line| line == kept), "{kept}: {text}");
        }
        for dropped in [
            "page",
            "to=all",
            "ExecStart",
            "Restart",
            "Type=",
            "WantedBy",
        ] {
            assert!(!text.contains(dropped), "{dropped}: {text}");
        }
    }

    #[test]
    fn last_command_names_the_configuration() {
        assert_eq!(packaged_with("").config(), Some(INSTALLED_CONFIGURATION));
        for option in ["--config /a.toml", "--config=\"/a.toml\""] {
            let text = format!("[Service]\nExecStart=\nExecStart=quorate serve {option}");
            assert_eq!(packaged_with(&text).config(), Some("/a.toml"));
        }
        assert_eq!(InstalledService::parse("# masked").config(), None);
    }
}
