//! Tests that the program reads files and archives only through this crate. Clippy's `disallowed-methods` would
//! forbid the same calls in tests too.
#![allow(clippy::unwrap_used)]

use std::{fs, path::Path};

const UNBOUNDED: [&str; 9] = [
    "fs::read(",
    "fs::read)",
    "read_to_string",
    "read_to_end",
    "from_pem_file",
    "pem_file_iter",
    "IdentityFile::from_file",
    "tar::Archive::new",
    ".bytes().await",
];

/// Beginnings of paths below `server`, and why their calls are safe.
const EXCEPTIONS: [(&str, &str); 10] = [
    ("limits/", "the bounded readers"),
    ("test-", "fixtures"),
    ("demo/", "the demo's cluster reads only its own data"),
    ("control/src/layers.rs", "a test"),
    ("audit-report/src/typeface.rs", "fonts in the program"),
    ("src/http/assets.rs", "files in the program"),
    ("database/src/schema/trial.rs", "the end of the program"),
    ("ctl/src/runner/shell.rs", "asynchronous, after `take`"),
    ("object-storage/src/objects.rs", "checks the size first"),
    ("build.rs", "runs during the build"),
];

fn find_unbounded_reads(server: &Path, path: &Path, found: &mut Vec<String>) {
    let name = path.strip_prefix(server).unwrap().to_str().unwrap();
    let is_test = name.contains("tests") || name.contains("benches");
    if is_test || EXCEPTIONS.iter().any(|(start, _)| name.starts_with(start)) {
        return;
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            find_unbounded_reads(server, &entry.unwrap().path(), found);
        }
    } else if name.ends_with(".rs") {
        let source = fs::read_to_string(path).unwrap();
        let code = source.lines().take_while(|line| *line != "mod tests {");
        let calls = code.filter(|line| UNBOUNDED.iter().any(|call| line.contains(call)));
        found.extend(calls.map(|line| format!("{name}: {}", line.trim())));
    }
}

#[test]
fn production_code_reads_nothing_without_a_limit() {
    let server = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut found = Vec::new();
    find_unbounded_reads(server, server, &mut found);
    assert!(
        found.is_empty(),
        "Use `read_file`, `read_text`, `Limit::read` or `BoundedArchive` of quorate_limits:\n{}",
        found.join("\n")
    );
}
