//! Manual overrides of a member's state.

use super::*;

#[test]
fn override_mutes_alarm_until_it_expires() {
    let mut cluster = TestCluster::voters(5).poll().later(60_000).silent("n5");
    cluster.overrides = vec![Override {
        member: "n5".into(),
        reason: "new disk".to_owned(),
        by: "operator-7".to_owned(),
        until: cluster.at.plus_ms(1_000),
    }];
    let view = cluster.clone().view();
    assert_eq!(
        found(&view),
        [
            about(FindingCode::MemberUnreachable, "n5", Severity::Info),
            about(FindingCode::OverrideActive, "n5", Severity::Info),
        ]
    );
    assert_eq!(view.quorum.answering, 4, "arithmetic knows no overrides");
    let ended = cluster.view_after(1_000);
    assert_eq!(
        found(&ended),
        [about(
            FindingCode::MemberUnreachable,
            "n5",
            Severity::Warning
        )]
    );
}

#[test]
fn override_finding_starts_at_first_poll() {
    let mut cluster = TestCluster::voters(5).poll().later(60_000).silent("n5");
    cluster.overrides = vec![Override {
        member: "n5".into(),
        reason: "new disk".to_owned(),
        by: "operator-7".to_owned(),
        until: cluster.at.plus_ms(600_000),
    }];
    let began = cluster.at;
    let view = cluster.poll().later(5_000).view();
    let active = view
        .findings
        .iter()
        .find(|finding| finding.code == FindingCode::OverrideActive)
        .expect("it is found");
    assert_eq!(active.since, began);
    assert_eq!(
        active.text,
        "operator-7 has overridden the state of n5 until 2026-11-21 14:33:52 UTC: new disk"
    );
    let n5 = view.member(&"n5".into()).expect("listed");
    assert!(n5.manual.is_some());
    assert_eq!(
        n5.findings,
        ["n5 is unreachable. No response for 1 min 5 s: refused."],
        "it is reported as `manual`, not as something wrong"
    );
}
