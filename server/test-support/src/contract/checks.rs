//! The checks that every driver must pass, for recorded responses and for real clusters.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_domain::{change::prepare, lag};
use quorate_driver_api::{Applied, Driver, SnapshotTarget, Writes};
use quorate_model::{
    Action, Answer, Kind, MemberId, NodeReport, Observation, Role, Step, Verb, capability,
};
use quorate_test_base::wait;

use super::console_view::view_of;

pub const DEADLINE: Duration = Duration::from_secs(2);

/// The expected members and leader. They must not depend on which seed the driver polls first.
pub struct ExpectedCluster {
    pub voters: Vec<&'static str>,
    pub learners: Vec<&'static str>,
    pub leader: String,
}

impl ExpectedCluster {
    pub fn of_four(leader: &str) -> Self {
        Self {
            voters: vec!["n1", "n2", "n3"],
            learners: vec!["n4"],
            leader: leader.to_owned(),
        }
    }
}

pub fn claims(observation: &Observation) -> Vec<&str> {
    let claims = |node: &&NodeReport| {
        node.says
            .as_ref()
            .is_some_and(|status| status.claims_leadership)
    };
    observation
        .nodes
        .iter()
        .filter(claims)
        .map(|node| node.id.as_str())
        .collect()
}

pub fn report<'a>(observation: &'a Observation, id: &str) -> &'a NodeReport {
    observation
        .nodes
        .iter()
        .find(|node| node.id.as_str() == id)
        .unwrap_or_else(|| {
            panic!("{id} is not reported: {:#?}", observation.nodes);
        })
}

pub fn role(observation: &Observation, id: &str) -> Option<Role> {
    let member = observation
        .membership
        .as_ref()?
        .member(&MemberId::from(id))?;
    Some(member.role)
}

/// Checks that one poll reports the complete state of a healthy cluster.
pub async fn assert_reports_healthy_cluster(driver: &Arc<dyn Driver>, expected: &ExpectedCluster) {
    let first = driver.observe(DEADLINE).await;
    let observation = driver.observe(DEADLINE).await;
    let membership = observation.membership.as_ref().expect("a membership");
    assert!(!observation.membership_remembered);
    let of = |role: Role| -> Vec<&str> {
        let with = membership
            .members
            .iter()
            .filter(|member| member.role == role);
        with.map(|member| member.id.as_str()).collect()
    };
    assert_eq!(of(Role::Voter), expected.voters);
    assert_eq!(of(Role::Learner), expected.learners);
    assert_eq!(membership.configs.len(), 1);
    assert_eq!(
        first
            .membership
            .as_ref()
            .map(|membership| &membership.revision),
        Some(&membership.revision)
    );
    assert_eq!(claims(&observation), [expected.leader.as_str()]);
    for member in &membership.members {
        let node = report(&observation, member.id.as_str());
        assert_eq!(node.answer, Answer::Answered, "{}", node.id);
        let status = node.says.as_ref().expect("its own status");
        assert_eq!(
            status.names_leader.as_ref().unwrap().as_str(),
            expected.leader,
            "{}",
            node.id
        );
        assert_eq!(
            status.voter_by_own_account,
            Some(member.role.votes()),
            "{}",
            node.id
        );
        // Some programs report the membership on voters only.
        let omits_revision = status.revision.is_none() && !member.role.votes();
        assert!(
            omits_revision || status.revision.as_ref() == Some(&membership.revision),
            "{}",
            node.id
        );
        // OpenZiti reports one index only.
        let stored = status.last_index.is_some() || observation.kind == Kind::Openziti;
        assert!(status.applied_index.is_some() && stored, "{}", node.id);
        assert!(
            node.asked.is_some() && node.at <= observation.taken_at,
            "{}",
            node.id
        );
        assert_eq!(member.wanted_role, None, "{}", node.id);
    }
    assert_eq!(observation.nodes.len(), membership.members.len());
    // raftadmin reports no version.
    assert!(observation.version.is_some() || observation.kind == Kind::Raftadmin);
    for verb in Verb::USUAL {
        let found =
            capability::of(&observation.capabilities, verb).expect("every verb has a capability");
        assert!(
            found.supported || found.note.is_some(),
            "{verb:?} has no reason"
        );
    }
}

/// Timeout of repeated attempts, long enough for busy machines.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Checks that a poll ends in time and reports all members except the failed one. Retries, because on a
/// busy machine another member may be late.
pub async fn assert_only_failed_member_is_silent(driver: &Arc<dyn Driver>, failed: &str) {
    let check = async || check_only_failed_is_silent(driver, failed).await;
    let limit = wait::within(TIMEOUT).every_ms(100);
    wait::for_ok("only it is silent", limit, check).await;
}

