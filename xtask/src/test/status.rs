//! `cargo xtask test --status`: the last result of each part, from `target/parts`.

use std::{fs, io::Write as _, path::PathBuf, process::ExitCode};

use serde::{Deserialize, Serialize};

use super::parts::{PARTS, Part};
use crate::{step, workspace::Workspace};

/// The code that was tested.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkout {
    commit: String,
    pub has_changes: bool,
}

impl Checkout {
    pub fn read(workspace: &Workspace) -> Self {
        let root = workspace.root().to_string_lossy();
        let git =
            |arguments: &[&str]| step::output_of("git", &[&["-C", &root], arguments].concat());
        Self {
            commit: git(&["rev-parse", "--short=8", "HEAD"]).unwrap_or_else(|| "unknown".into()),
            has_changes: git(&["status", "--porcelain"]).is_none_or(|files| !files.is_empty()),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct PartResult {
    pub checkout: Checkout,
    pub passed: usize,
    /// The names of the tests.
    pub failed: Vec<String>,
    /// Tests of this part that need something that the machine lacks.
    pub skipped: Vec<String>,
    /// Without the builds.
    pub seconds: u64,
}

impl PartResult {
    /// # Errors
    /// If the file cannot be written.
    pub fn save(&self, workspace: &Workspace, part: &Part) -> anyhow::Result<()> {
        let file = file(workspace, part);
        file.parent().map_or(Ok(()), fs::create_dir_all)?;
        Ok(fs::write(file, serde_json::to_vec_pretty(self)?)?)
    }

    /// Before a run, so that one that is interrupted leaves no earlier success behind.
    ///
    /// # Errors
    /// If the file cannot be deleted.
    pub fn delete(workspace: &Workspace, part: &Part) -> anyhow::Result<()> {
        let file = file(workspace, part);
        if file.exists() {
            fs::remove_file(file)?;
        }
        Ok(())
    }

    fn load(workspace: &Workspace, part: &Part) -> Option<Self> {
        serde_json::from_slice(&fs::read(file(workspace, part)).ok()?).ok()
    }

    const fn has_passed(&self) -> bool {
        self.failed.is_empty() && self.passed > 0
    }

    fn has_passed_on(&self, checkout: &Checkout) -> bool {
        self.has_passed() && self.checkout == *checkout && !checkout.has_changes
    }

    fn columns(&self) -> String {
        format!(
            "{:<7} {:>6} {:>6} {:>7} {:>4}:{:02}  {}{}",
            if self.has_passed() {
                "passed"
            } else {
                "FAILED"
            },
            self.passed,
            self.failed.len(),
            self.skipped.len(),
            self.seconds / 60,
            self.seconds % 60,
            self.checkout.commit,
            if self.checkout.has_changes {
                " with changes"
            } else {
                ""
            },
        )
    }
}

fn file(workspace: &Workspace, part: &Part) -> PathBuf {
    workspace.target().join(format!("parts/{}.json", part.name))
}

/// Succeeds only if every part has passed on the present commit, without uncommitted changes.
///
/// # Errors
/// If the table cannot be printed.
pub fn print(workspace: &Workspace) -> anyhow::Result<ExitCode> {
    let checkout = Checkout::read(workspace);
    let mut out = std::io::stdout();
    let mut open = Vec::new();
    let mut skipped = 0;
    writeln!(
        out,
        "part              result  passed failed skipped minutes  commit"
    )?;
    for part in PARTS {
        let result = PartResult::load(workspace, part);
        let columns = result
            .as_ref()
            .map_or("not run".into(), PartResult::columns);
        writeln!(out, "{:<17} {columns}", part.name)?;
        for test in result.iter().flat_map(|result| &result.failed) {
            writeln!(out, "  failed: {test}")?;
        }
        for test in result.iter().flat_map(|result| &result.skipped) {
            writeln!(out, "  skipped: {test}")?;
            skipped += 1;
        }
        if !result.is_some_and(|result| result.has_passed_on(&checkout)) {
            open.push(part.name);
        }
    }
    let commit = &checkout.commit;
    if open.is_empty() {
        writeln!(
            out,
            "\nEvery part has passed on {commit}. Tests that could not run on this machine: {skipped}."
        )?;
        return Ok(ExitCode::SUCCESS);
    }
    if checkout.has_changes {
        writeln!(
            out,
            "\nThe checkout has uncommitted changes, so no result counts for it."
        )?;
    } else {
        writeln!(
            out,
            "\nTo test the rest on {commit}: cargo xtask test --full {}",
            open.join(" ")
        )?;
    }
    Ok(ExitCode::FAILURE)
}

#[cfg(test)]
mod tests {
    use super::{Checkout, PartResult};

    #[test]
    fn result_counts_only_for_its_clean_commit() {
        let checkout = |commit: &str, has_changes| Checkout {
            commit: commit.to_owned(),
            has_changes,
        };
        let mut result = PartResult {
            checkout: checkout("a", false),
            passed: 3,
            failed: Vec::new(),
            skipped: Vec::new(),
            seconds: 60,
        };
        assert!(result.has_passed_on(&checkout("a", false)));
        assert!(!result.has_passed_on(&checkout("b", false)));
        result.checkout.has_changes = true;
        assert!(!result.has_passed_on(&checkout("a", false)));
        assert!(!result.has_passed_on(&checkout("a", true)));
        result.failed.push("elects".to_owned());
        assert!(!result.has_passed());
    }
}
