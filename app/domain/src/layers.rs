//! `text` does not import `rules`. Only the places that describe a backend name its `Kind`, so that a
//! new backend cannot fall into the `else` of a comparison. Tests may do anything.
#![allow(clippy::unwrap_used)]

use std::{fs, path::Path};

use quorate_model::Kind;

/// Beginnings of the paths that may name a kind.
const MAY_NAME_KINDS: [&str; 9] = [
    "app/domain/src/text/backends.rs",
    "server/deployments/",
    "server/drivers/",
    "server/inspection/src/lib.rs",
    "server/restore-test/",
    "server/src/cli/connect/credential_guide.rs",
    "server/simulated/",
    "server/test-support/",
    // It registers its own cluster.
    "server/src/cli/demo",
];

/// Files and folders without production code.
const NOT_PRODUCTION: &[&str] = &[
    "benches",
    "test-console",
    "examples",
    "properties",
    "tests",
    "tests.rs",
    "test_cluster.rs",
    "sample.rs",
    "layers.rs",
    "target",
];

fn check_imports(path: &Path, allowed: &[&str]) {
    if path.is_dir() {
        let entries = fs::read_dir(path).unwrap();
        entries.for_each(|entry| check_imports(&entry.unwrap().path(), allowed));
    } else if !path.ends_with("tests.rs") {
        let source = fs::read_to_string(path).unwrap();
        let production = source.split("#[cfg(test)]").next().unwrap();
        for import in production.split("crate::").skip(1) {
            let is_allowed = allowed.iter().any(|layer| import.starts_with(layer));
            let line = import.lines().next().unwrap();
            assert!(is_allowed, "{}: crate::{line}", path.display());
        }
    }
}

#[test]
fn lower_layers_do_not_import_higher_ones() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    check_imports(&source.join("text"), &["text::"]);
}

/// Whether the line names a variant of `Kind` or imports variants.
fn names_kind(line: &str) -> bool {
    line.match_indices("Kind::").any(|(at, found)| {
        let is_other_type = line[..at].ends_with(char::is_alphanumeric);
        let rest = &line[at + found.len()..];
        let is_variant = |kind: &Kind| rest.starts_with(&format!("{kind:?}"));
        !is_other_type && (rest.starts_with(['*', '{']) || Kind::ALL.iter().any(is_variant))
    })
}

fn find_named_kinds(root: &Path, path: &Path, found: &mut Vec<String>) {
    let name = path.strip_prefix(root).unwrap().to_str().unwrap();
    let is_allowed = MAY_NAME_KINDS.iter().any(|place| name.starts_with(place));
    if is_allowed || NOT_PRODUCTION.iter().any(|name| path.ends_with(name)) {
        return;
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            find_named_kinds(root, &entry.unwrap().path(), found);
        }
    } else if name.ends_with(".rs") {
        let source = fs::read_to_string(path).unwrap();
        let production = source.lines().take_while(|line| *line != "mod tests {");
        let lines = production.filter(|line| names_kind(line));
        found.extend(lines.map(|line| format!("{name}: {}", line.trim())));
    }
}

#[test]
fn only_drivers_and_backend_texts_name_kinds() {
    assert!(names_kind("if kind == cluster::Kind::Etcd {"));
    let domain = Path::new(env!("CARGO_MANIFEST_DIR"));
    let root = domain.ancestors().nth(2).unwrap();
    let mut found = Vec::new();
    for folder in ["app", "server"] {
        find_named_kinds(root, &root.join(folder), &mut found);
    }
    assert!(
        found.is_empty(),
        "Use a method of app/model/src/backend.rs, or text::of_backend: {found:#?}"
    );
}
