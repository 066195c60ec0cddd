//! Erasing a person from the log: their identity becomes unreadable, and every proof stays valid.

use std::io::Cursor;

use quorate_audit_verify::{personal::People, table, verify};
use quorate_control::{Control, ControlError, Format, Operator, verify_log};
use quorate_model::{
    AccessRole, Secret,
    audit::{ERASED, Entry, Filter, SCHEMA},
};
use quorate_test_base::{stored::Part, wait};

use crate::{
    audit_signed::{bundle, export, keys, verified},
    fixture::{Fixture, WAIT_LIMIT, person, promote, source},
    step_up::{by_password, challenge_id, create_user, move_session},
};

const NAME: &str = "adelheid.quitzow";
const REASON: &str = "asked for by letter 7";

fn adelheid() -> Operator {
    let mut operator = person(NAME, AccessRole::Admin);
    operator.actor.subject = "account-4711".to_owned();
    operator.source.user_agent = Some("Adelheids browser".to_owned());
    operator
}

async fn erased(control: &Control, subject: &str) -> Result<usize, ControlError> {
    let machine = control.access.command_line_operator();
    let erased = control
        .audit_administration
        .erase(&machine, Some(subject), None, REASON)
        .await?;
    Ok(erased.keys)
}

fn of<'a>(entries: &'a [Entry], action: &str) -> &'a Entry {
    entries.iter().find(|entry| entry.action == action).unwrap()
}

#[tokio::test]
async fn erasure_hides_identity_and_keeps_proofs_valid() {
    let fixture = Fixture::small().await;
    let control = &fixture.control;
    let operator = adelheid();
    let change = fixture.ask(&operator, &promote("n4")).await.unwrap();
    fixture.ended(&change).await;
    control
        .accounts
        .create(&operator, "carlotta", Vec::new())
        .await
        .unwrap();
    let from = source("10.9.8.7");
    let wrong = control
        .sign_in
        .by_password(NAME, Secret::new("not this one"), None, &from);
    assert!(wrong.await.is_err());

    // Before the erasure every reader of the log sees the identity, but the stored entries do not
    // contain it.
    let entries = fixture.entries().await;
    let intent = of(&entries, "promote");
    assert_eq!(intent.actor.name, NAME);
    assert_eq!(intent.source.peer.as_deref(), Some("10.0.9.9"));
    assert!(intent.sealed.is_empty());
    assert_eq!(
        (intent.schema, intent.category.as_deref()),
        (Some(SCHEMA), Some("change"))
    );
    let lines = export(&fixture, Format::Jsonl, &Filter::default(), None).await;
    let lines = String::from_utf8(lines).unwrap();
    for word in [NAME, "Adelheids", "10.0.9.9", "10.9.8.7", "carlotta"] {
        assert!(!lines.contains(word), "{word}");
    }
    let before = export(&fixture, Format::Bundle, &Filter::default(), None).await;
    let public = keys(control).await;
    assert_eq!(bundle(&before, &public).erased, 0);
    let by_name = Filter {
        actor: Some(NAME.to_owned()),
        ..Filter::default()
    };
    let rows = control
        .audit_log
        .rows(&fixture.ada, &by_name, None, 50)
        .await;
    assert_eq!(
        rows.unwrap().items.len(),
        3,
        "change, account, failed sign-in"
    );

    let vera = person("vera", AccessRole::Viewer);
    let refused = control
        .audit_administration
        .erase(&vera, Some("account-4711"), None, REASON);
    assert!(matches!(
        refused.await,
        Err(ControlError::NotAllowed { .. })
    ));
    let nameless = control
        .audit_administration
        .erase(&fixture.ada, None, None, REASON);
    assert!(matches!(nameless.await, Err(ControlError::Invalid { .. })));
    // The key of the account, and the key of the name as it was typed.
    assert_eq!(erased(control, "account-4711").await.unwrap(), 2);
    let again = erased(control, "account-4711").await;
    assert!(matches!(again, Err(ControlError::NotFound { .. })));

    let entries = fixture.entries().await;
    let intent = of(&entries, "promote");
    assert_eq!(
        (intent.actor.name.as_str(), &intent.source.peer),
        (ERASED, &None)
    );
    assert_eq!(intent.actor.subject, "account-4711");
    assert_eq!(
        intent.reason.as_deref(),
        Some("capacity for the new region")
    );
    assert_eq!(of(&entries, "sign_in").actor.name, ERASED);
    // The other account that they created is still named.
    let created = of(&entries, "account_created");
    assert_eq!(
        (created.actor.name.as_str(), &created.sent["account"]),
        (ERASED, &"carlotta".into())
    );
    assert!(created.text.contains("carlotta"));
    // The refused attempt is recorded under the same name before it.
    let record = entries
        .iter()
        .rfind(|entry| entry.action == "audit_person_erased")
        .unwrap();
    assert_eq!(record.reason.as_deref(), Some(REASON));
    assert_eq!(record.sent["keys"].as_array().unwrap().len(), 2);

    let after = export(&fixture, Format::Bundle, &Filter::default(), None).await;
    let report = bundle(&after, &public);
    assert!(report.holds(), "{report}");
    // The change, the account, the failed sign-in, and reading the log by this name.
    let sealed: Vec<_> = entries
        .iter()
        .filter(|entry| !entry.sealed.is_empty())
        .map(|entry| entry.action.as_str())
        .collect();
    assert_eq!(
        sealed,
        ["promote", "account_created", "sign_in", "audit_read"]
    );
    assert_eq!(report.erased, 4, "{report}");
    let mut opened = Vec::new();
    verify::read(Cursor::new(&after), &People::default(), &mut opened).unwrap();
    let opened = String::from_utf8(opened).unwrap();
    assert!(!opened.contains(NAME), "{opened}");
    assert!(opened.contains("carlotta"), "{opened}");
    let csv = export(&fixture, Format::Csv, &Filter::default(), None).await;
    let csv = String::from_utf8(csv).unwrap();
    assert!(csv.starts_with(table::HEADER), "{csv}");
    assert!(!csv.contains(NAME), "{csv}");
    assert!(csv.contains(ERASED), "{csv}");
    // Bundles exported before cannot be changed, and still verify.
    assert!(bundle(&before, &public).holds());
    // The log's files do not contain it either, once no reader prevents truncating the WAL.
    let directory = fixture.directory.path();
    for word in [NAME, "Adelheids", "10.9.8.7"] {
        wait::for_some(&format!("{word} is nowhere"), WAIT_LIMIT, async || {
            (!Part::AuditLog.contains(directory, word).await).then_some(())
        })
        .await;
    }
    control.stop().await;
    assert!(verified(directory, &public, &[]).await.holds());
}