async fn check_only_failed_is_silent(driver: &Arc<dyn Driver>, failed: &str) -> Result<(), String> {
    let start = Instant::now();
    let observation = driver.observe(DEADLINE).await;
    let took = start.elapsed();
    let node = report(&observation, failed);
    let others: Vec<&NodeReport> = observation
        .nodes
        .iter()
        .filter(|node| node.id.as_str() != failed)
        .collect();
    let listed = observation
        .membership
        .as_ref()
        .is_some_and(|membership| membership.member(&MemberId::from(failed)).is_some());
    let condition = took < DEADLINE + Duration::from_millis(500)
        && matches!(node.answer, Answer::Silent(_))
        && node.says.is_none()
        && !others.is_empty()
        && others.iter().all(|node| node.answer == Answer::Answered)
        && listed;
    if condition {
        Ok(())
    } else {
        Err(format!("after {took:?}: {observation:#?}"))
    }
}

/// Refusals that late heartbeats and elections on a busy machine can cause. After these codes it is safe to
/// retry, because nothing was changed.
pub const TRANSIENT_REFUSALS: [&str; 9] = [
    "no-quorum",
    "no-leader",
    "not-leader",
    "change-in-progress",
    "revision-moved",
    "just-started",
    "newcomer-silent",
    "not-heard",
    "not-level",
];

/// Retries a change, each time on a new observation, until the cluster accepts it.
pub async fn apply_until_accepted(
    driver: &Arc<dyn Driver>,
    action: Action,
    dir: &Path,
) -> quorate_driver_api::Receipt {
    let limit = wait::within(TIMEOUT).every_ms(100);
    wait::for_ok("the change is accepted", limit, async || {
        let applied = apply(driver, action.clone(), dir).await;
        let text = format!("{action:?}: {applied:?}");
        match applied {
            Applied::Accepted(receipt) => Ok(receipt),
            Applied::Refused { code, .. }
                if TRANSIENT_REFUSALS.contains(&code.as_str()) || code == "majority-at-risk" =>
            {
                Err(text)
            }
            _ => panic!("{text}"),
        }
    })
    .await
}

/// Expects that the cluster refuses the change with this code.
pub async fn assert_refused_with(
    driver: &Arc<dyn Driver>,
    action: Action,
    dir: &Path,
    reason: &str,
) {
    let limit = wait::within(TIMEOUT).every_ms(100);
    wait::for_ok("the change is refused", limit, async || {
        let applied = apply(driver, action.clone(), dir).await;
        let text = format!("{action:?}: {applied:?} instead of {reason}");
        match applied {
            Applied::Refused { code, .. } if code == reason => Ok(()),
            Applied::Refused { code, .. } if TRANSIENT_REFUSALS.contains(&code.as_str()) => {
                Err(text)
            }
            _ => panic!("{text}"),
        }
    })
    .await;
}

/// Sends one step based on a new observation.
pub async fn apply(driver: &Arc<dyn Driver>, action: Action, dir: &Path) -> Applied {
    let observation = observe_until(driver, "a node reports the membership", 30, |observation| {
        observation.membership.is_some()
    })
    .await;
    let leader = claims(&observation).first().map(|id| MemberId::from(*id));
    let source = prepare(&view_of(&observation), &Action::Snapshot)
        .step
        .address;
    let revision = observation.membership.expect("a membership").revision;
    let step = Step {
        address: source.filter(|_| action == Action::Snapshot),
        action,
        revision,
        leader,
    };
    driver
        .apply(&step, &SnapshotTarget::new(dir.join("taken.snap")))
        .await
}

/// Polls every 50 ms until `condition` is true.
pub async fn observe_until(
    driver: &Arc<dyn Driver>,
    what: &str,
    seconds: u64,
    condition: impl Fn(&Observation) -> bool,
) -> Observation {
    wait::for_value(what, seconds, || driver.observe(DEADLINE), condition).await
}

/// Asserts that the driver proves replication to `expected` of all members.
pub async fn assert_proves(driver: &Arc<dyn Driver>, writes: Writes, expected: usize) {
    let has_leader = |observation: &Observation| claims(observation).len() == 1;
    let observation = observe_until(driver, "a member leads", 60, has_leader).await;
    let members = observation.membership.unwrap().members;
    let members: Vec<MemberId> = members.into_iter().map(|member| member.id).collect();
    let proof = driver.confirm_replication(&members, writes, Duration::from_secs(10));
    let proven = proof.await.unwrap();
    assert_eq!(proven.len(), expected, "{proven:?} of {members:?}");
}

