//! Runs every verb while a member fails: partitioned (clients still reach it), frozen or dead.
//! Compares what the driver reports with what each member itself reports. Independent of the
//! backend.

use std::{sync::Arc, time::Duration};

use quorate_domain::preflight;
use quorate_driver_api::{Applied, SnapshotTarget};
use quorate_model::{Action, LeaderStatus, Level, MemberId, Step, Verb, capability};
use quorate_test_base::wait;
use quorate_test_support::contract::{
    actions::{promote, remove},
    checks::{DEADLINE, apply, claims, observe_until, report, role},
    console_view::view_of,
};

use crate::test_cluster::{
    Fault, FaultyMember, Members, TIMEOUT_SECONDS, TestCluster, assert_lag_matches,
    assert_report_matches, follower, lag_of, leader_except, member_votes, members, settled,
    wait_for_members,
};

/// A leader, a follower and a new member fail in turn, each during a change.
pub async fn run_verbs_with_failing_member<S: TestCluster>(
    fault: Fault,
    make: impl AsyncFn() -> S,
) {
    for _ in 0..5 {
        let mut cluster = make().await;
        if !fail_leader(&mut cluster, fault).await {
            eprintln!("leadership moved before the fault: staging it again on a new cluster");
            continue;
        }
        let member = follower(&cluster).await;
        let voter = FaultyMember { member, fault };
        let new_member = add_while_voter_fails(&mut cluster, &voter).await;
        fail_new_member_while_it_catches_up(&mut cluster, &new_member, fault).await;
        promote_and_transfer_while_voter_fails(&mut cluster, &new_member, &voter).await;
        demote_and_remove_failed_voter(&mut cluster, &voter).await;
        return;
    }
    panic!("leadership never settles");
}

/// The failed leader must not carry out the change. On a busy machine leadership may move at that
/// moment and another member carries it out. Then the outcome is still correct, but this returns
/// `false`, because the cluster has fewer members now.
async fn fail_leader<S: TestCluster>(cluster: &mut S, fault: Fault) -> bool {
    let observation = settled(cluster).await;
    let old = FaultyMember {
        member: claims(&observation)[0].to_owned(),
        fault,
    };
    let before = wait_for_members(cluster, &old.member).await;
    let victim = before.iter().find(|(id, _)| *id != old.member).unwrap();
    let step = Step {
        action: remove(&victim.0),
        revision: observation.membership.clone().unwrap().revision,
        leader: Some(old.member.as_str().into()),
        address: None,
    };
    let outcome = apply_while_failing(cluster, &old, &step).await;
    let new = leader_except(cluster, Some(&old)).await;
    let done = wait_for_members(cluster, &new).await != before;
    match &outcome {
        Applied::Accepted(_) => assert!(done, "{outcome:?}"),
        Applied::Refused { .. } => assert!(!done, "{outcome:?}"),
        Applied::Unknown { .. } => {}
    }
    if done {
        return false;
    }
    let driver = cluster.driver();
    observe_until(
        driver,
        "the new leader alone is agreed",
        TIMEOUT_SECONDS,
        |observation| {
            let leader = view_of(observation).leader;
            let other = |id: MemberId| id.0 != old.member;
            leader.status == LeaderStatus::Agreed && leader.member.is_some_and(other)
        },
    )
    .await;
    assert_report_matches(cluster, Some(&old)).await;
    cluster.repair().await;
    settled(cluster).await;
    // The old leader drops its uncommitted change only when it receives the log of the new leader.
    let is_dropped = wait::for_ok("the lists match", TIMEOUT_SECONDS, async || {
        if members(cluster, &old.member).await.as_ref() == Some(&before) {
            return Ok(true);
        }
        // A frozen member may forward an earlier request to the new leader when it resumes.
        let leader = leader_except(cluster, None).await;
        if wait_for_members(cluster, &leader).await != before {
            assert!(matches!(outcome, Applied::Unknown { .. }), "{outcome:?}");
            return Ok(false);
        }
        Err(format!("{old:?} keeps its own list"))
    })
    .await;
    if is_dropped {
        assert_report_matches(cluster, None).await;
    }
    is_dropped
}

