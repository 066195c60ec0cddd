//! Properties that hold for clusters in any condition, checked against an independent model. The
//! model knows only sets of names, which nodes are up, and what a majority is.
#![allow(clippy::expect_used)]

use std::collections::BTreeSet;

use proptest::prelude::*;
use quorate_model::{Action, Answer, ClusterView, LeaderStatus, Level, MemberId, Role, Term};

use crate::{
    rules::{
        planning::change::{PreviewBasis, preview},
        preflight,
        view::render,
    },
    test_cluster::TestCluster,
};

mod bad_day;
mod readiness;
mod retention;
mod urgency;

/// One node in any condition.
#[derive(Clone, Debug)]
struct Node {
    voter: bool,
    is_running: bool,
    term: u64,
    claims: bool,
    names: Option<usize>,
    behind: u64,
    age_ms: u64,
}

fn node() -> impl Strategy<Value = Node> {
    (
        prop::bool::weighted(0.75),
        prop::bool::weighted(0.8),
        prop_oneof![8 => Just(4_u64), 1 => Just(3_u64), 1 => Just(5_u64)],
        prop::bool::weighted(0.1),
        prop_oneof![8 => Just(Some(0_usize)), 1 => Just(None), 1 => (0_usize..4).prop_map(Some)],
        prop_oneof![4 => Just(0_u64), 1 => 0_u64..300, 1 => 0_u64..5_000],
        prop_oneof![8 => Just(0_u64), 1 => 0_u64..9_000],
    )
        .prop_map(
            |(voter, is_running, term, claims, names, behind, age_ms)| Node {
                voter,
                is_running,
                term,
                claims,
                names,
                behind,
                age_ms,
            },
        )
}

#[derive(Clone, Debug)]
struct World {
    nodes: Vec<Node>,
    /// The second voter set of a joint configuration.
    joint: Option<Vec<bool>>,
    viewed_after_ms: u64,
}

fn world() -> impl Strategy<Value = World> {
    (
        prop::collection::vec(node(), 1..8),
        prop::option::weighted(0.1, prop::collection::vec(any::<bool>(), 8)),
        prop_oneof![6 => Just(0_u64), 1 => 0_u64..10_000],
    )
        .prop_map(|(mut nodes, joint, viewed_after_ms)| {
            if let Some(first) = nodes.first_mut() {
                // Most generated clusters have a leader; otherwise no change would ever be
                // permitted.
                first.claims = first.term == 4;
                first.voter = true;
                first.behind = 0;
                first.names = Some(0);
            }
            World {
                nodes,
                joint,
                viewed_after_ms,
            }
        })
}

fn name(index: usize) -> String {
    format!("n{}", index + 1)
}

impl World {
    fn test_cluster(&self) -> TestCluster {
        let mut cluster = TestCluster::voters(1);
        cluster.members.clear();
        cluster.nodes.clear();
        for (index, node) in self.nodes.iter().enumerate() {
            let role = if node.voter {
                Role::Voter
            } else {
                Role::Learner
            };
            cluster = self.with_node(cluster, index, node, role);
        }
        if let Some(second) = &self.joint {
            let first = self.voter_names();
            let second: Vec<String> = self
                .nodes
                .iter()
                .enumerate()
                .zip(second)
                .filter(|((_, node), in_second)| node.voter && **in_second)
                .map(|((index, _), _)| name(index))
                .collect();
            if !second.is_empty() {
                let first: Vec<String> = first.into_iter().collect();
                cluster = cluster.joint(&[&first.join(" "), &second.join(" ")]);
            }
        }
        cluster
    }

    fn with_node(
        &self,
        cluster: TestCluster,
        index: usize,
        node: &Node,
        role: Role,
    ) -> TestCluster {
        let id = name(index);
        let mut cluster = cluster.with(&id, role).says(&id, |says| {
            says.claims_leadership = node.claims;
            says.names_leader = if node.claims {
                Some(name(index).into())
            } else {
                node.names.map(|named| name(named).into())
            };
            says.term = Some(Term(node.term));
            says.last_index = Some(10_000 - node.behind);
            says.commit_index = Some(10_000 - node.behind);
            says.applied_index = Some(10_000 - node.behind);
        });
        let report = cluster
            .nodes
            .get_mut(&MemberId::from(id.as_str()))
            .expect("staged");
        report.at = report.at.minus_ms(node.age_ms);
        if !node.is_running {
            report.answer = Answer::Silent("refused".to_owned());
            report.says = None;
        }
        cluster
    }

    fn view(&self) -> ClusterView {
        let cluster = self.test_cluster().poll();
        render(&cluster.state(), cluster.at.plus_ms(self.viewed_after_ms))
    }

