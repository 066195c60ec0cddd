//! The lines that the scripts of all backends share. A script stops at its first error, never deletes, and
//! can be run again. It is a subshell, so that an error does not end the user's own shell.

use super::RecoveryFacts;
use crate::text::{HostTemplates, quoted};
use crate::types::{Member, PeerAddress};

/// The start of a placeholder, which is a command or a path that does not exist. It must be no syntax
/// error: a terminal would then run the rest of a pasted script line by line.
pub(super) const MISSING: &str = "REPLACE_WITH_";

/// A script for the machine of one member.
pub struct Script<'a> {
    pub(crate) facts: &'a RecoveryFacts<'a>,
    pub(crate) member: Option<&'a Member>,
    lines: Vec<String>,
}

impl<'a> Script<'a> {
    pub(super) const fn new(facts: &'a RecoveryFacts<'a>, member: Option<&'a Member>) -> Self {
        Self {
            facts,
            member,
            lines: Vec::new(),
        }
    }

    pub(crate) fn name(&self) -> &'a str {
        self.member.map_or("", |it| &it.name)
    }

    pub(crate) fn api_address(&self) -> &'a str {
        self.member
            .and_then(|it| it.api_address.as_deref())
            .unwrap_or_default()
    }

    pub(crate) fn host(&self) -> &'a str {
        self.member.map_or("", host_of)
    }

    fn fill(&self, template: Option<&String>, options: &str) -> Option<String> {
        let (name, host) = (self.name(), self.host());
        HostTemplates { name, host }.fill(template.map(String::as_str), options)
    }

    fn command(&self, key: &str, template: Option<&String>, options: &str) -> String {
        let filled = self.fill(template, options);
        filled.unwrap_or_else(|| format!("{MISSING}{}_COMMAND", key.to_uppercase()))
    }

    pub(crate) fn line(&mut self, line: impl Into<String>) -> &mut Self {
        self.lines.push(line.into());
        self
    }

    pub(super) fn stop(&mut self) -> &mut Self {
        self.line(self.command("stop", self.facts.registration.hosts.stop.as_ref(), ""))
    }

    /// It is usually stopped already, and some commands fail then.
    pub(crate) fn stop_again(&mut self) -> &mut Self {
        match self.fill(self.facts.registration.hosts.stop.as_ref(), "") {
            Some(stop) => self.line(format!("{} || true", HostTemplates::grouped(stop))),
            None => self,
        }
    }

    /// Without a command, the script must not go on to move the data of a member that runs.
    pub(crate) fn stop_if_running(&mut self) -> &mut Self {
        match self.fill(self.facts.registration.hosts.stop.as_ref(), "") {
            Some(_) => self.stop_again(),
            None => self.stop(),
        }
    }

    pub(crate) fn start(&mut self) -> &mut Self {
        self.line(self.command("start", self.facts.registration.hosts.start.as_ref(), ""))
    }

    pub(crate) fn start_empty(&mut self) -> &mut Self {
        self.start_with("")
    }

    /// A new machine starts with `join`, if that is set.
    pub(crate) fn start_with(&mut self, options: &str) -> &mut Self {
        let join = self.facts.registration.hosts.join.as_ref();
        match join.filter(|_| self.facts.has_new_machines) {
            Some(_) => self.line(self.command("join", join, options)),
            None => self.start(),
        }
    }

    pub(crate) fn check_snapshot(&mut self) -> &mut Self {
        match self.facts.snapshot.zip(self.facts.snapshot_file()) {
            Some((snapshot, file)) => {
                let line = quoted(&format!("{}  {file}", snapshot.sha256));
                self.line(format!("echo {line} | sha256sum -c"))
            }
            None => self,
        }
    }

    /// The script usually runs as root, and the program does not. A new machine may lack the directory.
    pub(crate) fn note_owner(&mut self) -> &mut Self {
        if self.facts.snapshot.is_some() {
            self.line(r#"[ -d "$data" ] || { mkdir -m 700 "$data"; chown "$(stat -c %u:%g "$data/..")" "$data"; }"#);
        }
        self.line(r#"owner=$(stat -L -c %u:%g "$data")"#)
    }

    pub(crate) fn restore_owner(&mut self) -> &mut Self {
        self.line(r#"chown -R "$owner" "$data/""#)
    }

    pub(crate) fn make_aside(&mut self) -> &mut Self {
        self.line(r#"aside=$(mktemp -d "$data.before-recovery.XXXXXX")"#)
    }

    pub(crate) fn copy_data(&mut self) -> &mut Self {
        self.make_aside().line(r#"cp -a "$data/." "$aside""#)
    }

    /// Moves the content, because the directory may be a mount point.
    pub(crate) fn move_data(&mut self) -> &mut Self {
        self.line(r#"if [ -n "$(ls "$data")" ]; then"#);
        self.line(r#"  mv "$data"/* "$(mktemp -d "$data.before-recovery.XXXXXX")""#);
        self.line("fi")
    }

    pub(super) fn finish(&self) -> Option<String> {
        let body = self.lines.join("\n");
        let directory = self.fill(self.facts.registration.hosts.data_dir.as_ref(), "");
        let data = match directory {
            _ if !body.contains("$data") => String::new(),
            Some(path) => format!("data={}\n", quoted(path.trim_end_matches('/'))),
            // Otherwise the script would create a directory of this name.
            None => format!("data={MISSING}DATA_DIRECTORY\nls -d \"$data\"\n"),
        };
        match self.lines.as_slice() {
            [] => None,
            [_] if data.is_empty() => Some(body),
            _ => Some(format!("(\nset -e\n{data}{body}\n)")),
        }
    }
}

pub(super) fn host_of(member: &Member) -> &str {
    let known = Some(&member.address).filter(|it| !it.is_empty());
    PeerAddress::host_of(
        known
            .or(member.api_address.as_ref())
            .map_or("", String::as_str),
    )
}
