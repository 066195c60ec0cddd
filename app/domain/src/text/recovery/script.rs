//! The lines that the scripts of all backends share. A script stops at its first error, never deletes, and
//! can be run again. It is a subshell, so that an error does not end the user's own shell.

use quorate_model::{
    ClusterView, Member, PeerAddress, Recovery, Registration, RestorableSnapshot, SnapshotOrigin,
};
use sha2::{Digest as _, Sha256};

use crate::text::{HostTemplates, PLACEHOLDER, Reported, StartOptions, of_backend, quoted};

/// What the texts of one recovery depend on.
pub struct RecoveryFacts<'a> {
    pub(crate) view: &'a ClusterView,
    pub(crate) registration: &'a Registration,
    pub(crate) recovery: &'a Recovery,
    /// `None` if the source is a member.
    pub(crate) snapshot: Option<&'a RestorableSnapshot>,
    /// Of that snapshot, or else of the newest one.
    pub(crate) origin: Option<&'a SnapshotOrigin>,
    pub(crate) version: Option<&'a str>,
    /// Distinguishes this recovery from all earlier ones.
    pub(crate) token: &'a str,
    /// The Raft addresses that must accept connections before anything stops.
    pub(crate) listening: &'a [&'a str],
    /// The groups to name in the command of a program.
    pub(crate) groups: &'a [String],
    pub(crate) has_new_machines: bool,
    pub(crate) revision_bump: Option<u64>,
    pub(crate) has_server: bool,
}

impl RecoveryFacts<'_> {
    /// Where the snapshot is on every machine. The name depends on the machines and not on the snapshot:
    /// the next plan replaces the file, so that a script of an earlier plan fails at its checksum.
    pub(crate) fn snapshot_file(&self) -> Option<String> {
        let members = self.recovery.members.iter();
        let addresses: String = members
            .filter_map(|member| member.api_address.as_deref())
            .collect();
        let digest = Sha256::digest(format!("{}{addresses}", self.view.name));
        let name: String = digest
            .iter()
            .take(6)
            .map(|byte| format!("{byte:02x}"))
            .collect();
        self.snapshot
            .map(|_| format!("/var/tmp/quorate-{name}.snap"))
    }

    pub(super) fn config_option(&self) -> String {
        let file = self.registration.config_file.as_deref();
        file.map(|file| format!(" --config {}", quoted(file)))
            .unwrap_or_default()
    }
}

/// Shell functions by name. A script has those that it calls.
const FUNCTIONS: [(&str, &str); 3] = [
    ("fail", r#"echo "$1" >&2; exit 1"#),
    (
        "in_use",
        r#"[ -f "$1" ] && { flock -n "$1" true; [ $? = 1 ]; }"#,
    ),
    (
        "accepts",
        r#"{ nc -z -w 5 "$1" "$2" || timeout 5 bash -c ": </dev/tcp/$1/$2"; } 2>/dev/null"#,
    ),
];
const CORRECT_DATA_DIR: &str = "Run this as root. If data_dir under [clusters.hosts] is wrong, cancel the plan and correct it.";

/// A script for the machine of one member.
pub struct Script<'a> {
    pub(crate) facts: &'a RecoveryFacts<'a>,
    pub(crate) member: Option<&'a Member>,
    lines: Vec<String>,
    moves_data: bool,
}

impl<'a> Script<'a> {
    pub(super) const fn new(facts: &'a RecoveryFacts<'a>, member: Option<&'a Member>) -> Self {
        Self {
            facts,
            member,
            lines: Vec::new(),
            moves_data: false,
        }
    }