    fn voter_names(&self) -> BTreeSet<String> {
        let voters = self.nodes.iter().enumerate().filter(|(_, node)| node.voter);
        voters.map(|(index, _)| name(index)).collect()
    }

    /// Nodes that are up and answered within the model's time limit.
    fn answering_within(&self, within_ms: u64) -> BTreeSet<String> {
        let answering =
            self.nodes.iter().enumerate().filter(|(_, node)| {
                node.is_running && node.age_ms + self.viewed_after_ms <= within_ms
            });
        answering.map(|(index, _)| name(index)).collect()
    }
}

fn all_actions(world: &World) -> Vec<Action> {
    let mut actions = vec![
        Action::AddLearner {
            address: "http://new".to_owned(),
            member: None,
        },
        Action::Transfer { member: None },
        Action::Snapshot,
    ];
    for index in 0..=world.nodes.len() {
        let member = || MemberId::from(name(index));
        actions.push(Action::Promote { member: member() });
        actions.push(Action::Demote { member: member() });
        actions.push(Action::Remove { member: member() });
        actions.push(Action::Transfer {
            member: Some(member()),
        });
    }
    actions
}

fn permitted(view: &ClusterView, action: &Action) -> bool {
    preflight::worst(&preflight::check(view, action)) < Level::Refuse
}

/// The model's own bookkeeping: the voters after an action.
fn voters_after(mut voters: BTreeSet<String>, action: &Action) -> BTreeSet<String> {
    match action {
        Action::Promote { member } => {
            voters.insert(member.to_string());
        }
        Action::Demote { member } | Action::Remove { member } => {
            voters.remove(member.as_str());
        }
        _ => {}
    }
    voters
}

fn has_majority(answering: &BTreeSet<String>, voters: &BTreeSet<String>) -> bool {
    answering.intersection(voters).count() * 2 > voters.len()
}

/// The quick and the default tier try a fifth of the cases.
fn cases(all: u32) -> u32 {
    match std::env::var("NEXTEST_PROFILE").as_deref() {
        Ok("quick" | "main") => all / 5,
        _ => all,
    }
}

fn configuration() -> ProptestConfig {
    ProptestConfig::with_cases(cases(500))
}

