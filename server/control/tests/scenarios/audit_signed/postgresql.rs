//! Tampering with the log in PostgreSQL.

use quorate_test_base::postgres::PostgresServer;

use super::*;

#[tokio::test]
async fn command_replaces_contradicting_log_under_a_running_server() {
    let directory = tempfile::tempdir().unwrap();
    let server = PostgresServer::shared();
    let database = server.create_database();
    let postgres = quorate_control::Postgres::new(&database.url_file);
    postgres.attach(directory.path()).unwrap();
    let fixture = Fixture::again(
        directory,
        quorate_simulated::SimulatedCluster::healthy(3, 1),
    )
    .await;
    let (directory, cluster) = fixture.stop().await;
    let sql = "ALTER TABLE entries DISABLE TRIGGER USER; DELETE FROM entries WHERE seq > 1";
    server.sql(&database.name, sql);
    let fixture = Fixture::again(directory, cluster).await;
    fixture.control.ready().await.unwrap_err();

    let command = Control::offline(fixture.directory.path().to_owned())
        .await
        .unwrap();
    let operator = command.access.command_line_operator();
    let administration = &command.audit_administration;
    let acknowledged = administration.acknowledge(&operator, quorate_control::Doubt::Log, "a test");
    assert_eq!(acknowledged.await.unwrap().seq, 1);
    wait::for_some("the server is ready", WAIT_LIMIT, async || {
        fixture.control.ready().await.ok()
    })
    .await;
    let kept = "SELECT COUNT(*) FROM pg_tables WHERE tablename LIKE 'aside%entries'";
    assert_eq!(server.sql(&database.name, kept), "1");
}

#[tokio::test]
async fn erasure_reaches_the_tables_of_a_replaced_log() {
    let directory = tempfile::tempdir().unwrap();
    let server = PostgresServer::shared();
    let database = server.create_database();
    let postgres = quorate_control::Postgres::new(&database.url_file);
    postgres.attach(directory.path()).unwrap();
    let cluster = quorate_simulated::SimulatedCluster::healthy(3, 1);
    let fixture = Fixture::again(directory, cluster).await;
    let accounts = &fixture.control.accounts;
    let created = accounts.create(&fixture.ada, "carlotta", Vec::new());
    created.await.unwrap();
    let (directory, cluster) = fixture.stop().await;
    let sql = "ALTER TABLE entries DISABLE TRIGGER USER; DELETE FROM entries WHERE seq > 1";
    server.sql(&database.name, sql);
    let fixture = Fixture::again(directory, cluster).await;
    fixture.control.ready().await.unwrap_err();
    let command = Control::offline(fixture.directory.path().to_owned())
        .await
        .unwrap();
    let operator = command.access.command_line_operator();
    let administration = &command.audit_administration;
    let acknowledged = administration.acknowledge(&operator, quorate_control::Doubt::Log, "a test");
    acknowledged.await.unwrap();
    let table = "SELECT tablename FROM pg_tables WHERE tablename LIKE 'aside%people'";
    let table = server.sql(&database.name, table);
    let count = format!("SELECT COUNT(*) FROM {table} WHERE name = 'carlotta'");
    assert_eq!(server.sql(&database.name, &count), "1");

    let erased = administration.erase(&operator, None, Some("carlotta"), "request 7");
    assert_eq!(erased.await.unwrap().keys, 1);
    assert_eq!(server.sql(&database.name, &count), "0");
}
