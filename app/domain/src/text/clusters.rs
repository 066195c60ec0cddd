//! A cluster in a sentence: whether it may lose another node or a zone, who leads, and the
//! round-trip times between its zones.

use quorate_model::{ClusterView, Leader, LeaderStatus, Quorum, ZoneRoundTrip};

use super::{duration, listed};

/// Before the first poll.
#[must_use]
pub fn never_polled() -> String {
    "Not polled yet.".to_owned()
}

/// The newest poll is too old to describe the current state.
#[must_use]
pub fn poll_is_old(age_ms: u64) -> String {
    format!(
        "Last update {} ago. The current state is unknown.",
        duration(age_ms)
    )
}

/// "Tolerates 1 more failure. 4 of 5 voters are replicating."
#[must_use]
pub fn cluster_sentence(quorum: &Quorum) -> String {
    let Some(tolerates) = quorum.tolerates else {
        return "Voters unknown. No node reports the membership.".to_owned();
    };
    if quorum.answering == 0 {
        return match quorum.voters {
            1 => "The only voter does not respond.".to_owned(),
            voters => format!("None of {voters} voters responds."),
        };
    }
    let replicating = replicating(quorum);
    let Ok(tolerates) = u64::try_from(tolerates) else {
        return format!("No quorum. {}", sentence_no_quorum(quorum));
    };
    let more = if quorum.participating < quorum.voters {
        " more"
    } else {
        ""
    };
    match tolerates {
        0 => format!("Tolerates no{more} failures. {replicating}."),
        1 => format!("Tolerates 1{more} failure. {replicating}."),
        many => format!("Tolerates {many}{more} failures. {replicating}."),
    }
}

/// "No leader. 3 of 3 voters respond."
#[must_use]
pub fn sentence_without_leader(quorum: &Quorum) -> String {
    let verb = if quorum.answering == 1 {
        "responds"
    } else {
        "respond"
    };
    let voters = voters(quorum.voters);
    format!("No leader. {} of {voters} {verb}.", quorum.answering)
}

/// "Quorum unknown. 2 of 3 voters do not report their state."
#[must_use]
pub fn sentence_unreported(quorum: &Quorum) -> String {
    let missing = quorum.voters.saturating_sub(quorum.answering);
    let verb = if missing == 1 { "does" } else { "do" };
    format!(
        "Quorum unknown. {missing} of {} {verb} not report {} state.",
        voters(quorum.voters),
        if missing == 1 { "its" } else { "their" }
    )
}

#[must_use]
pub fn sentence_majority_unreachable(quorum: &Quorum) -> String {
    format!(
        "The quorum holds, but Quorate reaches only {} of {}.",
        quorum.answering,
        voters(quorum.voters)
    )
}

#[must_use]
pub fn sentence_all_sealed() -> String {
    "No quorum. All voters that respond are sealed.".to_owned()
}

#[must_use]
pub fn sentence_split() -> String {
    "The cluster has split. Each side may have other writes.".to_owned()
}

#[must_use]
pub fn sentence_replaced() -> String {
    "A different cluster responds. The known one does not.".to_owned()
}

/// The running plan or else the maintenance, like the cluster's banner.
#[must_use]
pub fn open_work(view: &ClusterView) -> Option<String> {
    if let Some(plan) = view.plan.as_ref().filter(|plan| plan.state.is_active()) {
        return Some(format!("The plan \"{}\" is running.", plan.title));
    }
    let reserved = view.maintenance.iter();
    let names: Vec<&str> = reserved
        .map(|reservation| view.label_of(&reservation.member))
        .collect();
    (!names.is_empty()).then(|| format!("In maintenance: {}.", listed(&names)))
}

/// "1 of 3 voters is running; 2 are needed."
#[must_use]
pub fn sentence_no_quorum(quorum: &Quorum) -> String {
    let verb = if quorum.majority == 1 { "is" } else { "are" };
    format!("{}; {} {verb} needed.", survivors(quorum), quorum.majority)
}

