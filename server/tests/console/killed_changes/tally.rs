//! Compares the audit log with the requests that the clusters received.

use std::collections::BTreeMap;

use quorate_model::audit::{Entry, EntryKind, Outcome};

use super::{KillTest, simulated_cluster::Call};

/// The largest difference between the two clocks on one machine, in milliseconds.
const CLOCKS_DIFFER: i64 = 200;

/// Totals over all kills.
#[derive(Debug, Default)]
pub(super) struct Tally {
    intents: usize,
    pub(super) requests: usize,
    pub(super) carried_out: usize,
    succeeded: usize,
    unknown: usize,
    failed: usize,
}

/// Compares the log with what the clusters recorded.
pub(super) fn tally_outcomes(kill_test: &KillTest, entries: &[Entry]) -> Tally {
    let mut tally = Tally::default();
    for simulated in &kill_test.simulated_clusters {
        let calls = simulated.calls();
        let intents: Vec<&Entry> = entries
            .iter()
            .filter(|entry| entry.kind == EntryKind::Intent)
            .filter(|entry| {
                entry.cluster.as_ref().map(|name| name.as_str()) == Some(&simulated.name)
            })
            .collect();
        tally.intents += intents.len();
        tally.requests += calls.len();
        // A request belongs to the newest intent before it.
        let mut sent: BTreeMap<u64, &Call> = BTreeMap::new();
        for call in &calls {
            let before = |intent: &&&Entry| intent.time.unix_ms() <= call.at + CLOCKS_DIFFER;
            let intent = intents.iter().rfind(before);
            let intent =
                intent.unwrap_or_else(|| panic!("{}: {call:?} without a record", simulated.name));
            let member = intent.member.as_ref().map(|id| id.as_str());
            assert_eq!(member, Some(call.to.as_str()), "{intent:?} {call:?}");
            let twice = sent.insert(intent.seq, call);
            assert!(twice.is_none(), "sent twice: {intent:?}");
        }
        for intent in &intents {
            let outcomes: Vec<&Entry> = entries
                .iter()
                .filter(|entry| entry.intent_seq == Some(intent.seq))
                .collect();
            let [outcome] = outcomes.as_slice() else {
                panic!("one outcome of {intent:?}: {outcomes:?}");
            };
            let done = sent.get(&intent.seq).is_some_and(|call| call.carried_out);
            tally.carried_out += usize::from(done);
            match outcome.outcome {
                Some(Outcome::Succeeded) => {
                    assert!(
                        done,
                        "{}: reported done, but was not: {outcome:?}",
                        simulated.name
                    );
                    tally.succeeded += 1;
                }
                other => {
                    assert!(
                        !done,
                        "{}: done, but reported {other:?}: {outcome:?}",
                        simulated.name
                    );
                    match other {
                        Some(Outcome::Unknown) => tally.unknown += 1,
                        _ => tally.failed += 1,
                    }
                }
            }
        }
    }
    for id in &kill_test.acknowledged {
        let recorded = entries.iter().any(|entry| {
            entry.kind == EntryKind::Intent
                && entry.change.as_ref().is_some_and(|change| change.0 == *id)
        });
        assert!(recorded, "{id} was acknowledged and is not on record");
    }
    tally
}
