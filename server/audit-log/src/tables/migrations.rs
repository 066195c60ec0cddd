//! Migrations of `quorate-audit.db`, in order. Never edit a released one.

/// Triggers allow only inserts with the next number.
pub(crate) const MIGRATIONS: &[&str] = &[
    "CREATE TABLE probe (id INTEGER PRIMARY KEY, filling BLOB) STRICT;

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
     CREATE INDEX entries_by_day ON entries (time / 86400000);
     CREATE INDEX entries_by_kind ON entries (kind);

     CREATE TRIGGER entries_never_change BEFORE UPDATE ON entries
     BEGIN SELECT RAISE(ABORT, 'audit entries never change'); END;
     CREATE TRIGGER entries_have_no_gaps BEFORE INSERT ON entries
     WHEN NEW.seq IS NOT (SELECT COALESCE(MAX(seq), 0) + 1 FROM entries)
     BEGIN SELECT RAISE(ABORT, 'audit entries have no gaps'); END;

     -- The hash tree over the entries: blocks of 256, signed checkpoints, and the keys that signed.
     CREATE TABLE blocks (number INTEGER PRIMARY KEY, hash BLOB NOT NULL) STRICT;
     CREATE TABLE checkpoints (
         size INTEGER PRIMARY KEY,
         time INTEGER NOT NULL,
         keys TEXT NOT NULL,
         note TEXT NOT NULL
     ) STRICT;
     CREATE INDEX checkpoints_by_keys ON checkpoints (keys, size);
     CREATE TABLE keys (id TEXT NOT NULL UNIQUE, key TEXT NOT NULL) STRICT;
     CREATE TABLE copies (name TEXT PRIMARY KEY, size INTEGER NOT NULL, time INTEGER NOT NULL) STRICT;

     CREATE TRIGGER blocks_never_change BEFORE UPDATE ON blocks
     BEGIN SELECT RAISE(ABORT, 'block hashes never change'); END;
     CREATE TRIGGER blocks_are_never_removed BEFORE DELETE ON blocks
     BEGIN SELECT RAISE(ABORT, 'block hashes are never removed'); END;
     CREATE TRIGGER checkpoints_never_change BEFORE UPDATE ON checkpoints
     BEGIN SELECT RAISE(ABORT, 'checkpoints never change'); END;
     CREATE TRIGGER checkpoints_are_never_removed BEFORE DELETE ON checkpoints
     BEGIN SELECT RAISE(ABORT, 'checkpoints are never removed'); END;
     CREATE TRIGGER keys_never_change BEFORE UPDATE ON keys
     BEGIN SELECT RAISE(ABORT, 'keys never change'); END;
     CREATE TRIGGER keys_are_never_removed BEFORE DELETE ON keys
     BEGIN SELECT RAISE(ABORT, 'keys are never removed'); END;

     -- Keys that encrypt identities in entries; leaf hashes of removed entries; and holds, which
     -- prevent removal.
     CREATE TABLE people (
         id TEXT PRIMARY KEY,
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
         id TEXT PRIMARY KEY,
         \"from\" INTEGER,
         \"to\" INTEGER,
         reason TEXT NOT NULL,
         since INTEGER NOT NULL
     ) STRICT;

     CREATE TRIGGER people_never_change BEFORE UPDATE ON people
     BEGIN SELECT RAISE(ABORT, 'keys of people never change'); END;
     CREATE TRIGGER removals_never_change BEFORE UPDATE ON removals
     BEGIN SELECT RAISE(ABORT, 'removals never change'); END;
     CREATE TRIGGER removals_are_never_removed BEFORE DELETE ON removals
     BEGIN SELECT RAISE(ABORT, 'removals are never removed'); END;
     CREATE TRIGGER leaves_never_change BEFORE UPDATE ON leaves
     BEGIN SELECT RAISE(ABORT, 'hashes of removed entries never change'); END;
     CREATE TRIGGER leaves_are_never_removed BEFORE DELETE ON leaves
     BEGIN SELECT RAISE(ABORT, 'hashes of removed entries are never removed'); END;
     CREATE TRIGGER entries_are_removed_by_rule_alone BEFORE DELETE ON entries
     WHEN OLD.seq > (SELECT COALESCE(MAX(upto), 0) FROM removals)
         OR NOT EXISTS (SELECT 1 FROM leaves WHERE block = (OLD.seq - 1) / 256)
     BEGIN SELECT RAISE(ABORT, 'audit entries are never removed'); END;

     -- Entries that acknowledge suspected tampering, with the evidence.
     CREATE TABLE acknowledgements (
         entry INTEGER PRIMARY KEY,
         since INTEGER NOT NULL,
         found INTEGER NOT NULL,
         evidence TEXT NOT NULL,
         incomplete INTEGER NOT NULL
     ) STRICT;
     CREATE TRIGGER acknowledgements_never_change BEFORE UPDATE ON acknowledgements
     BEGIN SELECT RAISE(ABORT, 'acknowledgements never change'); END;
     CREATE TRIGGER acknowledgements_are_never_removed BEFORE DELETE ON acknowledgements
     BEGIN SELECT RAISE(ABORT, 'acknowledgements are never removed'); END;",
];