proptest! {
    #![proptest_config(configuration())]

    #[test]
    fn permitted_changes_keep_an_answering_majority(world in world()) {
        let view = world.view();
        let answering = world.answering_within(7_000);
        for action in all_actions(&world) {
            if permitted(&view, &action) {
                let after = voters_after(world.voter_names(), &action);
                prop_assert!(has_majority(&answering, &after), "{action:?}");
                prop_assert!(has_majority(&answering, &world.voter_names()), "{action:?}");
            }
        }
    }

    #[test]
    fn agreed_leader_needs_recent_claim_and_majority(world in world()) {
        let view = world.view();
        if view.leader.status == LeaderStatus::Agreed {
            let leader = view.leader.member.clone().expect("agreed on somebody").to_string();
            let fresh = world.answering_within(2_000);
            prop_assert!(fresh.contains(&leader));
            let index = (0..world.nodes.len()).find(|index| name(*index) == leader).expect("one of them");
            let own = world.nodes.get(index).expect("one of them");
            prop_assert!(own.claims && own.voter);
            let backing: BTreeSet<String> = world
                .nodes
                .iter()
                .enumerate()
                .filter(|(at, node)| {
                    node.term == own.term
                        && (*at == index || (!node.claims && node.names == Some(index)))
                })
                .map(|(at, _)| name(at))
                .filter(|voter| fresh.contains(voter))
                .collect();
            prop_assert!(has_majority(&backing, &world.voter_names()));
            for config in &view.quorum.configs {
                let config = config.iter().map(ToString::to_string).collect();
                prop_assert!(has_majority(&backing, &config));
            }
            for node in world.nodes.iter().filter(|node| node.voter && node.is_running) {
                prop_assert!(node.term <= own.term, "a voter has passed the leader's term");
            }
        } else {
            prop_assert_eq!(&view.leader.member, &None);
        }
    }

    #[test]
    fn permitted_change_spares_the_agreed_leader(world in world()) {
        let view = world.view();
        for action in all_actions(&world) {
            if permitted(&view, &action) {
                prop_assert_eq!(view.leader.status, LeaderStatus::Agreed);
                if let Action::Demote { member } | Action::Remove { member } | Action::Transfer { member: Some(member) } = &action {
                    prop_assert_ne!(view.leader.member.as_ref(), Some(member));
                }
            }
        }
    }

    #[test]
    fn permitted_promotion_is_of_answering_learner_in_sync(world in world()) {
        let view = world.view();
        for (index, node) in world.nodes.iter().enumerate() {
            let action = Action::Promote { member: name(index).into() };
            if permitted(&view, &action) {
                prop_assert!(!node.voter && node.is_running && node.behind <= 100);
                prop_assert!(node.age_ms + world.viewed_after_ms <= 7_000);
            }
        }
    }

    #[test]
    fn permitted_transfer_is_to_running_voter_in_sync(world in world()) {
        let view = world.view();
        for (index, node) in world.nodes.iter().enumerate() {
            let action = Action::Transfer { member: Some(name(index).into()) };
            if permitted(&view, &action) {
                prop_assert!(node.voter && node.is_running && node.behind <= 100);
                let target = view.member(&name(index).into()).expect("a member");
                prop_assert_eq!(&target.names_leader, &view.leader.member);
                prop_assert_eq!(target.term, view.leader.term);
            }
        }
    }

    #[test]
    fn joint_configuration_permits_only_snapshots(world in world()) {
        let view = world.view();
        if view.quorum.configs.len() > 1 {
            for action in all_actions(&world) {
                prop_assert!(action == Action::Snapshot || !permitted(&view, &action), "{action:?}");
            }
        }
    }

    #[test]
    fn predicted_membership_matches_the_model(world in world()) {
        let view = world.view();
        prop_assume!(view.quorum.configs.len() == 1);
        let answering = world.answering_within(7_000);
        for action in all_actions(&world).into_iter().filter(|action| permitted(&view, action)) {
            let after = preview(&view, &action).after;
            let voters = voters_after(world.voter_names(), &action);
            let drawn: BTreeSet<String> = after
                .members
                .iter()
                .filter(|member| member.role.votes())
                .map(|member| member.id.to_string())
                .collect();
            prop_assert_eq!(&drawn, &voters);
            let alive = answering.intersection(&voters).count();
            prop_assert_eq!(usize::try_from(after.quorum.answering).expect("small"), alive);
            prop_assert_eq!(usize::try_from(after.quorum.voters).expect("small"), voters.len());
        }
    }

    #[test]
    fn checks_are_sorted_and_fingerprints_reversible(world in world()) {
        let view = world.view();
        for action in all_actions(&world) {
            let checks = preflight::check(&view, &action);
            prop_assert!(checks.is_sorted_by(|one, next| one.level >= next.level));
            prop_assert!(!checks.is_empty());
            let basis = PreviewBasis::of(&view, &action, &checks);
            prop_assert_eq!(PreviewBasis::parse(&basis.fingerprint()), Some(basis));
        }
    }

    #[test]
    fn verdict_never_exceeds_the_model(world in world()) {
        let view = world.view();
        let answering = world.answering_within(7_000);
        let alive = answering.intersection(&world.voter_names()).count();
        if view.quorum.configs.len() == 1 {
            use quorate_model::Verdict;
            prop_assert_eq!(view.verdict == Verdict::Unknown, alive == 0);
            let lost = alive > 0 && !has_majority(&answering, &world.voter_names());
            prop_assert!(view.verdict == Verdict::NoQuorum || !lost);
            // Once a leader is silent, voters that did not follow it in the last poll do not count.
            let leader_is_silent = world
                .nodes
                .iter()
                .enumerate()
                .any(|(at, node)| node.claims && !answering.contains(&name(at)));
            // Nor do they after longer than an election takes.
            let follows = |id: &&String| {
                let mut nodes = world.nodes.iter().enumerate();
                nodes.any(|(at, node)| name(at) == **id && node.names == Some(0) && node.term == 4)
            };
            let following = answering.iter().filter(follows).cloned().collect();
            let too_few_follow =
                world.viewed_after_ms >= 5_000 && !has_majority(&following, &world.voter_names());
            let is_explained = lost || leader_is_silent || too_few_follow;
            prop_assert!(view.verdict != Verdict::NoQuorum || is_explained);
            if view.verdict == Verdict::Ok {
                prop_assert_eq!(alive, world.voter_names().len());
            }
        }
    }
}

#[test]
fn generated_clusters_permit_changes() {
    let calm = Node {
        voter: true,
        is_running: true,
        term: 4,
        claims: false,
        names: Some(0),
        behind: 0,
        age_ms: 0,
    };
    let mut nodes = vec![calm; 5];
    nodes.first_mut().expect("five").claims = true;
    nodes.last_mut().expect("five").voter = false;
    let world = World {
        nodes,
        joint: None,
        viewed_after_ms: 0,
    };
    let view = world.view();
    let allowed = all_actions(&world)
        .iter()
        .filter(|action| permitted(&view, action))
        .count();
    // Add, snapshot; promote the learner; demote, remove and transfer to three; remove the learner.
    assert_eq!(allowed, 13);
}
