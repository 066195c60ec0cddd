//! The tables of the log, as migrations in order. Never edit a released one.

use quorate_database::{Guard, Migration, Schema};

pub const SCHEMA: Schema = Schema {
    name: "audit log",
    migrations: &[Migration {
        tables: TABLES,
        guards: GUARDS,
    }],
};

const TABLES: &str = "
     CREATE TABLE entries (
         seq INTEGER PRIMARY KEY,
         bytes BLOB NOT NULL,
         time INTEGER NOT NULL,
         kind TEXT NOT NULL,
         action TEXT NOT NULL,
         actor TEXT NOT NULL,
         actor_name TEXT NOT NULL,
         cluster TEXT,
         change TEXT,
         intent_seq INTEGER,
         outcome TEXT
     ) STRICT;
     CREATE INDEX entries_by_intent ON entries (intent_seq) WHERE intent_seq IS NOT NULL;
     CREATE INDEX entries_by_change ON entries (change) WHERE change IS NOT NULL;
     CREATE INDEX entries_by_cluster ON entries (cluster, seq, kind) WHERE cluster IS NOT NULL;
     CREATE INDEX entries_by_time ON entries (time);
     CREATE INDEX entries_by_day ON entries ((time / 86400000), seq);
     CREATE INDEX entries_by_kind ON entries (kind, seq);

     -- The hash tree over the entries: blocks of 256, signed checkpoints, and the keys that signed.
     CREATE TABLE blocks (number INTEGER PRIMARY KEY, hash BLOB NOT NULL) STRICT;
     CREATE TABLE checkpoints (
         size INTEGER PRIMARY KEY,
         time INTEGER NOT NULL,
         keys TEXT NOT NULL,
         note TEXT NOT NULL
     ) STRICT;
     CREATE INDEX checkpoints_by_keys ON checkpoints (keys, size);
     CREATE TABLE keys (number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, key TEXT NOT NULL) STRICT;
     CREATE TABLE copies (name TEXT PRIMARY KEY, size INTEGER NOT NULL, time INTEGER NOT NULL) STRICT;

     -- Keys that encrypt identities in entries; leaf hashes of removed entries; and holds, which
     -- prevent removal.
     CREATE TABLE people (
         number INTEGER PRIMARY KEY,
         id TEXT NOT NULL UNIQUE,
         issuer TEXT NOT NULL,
         subject TEXT NOT NULL,
         name TEXT NOT NULL,
         key BLOB NOT NULL,
         UNIQUE (issuer, subject, name)
     ) STRICT;
     CREATE INDEX people_by_subject ON people (subject);
     CREATE INDEX people_by_name ON people (name);
     CREATE TABLE removals (upto INTEGER PRIMARY KEY, entry INTEGER NOT NULL) STRICT;
     CREATE TABLE leaves (block INTEGER PRIMARY KEY, hashes BLOB NOT NULL) STRICT;
     CREATE TABLE holds (
         number INTEGER PRIMARY KEY,
         id TEXT NOT NULL UNIQUE,
         \"from\" INTEGER,
         \"to\" INTEGER,
         reason TEXT NOT NULL,
         since INTEGER NOT NULL
     ) STRICT;

     -- Entries that acknowledge suspected tampering, with the evidence.
     CREATE TABLE acknowledgements (
         entry INTEGER PRIMARY KEY,
         since INTEGER NOT NULL,
         found INTEGER NOT NULL,
         evidence TEXT NOT NULL,
         incomplete INTEGER NOT NULL
     ) STRICT;";

/// Entries can only be appended, with the next number.
#[rustfmt::skip]
const GUARDS: &[Guard] = &[
    never("entries_never_change", "UPDATE", "entries", "audit entries never change"),
    Guard {
        when: "NEW.seq <> (SELECT COALESCE(MAX(seq), 0) + 1 FROM entries)",
        ..never("entries_have_no_gaps", "INSERT", "entries", "audit entries have no gaps")
    },
    never("blocks_never_change", "UPDATE", "blocks", "block hashes never change"),
    never("blocks_are_never_removed", "DELETE", "blocks", "block hashes are never removed"),
    never("checkpoints_never_change", "UPDATE", "checkpoints", "checkpoints never change"),
    never("checkpoints_are_never_removed", "DELETE", "checkpoints", "checkpoints are never removed"),
    never("keys_never_change", "UPDATE", "keys", "keys never change"),
    never("keys_are_never_removed", "DELETE", "keys", "keys are never removed"),
    never("people_never_change", "UPDATE", "people", "keys of people never change"),
    never("removals_never_change", "UPDATE", "removals", "removals never change"),
    never("removals_are_never_removed", "DELETE", "removals", "removals are never removed"),
    never("leaves_never_change", "UPDATE", "leaves", "hashes of removed entries never change"),
    never("leaves_are_never_removed", "DELETE", "leaves", "hashes of removed entries are never removed"),
    Guard {
        when: "OLD.seq > (SELECT COALESCE(MAX(upto), 0) FROM removals)
         OR NOT EXISTS (SELECT 1 FROM leaves WHERE block = (OLD.seq - 1) / 256)",
        ..never("entries_are_removed_by_rule_alone", "DELETE", "entries", "audit entries are never removed")
    },
    never("acknowledgements_never_change", "UPDATE", "acknowledgements", "acknowledgements never change"),
    never("acknowledgements_are_never_removed", "DELETE", "acknowledgements", "acknowledgements are never removed"),
];

const fn never(
    name: &'static str,
    event: &'static str,
    table: &'static str,
    message: &'static str,
) -> Guard {
    Guard {
        name,
        event,
        table,
        when: "TRUE",
        message,
    }
}
