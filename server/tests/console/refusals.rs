//! A user with almost no permissions requests changes in a loop.

use std::path::Path;

use futures::{StreamExt as _, stream};
use quorate_model::{
    AccessRole,
    audit::{EntryKind, Filter},
};
use quorate_test_console::console::Running;
use serde_json::json as body;

const ATTEMPTS: usize = 3_000;

fn size(data: &Path) -> u64 {
    let files = ["quorate-audit.db", "quorate-audit.db-wal"];
    let sizes =
        files.map(|name| std::fs::metadata(data.join(name)).map_or(0, |metadata| metadata.len()));
    sizes.iter().sum()
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn rejected_viewer_requests_cannot_fill_disk() {
        let mut console = Running::start().await;
        let token = console.token(AccessRole::Viewer).await;
        let data = console.data.path().join("data");
        let before = size(&data);
        let change_body = body!({
            "action": "remove", "member": "n1", "revision": "any", "reason": "x".repeat(400),
        });
        let attempts = (0..ATTEMPTS).map(|_| {
            let request = console.call("POST", "/api/v1/clusters/sim/changes");
            request.bearer_auth(&token).json(&change_body).send()
        });
        let answers: Vec<_> = stream::iter(attempts).buffer_unordered(32).collect().await;
        assert_eq!(answers.len(), ATTEMPTS);
        for answer in answers {
            assert_eq!(answer.unwrap().status(), 403);
        }
        let grown = size(&data).saturating_sub(before);
        assert!(grown < 1_000_000, "{grown} bytes");

        // Rejections of another user are still audited, and the omitted ones are summarized in one entry.
        let other = console.token(AccessRole::Auditor).await;
        let refused = console.call("POST", "/api/v1/clusters/sim/changes");
        let refused = refused.bearer_auth(&other).json(&change_body).send().await;
        assert_eq!(refused.unwrap().status(), 403);
        let control = console.control.clone();
        // Stopping would delete the log that is read below.
        let _data = std::mem::replace(&mut console.data, tempfile::tempdir().unwrap());
        console.stop().await;
        let filter = Filter {
            kinds: vec![EntryKind::Refusal],
            ..Filter::default()
        };
        let actor = control.access.command_line_operator();
        let entries = control
            .audit_log
            .entries(&actor, &filter, 0, 1_000)
            .await
            .unwrap()
            .items;
        let by = |name: &'static str| entries.iter().filter(move |entry| entry.actor.name == name);
        assert_eq!(by("auditor-token").count(), 1);
        let summaries: Vec<_> = by("viewer-token")
            .filter(|entry| entry.action == "refusals_summarized")
            .collect();
        let [summary] = summaries.as_slice() else {
            panic!("one summary, not {}", summaries.len())
        };
        let omitted = ATTEMPTS + 1 - by("viewer-token").count();
        assert_eq!(summary.seen["refused"]["remove"], omitted);
    }
}