#[tokio::test]
async fn erased_user_who_returns_gets_new_identity() {
    let fixture = Fixture::small().await;
    let operator = adelheid();
    let change = fixture.ask(&operator, &promote("n4")).await.unwrap();
    fixture.ended(&change).await;
    // With a command next to the running server, which has the key in its cache.
    let second_process = Control::offline(fixture.directory.path().to_owned())
        .await
        .unwrap();
    assert_eq!(erased(&second_process, "account-4711").await.unwrap(), 1);
    fixture
        .control
        .accounts
        .create(&operator, "carlotta", Vec::new())
        .await
        .unwrap();
    let entries = fixture.entries().await;
    assert_eq!(of(&entries, "promote").actor.name, ERASED);
    assert_eq!(of(&entries, "account_created").actor.name, NAME);
    let directory = fixture.directory.path();
    let report = verify_log(directory, verify::TrustedInputs::default())
        .await
        .unwrap();
    assert!(report.faults().is_empty(), "{report}");
    assert_eq!(report.erased, 1);
}

#[tokio::test]
async fn erasure_covers_account_name_in_entries_of_others() {
    let fixture = Fixture::small().await;
    let control = &fixture.control;
    control
        .accounts
        .create(&fixture.ada, "carlotta", Vec::new())
        .await
        .unwrap();
    let machine = control.access.command_line_operator();
    let keys = control
        .audit_administration
        .erase(&machine, None, Some("carlotta"), REASON);
    assert_eq!(keys.await.unwrap().keys, 1);
    let entries = fixture.entries().await;
    let created = of(&entries, "account_created");
    assert_eq!(created.actor.name, "ada");
    assert!(
        created.text.starts_with("Account (name) was created"),
        "{}",
        created.text
    );
    assert!(created.sent["account"].is_null());
}

