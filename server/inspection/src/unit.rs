//! A service as `systemctl show` prints it. systemd has already applied drop-ins and specifiers.

use std::collections::BTreeSet;

use quorate_model::is_unit_name;

use crate::{
    Program, Result, USE_CUSTOM, refuse,
    report::{Report, script, shown},
    words::{self, Invocation},
};

/// With these, the service has other files or another user than a script would see.
const UNSUPPORTED: [&str; 7] = [
    "DynamicUser",
    "RootDirectory",
    "RootImage",
    "BindPaths",
    "BindReadOnlyPaths",
    "TemporaryFileSystem",
    "MountImages",
];
/// The end of the path of the drop-in that keeps a retired member off.
pub const KEEP_OFF: &str = "/quorate-keep-off.conf";

/// What the first round asks for. Variables are not among it.
pub fn properties() -> String {
    "Id,LoadState,UnitFileState,NeedDaemonReload,Transient,FragmentPath,DropInPaths,MainPID,ExecStart,ExecStartEx,\
     EnvironmentFiles,WorkingDirectory,User,Group,SupplementaryGroups,".to_owned() + &UNSUPPORTED.join(",")
}

/// The sentences that follow a [`Unit::mismatch`], if other units run the program.
pub fn candidates(program: Program, output: &str) -> String {
    let units = output.split("\n\n").map(|text| Unit::new("", text));
    let names: BTreeSet<_> = units
        .filter(|unit| unit.runs(program))
        .map(|unit| unit.get("Id").trim_end_matches(".service"))
        .filter(|name| is_unit_name(name))
        .take(10)
        .collect();
    if names.is_empty() {
        return String::new();
    }
    format!(
        " These units run {} there: {}.",
        program.name(),
        Vec::from_iter(names).join(", ")
    )
}

pub struct Unit<'a> {
    name: &'a str,
    properties: &'a str,
}

impl<'a> Unit<'a> {
    pub const fn new(name: &'a str, properties: &'a str) -> Self {
        Self { name, properties }
    }

    fn all(&self, key: &'static str) -> impl Iterator<Item = &'a str> {
        self.properties
            .lines()
            .filter_map(move |line| line.strip_prefix(key)?.strip_prefix('='))
            .filter(|value| !value.is_empty())
    }

    fn get(&self, key: &'static str) -> &'a str {
        self.all(key).next().unwrap_or_default()
    }

    /// A part of `{ path=… ; argv[]=… ; flags=… }`.
    fn command_part(&self, key: &'static str, part: &str) -> &'a str {
        let mut parts = self.get(key).trim_start_matches("{ ").split(" ; ");
        parts
            .find_map(|text| text.strip_prefix(part))
            .unwrap_or_default()
    }

    pub fn program(&self) -> &'a str {
        self.command_part("ExecStart", "path=")
    }

    fn arguments(&self) -> impl Iterator<Item = &'a str> {
        self.command_part("ExecStart", "argv[]=").split(' ').skip(1)
    }

    pub fn user(&self) -> &'a str {
        self.all("User").next().unwrap_or("root")
    }

    pub fn pid(&self) -> u32 {
        self.get("MainPID").parse().unwrap_or_default()
    }

