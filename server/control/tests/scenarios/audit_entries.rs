//! Every use case that changes something writes exactly its entries. `audit_coverage` lists the use
//! cases.

use std::time::Duration;

use quorate_control::{Operator, everywhere};
use quorate_model::{
    AccessRole, Action, AuthMethod, MaintenanceEnd, Secret,
    audit::{AuditAction, Entry, EntryKind},
};

use crate::{
    fixture::{CLUSTER, Fixture, person, promote, session_of, source},
    maintenance,
};

struct Ledger<'a> {
    fixture: &'a Fixture,
    known: usize,
}

impl Ledger<'_> {
    /// Expects exactly these entries since the last call.
    async fn made(&mut self, expected: &[(&str, EntryKind)]) -> Vec<Entry> {
        let entries = self.fixture.entries().await.split_off(self.known);
        let found: Vec<(&str, EntryKind)> = entries
            .iter()
            .map(|entry| (entry.action.as_str(), entry.kind))
            .collect();
        assert_eq!(found, expected);
        self.known += entries.len();
        entries
    }
}

#[tokio::test]
async fn every_change_writes_exactly_its_entries() {
    let fixture = Fixture::small().await;
    let mut ledger = Ledger {
        fixture: &fixture,
        known: 0,
    };
    ledger.made(&[("started", EntryKind::Console)]).await;

    fixture.done(&promote("n4")).await;
    let two = |action| [(action, EntryKind::Intent), (action, EntryKind::Outcome)];
    ledger.made(&two("promote")).await;
    let snapshot = fixture.done(&Action::Snapshot).await.snapshot.unwrap();
    ledger.made(&two("snapshot")).await;
    fixture
        .control
        .snapshots
        .file(&fixture.ada, &snapshot, None)
        .await
        .unwrap();
    ledger
        .made(&[("snapshot_downloaded", EntryKind::Access)])
        .await;

    let vera = person("vera", AccessRole::Viewer);
    assert!(
        fixture
            .control
            .snapshots
            .file(&vera, &snapshot, None)
            .await
            .is_err()
    );
    ledger
        .made(&[("snapshot_downloaded", EntryKind::Refusal)])
        .await;
    assert!(fixture.ask(&vera, &promote("n4")).await.is_err());
    ledger.made(&[("promote", EntryKind::Refusal)]).await;
    assert!(fixture.ask(&fixture.ada, &promote("n4")).await.is_err());
    ledger.made(&[("promote", EntryKind::Refusal)]).await;

    let granted = maintenance::grant(&fixture, &maintenance::request("n3")).await;
    ledger
        .made(&[("maintenance_started", EntryKind::Console)])
        .await;
    maintenance::end(&fixture, &granted, MaintenanceEnd::default()).await;
    ledger
        .made(&[("maintenance_released", EntryKind::Console)])
        .await;
    maintenance::end_at_once(&fixture, &granted).await;
    ledger
        .made(&[("maintenance_ended", EntryKind::Console)])
        .await;

    let everything = quorate_model::audit::Filter::default();
    let bundle = quorate_control::Format::Bundle;
    let exported = fixture
        .control
        .audit_log
        .export(&fixture.ada, bundle, &everything, None);
    exported.await.unwrap();
    ledger.made(&[("audit_exported", EntryKind::Access)]).await;
    let chinese = quorate_control::Language::Chinese;
    let report = quorate_control::Format::Pdf;
    let exported =
        fixture
            .control
            .audit_log
            .export_in(&fixture.ada, chinese, report, &everything, None);
    exported.await.unwrap();
    ledger.made(&[("audit_exported", EntryKind::Access)]).await;
    let exported = fixture
        .control
        .audit_log
        .export(&vera, bundle, &everything, None);
    assert!(exported.await.is_err());
    ledger.made(&[("read_audit", EntryKind::Refusal)]).await;
    let public = fixture
        .control
        .audit_administration
        .add_key(&fixture.ada)
        .await
        .unwrap();
    ledger.made(&[("audit_key_added", EntryKind::Access)]).await;
    let public = quorate_audit_verify::note::VerifierKey::parse(&public).unwrap();
    let id = public.key().to_string();
    fixture
        .control
        .audit_administration
        .retire_key(&fixture.ada, &id)
        .await
        .unwrap();
    ledger
        .made(&[("audit_key_retired", EntryKind::Access)])
        .await;
    std::fs::remove_file(fixture.directory.path().join("audit.key")).unwrap();
    fixture
        .control
        .audit_administration
        .renew_key(&fixture.ada)
        .await
        .unwrap();
    ledger
        .made(&[("audit_key_renewed", EntryKind::Access)])
        .await;

    keeping(&mut ledger).await;
    reading(&fixture).await;
    ledger.made(&[]).await;
    let control = &fixture.control;
    let ada = &fixture.ada;
    // Repeated reads of the same part by the same reader are recorded once.
    for _ in 0..3 {
        control
            .audit_log
            .entries(ada, &everything, 0, 10)
            .await
            .unwrap();
        control
            .audit_log
            .rows(ada, &everything, None, 10)
            .await
            .unwrap();
        control.audit_log.entry(ada, 1).await.unwrap();
        control.audit_log.proof(ada, 1).await.unwrap();
    }
    ledger.made(&[("audit_read", EntryKind::Access)]).await;
    fixture.control.stop().await;
    ledger.made(&[("stopped", EntryKind::Console)]).await;
}

