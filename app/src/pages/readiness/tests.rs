//! The readiness page and the links to it as HTML.

use quorate_model::{Action, ClusterReadiness, ReadinessCode, ReadinessScore, ReadinessState};

use super::*;
use crate::{
    components::links::readiness_link,
    rendered::{assert_contains, at, html},
};

/// Everything is ready, except for two lines with this step.
fn page(step: NextStep, installations: Option<Vec<Installation>>) -> String {
    let mut items = ReadinessCode::ALL.map(|code| ReadinessItem {
        code,
        state: ReadinessState::Ready,
        text: "It works.".to_owned(),
        next_steps: Vec::new(),
    });
    for (line, step) in [(3, step.clone()), (5, step)] {
        items[line].state = ReadinessState::Missing;
        items[line].next_steps.push(step);
    }
    let overview = ReadinessOverview {
        cluster: "keys".into(),
        tags: Vec::new(),
        readiness: ClusterReadiness {
            sentence: "You could not replace a member.".to_owned(),
            checked_at: at(5),
            items: items.into(),
        },
        installations,
    };
    html(|| content(&overview, ().into_any()))
}

#[test]
fn missing_line_has_its_fix_to_copy() {
    let step = NextStep::command("Set `join_allowed`:", "join_allowed = []".to_owned());
    let html = page(step, None);
    assert_contains(
        &html,
        &[
            "5 of 7 ready · checked 14:00:05 UTC",
            "aria-label=\"Missing\"",
            "<code>join_allowed</code>",
            "Follow the step under “Replace a member”.",
            "Copy: Replace a member",
            "href=\"/q/clusters/keys/recovery\"",
        ],
    );
    assert_eq!(html.matches("aria-label=\"Ready\"").count(), 5);
    assert_eq!(html.matches("join_allowed = []").count(), 1);
    assert!(!html.contains("<details") && !html.contains("Installation"));
}

#[test]
fn long_fix_is_closed() {
    let html = page(NextStep::command("Run:", "true\n".repeat(20)), None);
    assert_contains(&html, &["<details>", "Copy: Replace a member"]);
}

#[test]
fn action_without_the_role_is_disabled() {
    let step = NextStep {
        action: Some(Action::Snapshot),
        ..NextStep::manual("Take one.")
    };
    assert_contains(
        &page(step, None),
        &["Take snapshot", "aria-disabled=\"true\""],
    );
}

#[test]
fn installation_names_hosts_where_they_differ() {
    let all = [("h1", "/data"), ("h2", "/srv"), ("h3", "/data")].map(|(host, data)| Installation {
        host: host.to_owned(),
        unit: "etcd.service".to_owned(),
        data_dir: data.to_owned(),
        ..Installation::default()
    });
    let html = page(NextStep::manual("Wait."), Some(all.into()));
    assert_contains(
        &html,
        &["<dd>etcd.service</dd>", "/data on h1, h3; /srv on h2"],
    );
}

#[test]
fn missing_inspection_shows_its_command() {
    let html = page(NextStep::manual("Wait."), Some(Vec::new()));
    assert_contains(&html, &["Not inspected yet", "quorate ctl inspect keys"]);
}

#[test]
fn link_has_the_score_once_it_is_known() {
    let link = |cluster: &str| {
        html(|| {
            let score = ReadinessScore::of([ReadinessState::Ready, ReadinessState::Unknown]);
            use_live()
                .state
                .update(|state| state.readiness = vec![("keys".into(), score)]);
            readiness_link(cluster)
        })
    };
    assert_contains(&link("keys"), &["/q/clusters/keys/readiness", ">1 of 2<"]);
    assert_contains(&link("new"), &[">Check<"]);
}
