//! Members that autopilot will remove by itself, because they do not answer. No I/O.

use quorate_model::{Member, Note};

use super::{
    Openbao,
    answers::{AutopilotSettings, go_duration_ms},
    evidence::contact_ms,
};
use crate::common::observation::Poll;

/// Members call their leader every 5 s. Autopilot calls a server unhealthy after this time, in
/// milliseconds.
const SILENT_MS: u64 = 10_000;

/// Whether autopilot may remove any member, and the removals that it has scheduled.
pub(super) fn scheduled(poll: &Poll<'_, Openbao>, settings: &AutopilotSettings) -> Vec<Note> {
    let limit = go_duration_ms(&settings.dead_server_last_contact_threshold);
    let Some(limit) = limit.filter(|_| settings.cleanup_dead_servers) else {
        return Vec::new();
    };
    let silence = |member: &Member| {
        let autopilot = poll.details?.autopilot.as_ref()?;
        let server = autopilot.servers.get(member.id.as_str())?;
        contact_ms(server, poll.details?.age()).filter(|silent| *silent > SILENT_MS)
    };
    let silent = poll.members().iter();
    let mut silent: Vec<(&Member, u64)> = silent
        .filter_map(|member| Some((member, silence(member)?)))
        .collect();
    silent.sort_by_key(|(_, silent_ms)| std::cmp::Reverse(*silent_ms));
    let voters = poll
        .members()
        .iter()
        .filter(|member| member.role.votes())
        .count();
    let mut removable = removable_voters(voters, settings.min_quorum);
    let mut notes = Vec::new();
    // `min_quorum` does not protect learners.
    if removable > 0 || poll.members().len() > voters {
        notes.push(Note::RemovesSilentMembers { after_ms: limit });
    }
    for (member, silent_ms) in silent {
        if member.role.votes() {
            if removable == 0 {
                continue;
            }
            removable -= 1;
        }
        notes.push(Note::RemovalScheduled {
            member: member.id.clone(),
            at: poll.now.plus_ms(limit.saturating_sub(silent_ms)),
        });
    }
    notes
}

/// Autopilot keeps `min_quorum` voters, and never removes a majority.
fn removable_voters(voters: usize, min_quorum: u64) -> usize {
    let kept = usize::try_from(min_quorum).unwrap_or(usize::MAX);
    let minority = voters.saturating_sub(1) / 2;
    voters.saturating_sub(kept).min(minority)
}

#[cfg(test)]
mod tests {
    use super::removable_voters;

    #[test]
    fn autopilot_keeps_minimum_and_majority() {
        for (voters, min_quorum, expected) in [
            (3, 3, 0),
            (4, 3, 1),
            (5, 3, 2),
            (7, 3, 3),
            (7, 5, 2),
            (3, 9, 0),
        ] {
            let found = removable_voters(voters, min_quorum);
            assert_eq!(found, expected, "{voters} voters, {min_quorum} kept");
        }
    }
}
