//! Finds the SQL in the source of a crate, and prepares it on both databases.

use std::{collections::BTreeMap, fs, path::Path};

use quorate_database::{Postgres, Schema, sqlite};

use crate::postgres::PostgresServer;

/// A string literal that starts with one of these words is a statement.
const KEYWORDS: [&str; 6] = ["SELECT", "INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"];
/// After one of these, it is only a part of one.
const BUILDERS: [&str; 2] = ["format!(", "QueryBuilder::new("];

/// The statements of a crate, without those of its tests.
#[derive(Default)]
pub struct SourceStatements {
    /// Each with its file.
    complete: Vec<(String, String)>,
    /// How many statements each file builds at run time.
    built: BTreeMap<String, usize>,
}

impl SourceStatements {
    pub fn of(package: &str) -> Self {
        let root = Path::new(package).join("src");
        let mut found = Self::default();
        let mut paths = vec![root.clone()];
        while let Some(path) = paths.pop() {
            if path.file_stem().is_some_and(|name| name == "tests") {
                continue;
            }
            if path.is_dir() {
                paths.extend(
                    fs::read_dir(path)
                        .unwrap()
                        .map(|entry| entry.unwrap().path()),
                );
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let file = path.strip_prefix(&root).unwrap().to_str().unwrap();
                found.add(file, &fs::read_to_string(&path).unwrap());
            }
        }
        assert!(!found.complete.is_empty(), "{package} has no SQL");
        found
    }

    fn add(&mut self, file: &str, source: &str) {
        let code = source.split("\nmod tests {").next().unwrap();
        for (quote, _) in code.match_indices('"') {
            let before = code[..quote].trim_end();
            let after = &code[quote + 1..];
            let first_word = after.split_whitespace().next().unwrap_or_default();
            if !KEYWORDS.contains(&first_word) {
                continue;
            }
            if BUILDERS.iter().any(|builder| before.ends_with(builder)) {
                *self.built.entry(file.to_owned()).or_default() += 1;
            } else {
                self.complete
                    .push((file.to_owned(), literal(before, after)));
            }
        }
    }

    /// Panics with all statements that SQLite or PostgreSQL refuses.
    pub async fn assert_prepared(&self, schema: &Schema) {
        let directory = tempfile::tempdir().unwrap();
        let options = sqlite::options(&directory.path().join("statements.db"));
        let postgres = PostgresServer::shared().create_database();
        let mut refused = Vec::new();
        for (database, connection) in [
            ("SQLite", sqlite::connect(&options).await),
            (
                "PostgreSQL",
                Postgres::new(&postgres.url_file).connect().await,
            ),
        ] {
            let mut connection = connection.unwrap();
            schema.migrate(&mut connection).await.unwrap();
            for (file, sql) in &self.complete {
                if let Err(error) = connection.prepare(sql).await {
                    refused.push(format!("{file} on {database}: {error}\n{sql}"));
                }
            }
        }
        assert!(refused.is_empty(), "{}", refused.join("\n\n"));
    }

    /// Panics unless just these files build statements at run time, each that many.
    pub fn assert_built_only_in(&self, expected: &[(&str, usize)]) {
        let built: Vec<_> = self
            .built
            .iter()
            .map(|(file, count)| (file.as_str(), *count))
            .collect();
        assert_eq!(
            built, expected,
            "Write the statement as one literal. Otherwise, run it in a test of the profile `main-postgresql`, and count it here"
        );
    }
}

/// The value of the string literal whose opening quote is between `before` and `after`.
fn literal(before: &str, after: &str) -> String {
    if before.ends_with("r#") {
        return after.split_once("\"#").unwrap().0.to_owned();
    }
    let mut value = String::new();
    let mut characters = after.chars();
    loop {
        match characters.next().unwrap() {
            '"' => return value,
            '\\' => value.extend(characters.next()),
            other => value.push(other),
        }
    }
}
