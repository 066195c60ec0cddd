//! The ring in words, for screen readers.

use quorate_model::{PictureMember, Quorum};

use super::{Arc, counts};
use crate::words::{figures::count, ring as words};

pub(super) fn label(members: &[PictureMember], quorum: &Quorum) -> String {
    if quorum.voters == 0 {
        return words::NOTHING_KNOWN.to_owned();
    }
    let mut parts = Vec::new();
    let joint = quorum.configs.len() > 1;
    let all: Vec<&PictureMember> = members.iter().filter(|m| m.role.votes()).collect();
    for (arc, voters) in counts(&all, if joint { 0 } else { quorum.participating }) {
        if voters > 0 {
            parts.push(format!("{voters} {}", word(arc)));
        }
    }
    let learners = members.iter().filter(|member| !member.role.votes()).count();
    if learners > 0 {
        parts.push(count(
            u64::try_from(learners).unwrap_or_default(),
            words::LEARNER,
            words::LEARNERS,
        ));
    }
    if joint {
        parts.push(words::JOINT.to_owned());
    }
    let head = words::replicating(quorum.participating, quorum.voters, quorum.majority);
    format!("{head} {}", parts.join(", "))
}

const fn word(arc: Arc) -> &'static str {
    match arc {
        Arc::InSync => words::IN_SYNC,
        Arc::Changed => words::CHANGED,
        Arc::Lagging => words::LAGGING,
        Arc::Answering => words::ANSWERING,
        Arc::Silent => words::SILENT,
        Arc::InMaintenance => words::IN_MAINTENANCE,
        Arc::Unknown => words::UNKNOWN,
    }
}
