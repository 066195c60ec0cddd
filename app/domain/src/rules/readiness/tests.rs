#![allow(clippy::unwrap_used)]

use quorate_model::{
    Capability, CommandTemplates, DAY_MS, Deployment, Goal, Installation, Kind, LockState, Note,
    PodInstallation,
    ReadinessCode::{MemberLoss, Notify, Replace, Restart, Restore, Snapshot, ZoneLoss},
    ReadinessState::{Missing, NotApplicable, Ready, Unknown},
    RestorableSnapshot, RestoreFailure, RestoreTest, SnapshotOrigin, StatefulSet,
};

use super::*;
use crate::{
    rules::{planning::plan, view::render},
    state::ClusterState,
    test_cluster::TestCluster,
};

const NEW_ADDRESS: &str = "https://new.example:8200";

/// A cluster with everything around it in place.
pub(crate) struct Prepared {
    state: ClusterState,
    pub(crate) now: Timestamp,
    newest: Vec<RestorableSnapshot>,
    credential_created_at: Option<Timestamp>,
    joining: JoinFacts,
    snapshots: SnapshotFacts,
    receivers: Vec<ReceiverFacts>,
}

impl Prepared {
    pub(crate) fn new(mut cluster: TestCluster) -> Self {
        let mut installations = Vec::new();
        for (number, member) in cluster.members.iter_mut().enumerate() {
            let host = format!("db-{number}.example");
            member.address = format!("{host}:8201");
            member.api_address = Some(format!("https://{host}:8200"));
            member.zone.get_or_insert_with(|| format!("zone-{number}"));
            installations.push(Installation {
                host,
                unit: "db.service".to_owned(),
                starts_at_boot: true,
                has_data: true,
                saved_at: Some(cluster.at),
                ..Installation::default()
            });
        }
        let now = cluster.at;
        let mut state = cluster.poll().state();
        state.registration.hosts.installations = installations;
        state.registration.hosts.deployment = match state.registration.kind.packaged_unit() {
            Some(_) => Deployment::Systemd {
                unit: "db".to_owned(),
            },
            None => Deployment::Custom(CommandTemplates {
                stop: Some("stop".to_owned()),
                start: Some("start".to_owned()),
                ..CommandTemplates::default()
            }),
        };
        let rules = vec!["https://*.example:8200".to_owned()];
        Self {
            state,
            now,
            newest: vec![RestorableSnapshot {
                trusted_keys: Vec::new(),
                id: "s-1".to_owned(),
                at: now.minus_ms(7_200_000),
                index: Some(90),
                sha256: "0".repeat(64),
                size_bytes: 1,
                origin: SnapshotOrigin::default(),
                is_encrypted: false,
                test: None,
            }],
            credential_created_at: None,
            joining: JoinFacts {
                rules: rules.clone(),
                examples: vec![NEW_ADDRESS.to_owned()],
                suggested_rules: rules,
            },
            snapshots: SnapshotFacts {
                are_listed: true,
                has_schedule: true,
                is_verified: true,
                ..SnapshotFacts::default()
            },
            receivers: vec![ReceiverFacts {
                name: "on-call".to_owned(),
                delivery: Some(DeliveryResult::Accepted(now)),
            }],
        }
    }

    pub(crate) fn assess(&self) -> ClusterReadiness {
        assess(&ReadinessFacts {
            situation: self.situation(&render(&self.state, self.now)),
            joining: &self.joining,
            may_join: &|address| address.contains(".example:"),
            snapshots: &self.snapshots,
            receivers: &self.receivers,
            has_any_receiver: false,
            is_server_read_only: false,
        })
    }

    fn situation<'a>(&'a self, view: &'a ClusterView) -> RecoverySituation<'a> {
        RecoverySituation {
            view,
            state: &self.state,
            group_table: None,
            snapshots: &self.newest,
            credential_created_at: self.credential_created_at,
            ended_plans: &[],
            has_server: true,
            now: self.now,
        }
    }

    fn line(&self, code: ReadinessCode) -> ReadinessItem {
        self.assess()
            .items
            .into_iter()
            .find(|item| item.code == code)
            .unwrap()
    }

    fn accepts(&self, goal: &Goal) -> bool {
        let view = &render(&self.state, self.now);
        let subject = plan::Subject {
            view,
            registration: &self.state.registration,
            group_table: None,
            groups: &[],
        };
        let planned = match goal {
            Goal::Recover { .. } => plan::recovery::plan(goal, &self.situation(view)),
            _ => plan::plan(goal, &subject),
        };
        planned.is_ok_and(|plan| plan.checks.iter().all(|check| check.level < Level::Refuse))
    }

