//! The activity page's HTML, and its updates.

use leptos::prelude::*;
use quorate_model::{
    ActivityItem, ActivityKind, ActivityOverview, ActivityRow, ActivityTone, ChangeId, Lane,
    LaneState, StateSpan,
};

use super::{
    clock::WallClock,
    follow::Following,
    page,
    query::{ActivityFilter, EventCategory, LaneRange},
};
use crate::{
    api::activity::ShownActivity,
    rendered::{assert_contains, at, html},
};

fn item(seconds: u64, title: &str) -> ActivityItem {
    ActivityItem {
        id: seconds,
        at: at(seconds),
        cluster: Some("keys".into()),
        kind: ActivityKind::Issue,
        tone: ActivityTone::Critical,
        title: title.to_owned(),
        detail: String::new(),
        change: None,
        plan: None,
    }
}

fn single(item: ActivityItem) -> ActivityRow {
    let parts = Vec::new();
    ActivityRow { item, parts }
}

/// The hour from 14:00: a second without a quorum at 14:30, and a gap from 14:45.
fn hour() -> ShownActivity {
    let span = |from, to, state| StateSpan {
        from: at(from),
        to: at(to),
        state,
    };
    let lane = Lane {
        cluster: Some("keys".into()),
        label: "keys".to_owned(),
        spans: vec![
            span(0, 1_800, LaneState::Healthy),
            span(1_800, 1_801, LaneState::NoQuorum),
            span(1_801, 2_700, LaneState::NoFailureTolerated),
            span(2_700, 3_600, LaneState::NotWatched),
        ],
    };
    ShownActivity {
        filter: ActivityFilter {
            range: LaneRange::Hour,
            ..ActivityFilter::default()
        },
        now: at(3_600),
        overview: ActivityOverview {
            from: at(0),
            to: at(3_600),
            lead: "One cluster lost its quorum in the last hour,".to_owned(),
            rest: "for 1 s.".to_owned(),
            lanes: vec![lane],
        },
        rows: vec![single(item(1_800, "keys lost its quorum"))],
        next: None,
        clusters: vec!["keys".to_owned()],
    }
}

fn rendered(shown: ShownActivity) -> String {
    html(move || page(shown))
}

#[test]
fn page_has_sentence_lanes_and_events() {
    let html = rendered(hour());
    assert_contains(
        &html,
        &[
            "One cluster lost its quorum in the last hour,",
            "keys. Healthy: 30 min. No failure tolerated: 14 min. No quorum: 1.0 s. Not watched: 15 min.",
            "url(#lane-hatch)",
            ">14:10</text>",
            "Last hour",
            " lost its quorum",
            ">2026-11-21 14:30:00</time>",
        ],
    );
    assert!(!html.contains("style="), "{html}");
}

#[test]
fn shortest_span_is_visible_and_on_top() {
    let html = rendered(hour());
    assert_contains(&html, &["x=\"50%\" y=\"1\" width=\"0.4%\""]);
    let position = |text: &str| html.find(text).unwrap_or_default();
    assert!(position("No failure tolerated for") < position("No quorum for"));
}

#[test]
fn span_links_to_its_absolute_time() {
    let link =
        "/q/activity?range=1h&amp;from=2026-11-21T14%3A29%3A00Z&amp;to=2026-11-21T14%3A31%3A01Z";
    assert_contains(&rendered(hour()), &[link]);
}

#[test]
fn selection_is_shown_in_local_time() {
    let mut shown = hour();
    (shown.filter.from, shown.filter.to) = (Some(at(900)), Some(at(2_700)));
    shown.filter.clock = WallClock::parse("600").unwrap_or_default();
    assert_contains(
        &rendered(shown),
        &[
            "lanes-selection",
            "x=\"25%\" width=\"50%\"",
            "2026-11-22 00:15:00 to 00:45:00 UTC+10:00",
            "value=\"2026-11-22T00:15:00\"",
            ">2026-11-22 00:30:00</time>",
            "Back to now",
        ],
    );
}

#[test]
fn events_of_a_plan_are_one_closed_row() {
    let of_plan = |seconds, title: &str| ActivityItem {
        plan: Some("p1".to_owned()),
        ..item(seconds, title)
    };
    let change = ActivityItem {
        change: Some(ChangeId("c1".to_owned())),
        ..of_plan(20, "Transfer leadership")
    };
    let mut shown = hour();
    shown.rows = vec![ActivityRow {
        item: of_plan(10, "Rolling restart of keys"),
        parts: vec![change, of_plan(10, "Plan started")],
    }];
    let html = rendered(shown);
    let closed = "<details class=\"activity-parts\">";
    assert_contains(&html, &[closed, "2 events", "href=\"/q/changes/c1\""]);
    assert_eq!(html.matches("href=\"/q/plans/p1\"").count(), 1, "{html}");
}

#[test]
fn member_named_after_its_cluster_is_no_link() {
    let mut shown = hour();
    shown.rows = vec![single(item(5, "keys-2 became leader of keys"))];
    assert_contains(
        &rendered(shown),
        &[
            ">keys-2</span>",
            "<strong>\n<a href=\"/q/clusters/keys\">keys</a>",
        ],
    );
}

#[test]
fn older_page_keeps_the_filters() {
    let mut shown = hour();
    shown.filter.category = Some(EventCategory::Issues);
    shown.next = Some("17".to_owned());
    let older = "/q/activity?range=1h&amp;kind=issues&amp;after=17";
    assert_contains(&rendered(shown), &[older]);
}

#[test]
fn empty_list_offers_all_events() {
    let mut shown = hour();
    shown.rows.clear();
    let texts = ["No events in this time.", "href=\"/q/activity?range=30d\""];
    assert_contains(&rendered(shown), &texts);
}

#[test]
fn new_events_wait_until_the_pointer_leaves() {
    let owner = Owner::new();
    owner.set();
    let following = Following::start(hour());
    following.set_pointed_at(true);
    let mut later = hour();
    later.now = at(3_603);
    following.receive(Ok(later.clone()));
    assert_eq!(following.shown.get_untracked(), later);

    let mut longer = later.clone();
    longer.rows.insert(0, single(item(3_604, "keys is back")));
    following.receive(Ok(longer.clone()));
    assert_eq!(following.shown.get_untracked(), later);
    following.set_pointed_at(false);
    assert_eq!(following.shown.get_untracked(), longer);
}
