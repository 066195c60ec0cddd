//! `[clusters.hosts]`: how the members are stopped and started.
//! `[[hosts]]`: the names of one machine.

use std::collections::BTreeMap;

use quorate_model::{
    ClusterHosts, CommandTemplates, Deployment, HostAliases, Kind, StatefulSet, is_control_or_bidi,
    is_kubernetes_name, is_unit_name, normalize_host,
};
use serde::Deserialize;

use super::{KeyErrors, errors::ALSO_IN};

const MEMBER_PLACEHOLDERS: &[&str] = &["name", "host"];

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
    statefulset: Option<String>,
}

impl HostsSection {
    /// `path` is the key of the cluster.
    pub fn validate(self, kind: Kind, path: &str, errors: &mut KeyErrors) -> ClusterHosts {
        let mut refuse =
            |key: &str, message: &str| errors.add(format_args!("{path}.hosts.{key}"), message);
        let deployment = self.deployment(kind).unwrap_or_else(|message| {
            refuse("deployment", &message);
            Deployment::default()
        });
        let name = self.deployment.as_deref().unwrap_or("custom");
        let unused = format!("not used with deployment = \"{name}\"; remove it");
        for (key, text, placeholders) in [
            ("data_dir", &self.data_dir, MEMBER_PLACEHOLDERS),
            ("stop", &self.stop, MEMBER_PLACEHOLDERS),
            ("start", &self.start, MEMBER_PLACEHOLDERS),
            ("join", &self.join, &["name", "host", "options"]),
            ("recover", &self.recover, MEMBER_PLACEHOLDERS),
        ] {
            let Some(text) = text else { continue };
            if deployment.is_built_in() {
                refuse(key, &unused);
            } else if let Some(message) = template_error(text, placeholders) {
                refuse(key, &message);
            }
        }
        for (key, value, is_used) in [
            (
                "namespace",
                &self.namespace,
                matches!(name, "statefulset" | "custom"),
            ),
            ("statefulset", &self.statefulset, name == "statefulset"),
        ] {
            match value {
                None if name == "statefulset" => refuse(
                    key,
                    "missing; `kubectl get statefulsets --all-namespaces` shows it",
                ),
                Some(_) if !is_used => refuse(key, &unused),
                Some(value) if !is_kubernetes_name(value) => refuse(
                    key,
                    "expected a name of Kubernetes: small letters, digits and -",
                ),
                _ => {}
            }
        }
        match &self.unit {
            Some(_) if name != "systemd" => refuse("unit", "needs deployment = \"systemd\""),
            Some(unit) if !is_unit_name(unit) => refuse(
                "unit",
                "expected the name of a service: letters, digits and -_.@",
            ),
            _ => {}
        }
        ClusterHosts {
            namespace: (deployment == Deployment::Kubeadm)
                .then(|| "kube-system".to_owned())
                .or(self.namespace),
            deployment,
            ..ClusterHosts::default()
        }
    }

    fn deployment(&self, kind: Kind) -> Result<Deployment, String> {
        let unfit = |why: &str| {
            Err(format!(
                "{why} {}; set stop and start instead",
                kind.as_str()
            ))
        };
        match self.deployment.as_deref().unwrap_or("custom") {
            "custom" => Ok(Deployment::Custom(CommandTemplates {
                data_dir: self.data_dir.clone(),
                stop: self.stop.clone(),
                start: self.start.clone(),
                join: self.join.clone(),
                recover: self.recover.clone(),
            })),
            "systemd" => match kind.packaged_unit() {
                Some(packaged) => Ok(Deployment::Systemd {
                    unit: self
                        .unit
                        .as_deref()
                        .unwrap_or(packaged)
                        .trim_end_matches(".service")
                        .to_owned(),
                }),
                None => unfit("Quorate cannot inspect a service of the kind"),
            },
            "kubeadm" if kind.is_part_of_kubeadm() => Ok(Deployment::Kubeadm),
            "kubeadm" => unfit("kubeadm does not run"),
            "statefulset" if kind.has_scripts_for_pods() => {
                Ok(Deployment::StatefulSet(StatefulSet {
                    namespace: self.namespace.clone().unwrap_or_default(),
                    name: self.statefulset.clone().unwrap_or_default(),
                }))
            }
            "statefulset" => unfit("Quorate cannot inspect a pod of the kind"),
            other => Err(format!(
                "expected \"systemd\", \"kubeadm\", \"statefulset\" or \"custom\"; found \"{other}\""
            )),
        }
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

/// Does not quote `text`: a command may contain a secret.
fn template_error(text: &str, allowed: &[&str]) -> Option<String> {
    if text.trim().is_empty() || text.chars().any(is_control_or_bidi) {
        return Some("expected one line of text without control characters".to_owned());
    }
    let unknown = placeholders(text).find(|name| !allowed.contains(name))?;
    let expected = format!("{{{}}}", allowed.join("} or {"));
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