/// "no quorum: 1 of 3 voters is running, 2 needed"
#[must_use]
pub fn lost_quorum(quorum: &Quorum) -> String {
    format!(
        "no quorum: {}, {} needed",
        survivors(quorum),
        quorum.majority
    )
}

fn survivors(quorum: &Quorum) -> String {
    // Survivors count as replicating for as long as an election of their backend may take, and then
    // no longer. The number of those that run does not depend on that.
    if quorum.answering < quorum.majority {
        counted(quorum.answering, quorum, "running")
    } else {
        replicating(quorum)
    }
}

fn replicating(quorum: &Quorum) -> String {
    counted(quorum.participating, quorum, "replicating")
}

fn counted(count: u32, quorum: &Quorum, state: &str) -> String {
    let verb = if count == 1 || quorum.voters == 1 {
        "is"
    } else {
        "are"
    };
    format!("{count} of {} {verb} {state}", voters(quorum.voters))
}

fn voters(count: u32) -> String {
    if count == 1 {
        "1 voter".to_owned()
    } else {
        format!("{count} voters")
    }
}

/// Why a recent poll shows no leader, and does not prove that there is none.
#[derive(Clone, Copy, Debug)]
pub enum WhyUnknown {
    Split,
    Replaced,
    NoCredential,
    NoMembership,
    Silent,
    Slow,
    /// Voters respond without their state, for example because they reject the credential.
    Unreported,
}

impl WhyUnknown {
    const fn sentence(self) -> &'static str {
        match self {
            Self::Split => "Each side may have its own leader.",
            Self::Replaced => "A different cluster responds.",
            Self::NoCredential => "Quorate cannot read its credential.",
            Self::NoMembership => "No node reports the membership.",
            Self::Silent => "Too few voters respond.",
            Self::Slow => "Too few voters respond in time.",
            Self::Unreported => "Too few voters report their state.",
        }
    }
}

/// The input of [`leader_sentence`].
#[derive(Clone, Copy, Debug)]
pub struct Leading<'a> {
    pub leader: &'a Leader,
    /// The display name of the agreed leader, or else of the one at the time of the poll.
    pub name: Option<&'a str>,
    /// How long the agreed leader has led, if known.
    pub for_ms: Option<u64>,
    /// Voters that name the agreed leader, and voters that answer.
    pub naming: usize,
    pub answering: u32,
    /// Each member named as leader, with the members that name it.
    pub names: &'a [(String, Vec<String>)],
    /// Age of the poll.
    pub age_ms: u64,
    /// The poll is too old for a claim in it to count.
    pub is_old: bool,
    pub why_unknown: WhyUnknown,
}

/// "bao-eu1-a has been the leader for 3 d 4 h, confirmed by 4 of 4 responding voters."
#[must_use]
pub fn leader_sentence(leading: &Leading<'_>) -> String {
    match leading.leader.status {
        LeaderStatus::Agreed => {
            let name = leading.name.unwrap_or("An unknown member");
            let leads = match leading.for_ms {
                Some(milliseconds) if milliseconds >= 1_000 => format!(
                    "has been the leader for {}",
                    duration(milliseconds / 1_000 * 1_000)
                ),
                _ => "is the leader".to_owned(),
            };
            let confirmed = leading.naming;
            let responding = match leading.answering {
                1 => "1 responding voter".to_owned(),
                count => format!("{count} responding voters"),
            };
            format!("{name} {leads}, confirmed by {confirmed} of {responding}.")
        }
        LeaderStatus::Disputed => who_names_whom(leading.names),
        LeaderStatus::None => match leading.names {
            [] => "No leader.".to_owned(),
            [(named, by)] => format!(
                "No confirmed leader. {} {} {named}.",
                listed(by),
                if by.len() == 1 { "reports" } else { "report" }
            ),
            many => who_names_whom(many),
        },
        LeaderStatus::Unknown if leading.is_old => match leading.name {
            Some(name) => format!(
                "Leader unknown. {name} was the leader {} ago.",
                duration(leading.age_ms)
            ),
            None => "Leader unknown.".to_owned(),
        },
        LeaderStatus::Unknown => format!("Leader unknown. {}", leading.why_unknown.sentence()),
    }
}

