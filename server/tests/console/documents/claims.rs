//! Pages for users name no tests. `claims.txt` connects their promises with the tests instead.

use std::{collections::BTreeSet, fs};

use super::{documents, functions_and_code, repository};

struct Claim {
    page: &'static str,
    text: &'static str,
    tests: Vec<&'static str>,
}

fn claims() -> Vec<Claim> {
    let mut claims: Vec<Claim> = Vec::new();
    let mut page = "";
    for line in include_str!("claims.txt").lines() {
        if let Some(name) = line.strip_prefix('[') {
            page = name.trim_end_matches(']');
        } else if let Some(test) = line.strip_prefix("    ") {
            claims.last_mut().unwrap().tests.push(test);
        } else if !line.is_empty() && !line.starts_with('#') {
            claims.push(Claim {
                page,
                text: line,
                tests: Vec::new(),
            });
        }
    }
    claims
}

fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_')
}

/// The functions with a test attribute, and the tests of Go.
fn test_functions(code: &str) -> BTreeSet<&str> {
    let mut names = BTreeSet::new();
    let mut has_attribute = false;
    for line in code.lines().map(str::trim_start) {
        has_attribute |= line.starts_with("#[test]") || line.starts_with("#[tokio::test");
        let line = line.trim_start_matches("async ");
        let rust = line.strip_prefix("fn ").filter(|_| has_attribute);
        let go = line
            .strip_prefix("func ")
            .filter(|it| it.starts_with("Test"));
        if let Some(rest) = rust.or(go) {
            names.extend(identifiers(rest).next());
            has_attribute = false;
        }
    }
    names
}

#[test]
fn every_claim_is_on_its_page_and_tested() {
    let (_, code) = functions_and_code();
    // Macros generate some of the tests, so any identifier counts.
    let known: BTreeSet<&str> = identifiers(&code).collect();
    let claims = claims();
    assert!(claims.len() > 100, "{} claims", claims.len());
    let mut problems = Vec::new();
    for Claim { page, text, tests } in claims {
        let content = fs::read_to_string(repository().join(page)).unwrap();
        let words: Vec<&str> = content.split_whitespace().collect();
        if !words.join(" ").contains(text) {
            problems.push(format!("{page} no longer has: {text}"));
        }
        if tests.is_empty() {
            problems.push(format!("{page} has no test for: {text}"));
        }
        for test in tests {
            let is_journey = test.starts_with('"') && code.contains(test);
            if !is_journey && !known.contains(test) {
                problems.push(format!("{page}: {test} does not exist"));
            }
        }
    }
    assert!(problems.is_empty(), "{problems:#?}");
}

#[test]
fn pages_for_users_name_no_tests() {
    let (_, code) = functions_and_code();
    let mut tests = test_functions(&code);
    assert!(tests.contains("pages_for_users_name_no_tests"));
    for claim in claims() {
        tests.extend(claim.tests);
    }
    // A shorter name can also be an ordinary word or a configuration key.
    tests.retain(|name| name.matches('_').count() > 1 || name.starts_with("Test"));
    let mut named = Vec::new();
    for document in documents() {
        let name = document.name.as_str();
        if name == "README.md" || (name.starts_with("docs/") && name != "docs/architecture.md") {
            let found = identifiers(&document.text).filter(|word| tests.contains(*word));
            named.extend(found.map(|test| format!("{name}: {test}")));
        }
    }
    assert!(named.is_empty(), "move these to claims.txt: {named:#?}");
}
