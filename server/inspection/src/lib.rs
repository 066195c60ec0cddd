//! Finds out how etcd, OpenBao or Vault is installed under systemd or Kubernetes. It has read-only scripts and
//! their parsers, and no I/O: the caller runs the scripts.
//!
//! The output of the scripts has secrets, and a machine can report anything. So no message quotes a file or a
//! parser, and each value of the result is validated.

mod container;
mod etcd;
mod hcl;
mod kubeadm;
mod openbao;
mod report;
mod statefulset;
#[cfg(test)]
mod tests;
mod unit;
mod verify;
mod words;

use std::path::Path;

use quorate_model::{Deployment, Installation, Kind, is_unit_name};

use self::{
    report::{Report, script, shown},
    unit::Unit,
};
pub use self::{unit::KEEP_OFF, verify::verify};

/// Why Quorate does not work on an installation, and what to do.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InspectionRefusal(String);

type Result<T, E = InspectionRefusal> = std::result::Result<T, E>;

fn refuse<T>(text: impl Into<String>) -> Result<T> {
    Err(InspectionRefusal(text.into()))
}

const USE_CUSTOM: &str = "or use deployment = \"custom\" with your own commands";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Program {
    Etcd,
    Bao,
    Vault,
}

impl Program {
    fn of(kind: Kind) -> Result<Self> {
        match kind {
            Kind::Etcd => Ok(Self::Etcd),
            Kind::Openbao => Ok(Self::Bao),
            Kind::Vault => Ok(Self::Vault),
            Kind::Agent | Kind::Openziti | Kind::Raftadmin | Kind::Simulated => refuse(
                "Quorate inspects only etcd, OpenBao and Vault. Use deployment = \"custom\".",
            ),
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::Bao => "bao",
            Self::Vault => "vault",
        }
    }

    /// A file in the data directory that a running member keeps open.
    const fn database(self) -> &'static str {
        match self {
            Self::Etcd => "member/snap/db",
            Self::Bao | Self::Vault => "raft/raft.db",
        }
    }
}

/// Inspects the member on `host`. `run` runs a script with `sh -c`, and returns its stdout, which nobody must
/// see. It runs as root on `host`; for a StatefulSet, on a machine with kubectl.
///
/// # Errors
/// Those of `run`, and an installation that Quorate does not understand.
pub async fn inspect<E, F>(
    kind: Kind,
    deployment: &Deployment,
    host: &str,
    run: impl Fn(String) -> F,
) -> Result<Installation, E>
where
    E: From<InspectionRefusal>,
    F: Future<Output = Result<String, E>>,
{
    match (deployment, Program::of(kind)?) {
        (Deployment::Systemd { unit }, program) => inspect_service(program, unit, host, run).await,
        (Deployment::Kubeadm, Program::Etcd) => kubeadm::inspect(host, run).await,
        (Deployment::StatefulSet(set), program @ (Program::Bao | Program::Vault)) => {
            statefulset::inspect(program, set, host, run).await
        }
        _ => Ok(refuse(
            "Quorate cannot inspect this deployment. Correct [clusters.hosts].",
        )?),
    }
}

