//! The tables of the store, as migrations in order. Never edit a released one.

use quorate_database::{Migration, Schema};

pub(crate) const SCHEMA: Schema = Schema {
    name: "store",
    migrations: &[
        Migration {
            tables: TABLES,
            guards: &[],
        },
        Migration {
            tables: RIGHTS_OF_EXTERNAL_USERS,
            guards: &[],
        },
    ],
};

const TABLES: &str = "
     CREATE TABLE accounts (
         id TEXT PRIMARY KEY,
         name TEXT NOT NULL UNIQUE,
         grants TEXT NOT NULL,
         disabled INTEGER NOT NULL DEFAULT 0,
         password TEXT,
         created_at INTEGER NOT NULL,
         last_sign_in INTEGER,
         password_set_at INTEGER
     ) STRICT;

     CREATE TABLE links (
         hash TEXT PRIMARY KEY,
         account TEXT NOT NULL REFERENCES accounts (id) ON DELETE CASCADE,
         made_by TEXT,
         expires_at INTEGER NOT NULL,
         used_at INTEGER
     ) STRICT;
     CREATE INDEX links_by_account ON links (account);

     CREATE TABLE sessions (
         hash TEXT PRIMARY KEY,
         account TEXT,
         data TEXT NOT NULL,
         created_at INTEGER NOT NULL,
         last_seen INTEGER NOT NULL,
         expires_at INTEGER NOT NULL,
         peer TEXT,
         user_agent TEXT
     ) STRICT;
     CREATE INDEX sessions_by_account ON sessions (account);

     CREATE TABLE tokens (
         id TEXT PRIMARY KEY,
         name TEXT NOT NULL,
         hash TEXT NOT NULL UNIQUE,
         grants TEXT NOT NULL,
         creator TEXT NOT NULL,
         created_at INTEGER NOT NULL,
         expires_at INTEGER NOT NULL,
         last_used INTEGER,
         revoked_at INTEGER,
         emergency TEXT
     ) STRICT;
     CREATE UNIQUE INDEX one_live_token_per_name ON tokens (name) WHERE revoked_at IS NULL;
     CREATE INDEX tokens_by_name ON tokens (name);
     CREATE INDEX revoked_tokens ON tokens (revoked_at, creator) WHERE revoked_at IS NOT NULL;

     CREATE TABLE changes (
         id TEXT PRIMARY KEY,
         cluster TEXT NOT NULL,
         final INTEGER NOT NULL,
         slot INTEGER NOT NULL,
         document TEXT NOT NULL,
         response TEXT,
         approval_request TEXT,
         state TEXT,
         intent_seq INTEGER
     ) STRICT;
     CREATE INDEX changes_by_cluster ON changes (cluster, id);
     CREATE INDEX changes_by_intent ON changes (cluster, intent_seq);
     CREATE INDEX unknown_changes ON changes (id) WHERE state = 'unknown';
     CREATE UNIQUE INDEX one_open_change_per_slot ON changes (cluster, slot) WHERE final = 0;

     CREATE TABLE idempotency (
         actor TEXT NOT NULL,
         key TEXT NOT NULL,
         digest TEXT NOT NULL,
         id TEXT NOT NULL,
         change TEXT REFERENCES changes (id) ON DELETE CASCADE,
         PRIMARY KEY (actor, key)
     ) STRICT;
     CREATE INDEX idempotency_by_change ON idempotency (change);
     CREATE INDEX idempotency_by_id ON idempotency (id);

     CREATE TABLE events (
         id INTEGER PRIMARY KEY,
         cluster TEXT NOT NULL,
         kind TEXT NOT NULL,
         document TEXT NOT NULL,
         at TEXT
     ) STRICT;
     CREATE INDEX events_by_cluster ON events (cluster, id, at, kind);

     CREATE TABLE cluster_states (
         id INTEGER PRIMARY KEY,
         cluster TEXT NOT NULL,
         at INTEGER NOT NULL,
         state TEXT NOT NULL,
         tolerates INTEGER
     ) STRICT;
     CREATE INDEX cluster_states_by_cluster ON cluster_states (cluster, at);

     CREATE TABLE heartbeat (
         id INTEGER PRIMARY KEY CHECK (id = 1),
         at INTEGER NOT NULL,
         has_stopped INTEGER NOT NULL
     ) STRICT;

     CREATE TABLE clusters (
         cluster TEXT PRIMARY KEY,
         membership TEXT,
         summary TEXT,
         addresses TEXT,
         installations TEXT
     ) STRICT;

     CREATE TABLE snapshots (
         id TEXT PRIMARY KEY,
         cluster TEXT NOT NULL,
         file TEXT,
         document TEXT NOT NULL
     ) STRICT;
     CREATE INDEX snapshots_by_cluster ON snapshots (cluster, id);
     CREATE INDEX snapshots_with_file ON snapshots (id) WHERE file IS NOT NULL;

     CREATE TABLE restore_tests (
         id INTEGER PRIMARY KEY,
         cluster TEXT NOT NULL,
         passed INTEGER NOT NULL,
         document TEXT NOT NULL
     ) STRICT;
     CREATE INDEX restore_tests_by_cluster ON restore_tests (cluster, id);

     CREATE TABLE maintenance (
         id TEXT PRIMARY KEY,
         cluster TEXT NOT NULL,
         open INTEGER NOT NULL,
         document TEXT NOT NULL,
         requester TEXT NOT NULL
     ) STRICT;
     CREATE INDEX maintenance_by_cluster ON maintenance (cluster, id);
     CREATE INDEX open_maintenance ON maintenance (id) WHERE open = 1;

     CREATE TABLE plans (
         id TEXT PRIMARY KEY,
         cluster TEXT NOT NULL,
         open INTEGER NOT NULL,
         document TEXT NOT NULL,
         requester TEXT NOT NULL
     ) STRICT;
     CREATE INDEX plans_by_cluster ON plans (cluster, id);
     CREATE INDEX open_plans ON plans (id) WHERE open = 1;

     CREATE TABLE unreadable_work (
        kind TEXT NOT NULL,
        id TEXT NOT NULL,
        cluster TEXT NOT NULL,
        recorded INTEGER NOT NULL,
        PRIMARY KEY (id, cluster)
     ) STRICT;
     CREATE TABLE break_glass (
         hash TEXT PRIMARY KEY,
         reason TEXT NOT NULL,
         made_by TEXT NOT NULL,
         expires_at INTEGER NOT NULL,
         used_at INTEGER
     ) STRICT;

     CREATE TABLE passkeys (
         id TEXT PRIMARY KEY,
         credential TEXT NOT NULL UNIQUE,
         person TEXT NOT NULL,
         name TEXT NOT NULL,
         key BLOB NOT NULL,
         counter INTEGER NOT NULL,
         created_at INTEGER NOT NULL,
         last_used INTEGER
     ) STRICT;
     CREATE INDEX passkeys_by_person ON passkeys (person);

     CREATE TABLE external_users (
         person TEXT PRIMARY KEY,
         member_of TEXT NOT NULL,
         seen_at INTEGER NOT NULL
     ) STRICT;

     CREATE TABLE log_anchor (
         id INTEGER PRIMARY KEY CHECK (id = 1),
         checkpoint TEXT,
         generation INTEGER NOT NULL
     ) STRICT;
     INSERT INTO log_anchor (id, generation) VALUES (1, 0);

     CREATE TABLE notification_receivers (
         name TEXT PRIMARY KEY,
         state TEXT NOT NULL
     ) STRICT;

     CREATE TABLE notification_deliveries (
         name TEXT PRIMARY KEY,
         destination TEXT NOT NULL,
         accepted_at TEXT
     ) STRICT;

     CREATE TABLE policies (
         name TEXT PRIMARY KEY,
         state TEXT NOT NULL
     ) STRICT;

     CREATE TABLE schedules (
         name TEXT PRIMARY KEY,
         state TEXT NOT NULL
     ) STRICT;";

