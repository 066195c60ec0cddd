//! The policy, the zones and the load of members as HTML.

use quorate_model::{AccessRole, IssueCode, PolicyState, PolicyStatus};

use super::{graph, part, table};
use crate::{
    pages::cluster::{notices::notices, topology::Drawing},
    rendered::assert_contains,
    sample,
};

fn line(state: PolicyState, can_resume: bool, access_role: AccessRole) -> String {
    let mut view = sample::view();
    view.issues.clear();
    view.policy = Some(PolicyStatus {
        state,
        sentence: "The policy wants <3> voters.".to_owned(),
        until: None,
        plan: (state == PolicyState::Proposed).then(|| "0193-p".to_owned()),
        can_resume,
    });
    part(view, access_role, notices)
}

#[test]
fn policy_line_links_to_its_proposal() {
    let texts = [
        "The policy wants &lt;3&gt; voters.",
        "/plans/0193-p",
        "Review plan",
        "/clusters/vault-eu/policy",
    ];
    let html = line(PolicyState::Proposed, false, AccessRole::Viewer);
    assert_contains(&html, &texts);
    assert!(super::main_button(&html).contains("Review plan"));
    for text in texts {
        assert_eq!(html.matches(text).count(), 1, "{html}");
    }
    assert!(!html.contains("<button"), "{html}");
    assert!(!part(sample::view(), AccessRole::Admin, notices).contains("<form"));
}

#[test]
fn policy_offers_pause_and_resume_by_state() {
    for (state, can_resume, can_pause) in [
        (PolicyState::Satisfied, false, true),
        (PolicyState::Waiting, true, true),
        (PolicyState::Paused, true, false),
    ] {
        let html = line(state, can_resume, AccessRole::Admin);
        assert_eq!(html.contains("value=\"pause\""), can_pause, "{html}");
        assert_eq!(html.contains("value=\"resume\""), can_resume, "{html}");
    }
}

#[test]
fn issues_do_not_repeat_the_policy() {
    let mut view = sample::view();
    let issue = view.issues.last_mut().unwrap();
    issue.code = IssueCode::PolicyWaits;
    issue.text = "The policy waits.".to_owned();
    assert!(!super::issues(view).contains("The policy waits."));
}

#[test]
fn zones_show_what_their_loss_means() {
    let mut view = sample::view();
    view.round_trip_text = Some("eu1-a to eu2-a: 12 ms".to_owned());
    let texts = ["Critical", "Loss tolerated", "eu1-a to eu2-a: 12 ms"];
    assert_contains(&graph(view.clone(), Drawing::ByZone), &texts);
    for zone in &mut view.zones {
        zone.survives_loss_after_promotions = true;
    }
    let html = graph(view.clone(), Drawing::ByZone);
    assert_contains(&html, &["Tolerated after promotions"]);
    assert_contains(&super::key_figures(view), &["promote learners"]);
}

#[test]
fn requests_column_needs_a_value() {
    let mut view = sample::view();
    assert!(table(view.clone(), AccessRole::Viewer).contains("members-unmeasured"));
    view.members.first_mut().unwrap().requests_per_second = Some(4_321);
    let html = table(view, AccessRole::Viewer);
    assert!(html.contains("4,321") && !html.contains("members-unmeasured"));
}
