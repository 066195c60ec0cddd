//! Tests that the folders import in one direction. A name that `lib.rs` re-exports counts as an
//! import of the module that defines it. Tests may import anything.
#![allow(clippy::unwrap_used, clippy::panic)]

use std::{fs, path::Path};

/// Each folder, and the folders that it may import.
const FOLDERS: &[(&str, &[&str])] = &[
    ("base", &[]),
    ("auth", &["base"]),
    ("monitor", &["base", "auth"]),
    ("approvals", &["base", "auth", "monitor"]),
    ("audit", &["base", "auth", "monitor", "backups"]),
    ("backups", &["base", "auth", "monitor"]),
    ("notify", &["base", "auth", "monitor", "approvals"]),
    ("changes", &["base", "auth", "monitor", "approvals"]),
    (
        "plans",
        &[
            "base",
            "auth",
            "monitor",
            "approvals",
            "changes",
            "snapshots",
        ],
    ),
    ("snapshots", &["base", "auth", "monitor", "changes"]),
];
/// They act on a whole installation, so they may import anything.
const UNRESTRICTED: &[&str] = &[
    "backups::database_move",
    "backups::instances",
    "backups::restore",
];
/// Each of these imports none of those before it.
const CHANGES: &[&str] = &["changes::actions", "changes::pending", "changes::running"];

/// The paths of the path or `use` tree at the start of `text`, and the text after it.
fn paths(text: &str) -> (Vec<String>, &str) {
    let text = text.trim_start();
    let end =
        text.find(|character: char| !character.is_alphanumeric() && !"_:*".contains(character));
    let (prefix, mut rest) = text.split_at(end.unwrap_or(text.len()));
    if !rest.starts_with('{') {
        return (vec![prefix.to_owned()], rest);
    }
    let mut found = Vec::new();
    while !rest.starts_with('}') {
        let (inner, after) = paths(&rest[1..]);
        let inner = inner.iter().filter(|path| !path.is_empty());
        found.extend(inner.map(|path| format!("{prefix}{path}")));
        rest = &after[after.find([',', '}']).unwrap()..];
    }
    (found, &rest[1..])
}

/// The paths that follow `keyword` in the code of `source`, without its comments and its tests.
fn paths_after(keyword: &str, source: &str) -> Vec<String> {
    let code = source.lines().take_while(|line| *line != "mod tests {");
    let code: Vec<&str> = code
        .filter(|line| !line.trim_start().starts_with("//"))
        .collect();
    let code = code.join("\n");
    let starts = code.match_indices(keyword).map(|(at, _)| at);
    // In `super::super::`, only the first one starts a path.
    let starts = starts.filter(|at| !code[..*at].ends_with(':'));
    starts
        .flat_map(|at| paths(code[at..].trim_start_matches("use ")).0)
        .collect()
}

/// The imports of `module` that point the wrong way, as paths from the root of the crate.
fn forbidden_imports(module: &str, source: &str) -> Vec<String> {
    let reexports = paths_after("use ", include_str!("lib.rs"));
    let folder = module.split("::").next().unwrap();
    let allowed = FOLDERS.iter().find(|(name, _)| *name == folder);
    let (_, allowed) = allowed.unwrap_or_else(|| panic!("add `{folder}` to FOLDERS"));
    let rank = |path: &str| CHANGES.iter().position(|part| path.starts_with(part));
    let is_allowed = |path: &String| {
        let target = path.split("::").next().unwrap();
        let is_upward = rank(path)
            .zip(rank(module))
            .is_some_and(|(to, from)| to < from);
        target.starts_with("quorate_")
            || allowed.contains(&target)
            || target == folder && !is_upward
    };
    let resolve = |path: String| {
        let mut parts: Vec<&str> = module.split("::").collect();
        for part in path.split("::") {
            match part {
                "crate" => parts.clear(),
                "super" => parts.truncate(parts.len() - 1),
                _ => parts.push(part),
            }
        }
        let name = format!("::{}", parts.first().unwrap_or(&""));
        let is_folder = FOLDERS
            .iter()
            .any(|(folder, _)| parts.first() == Some(folder));
        let mut origins = reexports.iter().map(|path| path.trim_end_matches("::self"));
        let origin = origins.find(|origin| !is_folder && origin.ends_with(&name));
        origin.map_or_else(|| parts.join("::"), str::to_owned)
    };
    let imports = ["crate::", "super::"].map(|keyword| paths_after(keyword, source));
    let imports = imports.into_iter().flatten().map(resolve);
    imports.filter(|path| !is_allowed(path)).collect()
}

/// Checks the file and the folder of `module`.
fn check(module: &str) {
    if UNRESTRICTED.contains(&module) {
        return;
    }
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let folder = source.join(module.replace("::", "/"));
    let text = fs::read_to_string(folder.with_extension("rs")).unwrap();
    let forbidden = forbidden_imports(module, &text);
    assert!(forbidden.is_empty(), "{module} imports {forbidden:?}");
    for entry in fs::read_dir(folder).into_iter().flatten() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        if let Some(child) = name.strip_suffix(".rs").filter(|child| *child != "tests") {
            check(&format!("{module}::{child}"));
        }
    }
}

#[test]
fn folders_import_in_one_direction() {
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src")).unwrap() {
        let entry = entry.unwrap();
        if entry.path().is_dir() {
            check(entry.file_name().to_str().unwrap());
        }
    }
}

#[test]
fn finds_hidden_imports_in_the_wrong_direction() {
    for (module, source, expected) in [
        (
            "auth::access",
            "use crate::{Result, Monitor as M};",
            "monitor::Monitor",
        ),
        (
            "auth::access",
            "use crate::{base::{a, b}, monitor::{self}};",
            "monitor::self",
        ),
        (
            "auth::access",
            "let changes = super::super::Changes::new();",
            "changes::Changes",
        ),
        ("base", "use super::step_up::Method;", "auth::step_up"),
        ("monitor", "use crate::Control;", "Control"),
        ("monitor", "use crate::*;", "*"),
        (
            "changes::running::run",
            "use super::super::actions;",
            "changes::actions",
        ),
    ] {
        assert_eq!(forbidden_imports(module, source), [expected], "{source}");
    }
}
