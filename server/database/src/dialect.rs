//! Makes PostgreSQL read the SQL that is written for SQLite. Beyond what both understand, that SQL may use:
//!
//! - the placeholders `?` and `?N`
//! - the hint `INDEXED BY`, which is left out
//! - the functions `instr`, `lower` (also of bytes), `json_each` of a list of texts, and `json_extract` of bytes
//!
//! Keywords and types must be in upper case. Literals, quoted names and comments stay as they are.

pub(crate) const FUNCTIONS: &str = r#"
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

/// Translates the definitions of tables. Texts sort by their bytes, as in SQLite.
pub(crate) fn tables(sql: &str) -> String {
    tokens(sql)
        .map(|token| match token {
            "INTEGER" => "BIGINT",
            "TEXT" => "TEXT COLLATE \"C\"",
            "BLOB" => "BYTEA",
            "STRICT" => "",
            other => other,
        })
        .collect()
}

pub(crate) fn statement(sql: &str) -> String {
    let mut translated = String::with_capacity(sql.len());
    let mut highest_placeholder = 0_u32;
    let mut tokens = tokens(sql);
    while let Some(token) = tokens.next() {
        let precedes = |next| tokens.clone().find(|token| is_code(token)) == Some(next);
        if let Some(digits) = token.strip_prefix('?') {
            let number = digits.parse().unwrap_or(highest_placeholder + 1);
            highest_placeholder = highest_placeholder.max(number);
            translated.push('$');
            translated.push_str(&number.to_string());
        } else if token == "INDEXED" && precedes("BY") {
            let _index = tokens.by_ref().filter(|token| is_code(token)).nth(1);
        } else if token.eq_ignore_ascii_case("lower") && precedes("(") {
            translated.push_str("ascii_lower");
        } else {
            translated.push_str(token);
        }
    }
    translated
}

/// Splits `sql` into words, placeholders, quoted texts, comments and single characters.
fn tokens(mut sql: &str) -> impl Iterator<Item = &str> + Clone {
    std::iter::from_fn(move || {
        let (token, rest) = sql.split_at(token_length(sql)?);
        sql = rest;
        Some(token)
    })
}

fn token_length(sql: &str) -> Option<usize> {
    // A doubled quote ends one token and starts the next, so it needs no rule.
    for (open, close) in [("'", "'"), ("\"", "\""), ("--", "\n"), ("/*", "*/")] {
        if let Some(inside) = sql.strip_prefix(open) {
            let rest = inside.split_once(close).map_or("", |(_, rest)| rest);
            return Some(sql.len() - rest.len());
        }
    }
    let is_in_word = |character: char| character.is_alphanumeric() || character == '_';
    let mut characters = sql.chars();
    let rest = match characters.next()? {
        '?' => characters
            .as_str()
            .trim_start_matches(|digit: char| digit.is_ascii_digit()),
        first if is_in_word(first) => sql.trim_start_matches(is_in_word),
        _ => characters.as_str(),
    };
    Some(sql.len() - rest.len())
}

fn is_code(token: &str) -> bool {
    !(token.trim().is_empty() || token.starts_with("--") || token.starts_with("/*"))
}

#[cfg(test)]
mod tests {
    use super::{statement, tables};

    #[test]
    fn translates_placeholders_hints_and_functions() {
        for (sqlite, postgres) in [
            ("VALUES (?, ?)", "VALUES ($1, $2)"),
            ("VALUES (?12, ?1, ?)", "VALUES ($12, $1, $13)"),
            ("FROM t\nINDEXED\n  BY t_by_name, u", "FROM t\n, u"),
            ("lower(a), LOWER (?)", "ascii_lower(a), ascii_lower ($1)"),
            ("-- who's this?\n'ä?' || ?", "-- who's this?\n'ä?' || $1"),
        ] {
            assert_eq!(statement(sqlite), postgres);
        }
    }

    #[test]
    fn translates_types() {
        assert_eq!(
            tables("(a INTEGER, text TEXT, c\nBLOB) STRICT;"),
            "(a BIGINT, text TEXT COLLATE \"C\", c\nBYTEA) ;"
        );
    }

    #[test]
    fn keeps_literals_names_and_comments() {
        for sql in [
            "SELECT 'it''s lower(?) INDEXED BY a TEXT'",
            "SELECT \"a BLOB?\", follower(a), lower, TEXTS",
            "/* an INTEGER? */ -- lower(a) STRICT",
            "SELECT 'no end?",
        ] {
            assert_eq!(statement(sql), sql);
            assert_eq!(tables(sql), sql);
        }
    }
}