/// Runs all six verbs and confirms each by polling. The new member must already run; its ID is n5.
pub async fn runs_all_verbs(driver: &Arc<dyn Driver>, new_member: &str, dir: &Path) {
    let id = runs_supported_verbs(driver, new_member, dir, async |_| {}).await;
    assert_eq!(id.as_str(), "n5");
}

/// Runs every verb that the backend supports and confirms each by polling. `start` starts the process of
/// the new member after it was added. Returns the ID of the new member.
pub async fn runs_supported_verbs(
    driver: &Arc<dyn Driver>,
    new_member: &str,
    dir: &Path,
    start: impl AsyncFnOnce(&MemberId),
) -> MemberId {
    let add = Action::AddLearner {
        address: new_member.to_owned(),
        member: None,
    };
    let receipt = apply_until_accepted(driver, add, dir).await;
    let id = receipt.member.expect("the id of the new member");
    start(&id).await;
    observe_until(
        driver,
        "the new member is a learner without lag",
        30,
        |observation| {
            role(observation, id.as_str()) == Some(Role::Learner)
                && report(observation, id.as_str()).answered()
                && lag::lag(observation, &id).is_some_and(|(lag, _)| lag < 10)
        },
    )
    .await;

    apply_until_accepted(driver, Action::Promote { member: id.clone() }, dir).await;
    observe_until(driver, "it votes", 60, |observation| {
        role(observation, id.as_str()) == Some(Role::Voter)
    })
    .await;

    let observation = driver.observe(DEADLINE).await;
    let before = claims(&observation)
        .first()
        .map(|id| (*id).to_owned())
        .unwrap();
    let chosen = capability::of(&observation.capabilities, Verb::Transfer)
        .is_some_and(|capability| capability.target);
    let target = chosen.then(|| id.clone());
    let moved = apply(driver, Action::Transfer { member: target }, dir).await;
    assert!(matches!(moved, Applied::Accepted(_)), "{moved:?}");
    let observation = observe_until(
        driver,
        "another leads",
        30,
        |observation| matches!(claims(observation)[..], [leader] if leader != before),
    )
    .await;
    if chosen {
        assert_eq!(claims(&observation), [id.as_str()]);
    }

    // Choose the new member, or if it leads, a voter that neither leads now nor led before the transfer.
    let members = &observation
        .membership
        .as_ref()
        .expect("a membership")
        .members;
    let others = members
        .iter()
        .filter(|member| member.role == Role::Voter && member.id.as_str() != before)
        .map(|member| &member.id);
    let victim = [&id]
        .into_iter()
        .chain(others)
        .find(|id| !claims(&observation).contains(&id.as_str()))
        .expect("a voter that does not lead")
        .clone();
    if capability::of(&observation.capabilities, Verb::Demote)
        .is_some_and(|capability| capability.supported)
    {
        let member = victim.clone();
        let demoted = apply(driver, Action::Demote { member }, dir).await;
        assert!(matches!(demoted, Applied::Accepted(_)), "{demoted:?}");
        observe_until(driver, "it no longer votes", 60, |observation| {
            role(observation, victim.as_str()) == Some(Role::Learner)
        })
        .await;
    }

    let member = victim.clone();
    let removed = apply(driver, Action::Remove { member }, dir).await;
    assert!(matches!(removed, Applied::Accepted(_)), "{removed:?}");
    observe_until(driver, "it is gone", 30, |observation| {
        observation.membership.is_some() && role(observation, victim.as_str()).is_none()
    })
    .await;

    let taken = apply(driver, Action::Snapshot, dir).await;
    let Applied::Accepted(receipt) = taken else {
        panic!("{taken:?}")
    };
    let snapshot = receipt.snapshot.expect("a snapshot's receipt");
    if observation.kind == Kind::Openziti {
        // The snapshot stays on the controller, which reports no index.
        assert!(snapshot.file.is_none() && snapshot.member.is_some());
        return id;
    }
    assert!(snapshot.index.is_some());
    assert!(snapshot.sha256.is_some());
    let written = std::fs::metadata(snapshot.file.expect("a file"))
        .unwrap()
        .len();
    assert_eq!(snapshot.bytes, Some(written));
    id
}

/// Checks that the backend refuses to promote an unknown member, with the code `member-unknown`.
pub async fn rejects_unknown_member(driver: &Arc<dyn Driver>, dir: &Path) {
    let promote = Action::Promote {
        member: "nobody".into(),
    };
    assert_refused_with(driver, promote, dir, "member-unknown").await;
}
