//! What Quorate remembers from one poll to the next.

use super::*;

#[test]
fn issue_keeps_its_start_time() {
    let cluster = TestCluster::voters(3)
        .silent("n3")
        .poll()
        .later(3_000)
        .poll()
        .later(3_000);
    let view = cluster.view();
    assert!(
        view.issues.iter().all(|issue| issue.since == FIRST_POLL),
        "{:?}",
        view.issues
    );
}

#[test]
fn lagging_has_hysteresis() {
    let mut cluster = TestCluster::voters(2);
    let table = [
        (1_000, false),
        (1_001, true),
        (501, true),
        (500, false),
        (999, false),
    ];
    for (lag, lagging) in table {
        cluster = cluster.later(1_000).indexes("n1", 5_000, 5_000).indexes(
            "n2",
            5_000 - lag,
            5_000 - lag,
        );
        cluster = cluster.poll();
        let view = render(&cluster.state(), cluster.at);
        let state = view.member(&"n2".into()).expect("listed").state;
        assert_eq!(state == MemberState::CatchingUp, lagging, "at {lag}");
        assert_eq!(view.worst_lag, Some(lag));
    }
}

#[test]
fn leader_time_continues_through_short_doubt() {
    let calm = TestCluster::voters(3).poll().later(1_000);
    let doubt = calm.names("n2", None).names("n3", None).poll().later(1_000);
    let again = doubt.names("n2", Some("n1")).names("n3", Some("n1"));
    // It already led in the first poll, so the start of its leadership is unknown.
    assert_eq!(again.clone().view().leader.since, None);
    let elected = ["n1", "n2", "n3"].into_iter().fold(again, |cluster, id| {
        cluster.says(id, |says| says.term = Some(Term(6)))
    });
    assert_eq!(elected.view().leader.since, Some(FIRST_POLL.plus_ms(2_000)));
}

/// A cluster that nobody views is polled every 15 s. The leader may have been lost just before a poll.
#[test]
fn leader_missing_in_rare_polls_is_not_lost_at_once() {
    let missing = |cluster: TestCluster| {
        let ids = ["n1", "n2", "n3"].into_iter();
        ids.fold(cluster, |cluster, id| cluster.names(id, None))
            .says("n1", |says| says.claims_leadership = false)
    };
    let mut cluster = missing(TestCluster::voters(3).poll().later(15_000)).poll();
    assert_eq!(cluster.clone().view().quorum.participating, 3);
    for _ in 0..8 {
        cluster = cluster.later(500).poll();
    }
    assert_eq!(cluster.view().quorum.participating, 0);
}

#[test]
fn lag_samples_are_thinned_and_bounded() {
    let mut cluster = TestCluster::voters(2);
    for _ in 0..200 {
        cluster = cluster.later(5_000).poll();
    }
    let samples = cluster
        .memory
        .lag_history
        .get(&MemberId::from("n2"))
        .expect("sampled");
    assert_eq!(samples.len(), LAG_SAMPLES);
    let gaps = samples.windows(2).map(|pair| match pair {
        [(earlier, _), (later, _)] => later.since(*earlier),
        _ => 0,
    });
    assert!(gaps.into_iter().all(|gap| gap == 10_000));
}

#[test]
fn history_drops_removed_members() {
    let mut cluster = TestCluster::voters(3).poll();
    cluster.members.retain(|member| member.id.as_str() != "n3");
    let memory = cluster.later(1_000).poll().memory;
    assert!(!memory.last_answer.contains_key(&"n3".into()));
    assert!(!memory.lag_history.contains_key(&"n3".into()));
}

#[test]
fn start_of_first_observed_leader_is_unknown() {
    let cluster = TestCluster::voters(3).poll().later(60_000);
    let view = cluster.view();
    assert_eq!(view.leader.since, None);
    assert_eq!(
        view.leader_sentence,
        "n1 is the leader, confirmed by 3 of 3 responding voters."
    );
}

#[test]
fn cached_membership_issue_has_its_time() {
    let cluster = TestCluster::voters(3).poll().later(60_000).poll();
    let reported_at = cluster.memory.membership_reported_at;
    assert_eq!(reported_at, Some(FIRST_POLL.plus_ms(60_000)));
    let mut state = cluster.later(60_000).state();
    let observation = state.observation.as_mut().expect("polled");
    observation.membership_remembered = true;
    let now = observation.taken_at;
    state.memory = remember(
        state.memory,
        &state.registration,
        observation,
        &OpenWork::default(),
        now,
    );
    assert_eq!(state.memory.membership_reported_at, reported_at);
    let view = render(&state, now);
    let text = &view.issues[0].text;
    let from = FIRST_POLL.plus_ms(60_000).in_words();
    assert!(
        text.contains(&format!("last known one, from {from}")),
        "{text}"
    );
}

#[test]
fn clock_set_back_ends_grace_periods_and_keeps_history() {
    use quorate_model::Timestamp;

    use crate::state::Memory;

    let now = Timestamp::from_unix_ms(0);
    let ahead = Timestamp::from_unix_ms(60_000);
    let mut memory = Memory {
        polled_at: Some(ahead),
        diverging_since: [("n2".into(), ahead)].into(),
        ..Memory::default()
    };
    memory.lineage.cluster_id = Some("known".to_owned());
    assert_eq!(memory.clone().without_future(ahead), memory);
    let returned = memory.clone().without_future(now);
    assert!(returned.diverging_since.is_empty());
    assert_eq!(returned.lineage, memory.lineage);
}
