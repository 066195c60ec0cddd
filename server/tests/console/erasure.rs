//! Erases a person from the audit log through the page: preview, step-up, confirmation. Also shows failures
//! of the log itself in the list of issues.

use quorate_model::{AccessRole, audit::AuditAction};
use quorate_test_console::console::{Form as _, Running, cookie, json};

use crate::step_up::{audit_entries_of, location};

const PASSWORD: &str = "kelp violin tundra";
const PAGE: &str = "/access/erase";

#[tokio::test(flavor = "multi_thread")]
async fn erasure_requires_preview_and_step_up() {
    let console = Running::start().await;
    console.account("carlotta", AccessRole::Viewer).await;
    let session = console.session(AccessRole::Admin).await;
    let set = console.post("/password").header("cookie", &session);
    let set = set.form(&[("new", PASSWORD)]).send().await.unwrap();
    assert_eq!(location(&set), "/access?password=set");
    let post_form = async |path: &str, fields: &[(&str, &str)]| {
        let request = console.post(path).header("cookie", &session);
        request.form(fields).send().await.unwrap()
    };

    // A blank reason is rejected before anything is shown.
    let blank = [("by", "name"), ("whom", "carlotta"), ("reason", "    ")];
    let refused = post_form(PAGE, &blank).await;
    assert_eq!(location(&refused), "/access/erase?problem=invalid");

    let mut fields = vec![("by", "name"), ("whom", "carlotta"), ("reason", "letter 7")];
    let preview = post_form(PAGE, &fields).await;
    assert_eq!(preview.status(), 200);
    let html = preview.text().await.unwrap();
    for expected in ["carlotta", "letter 7", "name=\"confirmed\""] {
        assert!(html.contains(expected), "{expected}: {html}");
    }
    fields.push(("confirmed", "yes"));
    let step_up_page = location(&post_form(PAGE, &fields).await);
    assert!(step_up_page.starts_with("/step-up/"), "{step_up_page}");
    let response = console.get(&step_up_page).header("cookie", &session);
    let html = response.send().await.unwrap().text().await.unwrap();
    for expected in ["erase a person from the audit log", "carlotta", "letter 7"] {
        assert!(html.contains(expected), "{expected}: {html}");
    }
    assert!(
        audit_entries_of(&console, "audit_person_erased")
            .await
            .is_empty()
    );

    let proof = [("method", "password"), ("password", PASSWORD)];
    let proved = post_form(&step_up_page, &proof).await;
    assert_eq!(
        location(&proved).split('=').next(),
        Some("/access/erase?done")
    );
    let erased = audit_entries_of(&console, "audit_person_erased").await;
    assert_eq!(erased.len(), 1);
    assert_eq!(erased[0].reason.as_deref(), Some("letter 7"));
    let created = audit_entries_of(&console, "account_created").await;
    assert!(created.iter().all(|entry| !entry.text.contains("carlotta")));

    // Nobody is left to erase, and the response's URL contains no name.
    let session = cookie(&proved);
    let again = console.post(PAGE).header("cookie", &session);
    let again = again.form(&fields).send().await.unwrap();
    assert_eq!(location(&again), "/access/erase?problem=not-found");
}

/// Fills the log until neither a long nor a short entry fits.
async fn fill_up(console: &Running) {
    let control = &console.control;
    control.audit_log.limit_size(1).await.unwrap();
    for length in [1_500, 1] {
        let mut full = false;
        for number in 0..200 {
            let text = "x".repeat(length);
            let mut source = control.access.command_line_operator().source;
            source.peer = Some(format!("peer {number}"));
            let refused = control
                .access
                .record_refusal(AuditAction::CrossSite, &text, &source)
                .await;
            full = refused.is_err();
            if full {
                break;
            }
        }
        assert!(full, "the log never filled up");
    }
}

mod sqlite {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn unwritable_log_is_reported_with_reason_for_auditors() {
        let console = Running::start().await;
        let viewer = console.token(AccessRole::Viewer).await;
        let auditor = console.token(AccessRole::Auditor).await;
        let own = async |token: &str| {
            let request = console.get("/api/v1/issues").bearer_auth(token);
            let list = json(request.send().await.unwrap()).await;
            let items = list["items"].as_array().unwrap().clone();
            items.into_iter().find(|item| item["cluster"].is_null())
        };
        assert_eq!(own(&auditor).await, None);
        fill_up(&console).await;
        let seen_by_viewer = own(&viewer).await.unwrap();
        let seen_by_auditor = own(&auditor).await.unwrap();
        for problem in [&seen_by_viewer, &seen_by_auditor] {
            assert_eq!(problem["code"], "audit-refuses", "{problem}");
            assert_eq!(problem["severity"], "critical");
        }
        assert!(
            seen_by_auditor["hint"].as_str().unwrap().contains("full"),
            "{seen_by_auditor}"
        );
        assert!(
            !seen_by_viewer["hint"].as_str().unwrap().contains("full"),
            "{seen_by_viewer}"
        );
    }
}
