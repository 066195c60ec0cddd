#![allow(clippy::unwrap_used)]

use quorate_model::Answer;
use serde_json::json;

use super::*;
use crate::test_cluster::{FIRST_POLL, TestCluster};

/// A capital letter is a process that reports its start.
fn sighting(word: &str) -> Sighting {
    let (presence, port) = match word {
        "closed" => (Some(Presence::Stopped), Some(PortState::Closed)),
        "away" => (Some(Presence::Stopped), Some(PortState::HostAway)),
        "frozen" => (Some(Presence::Stopped), Some(PortState::Open)),
        "sealed" => (Some(Presence::Sealed), Some(PortState::Open)),
        "unknown" => (None, None),
        _ => (Some(Presence::Running), Some(PortState::Open)),
    };
    Sighting {
        presence,
        port,
        instance: (word.len() == 1).then(|| word.to_owned()),
    }
}

fn of_host(expect: Expect) -> Maintenance {
    serde_json::from_value(json!({
        "id": "", "state": "active", "title": "", "members": [], "warnings": [], "reason": "",
        "target": {"kind": "host", "host": "h1"}, "duration_ms": 0, "force": false,
        "expect": expect, "boot_id": "1", "created_at": FIRST_POLL,
        "requested_by": {"issuer": "", "subject": "", "name": "", "means": "password"},
    }))
    .unwrap()
}

/// Whether a story is proof. Its first word is the grant, in the boot `1`. Commas separate the members of
/// one machine. `end` is the return of the command, `end=ID` also gives a boot ID, and with
/// `restarted` the runner of a plan has seen new processes. `claimed` is that report without a plan.
fn is_proof(expect: Expect, story: &str) -> bool {
    let mut maintenance = of_host(expect);
    let mut words = story.split(' ');
    for word in words.next().unwrap().split(',') {
        let mut member = MaintainedMember::default();
        begin_proof(&mut member, sighting(word));
        maintenance.members.push(member);
    }
    for word in words {
        if word == "restarted" {
            maintenance.plan = Some("plan".to_owned());
        }
        if word.starts_with("end") || matches!(word, "confirm" | "restarted" | "claimed") {
            let how = MaintenanceEnd {
                confirm: word == "confirm",
                force: false,
                restarted: matches!(word, "restarted" | "claimed"),
                failed: false,
                boot_id: word.strip_prefix("end=").map(str::to_owned),
            };
            release(&mut maintenance, &how, FIRST_POLL);
        } else {
            observe(
                &mut maintenance,
                &word.split(',').map(sighting).collect::<Vec<_>>(),
            );
        }
    }
    maintenance.unproven().is_none()
}

#[test]
fn restart_is_proven_by_a_new_process() {
    for story in [
        "A B",
        "A closed sealed",
        "runs closed runs",
        "runs sealed",
        "closed runs",
        "sealed closed sealed",
        "A confirm A",
        "runs unknown runs restarted runs",
        "A,runs restarted B,runs",
    ] {
        assert!(is_proof(Expect::Restart, story), "{story}");
    }
    assert!(is_proof(Expect::Nothing, "A"));
}

#[test]
fn look_alikes_prove_no_restart() {
    for (what, story) in [
        ("a crash", "A closed"),
        ("a crash without start times", "runs closed"),
        ("a crash before the turn", "closed closed"),
        ("a firewall", "A closed A"),
        ("a cut network", "A away runs"),
        ("a frozen process", "runs frozen runs"),
        ("a late response", "runs unknown runs"),
        ("unsealing", "sealed runs"),
        ("sealing and unsealing", "A sealed A"),
        ("one of two members", "A,A B,A"),
        ("the restart of another process", "A restarted A"),
        ("a report outside of a plan", "runs claimed runs"),
    ] {
        assert!(!is_proof(Expect::Restart, story), "{what}");
    }
}

