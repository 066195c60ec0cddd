//! Makes PostgreSQL read the SQL that is written for SQLite. Beyond what both understand, that SQL may use:
//!
//! - the placeholders `?` and `?N`, and no other question mark
//! - the hint `INDEXED BY`, which is left out
//! - the functions `instr`, `lower` (also of bytes), `json_each` of a list of texts, and `json_extract` of bytes

use crate::{Connection, Guard, query_scalar, schema::PROBE};

const COMMON_TABLES: &str = "
    CREATE TABLE schema_versions (name TEXT PRIMARY KEY, version INTEGER NOT NULL) STRICT;
    CREATE TABLE state_files (name TEXT PRIMARY KEY, content BLOB NOT NULL) STRICT;
    CREATE TABLE active_instance (
        term INTEGER PRIMARY KEY, renewals INTEGER NOT NULL, has_stopped INTEGER NOT NULL
    ) STRICT;";

const FUNCTIONS: &str = r#"
    CREATE FUNCTION instr(TEXT, TEXT) RETURNS INT LANGUAGE sql IMMUTABLE AS 'SELECT strpos($1, $2)';
    CREATE FUNCTION instr(BYTEA, BYTEA) RETURNS INT LANGUAGE sql IMMUTABLE AS 'SELECT position($2 IN $1)';
    CREATE FUNCTION ascii_lower(TEXT) RETURNS TEXT LANGUAGE sql IMMUTABLE AS 'SELECT lower($1 COLLATE "C")';
    CREATE FUNCTION ascii_lower(BYTEA) RETURNS TEXT LANGUAGE sql STABLE
        AS $body$ SELECT lower(convert_from($1, 'UTF8') COLLATE "C") $body$;
    CREATE FUNCTION json_each(TEXT) RETURNS TABLE (value TEXT) LANGUAGE sql IMMUTABLE
        AS 'SELECT json_array_elements_text($1::json)';
    CREATE FUNCTION json_extract(BYTEA, TEXT) RETURNS TEXT LANGUAGE sql STABLE AS $body$
        SELECT replace(convert_from($1, 'UTF8'), E'\\u0000', E'\\ufffd')::json #>> string_to_array(substr($2, 3), '.')
    $body$;
    CREATE FUNCTION refuse_truncate() RETURNS trigger LANGUAGE plpgsql
        AS $body$ BEGIN RAISE EXCEPTION '%', TG_ARGV[0]; END $body$;"#;

pub(crate) async fn is_prepared(connection: &mut Connection) -> sqlx::Result<bool> {
    // `to_regclass` may miss a table that was created while this transaction waited for its lock.
    let exists = query_scalar(
        "SELECT EXISTS (SELECT 1 FROM pg_tables
             WHERE tablename = 'schema_versions' AND schemaname = ANY (current_schemas(FALSE)))",
    );
    exists.fetch_one(connection).await
}

/// Creates what all schemas need. Call it in a transaction.
pub(crate) async fn prepare(connection: &mut Connection) -> sqlx::Result<()> {
    if is_prepared(connection).await? {
        return Ok(());
    }
    let script = tables(COMMON_TABLES) + &tables(PROBE) + FUNCTIONS;
    connection.script(&script).await
}

/// Texts sort by their bytes, as in SQLite.
pub(crate) fn tables(sql: &str) -> String {
    sql.replace(" INTEGER", " BIGINT")
        .replace(" TEXT", " TEXT COLLATE \"C\"")
        .replace(" BLOB", " BYTEA")
        .replace(") STRICT", ")")
}

pub(crate) fn guard(guard: &Guard) -> String {
    let Guard {
        name,
        event,
        table,
        when,
        message,
    } = guard;
    let each_row = format!(
        "CREATE OR REPLACE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS $body$ BEGIN
             IF {when} THEN RAISE EXCEPTION '{message}'; END IF;
             RETURN COALESCE(NEW, OLD);
         END $body$;
         CREATE TRIGGER {name} BEFORE {event} ON {table} FOR EACH ROW EXECUTE FUNCTION {name}();"
    );
    match *event {
        "DELETE" => format!(
            "{each_row} CREATE TRIGGER {name}_at_once BEFORE TRUNCATE ON {table}
                 EXECUTE FUNCTION refuse_truncate('{message}');"
        ),
        _ => each_row,
    }
}

pub(crate) fn statement(sql: &str) -> String {
    let mut sql = sql.replace("lower(", "ascii_lower(");
    while let Some((before, after)) = sql.split_once(" INDEXED BY ") {
        let rest = after.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || it == '_');
        sql = format!("{before}{rest}");
    }
    let mut parts = sql.split('?');
    let mut translated = parts.next().unwrap_or_default().to_owned();
    for (number, part) in (1_u32..).zip(parts) {
        translated.push('$');
        if !part.starts_with(|it: char| it.is_ascii_digit()) {
            translated.push_str(&number.to_string());
        }
        translated.push_str(part);
    }
    translated
}
