#![allow(clippy::unwrap_used)]

use quorate_domain::{
    activity::StateSample,
    event::{Event, EventContext},
};

use super::*;
use crate::{Control, Settings};

const DAY_MS: u64 = 24 * 3_600_000;

async fn console() -> (tempfile::TempDir, Control, DeletionPermit) {
    let directory = tempfile::tempdir().unwrap();
    let settings = Settings::offline(directory.path().to_owned());
    let control = Control::start(settings).await.unwrap();
    control.monitor.events.flush(Duration::from_secs(120)).await;
    let permit = control.core.log.deletion_permit().unwrap();
    (directory, control, permit)
}

#[tokio::test]
async fn events_are_deleted_by_age_and_count() {
    let (_directory, control, permit) = console().await;
    let (table, name) = (&control.monitor.events.table, ClusterName::from("a"));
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
    assert_eq!(kept.iter().map(|it| it.id).collect::<Vec<_>>(), [104, 103]);
}

#[tokio::test]
async fn old_state_stays_while_it_lasts() {
    use LaneState::{Healthy, Maintenance, NoQuorum, NotWatched};
    let (_directory, control, permit) = console().await;
    let (states, now) = (&control.monitor.states, permit.now());
    let names = ["kept", "removed"].map(ClusterName::from);
    let samples = [
        (0, 50, NoQuorum),
        (0, 40, Healthy),
        (0, 2, Maintenance),
        (1, 50, Healthy),
        (1, 40, NotWatched),
    ];
    for (cluster, days, state) in samples {
        let (at, tolerates) = (now.minus_ms(days * DAY_MS), None);
        states.record(
            &names[cluster],
            StateSample {
                at,
                state,
                tolerates,
            },
        );
    }
    states.save((now, false), true).await.unwrap();
    let saved = async || {
        let all = states
            .between(&names, Timestamp::default(), now)
            .await
            .unwrap();
        all.values()
            .flatten()
            .map(|it| it.state)
            .collect::<Vec<_>>()
    };
    assert_eq!(saved().await.len(), 5);
    control.monitor.delete_old_activity(&permit).await.unwrap();
    assert_eq!(saved().await, [Healthy, Maintenance]);
    states.delete_old(&permit, 1).await.unwrap();
    assert_eq!(saved().await, [Maintenance]);
}
