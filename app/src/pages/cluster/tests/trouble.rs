//! The cluster page and its row in the fleet on a bad day.

use leptos::prelude::*;
use leptos_router::{components::Router, location::RequestUrl};
use quorate_model::{
    AccessRole, ChangeId, ChangeState, ClusterView, IssueCode, LeaderStatus, Level, MemberState,
    ReasonCode, Severity, Verb, Verdict,
};
use serde_json::json;

use super::{graph, part, replacement};
use crate::{
    live::{Live, PageState},
    pages::{
        cluster::{
            head::Head, live_cluster::LiveCluster, maintenance::OpenMaintenance, notices::notices,
            topology::Drawing,
        },
        fleet::table::ClusterRow,
    },
    reactive::memo,
    rendered,
    rendered::assert_contains,
    sample,
    session::UserSession,
};

fn html(state: PageState, render: impl FnOnce(LiveCluster) -> AnyView) -> String {
    rendered::html(|| {
        provide_context(Live::new(state, None, sample::now()));
        provide_context::<Option<UserSession>>(Some(sample::session(AccessRole::Admin)));
        render(LiveCluster::of(memo(|| "vault-eu".to_owned())))
    })
}

fn state(view: &ClusterView) -> PageState {
    PageState {
        fleet: vec![sample::summary("vault-eu", view)],
        cluster: Some(view.clone()),
        ..PageState::default()
    }
}

/// The head and the notices of the page, and the row in the fleet. Both must have `tone`.
#[track_caller]
fn pages(view: &ClusterView, tone: &str) -> (String, String) {
    let page = html(state(view), |cluster| {
        view! { <Head cluster/> {notices(cluster)} }.into_any()
    });
    let row = html(state(view), |_| {
        view! { <ClusterRow name="vault-eu".to_owned()/> }.into_any()
    });
    for (html, class) in [
        (&page, "ring-large"),
        (&page, "verdict"),
        (&row, "ring-small"),
        (&row, "tag"),
    ] {
        assert_contains(html, &[format!("{class} {tone}").as_str()]);
    }
    (page, row)
}

fn banners(html: &str) -> usize {
    html.matches("class=\"banner ").count()
}

/// The sample without a leader: only the first two voters run. The issue is its first one.
fn leaderless(code: IssueCode, text: &str) -> ClusterView {
    let mut view = sample::view();
    for (at, member) in view.members.iter_mut().enumerate() {
        member.state = match at {
            0 | 1 => MemberState::NoLeader,
            _ => MemberState::Unreachable,
        };
    }
    (view.leader.status, view.leader.member) = (LeaderStatus::None, None);
    (view.quorum.answering, view.quorum.participating) = (2, 0);
    (view.verdict, view.quorum.tolerates) = (Verdict::NoQuorum, Some(-3));
    let mut issue = view.issues[1].clone();
    (issue.code, issue.member) = (code, None);
    (issue.severity, issue.text) = (Severity::Critical, text.to_owned());
    view.issues.insert(0, issue);
    view
}

#[test]
fn lost_quorum_is_red_and_outranks_a_plan() {
    let mut view = leaderless(IssueCode::NoQuorum, "No quorum.");
    view.plan = Some(replacement());
    let (page, row) = pages(&view, "tone-bad");
    assert_eq!(banners(&page), 1, "{page}");
    assert_contains(&page, &["banner tone-bad", "issue running", "2/5"]);
    assert_contains(&row, &["No quorum"]);
    assert_eq!(page.matches("ring-hollow").count(), 2, "survivors: {page}");
    assert_eq!(page.matches("arc-silent").count(), 3, "{page}");
}

#[test]
fn silence_of_all_voters_is_red() {
    let mut view = leaderless(IssueCode::NobodyAnswers, "No voter responds.");
    view.verdict = Verdict::Unknown;
    assert_eq!(banners(&pages(&view, "tone-bad").0), 1);
}

#[test]
fn split_is_red_and_named_in_the_fleet() {
    let mut view = leaderless(IssueCode::ClusterSplit, "The cluster has split.");
    (view.verdict, view.quorum.tolerates) = (Verdict::AtRisk, Some(0));
    let (page, row) = pages(&view, "tone-bad");
    assert_eq!(banners(&page), 1, "{page}");
    assert!(row.contains("Split") && !row.contains("failures"), "{row}");
}

