//! The parts of the cluster page as HTML.
#![allow(clippy::unwrap_used)]

use leptos::prelude::*;
use quorate_model::{
    AccessRole, ChangeId, ClusterView, Goal, IssueCode, LeaderStatus, MemberId, OpenPlan,
    PlanState, ReasonCode, Severity,
};

use super::{
    head, live_cluster::LiveCluster, members, notices::notices, topology, topology::Drawing,
};
use crate::{
    live::{Live, PageState},
    reactive::memo,
    rendered, sample,
    session::UserSession,
};

mod member;
mod policy;
mod trouble;

const HOSTILE: &str = "<img src=x onerror=alert(1)>\"'&";

fn part(
    view: ClusterView,
    access_role: AccessRole,
    render: impl FnOnce(LiveCluster) -> AnyView,
) -> String {
    rendered::html(|| {
        let state = PageState {
            cluster: Some(view),
            ..PageState::default()
        };
        provide_context(Live::new(state, None, sample::now()));
        provide_context::<Option<UserSession>>(Some(sample::session(access_role)));
        render(LiveCluster::of(Memo::new(|_| "vault-eu".to_owned())))
    })
}

fn table(view: ClusterView, access_role: AccessRole) -> String {
    part(view, access_role, |cluster| {
        let chosen = Memo::new(|_| None);
        view! { <members::Members cluster chosen/> }.into_any()
    })
}

fn graph(view: ClusterView, drawing: Drawing) -> String {
    part(view, AccessRole::Admin, |cluster| {
        let drawing = memo(move || drawing);
        let chosen = Memo::new(|_| None);
        view! { <topology::Topology cluster drawing chosen/> }.into_any()
    })
}

#[test]
fn cards_show_where_long_names_differ() {
    for (names, shown) in [
        (["bao-eu1-a", "bao-eu1-b"], "bao-eu1-a"),
        (["db1.prod.example", "db2.prod.example"], "db1.prod.example"),
        (["payments-prod-eu-1", "payments-prod-eu-2"], "…-eu-1"),
    ] {
        assert_eq!(topology::distinct_part(names[0], names.into_iter()), shown);
    }
}

#[test]
fn head_shows_status_and_update_time() {
    let html = part(sample::view(), AccessRole::Admin, |cluster| {
        view! { <head::Head cluster/> }.into_any()
    });
    assert!(
        html.contains(
            "tone-warn\">Tolerates 1 more failure.</strong> 4 of 5 voters are replicating."
        )
    );
    assert!(html.contains("OpenBao 2.7.2 · 5 voters, 2 learners in 7 zones"));
    assert!(html.contains("updated 14:02:51 UTC"));
    assert_eq!(html.matches("<h1").count(), 1);
    assert!(!html.contains("button-primary"));
}

fn key_figures(view: ClusterView) -> String {
    part(view, AccessRole::Viewer, |cluster| {
        view! { <head::KeyFigures cluster/> }.into_any()
    })
}

#[test]
fn figures_show_leader_lag_snapshot_and_critical_zone() {
    let html = key_figures(sample::view());
    for text in [
        "for 3 d 4 h · term 41",
        "52,114",
        "bao-us1-b",
        "2 h ago",
        "2026-11-21 12:02:52 UTC",
        "eu1-a is critical",
    ] {
        assert!(html.contains(text), "{text} is missing: {html}");
    }
}

#[test]
fn figures_explain_unknown_values() {
    let mut view = sample::view();
    view.zones.clear();
    view.last_snapshot_at = None;
    view.leader.status = LeaderStatus::Unknown;
    view.leader_sentence = "Leader unknown. Too few voters respond.".to_owned();
    let html = key_figures(view);
    for text in [
        "Too few voters respond.",
        "Quorate has no good snapshot",
        "3 of 5",
    ] {
        assert!(html.contains(text), "{text} is missing: {html}");
    }
}

#[test]
fn member_table_has_header_and_one_row_per_member() {
    let html = table(sample::view(), AccessRole::Admin);
    assert!(html.contains("<tbody>") && html.contains("<thead>"));
    assert_eq!(html.matches("scope=\"row\"").count(), 7);
    assert_eq!(html.matches("scope=\"col\"").count(), 9);
    assert!(html.contains("52,114"));
    assert!(html.contains("41 s ago"));
}

