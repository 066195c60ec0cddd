#![allow(clippy::unwrap_used)]

use quorate_model::{
    ChangeId, ChangeState, ClusterName, EventCause, EventContext,
    LaneState::{Healthy, Maintenance, NoFailureTolerated, NoQuorum, NotWatched},
    PlanState, Severity, Timestamp,
};

use super::*;
use crate::test_cluster::TestCluster;

const DAY: u64 = 24 * 60;

fn minute(count: u64) -> Timestamp {
    Timestamp::from_unix_ms(1_795_219_200_000).plus_ms(count * 60_000)
}

fn sample(at: u64, state: LaneState, tolerates: Option<i64>) -> StateSample {
    StateSample {
        at: minute(at),
        state,
        tolerates,
    }
}

fn day_of(clusters: Vec<(String, Vec<(u64, LaneState)>)>) -> ActivityOverview {
    let clusters = clusters.into_iter().map(|(name, states)| {
        let samples = states
            .into_iter()
            .map(|(at, state)| sample(at, state, None));
        (ClusterName(name), samples.collect::<Vec<_>>())
    });
    let ends_now = true;
    overview(&clusters.collect(), minute(0), minute(DAY), ends_now)
}

fn cluster(name: &str, states: &[(u64, LaneState)]) -> (String, Vec<(u64, LaneState)>) {
    (name.to_owned(), states.to_vec())
}

fn sentence(of: &ActivityOverview) -> String {
    format!("{} {}", of.lead, of.rest)
}

fn states(lane: &Lane) -> Vec<(u64, LaneState)> {
    assert!(lane.spans.is_sorted_by(|a, b| a.to == b.from));
    assert_eq!(lane.spans.last().unwrap().to, minute(DAY));
    let start = |span: &StateSpan| (span.from.since(minute(0)) / 60_000, span.state);
    lane.spans.iter().map(start).collect()
}

#[test]
fn lanes_are_worst_first_and_calm_ones_merge() {
    let night = [
        (0, Healthy),
        (180, NoQuorum),
        (204, NoFailureTolerated),
        (250, Healthy),
    ];
    let day = day_of(vec![
        cluster("a", &[(0, Healthy), (600, NotWatched)]),
        cluster("b", &[(0, Healthy), (120, Maintenance), (174, Healthy)]),
        cluster("c", &night),
        cluster("d", &[(300, Healthy), (500, NotWatched), (700, Healthy)]),
    ]);
    assert_eq!(
        sentence(&day),
        "One cluster lost its quorum in the last 24 hours, for 24 min."
    );
    let labels: Vec<&str> = day.lanes.iter().map(|lane| lane.label.as_str()).collect();
    assert_eq!(labels, ["c", "b", "2 other clusters"]);
    assert_eq!(states(&day.lanes[0]), night);
    assert_eq!(
        states(&day.lanes[2]),
        [(0, Healthy), (600, NotWatched), (700, Healthy)]
    );
}

#[test]
fn calm_sentence_admits_gaps() {
    let day = day_of(vec![cluster("a", &[(30, Healthy)])]);
    assert_eq!(
        sentence(&day),
        "No cluster lost its quorum in the last 24 hours. Quorate did not watch for 30 min."
    );
    assert_eq!(states(&day.lanes[0]), [(0, NotWatched), (30, Healthy)]);
    assert_eq!(
        day_of(Vec::new()).lead,
        "No cluster was watched in the last 24 hours."
    );
}

#[test]
fn bounded_lanes_hide_no_trouble() {
    let lost = |n: u64| {
        cluster(
            &format!("c{n}"),
            &[(0, Healthy), (60, NoQuorum), (61 + n, Healthy)],
        )
    };
    let day = day_of((0..20).map(lost).collect());
    assert_eq!(
        sentence(&day),
        "20 clusters lost their quorum in the last 24 hours, for up to 20 min."
    );
    assert_eq!((day.lanes.len(), day.lanes[0].label.as_str()), (9, "c19"));
    assert_eq!(
        states(&day.lanes[8]),
        [(0, Healthy), (60, NoQuorum), (72, Healthy)]
    );

    let state = |at: u64| match at {
        777 => NoQuorum,
        _ if at.is_multiple_of(2) => Healthy,
        _ => Maintenance,
    };
    let flapping: Vec<_> = (0..DAY).map(|at| (at, state(at))).collect();
    let day = day_of(vec![cluster("a", &flapping)]);
    let shown = states(&day.lanes[0]);
    assert!(shown.len() <= 500 && shown.iter().any(|span| span.1 == NoQuorum));
}

