//! Tampering with the log's own file.

use super::*;

/// After a restore only the command can acknowledge, so it must cope with every state of the log.
#[tokio::test]
async fn command_replaces_contradicting_log_only_without_server() {
    let (directory, cluster) = with_entries(40).await.stop().await;
    attack(directory.path(), "DELETE FROM entries WHERE seq > 20").await;
    let fixture = Fixture::again(directory, cluster).await;
    let acknowledge = async |data: &Path| {
        let command = Control::offline(data.to_owned()).await.unwrap();
        let operator = command.access.command_line_operator();
        let administration = &command.audit_administration;
        administration
            .acknowledge(&operator, quorate_control::Doubt::Log, "a test")
            .await
    };
    let refused = acknowledge(fixture.directory.path()).await.unwrap_err();
    let hint = refused.problem().hint;
    assert!(hint.contains("Stop Quorate"), "{hint}");
    let (directory, cluster) = fixture.stop().await;
    wait::for_some("the server has released its lock", WAIT_LIMIT, async || {
        acknowledge(directory.path()).await.ok()
    })
    .await;
    let fixture = Fixture::again(directory, cluster).await;
    fixture.control.ready().await.unwrap();
}

/// A deleted log went on accepting entries through its open file descriptor: vault#31718.
#[tokio::test]
async fn rejects_entries_when_log_file_is_replaced_or_removed() {
    let fixture = with_entries(3).await;
    let file = fixture.directory.path().join("quorate-audit.db");
    std::fs::rename(&file, fixture.directory.path().join("elsewhere.db")).unwrap();
    let refused = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap_err();
    assert!(
        refused.problem().hint.contains("replaced or deleted"),
        "{refused:?}"
    );
    std::fs::write(&file, b"").unwrap();
    assert!(fixture.ask(&fixture.ada, &promote("n4")).await.is_err());
    assert!(fixture.cluster.sent().is_empty());
}

#[tokio::test]
async fn missing_key_blocks_log_until_replaced_explicitly() {
    let fixture = with_entries(3).await;
    fixture.control.stop().await;
    let old = keys(&fixture.control).await;
    let directory = fixture.directory;
    let cluster = fixture.cluster;
    drop(fixture.control);
    std::fs::remove_file(directory.path().join("audit.key")).unwrap();
    let Fixture {
        control, directory, ..
    } = Fixture::again(directory, cluster).await;
    let trouble = log_status(&control).await.trouble.unwrap();
    assert!(trouble.contains("audit.key"), "{trouble}");
    assert!(
        !directory.path().join("audit.key").exists(),
        "no key is made in secret"
    );
    let machine = control.access.command_line_operator();
    control
        .audit_administration
        .renew_key(&machine)
        .await
        .unwrap();
    control.stop().await;
    let new = keys(&control).await;
    assert!(verified(directory.path(), &new, &[]).await.holds());
    let report = verified(directory.path(), &old, &[]).await;
    assert!(!report.holds(), "nobody vouches for the new key");
}