/// A killed member has received the request but not responded.
async fn apply_while_failing<S: TestCluster>(
    cluster: &mut S,
    faulty: &FaultyMember,
    step: &Step,
) -> Applied {
    let driver = Arc::clone(cluster.driver());
    let file = cluster.dir().join("none");
    let place = SnapshotTarget::new(file);
    if faulty.fault != Fault::Killed {
        cluster.fail(&faulty.member, faulty.fault).await;
        return driver.apply(step, &place).await;
    }
    cluster.fail(&faulty.member, Fault::Frozen).await;
    let killed = async {
        tokio::time::sleep(Duration::from_millis(300)).await;
        cluster.fail(&faulty.member, Fault::Killed).await;
    };
    tokio::join!(driver.apply(step, &place), killed).0
}

async fn add_while_voter_fails<S: TestCluster>(cluster: &mut S, faulty: &FaultyMember) -> String {
    let add = cluster.new_member().await;
    let before = wait_for_members(cluster, &faulty.member).await;
    fail_and_wait(cluster, faulty).await;
    apply_until_done(cluster, faulty, &add, |members| {
        members.len() == before.len() + 1
    })
    .await;
    let leader = leader_except(cluster, Some(faulty)).await;
    let now = wait_for_members(cluster, &leader).await;
    let mut new = now.iter().filter(|member| !before.contains(member));
    let (new_member, votes) = new.next().unwrap().clone();
    assert!(!votes, "{now:?}");
    assert_has_old_members(cluster, faulty, |old_members| *old_members == before).await;
    assert_report_matches(cluster, Some(faulty)).await;
    cluster.repair().await;
    settled(cluster).await;
    new_member
}

async fn fail_new_member_while_it_catches_up<S: TestCluster>(
    cluster: &mut S,
    new_member: &str,
    fault: Fault,
) {
    observe_until(
        cluster.driver(),
        "it is level",
        TIMEOUT_SECONDS,
        |observation| lag_of(observation, new_member).is_some_and(|lag| lag < 50),
    )
    .await;
    let faulty = FaultyMember {
        member: new_member.to_owned(),
        fault,
    };
    fail_and_wait(cluster, &faulty).await;
    let leader = leader_except(cluster, Some(&faulty)).await;
    cluster.write(&leader, 150).await;
    if faulty.can_answer() {
        assert_lag_matches(cluster, &faulty).await;
    }
    observe_until(
        cluster.driver(),
        "it is held back",
        TIMEOUT_SECONDS,
        |observation| {
            let checks = preflight::check(&view_of(observation), &promote(new_member));
            let reported = if faulty.can_answer() {
                lag_of(observation, new_member).is_some_and(|lag| lag > 100)
            } else {
                !report(observation, new_member).answered()
            };
            reported && checks.iter().any(|check| check.level == Level::Refuse)
        },
    )
    .await;
    assert_report_matches(cluster, Some(&faulty)).await;
    cluster.repair().await;
    observe_until(
        cluster.driver(),
        "it has caught up",
        TIMEOUT_SECONDS,
        |observation| lag_of(observation, new_member).is_some_and(|lag| lag < 50),
    )
    .await;
    settled(cluster).await;
}

async fn promote_and_transfer_while_voter_fails<S: TestCluster>(
    cluster: &mut S,
    new_member: &str,
    faulty: &FaultyMember,
) {
    fail_and_wait(cluster, faulty).await;
    let voter = (new_member.to_owned(), true);
    apply_until_done(cluster, faulty, &promote(new_member), |members| {
        members.contains(&voter)
    })
    .await;
    assert_report_matches(cluster, Some(faulty)).await;
    let observation = cluster.driver().observe(DEADLINE).await;
    let chosen = capability::of(&observation.capabilities, Verb::Transfer)
        .is_some_and(|capability| capability.target);
    transfer_leadership(cluster, chosen.then_some(new_member), faulty).await;
    assert_report_matches(cluster, Some(faulty)).await;
}

async fn demote_and_remove_failed_voter<S: TestCluster>(cluster: &mut S, faulty: &FaultyMember) {
    let id = faulty.member.as_str();
    let voter = (id.to_owned(), true);
    let learner = (id.to_owned(), false);
    let demote = Action::Demote { member: id.into() };
    apply_until_done(cluster, faulty, &demote, |members| {
        members.contains(&learner)
    })
    .await;
    assert_report_matches(cluster, Some(faulty)).await;
    assert_has_old_members(cluster, faulty, |old_members| old_members.contains(&voter)).await;

    let leader = leader_except(cluster, Some(faulty)).await;
    cluster.write(&leader, 5).await;
    take_snapshot(cluster).await;

    apply_until_done(cluster, faulty, &remove(id), |members| {
        members.iter().all(|(member, _)| member != id)
    })
    .await;
    assert_report_matches(cluster, Some(faulty)).await;
    assert_has_old_members(cluster, faulty, |old_members| old_members.contains(&voter)).await;
    cluster.repair().await;
    observe_until(
        cluster.driver(),
        "the others continue",
        TIMEOUT_SECONDS,
        |observation| {
            role(observation, id).is_none()
                && view_of(observation).leader.status == LeaderStatus::Agreed
        },
    )
    .await;
}

