//! The settings of etcd: a YAML file, or else flags and variables.

use quorate_model::{Installation, Release};
use serde_json::Value;

use crate::{
    Result, refuse,
    report::{File, shown},
    words::{Invocation, is_true, scalar},
};

fn variable_of(flag: &str) -> String {
    format!("ETCD_{}", flag.to_uppercase().replace('-', "_"))
}

fn flag_or_variable(invocation: &Invocation, name: &str) -> Option<String> {
    let flag = invocation.flag(name).filter(|value| !value.is_empty());
    flag.or_else(|| invocation.variable(&variable_of(name)))
}

pub fn config_paths(invocation: &Invocation) -> Result<Vec<String>> {
    flag_or_variable(invocation, "config-file")
        .iter()
        .map(|path| invocation.absolute(path))
        .collect()
}

/// The fields that the settings decide.
pub fn read(invocation: &Invocation, paths: &[String], files: &[File<'_>]) -> Result<Installation> {
    if let Some(path) = paths.first() {
        let Some(file) = files.iter().find(|file| file.path == path) else {
            return refuse(format!(
                "{} is not a file. Correct etcd's config-file.",
                shown(path)
            ));
        };
        return match serde_saphyr::from_str(file.content) {
            Ok(yaml @ (Value::Object(_) | Value::Null)) => {
                installation(invocation, |name| scalar(&yaml[name]))
            }
            _ => file.refuse_syntax("YAML"),
        };
    }
    let mut variables = invocation.flags.iter().map(|(flag, _)| variable_of(flag));
    if let Some(variable) = variables.find(|name| invocation.variables.contains_key(name)) {
        return refuse(format!(
            "etcd cannot start, because {} is also set by a flag. Remove one of them.",
            shown(&variable)
        ));
    }
    installation(invocation, |name| flag_or_variable(invocation, name))
}

fn installation(
    invocation: &Invocation,
    setting: impl Fn(&str) -> Option<String>,
) -> Result<Installation> {
    if is_true(setting("force-new-cluster")) {
        return refuse(
            "force-new-cluster is on, so the next start would form a cluster of its own. Remove it from the settings.",
        );
    }
    let urls = |name: &str, default: &str| {
        let list = setting(name).unwrap_or_else(|| default.to_owned());
        list.split(',')
            .map(|url| crate::verify::origin(name, url.trim()))
            .collect::<Result<_>>()
    };
    let name = setting("name");
    let data_dir = setting("data-dir")
        .unwrap_or_else(|| format!("{}.etcd", name.as_deref().unwrap_or("default")));
    Ok(Installation {
        data_dir: invocation.absolute(&data_dir)?,
        log_dir: setting("wal-dir")
            .map(|path| invocation.absolute(&path))
            .transpose()?,
        member_name: name,
        raft_addresses: urls("initial-advertise-peer-urls", "http://localhost:2380")?,
        api_addresses: urls("advertise-client-urls", "http://localhost:2379")?,
        ..Installation::default()
    })
}

/// `installed` has the versions of the tools that can restore. Each writes the format of its own version.
pub fn missing_tool(
    version: Option<&str>,
    mut installed: impl Iterator<Item = String>,
) -> Option<String> {
    let series = |version: &str| Release::parse(version).map(|release| release.series());
    let needed = version.and_then(series);
    let is_installed = installed.any(|tool| needed.is_none() || series(&tool) == needed);
    let name = if needed.is_some_and(|series| series < (3, 5)) {
        "etcdctl"
    } else {
        "etcdutl"
    };
    (!is_installed).then(|| name.to_owned())
}