    fn report(&mut self, action: Verb, supported: bool, note: &str) {
        let capabilities = &mut self.state.observation.as_mut().unwrap().capabilities;
        capabilities.retain(|capability| capability.action != action);
        capabilities.push(Capability {
            action,
            supported,
            note: Some(note.to_owned()),
            target: true,
            adds_download: false,
        });
    }

    fn test_restore(&mut self, failure: Option<RestoreFailure>) {
        let test = RestoreTest {
            cluster: "vault-eu".into(),
            snapshot: None,
            snapshot_at: Some(self.newest[0].at),
            at: self.now,
            passed: failure.is_none(),
            level: None,
            failure,
            text: String::new(),
            program: None,
            keys: None,
            revision: None,
            is_isolated: true,
            duration_ms: 0,
        };
        let tests = &mut self.state.memory.restore_tests;
        tests.newest_passed = test.passed.then(|| test.clone());
        tests.newest = Some(test.clone());
        self.newest[0].test = Some(test);
    }
}

fn cluster(kind: Kind, voters: u32) -> TestCluster {
    TestCluster {
        kind,
        choosable: !kind.recovery_procedure().has_seal(),
        ..TestCluster::voters(voters)
    }
}

/// Exactly these lines are not ready, and each has `expected` in its text or its step.
#[track_caller]
fn assert_gap(
    codes: &[ReadinessCode],
    state: ReadinessState,
    expected: &str,
    change: impl FnOnce(&mut Prepared),
) {
    let mut prepared = Prepared::new(cluster(Kind::Openbao, 3));
    change(&mut prepared);
    for item in prepared.assess().items {
        if codes.contains(&item.code) {
            assert!(
                item.state == state && format!("{item:?}").contains(expected),
                "{item:?}"
            );
        } else {
            assert_eq!(item.state, Ready, "{item:?}");
        }
    }
}

#[test]
fn prepared_clusters_are_ready() {
    let set = StatefulSet {
        namespace: "prod".to_owned(),
        name: "db".to_owned(),
    };
    for (kind, deployment) in [
        (Kind::Openbao, None),
        (Kind::Vault, None),
        (Kind::Etcd, None),
        (Kind::Etcd, Some(Deployment::Kubeadm)),
        (Kind::Openbao, Some(Deployment::StatefulSet(set))),
    ] {
        let mut prepared = Prepared::new(cluster(kind, 3));
        let hosts = &mut prepared.state.registration.hosts;
        if let Some(deployment) = deployment {
            for own in &mut hosts.installations {
                own.pod = deployment.stateful_set().map(|_| PodInstallation {
                    uid: Some("u-1".to_owned()),
                    ..PodInstallation::default()
                });
            }
            hosts.deployment = deployment;
        }
        let readiness = prepared.assess();
        assert_eq!(
            readiness.score().to_string(),
            "7 of 7",
            "{kind:?}: {readiness:#?}"
        );
    }
}

#[test]
fn missing_settings_name_key_and_file() {
    assert_gap(
        &[Replace],
        Missing,
        "/etc/quorate/quorate.d/eu.toml",
        |site| {
            site.joining.examples.clear();
            site.state.registration.cluster_file =
                Some("/etc/quorate/quorate.d/eu.toml".to_owned());
        },
    );
    assert_gap(&[Replace], Missing, "join_allowed = ", |site| {
        site.joining.examples = vec!["https://db-0.example:8200".to_owned()]
    });
    assert_gap(
        &[Restart, Replace, Restore],
        Missing,
        "read_only = true",
        |site| site.state.registration.read_only = true,
    );
    assert_gap(
        &[Restart, Replace, Restore],
        Missing,
        "[clusters.hosts]",
        |site| site.state.registration.hosts.deployment = Deployment::default(),
    );
    assert_gap(&[Restore], Missing, "data_dir = ", |site| {
        site.state.registration.hosts = Prepared::new(cluster(Kind::Agent, 3))
            .state
            .registration
            .hosts;
    });
}

#[test]
fn machines_need_an_inspection_that_shows_their_start() {
    assert_gap(
        &[Restart, Replace, Restore],
        Unknown,
        "ctl inspect vault-eu",
        |site| site.state.registration.hosts.installations.truncate(2),
    );
    assert_gap(
        &[Restart],
        Missing,
        "db-1.example sudo systemctl enable db.service",
        |site| site.state.registration.hosts.installations[1].starts_at_boot = false,
    );
    assert_gap(&[Restore], Missing, "Install etcdutl", |site| {
        site.state.registration.hosts.installations[1].missing_tool = Some("etcdutl".to_owned())
    });
    assert_gap(&[Restart], Unknown, "seal", |site| {
        site.state
            .observation
            .as_mut()
            .unwrap()
            .notes
            .push(Note::SealUntested)
    });
}