#[tokio::test]
async fn erasure_needs_preview_and_proof_and_respects_holds() {
    let fixture = Fixture::small().await;
    let control = &fixture.control;
    let ada = create_user(control, "ada", "s-1").await;
    let machine = control.access.command_line_operator();
    control
        .accounts
        .create(&machine, "carlotta", Vec::new())
        .await
        .unwrap();
    let name = Some("carlotta");
    let found = control
        .audit_administration
        .preview_erasure(&ada, None, name)
        .await
        .unwrap();
    assert_eq!(
        (found.people.len(), found.entries, found.held),
        (1, 1, None)
    );
    assert_eq!(found.people[0].name, "carlotta");

    let hold = control
        .audit_administration
        .add_hold(&machine, None, None, "case 12")
        .await
        .unwrap();
    let held = control
        .audit_administration
        .preview_erasure(&ada, None, name)
        .await
        .unwrap()
        .held;
    let first = of(&fixture.entries().await, "account_created").seq;
    assert!(held.is_some_and(|seq| seq >= first), "{held:?}");
    for operator in [&ada, &machine] {
        let refused = control
            .audit_administration
            .erase(operator, None, name, REASON)
            .await;
        assert!(matches!(refused, Err(ControlError::Invalid { .. })));
    }
    control
        .audit_administration
        .release_hold(&machine, &hold.id, "closed")
        .await
        .unwrap();

    let ask = challenge_id(
        control
            .audit_administration
            .erase(&ada, None, name, REASON)
            .await,
    );
    let asked = control.step_up.open(&ada, &ask).await.unwrap();
    assert!(!asked.protected_action.summary().contains("carlotta"));
    let again = control
        .audit_administration
        .preview_erasure(&ada, None, name)
        .await
        .unwrap();
    assert_eq!(again.people, found.people, "nothing is erased yet");
    let verified = by_password(&fixture, &ada, &ask).await;
    let after = move_session(control, &ada, "s-2").await;
    let (proof, protected_action) = control.step_up.prove(&after, verified).await.unwrap();
    let erased = control
        .audit_administration
        .erase_with_proof(&after, proof.clone(), &protected_action)
        .await;
    assert_eq!(erased.unwrap().keys, 1);
    let gone = control
        .audit_administration
        .erase_with_proof(&after, proof, &protected_action)
        .await;
    assert!(matches!(gone, Err(ControlError::NotFound { .. })));

    let entries = fixture.entries().await;
    let recorded = of(&entries, "audit_person_erased");
    assert_eq!(recorded.actor.name, "ada");
    assert_eq!(recorded.seen["step_up"]["method"], "password");
    let all = serde_json::to_string(&entries).unwrap();
    assert!(!all.contains("carlotta"), "{all}");
}

mod sqlite {
    use std::{fs, path::Path};

    use super::*;

    const LOG_FILE: &str = "quorate-audit.db";

    /// Leaves the keys of Adelheid only in a copy of the log in `folder`.
    async fn erase_except_in(fixture: &Fixture, folder: &Path) {
        let control = &fixture.control;
        let operator = adelheid();
        let created = control.accounts.create(&operator, "carlotta", Vec::new());
        created.await.unwrap();
        let directory = fixture.directory.path();
        let hidden = directory.join("hidden");
        fs::create_dir(&hidden).unwrap();
        let copy = format!("VACUUM INTO '{}'", hidden.join(LOG_FILE).display());
        Part::AuditLog.execute(directory, &copy).await;
        assert_eq!(erased(control, "account-4711").await.unwrap(), 1);
        fs::rename(hidden, folder).unwrap();
        assert!(Part::AuditLog.contains(folder, NAME).await);
    }

    #[tokio::test]
    async fn person_who_is_only_in_a_copy_is_found_and_erased() {
        let fixture = Fixture::small().await;
        let control = &fixture.control;
        let folder = fixture.directory.path().join("before-restore-1");
        erase_except_in(&fixture, &folder).await;

        let administration = &control.audit_administration;
        let found = administration.preview_erasure(&fixture.ada, None, Some(NAME));
        let found = found.await.unwrap();
        assert_eq!((found.people.len(), found.entries), (1, 0));
        assert_eq!(erased(control, "account-4711").await.unwrap(), 1);
        assert!(!Part::AuditLog.contains(&folder, NAME).await);
        let again = erased(control, "account-4711").await;
        assert!(matches!(again, Err(ControlError::NotFound { .. })));
        let mut entries = fixture.entries().await;
        entries.retain(|entry| entry.action == "audit_person_erased");
        assert_eq!(entries.len(), 2);
    }

    #[tokio::test]
    async fn erasure_changes_a_log_that_was_set_aside_and_names_a_lone_wal() {
        let fixture = Fixture::small().await;
        let directory = fixture.directory.path();
        let folder = directory.join("audit-aside-1");
        erase_except_in(&fixture, &folder).await;
        fs::create_dir(directory.join("audit-aside-2")).unwrap();
        let wal = directory.join("audit-aside-2/quorate-audit.db-wal");
        fs::write(&wal, NAME).unwrap();

        let machine = fixture.control.access.command_line_operator();
        let administration = &fixture.control.audit_administration;
        for keys in [1, 0] {
            let erasure = administration.erase(&machine, None, Some(NAME), REASON);
            let erasure = erasure.await.unwrap();
            assert_eq!(erasure.keys, keys);
            assert_eq!(erasure.remaining_copies, [wal.as_path()]);
        }
        assert!(!Part::AuditLog.contains(&folder, NAME).await);
    }

    #[tokio::test]
    async fn name_that_only_a_copy_links_to_the_subject_is_erased_in_the_log() {
        let fixture = Fixture::small().await;
        let control = &fixture.control;
        erase_except_in(&fixture, &fixture.directory.path().join("before-restore-1")).await;
        let from = source("10.9.8.7");
        let wrong = control
            .sign_in
            .by_password(NAME, Secret::new("not this one"), None, &from);
        assert!(wrong.await.is_err());

        assert_eq!(erased(control, "account-4711").await.unwrap(), 2);
        assert_eq!(of(&fixture.entries().await, "sign_in").actor.name, ERASED);
    }
}
