//! Compares a task, which comes from the server, with what the machine has reported.

use std::{collections::BTreeSet, net::IpAddr};

use quorate_model::{
    Installation, Kind, MachineAction, MachineTask, TaskMember, is_same_host, normalize_host,
};
use url::Url;

use crate::{Program, refuse, report::shown};

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Address {
    host: String,
    port: u16,
    has_tls: bool,
}

impl Address {
    /// Only a scheme, a host and a port: programs disagree about the host of `https://a\@b`.
    fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("https", text));
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.:[]".contains(letter);
        if !matches!(scheme, "http" | "https") || !rest.trim_end_matches('/').chars().all(is_plain)
        {
            return None;
        }
        let url = Url::parse(&format!("{scheme}://{rest}")).ok()?;
        Some(Self {
            host: normalize_host(url.host_str()?),
            port: url.port_or_known_default()?,
            has_tls: scheme == "https",
        })
    }

    fn all(urls: impl IntoIterator<Item = impl AsRef<str>>) -> BTreeSet<Self> {
        urls.into_iter()
            .filter_map(|url| Self::parse(url.as_ref().trim()))
            .collect()
    }

    fn ip(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }

    fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.ip().is_some_and(|ip| ip.is_loopback())
    }
}

/// A URL of the setting `key`, without a password or a path.
pub fn origin(key: &str, url: &str) -> crate::Result<String> {
    let (scheme, rest) = url.split_once("://").unwrap_or(("https", url));
    let authority = rest
        .rsplit('@')
        .next()
        .and_then(|text| text.split('/').next());
    let origin = format!("{scheme}://{}", authority.unwrap_or_default());
    match Address::parse(&origin) {
        Some(_) => Ok(origin),
        None => refuse(format!(
            "The address of {key} is not an HTTP or HTTPS address. Correct it."
        )),
    }
}

/// Checks that this service is the member of `task`, and that the task can work with its settings.
///
/// # Errors
/// What does not fit, and what to do.
pub fn verify(kind: Kind, installation: &Installation, task: &MachineTask) -> Result<(), String> {
    let is_etcd = Program::of(kind).map_err(|refusal| refusal.0)? == Program::Etcd;
    let member = &task.member;
    if normalize_host(&member.host) != normalize_host(&installation.host) {
        return Err(format!(
            "The task is for another machine, {}.",
            shown(&member.host)
        ));
    }
    if let MachineAction::Join { .. } = task.action
        && is_etcd
    {
        return verify_etcd_join(installation, member);
    }
    // A pod is the member by its name, and its scripts send keys and snapshots only to its loopback address.
    let is_pod = installation.pod.is_some();
    if !is_pod {
        verify_identity(installation, member)?;
    }
    let unit = &installation.unit;
    let seal = installation.seal.as_deref().unwrap_or_default();
    match &task.action {
        MachineAction::KeepOff
        | MachineAction::Retire
        | MachineAction::Start
        | MachineAction::Restart
        | MachineAction::Reboot
        | MachineAction::Join { .. }
        | MachineAction::Reach
        | MachineAction::Empty
        | MachineAction::SwitchBack { .. } => Ok(()),
        MachineAction::ScaleDown { .. } if is_pod => Ok(()),
        MachineAction::Rebuild { .. } if is_etcd => Ok(()),
        MachineAction::WritePeers { id } if !is_etcd => match &installation.member_name {
            Some(own) if own != id => Err(format!(
                "{unit} has the node_id {own}, but the member has {}. Correct the settings.",
                shown(id)
            )),
            _ => Ok(()),
        },
        MachineAction::Load {
            has_shamir_seal, ..
        } if !seal.is_empty() && *has_shamir_seal != (seal == "shamir") => Err(format!(
            "{unit} has the seal {seal}, but the snapshot needs {}. Give it the seal of the cluster that took the snapshot.",
            if *has_shamir_seal {
                "unseal keys"
            } else {
                "auto-unseal"
            }
        )),
        MachineAction::Load { .. }
        | MachineAction::Unseal { .. }
        | MachineAction::RequestJoin { .. }
            if !is_etcd =>
        {
            if is_pod {
                Ok(())
            } else {
                verify_own_api(installation, member)
            }
        }
        action => Err(format!("{} has no task {}.", kind.as_str(), action.name())),
    }
}

fn verify_identity(installation: &Installation, member: &TaskMember) -> Result<(), String> {
    let host = normalize_host(&installation.host);
    let hostname = normalize_host(&installation.hostname);
    let is_same = |planned: &Address, own: &Address| {
        // ssh has reached this machine at the planned host. That counts unless the settings name another one.
        let is_other_spelling = planned.host == host
            && !own.is_loopback()
            && (planned.ip().is_some() != own.ip().is_some() || is_same_host(&own.host, &hostname));
        planned.port == own.port && (is_same_host(&planned.host, &own.host) || is_other_spelling)
    };
    let fits = |planned: &str, own: &[String]| {
        let own = Address::all(own);
        Address::all(planned.split(','))
            .iter()
            .any(|planned| own.iter().any(|own| is_same(planned, own)))
    };
    let api = member.api_address.as_deref().unwrap_or_default();
    // The Raft address decides, because all members may advertise one load balancer.
    let (planned, own) = match &member.raft_address {
        Some(raft) => (raft.as_str(), &installation.raft_addresses),
        None => (api, &installation.api_addresses),
    };
    // The address in the membership can change without the settings.
    let has_moved = !member.is_new
        && installation.member_name.as_ref() == Some(&member.name)
        && fits(api, &installation.api_addresses);
    if fits(planned, own) || has_moved {
        return Ok(());
    }
    Err(format!(
        "{} advertises {}, but the member is at {}. Correct its settings or the address, or set `unit` in [clusters.hosts].",
        installation.unit,
        own.join(","),
        shown(planned)
    ))
}

/// The planned URLs become those of the membership, so another spelling may not fit the certificate.
fn verify_etcd_join(installation: &Installation, member: &TaskMember) -> Result<(), String> {
    let unit = &installation.unit;
    let planned = member.raft_address.as_deref().unwrap_or_default();
    if Address::all(planned.split(',')) != Address::all(&installation.raft_addresses) {
        return Err(format!(
            "{unit} advertises {}, but the plan adds {}. Use the advertised address, or correct initial-advertise-peer-urls.",
            installation.raft_addresses.join(","),
            shown(planned)
        ));
    }
    Ok(())
}

/// Keys and snapshots go to this address, so its host must match exactly: `h1.evil.example` is not `h1`.
fn verify_own_api(installation: &Installation, member: &TaskMember) -> Result<(), String> {
    let text = member.api_address.as_deref().unwrap_or_default();
    let is_own = Address::parse(text)
        .filter(|_| text.contains("://"))
        .is_some_and(|api| {
            let is_this_machine = api.host == normalize_host(&installation.host)
                || Address::all(&installation.raft_addresses)
                    .iter()
                    .any(|own| own.host == api.host);
            (api.has_tls || installation.certificate_file.is_none())
                && Address::all(&installation.api_addresses).iter().any(|own| {
                    *own == api
                        || is_this_machine
                            && !own.is_loopback()
                            && (own.port, own.has_tls) == (api.port, api.has_tls)
                })
        });
    if is_own {
        return Ok(());
    }
    Err(format!(
        "The task would send its request to {}, but {} is at {}. Check api_addr, and the member's address in Quorate.",
        shown(text),
        installation.unit,
        installation.api_addresses.join(",")
    ))
}
