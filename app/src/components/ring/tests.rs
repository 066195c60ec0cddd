use super::*;
use crate::{rendered::html, sample};

fn drawn(change: impl FnOnce(&mut ClusterView), size: RingSize) -> String {
    let mut view = sample::view();
    change(&mut view);
    html(|| {
        ring(
            &ring_members(&view),
            &view.quorum,
            Tone::of_view(&view),
            size,
        )
    })
}

#[test]
fn ring_orders_voters_by_health() {
    let html = drawn(|_| {}, RingSize::Large);
    let classes: Vec<&str> = html
        .split("class=\"arc ")
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
        .collect();
    assert_eq!(
        classes,
        ["arc-ok", "arc-ok", "arc-ok", "arc-behind", "arc-silent"]
    );
    assert_eq!(html.matches("stroke-dasharray").count(), 1);
}

#[test]
fn ring_is_outlined_for_answering_voters_without_leader() {
    let leaderless = |view: &mut ClusterView| {
        view.members.truncate(3);
        for (member, state) in view.members.iter_mut().zip([
            MemberState::Unknown,
            MemberState::Unreachable,
            MemberState::Unknown,
        ]) {
            member.role = Role::Voter;
            member.state = state;
        }
        view.quorum.voters = 3;
        view.quorum.participating = 2;
        view.quorum.majority = 2;
    };
    let html = drawn(leaderless, RingSize::Large);
    assert_eq!(html.matches("arc arc-answering").count(), 2, "{html}");
    assert_eq!(html.matches("ring-hollow").count(), 2, "{html}");
    assert_eq!(html.matches("stroke-dasharray").count(), 1);
    assert!(html.contains("2 answering with unknown lag, 1 not replicating"));
}

#[test]
fn ring_has_text_alternative() {
    let html = drawn(|_| {}, RingSize::Large);
    let words = "4 of 5 voters are replicating, 3 are needed: 3 in sync, 1 catching up, 1 not replicating, 2 learners";
    assert!(html.contains(words), "{html}");
    assert!(html.contains("4/5"));
    assert_eq!(html.matches("ring-dot").count(), 2);
}

#[test]
fn small_ring_has_no_figures() {
    assert!(!drawn(|_| {}, RingSize::Small).contains("<text"));
}

#[test]
fn joint_configuration_draws_two_rings() {
    let joint = |view: &mut ClusterView| {
        let voters = view.quorum.configs[0].clone();
        view.quorum.configs = vec![voters[..3].to_vec(), voters];
    };
    let html = drawn(joint, RingSize::Large);
    assert_eq!(html.matches("ring-tick").count(), 2);
    assert_eq!(html.matches("class=\"arc ").count(), 8);
    assert!(html.contains("joint configuration with two sets of voters"));
}

#[test]
fn unknown_membership_is_a_hatched_circle() {
    let html = drawn(
        |view| {
            view.members.clear();
            view.quorum = Quorum::default();
        },
        RingSize::Large,
    );
    assert!(html.contains("The members are unknown."));
    assert!(html.contains(">\n?") || html.contains(">?"), "{html}");
}

#[test]
fn single_voter_is_a_full_ring() {
    let alone = |view: &mut ClusterView| {
        view.members.truncate(1);
        view.quorum = Quorum {
            voters: 1,
            answering: 1,
            participating: 1,
            majority: 1,
            tolerates: Some(0),
            configs: Vec::new(),
        };
    };
    let html = drawn(alone, RingSize::Small);
    assert_eq!(html.matches("class=\"arc ").count(), 1);
    assert!(html.contains("0 1 1 "), "{html}");
}
