//! Texts and commands for etcd: start a new member's process, and delete the data of a removed one.
//!
//! A recovery builds a member from a snapshot or from its own database. It never uses
//! `--force-new-cluster`: that keeps the IDs, so former members are not kept out, and it fails on a learner.

use quorate_deployments::{Reported, Target, etcd_options, listen_url, quoted, script};
use quorate_model::{
    Action, ClusterView, Deployment, ETCD_CLIENT_PORT, MachineAction, MachineTask, Member,
    MemberId, MemberView, NextStep, PeerAddress, Registration, Release, Role, TaskMember, TaskPeer,
};

use crate::text::RecoveryFacts;

pub(super) struct Etcd;

impl super::BackendTexts for Etcd {
    fn address_hint(&self) -> (&'static str, &'static str) {
        let hint = "Its peer URL, as in --initial-advertise-peer-urls.";
        (hint, "https://10.20.0.4:2380")
    }

    fn request(&self, _view: &ClusterView, action: &Action) -> Option<String> {
        matches!(action, Action::Snapshot)
            .then(|| "for a copy of the store of a voter that is in sync".to_owned())
    }

    fn notes(&self, view: &ClusterView, action: &Action) -> Option<Vec<String>> {
        match action {
            Action::AddLearner { address, .. } => Some(new_member(view, address)),
            Action::Remove { member } => Some(removed(view, member)),
            _ => None,
        }
    }

    fn join_task(
        &self,
        view: &ClusterView,
        address: &str,
        name: Option<&str>,
    ) -> Option<MachineTask> {
        let peers: Vec<Peer<'_>> = view.members.iter().map(Peer::from).collect();
        Some(join_task("", &peers, address, name))
    }

    fn new_machines<'a>(
        &self,
        with: &'a [String],
        former: &[Member],
    ) -> Result<Vec<Member>, &'a str> {
        new_machines(with, former)
    }

    fn raft_address_command(
        &self,
        leader: super::CommandEndpoint<'_>,
        member: &MemberId,
    ) -> Option<String> {
        let id = u64::from_str_radix(member.as_str(), 16).ok()?;
        let authority = leader
            .ca_file
            .map(|path| format!(" --cacert={}", quoted(path)));
        let endpoint = Reported::address(leader.address);
        let authority = authority.unwrap_or_default();
        Some(format!(
            "etcdctl --endpoints={endpoint}{authority} member update {id:x} --peer-urls=NEW_PEER_URL"
        ))
    }

    fn raft_address<'a>(&self, address: &'a str) -> Option<&'a str> {
        (address.starts_with("http://") || address.starts_with("https://")).then_some(address)
    }

    fn downgrade_command(&self, version: Option<&str>) -> Option<String> {
        Some(match version {
            Some(version) => format!("etcdctl downgrade enable {}", quoted(version)),
            None => "etcdctl downgrade cancel".to_owned(),
        })
    }

    fn local_address_repair(&self, member: &MemberView) -> Option<String> {
        let api = member.api_address.as_deref().map(PeerAddress::of);
        let host = api
            .filter(|api| !api.is_local())
            .map_or("ADDRESS", |api| api.host);
        let local = member.address.split(',').next()?;
        let url = local.replacen(first_url(local).host, host, 1);
        Some(format!(
            "First restart it with `--listen-peer-urls={}`, and run `etcdctl member update {:x} --peer-urls={}`.",
            Reported::address(&listen_url(&url)),
            u64::from_str_radix(member.id.as_str(), 16).ok()?,
            Reported::address(&url)
        ))
    }

    fn can_bump_revision(&self, version: Option<&str>) -> bool {
        can_bump_revision(version)
    }

    fn recovery_notes(&self, facts: &RecoveryFacts<'_>) -> Vec<String> {
        vec![clients_note(facts)]
    }

    fn start_step(
        &self,
        members: &[&Member],
        new: &Member,
        registration: &Registration,
    ) -> Option<NextStep> {
        let peers: Vec<Peer<'_>> = members.iter().copied().map(Peer::from).collect();
        let task = join_task(new.id.as_str(), &peers, &new.address, None);
        Some(match registration.hosts.deployment {
            Deployment::Custom(_) => {
                NextStep::command(start_member(&peers, &new.address), etcd_options(&task))
            }
            Deployment::Systemd { .. } | Deployment::Kubeadm | Deployment::StatefulSet(_) => {
                let script = script(&task, &Target::of(registration));
                let text = format!(
                    "Run this on {}. It moves old data aside, writes the member's settings, and starts etcd. {}",
                    task.member.host,
                    script.hint().trim()
                );
                NextStep::command(text.trim_end(), script.paste())
            }
        })
    }
}

