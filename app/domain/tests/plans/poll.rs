//! What a driver would report about the model.

use quorate_model::{
    Answer, Capability, Kind, Member, Membership, NodeReport, Note, Observation, Progress,
    ResponseDetails, ResponseStatus, Role, SelfReport, StoreSize, Term, Timestamp, Unseal,
    UnsealProgress, Verb,
};

use crate::cluster::{Cluster, Node, Process};

pub const COMMIT_INDEX: u64 = 1_000_000;

pub fn observe(cluster: &Cluster, now: Timestamp) -> Observation {
    let still_runs = |node: &Node| node.is_removed && node.runs();
    // OpenZiti lists every connected node as a learner.
    let is_listed =
        |node: &Node| node.is_member || cluster.kind == Kind::Openziti && still_runs(node);
    let members = || cluster.nodes.iter().filter(|node| is_listed(node));
    let removed = cluster
        .nodes
        .iter()
        .filter(|node| still_runs(node) && !is_listed(node));
    let notes = removed.map(|node| Note::RemovedStillRunning {
        member: node.id(),
        address: node.address(),
    });
    let followers = members().filter(|node| cluster.leader.is_some() && node.runs());
    let progress = followers.map(|node| {
        let progress = Progress {
            last_index: Some(last_index(node)),
            last_contact_ms: Some(0),
            ..Progress::default()
        };
        (node.id(), progress)
    });
    Observation {
        kind: cluster.kind,
        program: None,
        version: cluster
            .leader
            .map(|leader| cluster.nodes[leader].version.to_owned()),
        taken_at: now,
        membership: Some(Membership::simple(members().map(member).collect())),
        membership_remembered: !members().any(Node::runs),
        nodes: members().map(|node| report(cluster, node, now)).collect(),
        progress: progress.collect(),
        notes: notes.collect(),
        capabilities: capabilities(cluster),
    }
}

pub fn instance(cluster: &Cluster, node: &Node) -> Option<String> {
    let is_reported = cluster.reports_start() && node.runs();
    is_reported.then(|| node.starts.to_string())
}

pub fn member(node: &Node) -> Member {
    Member {
        id: node.id(),
        name: node.id().0,
        address: node.address(),
        api_address: Some(node.address()),
        zone: Some(node.zone.to_owned()),
        role: if node.is_voter() {
            Role::Voter
        } else {
            Role::Learner
        },
        wanted_role: (node.asks_for_vote() && !node.votes).then_some(Role::Voter),
    }
}

fn last_index(node: &Node) -> u64 {
    if node.is_catching_up { 1 } else { COMMIT_INDEX }
}

fn report(cluster: &Cluster, node: &Node, now: Timestamp) -> NodeReport {
    let (answer, status) = match node.process {
        Process::Stopped => (
            Answer::Silent("refused".to_owned()),
            ResponseStatus::Refused,
        ),
        Process::Sealed => (Answer::Sealed, ResponseStatus::Sealed),
        Process::Running => (Answer::Answered, ResponseStatus::Ok),
    };
    let keys = Unseal::Keys(UnsealProgress {
        entered: 0,
        needed: 3,
    });
    NodeReport {
        id: node.id(),
        asked: Some(node.address()),
        answer,
        response: ResponseDetails {
            unseal: (node.process == Process::Sealed).then_some(keys),
            ..ResponseDetails::new(status)
        },
        at: now,
        says: node.runs().then(|| self_report(cluster, node)),
    }
}

fn self_report(cluster: &Cluster, node: &Node) -> SelfReport {
    let leader = cluster.leader.map(|leader| cluster.nodes[leader].id());
    let index = Some(last_index(node));
    let store = StoreSize {
        bytes: if node.defragmentations == 0 {
            900_000_000
        } else {
            100_000_000
        },
        bytes_in_use: 100_000_000,
        quota_bytes: 8_000_000_000,
    };
    SelfReport {
        claims_leadership: leader == Some(node.id()),
        names_leader: leader,
        term: Some(Term(cluster.term)),
        last_index: index,
        commit_index: index,
        applied_index: index,
        instance: instance(cluster, node).filter(|_| cluster.kind == Kind::Agent),
        version: Some(node.version.to_owned()),
        store: (cluster.kind == Kind::Etcd).then_some(store),
        ..SelfReport::default()
    }
}

fn capabilities(cluster: &Cluster) -> Vec<Capability> {
    let capability = |action| Capability {
        action,
        supported: match action {
            Verb::AddLearner | Verb::Promote => cluster.kind != Kind::Vault,
            Verb::Demote => !matches!(cluster.kind, Kind::Vault | Kind::Etcd),
            Verb::Defragment => cluster.kind == Kind::Etcd,
            _ => matches!(action, Verb::Remove | Verb::Transfer | Verb::Snapshot),
        },
        note: None,
        target: action != Verb::Transfer || !cluster.picks_successor(),
        adds_download: false,
    };
    Verb::ALL.map(capability).into()
}
