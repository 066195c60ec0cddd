//! Frozen, dead and partitioned hosts, and the accidents that Dragonboat allows.

use quorate_model::{Action, LeaderStatus, Note, Observation};
use quorate_test_support::{
    contract::checks::{
        self, DEADLINE, apply_until_accepted, assert_refused_with, claims, observe_until, report,
        role,
    },
    dragonboat::{
        Hosts,
        driving::{add, driver, driver_of, id, leader, settled},
    },
};
use rustix::process::Signal;

/// A follower among the first three hosts.
fn follower(observation: &Observation) -> String {
    let leader = leader(observation);
    let mut names = ["host-1", "host-2", "host-3"].into_iter();
    names.find(|name| *name != leader).unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn dragonboat_survives_failed_members() {
    let hosts = Hosts::start(3);
    let driver = driver(&hosts, "host-1");
    let dir = hosts.dir.path();
    settled(&driver).await;
    add(&driver, &hosts).await;
    let observation = settled(&driver).await;
    let first = leader(&observation);
    let victim = follower(&observation);
    let mut names = ["host-1", "host-2", "host-3"].into_iter();
    let spare = names
        .find(|name| *name != first && *name != victim)
        .unwrap();

    hosts.signal(&victim, Signal::STOP);
    checks::assert_only_failed_member_is_silent(&driver, &victim).await;
    let to_the_frozen = Action::Transfer {
        member: Some(id(&victim)),
    };
    assert_refused_with(&driver, to_the_frozen, dir, "not-heard").await;
    let remove = Action::Remove { member: id(spare) };
    assert_refused_with(&driver, remove, dir, "majority-at-risk").await;
    let promote = Action::Promote {
        member: id("host-4"),
    };
    apply_until_accepted(&driver, promote, dir).await;
    hosts.signal(&victim, Signal::CONT);
    settled(&driver).await;

    // The partitioned leader still responds, but its leadership claim becomes stale.
    let cut = leader(&settled(&driver).await);
    hosts.switch(&cut, "partition?cut=1").await;
    observe_until(&driver, "another leads", 30, |observation| {
        claims(observation).iter().any(|name| *name != cut)
    })
    .await;
    observe_until(&driver, "its own claim is stale", 30, |observation| {
        let status = report(observation, &cut).says.as_ref();
        status.is_some_and(|status| {
            let limit = status.election_timeout_ms;
            !status.claims_leadership || status.quorum_evidence_ms > limit
        })
    })
    .await;
    hosts.switch(&cut, "partition?cut=0").await;
    let observation = settled(&driver).await;

    let killed = leader(&observation);
    hosts.signal(&killed, Signal::KILL);
    let observation = observe_until(
        &driver,
        "another leads",
        30,
        |observation| matches!(claims(observation)[..], [name] if name != killed),
    )
    .await;
    assert_eq!(observation.membership.unwrap().members.len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_25_dragonboat_rejects_removing_unknown_member() {
    let hosts = Hosts::start(1);
    let driver = driver(&hosts, "host-1");
    let before = settled(&driver).await.membership.unwrap().revision;
    for unknown in ["host-9", "7", "replica-7"] {
        let remove = Action::Remove {
            member: id(unknown),
        };
        assert_refused_with(&driver, remove, hosts.dir.path(), "member-unknown").await;
    }
    let leader = leader(&settled(&driver).await);
    let remove = Action::Remove {
        member: id(&leader),
    };
    assert_refused_with(&driver, remove, hosts.dir.path(), "is-leader").await;
    let after = settled(&driver).await.membership.unwrap().revision;
    assert_eq!(before, after, "an id was burned");
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_27_ignores_dead_leader_named_by_nonvoter() {
    let hosts = Hosts::start(1);
    let driver = driver(&hosts, "host-4");
    let observation = start_with_learner(&hosts).await;
    for voter in ["host-1", "host-2", "host-3"] {
        hosts.signal(voter, Signal::KILL);
    }
    let actual = hosts.raft_status("host-4").await;
    assert_eq!(actual["Valid"], true, "Dragonboat has changed");
    let latest = driver.observe(DEADLINE).await;
    let status = report(&latest, "host-4").says.clone().unwrap();
    assert_eq!(status.names_leader, Some(id(&leader(&observation))));
    assert_eq!(status.voter_by_own_account, Some(false));
    assert!(claims(&latest).is_empty());
    let leadership = quorate_domain::leader::leader(&latest, latest.taken_at);
    assert_eq!(leadership.status, LeaderStatus::Unknown);
    assert!(leadership.member.is_none() && leadership.votes.is_empty());
}

/// Starts a cluster with `host-4` as a learner.
async fn start_with_learner(hosts: &Hosts) -> Observation {
    let driver = driver(hosts, "host-1");
    settled(&driver).await;
    add(&driver, hosts).await;
    settled(&driver).await
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_28_reports_replica_removed_while_offline() {
    let hosts = Hosts::start(1);
    start_with_learner(&hosts).await;
    let seeds = vec![hosts.origin("host-1"), hosts.origin("host-4")];
    let driver = driver_of(seeds);
    hosts.switch("host-4", "partition?cut=1").await;
    let remove = Action::Remove {
        member: id("host-4"),
    };
    apply_until_accepted(&driver, remove, hosts.dir.path()).await;
    hosts.switch("host-4", "partition?cut=0").await;
    let running = |note: &Note| matches!(note, Note::RemovedStillRunning { member, .. } if member.as_str() == "host-4");
    // It gets no token any more. The tests of the agent check the fault that it reports.
    let observation = observe_until(&driver, "it runs without the token", 60, |observation| {
        let mut nodes = observation.nodes.iter();
        nodes.any(|node| node.id.as_str() == "host-4" && node.says.is_none())
            && observation.notes.iter().any(running)
    })
    .await;
    assert!(role(&observation, "host-4").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_29_dragonboat_rejects_transfer_to_dead_voter() {
    let hosts = Hosts::start(1);
    let driver = driver(&hosts, "host-1");
    let observation = settled(&driver).await;
    let first = leader(&observation);
    let victim = follower(&observation);
    hosts.signal(&victim, Signal::KILL);
    let transfer = Action::Transfer {
        member: Some(id(&victim)),
    };
    assert_refused_with(&driver, transfer, hosts.dir.path(), "not-heard").await;
    observe_until(
        &driver,
        "a living voter leads",
        30,
        |observation| matches!(claims(observation)[..], [name] if name != victim),
    )
    .await;
    hosts.switch(&first, "write?shard=1").await;
}
