//! `[clusters.hosts]`: how the members are stopped and started.
//! `[[hosts]]`: the names of one machine.

use std::collections::BTreeMap;

use quorate_model::{
    ClusterHosts, CommandTemplates, Deployment, HostAliases, Kind, is_control_or_bidi,
    is_unit_name, normalize_host,
};
use serde::Deserialize;

use super::{KeyErrors, errors::ALSO_IN};

const MEMBER_PLACEHOLDERS: &[&str] = &["name", "host"];

/// The kubelet stops a static pod some seconds after its manifest has gone.
const KUBEADM_STOP: &str = "mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/etcd.yaml && \
                            while pgrep -x etcd >/dev/null; do sleep 1; done";
const KUBEADM_START: &str = "mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/etcd.yaml";

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HostsSection {
    deployment: Option<String>,
    unit: Option<String>,
    data_dir: Option<String>,
    stop: Option<String>,
    start: Option<String>,
    join: Option<String>,
    recover: Option<String>,
    namespace: Option<String>,
}

impl HostsSection {
    /// `path` is the key of the cluster.
    pub fn validate(self, kind: Kind, path: &str, errors: &mut KeyErrors) -> ClusterHosts {
        let mut refuse =
            |key: &str, message: &str| errors.add(format_args!("{path}.hosts.{key}"), message);
        let mut hosts = preset(self.deployment.as_deref(), kind).unwrap_or_else(|message| {
            refuse("deployment", &message);
            ClusterHosts::default()
        });
        let is_systemd = matches!(hosts.deployment, Deployment::Systemd { .. });
        for (key, text, placeholders) in [
            ("data_dir", &self.data_dir, MEMBER_PLACEHOLDERS),
            ("stop", &self.stop, MEMBER_PLACEHOLDERS),
            ("start", &self.start, MEMBER_PLACEHOLDERS),
            ("join", &self.join, &["name", "host", "options"]),
            ("recover", &self.recover, MEMBER_PLACEHOLDERS),
            ("namespace", &self.namespace, &[]),
        ] {
            let Some(text) = text else { continue };
            if is_systemd {
                refuse(key, "not used with deployment = \"systemd\"; remove it");
            } else if let Some(message) = template_error(text, placeholders) {
                refuse(key, &message);
            }
        }
        match &self.unit {
            Some(_) if !is_systemd => refuse("unit", "needs deployment = \"systemd\""),
            Some(unit) if !is_unit_name(unit) => refuse(
                "unit",
                "expected the name of a service: letters, digits and -_.@",
            ),
            _ => {}
        }
        hosts.deployment = match hosts.deployment {
            Deployment::Systemd { unit } => Deployment::Systemd {
                unit: self
                    .unit
                    .unwrap_or(unit)
                    .trim_end_matches(".service")
                    .to_owned(),
            },
            Deployment::Custom(preset) => Deployment::Custom(CommandTemplates {
                data_dir: self.data_dir.or(preset.data_dir),
                stop: self.stop.or(preset.stop),
                start: self.start.or(preset.start),
                join: self.join,
                recover: self.recover,
            }),
        };
        hosts.namespace = self.namespace.or(hosts.namespace);
        hosts
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MachineSection {
    name: String,
    aliases: Vec<String>,
}

pub fn aliases(sections: Vec<MachineSection>, errors: &mut KeyErrors) -> HostAliases {
    let hosts: Vec<Vec<String>> = sections
        .into_iter()
        .map(|host| [vec![host.name], host.aliases].concat())
        .collect();
    let mut owners = BTreeMap::new();
    for (index, names) in hosts.iter().enumerate() {
        for (position, name) in names.iter().map(|name| normalize_host(name)).enumerate() {
            let key = format!(
                "hosts[{index}].{}",
                if position == 0 { "name" } else { "aliases" }
            );
            let is_name = name.starts_with(|first: char| first.is_ascii_alphanumeric())
                && name
                    .chars()
                    .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter));
            let owner = *owners.entry(name.clone()).or_insert(index);
            if !is_name && name.parse::<std::net::IpAddr>().is_err() {
                errors.add(
                    key,
                    "expected a host name or an IP address, without a scheme or a port",
                );
            } else if owner != index {
                errors.add(
                    key,
                    format!("\"{name}\" is listed twice{ALSO_IN}hosts[{owner}]"),
                );
            }
        }
    }
    HostAliases::new(hosts)
}

fn preset(deployment: Option<&str>, kind: Kind) -> Result<ClusterHosts, String> {
    match deployment {
        None | Some("custom") => Ok(ClusterHosts::default()),
        Some("systemd") => match kind.packaged_unit() {
            Some(unit) => Ok(ClusterHosts {
                deployment: Deployment::Systemd {
                    unit: unit.to_owned(),
                },
                ..ClusterHosts::default()
            }),
            None => Err(format!(
                "Quorate cannot inspect a service of the kind {}; set stop and start instead",
                kind.as_str()
            )),
        },
        Some("kubeadm") if kind.is_part_of_kubeadm() => Ok(ClusterHosts {
            deployment: Deployment::Custom(CommandTemplates {
                data_dir: Some("/var/lib/etcd".to_owned()),
                stop: Some(KUBEADM_STOP.to_owned()),
                start: Some(KUBEADM_START.to_owned()),
                // The options belong into the manifest, and `kubeadm join` would add the member again.
                join: None,
                recover: None,
            }),
            namespace: Some("kube-system".to_owned()),
            ..ClusterHosts::default()
        }),
        Some("kubeadm") => Err(format!(
            "kubeadm does not run {}; set stop and start instead",
            kind.as_str()
        )),
        Some(other) => Err(format!(
            "expected \"systemd\", \"kubeadm\" or \"custom\"; found \"{other}\""
        )),
    }
}

/// Does not quote `text`: a command may contain a secret.
fn template_error(text: &str, allowed: &[&str]) -> Option<String> {
    if text.trim().is_empty() || text.chars().any(is_control_or_bidi) {
        return Some("expected one line of text without control characters".to_owned());
    }
    let unknown = placeholders(text).find(|name| !allowed.contains(name))?;
    let expected = match allowed {
        [] => "none".to_owned(),
        _ => format!("{{{}}}", allowed.join("} or {")),
    };
    Some(format!(
        "unknown placeholder {{{unknown}}}; expected {expected}"
    ))
}

/// Words in braces, except the shell's own `${word}`.
fn placeholders(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices('{').filter_map(move |(at, _)| {
        let (before, rest) = text.split_at(at);
        let (name, _) = rest.strip_prefix('{')?.split_once('}')?;
        let is_word = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphabetic() || c == '_');
        (is_word && !before.ends_with('$')).then_some(name)
    })
}
