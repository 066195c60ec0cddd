//! The script that builds an etcd member from a snapshot or from its own database. It is never
//! `--force-new-cluster`: that keeps the IDs, so former members are not kept out, and it fails on a learner.

use quorate_model::{Member, Release, Role};

use super::{Peer, client_url, first_url, listen_url, new_name};
use crate::text::{RecoveryFacts, Reported, Script, StartOptions, quoted};

/// Each entry is a peer URL, or `NAME=URL`. A former member's URL keeps its name and its client URL.
pub(super) fn new_machines<'a>(
    with: &'a [String],
    former: &[Member],
) -> Result<Vec<Member>, &'a str> {
    let mut members: Vec<Member> = Vec::new();
    for entry in with {
        let (name, address) = entry
            .split_once('=')
            .map_or((None, entry.as_str()), |(name, url)| (Some(name), url));
        let url = first_url(address);
        let peers: Vec<Peer<'_>> = former.iter().chain(&members).map(Peer::from).collect();
        let same = former.iter().find(|it| it.address == address);
        let name = name.map(str::to_owned).or(same.map(|it| it.name.clone()));
        let name = name.unwrap_or_else(|| new_name(&peers, url));
        let is_repeated = members
            .iter()
            .any(|it| it.address == address || it.name == name);
        if !address.starts_with("http") || url.port.is_none() || name.is_empty() || is_repeated {
            return Err(entry);
        }
        let api_address = same.and_then(|it| it.api_address.clone());
        members.push(Member {
            id: same.map_or_else(|| name.as_str().into(), |it| it.id.clone()),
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
pub(super) fn can_bump_revision(version: Option<&str>) -> bool {
    version
        .and_then(Release::parse)
        .is_none_or(|it| match it.series() {
            (3, 4) => it.patch() >= 27,
            (3, 5) => it.patch() >= 10,
            series => series > (3, 5),
        })
}

pub(super) fn tool(facts: &RecoveryFacts<'_>) -> &'static str {
    let release = facts.version.and_then(Release::parse);
    if release.is_some_and(|release| release.series() < (3, 5)) {
        "etcdctl"
    } else {
        "etcdutl"
    }
}

pub(super) fn restore(script: &mut Script<'_>) -> (String, String) {
    let (facts, name) = (script.facts, script.name());
    let address = script
        .member
        .map(|it| it.address.as_str())
        .unwrap_or_default();
    let tool = tool(facts);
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
            .map(|it| format!("--bump-revision {it} --mark-compacted")),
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

pub(super) fn clients_note(facts: &RecoveryFacts<'_>) -> String {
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