#[test]
fn plan_is_the_banner_of_an_amber_cluster() {
    let mut view = sample::view();
    view.quorum.tolerates = Some(0);
    view.plan = Some(replacement());
    let (page, _) = pages(&view, "tone-warn");
    assert_eq!(banners(&page), 1, "{page}");
    assert_contains(&page, &["banner tone-plain running", "issue tone-warn"]);
}

#[test]
fn maintenance_is_one_neutral_banner() {
    let mut view = sample::view();
    view.members[4].maintenance = Some("0193-m".to_owned());
    view.issues.truncate(1);
    (view.issues[0].muted, view.issues[0].severity) = (true, Severity::Info);
    let (page, _) = pages(&view, "tone-warn");
    assert_eq!(banners(&page), 0, "{page}");
    assert!(!page.contains("issue tone-"), "{page}");

    let maintenance = |stage: &str, title: &str| {
        json!({
            "id": "0193-m", "state": stage, "title": title, "members": [], "warnings": [],
            "target": { "kind": "host", "host": title }, "duration_ms": 60_000,
            "reason": "Kernel update", "force": false, "expect": "nothing",
            "requested_by": rendered::person("ada"), "created_at": rendered::at(0),
        })
    };
    let open = |is_banner: bool| {
        let mut state = state(&view);
        state.maintenance = vec![
            maintenance("waiting", "db-1"),
            maintenance("active", "db-2"),
        ];
        html(state, |cluster| {
            // The part reads the URL of the request.
            provide_context(RequestUrl::new("/"));
            let is_banner = memo(move || is_banner);
            view! {
                <Router><OpenMaintenance cluster is_banner/></Router>
            }
            .into_any()
        })
    };
    let both = open(true);
    let (banner, line) = both.split_once("<details").unwrap();
    assert_contains(
        banner,
        &["banner tone-plain maintenance", "In maintenance: db-2."],
    );
    assert_contains(line, &["Do not stop db-1 yet."]);
    assert_eq!((banners(&both), banners(&open(false))), (1, 0));
}

#[test]
fn running_change_replaces_its_advice_and_is_named_once() {
    const BUSY: &str = "Another change is running.";
    let mut view = sample::view();
    let mut change = rendered::change(ChangeState::Running);
    change.action = view.issues[0].next_steps[0].action.clone().unwrap();
    view.running_change = Some(ChangeId("0193-a".to_owned()));
    for verdict in &mut view.actions {
        (verdict.verdict, verdict.text) = (Level::Refuse, Some(BUSY.to_owned()));
        verdict.reasons = vec![ReasonCode::ChangeRunning];
    }
    let mut state = state(&view);
    state.changes = vec![json!(change)];
    let page = html(state, |cluster| {
        view! { <Head cluster/> {notices(cluster)} }.into_any()
    });
    assert_eq!(banners(&page), 1, "{page}");
    assert!(!page.contains("is unreachable"), "{page}");
    let visible = page.lines().filter(|line| !line.contains(" hidden"));
    let reasons: Vec<&str> = visible.filter(|line| line.contains(BUSY)).collect();
    assert_eq!(reasons.len(), 1, "{page}");
    assert_contains(reasons[0], &["Take snapshot, Add learner: "]);
}

#[test]
fn head_names_the_role_that_a_viewer_lacks() {
    let mut view = sample::view();
    view.actions
        .retain(|verdict| verdict.action == Verb::Snapshot);
    let head = part(view, AccessRole::Viewer, |cluster| {
        view! { <Head cluster/> }.into_any()
    });
    assert_contains(&head, &[">Take snapshot</button>", "Take snapshot: needs "]);
}

#[test]
fn only_a_card_with_a_lag_has_a_chart() {
    let html = graph(sample::view(), Drawing::ByRole);
    assert_eq!(html.matches("class=\"spark").count(), 2, "{html}");
    assert_eq!(html.matches("Lag over 15 minutes").count(), 2, "{html}");
}
