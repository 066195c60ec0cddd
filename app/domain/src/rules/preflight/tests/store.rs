//! Integrity check, defragmentation, compaction and alarms.

use super::*;

#[test]
fn integrity_check_needs_only_common_preconditions() {
    use quorate_model::{Capability, Verb};

    let offered = |cluster: TestCluster| {
        let mut view = cluster.view();
        view.capabilities.push(Capability {
            action: Verb::CheckIntegrity,
            supported: true,
            note: None,
            target: true,
            adds_download: false,
        });
        view
    };
    let three = || TestCluster::voters(3);
    allowed(&offered(three()), &Action::CheckIntegrity);
    for (view, code) in [
        (three().view(), ReasonCode::NotSupported),
        (offered(three().running()), ReasonCode::ChangeRunning),
        (offered(three().silent("n1")), ReasonCode::NoAgreedLeader),
        (offered(three().read_only()), ReasonCode::ReadOnly),
    ] {
        refused(&view, &Action::CheckIntegrity, code);
    }
}

#[test]
fn defragmentation_needs_majority_without_the_member() {
    use quorate_model::{Capability, Verb};
    let defragment = |id: &str| Action::Defragment { member: id.into() };
    let offered = |cluster: TestCluster| {
        let mut view = cluster.view();
        view.capabilities.push(Capability {
            action: Verb::Defragment,
            supported: true,
            note: None,
            target: true,
            adds_download: false,
        });
        view
    };
    let three = || TestCluster::voters(3).learner("n4");
    allowed(&offered(three()), &defragment("n2"));
    allowed(&offered(three()), &defragment("n4"));
    warned(&offered(three()), &defragment("n1"), ReasonCode::LeaderLast);
    let table = [
        (three().silent("n2"), "n3", ReasonCode::QuorumWouldBeLost),
        (three().silent("n2"), "n2", ReasonCode::MemberNotSeen),
        (three(), "zz", ReasonCode::MemberUnknown),
        (three().running(), "n2", ReasonCode::ChangeRunning),
        (TestCluster::voters(1), "n1", ReasonCode::QuorumWouldBeLost),
    ];
    for (cluster, id, code) in table {
        refused(&offered(cluster), &defragment(id), code);
    }
    allowed(&offered(three().silent("n2")), &defragment("n4"));
    refused(&three().view(), &defragment("n2"), ReasonCode::NotSupported);
    let full = |voters| {
        offered(
            TestCluster::voters(voters).note(quorate_model::Note::Alarm {
                member: Some("n1".into()),
                alarm: "NOSPACE".to_owned(),
            }),
        )
    };
    for voters in [1, 2] {
        warned(
            &full(voters),
            &defragment("n1"),
            ReasonCode::QuorumWouldBeLost,
        );
    }
}

#[test]
fn alarm_is_disarmed_only_when_stores_have_space() {
    use quorate_model::{Capability, Note, StoreSize, Verb};
    let offered = |cluster: TestCluster| {
        let mut view = cluster.view();
        view.capabilities
            .extend([Verb::Compact, Verb::Disarm].map(|action| Capability {
                action,
                supported: true,
                note: None,
                target: true,
                adds_download: false,
            }));
        view
    };
    let alarm = |bytes| {
        let cluster = TestCluster::voters(3).note(Note::Alarm {
            member: Some("n2".into()),
            alarm: "NOSPACE".to_owned(),
        });
        cluster.says("n3", |says| {
            says.store = Some(StoreSize {
                bytes,
                bytes_in_use: 1,
                quota_bytes: 2_000_000_000,
            });
        })
    };
    allowed(&offered(alarm(1_900_000_000)), &Action::Disarm);
    for bytes in [1_999_000_000, 2_100_000_000] {
        refused(
            &offered(alarm(bytes)),
            &Action::Disarm,
            ReasonCode::StoreFull,
        );
    }
    let three = || TestCluster::voters(3);
    refused(&offered(three()), &Action::Disarm, ReasonCode::NoAlarm);
    warned(
        &offered(three()),
        &Action::Compact,
        ReasonCode::OldRevisionsLost,
    );
    refused(&three().view(), &Action::Compact, ReasonCode::NotSupported);
}

fn etcd_with_alarms(alarms: &[&str]) -> TestCluster {
    let mut cluster = TestCluster::voters(3);
    cluster.kind = Kind::Etcd;
    alarms.iter().fold(cluster, |cluster, alarm| {
        cluster.note(Note::Alarm {
            member: Some("n2".into()),
            alarm: (*alarm).to_owned(),
        })
    })
}

#[test]
fn damaged_data_is_compacted_only_if_space_is_needed() {
    let damaged = etcd_with_alarms(&["CORRUPT"]).view();
    refused(&damaged, &Action::Compact, ReasonCode::DataDiffers);
    let full = etcd_with_alarms(&["CORRUPT", "NOSPACE"]).view();
    warned(&full, &Action::Compact, ReasonCode::DataDiffers);
}

#[test]
fn weak_voter_holds_back_defragmentation_unless_space_is_needed() {
    let defragment = |id: &str| Action::Defragment { member: id.into() };
    let roomy = etcd_with_alarms(&[]).flapping("n3").view();
    refused(&roomy, &defragment("n2"), ReasonCode::OpenIssue);
    allowed(&roomy, &defragment("n3"));
    let full = etcd_with_alarms(&["NOSPACE"]).flapping("n3").view();
    warned(&full, &defragment("n2"), ReasonCode::OpenIssue);
}