/// What the start command needs to know about a member.
#[derive(Clone, Copy, Debug)]
struct Peer<'a> {
    name: &'a str,
    /// Its peer URLs, separated by commas.
    address: &'a str,
    api_address: Option<&'a str>,
}

impl<'a> From<&'a Member> for Peer<'a> {
    fn from(member: &'a Member) -> Self {
        Self {
            name: &member.name,
            address: &member.address,
            api_address: member.api_address.as_deref(),
        }
    }
}

impl<'a> From<&'a MemberView> for Peer<'a> {
    fn from(member: &'a MemberView) -> Self {
        Self {
            name: &member.name,
            address: &member.address,
            api_address: member.api_address.as_deref(),
        }
    }
}

/// How to start a new member after it was added.
fn new_member(view: &ClusterView, address: &str) -> Vec<String> {
    let peers: Vec<Peer<'_>> = view.members.iter().map(Peer::from).collect();
    let address = address.trim().trim_end_matches('/');
    let start = start_member(&peers, address);
    vec![
        format!("Start the new member after you have added it, not before. {start}"),
        etcd_options(&join_task("", &peers, address, None)),
        "Do not pass these options to a packaged service. With deployment = \"systemd\" under [clusters.hosts], the new member's issue has a script that sets them.".to_owned(),
    ]
}

/// The sentences before the start command.
fn start_member(peers: &[Peer<'_>], address: &str) -> String {
    let host = first_url(address).host;
    let listen = listen_url(&client_url(&others(peers, address), address));
    format!(
        "Start etcd on {host} with these options and an empty data directory. Keep all other options of the member that it replaces, or copy them from another member, such as --data-dir, --listen-metrics-urls and the certificate options. In --listen-client-urls, the member's own address is {listen}; keep 127.0.0.1 if it is listed."
    )
}

/// Whether a note is a shell command and not a sentence.
#[must_use]
pub fn is_command(note: &str) -> bool {
    note.starts_with("etcd --")
}

/// What a removal stops, and what to clean up.
fn removed(view: &ClusterView, id: &MemberId) -> Vec<String> {
    let name = view.name_of(id);
    let address = view.member(id).map_or("", |member| member.address.as_str());
    vec![
        format!(
            "Clients that use only {name} stop working, such as the Kubernetes API server on its machine."
        ),
        format!(
            "If {name} is running at {address}, its process stops within seconds. Make sure that nothing starts it again, and delete its data directory (--data-dir, by default {name}.etcd)."
        ),
        "To add it again later, empty its data directory first. It then gets a new ID.".to_owned(),
    ]
}

fn others<'a>(peers: &[Peer<'a>], address: &str) -> Vec<Peer<'a>> {
    let others = peers.iter().filter(|peer| peer.address != address);
    others.copied().collect()
}

fn first_url(address: &str) -> PeerAddress<'_> {
    PeerAddress::of(address.split(',').next().unwrap_or_default())
}