/// A partitioned member still reports the old membership; a frozen or dead one does not respond.
async fn assert_has_old_members<S: TestCluster>(
    cluster: &S,
    faulty: &FaultyMember,
    holds: impl Fn(&Members) -> bool,
) {
    let old_members = members(cluster, &faulty.member).await;
    assert_eq!(
        old_members.is_some(),
        faulty.can_answer(),
        "{old_members:?}"
    );
    assert!(old_members.as_ref().is_none_or(holds), "{old_members:?}");
}

async fn take_snapshot<S: TestCluster>(cluster: &S) {
    wait::for_ok("a snapshot", TIMEOUT_SECONDS, async || {
        match apply(cluster.driver(), Action::Snapshot, cluster.dir()).await {
            Applied::Accepted(receipt) => {
                let taken = receipt.snapshot.expect("a snapshot's receipt");
                assert!(taken.index > Some(0), "{taken:?}");
                return Ok(());
            }
            Applied::Refused { code, .. } if S::TRANSIENT_REFUSALS.contains(&code.as_str()) => {}
            other => panic!("{other:?}"),
        }
        Err("the cluster refuses it".to_owned())
    })
    .await;
}

/// Retries a change until the leader has it. A refused change was not applied, an accepted one will
/// be; after any other outcome this polls and sends the change again.
async fn apply_until_done<S: TestCluster>(
    cluster: &S,
    faulty: &FaultyMember,
    action: &Action,
    done: impl Fn(&Members) -> bool,
) {
    let mut accepted = false;
    wait::for_ok("the change is done", TIMEOUT_SECONDS, async || {
        let leader = leader_except(cluster, Some(faulty)).await;
        if members(cluster, &leader)
            .await
            .is_some_and(|now| done(&now))
        {
            return Ok(());
        }
        if !accepted {
            match apply(cluster.driver(), action.clone(), cluster.dir()).await {
                Applied::Accepted(_) => accepted = true,
                Applied::Unknown { .. } => {}
                Applied::Refused { code, .. } if S::TRANSIENT_REFUSALS.contains(&code.as_str()) => {
                }
                other @ Applied::Refused { .. } => panic!("{action:?}: {other:?}"),
            }
        }
        Err(format!("{action:?}"))
    })
    .await;
    let what = format!("{action:?} shows");
    observe_until(cluster.driver(), &what, TIMEOUT_SECONDS, |observation| {
        done(&member_votes(observation))
    })
    .await;
}

async fn transfer_leadership<S: TestCluster>(
    cluster: &S,
    target: Option<&str>,
    faulty: &FaultyMember,
) {
    let before = leader_except(cluster, Some(faulty)).await;
    wait::for_ok("the leadership moves", TIMEOUT_SECONDS, async || {
        let now = leader_except(cluster, Some(faulty)).await;
        if target.map_or(now != before, |target| now == target) {
            return Ok(());
        }
        let member = target.map(MemberId::from);
        match apply(cluster.driver(), Action::Transfer { member }, cluster.dir()).await {
            Applied::Accepted(_) | Applied::Unknown { .. } => {}
            Applied::Refused { code, .. } if S::TRANSIENT_REFUSALS.contains(&code.as_str()) => {}
            other => panic!("{other:?}"),
        }
        // A leader needs a moment to step down.
        let has_moved = async || {
            let now = leader_except(cluster, Some(faulty)).await;
            (now != before).then_some(()).ok_or(())
        };
        let _ = wait::try_for_ok("it steps down", 2, has_moved).await;
        Err(format!("{now} leads"))
    })
    .await;
}

/// Makes the member fail and waits until the others have a leader.
async fn fail_and_wait<S: TestCluster>(cluster: &mut S, faulty: &FaultyMember) {
    cluster.fail(&faulty.member, faulty.fault).await;
    leader_except(cluster, Some(faulty)).await;
}
