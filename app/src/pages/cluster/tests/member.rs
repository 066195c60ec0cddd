//! The panel of a member as HTML.

use leptos::prelude::*;
use quorate_model::{AccessRole, ClusterView, Divergence, MemberState, PolicyState, PolicyStatus};

use super::part;
use crate::{
    api::member::ShownMember,
    pages::cluster::{live_cluster::LiveMember, member_panel},
    rendered::assert_contains,
    sample,
};

pub(super) fn panel(view: ClusterView, id: &str) -> String {
    part(view, AccessRole::Admin, |cluster| {
        let shown = ShownMember {
            certificate_expires: Some(sample::now().plus_ms(204 * 86_400_000)),
            ..ShownMember::default()
        };
        let member = LiveMember::of(cluster, id.into());
        let body = member_panel::sections(member, Signal::stored(Some(shown)));
        member_panel::frame(cluster, id.into(), body)
    })
}

#[test]
fn dead_member_has_cause_job_and_host() {
    let html = panel(sample::view(), "bao-eu2-b");
    let order = [
        "Unreachable for 41 s.",
        "Replace",
        "Why it does not count as a voter",
        "Connection refused.",
        "The leader reports that it has lost contact.",
        "Its last known index is 1,284,903.",
        "href=\"/q/hosts/bao-eu2-b.example\"",
        "valid for 204 d",
        "Addresses, ID and indexes",
        "bao-eu2-b.example:<span class=\"unbroken\">8201",
    ];
    assert_contains(&html, &order);
    assert!(order.map(|text| html.find(text)).is_sorted(), "{html}");
    assert_eq!(html.matches("button-primary").count(), 1, "{html}");
    for absent in ["✓", "Next role", "style="] {
        assert!(!html.contains(absent), "{absent}: {html}");
    }
}

#[test]
fn healthy_member_has_no_main_button() {
    let html = panel(sample::view(), "bao-us1-a");
    assert_contains(
        &html,
        &[
            "In sync.",
            "It follows the leader, bao-eu1-a.",
            "Maintenance",
        ],
    );
    assert!(!html.contains("button-primary"), "{html}");
}

#[test]
fn response_alone_is_no_evidence() {
    let mut view = sample::view();
    let member = &mut view.members[1];
    member.state = MemberState::NotReplicating;
    member.state_text = Some("it does not confirm new entries".to_owned());
    member.participation.counts = false;
    member.participation.evidence = None;
    member.participation.reason = Some(Divergence::NoNewEntries);
    let id = member.id.to_string();
    let html = panel(view, &id);
    assert_contains(
        &html,
        &["Why it does not count", "It does not confirm new entries."],
    );
    assert_eq!(html.matches('✓').count(), 1, "{html}");
}

#[test]
fn proposed_plan_is_the_main_button() {
    let mut view = sample::view();
    view.policy = Some(PolicyStatus {
        state: PolicyState::Proposed,
        sentence: String::new(),
        until: None,
        plan: Some("p-1".to_owned()),
        can_resume: false,
    });
    let html = panel(view, "bao-eu2-b");
    let main: Vec<&str> = html
        .lines()
        .filter(|line| line.contains("button-primary"))
        .collect();
    assert!(
        matches!(main[..], [only] if only.contains("/q/plans/p-1")),
        "{html}"
    );
}
