//! Texts and commands for etcd: start a new member's process, and delete the data of a removed one.
//!
//! A recovery builds a member from a snapshot or from its own database. It never uses
//! `--force-new-cluster`: that keeps the IDs, so former members are not kept out, and it fails on a learner.

use quorate_model::{
    Action, ClusterView, ETCD_CLIENT_PORT, Member, MemberId, MemberView, NextStep, PeerAddress,
    Release, Role,
};

use crate::text::{
    HostTemplates, PLACEHOLDER, RecoveryFacts, Reported, Script, StartOptions, command::quoted,
};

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
        let others = others(&peers, address);
        let host = first_url(address);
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

    fn recovery_tool(&self, facts: &RecoveryFacts<'_>) -> Option<&'static str> {
        Some(restore_tool(facts))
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

    fn rewrite(&self, script: &mut Script<'_>) -> (String, String) {
        restore(script)
    }

    fn recovery_notes(&self, facts: &RecoveryFacts<'_>) -> Vec<String> {
        vec![clients_note(facts)]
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
    let scheme = client_scheme(others);
    let port = client_port(others, port);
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

fn restore_tool(facts: &RecoveryFacts<'_>) -> &'static str {
    let release = facts.version.and_then(Release::parse);
    if release.is_some_and(|release| release.series() < (3, 5)) {
        "etcdctl"
    } else {
        "etcdutl"
    }
}

fn restore(script: &mut Script<'_>) -> (String, String) {
    let facts = script.facts;
    let name = script.name();
    let address = script
        .member
        .map(|member| member.address.as_str())
        .unwrap_or_default();
    let tool = restore_tool(facts);
    let members = facts.recovery.members.iter();
    let cluster = members.map(|member| (member.name.as_str(), member.address.as_str()));
    let identity = StartOptions::default()
        .with("--name", &Reported::name(name))
        .with("--initial-cluster", &Reported::members(cluster))
        .with("--initial-advertise-peer-urls", &Reported::address(address));
    // A database that is no snapshot has no checksum at its end.
    let source = facts.snapshot_file().map_or_else(
        || r#""$data/member/snap/db" --skip-hash-check"#.to_owned(),
        |file| quoted(&file),
    );
    let mut command = vec![format!(
        r#"{tool} snapshot restore {source} --data-dir "$aside/new""#
    )];
    command.push(identity.join(" \\\n  "));
    // The token determines the new IDs.
    command.push(format!("--initial-cluster-token {}", facts.token));
    command.extend(
        facts
            .revision_bump
            .map(|bump| format!("--bump-revision {bump} --mark-compacted")),
    );
    script
        .check_snapshot()
        .stop_again()
        .note_owner()
        .make_aside();
    script.line(command.join(" \\\n  "));
    script.line(r#"[ ! -e "$data/member" ] || mv "$data/member" "$aside""#);
    script
        .line(r#"mv "$aside/new/member" "$data""#)
        .line(r#"chown -R "$owner" "$data/member""#);
    let listen: Vec<String> = address.split(',').map(listen_url).collect();
    let client = script.api_address();
    let options = identity
        .with("--listen-peer-urls", &Reported::address(&listen.join(",")))
        .with("--advertise-client-urls", &Reported::address(client));
    script.start_with(Some(&options));
    let tool = match facts.version {
        Some(version) => format!("It needs {tool} of version {version}."),
        None => format!("It needs {tool} in the version of etcd."),
    };
    let waits = match facts.recovery.members.len() {
        1 => "",
        _ => {
            " Take the scripts of all machines from this plan, because another plan has another token. The start may not return until a majority runs: go on with the next machine meanwhile."
        }
    };
    let from = if facts.snapshot.is_some() {
        "the snapshot"
    } else {
        "its own data"
    };
    (
        format!("Rebuild {name} from {from}, and start it"),
        format!("{tool}{waits}"),
    )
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