#[test]
fn stateful_set_without_uid_needs_an_inspection() {
    for expected in ["no UID of the StatefulSet", "ctl inspect vault-eu"] {
        assert_gap(&[Restart], Missing, expected, |site| {
            let hosts = &mut site.state.registration.hosts;
            hosts.deployment = Deployment::StatefulSet(StatefulSet {
                namespace: "prod".to_owned(),
                name: "db".to_owned(),
            });
            for own in &mut hosts.installations {
                own.pod = Some(PodInstallation::default());
            }
        });
    }
}

#[test]
fn read_only_says_that_it_grants_no_stops() {
    assert_gap(
        &[Restart, Replace, Restore],
        Missing,
        "grants no stops",
        |site| site.state.registration.read_only = true,
    );
}

#[test]
fn denied_lock_shows_before_other_gaps() {
    assert_gap(&[Replace], Missing, "quorate-lock", |site| {
        site.state.work.lock = LockState::Denied
    });
    let mut site = Prepared::new(cluster(Kind::Openbao, 3));
    site.state.work.lock = LockState::Denied;
    site.joining.examples.clear();
    site.state.registration.hosts.installations.clear();
    assert_eq!(site.line(Replace).text, text::no_lock());
}

#[test]
fn snapshot_that_is_too_large_for_a_listener_names_the_setting() {
    let raise = |site: &mut Prepared, members: usize| {
        site.newest[0].size_bytes = 40_000_000;
        let installations = &mut site.state.registration.hosts.installations;
        for own in installations.iter_mut().take(members) {
            own.read_timeout_ms = Some(3_600_000);
        }
    };
    for members in [0, 2] {
        assert_gap(&[Restore], Missing, "http_read_timeout", |site| {
            raise(site, members);
        });
    }
    assert_gap(&[], Ready, "", |site| raise(site, 3));
}

#[test]
fn inspection_counts_for_90_days() {
    let set_age = |site: &mut Prepared, age_ms: u64| {
        site.state.registration.hosts.installations[1].saved_at = Some(site.now.minus_ms(age_ms));
    };
    assert_gap(&[], Ready, "", |site| {
        set_age(site, 90 * DAY_MS);
        let line = site.line(Restart);
        assert!(line.text.contains("(inspected 90"), "{line:?}");
    });
    for expected in ["of n2 is more than 90 days old", "ctl inspect vault-eu"] {
        assert_gap(&[Restart, Replace, Restore], Unknown, expected, |site| {
            set_age(site, 90 * DAY_MS + 1);
        });
    }
}

#[test]
fn missing_permission_extends_the_policy() {
    let step = "bao policy write";
    assert_gap(&[Restore], Missing, step, |site| {
        site.report(
            Verb::Recover,
            false,
            "`update` on sys/storage/raft/snapshot",
        )
    });
    assert_gap(&[Restore], Missing, step, |site| {
        site.report(Verb::Snapshot, false, "`read` on sys/storage/raft/snapshot")
    });
    assert_gap(&[Replace], Missing, step, |site| {
        site.report(
            Verb::Remove,
            false,
            "`update` on sys/storage/raft/remove-peer",
        )
    });
    assert_gap(&[Replace, Restore], Unknown, step, |site| {
        site.report(Verb::Recover, true, "`update` on sys/capabilities-self")
    });
    assert_gap(&[Replace], NotApplicable, "too old", |site| {
        site.report(Verb::AddLearner, false, "too old")
    });
}

#[test]
fn permission_to_restore_shows_before_first_snapshot() {
    let mut site = Prepared::new(cluster(Kind::Vault, 3));
    site.newest.clear();
    site.report(
        Verb::Recover,
        false,
        "`update` on sys/storage/raft/snapshot",
    );
    assert!(format!("{:?}", site.line(Restore)).contains("vault policy write"));
}

