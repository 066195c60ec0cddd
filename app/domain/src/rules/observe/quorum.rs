//! Majorities, tolerance and joint configurations: the arithmetic behind all other rules. It does
//! not depend on health or time; the caller decides which members count.

use quorate_model::{MemberId, Membership, Quorum};

/// The smallest number that is more than half of `voters`; 0 for no voters.
#[must_use]
pub const fn majority(voters: u32) -> u32 {
    if voters == 0 { 0 } else { voters / 2 + 1 }
}

/// The quorum of `membership` if exactly the voters for which `counts` holds answer and take part.
#[must_use]
pub fn quorum(membership: &Membership, counts: impl Fn(&MemberId) -> bool) -> Quorum {
    of_configs(&membership.configs, counts)
}

/// The same for a set of configurations that must each reach a majority.
#[must_use]
pub fn of_configs(configs: &[Vec<MemberId>], counts: impl Fn(&MemberId) -> bool) -> Quorum {
    count(configs, &counts, &counts)
}

/// The quorum of a set of configurations that must each reach a majority of participating voters.
/// The figures are those of the tightest one; of several equally tight ones, those of the last (the
/// new one).
#[must_use]
pub fn count(
    configs: &[Vec<MemberId>],
    answers: impl Fn(&MemberId) -> bool,
    participates: impl Fn(&MemberId) -> bool,
) -> Quorum {
    let number = |voters: &[MemberId], test: &dyn Fn(&MemberId) -> bool| {
        to_u32(voters.iter().filter(|id| test(id)).count())
    };
    let tightest = configs
        .iter()
        .filter(|voters| !voters.is_empty())
        .map(|voters| {
            let total = to_u32(voters.len());
            let participating = number(voters, &participates);
            let tolerates = i64::from(participating) - i64::from(majority(total));
            (tolerates, total, number(voters, &answers), participating)
        })
        .rev()
        .min_by_key(|(tolerates, ..)| *tolerates);
    let configs = configs.to_vec();
    match tightest {
        None => Quorum {
            configs,
            ..Quorum::default()
        },
        Some((tolerates, voters, answering, participating)) => Quorum {
            voters,
            answering,
            participating,
            majority: majority(voters),
            tolerates: Some(tolerates),
            configs,
        },
    }
}

fn to_u32(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(names: &str) -> Vec<MemberId> {
        names.split_whitespace().map(MemberId::from).collect()
    }

    #[test]
    fn majority_is_more_than_half() {
        let table = [
            (0, 0),
            (1, 1),
            (2, 2),
            (3, 2),
            (4, 3),
            (5, 3),
            (6, 4),
            (7, 4),
        ];
        for (voters, needed) in table {
            assert_eq!(majority(voters), needed, "{voters} voters");
        }
    }

    #[test]
    fn tolerance_counts_answering_voters_only() {
        // voters, answering, how many more may fail
        let table = [
            ("a", "a", 0),
            ("a b", "a b", 0),
            ("a b", "a", -1),
            ("a b c", "a b c", 1),
            ("a b c", "a c", 0),
            ("a b c", "b", -1),
            ("a b c d", "a b c d", 1),
            ("a b c d e", "a b c d", 1),
            ("a b c d e", "", -3),
        ];
        for (voters, answering, tolerates) in table {
            let answering = ids(answering);
            let found = of_configs(&[ids(voters)], |id| answering.contains(id));
            assert_eq!(found.tolerates, Some(tolerates), "{voters}: {answering:?}");
            assert_eq!(found.holds(), tolerates >= 0);
        }
    }

    #[test]
    fn tightest_configuration_decides_in_joint_change() {
        let configs = [ids("1 2 3"), ids("1 2 3 9 10 11")];
        let found = of_configs(&configs, |id| ids("1 2 3").contains(id));
        assert_eq!((found.voters, found.answering, found.majority), (6, 3, 4));
        assert_eq!(found.tolerates, Some(-1));
        assert!(found.is_joint());
    }

    #[test]
    fn tolerance_is_unknown_without_configuration() {
        assert_eq!(of_configs(&[], |_| true).tolerates, None);
        assert_eq!(of_configs(&[Vec::new()], |_| true).tolerates, None);
        assert!(!of_configs(&[], |_| true).holds());
    }
}