    /// The unit and its drop-ins, except the one that comes and goes with tasks.
    pub fn files(&self) -> impl Iterator<Item = &'a str> {
        let drop_ins = self.get("DropInPaths").split_whitespace();
        self.all("FragmentPath")
            .chain(drop_ins.filter(|path| !path.ends_with(KEEP_OFF)))
    }

    /// Each path, and whether it may be missing.
    pub fn environment_files(&self) -> impl Iterator<Item = (&'a str, bool)> {
        let files = self
            .all("EnvironmentFiles")
            .filter_map(|line| line.rsplit_once(" (ignore_errors="));
        files.map(|(path, rest)| (path, rest == "yes)"))
    }

    pub fn starts_at_boot(&self) -> bool {
        self.get("UnitFileState") == "enabled" && !self.get("DropInPaths").contains(KEEP_OFF)
    }

    /// Agents and proxies are the same programs with another first argument.
    fn runs(&self, program: Program) -> bool {
        let file = self.program().rsplit('/').next().unwrap_or_default();
        let name = file
            .trim_end_matches(|letter: char| letter.is_ascii_digit() || "-_.v".contains(letter));
        let first = self.arguments().next().unwrap_or_default();
        self.all("ExecStart").count() == 1
            && match program {
                Program::Etcd => name == "etcd" && !first.starts_with(char::is_alphabetic),
                Program::Bao => matches!(name, "bao" | "openbao") && first == "server",
                Program::Vault => name == "vault" && first == "server",
            }
    }

    /// Why this is not the service of a member.
    pub fn mismatch(&self, program: Program) -> Option<String> {
        let (unit, name) = (self.name, program.name());
        Some(match self.get("LoadState") {
            "not-found" => {
                format!("There is no unit {unit}. Install it, or set `unit` in [clusters.hosts].")
            }
            "masked" => format!(
                "{unit} is masked. Run `sudo systemctl unmask {unit}`, or set `unit` in [clusters.hosts]."
            ),
            "loaded" if !self.runs(program) => format!(
                "{unit} does not start a server of {name} directly: it runs {}. Quorate cannot inspect wrappers or containers. Set `unit` in [clusters.hosts], {USE_CUSTOM}.",
                shown(self.program())
            ),
            "loaded" if self.get("Id") != unit => format!(
                "{unit} is an alias. Set `unit` in [clusters.hosts] to {}.",
                shown(self.get("Id"))
            ),
            "loaded" => return None,
            _ => format!(
                "systemd cannot load {unit}. Correct what `systemctl status {unit}` reports."
            ),
        })
    }

    pub fn require_supported(&self) -> Result<()> {
        let unit = self.name;
        if self.get("NeedDaemonReload") == "yes" {
            return refuse(format!(
                "The files of {unit} have changed since systemd read them. Check them, and run `sudo systemctl daemon-reload`."
            ));
        }
        if self.get("Transient") == "yes" {
            return refuse(format!(
                "{unit} is transient, so it is gone after a stop. Install a unit file."
            ));
        }
        let feature = if let Some(key) = UNSUPPORTED
            .iter()
            .find(|key| !matches!(self.get(key), "" | "no"))
        {
            key
        } else if !matches!(
            self.command_part("ExecStartEx", "flags="),
            "" | "ignore-failure"
        ) {
            "a prefix of ExecStart"
        } else if self
            .environment_files()
            .any(|(path, _)| path.contains(['*', '?', '[']))
        {
            "a pattern in EnvironmentFile"
        } else {
            return Ok(());
        };
        refuse(format!(
            "{unit} uses {feature}=, which Quorate does not support. Remove it, {USE_CUSTOM}."
        ))
    }

    /// A script that can act as the user of this service.
    pub fn script(&self, body: &str, values: &[(&str, &str)], arguments: &[String]) -> String {
        let account = [
            ("user", self.user()),
            ("group", self.get("Group")),
            ("other_groups", self.get("SupplementaryGroups")),
        ];
        script(body, &[&account, values].concat(), arguments)
    }

    /// `report` is that of `program.sh`.
    pub fn invocation(&self, program: Program, report: &Report) -> Result<Invocation> {
        let unit = self.name;
        if let Some(path) = report.find("no-program") {
            return refuse(format!(
                "{unit} runs {}, which does not exist. Install it.",
                shown(path)
            ));
        }
        if let Some(path) = report.find("script") {
            return refuse(format!(
                "{} is a script, which can change any setting. Let {unit} start the program directly, {USE_CUSTOM}.",
                shown(path)
            ));
        }
        if let Some(user) = report.find("no-user") {
            return refuse(format!(
                "The user {} or a group of {unit} does not exist. Create it.",
                shown(user)
            ));
        }
        let own = Unit::new(unit, report.text("variables"));
        let mut variables = words::environment_file(report.text("defaults"));
        for word in words::split(own.get("Environment")) {
            variables.extend(
                word.split_once('=')
                    .map(|(name, value)| (name.to_owned(), value.to_owned())),
            );
        }
        let files = report.files()?;
        for (path, is_optional) in self.environment_files() {
            match files.iter().find(|file| file.path == path) {
                Some(file) => variables.extend(words::environment_file(file.content)),
                None if is_optional => {}
                None => {
                    return refuse(format!(
                        "{unit} cannot start without its environment file {}. Create it.",
                        shown(path)
                    ));
                }
            }
        }
        let unset = BTreeSet::from_iter(words::split(own.get("UnsetEnvironment")));
        variables.retain(|name, value| {
            !unset.contains(name) && !unset.contains(&format!("{name}={value}"))
        });
        // systemd sets these itself. An empty value in their place would lead to another directory.
        for name in [
            "HOME",
            "USER",
            "STATE_DIRECTORY",
            "CONFIGURATION_DIRECTORY",
            "RUNTIME_DIRECTORY",
            "LOGS_DIRECTORY",
            "CREDENTIALS_DIRECTORY",
        ] {
            variables
                .entry(name.to_owned())
                .or_insert_with(|| format!("${name}"));
        }
        let arguments: Vec<_> = self
            .arguments()
            .skip(usize::from(program != Program::Etcd))
            .collect();
        Ok(Invocation {
            flags: words::flags(words::expand(&arguments, &variables)?)?,
            variables,
            working_directory: self
                .get("WorkingDirectory")
                .trim_start_matches(['!', '-'])
                .to_owned(),
        })
    }
}