#[test]
fn disabled_button_shows_its_reason() {
    let html = table(sample::view(), AccessRole::Admin);
    assert!(html.contains("Promote: lag too high"));
    assert!(html.contains("Lag: 52,114 entries. The limit is 100."));
    assert!(html.contains("aria-disabled=\"true\""));
    assert!(
        !html.contains(" disabled"),
        "a disabled button cannot be reached"
    );
}

#[test]
fn button_that_another_quorate_disables_is_called_locked() {
    let mut view = sample::view();
    view.issues[0].code = IssueCode::ReservedByOther;
    for verdict in view.members.iter_mut().flat_map(|row| &mut row.actions) {
        verdict.reasons = vec![ReasonCode::InMaintenance];
    }
    let html = table(view, AccessRole::Admin);
    assert!(html.contains("Promote: locked"), "{html}");
}

#[test]
fn viewer_sees_required_role() {
    let html = table(sample::view(), AccessRole::Viewer);
    assert!(html.contains("Promote: needs operator"));
    assert!(html.contains("Transfer leadership: needs operator"));
}

#[test]
fn rows_offer_the_likely_job() {
    let html = table(sample::view(), AccessRole::Admin);
    assert!(html.contains("id=\"act-replace-bao-eu2-b\""));
    assert!(html.contains("id=\"act-maintenance-bao-eu2-a\""));
    assert!(!html.contains("act-demote") && !html.contains("button-primary"));
}

#[test]
fn graph_link_style_shows_member_state() {
    let html = graph(sample::view(), Drawing::ByRole);
    assert_eq!(html.matches("class=\"topo-link\"").count(), 3);
    assert_eq!(html.matches("topo-link-behind").count(), 2);
    assert_eq!(html.matches("topo-link-silent").count(), 1);
    assert!(html.contains("node-leader"));
}

#[test]
fn graph_has_no_links_without_agreed_leader() {
    let mut view = sample::view();
    view.leader.status = LeaderStatus::Disputed;
    let html = graph(view, Drawing::ByRole);
    assert!(!html.contains("node-leader"));
    assert!(!html.contains("topo-link\""));
    assert!(html.contains("Disputed"));
    assert!(html.contains("reports bao-eu1-a"));
}

#[test]
fn zone_view_has_one_column_per_zone() {
    let html = graph(sample::view(), Drawing::ByZone);
    assert_eq!(html.matches("topo-zone-name").count(), 7);
    assert!(!graph(sample::view(), Drawing::TableOnly).contains("class=\"node"));
}

fn issues(view: ClusterView) -> String {
    part(view, AccessRole::Admin, notices)
}

#[test]
fn most_urgent_issue_is_shown_with_its_fix() {
    let html = issues(sample::view());
    let (banner, others) = html.split_once("<details class=\"issue").unwrap();
    let (visible, _) = banner.split_once("<details").unwrap();
    assert!(
        visible.contains("unreachable.</strong> The other voters keep the quorum.</p>"),
        "{visible}"
    );
    for text in [
        "banner tone-warn",
        "bao-eu2-b is unreachable.",
        "No response for 41 s: connection refused.",
        "If bao-eu2-b does not come back, remove it.",
        "Remove bao-eu2-b</button>",
    ] {
        assert!(banner.contains(text), "{text} is missing: {banner}");
    }
    assert!(others.contains("bao-eu2-a is catching up."));
    assert!(others.contains("href=\"?member=bao-eu2-a\""));
}

#[test]
fn notes_are_one_line_each() {
    let mut view = sample::view();
    // Two with the same code and member.
    view.issues[1] = view.issues[0].clone();
    for issue in &mut view.issues {
        issue.severity = Severity::Info;
    }
    let html = issues(view);
    assert!(!html.contains("banner"));
    assert_eq!(html.matches("<details").count(), 2);
    assert_eq!(
        html.matches("id=\"fix-member-unreachable-bao-eu2-b-0\"")
            .count(),
        1
    );
}

#[test]
fn running_change_is_linked_before_its_steps_load() {
    let mut view = sample::view();
    view.running_change = Some(ChangeId("0193-a".to_owned()));
    let html = issues(view);
    assert!(html.contains("A change is running."));
    assert!(html.contains("href=\"/q/changes/0193-a\""));
}

/// The sample, with a plan as the next step for its dead voter.
fn replaceable() -> ClusterView {
    let mut view = sample::view();
    view.issues[0].next_steps[0].plan = Some(Goal::Replace {
        member: "bao-eu2-b".to_owned(),
        with: Vec::new(),
    });
    view
}

