//! A full disk, or an audit log or store that does not respond: blocks changes, and nothing else.

use quorate_control::ControlError;
use quorate_model::{
    ChangeState,
    audit::{AuditAction, EntryKind},
};
use quorate_test_base::{
    stored::{Part, accept, refuse},
    wait,
};

use crate::{
    audit_log::assert_gapless,
    fixture::{Fixture, WAIT_LIMIT, assert_ended, demote, promote, source},
};

/// Triggers a real "database or disk is full" from SQLite, for long entries and then for short
/// ones.
pub async fn fill_up(fixture: &Fixture) {
    fixture.control.audit_log.limit_size(1).await.unwrap();
    for length in [1_500, 1] {
        let mut full = false;
        for number in 0..200 {
            let peer = source(&format!("peer {number}"));
            let text = "x".repeat(length);
            match fixture
                .control
                .access
                .record_refusal(AuditAction::CrossSite, &text, &peer)
                .await
            {
                Ok(()) => {}
                Err(ControlError::AuditUnavailable { source }) => {
                    assert!(source.to_string().contains("full"), "{source}");
                    full = true;
                    break;
                }
                Err(other) => panic!("{other}"),
            }
        }
        assert!(full, "the log never filled up");
    }
}

#[tokio::test]
async fn change_is_not_sent_without_its_intent() {
    let fixture = Fixture::small().await;
    let action = promote("n4");
    let directory = fixture.directory.path();
    let request = fixture.decided(&fixture.ada, &action).await;
    refuse(directory, "INSERT", "entries").await;
    let error = fixture.submit(&action, &request).await.unwrap_err();
    assert_eq!(error.problem().code, "audit-unavailable");
    assert!(fixture.cluster.sent().is_empty());
    accept(directory, "entries").await;
    let change = fixture.submit(&action, &request).await.unwrap();
    assert_ended(&fixture.ended(&change).await, ChangeState::Succeeded, &[]);
    assert_gapless(&fixture.entries().await);
}

#[tokio::test]
async fn full_store_blocks_changes() {
    let fixture = Fixture::small().await;
    let request = fixture.decided(&fixture.ada, &promote("n4")).await;
    refuse(fixture.directory.path(), "INSERT", "changes").await;
    let action = promote("n4");
    let submit = || fixture.submit(&action, &request);
    let error = submit().await.unwrap_err();
    assert_eq!(error.problem().code, "audit-unavailable");
    assert!(fixture.cluster.sent().is_empty());
    accept(fixture.directory.path(), "changes").await;
    let change = submit().await.unwrap();
    assert_ended(&fixture.ended(&change).await, ChangeState::Succeeded, &[]);
}

#[tokio::test]
async fn unsaved_outcome_releases_slot_when_disk_has_space() {
    let fixture = Fixture::small().await;
    refuse(fixture.directory.path(), "UPDATE", "changes").await;
    let change = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    assert_ended(&fixture.ended(&change).await, ChangeState::Succeeded, &[]);
    accept(fixture.directory.path(), "changes").await;
    let change = wait::for_some("the slot is free again", WAIT_LIMIT, async || {
        fixture.ask(&fixture.ada, &demote("n4")).await.ok()
    })
    .await;
    assert_ended(&fixture.ended(&change).await, ChangeState::Succeeded, &[]);
}

/// They limit or lock the log's own file.
mod sqlite {
    use super::*;

    /// The log's disk is full: vault#18943.
    #[tokio::test]
    async fn full_audit_log_blocks_changes_but_not_reads() {
        let fixture = Fixture::small().await;
        let request = fixture.decided(&fixture.ada, &promote("n4")).await;
        fill_up(&fixture).await;

        let submitted = fixture.submit(&promote("n4"), &request).await;
        let error = submitted.unwrap_err();
        assert_eq!(error.problem().code, "audit-unavailable");
        assert_eq!(error.problem().status, 503);
        assert!(fixture.cluster.sent().is_empty());
        assert!(fixture.control.ready().await.is_err());

        let view = fixture.settled().await;
        assert_eq!(view.running_change, None);
        assert!(!fixture.entries().await.is_empty());
        let changes = fixture
            .control
            .changes
            .list(&fixture.ada, None, None, 10)
            .await
            .unwrap();
        assert!(
            changes.items.is_empty(),
            "a change that was never sent never was"
        );
        let created = fixture
            .control
            .accounts
            .create(&fixture.ada, "bob", Vec::new())
            .await;
        assert!(matches!(
            created,
            Err(ControlError::AuditUnavailable { .. })
        ));
        assert!(
            fixture
                .control
                .accounts
                .list(&fixture.ada)
                .await
                .unwrap()
                .is_empty()
        );

        // With free space, the same request works, and no entry number is missing.
        fixture
            .control
            .audit_log
            .limit_size(1_000_000)
            .await
            .unwrap();
        fixture.control.ready().await.unwrap();
        let change = fixture.submit(&promote("n4"), &request).await.unwrap();
        assert_ended(&fixture.ended(&change).await, ChangeState::Succeeded, &[]);
        assert_gapless(&fixture.entries().await);
    }

    /// According to its documentation, one hanging audit device blocks all of OpenBao. In Quorate, a
    /// log that does not respond blocks changes, each for some seconds, and nothing else.
    #[tokio::test]
    async fn hanging_audit_log_rejects_changes_in_time() {
        let fixture = Fixture::small().await;
        let mut holder = Part::AuditLog.connect(fixture.directory.path()).await;
        holder.script("BEGIN IMMEDIATE").await.unwrap();
        let refused = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap_err();
        assert_eq!(refused.problem().code, "audit-unavailable");
        assert!(fixture.cluster.sent().is_empty());
        let machine = fixture.control.access.command_line_operator();
        let shown = fixture.control.audit_log.status(&machine).await.unwrap();
        assert!(shown.trouble.is_some());
        assert!(!fixture.entries().await.is_empty(), "reading goes on");

        holder.script("ROLLBACK").await.unwrap();
        fixture.done(&promote("n4")).await;
        let intents = fixture.entries().await;
        let intents = intents
            .iter()
            .filter(|entry| entry.kind == EntryKind::Intent);
        assert_eq!(intents.count(), 1, "what was refused was not written later");
        let shown = fixture.control.audit_log.status(&machine).await.unwrap();
        assert_eq!(shown.trouble, None);
    }

    #[tokio::test]
    async fn unsaved_withdrawal_releases_slot_when_disk_has_space() {
        let fixture = Fixture::small().await;
        let request = fixture.decided(&fixture.ada, &promote("n4")).await;
        fill_up(&fixture).await;
        refuse(fixture.directory.path(), "DELETE", "changes").await;
        let action = promote("n4");
        let submit = || fixture.submit(&action, &request);
        let error = submit().await.unwrap_err();
        assert_eq!(error.problem().code, "audit-unavailable");
        fixture
            .control
            .audit_log
            .limit_size(1_000_000)
            .await
            .unwrap();
        accept(fixture.directory.path(), "changes").await;
        let change = wait::for_some("the slot is free again", WAIT_LIMIT, async || {
            submit().await.ok()
        })
        .await;
        assert_ended(&fixture.ended(&change).await, ChangeState::Succeeded, &[]);
    }
}