/// Erasure and retention settings. The removal of old entries is tested in the retention scenarios.
async fn keeping(ledger: &mut Ledger<'_>) {
    let control = &ledger.fixture.control;
    let ada = &ledger.fixture.ada;
    let machine = control.access.command_line_operator();
    let erased = control
        .audit_administration
        .erase(&machine, None, Some("vera"), "on request")
        .await;
    erased.unwrap();
    ledger
        .made(&[("audit_person_erased", EntryKind::Access)])
        .await;
    let hold = control
        .audit_administration
        .add_hold(ada, None, None, "case 12")
        .await;
    ledger
        .made(&[("audit_hold_added", EntryKind::Access)])
        .await;
    let hold = hold.unwrap();
    let released = control
        .audit_administration
        .release_hold(ada, &hold.id, "closed")
        .await;
    released.unwrap();
    ledger
        .made(&[("audit_hold_released", EntryKind::Access)])
        .await;
    let retention = quorate_control::Retention {
        keep_days: 400,
        archive_dir: None,
    };
    let removed = control
        .audit_log
        .remove_old(&retention, control.now())
        .await;
    assert_eq!(removed.unwrap(), None);
    ledger.made(&[]).await;
}

/// All read-only use cases.
async fn reading(fixture: &Fixture) {
    let control = &fixture.control;
    let ada = &fixture.ada;
    control.ready().await.unwrap();
    assert_eq!(control.monitor.fleet(ada, None).count(), 1);
    control.monitor.view(ada, CLUSTER).await.unwrap();
    control.monitor.view_now(ada, CLUSTER).unwrap();
    control.monitor.refresh(ada, None).await;
    control.monitor.events(ada, None, 10).await.unwrap();
    let everything = quorate_model::ActivityQuery::default();
    control.monitor.activity(ada, &everything).await.unwrap();
    control
        .monitor
        .activity_overview(ada, None, control.now(), None)
        .await
        .unwrap();
    control.changes.list(ada, None, None, 10).await.unwrap();
    control.audit_log.size(ada).await.unwrap();
    control.audit_log.status(ada).await.unwrap();
    control.audit_log.checkpoint(ada).await.unwrap();
    control.audit_log.sign(ada).await.unwrap();
    control.audit_log.keys(ada).await.unwrap();
    control
        .audit_administration
        .signing_keys(ada)
        .await
        .unwrap();
    control.audit_administration.holds(ada).await.unwrap();
    control.snapshots.list(ada, None, None, 10).await.unwrap();
    control.accounts.list(ada).await.unwrap();
    control.accounts.tokens(ada).await.unwrap();
    control.access.sessions(ada).await.unwrap();
    control
        .changes
        .preview(ada, CLUSTER, &Action::Snapshot)
        .await
        .unwrap();
}