#[test]
fn dead_voter_offers_its_replacement_first() {
    let html = issues(replaceable());
    assert!(main_button(&html).contains("Replace member"), "{html}");
    let (details, _) = html.split_once("</details>").unwrap();
    assert!(details.contains("Remove bao-eu2-b</button>"), "{html}");
}

/// There must be exactly one.
#[track_caller]
fn main_button(html: &str) -> &str {
    assert_eq!(html.matches("button-primary").count(), 1, "{html}");
    html.lines()
        .find(|line| line.contains("button-primary"))
        .unwrap()
}

fn replacement() -> OpenPlan {
    OpenPlan {
        id: "0193-p".to_owned(),
        title: "Replace bao-eu2-b".to_owned(),
        state: PlanState::Waiting,
        waiting_for: Some("Start OpenBao on 10.0.3.14.".to_owned()),
        step: 2,
        steps: 5,
        leaving: vec![MemberId::from("bao-eu2-b")],
        affected: Vec::new(),
        adds_to: None,
        changes_voters: true,
        is_recovery: false,
        moves_leadership: false,
        has_started: true,
    }
}

#[test]
fn running_plan_replaces_the_issue_that_it_repairs() {
    let mut view = replaceable();
    view.plan = Some(replacement());
    let html = part(view.clone(), AccessRole::Viewer, notices);
    assert_eq!(html.matches("class=\"banner ").count(), 1, "{html}");
    for text in [
        "/q/plans/0193-p",
        "Step 2 of 5",
        "bao-eu2-a is catching up.",
    ] {
        assert!(html.contains(text), "{text} is missing: {html}");
    }
    assert!(!html.contains("is unreachable"), "{html}");
    view.issues[0].severity = Severity::Critical;
    assert!(!issues(view.clone()).contains("is unreachable"));
    view.plan.as_mut().unwrap().state = PlanState::Paused;
    let paused = issues(view);
    assert!(paused.contains("is unreachable"), "{paused}");
    assert!(main_button(&paused).contains("/q/plans/0193-p"));
}

#[test]
fn issue_links_to_recovery_until_one_runs() {
    let mut view = sample::view();
    view.issues[0].severity = Severity::Critical;
    view.issues[0].next_steps[0].plan = Some(Goal::Recover {
        from: None,
        from_snapshot: None,
        undo: None,
        with: Vec::new(),
    });
    let html = issues(view.clone());
    assert!(main_button(&html).contains("What to do</summary>"));
    let (banner, _) = html.split_once("</details>").unwrap();
    assert!(banner.contains("/q/clusters/vault-eu/recovery"), "{html}");
    assert!(banner.contains("Recover…</a>"), "{html}");
    view.plan = Some(OpenPlan {
        is_recovery: true,
        moves_leadership: false,
        ..replacement()
    });
    assert!(!issues(view).contains("is unreachable"));
}

#[test]
fn stopped_member_in_maintenance_is_not_shown_as_a_failure() {
    let mut view = sample::view();
    view.members[4].maintenance = Some("0193-m".to_owned());
    let html = table(view.clone(), AccessRole::Viewer) + &graph(view.clone(), Drawing::ByRole);
    assert_eq!(html.matches("In maintenance").count(), 2, "{html}");
    assert!(!html.contains("tag tone-bad"), "{html}");
    let head = part(view, AccessRole::Viewer, |cluster| {
        view! { <head::Head cluster/> }.into_any()
    });
    assert!(head.contains("1 in maintenance") && !head.contains("arc-silent"));
}

#[test]
fn cluster_page_escapes_names() {
    let mut view = sample::view();
    let member = &mut view.members[1];
    member.id = MemberId::from(HOSTILE);
    member.name = HOSTILE.to_owned();
    member.zone = Some(HOSTILE.to_owned());
    view.issues[0].text = HOSTILE.to_owned();
    view.issues[0].member = Some(MemberId::from(HOSTILE));
    let parts = [
        table(view.clone(), AccessRole::Admin),
        graph(view.clone(), Drawing::ByRole),
        graph(view.clone(), Drawing::ByZone),
        issues(view.clone()),
        member::panel(view, HOSTILE),
    ];
    for html in parts {
        assert!(!html.contains("<img"), "{html}");
        assert!(html.contains("&lt;img"), "{html}");
    }
}

#[test]
fn no_inline_styles() {
    let html = table(sample::view(), AccessRole::Admin) + &graph(sample::view(), Drawing::ByRole);
    assert!(!html.contains("style="));
}
