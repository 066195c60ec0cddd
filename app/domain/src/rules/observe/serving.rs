//! Starting → no leader → catching up → ready, and which reads a node can serve.

use quorate_model::{Answer, Readiness, Reads};

/// What determines a node's readiness. The difference between its own commit and applied index is
/// not used: it is 0 on an empty node.
#[derive(Clone, Copy, Debug)]
pub struct ReadinessEvidence<'a> {
    /// Its answer in the newest poll, if recent enough.
    pub answer: Option<&'a Answer>,
    /// Its Raft is running.
    pub alive: bool,
    pub leads: bool,
    pub names_a_leader: bool,
    pub lag: Option<u64>,
    /// It counts as lagging, with hysteresis.
    pub lagging: bool,
}

/// The readiness of a node.
#[must_use]
pub fn readiness(evidence: ReadinessEvidence<'_>) -> Readiness {
    match evidence.answer {
        Some(Answer::Sealed | Answer::NotStarted) => Readiness::Starting,
        Some(Answer::Answered) if !evidence.alive => Readiness::Unknown,
        Some(Answer::Answered) if !evidence.names_a_leader && !evidence.leads => {
            Readiness::NoLeader
        }
        Some(Answer::Answered) if evidence.lagging => Readiness::CatchingUp,
        Some(Answer::Answered) if evidence.lag.is_some() => Readiness::Ready,
        _ => Readiness::Unknown,
    }
}

/// The strongest read that a node of this readiness can serve. Only the agreed leader serves
/// linearizable reads on every backend; a node with unknown lag guarantees nothing.
#[must_use]
pub const fn reads(readiness: Readiness, is_agreed_leader: bool) -> Reads {
    match readiness {
        Readiness::Ready if is_agreed_leader => Reads::Linearizable,
        Readiness::Ready => Reads::BoundedStaleness,
        Readiness::CatchingUp | Readiness::NoLeader => Reads::Stale,
        Readiness::Starting | Readiness::Unknown => Reads::None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_passes_from_starting_to_ready() {
        let level = ReadinessEvidence {
            answer: Some(&Answer::Answered),
            alive: true,
            leads: false,
            names_a_leader: true,
            lag: Some(3),
            lagging: false,
        };
        let table = [
            (
                ReadinessEvidence {
                    answer: Some(&Answer::Sealed),
                    ..level
                },
                Readiness::Starting,
                Reads::None,
            ),
            (
                ReadinessEvidence {
                    answer: Some(&Answer::NotStarted),
                    ..level
                },
                Readiness::Starting,
                Reads::None,
            ),
            (
                ReadinessEvidence {
                    names_a_leader: false,
                    ..level
                },
                Readiness::NoLeader,
                Reads::Stale,
            ),
            (
                ReadinessEvidence {
                    lagging: true,
                    ..level
                },
                Readiness::CatchingUp,
                Reads::Stale,
            ),
            (level, Readiness::Ready, Reads::BoundedStaleness),
            (
                ReadinessEvidence { lag: None, ..level },
                Readiness::Unknown,
                Reads::None,
            ),
            (
                ReadinessEvidence {
                    alive: false,
                    ..level
                },
                Readiness::Unknown,
                Reads::None,
            ),
            (
                ReadinessEvidence {
                    answer: None,
                    ..level
                },
                Readiness::Unknown,
                Reads::None,
            ),
        ];
        for (evidence, expected, may_read) in table {
            assert_eq!(readiness(evidence), expected, "{evidence:?}");
            assert_eq!(reads(expected, false), may_read, "{evidence:?}");
        }
        assert_eq!(reads(Readiness::Ready, true), Reads::Linearizable);
    }
}