#[test]
fn unusable_snapshot_asks_for_a_new_one() {
    let (both, step) = (&[Snapshot, Restore], "ctl snapshot vault-eu");
    assert_gap(both, Missing, step, |site| site.newest.clear());
    assert_gap(both, Missing, step, |site| {
        site.state.memory.lineage.accepted_at = Some(site.now)
    });
    assert_gap(both, Missing, step, |site| {
        site.test_restore(Some(RestoreFailure::Damaged))
    });
    assert_gap(both, Unknown, step, |site| {
        site.snapshots.is_verified = false
    });
    assert_gap(&[Snapshot], Missing, step, |site| {
        site.newest[0].at = site.now.minus_ms(3 * DAY_MS)
    });
    assert_gap(&[Snapshot], Missing, step, |site| {
        site.state.memory.snapshots.failure = Some("timeout".to_owned())
    });
    assert_gap(&[Restore], Missing, step, |site| {
        site.credential_created_at = Some(site.now)
    });
}

#[test]
fn only_a_restore_test_proves_the_key() {
    let encrypt = |site: &mut Prepared| {
        site.newest[0].is_encrypted = true;
        site.snapshots.same_keys_since = Some(site.newest[0].at);
    };
    assert_gap(&[Restore], Unknown, "--identity", encrypt);
    assert_gap(&[Restore], Missing, "repeat that test", |site| {
        site.test_restore(Some(RestoreFailure::WrongKey))
    });
    assert_gap(&[], Ready, "", |site| {
        encrypt(site);
        site.test_restore(None);
        site.newest[0].at = site.now;
    });
    // The keys are newer than the tested snapshot.
    assert_gap(&[Restore], Unknown, "--identity", |site| {
        site.test_restore(None);
        site.newest[0].at = site.now;
        encrypt(site);
    });
    // Its file was encrypted later.
    assert_gap(&[Restore], Unknown, "ctl snapshot", |site| {
        site.test_restore(None);
        site.newest[0].is_encrypted = true;
    });
}

#[test]
fn receiver_must_have_accepted_a_message() {
    assert_gap(&[Notify], Missing, "[[notify]]", |site| {
        site.receivers.clear()
    });
    assert_gap(&[Notify], Unknown, "notify test on-call", |site| {
        site.receivers[0].delivery = None
    });
    assert_gap(&[Notify], Missing, "notify test on-call", |site| {
        site.receivers[0].delivery = Some(DeliveryResult::Failed)
    });
}

#[test]
fn old_poll_proves_nothing() {
    assert_gap(
        &[MemberLoss, ZoneLoss, Restart, Replace, Restore],
        Unknown,
        "",
        |site| site.now = site.now.plus_ms(60_000),
    );
}

#[test]
fn backend_without_downloads_has_fewer_lines() {
    let mut site = Prepared::new(cluster(Kind::Raftadmin, 3));
    site.newest.clear();
    assert_eq!(
        site.assess().score().to_string(),
        "5 of 5",
        "{:#?}",
        site.assess()
    );
}

#[test]
fn learner_at_the_only_allowed_address_is_a_replacement() {
    let mut site = Prepared::new(cluster(Kind::Etcd, 3).learner("n4"));
    site.joining.examples = vec!["db-3.example:8201".to_owned()];
    assert_eq!(site.line(Replace).text, words::learner_replaces());
}

#[test]
fn advised_plans_are_accepted() {
    let crowded = cluster(Kind::Etcd, 3)
        .zone("n1", "a")
        .zone("n2", "a")
        .learner("n4");
    for (cluster, code) in [
        (crowded, ZoneLoss),
        (cluster(Kind::Etcd, 2).learner("n3"), MemberLoss),
    ] {
        let site = Prepared::new(cluster);
        let line = site.line(code);
        assert_eq!(line.state, Missing);
        assert!(
            site.accepts(line.next_steps[0].plan.as_ref().unwrap()),
            "{line:?}"
        );
    }
}

#[test]
fn advice_fits_the_number_of_zones() {
    let line = |[first, second, third]: [&str; 3]| {
        let zoned = cluster(Kind::Etcd, 3)
            .zone("n1", first)
            .zone("n2", second)
            .zone("n3", third);
        Prepared::new(zoned).line(ZoneLoss)
    };
    assert_eq!(line(["a"; 3]).state, NotApplicable);
    assert_eq!(line(["REPLACE_WITH_ZONE"; 3]).state, Unknown);
    let two = line(["a", "a", "b"]);
    assert!(
        two.state == Missing && two.next_steps[0].text.contains("third zone"),
        "{two:?}"
    );
}

