//! Removes what has expired or exceeds a limit, checks the audit log, and watches the clock.

use std::{sync::Arc, time::Duration};

use quorate_audit_log::{DeletionPermit, Draft};
use quorate_model::audit::AuditAction;

use crate::{Control, Core, approvals::idempotency};

const EVERY: Duration = Duration::from_secs(10 * 60);
/// How often the whole audit log is read and compared with its hashes.
const CHECK_EVERY: Duration = Duration::from_secs(24 * 60 * 60);
/// How often jumps of the clock are recorded.
const CLOCK_EVERY: Duration = Duration::from_secs(1);
/// How often the audit log is checked for entries of commands.
const FOLLOW_EVERY: Duration = Duration::from_secs(1);
/// How long a repeated request with an Idempotency-Key is recognized: 30 days.
const KEYS_KEPT_MS: u64 = 30 * 24 * 60 * 60 * 1_000;
/// Groups are kept longer than any token can live that was created on the user's last day.
const GROUPS_KEPT_MS: u64 = 368 * 24 * 60 * 60 * 1_000;

pub(crate) async fn run(control: Control) {
    while control.core.wait_unless_stopping(EVERY).await {
        if let Err(error) = control.core.files.check(&control.database).await {
            tracing::error!(%error, "cannot use quorate.db");
        }
        control.core.log.save_checked_time().await;
        if let Some(permit) = control.core.log.deletion_permit().await {
            delete_expired(&control, &permit).await;
        }
    }
}

async fn delete_expired(control: &Control, permit: &DeletionPermit) {
    if let Err(error) = control.sessions.delete_expired(permit).await {
        tracing::warn!(%error, "cannot remove expired sessions");
    }
    if let Err(error) = control.sign_in.link_table.delete_old(permit).await {
        tracing::warn!(%error, "cannot remove old one-time links");
    }
    let before = permit.now().minus_ms(KEYS_KEPT_MS);
    if let Err(error) = idempotency::delete_old(&control.database, before).await {
        tracing::warn!(%error, "cannot remove old Idempotency-Keys");
    }
    if let Err(error) = control.monitor.delete_old_activity(permit).await {
        tracing::warn!(%error, "cannot remove old activity");
    }
    let away = permit.now().minus_ms(GROUPS_KEPT_MS);
    let users = &control.access.external_user_table;
    if let Err(error) = users.delete_inactive(away).await {
        tracing::warn!(%error, "cannot remove the groups of inactive users");
    }
}

/// Keeps an idle server up to date with what other processes do to the audit log.
pub(crate) async fn follow_log(core: Arc<Core>) {
    while core.wait_unless_stopping(FOLLOW_EVERY).await {
        let _reported_as_issue = core.log.follow().await;
    }
}

/// Checks the audit log at startup and once a day.
pub(crate) async fn check_log(core: Arc<Core>) {
    loop {
        tokio::select! {
            () = core.stopping.cancelled() => return,
            checked = core.log.check() => if let Err(error) = checked {
                tracing::warn!(%error, "cannot check the audit log");
            }
        }
        if !core.wait_unless_stopping(CHECK_EVERY).await {
            return;
        }
    }
}

/// Audits jumps of the wall clock, because times before and after a jump cannot be compared.
pub(crate) async fn watch_clock(core: Arc<Core>) {
    while core.wait_unless_stopping(CLOCK_EVERY).await {
        for by in core.clock.take_jumps() {
            let seconds = by / 1_000;
            let text = format!(
                "The clock of this machine jumped by {seconds} s: it was set, or the machine was suspended."
            );
            let mut draft = Draft::console(AuditAction::ClockSet, text);
            draft.seen = serde_json::json!({ "by_ms": by });
            if let Err(error) = core.log.append(draft).await {
                tracing::error!(%error, "cannot record that the clock was set");
            }
        }
    }
}