#[test]
fn sample_follows_the_view() {
    let of = |cluster: TestCluster| {
        let sample = sample_of(&cluster.poll().view(), minute(0));
        (sample.state, sample.tolerates)
    };
    assert_eq!(of(TestCluster::voters(3)), (Healthy, Some(1)));
    assert_eq!(
        of(TestCluster::voters(3).silent("n3")),
        (NoFailureTolerated, Some(0))
    );
    assert_eq!(
        of(TestCluster::voters(3).silent("n2").silent("n3")).0,
        NoQuorum
    );
}

#[test]
fn tolerance_history_covers_one_day_with_gaps() {
    let mut day = Vec::new();
    let samples = [
        sample(0, Healthy, Some(2)),
        sample(60, Healthy, Some(1)),
        sample(70, Healthy, Some(1)),
        sample(200, Maintenance, Some(1)),
        StateSample::gap(minute(300)),
        sample(DAY + 120, Healthy, Some(1)),
    ];
    let are_new = samples.map(|sample| add_sample(&mut day, sample));
    assert_eq!(are_new, [true, true, false, true, true, true]);
    assert_eq!(
        tolerance_history(&day),
        [
            (minute(60), Some(1)),
            (minute(300), None),
            (minute(DAY + 120), Some(1))
        ]
    );
    // The clock is set back.
    add_sample(&mut day, sample(250, NoFailureTolerated, Some(0)));
    assert_eq!(
        tolerance_history(&day),
        [(minute(60), Some(1)), (minute(250), Some(0))]
    );
}

/// Takes (second, belongs to the plan, event), oldest first. Returns the newest first.
fn events(happened: Vec<(u64, bool, EventKind)>) -> Vec<Event> {
    let event = |(id, (second, is_of_plan, what)): (u64, (u64, bool, EventKind))| Event {
        id,
        at: minute(0).plus_ms(second * 1_000),
        cluster: ClusterName::from("demo"),
        context: EventContext {
            member_name: what.member().map(|_| "etcd-2".to_owned()),
            plan: is_of_plan.then(|| "p-1".to_owned()),
        },
        what,
    };
    let mut events: Vec<Event> = (1..).zip(happened).map(event).collect();
    events.reverse();
    events
}

fn cause() -> EventCause {
    EventCause {
        actor: "ada".to_owned(),
        reason: "patch night".to_owned(),
        ticket: Some("CHG-1".to_owned()),
    }
}

fn change(state: ChangeState) -> EventKind {
    EventKind::Change {
        id: ChangeId("c-1".to_owned()),
        state,
        title: "Remove n4 from demo".to_owned(),
        outcome: (state == ChangeState::Succeeded).then(|| "n4 is no longer a member.".to_owned()),
        cause: cause(),
        is_snapshot: false,
        is_step: false,
        member_ids: Vec::new(),
    }
}

fn plan(state: PlanState) -> EventKind {
    EventKind::Plan {
        title: "Restart all members".to_owned(),
        state,
        was_paused: false,
        outcome: None,
        cause: cause(),
        lasted_ms: 3_240_000,
        member_ids: Vec::new(),
    }
}

fn elected() -> EventKind {
    EventKind::LeaderAgreed {
        member: MemberId::from("fefd5b352dc7e517"),
        term: None,
    }
}

fn cleared(code: IssueCode, text: &str) -> EventKind {
    EventKind::IssueCleared {
        code,
        member: Some(MemberId::from("fefd5b352dc7e517")),
        severity: Severity::Warning,
        is_planned: false,
        text: text.to_owned(),
        lasted_ms: 300_000,
    }
}

#[test]
fn plan_is_one_row_and_trouble_stays_outside() {
    let text = "n1 and n2 are unavailable".to_owned();
    let all = events(vec![
        (4, true, plan(PlanState::Running)),
        (9, true, elected()),
        (20, false, EventKind::QuorumLost { text }),
        (30, true, change(ChangeState::Running)),
        (31, true, change(ChangeState::Succeeded)),
        (60, true, plan(PlanState::Succeeded)),
    ]);
    let mut items: Vec<ActivityItem> = all.iter().map(text::activity_item).collect();
    let grouped = rows(items.clone());
    let titles: Vec<&str> = grouped.iter().map(|row| row.item.title.as_str()).collect();
    assert_eq!(
        titles,
        [
            "demo lost its quorum",
            "Plan “Restart all members” of demo finished in 54 min"
        ]
    );
    let parts: Vec<u64> = grouped[1].parts.iter().map(|part| part.id).collect();
    assert_eq!(parts, [6, 5, 2, 1]);
    assert_eq!(grouped[1].item.at, minute(0).plus_ms(4_000));

    items.retain(|item| item.kind == ActivityKind::Leader);
    assert_eq!(rows(items)[0].item.title, "etcd-2 became leader of demo");
}

