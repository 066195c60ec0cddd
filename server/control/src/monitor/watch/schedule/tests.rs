use super::*;

/// Polls a cluster for `seconds` and counts the polls of each depth: pulses, with evidence, complete.
/// `demand` and `result` are functions of the time in seconds.
fn count(
    seconds: u64,
    demand: impl Fn(u64) -> Demand,
    result: impl Fn(u64) -> PollResult,
) -> [usize; 3] {
    let mut schedule = PollSchedule::new(PollIntervals::default());
    let start = Instant::now();
    let mut now = start;
    let mut counts = [0; 3];
    while now < start + Duration::from_secs(seconds) {
        let second = now.duration_since(start).as_secs();
        let depth = schedule.depth(demand(second), now);
        counts[match depth {
            Depth::Pulse => 0,
            Depth::Evidence => 1,
            Depth::Complete => 2,
        }] += 1;
        schedule.record(now, depth, result(second));
        now += schedule.interval(demand(second), now);
    }
    counts
}

fn healthy(_second: u64) -> PollResult {
    PollResult {
        verdict: Verdict::Ok,
        leader: Some("n1".into()),
        answering: ["n1", "n2", "n3"].map(MemberId::from).into(),
        has_issue: false,
        lacks_permission: false,
    }
}

fn without_n3(second: u64) -> PollResult {
    PollResult {
        verdict: Verdict::AtRisk,
        answering: ["n1", "n2"].map(MemberId::from).into(),
        has_issue: true,
        ..healthy(second)
    }
}

#[test]
fn reads_details_of_idle_cluster_once_a_minute() {
    let hour = |demand| count(3_600, move |_| demand, healthy);
    let [pulses, evidence, complete] = hour(Demand::Nobody);
    // 20 s at the start are polled actively.
    assert_eq!(pulses + evidence + complete, 40 + 239);
    assert_eq!((evidence, complete), (54, 6));
    let [pulses, evidence, complete] = hour(Demand::Fleet);
    assert_eq!(pulses + evidence + complete, 40 + 716);
    assert_eq!((evidence, complete), (54, 6));
}

#[test]
fn viewed_cluster_is_polled_actively_with_evidence() {
    let counts = count(600, |_| Demand::Viewer, healthy);
    assert_eq!(counts, [0, 1_199, 1]);
}

#[test]
fn polls_are_complete_while_a_change_runs() {
    let counts = count(60, |_| Demand::Change, healthy);
    assert_eq!(counts, [0, 0, 120]);
}

#[test]
fn failed_poll_makes_polls_active_until_it_is_judged() {
    let mut schedule = PollSchedule::new(PollIntervals::default());
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let interval =
        |schedule: &PollSchedule, seconds| schedule.interval(Demand::Nobody, at(seconds));
    schedule.record(at(0), Depth::Complete, healthy(0));
    assert_eq!(interval(&schedule, 60), schedule.intervals.idle);
    schedule.record(at(75), Depth::Pulse, without_n3(75));
    assert_eq!(interval(&schedule, 75), schedule.intervals.active);
    schedule.record(at(94), Depth::Pulse, without_n3(94));
    assert_eq!(interval(&schedule, 94), schedule.intervals.active);
    assert_eq!(interval(&schedule, 95), schedule.intervals.idle);
}

#[test]
fn looks_for_end_of_an_issue_less_and_less_often() {
    let complete = |demand, seconds| count(seconds, move |_| demand, without_n3)[2];
    // After 0, 5, 10 and 20 s.
    assert_eq!(complete(Demand::Nobody, 21), 4);
    // Then every minute, when a poll is due.
    assert_eq!(
        complete(Demand::Nobody, 7_200) - complete(Demand::Nobody, 3_600),
        60
    );
    assert_eq!(complete(Demand::Viewer, 21), 4);
    assert_eq!(
        complete(Demand::Viewer, 7_200) - complete(Demand::Viewer, 3_600),
        240
    );
}

#[test]
fn looks_for_missing_permission_every_minute_while_viewed() {
    let lacking = |second| PollResult {
        lacks_permission: true,
        ..healthy(second)
    };
    assert_eq!(count(600, |_| Demand::Viewer, lacking)[2], 10);
    assert_eq!(count(600, |_| Demand::Nobody, lacking)[2], 1);
}

#[test]
fn polls_again_soon_after_a_poll_without_result() {
    let mut schedule = PollSchedule::new(PollIntervals::default());
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    schedule.record(at(0), Depth::Complete, healthy(0));
    assert_eq!(
        schedule.interval(Demand::Nobody, at(30)),
        schedule.intervals.idle
    );
    schedule.record_failure(at(30));
    assert_eq!(
        schedule.interval(Demand::Nobody, at(31)),
        schedule.intervals.active
    );
}

#[test]
fn complete_poll_follows_each_request() {
    let mut schedule = PollSchedule::new(PollIntervals::default());
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    schedule.record(at(0), Depth::Complete, healthy(0));
    // Without an issue, opening the page changes nothing.
    schedule.open(at(1));
    assert_eq!(schedule.depth(Demand::Viewer, at(2)), Depth::Evidence);
    schedule.request_complete(at(3));
    assert_eq!(schedule.depth(Demand::Nobody, at(3)), Depth::Complete);
    // This poll began before the request.
    schedule.record(at(2), Depth::Complete, healthy(2));
    assert_eq!(schedule.depth(Demand::Nobody, at(4)), Depth::Complete);
    schedule.record(at(4), Depth::Complete, without_n3(4));
    assert_eq!(schedule.depth(Demand::Nobody, at(5)), Depth::Evidence);
    schedule.open(at(5));
    assert_eq!(schedule.depth(Demand::Viewer, at(5)), Depth::Complete);
}