/// It takes at most four rounds.
async fn inspect_service<E, F>(
    program: Program,
    unit: &str,
    host: &str,
    run: impl Fn(String) -> F,
) -> Result<Installation, E>
where
    E: From<InspectionRefusal>,
    F: Future<Output = Result<String, E>>,
{
    let name = format!("{}.service", unit.trim_end_matches(".service"));
    if !is_unit_name(&name) {
        refuse::<()>("The name of the unit is not valid. Correct `unit` in [clusters.hosts].")?;
    }
    let round = |text: String| {
        let output = run(text);
        async { Ok::<_, E>(Report::parse(&output.await?)?) }
    };

    let values = [("unit", name.as_str()), ("properties", &unit::properties())];
    let machine = round(script(include_str!("scripts/unit.sh"), &values, &[])).await?;
    let unit = Unit::new(&name, machine.text("unit"));
    if let Some(mismatch) = unit.mismatch(program) {
        let values = [("program", program.name())];
        let report = round(script(include_str!("scripts/candidates.sh"), &values, &[])).await?;
        refuse::<()>(mismatch + &unit::candidates(program, report.text("units")))?;
    }
    unit.require_supported()?;

    let needs_tool = matches!(program, Program::Etcd);
    let values = [
        ("unit", name.as_str()),
        ("program", unit.program()),
        ("needs_tool", if needs_tool { "yes" } else { "" }),
    ];
    let files: Vec<_> = unit
        .environment_files()
        .map(|(path, _)| path.to_owned())
        .collect();
    let started = round(unit.script(include_str!("scripts/program.sh"), &values, &files)).await?;
    let invocation = unit.invocation(program, &started)?;

    let paths = match program {
        Program::Etcd => etcd::config_paths(&invocation)?,
        Program::Bao | Program::Vault => openbao::config_paths(&invocation)?,
    };
    let settings = if paths.is_empty() {
        Report::default()
    } else {
        round(unit.script(include_str!("scripts/settings.sh"), &[], &paths)).await?
    };
    if let Some(path) = settings.find("unreadable") {
        refuse::<()>(format!(
            "The user {} cannot read {}, so the service cannot start. Create it, or correct its permissions.",
            shown(unit.user()),
            shown(path)
        ))?;
    }
    let files = settings.files()?;
    let configured = match program {
        Program::Etcd => etcd::read(&invocation, &paths, &files)?,
        Program::Bao | Program::Vault => openbao::read(
            program,
            &invocation,
            &paths,
            &files,
            host,
            machine.text("addresses"),
        )?,
    };
    let mut found = Installation {
        host: host.to_owned(),
        hostname: machine.text("hostname").trim().to_owned(),
        unit: name.clone(),
        user: unit.user().to_owned(),
        program: started.text("program").to_owned(),
        version: version(started.text("version")),
        config_files: settings.all("file").map(str::to_owned).collect(),
        unit_files: unit
            .files()
            .chain(started.all("file"))
            .map(str::to_owned)
            .collect(),
        starts_at_boot: unit.starts_at_boot(),
        is_running: unit.pid() != 0,
        ..configured
    };
    if needs_tool {
        found.missing_tool = etcd::missing_tool(
            found.version.as_deref(),
            started.all("restore-tool").filter_map(version),
        );
    }
    require_plain(&found)?;

    let values = [
        ("database", program.database()),
        ("pid", &unit.pid().to_string()),
    ];
    let mut directories = vec![found.data_dir.clone()];
    directories.extend(found.log_dir.clone());
    let data = round(unit.script(include_str!("scripts/data.sh"), &values, &directories)).await?;
    add_data(program, &mut found, &data)?;
    Ok(found)
}

/// `3.4.23` of `etcd Version: 3.4.23`, and `2.0.1` of `Vault v2.0.1+ent (…)`.
fn version(output: &str) -> Option<String> {
    let mut words = output
        .lines()
        .next()?
        .split([' ', '+', '-', '~'])
        .map(|word| word.trim_start_matches('v'));
    words
        .find(|word| word.contains('.') && word.split('.').all(|part| part.parse::<u16>().is_ok()))
        .map(str::to_owned)
}

fn require_plain(found: &Installation) -> Result<()> {
    found.invalid_field().map_or(Ok(()), |field| {
        refuse(format!(
            "The value of {field} is too long, or has `..` or other characters than letters, digits and -_.:/@+. Change it, {USE_CUSTOM}."
        ))
    })
}

/// Replaces the directories with their real paths, because scripts follow no links.
fn add_data(program: Program, found: &mut Installation, report: &Report) -> Result<()> {
    let mut directories = report.all("directory").map(str::to_owned);
    found.data_dir = directories.next().unwrap_or_default();
    let usual_log_dir = format!("{}/member/wal", found.data_dir);
    found.log_dir = directories.next().filter(|path| *path != usual_log_dir);
    found.has_data = report.find("data").is_some();
    require_plain(found)?;
    if let Some(path) = report.find("unmounted") {
        return refuse(format!(
            "{} is in /etc/fstab, but is not mounted. Mount it.",
            shown(path)
        ));
    }
    if let Some(path) = report.find("foreign") {
        return refuse(format!(
            "{} is not a directory of the user {}. Correct its owner, or the settings of the service.",
            shown(path),
            found.user
        ));
    }
    let database = Path::new(&found.data_dir).join(program.database());
    let log_dir = Path::new(found.log_dir.as_ref().unwrap_or(&usual_log_dir));
    let is_expected = |path: &Path| path == database || path.parent() == Some(log_dir);
    match report
        .text("open")
        .lines()
        .find(|path| !is_expected(Path::new(path)))
    {
        Some(path) => refuse(format!(
            "The running process uses {}, but its settings lead to other files (data directory: {}). Correct the settings. If this machine is not a member yet, stop the service: sudo systemctl stop {}",
            shown(path),
            found.data_dir,
            found.unit
        )),
        None => Ok(()),
    }
}