#[test]
fn finished_plan_names_its_skipped_steps() {
    let skipped = "Step 2 was skipped: Restart n2";
    let mut finished = plan(PlanState::Succeeded);
    if let EventKind::Plan { outcome, .. } = &mut finished {
        *outcome = Some(format!("{skipped}. All other steps are done."));
    }
    let item = text::activity_item(&events(vec![(60, true, finished)])[0]);
    assert!(item.detail.contains(skipped), "{item:?}");
}

#[test]
fn events_read_as_sentences() {
    let table = [
        (
            EventKind::IssueRaised {
                code: IssueCode::MemberUnreachable,
                member: None,
                severity: Severity::Info,
                is_planned: true,
                text: "etcd-2 is unreachable.".to_owned(),
            },
            "demo: etcd-2 is unreachable",
            "Planned",
        ),
        (
            change(ChangeState::Succeeded),
            "ada removed n4 from demo",
            "n4 is no longer a member · patch night · CHG-1",
        ),
        (
            change(ChangeState::Failed),
            "“Remove n4 from demo” failed",
            "ada · patch night · CHG-1",
        ),
        (
            cleared(IssueCode::MemberUnreachable, "etcd-2 is unreachable."),
            "etcd-2 in demo responds again",
            "Unreachable for 5 min",
        ),
        (
            cleared(IssueCode::EvenVoters, "2 voters are no safer than 1."),
            "No longer reported in demo: “2 voters are no safer than 1”",
            "Lasted 5 min",
        ),
        (
            EventKind::QuorumRegained {
                lasted_ms: 1_450_000,
            },
            "demo has its quorum again",
            "No quorum for 24 min 10 s",
        ),
    ];
    for (what, title, detail) in table {
        let item = text::activity_item(&events(vec![(0, false, what)])[0]);
        assert_eq!((item.title.as_str(), item.detail.as_str()), (title, detail));
    }
}

fn digest_ids(happened: Vec<(u64, EventKind)>) -> Vec<u64> {
    let happened = happened.into_iter().map(|(at, what)| (at, false, what));
    digest(&events(happened.collect()))
        .iter()
        .map(|item| item.id)
        .collect()
}

#[test]
fn digest_lists_a_change_once() {
    let effect = || EventKind::MembershipChanged {
        text: "n4 is no longer a member.".to_owned(),
        member_ids: Vec::new(),
    };
    let happened = vec![
        (0, change(ChangeState::Running)),
        (1, effect()),
        (1, change(ChangeState::Succeeded)),
        (2, effect()),
    ];
    assert_eq!(digest_ids(happened), [4, 3]);
}

#[test]
fn digest_omits_issue_of_a_moment() {
    let code = IssueCode::MemberLagging;
    let text = "etcd-2 lags.";
    let raised = || EventKind::IssueRaised {
        code,
        member: Some(MemberId::from("fefd5b352dc7e517")),
        severity: Severity::Warning,
        is_planned: false,
        text: text.to_owned(),
    };
    let ended = || cleared(code, text);
    let happened = vec![(0, raised()), (2, ended()), (60, raised()), (90, ended())];
    assert_eq!(digest_ids(happened), [4, 3]);
}

#[test]
fn period_begins_with_the_first_record() {
    let start = |firsts: &[i64]| {
        let lanes = firsts.iter().map(|first| {
            let sample = StateSample::gap(Timestamp::from_unix_ms(*first));
            (ClusterName(first.to_string()), vec![sample])
        });
        let [from, to] = [100, 200].map(Timestamp::from_unix_ms);
        fitted_start(&lanes.collect(), from, to).unix_ms()
    };
    assert_eq!(start(&[180, 150]), 150);
    assert_eq!(start(&[180, 20]), 100);
    assert_eq!(start(&[200]), 100);
    assert_eq!(start(&[]), 100);
}
