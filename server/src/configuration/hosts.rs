//! `[clusters.hosts]`: the shell commands that plans print for the machines of the members.
//! `[[hosts]]`: the names of one machine.

use std::collections::BTreeMap;

use quorate_model::{HostAliases, HostCommands, Kind, is_control_or_bidi, normalize_host};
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
    data_dir: Option<String>,
    stop: Option<String>,
    start: Option<String>,
    join: Option<String>,
    recover: Option<String>,
    namespace: Option<String>,
}

impl HostsSection {
    /// `path` is the key of the cluster.
    pub fn commands(self, kind: Kind, path: &str, errors: &mut KeyErrors) -> HostCommands {
        let preset = preset(self.deployment.as_deref(), kind).unwrap_or_else(|message| {
            errors.add(format_args!("{path}.hosts.deployment"), message);
            HostCommands::default()
        });
        let mut checked = |key: &str, text: Option<String>, placeholders: &[&str]| {
            if let Some(message) = text
                .as_deref()
                .and_then(|template| template_error(template, placeholders))
            {
                errors.add(format_args!("{path}.hosts.{key}"), message);
            }
            text
        };
        HostCommands {
            data_dir: checked("data_dir", self.data_dir, MEMBER_PLACEHOLDERS).or(preset.data_dir),
            stop: checked("stop", self.stop, MEMBER_PLACEHOLDERS).or(preset.stop),
            start: checked("start", self.start, MEMBER_PLACEHOLDERS).or(preset.start),
            join: checked("join", self.join, &["name", "host", "options"]),
            recover: checked("recover", self.recover, MEMBER_PLACEHOLDERS),
            namespace: checked("namespace", self.namespace, &[]).or(preset.namespace),
            aliases: HostAliases::default(),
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

fn preset(deployment: Option<&str>, kind: Kind) -> Result<HostCommands, String> {
    match deployment {
        None | Some("custom") => Ok(HostCommands::default()),
        Some("kubeadm") if kind.is_part_of_kubeadm() => Ok(HostCommands {
            data_dir: Some("/var/lib/etcd".to_owned()),
            stop: Some(KUBEADM_STOP.to_owned()),
            start: Some(KUBEADM_START.to_owned()),
            // The options belong into the manifest, and `kubeadm join` would add the member again.
            join: None,
            recover: None,
            namespace: Some("kube-system".to_owned()),
            aliases: HostAliases::default(),
        }),
        Some("kubeadm") => Err(format!(
            "kubeadm does not run {}; set stop and start instead",
            kind.as_str()
        )),
        Some(other) => Err(format!(
            "expected \"custom\" or \"kubeadm\"; found \"{other}\""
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
