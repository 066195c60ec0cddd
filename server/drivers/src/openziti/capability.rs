//! The actions that OpenZiti supports, and what users should know about them on this cluster.

use quorate_model::{Capability, Verb};

use super::{probe::NodeResponse, version::Version};

pub(super) fn capabilities(leader: Option<&NodeResponse>) -> Vec<Capability> {
    Verb::USUAL
        .into_iter()
        .chain([Verb::CheckIntegrity])
        .map(|action| Capability {
            action,
            supported: true,
            note: note(action, leader),
            target: true,
            adds_download: false,
        })
        .collect()
}

/// What users should know about an action on this cluster.
fn note(verb: Verb, leader: Option<&NodeResponse>) -> Option<String> {
    match verb {
        Verb::AddLearner => Some(
            "Enter the control address that the new controller advertises, tls:host:port. It must be running, trust the same root certificate, and belong to no other cluster."
                .to_owned(),
        ),
        Verb::Promote | Verb::Transfer => {
            let coarse = leader.is_some_and(|leader| {
                !leader.version().is_some_and(Version::reports_applied_index)
            });
            let coarse = coarse.then_some(
                "Before version 2.1, OpenZiti reports only the index of router data. This makes \"in sync\" less reliable.",
            );
            let preferred = preferred(leader).filter(|_| verb == Verb::Transfer);
            let sentences: Vec<String> = preferred
                .into_iter()
                .chain(coarse.map(str::to_owned))
                .collect();
            (!sentences.is_empty()).then(|| sentences.join(" "))
        }
        Verb::Snapshot => Some(
            "The snapshot stays on the leader's disk, next to its database. Only one per minute is possible."
                .to_owned(),
        ),
        _ => None,
    }
}

/// Preferred leaders take leadership back automatically.
fn preferred(leader: Option<&NodeResponse>) -> Option<String> {
    let rows = leader?.reported.rows.iter().flatten();
    let names: Vec<&str> = rows
        .filter(|row| row.preferred_leader && row.voter && row.connected)
        .map(|row| row.id.as_str())
        .collect();
    (!names.is_empty()).then(|| {
        format!(
            "{} is a preferred leader: any other leader transfers leadership back to it after about ten seconds.",
            names.join(" or ")
        )
    })
}