/// "Members disagree on the leader: n1 and n2 report n1; n3 reports n3."
#[must_use]
pub fn who_names_whom(names: &[(String, Vec<String>)]) -> String {
    let words: Vec<String> = names
        .iter()
        .map(|(named, by)| {
            let verb = if by.len() == 1 { "reports" } else { "report" };
            format!("{} {verb} {named}", listed(by))
        })
        .collect();
    if words.is_empty() {
        return "Members disagree on the leader: more than one claims leadership.".to_owned();
    }
    format!("Members disagree on the leader: {}.", words.join("; "))
}

/// `eu1–eu2 1.2 ms, eu1–us1 84 ms`; `None` without any.
#[must_use]
pub fn round_trips(pairs: &[ZoneRoundTrip]) -> Option<String> {
    let texts = pairs.iter().map(|pair| {
        let [from, to] = &pair.zones;
        let tenths = (pair.round_trip_us.saturating_add(50) / 100).max(1);
        if tenths < 100 {
            format!("{from}–{to} {}.{} ms", tenths / 10, tenths % 10)
        } else {
            format!("{from}–{to} {} ms", (tenths + 5) / 10)
        }
    });
    (!pairs.is_empty()).then(|| texts.collect::<Vec<_>>().join(", "))
}

/// `zones` is not empty.
pub(crate) fn zones_become_critical(zones: &[&str]) -> String {
    let zones = zones.join(" or ");
    format!("The cluster would no longer survive the loss of zone {zones}.")
}

/// `zones` is not empty.
pub(crate) fn survives_zone_loss(zones: &[&str]) -> String {
    let zones = zones.join(" or ");
    format!("The cluster would then survive the loss of zone {zones}.")
}

#[cfg(test)]
mod tests {
    use quorate_model::MemberId;

    use super::*;
    use crate::rules::observe::quorum::of_configs;

    #[test]
    fn lost_quorum_counts_survivors_during_and_after_an_election() {
        for (answering, participating, state) in [
            (1, 1, "1 of 3 voters is running"),
            (1, 0, "1 of 3 voters is running"),
            (3, 1, "1 of 3 voters is replicating"),
        ] {
            let quorum = Quorum {
                voters: 3,
                answering,
                participating,
                majority: 2,
                ..Quorum::default()
            };
            assert_eq!(
                lost_quorum(&quorum),
                format!("no quorum: {state}, 2 needed")
            );
        }
    }

    #[test]
    fn sentence_states_tolerance_and_replicating_voters() {
        let table = [
            (5, 5, "Tolerates 2 failures. 5 of 5 voters are replicating."),
            (
                5,
                4,
                "Tolerates 1 more failure. 4 of 5 voters are replicating.",
            ),
            (
                5,
                3,
                "Tolerates no more failures. 3 of 5 voters are replicating.",
            ),
            (3, 3, "Tolerates 1 failure. 3 of 3 voters are replicating."),
            (
                2,
                2,
                "Tolerates no failures. 2 of 2 voters are replicating.",
            ),
            (1, 1, "Tolerates no failures. 1 of 1 voter is replicating."),
            (3, 1, "No quorum. 1 of 3 voters is running; 2 are needed."),
            (5, 2, "No quorum. 2 of 5 voters are running; 3 are needed."),
            (3, 0, "None of 3 voters responds."),
            (1, 0, "The only voter does not respond."),
        ];
        for (voters, answering, expected) in table {
            let ids: Vec<MemberId> = (0..voters).map(|n| MemberId(n.to_string())).collect();
            let answers: Vec<MemberId> = ids.iter().take(answering).cloned().collect();
            let quorum = of_configs(&[ids], |id| answers.contains(id));
            assert_eq!(cluster_sentence(&quorum), expected);
        }
        assert_eq!(
            cluster_sentence(&Quorum::default()),
            "Voters unknown. No node reports the membership."
        );
    }
}