#[tokio::test]
async fn every_account_action_writes_exactly_its_entries() {
    let fixture = Fixture::small().await;
    let control = &fixture.control;
    let machine = control.access.command_line_operator();
    let mut ledger = Ledger {
        fixture: &fixture,
        known: 1,
    };
    let access = |action| [(action, EntryKind::Access)];
    let peer = source("10.0.0.1");
    let admin = || everywhere(&[AccessRole::Admin]);

    let (account, link) = control
        .accounts
        .create(&machine, "bob", admin())
        .await
        .unwrap();
    ledger.made(&access("account_created")).await;
    control.sign_in.by_link(link, &peer).await.unwrap();
    ledger.made(&access("sign_in")).await;
    let bob = session(&fixture, &account.id).await;
    ledger.made(&[]).await;
    let link = control
        .sign_in
        .break_glass_link(&machine, "test")
        .await
        .unwrap();
    ledger.made(&access("break_glass_link")).await;
    assert!(control.sign_in.emergency().await.is_none());
    for _ in 0..2 {
        let _used_up = control.sign_in.by_break_glass(&link, &peer).await;
        ledger.made(&access("break_glass_sign_in")).await;
    }
    let password = || Secret::new("kelp violin tundra");
    control
        .sign_in
        .set_password(&bob, None, password())
        .await
        .unwrap();
    ledger.made(&access("password_set")).await;
    assert!(
        control
            .sign_in
            .set_password(&bob, Some(Secret::new("x")), password())
            .await
            .is_err()
    );
    ledger.made(&access("password_set")).await;
    control
        .sign_in
        .by_password("bob", password(), None, &peer)
        .await
        .unwrap();
    ledger.made(&access("sign_in")).await;
    assert!(
        control
            .sign_in
            .by_password("bob", Secret::new("x"), None, &peer)
            .await
            .is_err()
    );
    ledger.made(&access("sign_in")).await;
    control.sign_in.record_external(&bob, None).await.unwrap();
    ledger.made(&access("sign_in")).await;
    control
        .sign_in
        .record_external(&bob, Some("eve"))
        .await
        .unwrap();
    ledger.made(&access("identity_changed")).await;
    control.access.session_renewed(&bob, "bob-0").await.unwrap();
    ledger.made(&access("session_renewed")).await;
    control
        .sign_in
        .record_provider_failure(AuditAction::SignIn, "a test", &peer)
        .await;
    ledger.made(&access("sign_in")).await;
    let gone = quorate_control::ProviderSignOut {
        issuer: "https://id.example".to_owned(),
        subject: Some("anna".to_owned()),
        sid: None,
    };
    assert_eq!(
        control
            .access
            .end_provider_sessions(&gone, &peer)
            .await
            .unwrap(),
        0
    );
    ledger.made(&access("sign_out")).await;
    control
        .accounts
        .create_link(&machine, "bob", None)
        .await
        .unwrap();
    ledger.made(&access("link_created")).await;
    control
        .accounts
        .create(&machine, "cyd", admin())
        .await
        .unwrap();
    ledger.made(&access("account_created")).await;
    control
        .accounts
        .set_grants(&bob, "cyd", everywhere(&[AccessRole::Viewer]))
        .await
        .unwrap();
    ledger.made(&access("account_grants")).await;
    control.accounts.disable(&bob, "cyd").await.unwrap();
    ledger.made(&access("account_disabled")).await;
    control.accounts.enable(&bob, "cyd").await.unwrap();
    ledger.made(&access("account_enabled")).await;
    let life = Duration::from_secs(3_600);
    control
        .accounts
        .create_token(&bob, "ci", admin(), life)
        .await
        .unwrap();
    ledger.made(&access("token_created")).await;
    control.accounts.revoke_token(&bob, "ci").await.unwrap();
    ledger.made(&access("token_revoked")).await;
    control.access.session_end(&bob, "bob-1").await.unwrap();
    ledger.made(&access("session_ended")).await;
    control.sign_in.signed_out(&bob).await.unwrap();
    ledger.made(&access("sign_out")).await;
    control
        .access
        .record_refusal(AuditAction::CrossSite, "Refused.", &peer)
        .await
        .unwrap();
    ledger.made(&[("cross_site", EntryKind::Refusal)]).await;
}

async fn session(fixture: &Fixture, account: &str) -> Operator {
    let record = session_of(&fixture.control, account);
    fixture
        .control
        .sessions
        .insert("bob-1", record)
        .await
        .unwrap();
    let source = source("10.0.0.1");
    fixture
        .control
        .access
        .operator(account, AuthMethod::Password, "bob-1", source)
        .await
        .unwrap()
        .unwrap()
}
