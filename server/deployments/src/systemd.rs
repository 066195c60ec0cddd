//! etcd, OpenBao and Vault as systemd services.

use quorate_model::{Installation, Kind, MachineAction, MachineTask};

use crate::{
    Reported, Script, Target, machine, quoted,
    script::Builder,
    task::{self, NodeApi},
};

const SETTINGS_HINT: &str = "The script sets name, initial-cluster and initial-cluster-state, and keeps a backup of each file. Carry the values that it prints into your configuration management.";

pub(crate) fn script(task: &MachineTask, target: &Target<'_>, unit: &str) -> Script {
    let Some(installation) = installation(target, &task.member.host) else {
        return task::unsupported();
    };
    let is_etcd = target.kind == Kind::Etcd;
    let has_tls = task
        .member
        .api_address
        .as_ref()
        .is_some_and(|url| url.starts_with("https:"));
    let certificate = installation.certificate_file.as_deref().filter(|_| has_tls);
    let api = NodeApi::new(task, target, certificate);
    let mut script = begin(task, target, unit, &installation);
    api.set_values(&mut script);
    if is_etcd && !task.is_check && matches!(task.action, MachineAction::Join { .. }) {
        script.hint = SETTINGS_HINT;
    }
    match &task.action {
        MachineAction::Unseal { .. } | MachineAction::RequestJoin { .. } if is_etcd => {
            return task::unsupported();
        }
        MachineAction::Unseal { .. } if task.is_check => {
            script.check(&["select_node", "check_api"])
        }
        MachineAction::Unseal { migrates } if target.is_inspected => {
            script.set("MIGRATES", migrates.to_string());
            script.is_check = false;
            script.run(&["select_node", "prompt_for_keys"]);
            return Script::line(script.text());
        }
        MachineAction::Unseal { migrates } => {
            // The service's user may own the program.
            let program = format!(
                "runuser -u {} -- {}",
                quoted(&installation.user),
                quoted(&installation.program)
            );
            return api.unseal(&program, *migrates).with_sudo();
        }
        MachineAction::RequestJoin { leader } => {
            script.set("LEADER", Reported::address(leader));
            // The runner takes no path from the server.
            let of_server = target.ca_file.filter(|_| !target.is_inspected);
            let authority = installation.ca_file.as_deref().or(of_server);
            script.set("LEADER_CA", authority.unwrap_or_default());
            script.check(&["select_node"]);
            if task.is_check && !installation.joins_by_itself {
                script.check(&["check_leader"]);
            }
            script.run(&["lock_host", "join_leader"]);
        }
        _ => return machine::script(script, task, target, &installation.data_dir),
    }
    script.build()
}

fn begin(
    task: &MachineTask,
    target: &Target<'_>,
    unit: &str,
    installation: &Installation,
) -> Builder {
    let mut script = machine::begin(task, target);
    script.include(include_str!("systemd/service.sh"));
    script.include(if target.kind == Kind::Etcd {
        include_str!("systemd/etcd.sh")
    } else {
        include_str!("systemd/openbao.sh")
    });
    // The configuration may have an alias.
    let unit = if target.is_inspected {
        &installation.unit
    } else {
        unit
    };
    let unit = format!("{}.service", unit.trim_end_matches(".service"));
    let program = installation.program.rsplit('/').next().unwrap_or_default();
    script.set("MACHINE", &installation.hostname);
    script.set("UNIT", Reported::unit(&unit));
    script.set("PROGRAM_NAME", Reported::name(program));
    script.set("CONFIG_FILES", installation.config_files.join("\n"));
    script.set(
        "LOG_DIR",
        installation.log_dir.as_deref().unwrap_or_default(),
    );
    // The runner prints the log itself.
    script.set("SHOWS_LOG", (!target.is_inspected).to_string());
    script
}

fn installation(target: &Target<'_>, host: &str) -> Option<Installation> {
    let packaged = of_package(target.kind)?;
    let own = target.installations.iter().find(|own| own.host == host);
    if own.is_some() || target.is_inspected {
        return own.cloned();
    }
    match target
        .installations
        .iter()
        .max_by_key(|other| other.saved_at)
    {
        Some(other) => Some(Installation {
            hostname: String::new(),
            ..other.clone()
        }),
        None => Some(packaged),
    }
}

/// Debian's package of etcd, and the makers' packages of OpenBao and Vault.
fn of_package(kind: Kind) -> Option<Installation> {
    let with_seal = |name: &str, config: &str| Installation {
        user: name.to_owned(),
        data_dir: format!("/opt/{name}/data"),
        certificate_file: Some(format!("/opt/{name}/tls/tls.crt")),
        config_files: vec![config.to_owned()],
        ..Installation::default()
    };
    let installation = match kind {
        Kind::Etcd => Installation {
            data_dir: "/var/lib/etcd/default".to_owned(),
            ..Installation::default()
        },
        Kind::Openbao => with_seal("openbao", "/etc/openbao/openbao.hcl"),
        Kind::Vault => with_seal("vault", "/etc/vault.d/vault.hcl"),
        Kind::Agent | Kind::Simulated | Kind::Openziti | Kind::Raftadmin => return None,
    };
    Some(Installation {
        program: task::Backend::of(kind).program.to_owned(),
        ..installation
    })
}