#[test]
fn reboot_is_proven_by_boot_id_or_later_outage() {
    for story in [
        "A B end=2 B",
        "runs end=2 runs",
        "A end away B",
        "A end closed away closed B",
        "A B end=1 B closed C",
        "A end A closed sealed",
        "runs end away closed runs",
        "A,runs end away,away B,runs",
        "A,A end A,A closed,A closed,closed B,closed B,sealed",
        "A end away A away B",
        "A confirm",
    ] {
        assert!(is_proof(Expect::Reboot, story), "{story}");
    }
}

#[test]
fn look_alikes_prove_no_reboot() {
    for (what, story) in [
        ("a reported restart", "runs restarted runs"),
        ("the restart by a package", "A closed B end B B"),
        ("that restart, still under way", "A end closed B B"),
        ("that restart, and a cut network", "A B end B away B"),
        (
            "the same while it is sealed",
            "A sealed end sealed away sealed B",
        ),
        ("that restart, and a firewall", "A B end B closed B"),
        ("a cut network, and a later restart", "A end away A B"),
        (
            "a cut network without start times",
            "runs end runs away runs",
        ),
        ("a frozen process", "runs end runs frozen runs"),
        ("a failed lookup", "A end unknown B"),
        ("a reboot while the command ran", "A away B end B"),
        ("a host that is still down", "A end A away"),
        ("another spelling of the same boot", "A B end=1- B"),
        ("the same boot", "A B end=1 B"),
        ("the same boot after a crash", "A end A closed B end=1 B"),
        ("the boot ID of another machine", "A end=2 A"),
        ("the crash of one member", "A,A end A,A closed,A B,A"),
        ("two restarts in turn", "A,A end A,A closed,A B,closed B,B"),
        ("a member that has survived", "A,A end away,away B,A"),
    ] {
        assert!(!is_proof(Expect::Reboot, story), "{what}");
    }
}

#[test]
fn word_counts_only_where_nothing_contradicts_it() {
    for (before, now, has_restarted, has_returned) in [
        ("A", "A", false, true),
        ("A", "B", true, true),
        ("A", "sealed", true, true),
        ("A", "closed", false, false),
        ("A", "frozen", false, false),
        ("A", "unknown", false, false),
        ("runs", "runs", true, true),
        ("runs", "unknown", true, true),
        ("runs", "away", false, false),
    ] {
        let mut member = MaintainedMember::default();
        begin_proof(&mut member, sighting(before));
        let seen = sighting(now);
        let accepted = (
            seen.against_restart(&member).is_none(),
            seen.against_return(&member).is_none(),
        );
        assert_eq!(accepted, (has_restarted, has_returned), "{before} {now}");
    }
}

#[test]
fn one_late_response_is_no_absence() {
    let of = |cluster: TestCluster| presence(&"n2".into(), &cluster.view());
    let late = TestCluster::voters(3).poll().later(1_000).silent("n2");
    assert_ne!(of(late.clone()), Some(Presence::Stopped));
    let refused = late.response("n2", |response| {
        response.status = Some(ResponseStatus::Refused)
    });
    assert_eq!(of(refused), Some(Presence::Stopped));
    assert_eq!(
        of(TestCluster::voters(3).answer("n2", Answer::Sealed)),
        Some(Presence::Sealed)
    );
}

#[test]
fn only_an_old_eviction_needs_no_restart() {
    let is_abandoned =
        |open: &Maintenance, ms| is_eviction_abandoned(open, 10_000, FIRST_POLL.plus_ms(ms));
    let mut open = of_host(Expect::Restart);
    open.members.push(MaintainedMember::default());
    open.released_at = Some(FIRST_POLL);
    assert!(!is_abandoned(&open, 80_000));
    open.request.target = MaintenanceTarget::Pod {
        namespace: "own".to_owned(),
        name: "bao-1".to_owned(),
    };
    assert!(!is_abandoned(&open, 79_000));
    assert!(is_abandoned(&open, 80_000));
}