fn client_url(others: &[Peer<'_>], address: &str) -> String {
    let PeerAddress { host, port } = first_url(address);
    let scheme = client_scheme(others);
    let port = client_port(others, port);
    format!("{scheme}://{host}:{port}")
}

/// The start of the member at `address`. `peers` may contain that member.
fn join_task(job: &str, peers: &[Peer<'_>], address: &str, name: Option<&str>) -> MachineTask {
    let others = others(peers, address);
    let member = TaskMember {
        name: name.map_or_else(|| new_name(&others, first_url(address)), str::to_owned),
        host: PeerAddress::host_of(address).to_owned(),
        raft_address: Some(address.to_owned()),
        api_address: Some(client_url(&others, address)),
        is_new: true,
        has_open_raft_port: false,
    };
    let action = MachineAction::Join {
        peers: others.iter().map(task_peer).collect(),
        is_name_chosen: name.is_some(),
    };
    MachineTask::new(job, member, action)
}

/// The members that a new one at `address` must list when it starts.
pub(crate) fn other_peers(view: &ClusterView, address: &str) -> Vec<TaskPeer> {
    let peers: Vec<Peer<'_>> = view.members.iter().map(Peer::from).collect();
    others(&peers, address).iter().map(task_peer).collect()
}

fn task_peer(peer: &Peer<'_>) -> TaskPeer {
    TaskPeer {
        name: peer.name.to_owned(),
        address: peer.address.to_owned(),
    }
}

/// A name derived from the host that no other member has.
fn new_name(others: &[Peer<'_>], address: PeerAddress<'_>) -> String {
    let label = address.host.split('.').next().unwrap_or_default();
    let base = if address.has_dns_name() && !label.is_empty() {
        label.to_owned()
    } else {
        let plain = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
        let host: String = address.host.chars().map(plain).collect();
        format!("etcd-{}", host.trim_matches('-'))
    };
    let taken = |name: &str| others.iter().any(|peer| peer.name == name);
    let with_port = format!("{base}-{}", address.port.unwrap_or_default());
    [base, with_port.clone()]
        .into_iter()
        .find(|name| !taken(name))
        .unwrap_or_else(|| format!("{with_port}-new"))
}

fn client_scheme(others: &[Peer<'_>]) -> &'static str {
    let mut api_addresses = others.iter().filter_map(|peer| peer.api_address);
    if api_addresses.any(|api| api.starts_with("https:")) {
        "https"
    } else {
        "http"
    }
}

/// Follows the pattern of the other members. The ports of a single one may have none, because it has moved;
/// then it is the port below the peer port, as by default.
fn client_port(others: &[Peer<'_>], peer_port: Option<u16>) -> u16 {
    /// Ports that are this close were chosen together.
    const NEAR: i32 = 10;
    // The peer port of each member, and the distance to its client port.
    let known: Vec<(i32, i32)> = others
        .iter()
        .filter_map(|other| {
            let peer = i32::from(first_url(other.address).port?);
            let client = i32::from(PeerAddress::of(other.api_address?).port?);
            Some((peer, client - peer))
        })
        .collect();
    let Some(own) = peer_port.filter(|_| !known.is_empty()).map(i32::from) else {
        return ETCD_CLIENT_PORT;
    };
    let is_default = own - 1 == i32::from(ETCD_CLIENT_PORT);
    let same_port = known.iter().find(|(peer, _)| *peer == own);
    let shared = known
        .iter()
        .find(|(_, distance)| known.iter().filter(|(_, other)| other == distance).count() > 1);
    let near = known.iter().find(|(peer, distance)| {
        !is_default && (distance.abs() <= NEAR || (peer - own).abs() <= NEAR)
    });
    let distance = same_port
        .or(shared)
        .or(near)
        .map_or(-1, |(_, distance)| *distance);
    u16::try_from(own + distance)
        .ok()
        .filter(|port| *port > 0)
        .unwrap_or(ETCD_CLIENT_PORT)
}

/// Each entry is a peer URL, or `NAME=URL`. A former member's URL keeps its name and its client URL.
fn new_machines<'a>(with: &'a [String], former: &[Member]) -> Result<Vec<Member>, &'a str> {
    let mut members: Vec<Member> = Vec::new();
    for entry in with {
        let (name, address) = entry
            .split_once('=')
            .map_or((None, entry.as_str()), |(name, url)| (Some(name), url));
        let url = first_url(address);
        let peers: Vec<Peer<'_>> = former.iter().chain(&members).map(Peer::from).collect();
        let same = former.iter().find(|member| member.address == address);
        let name = name
            .map(str::to_owned)
            .or(same.map(|member| member.name.clone()));
        let name = name.unwrap_or_else(|| new_name(&peers, url));
        let is_repeated = members
            .iter()
            .any(|member| member.address == address || member.name == name);
        if !address.starts_with("http") || url.port.is_none() || name.is_empty() || is_repeated {
            return Err(entry);
        }
        let api_address = same.and_then(|member| member.api_address.clone());
        members.push(Member {
            id: same.map_or_else(|| name.as_str().into(), |member| member.id.clone()),
            api_address: api_address.or_else(|| Some(client_url(&peers, address))),
            name,
            address: address.to_owned(),
            zone: None,
            role: Role::Voter,
            wanted_role: None,
        });
    }
    Ok(members)
}

/// The option exists since 3.4.27 and 3.5.10.
fn can_bump_revision(version: Option<&str>) -> bool {
    version
        .and_then(Release::parse)
        .is_none_or(|release| match release.series() {
            (3, 4) => release.patch() >= 27,
            (3, 5) => release.patch() >= 10,
            series => series > (3, 5),
        })
}

fn clients_note(facts: &RecoveryFacts<'_>) -> String {
    let why = match facts.revision_bump {
        Some(_) => {
            "The revision rises far above the old one, which ends all watches, but login tokens from before may hang."
        }
        None => {
            "This version cannot raise the revision, so their caches would stay wrong without any error."
        }
    };
    format!(
        "Afterwards restart the clients, such as the Kubernetes API servers and controllers. {why}"
    )
}

#[cfg(test)]
mod tests;