#[test]
fn single_voter_gets_no_step_that_would_be_refused() {
    let mut site = Prepared::new(cluster(Kind::Etcd, 1));
    let step = |site: &Prepared| format!("{:?}", site.line(MemberLoss).next_steps);
    assert!(step(&site).contains("ctl resize"));
    site.joining.examples.clear();
    assert!(step(&site).contains("join_allowed = "));
    site.state.registration.hosts.deployment = Deployment::Kubeadm;
    assert!(step(&site).contains("kubeadm join"));
}

/// The polls after a real failure of this voter, and after an election if it has led.
fn without(mut cluster: TestCluster, lost: &str) -> TestCluster {
    if lost == "n1" {
        for member in cluster.members.clone() {
            cluster = cluster.names(member.id.as_str(), Some("n2"));
        }
        cluster = cluster.claims("n2", 4);
    }
    cluster.silent(lost).poll().later(30_000)
}

#[test]
fn restart_needs_a_voter_to_spare() {
    for kind in Kind::ALL {
        for lost in ["n1", "n2"] {
            let site = Prepared::new(without(cluster(kind, 3), lost));
            assert_ne!(site.line(Restart).state, Ready, "{kind:?} without {lost}");
        }
    }
    let site = Prepared::new(without(cluster(Kind::Etcd, 3), "n2"));
    assert_eq!(
        site.line(Restart).next_steps,
        site.line(MemberLoss).next_steps
    );
    let larger = Prepared::new(without(cluster(Kind::Etcd, 5), "n2"));
    assert_eq!(larger.line(Restart).state, Ready);
}

/// Readiness projects a loss. Here the members fail in the polls, and the planners get the result.
#[test]
fn ready_implies_that_planners_accept_after_the_loss() {
    let mut clusters = Vec::new();
    for kind in Kind::ALL {
        let three = || cluster(kind, 3);
        let shapes = [
            cluster(kind, 2),
            cluster(kind, 4),
            three().learner("n9"),
            three().read_only(),
            three().running(),
            three().in_maintenance("n1"),
        ];
        clusters.extend(shapes.map(|cluster| (cluster, Verb::Demote)));
        clusters.extend(
            [Verb::Remove, Verb::Promote, Verb::Transfer, Verb::Recover]
                .map(|lacking| (three(), lacking)),
        );
    }
    let restore = Goal::Recover {
        from: None,
        from_snapshot: Some("latest".to_owned()),
        undo: None,
        with: Vec::new(),
    };
    let mut proven = Vec::new();
    for (cluster, lacking) in clusters {
        let prepare = |cluster: TestCluster| {
            let mut site = Prepared::new(cluster);
            site.report(lacking, false, "not allowed");
            site
        };
        let site = prepare(cluster.clone());
        let voters = || cluster.members.iter().filter(|member| member.role.votes());
        for item in site
            .assess()
            .items
            .into_iter()
            .filter(|item| item.state == Ready)
        {
            let is_accepted = match item.code {
                Restart => site.accepts(&Goal::restart(None)),
                Replace => voters().all(|voter| {
                    let after = prepare(without(cluster.clone(), voter.id.as_str()));
                    let replace = |with| {
                        after.accepts(&Goal::Replace {
                            member: voter.name.clone(),
                            with,
                        })
                    };
                    replace(vec![format!("n8={NEW_ADDRESS}")]) || replace(Vec::new())
                }),
                Restore => {
                    let lost = cluster
                        .members
                        .iter()
                        .fold(cluster.clone(), |rest, member| {
                            rest.silent(member.id.as_str())
                        });
                    site.accepts(&restore) && prepare(lost).accepts(&restore)
                }
                _ => continue,
            };
            assert!(
                is_accepted,
                "{item:?} without {lacking:?}: {:?}",
                site.state
            );
            proven.push(item.code);
        }
    }
    for code in [Restart, Replace, Restore] {
        assert!(
            proven.iter().filter(|own| **own == code).count() > 10,
            "{code:?}"
        );
    }
}

#[test]
fn first_day_is_described_plainly() {
    let mut site = Prepared::new(cluster(Kind::Openbao, 3));
    site.report(
        Verb::Recover,
        false,
        "`update` on sys/storage/raft/snapshot",
    );
    assert_eq!(
        site.line(Restore).text,
        "Quorate's token is not allowed to restore a snapshot."
    );
    site.state.registration.hosts.deployment = Deployment::default();
    site.receivers.clear();
    let command = site.line(Restart).next_steps.remove(0).command.unwrap();
    assert_eq!(command, "[clusters.hosts]\ndeployment = \"systemd\"");
    let sentence = site.assess().sentence;
    assert!(
        sentence.ends_with("not ready for an emergency: 4 checks fail."),
        "{sentence}"
    );
}