    pub(crate) fn name(&self) -> &'a str {
        self.member.map_or("", |member| &member.name)
    }

    pub(crate) fn api_address(&self) -> &'a str {
        self.member
            .and_then(|member| member.api_address.as_deref())
            .unwrap_or_default()
    }

    pub(crate) fn host(&self) -> &'a str {
        self.member.map_or("", host_of)
    }

    fn fill(&self, template: Option<&String>, options: Option<&StartOptions>) -> Option<String> {
        let name = self.name();
        let host = self.host();
        HostTemplates::new(name, host).fill(template.map(String::as_str), options)
    }

    fn command(
        &self,
        key: &str,
        template: Option<&String>,
        options: Option<&StartOptions>,
    ) -> String {
        HostTemplates::new(self.name(), self.host()).command(
            key,
            template.map(String::as_str),
            options,
        )
    }

    pub(crate) fn line(&mut self, line: impl Into<String>) -> &mut Self {
        self.lines.push(line.into());
        self
    }

    pub(super) fn stop(&mut self) -> &mut Self {
        self.line(self.command("stop", self.facts.registration.hosts.stop.as_ref(), None))
    }

    pub(crate) fn recover_command(&self) -> String {
        self.command(
            "recover",
            self.facts.registration.hosts.recover.as_ref(),
            None,
        )
    }

    /// The file that a member locks while it runs, as a word of the script.
    fn database(&self) -> Option<String> {
        let file = self.facts.view.kind.recovery_procedure().database_file()?;
        Some(format!(r#""$data/{file}""#))
    }

    /// It is usually stopped already, and some commands fail then. The lock shows whether it is: to Quorate,
    /// a member behind a broken network also seems stopped.
    pub(crate) fn stop_again(&mut self) -> &mut Self {
        if let Some(stop) = self.fill(self.facts.registration.hosts.stop.as_ref(), None) {
            self.line(format!("{} || true", HostTemplates::grouped(stop)));
        }
        if let Some(database) = self.database() {
            self.line(format!(r#"! in_use {database} || fail "The member still uses $data. Stop it, and run this again.""#));
        }
        self
    }

    /// Changes nothing, and fails if a later script would fail or would miss the member's data.
    pub(super) fn check_machine(&mut self) -> &mut Self {
        let facts = self.facts;
        let runs = accepts(self.api_address());
        let has_no_data =
            format!(r#"fail "The member's data is not in $data. {CORRECT_DATA_DIR}""#);
        if let Some(database) = self.database() {
            // An earlier attempt may have left a database in a wrong directory.
            self.line(format!("! {runs} || in_use {database} ||\n  {has_no_data}"));
            let is_lost = facts.snapshot.map(|_| {
                format!(
                    " ! ls {} 2>/dev/null ||",
                    database.replacen('/', r#""/*"/"#, 1)
                )
            });
            self.line(format!(
                "[ -f {database} ] ||{}\n  {has_no_data}",
                is_lost.unwrap_or_default()
            ));
        } else {
            let is_lost = facts.snapshot.map(|_| format!("! {runs} || "));
            self.line(format!(
                "{}[ -n \"$(ls \"$data\")\" ] ||\n  {has_no_data}",
                is_lost.unwrap_or_default()
            ));
        }
        if let Some(member) = self
            .member
            .filter(|member| facts.listening.contains(&member.address.as_str()))
        {
            self.line(format!("! {runs} || {}", require_address(&member.address)));
        }
        if let Some(tool) = of_backend(facts.view.kind).recovery_tool(facts) {
            self.line(format!(
                r#"command -v {tool} >/dev/null || fail "Install {tool} on this machine first.""#
            ));
        }
        self.check_snapshot().line("echo 'The check has passed.'")
    }

    /// A member opens its Raft port a moment after its start.
    pub(super) fn check_address(&mut self) -> &mut Self {
        let address = self.member.map_or("", |member| &member.address);
        self.line(format!("{} || sleep 5", accepts(address)));
        self.line(require_address(address))
            .line("echo 'The check has passed.'")
    }

    /// Without a command, the script must not go on to move the data of a member that runs.
    pub(crate) fn stop_if_running(&mut self) -> &mut Self {
        match self.fill(self.facts.registration.hosts.stop.as_ref(), None) {
            Some(_) => self.stop_again(),
            None => self.stop(),
        }
    }

    pub(crate) fn start(&mut self) -> &mut Self {
        self.line(self.command("start", self.facts.registration.hosts.start.as_ref(), None))
    }

    pub(crate) fn start_empty(&mut self) -> &mut Self {
        self.start_with(None)
    }

    /// A new machine starts with `join`, if that is set.
    pub(crate) fn start_with(&mut self, options: Option<&StartOptions>) -> &mut Self {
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

    /// No earlier step has checked the machine of a retired member. In a wrong directory there is nothing
    /// to move, and the member would later start with its data.
    pub(super) fn retire(&mut self) -> &mut Self {
        self.stop_if_running();
        self.line(r#"files=$(ls "$data") && { [ -n "$files" ] || ls -d "$data".before-recovery.* >/dev/null 2>&1; } ||"#);
        self.line(format!(
            r#"  fail "The member's data is not in $data. {CORRECT_DATA_DIR} Go on only if its data is lost.""#
        ));
        self.move_data()
    }

    /// Moves the content, because the directory may be a mount point.
    pub(crate) fn move_data(&mut self) -> &mut Self {
        self.moves_data = true;
        self.line(r#"if [ -n "$(ls "$data")" ]; then"#);
        // A member may have given itself the name of another program's directory.
        if let Some(database) = self.database() {
            self.line(format!(
                r#"  [ -f {database} ] || [ -z "$(find "$data/" -type f)" ] ||"#
            ));
            self.line(format!(
                r#"    fail "$data has other files than the member's. {CORRECT_DATA_DIR}""#
            ));
        }
        self.line(r#"  mv "$data"/* "$(mktemp -d "$data.before-recovery.XXXXXX")""#);
        self.line("fi")
    }

    /// The member's own name would choose what is moved, and no known file shows whose data that is.
    pub(super) fn has_unverifiable_directory(&self) -> bool {
        let template = self.facts.registration.hosts.data_dir.as_deref();
        self.moves_data
            && self.database().is_none()
            && template.is_some_and(|path| path.contains("{name}"))
    }

    pub(super) fn finish(&self) -> Option<String> {
        let body = self.lines.join("\n");
        let directory = self.fill(self.facts.registration.hosts.data_dir.as_ref(), None);
        let data = match directory.filter(|_| !self.has_unverifiable_directory()) {
            _ if !body.contains("$data") => String::new(),
            Some(path) => format!("data={}\n", quoted(path.trim_end_matches('/'))),
            // Otherwise the script would create a directory of this name.
            None => format!("data={PLACEHOLDER}DATA_DIRECTORY\nls -d \"$data\"\n"),
        };
        let called = FUNCTIONS
            .iter()
            .filter(|(name, _)| body.contains(&format!("{name} ")));
        let functions: String = called
            .map(|(name, code)| format!("{name}() {{ {code}; }}\n"))
            .collect();
        match self.lines.as_slice() {
            [] => None,
            [_] if data.is_empty() => Some(body),
            _ => Some(format!("(\nset -e\n{data}{functions}{body}\n)")),
        }
    }
}

/// A condition: the first of these addresses accepts a connection.
fn accepts(addresses: &str) -> String {
    let first = addresses.split(',').next().unwrap_or_default();
    let default_port = if first.starts_with("https:") { 443 } else { 80 };
    let port = PeerAddress::of(first).port.unwrap_or(default_port);
    format!(
        "accepts {} {port}",
        Reported::name(PeerAddress::host_of(first))
    )
}

fn require_address(address: &str) -> String {
    format!(
        "{} ||\n  fail \"Nothing listens at the Raft address {}. If the member has moved, cancel the plan, and recover with its new address (--with).\"",
        accepts(address),
        Reported::address(address)
    )
}

pub(super) fn host_of(member: &Member) -> &str {
    let known = Some(&member.address).filter(|address| !address.is_empty());
    PeerAddress::host_of(
        known
            .or(member.api_address.as_ref())
            .map_or("", String::as_str),
    )
}
