//! The results of measurements: a file with one JSON object per line, and the Markdown table of them.

use std::{
    fs::{self, File},
    io::Write as _,
    path::PathBuf,
};

use serde_json::{Value, json};

use crate::workspace::Workspace;

/// Environment variable with the path of the file, for measurements in the browser.
pub const FILE: &str = "QUORATE_TEST_BENCH_RESULTS";

pub struct Results {
    pub path: PathBuf,
}

impl Results {
    /// Creates an empty file.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn create(workspace: &Workspace) -> anyhow::Result<Self> {
        fs::create_dir_all(workspace.target())?;
        let path = workspace.target().join("bench-results.jsonl");
        File::create(&path)?;
        Ok(Self { path })
    }

    /// Adds a result of Quorate.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn add(&self, figure: &str, result: &str) -> anyhow::Result<()> {
        let line = json!({ "figure": figure, "subject": "Quorate", "result": result });
        let mut file = File::options().append(true).open(&self.path)?;
        Ok(writeln!(file, "{line}")?)
    }

    /// # Errors
    /// If the file cannot be read.
    pub fn table(&self) -> anyhow::Result<String> {
        let text = fs::read_to_string(&self.path)?;
        let results: Result<Vec<Value>, _> = text.lines().map(serde_json::from_str).collect();
        Ok(table(&results?))
    }
}

/// A Markdown table with a row for each figure and a column for each subject, in the order of the
/// results. Empty without results.
fn table(results: &[Value]) -> String {
    let (figures, subjects) = (distinct(results, "figure"), distinct(results, "subject"));
    if figures.is_empty() {
        return String::new();
    }
    let cell = |figure: &str, subject: &str| {
        let mut results = results.iter().rev();
        let found =
            results.find(|result| result["figure"] == figure && result["subject"] == subject);
        found
            .and_then(|result| result["result"].as_str())
            .unwrap_or("–")
    };
    let mut table = format!("| | {} |\n| ---", subjects.join(" | "));
    table += &" | ---".repeat(subjects.len());
    table += " |\n";
    for figure in figures {
        let cells: Vec<&str> = subjects
            .iter()
            .map(|subject| cell(figure, subject))
            .collect();
        table += &format!("| {figure} | {} |\n", cells.join(" | "));
    }
    table
}

/// The different values of a key, in the order of their first appearance.
fn distinct<'a>(results: &'a [Value], key: &str) -> Vec<&'a str> {
    let mut found = Vec::new();
    for value in results.iter().filter_map(|result| result[key].as_str()) {
        if !found.contains(&value) {
            found.push(value);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::table;

    #[test]
    fn table_has_a_column_for_each_subject() {
        let result = |figure: &str, subject: &str, result: &str| json!({ "figure": figure, "subject": subject, "result": result });
        let results = [
            result("requests", "Quorate", "12"),
            result("requests", "another tool", "40"),
            result("size", "Quorate", "38 MB"),
        ];
        let expected = "| | Quorate | another tool |\n| --- | --- | --- |\n\
                        | requests | 12 | 40 |\n| size | 38 MB | – |\n";
        assert_eq!(table(&results), expected);
        assert_eq!(table(&[]), "");
    }
}
