//! Texts and commands for etcd: start a new member's process, and delete the data of a removed one.

use quorate_model::{
    Action, ClusterView, ETCD_CLIENT_PORT, Member, MemberId, MemberView, NextStep, PeerAddress,
};

use crate::text::{
    HostTemplates, PLACEHOLDER, RecoveryFacts, Reported, Script, StartOptions, command::quoted,
};

mod recovery;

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

    fn new_member(
        &self,
        view: &ClusterView,
        address: &str,
        name: Option<&str>,
        data_dir: Option<&str>,
    ) -> Option<super::NewMemberStart> {
        let peers: Vec<Peer<'_>> = view.members.iter().map(Peer::from).collect();
        let (others, host) = (others(&peers, address), first_url(address));
        let name = name.map_or_else(|| new_name(&others, host), str::to_owned);
        let options = start_options(&name, &others, address);
        let command = format!("etcd {}", options.join(" "));
        let listen = Reported::address(&listen_url(&client_url(&others, address)));
        let data_dir = data_dir.map(|template| {
            let path =
                HostTemplates::new(&name, PeerAddress::host_of(address)).fill(Some(template), None);
            let path = path.unwrap_or_else(|| format!("{PLACEHOLDER}DATA_DIRECTORY"));
            format!(" --data-dir {}", quoted(&path))
        });
        let data_dir = data_dir.unwrap_or_default();
        Some(super::NewMemberStart {
            options,
            command: format!("{command} --listen-client-urls {listen}{data_dir}"),
            explanation: "Keep the other options of the members, such as their certificates, and their other addresses in --listen-client-urls.".to_owned(),
            name,
        })
    }

    fn new_machines<'a>(
        &self,
        with: &'a [String],
        former: &[Member],
    ) -> Result<Vec<Member>, &'a str> {
        recovery::new_machines(with, former)
    }

    fn raft_address_command(
        &self,
        leader: super::Endpoint<'_>,
        member: &MemberId,
    ) -> Option<String> {
        let id = u64::from_str_radix(member.as_str(), 16).ok()?;
        let authority = leader
            .ca_file
            .map(|path| format!(" --cacert={}", quoted(path)));
        let (endpoint, authority) = (
            Reported::address(leader.address),
            authority.unwrap_or_default(),
        );
        Some(format!(
            "etcdctl --endpoints={endpoint}{authority} member update {id:x} --peer-urls=NEW_PEER_URL"
        ))
    }

    fn raft_address<'a>(&self, address: &'a str) -> Option<&'a str> {
        (address.starts_with("http://") || address.starts_with("https://")).then_some(address)
    }

    fn recovery_tool(&self, facts: &RecoveryFacts<'_>) -> Option<&'static str> {
        Some(recovery::tool(facts))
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
        recovery::can_bump_revision(version)
    }

    fn rewrite(&self, script: &mut Script<'_>) -> (String, String) {
        recovery::restore(script)
    }

    fn recovery_notes(&self, facts: &RecoveryFacts<'_>) -> Vec<String> {
        vec![recovery::clients_note(facts)]
    }

    fn start_step(&self, members: &[&Member], address: &str) -> Option<NextStep> {
        let peers: Vec<Peer<'_>> = members.iter().copied().map(Peer::from).collect();
        let command = start_command(&peers, address);
        Some(NextStep::command(start_member(&peers, address), command))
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
        start_command(&peers, address),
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
    let (scheme, port) = (client_scheme(others), client_port(others, port));
    format!("{scheme}://{host}:{port}")
}

/// The options that change for the member at `address`, as a command for a POSIX shell. `peers` may
/// contain that member. Options that etcd does not report are left out: a guessed data directory or
/// client listener would replace the one that the installation depends on.
fn start_command(peers: &[Peer<'_>], address: &str) -> String {
    let others = others(peers, address);
    let name = new_name(&others, first_url(address));
    format!("etcd {}", start_options(&name, &others, address).join(" "))
}

fn start_options(name: &str, others: &[Peer<'_>], address: &str) -> StartOptions {
    let client = client_url(others, address);
    let listen: Vec<String> = address.split(',').map(listen_url).collect();
    let cluster = others.iter().map(|peer| (peer.name, peer.address));
    let cluster = Reported::members(cluster.chain([(name, address)]));
    StartOptions::default()
        .with("--name", &Reported::name(name))
        .with("--initial-cluster-state", &Reported::name("existing"))
        .with("--initial-cluster", &cluster)
        .with("--initial-advertise-peer-urls", &Reported::address(address))
        .with("--listen-peer-urls", &Reported::address(&listen.join(",")))
        .with("--advertise-client-urls", &Reported::address(&client))
}

/// etcd listens on IP addresses only, not on names.
fn listen_url(url: &str) -> String {
    let parts = PeerAddress::of(url);
    if parts.has_dns_name() {
        url.replacen(parts.host, "0.0.0.0", 1)
    } else {
        url.to_owned()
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

#[cfg(test)]
mod tests;
