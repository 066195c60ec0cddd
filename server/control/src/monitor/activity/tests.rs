#![allow(clippy::unwrap_used)]

use quorate_model::{Event, EventContext, IssueCode, Severity, StateSample};

use super::*;
use crate::{Control, Settings};

const DAY_MS: u64 = 24 * 3_600_000;

async fn console() -> (tempfile::TempDir, Control, DeletionPermit) {
    let directory = quorate_test_base::stored::data_directory();
    let settings = Settings::offline(directory.path().to_owned());
    let control = Control::start(settings).await.unwrap();
    control.monitor.events.flush(Duration::from_secs(120)).await;
    let permit = control.core.log.deletion_permit().await.unwrap();
    (directory, control, permit)
}

#[tokio::test]
async fn events_are_deleted_by_age_and_count() {
    let (_directory, control, permit) = console().await;
    let table = &control.monitor.events.table;
    let name = ClusterName::from("a");
    let event = |(id, days): (u64, u64)| Event {
        id,
        at: permit.now().minus_ms(days * DAY_MS),
        cluster: name.clone(),
        context: EventContext::default(),
        what: EventKind::QuorumRegained { lasted_ms: 1 },
    };
    let events = [(101, 31), (102, 29), (103, 2), (104, 1)].map(event);
    table.insert(&events).await.unwrap();
    control.monitor.delete_old_activity(&permit).await.unwrap();
    assert_eq!(table.newest(&name, 9).await.unwrap().len(), 3);
    table.delete_old(&permit, 2).await.unwrap();
    let kept = table.newest(&name, 9).await.unwrap();
    assert_eq!(
        kept.iter().map(|event| event.id).collect::<Vec<_>>(),
        [104, 103]
    );

    table.prune(&name, 1).await.unwrap();
    let all = ActivityQuery::default();
    let kept = table
        .matching(std::slice::from_ref(&name), &all, 9)
        .await
        .unwrap();
    assert_eq!(kept.iter().map(|event| event.id).collect::<Vec<_>>(), [104]);

    table.insert(&[event((105, 31))]).await.unwrap();
    control.monitor.delete_old_activity(&permit).await.unwrap();
    assert_eq!(table.last_id().await.unwrap(), 105);
}

#[tokio::test]
async fn old_state_stays_while_it_lasts() {
    use LaneState::{Healthy, Maintenance, NoQuorum, NotWatched};
    let (_directory, control, permit) = console().await;
    let states = &control.monitor.states;
    let now = permit.now();
    let names = ["kept", "removed"].map(ClusterName::from);
    let samples = [
        (0, 50, NoQuorum),
        (0, 40, Healthy),
        (0, 2, Maintenance),
        (1, 50, Healthy),
        (1, 40, NotWatched),
    ];
    for (cluster, days, state) in samples {
        let at = now.minus_ms(days * DAY_MS);
        let tolerates = None;
        states.record(
            &names[cluster],
            StateSample {
                at,
                state,
                tolerates,
            },
            Duration::from_millis(50 * DAY_MS),
        );
    }
    states
        .save(Heartbeat::running(now), SaveWhen::Always)
        .await
        .unwrap();
    let saved = async || {
        let all = states
            .between(&names, Timestamp::default(), now)
            .await
            .unwrap();
        all.values()
            .flatten()
            .map(|sample| sample.state)
            .collect::<Vec<_>>()
    };
    assert_eq!(saved().await.len(), 5);
    control.monitor.delete_old_activity(&permit).await.unwrap();
    assert_eq!(saved().await, [Healthy, Maintenance]);
    states.delete_old(&permit, 1).await.unwrap();
    assert_eq!(saved().await, [Maintenance]);
}

/// Takes polls that are 15 s apart at most, as (second, state); `None` has failed. Returns the saved rows.
async fn saved_after(polls: &[(u64, Option<LaneState>)]) -> Vec<(u64, LaneState)> {
    let (_directory, control, permit) = console().await;
    let states = &control.monitor.states;
    let now = permit.now();
    let names = [ClusterName::from("a")];
    let start = now.minus_ms(DAY_MS);
    for &(second, state) in polls {
        let at = start.plus_ms(second * 1_000);
        if let Some(state) = state {
            let sample = StateSample {
                state,
                ..StateSample::gap(at)
            };
            states.record(&names[0], sample, Duration::from_secs(15));
        } else {
            states.record_failure(&names[0], at);
        }
        states
            .save(Heartbeat::running(now), SaveWhen::Changed)
            .await
            .unwrap();
    }
    let saved = states.between(&names, start, now).await.unwrap();
    let rows = saved.values().flatten();
    rows.map(|sample| (sample.at.since(start) / 1_000, sample.state))
        .collect()
}

#[tokio::test]
async fn clock_that_is_set_back_replaces_later_states() {
    use LaneState::{Healthy, NoQuorum};
    let polls = [
        (0, Some(Healthy)),
        (15, Some(NoQuorum)),
        (10, Some(Healthy)),
    ];
    assert_eq!(saved_after(&polls).await, [(0, Healthy), (10, Healthy)]);
}

#[tokio::test]
async fn overdue_and_failed_polls_leave_gaps() {
    use LaneState::{Healthy, NotWatched};
    let healthy = Some(Healthy);
    let polls = [(0, healthy), (20, healthy), (600, healthy), (615, None)];
    let expected = [
        (0, Healthy),
        (35, NotWatched),
        (600, Healthy),
        (615, NotWatched),
    ];
    assert_eq!(saved_after(&polls).await, expected);
}

#[tokio::test]
async fn own_issues_with_one_code_end_separately() {
    let (_directory, control, permit) = console().await;
    let failing = ["chat", "pager"].map(|name| {
        let issue = ConsoleIssue {
            code: IssueCode::AuditCopyFails,
            severity: Severity::Warning,
            text: name.to_owned(),
            why: String::new(),
        };
        (permit.now(), issue)
    });
    let monitor = &control.monitor;
    monitor.record_own_issues(&failing, &failing[1..]);
    monitor.events.flush(Duration::from_secs(120)).await;
    let own = ClusterName::default();
    let events = monitor.events.table.newest(&own, 9).await.unwrap();
    let ended = events.iter().filter_map(|event| match &event.what {
        EventKind::IssueCleared { text, .. } => Some(text.as_str()),
        _ => None,
    });
    assert_eq!(ended.collect::<Vec<_>>(), ["chat"]);
}
