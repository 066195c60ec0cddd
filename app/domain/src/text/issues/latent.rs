//! Faults that show only at the next election or restart. A link is the names of the member that
//! connects and of the one that it connects to.

use quorate_model::{Kind, NextStep, Statement};

use super::say;
use crate::text::listed;

/// How many links a sentence names.
const NAMED_LINKS: usize = 3;

pub(crate) fn raft_address_unreachable(name: &str, address: &str, update: NextStep) -> Statement {
    let open = format!(
        "Otherwise, open that port to the other members, and check the peer certificate of {name}."
    );
    Statement::new(
        format!(
            "The other members cannot reach {name} at its peer URL {address}. It takes part only through its own connections, so an election may fail."
        ),
        vec![update, NextStep::manual(open)],
    )
}

pub(crate) fn links_down(links: &[[&str; 2]]) -> Statement {
    let describe = |&[from, to]: &[&str; 2]| {
        if links.contains(&[to, from]) {
            (from <= to).then(|| format!("{from} and {to} cannot reach each other"))
        } else {
            Some(format!("{from} cannot reach {to}"))
        }
    };
    let mut parts: Vec<String> = links.iter().filter_map(describe).collect();
    if parts.len() > NAMED_LINKS {
        parts.truncate(NAMED_LINKS);
        parts.push("more links are down".to_owned());
    }
    say(
        format!(
            "{}. Replication works, but the next election may fail.",
            parts.join("; ")
        ),
        "Check the firewalls, routes and DNS between these members. Each must reach the peer port of all others.",
    )
}

pub(crate) fn no_election(from: &str, to: &str) -> String {
    format!(
        "{from} cannot reach {to}, so the remaining voters may fail to elect a leader. Repair that connection first."
    )
}

pub(crate) fn target_not_connected(from: &str, to: &str, target: &str) -> String {
    format!("{from} cannot reach {to}, so the cluster may lose a voter if {target} leads.")
}

pub(crate) fn seal_unusable(seal: &str) -> Statement {
    say(
        format!(
            "The leader cannot use its {seal} seal: a trial snapshot was cut off. A node that restarts now would not unseal."
        ),
        "Restart no node. Bring the key service back, or restore the nodes' access to it. The leader's log has the error.",
    )
}

pub(crate) fn seal_test_timed_out(seal: &str) -> Statement {
    say(
        format!(
            "A trial snapshot timed out, so the leader may not reach the key service of its {seal} seal. A node that restarts now might not unseal."
        ),
        "Restart no node. Check the key service, and the load of the leader.",
    )
}

pub(crate) fn forces_new_cluster(name: &str) -> Statement {
    say(
        format!(
            "{name} runs with --force-new-cluster. If it starts with that option again, it forms a cluster of its own."
        ),
        &format!(
            "Remove the option from its settings. Then restart {name} while all other members work. Quorate cannot see the edit, so an administrator has to force that one maintenance."
        ),
    )
}

pub(crate) fn v2_store_has_data() -> Statement {
    say(
        "The v2 store of etcd has data. No snapshot contains it, so Quorate can neither recover this cluster nor upgrade it to 3.6.",
        "Move its clients and their data to the v3 API; Patroni has the section etcd3 for that. Then delete each top-level key with `ETCDCTL_API=2 etcdctl rm --recursive KEY`. Quorate sees the result only while a member runs with enable-v2.",
    )
}

pub(crate) fn recovery_loses_v2_store() -> String {
    "The v2 store of etcd has data, and a recovery by Quorate would lose all of it. Bring voters back, or follow \"etcd: keep the v2 store\" in the recovery runbook.".to_owned()
}

pub(crate) fn products_differ(names: &[&str], other: Kind, leading: Kind) -> Statement {
    let verb = if names.len() == 1 { "runs" } else { "run" };
    let names = listed(names);
    let other = other.title();
    let leading = leading.title();
    say(
        format!(
            "The leader runs {leading}, but {names} {verb} {other}. After a change of leader, the nodes of one product can crash on the entries of the other."
        ),
        &format!(
            "Keep the leader running. Remove {names}, and add empty nodes that run {leading} instead."
        ),
    )
}
