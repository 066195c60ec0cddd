//! Membership changes that this Quorate did not request. Its slot does not keep another Quorate, an
//! operator or the backend from changing the cluster.

use quorate_model::{Action, Kind, Member, MemberId, Membership, Role};

/// How long the membership must stay the same after such a change, in milliseconds. Further changes
/// often follow, and the removal of a leader causes an election.
pub const SETTLE_MS: u64 = 5_000;

/// Whether a member differs in a way that none of the `requested` actions explains.
#[must_use]
pub fn has_occurred(
    kind: Kind,
    before: &Membership,
    after: &Membership,
    requested: &[Action],
) -> bool {
    let rules = kind.membership_rules();
    let votes = |member: Option<&Member>| member.is_some_and(|member| member.role.votes());
    let is_unexplained = |id: &MemberId| {
        let was = before.member(id);
        let is = after.member(id);
        let is_same = was.map(|member| (member.role, &member.address))
            == is.map(|member| (member.role, &member.address));
        let is_connection = rules.learners.lists_connected_nodes() && !votes(was) && !votes(is);
        let is_learner = is.is_some_and(|member| member.role == Role::Learner);
        let is_half_done = kind.removes_before_adding() && !votes(is);
        let explains = |action: &Action| match action {
            // Most backends choose the ID.
            Action::AddLearner { member, .. } => {
                was.is_none()
                    && is_learner
                    && member.as_ref().is_none_or(|requested| requested == id)
            }
            Action::Promote { member } => member == id && (votes(is) || is_half_done),
            Action::Demote { member } => member == id && (is_learner || is_half_done),
            // Some backends demote a voter first.
            Action::Remove { member } => member == id && !votes(is),
            _ => false,
        };
        !is_same && !is_connection && !requested.iter().any(explains)
    };
    let mut members = before.members.iter().chain(&after.members);
    members.any(|member| is_unexplained(&member.id))
}

/// Whether the checks of `action` hold only for the membership that they were made on.
#[must_use]
pub const fn affects(action: &Action) -> bool {
    match action {
        Action::AddLearner { .. }
        | Action::Promote { .. }
        | Action::Demote { .. }
        | Action::Remove { .. }
        | Action::Transfer { .. }
        | Action::Defragment { .. } => true,
        Action::Snapshot
        | Action::CheckIntegrity
        | Action::Compact
        | Action::Disarm
        | Action::AcceptCluster
        | Action::Recover { .. } => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_cluster::TestCluster;

    fn is_outside(kind: Kind, after: &TestCluster, requested: &[Action]) -> bool {
        let before = Membership::simple(TestCluster::voters(3).members);
        let after = Membership::simple(after.members.clone());
        has_occurred(kind, &before, &after, requested)
    }

    fn remove(id: &str) -> Action {
        Action::Remove { member: id.into() }
    }

    #[test]
    fn request_explains_only_its_own_effect() {
        let add = || Action::AddLearner {
            address: "10.0.0.4:7000".to_owned(),
            member: None,
        };
        let demote = || Action::Demote {
            member: "n3".into(),
        };
        let voters = TestCluster::voters;
        let moved = voters(3).member("n3", |member| member.address = "10.0.0.9:7000".to_owned());
        let cases = [
            (voters(3), vec![], false),
            (voters(2), vec![], true),
            (voters(2), vec![remove("n3")], false),
            (voters(2), vec![remove("n2")], true),
            (voters(1), vec![remove("n3")], true),
            (voters(1), vec![remove("n2"), remove("n3")], false),
            (voters(2), vec![demote()], true),
            (voters(2).learner("n3"), vec![demote()], false),
            (voters(3).learner("n4"), vec![], true),
            (voters(3).learner("n4"), vec![add()], false),
            (voters(4), vec![add()], true),
            (moved, vec![remove("n3")], true),
        ];
        for (number, (after, requested, expected)) in cases.into_iter().enumerate() {
            let found = is_outside(Kind::Openbao, &after, &requested);
            assert_eq!(found, expected, "case {number}");
        }
    }

    #[test]
    fn connections_and_half_done_roles_are_no_outside_changes() {
        let connected = TestCluster::voters(3).learner("n4");
        assert!(!is_outside(Kind::Openziti, &connected, &[]));
        let demote = Action::Demote {
            member: "n3".into(),
        };
        let removed = TestCluster::voters(2);
        assert!(!is_outside(Kind::Openziti, &removed, &[demote]));
        assert!(is_outside(Kind::Openziti, &removed, &[]));
    }
}