const RIGHTS_OF_EXTERNAL_USERS: &str = "
     ALTER TABLE external_users ADD COLUMN known_as TEXT NOT NULL DEFAULT '';
     ALTER TABLE external_users ADD COLUMN refused INTEGER NOT NULL DEFAULT 0;

     CREATE TABLE disabled_users (
         hash TEXT PRIMARY KEY
     ) STRICT;

     CREATE TABLE refresh_tokens (
         id TEXT NOT NULL UNIQUE,
         person TEXT NOT NULL REFERENCES external_users (person) ON DELETE CASCADE,
         sid TEXT NOT NULL,
         encrypted BLOB NOT NULL,
         groups_need_id_token INTEGER NOT NULL,
         created_at INTEGER NOT NULL,
         confirmed_at INTEGER NOT NULL,
         due_at INTEGER NOT NULL,
         unanswered_since INTEGER,
         PRIMARY KEY (person, sid)
     ) STRICT;";

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_test_base::stored::data_directory;

    use crate::{
        Database,
        changes::store::ENDED,
        plans::store::{MAINTENANCE, PLANS},
        snapshots::store::SNAPSHOTS,
    };

    #[tokio::test]
    async fn statements_of_lists_run() {
        let directory = data_directory();
        let database = Database::open(directory.path(), None).await.unwrap();
        for list in [ENDED, MAINTENANCE, PLANS, SNAPSHOTS] {
            let clusters = list.clusters(&database, |_| true).await.unwrap();
            let page = list.page::<(String,)>(&database, &clusters, None, 1).await;
            assert!(page.unwrap().items.is_empty());
        }
    }

    mod postgresql {
        use quorate_test_base::statements::SourceStatements;

        use crate::base::schema::SCHEMA;

        #[tokio::test]
        async fn both_databases_accept_every_statement() {
            let statements = SourceStatements::of(env!("CARGO_MANIFEST_DIR"));
            statements.assert_prepared(&SCHEMA).await;
            // The test above, those of `housekeeping` and the scenarios `unreadable_work` run these.
            statements.assert_built_only_in(&[
                ("base/list.rs", 2),
                ("plans/store.rs", 3),
                ("unreadable.rs", 4),
            ]);
        }
    }
}