/// The statements that run only after a long time or in rare situations, which no quick scenario reaches.
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use quorate_database::{query, query_scalar};
    use quorate_model::{ChangeId, Timestamp};
    use quorate_test_base::stored::{Part, data_directory};
    use sqlx::AssertSqlSafe;
    use tempfile::TempDir;

    use super::delete_expired;
    use crate::{
        Control, Database,
        auth::store::{AccountTable, BreakGlassTable, ExternalUserTable, SessionTable, TokenTable},
        base::{anchor::AnchorTable, data_files::UNREADABLE_FILE},
        changes::store::ChangeTable,
        notify::{ReceiverState, store::NotificationTable},
        unreadable,
    };

    /// The time `4102444800000` is in the year 2100.
    const ROWS: &str = r#"
    INSERT INTO accounts (id, name, grants, password, created_at)
        VALUES ('a', 'ada', '{"version":1,"data":[]}', 'first', 1);
    INSERT INTO tokens (id, name, hash, grants, creator, created_at, expires_at)
        VALUES ('t', 'ci', 'h', '{"version":1,"data":[]}', 'a', 1, 2);
    INSERT INTO links (hash, account, expires_at) VALUES ('old', 'a', 1), ('new', 'a', 4102444800000);
    INSERT INTO sessions (hash, data, created_at, last_seen, expires_at)
        VALUES ('old', '{"version":1,"data":{}}', 1, 1, 1),
            ('new', '{"version":1,"data":{}}', 4102444800000, 4102444800000, 4102444800000);
    INSERT INTO external_users (person, member_of, seen_at)
        VALUES ('old', '{"version":1,"data":[]}', 1),
            ('new', '{"version":1,"data":[]}', 4102444800000);"#;

    async fn filled() -> (TempDir, Database) {
        let directory = data_directory();
        let database = Database::open(directory.path(), None).await.unwrap();
        Part::Store.execute(directory.path(), ROWS).await;
        (directory, database)
    }

    /// The sorted values of a column, with `-` for NULL.
    async fn column(database: &Database, table: &str, name: &str) -> Vec<String> {
        let select = format!("SELECT COALESCE(CAST({name} AS TEXT), '-') FROM {table} ORDER BY 1");
        let values = query_scalar(AssertSqlSafe(select)).fetch_all(&database.read);
        values.await.unwrap()
    }

    #[tokio::test]
    async fn deletes_only_expired_rows() {
        let (directory, database) = filled().await;
        let control = Control::offline(directory.path().to_owned()).await.unwrap();
        let idle_login = r#"INSERT INTO sessions (hash, data, created_at, last_seen, expires_at)
            VALUES ('login-idle', '{"version":1,"data":{}}', 1, 1, 4102444800000)"#;
        Part::Store.execute(directory.path(), idle_login).await;
        delete_expired(&control, &control.core.log.deletion_permit().await.unwrap()).await;
        assert_eq!(column(&database, "links", "hash").await, ["new"]);
        assert_eq!(
            column(&database, "sessions", "hash").await,
            ["login-idle", "new"]
        );
        assert_eq!(column(&database, "external_users", "person").await, ["new"]);
    }

    #[tokio::test]
    async fn unreadable_rows_are_set_aside() {
        let (directory, database) = filled().await;
        let damage = "UPDATE accounts SET grants = 'no roles';
        UPDATE sessions SET data = 'no data' WHERE hash = 'old';
        INSERT INTO clusters (cluster, summary) VALUES ('blue', 'no summary')";
        Part::Store.execute(directory.path(), damage).await;
        // The second start must be able to read the replacements.
        for _ in 0..2 {
            unreadable::set_aside(&database, directory.path())
                .await
                .unwrap();
        }
        assert_eq!(
            column(&database, "accounts", "grants").await,
            [r#"{"version":1,"data":[]}"#]
        );
        assert_eq!(column(&database, "sessions", "hash").await, ["new"]);
        assert_eq!(column(&database, "clusters", "summary").await, ["-"]);
        let kept = std::fs::read_to_string(directory.path().join(UNREADABLE_FILE));
        assert_eq!(kept.unwrap().lines().count(), 3);
    }

    #[tokio::test]
    async fn newer_document_refuses_the_start_and_moves_nothing() {
        let (directory, database) = filled().await;
        let newer = r#"{"version":2,"data":[]}"#;
        let update =
            format!("UPDATE tokens SET grants = '{newer}'; UPDATE accounts SET grants = 'damaged'");
        Part::Store.execute(directory.path(), &update).await;
        let error = unreadable::set_aside(&database, directory.path())
            .await
            .unwrap_err();
        assert!(
            error.to_string().contains("a newer version of Quorate"),
            "{error:?}"
        );
        assert_eq!(column(&database, "tokens", "grants").await, [newer]);
        assert!(!directory.path().join(UNREADABLE_FILE).exists());
    }

    #[tokio::test]
    async fn restored_store_loses_its_sessions_links_and_passwords() {
        let (_directory, database) = filled().await;
        let anchor = AnchorTable(database.clone());
        let accounts = AccountTable(database.clone());
        anchor.catch_up(7).await.unwrap();
        accounts.restore("a", &[], true).await.unwrap();
        accounts.clear_password("a").await.unwrap();
        assert_eq!(anchor.read().await.unwrap().generation, 7);
        assert!(column(&database, "sessions", "hash").await.is_empty());
        assert!(column(&database, "links", "hash").await.is_empty());
        assert_eq!(column(&database, "accounts", "disabled").await, ["1"]);
        assert_eq!(column(&database, "accounts", "password").await, ["-"]);
    }

    #[tokio::test]
    async fn use_of_credentials_is_saved() {
        let (_directory, database) = filled().await;
        let now = Timestamp::from_unix_ms(5_000);
        let accounts = AccountTable(database.clone());
        let replaced = accounts.replace_password_hash("a", "first", "second");
        replaced.await.unwrap();
        assert_eq!(column(&database, "accounts", "password").await, ["second"]);
        let tokens = TokenTable(database.clone());
        tokens.set_last_used("t", now).await.unwrap();
        assert_eq!(column(&database, "tokens", "last_used").await, ["5000"]);
        let sessions = SessionTable(database.clone());
        sessions.set_last_seen("new", now).await.unwrap();
        let seen = column(&database, "sessions", "last_seen").await;
        assert_eq!(seen, ["1", "5000"]);

        let users = ExternalUserTable(database.clone());
        let mut user = users.by_key("old").await.unwrap().unwrap();
        user.set_groups(&["ops".to_owned()]);
        user.seen_at = now;
        users.save(&user).await.unwrap();
        assert_eq!(users.by_key("old").await.unwrap(), Some(user));

        let links = BreakGlassTable(database);
        let inserted = links.insert("h", "outage", "root", now.plus_ms(1_000));
        inserted.await.unwrap();
        assert!(links.use_up("h", now).await.unwrap().is_some());
        let newest = links.newest_sign_in(now.minus_ms(1)).await.unwrap();
        let newest = newest.map(|link| (link.by, link.reason, link.at));
        assert_eq!(newest, Some(("root".to_owned(), "outage".to_owned(), now)));
    }

    #[tokio::test]
    async fn removed_receivers_and_withdrawn_changes_are_deleted() {
        let (_directory, database) = filled().await;
        let receivers = NotificationTable(database.clone());
        let state = ReceiverState::default();
        for name in ["chat", "mail", "chat"] {
            receivers.save(name, &state).await.unwrap();
        }
        receivers.keep_only(&["chat"]).await.unwrap();
        assert_eq!(receivers.state("chat").await.unwrap(), Some(state));
        assert_eq!(receivers.state("mail").await.unwrap(), None);

        let insert = query(
            "INSERT INTO changes (id, cluster, final, slot, document)
         VALUES ('open', 'blue', 0, 1, '{}'), ('ended', 'blue', 1, 1, '{}')",
        );
        database.execute("filling", insert).await.unwrap();
        let changes = ChangeTable(database.clone());
        for id in ["open", "ended"] {
            changes.delete(&ChangeId(id.to_owned())).await.unwrap();
        }
        assert_eq!(column(&database, "changes", "id").await, ["ended"]);
    }
}
