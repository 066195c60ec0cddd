//! `claims.txt` connects the promises of the threat model with their tests.

use std::{collections::BTreeSet, fs};

use super::{functions_and_code, repository};

const PAGE: &str = "docs/explanations/threats.md";

struct Claim {
    text: &'static str,
    tests: Vec<&'static str>,
}

fn claims() -> Vec<Claim> {
    let mut claims: Vec<Claim> = Vec::new();
    for line in include_str!("claims.txt").lines() {
        if let Some(test) = line.strip_prefix("    ") {
            claims.last_mut().unwrap().tests.push(test);
        } else if !line.is_empty() && !line.starts_with('#') {
            claims.push(Claim {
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

#[test]
fn every_claim_is_on_its_page_and_tested() {
    let (_, code) = functions_and_code();
    // Macros generate some of the tests, so any identifier counts.
    let known: BTreeSet<&str> = identifiers(&code).collect();
    let claims = claims();
    assert!(!claims.is_empty());
    let content = fs::read_to_string(repository().join(PAGE)).unwrap();
    let content = content.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut errors = Vec::new();
    for Claim { text, tests } in claims {
        if !content.contains(text) {
            errors.push(format!("{PAGE} no longer has: {text}"));
        }
        if tests.is_empty() {
            errors.push(format!("{PAGE} has no test for: {text}"));
        }
        for test in tests {
            let is_journey = test.starts_with('"') && code.contains(test);
            if !is_journey && !known.contains(test) {
                errors.push(format!("{PAGE}: {test} does not exist"));
            }
        }
    }
    assert!(errors.is_empty(), "{errors:#?}");
}
