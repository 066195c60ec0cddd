//! A report of a log with all kinds of entries: what it lists, and how its pages look.
//!
//! With `QUORATE_TEST_PICTURES`, the reports are written to that folder. `pdftoppm -r 80 -png FILE PREFIX`
//! makes pictures of their pages.

use quorate_model::audit::Filter;
use serde_json::{Value, json};

use super::{File, entry, gathered, made_in, text_of};
use crate::{Language, ReportData};

const CLUSTER: &str = "payments-vault-eu-west-1";
const MEMBER: &str = "payments-vault-eu-west-1-c";

/// Writes entries with consecutive numbers.
#[derive(Default)]
struct SampleLog(Vec<(Vec<u8>, bool)>);

impl SampleLog {
    fn add(&mut self, fields: &Value) -> usize {
        let number = self.0.len() + 1;
        let entry = entry(u64::try_from(number).unwrap(), fields.clone());
        self.0.push((entry, true));
        number
    }

    fn event(&mut self, action: &str, outcome: &str, text: &str) -> usize {
        let actor = match outcome {
            "failed" => person("none", "unauthenticated", "operator-2", "nobody"),
            _ => person("local", "0193-1", "admin-1", "password"),
        };
        self.add(&json!({"action": action, "outcome": outcome, "text": text, "actor": actor}))
    }

    /// A promotion with its outcome. Two users with the same name request changes in turn.
    fn change(&mut self, outcome: &str) {
        let subject = if self.0.len() % 4 < 2 { "a41" } else { "b52" };
        let state = |role: &str| {
            let member =
                |id: &str, name: &str, role: &str| json!({"id": id, "name": name, "role": role});
            json!({
                "members": [
                    member("8e9e05c52164694d", "payments-vault-eu-west-1-a", "voter"),
                    member("91bc3c398fb3c146", MEMBER, role),
                ],
                "leader": "8e9e05c52164694d", "quorum": {"tolerates": 0},
            })
        };
        let mut change = json!({
            "kind": "intent", "action": "promote", "cluster": CLUSTER, "member": "91bc3c398fb3c146",
            "reason": "The member has caught up after the disk was replaced.", "ticket": "OPS-4711",
            "text": format!("Promote {MEMBER} to voter."), "seen": state("learner"),
            "actor": person("https://sso.example", subject, "operator-1", "oidc"),
            "approvals": [{
                "by": person("local", "0193-1", "admin-1", "password"), "at": "2026-11-21T14:01:07.000Z",
                "reason": "Checked with the storage team.", "seq": 1,
            }],
        });
        let intent = self.add(&change);
        change["kind"] = json!("outcome");
        change["approvals"] = json!([]);
        change["intent_seq"] = json!(intent);
        change["outcome"] = json!(outcome);
        change["text"] = json!("The leader did not confirm the new membership in time.");
        change["actor"] = person("console", "console", "Quorate", "console");
        if outcome == "succeeded" {
            change["seen"] = state("voter");
        }
        self.add(&change);
    }
}

fn person(issuer: &str, subject: &str, name: &str, means: &str) -> Value {
    json!({"issuer": issuer, "subject": subject, "name": name, "means": means})
}

/// A log with this many changes among entries of all other kinds.
fn sample(changes: usize) -> ReportData {
    let mut log = SampleLog::default();
    log.event("started", "succeeded", "Quorate 1.4.0 started.");
    for number in 0..changes {
        log.change(match number % 5 {
            3 => "failed",
            4 => "unknown",
            _ => "succeeded",
        });
    }
    for (action, text) in [
        (
            "account_created",
            "Account operator-2 was created: viewer on all clusters.",
        ),
        (
            "account_grants",
            "Account operator-2 has operator on payments-vault-eu-west-1 now (before: viewer on all clusters).",
        ),
        (
            "token_created",
            "Token backup was created until 2027-01-01: operator on all clusters.",
        ),
        ("token_revoked", "Token backup was revoked."),
        ("session_ended", "A session of operator-2 was ended."),
        (
            "role_mapping_changed",
            "The roles of groups changed. Denied: the group contractors.",
        ),
        (
            "maintenance_forced",
            "Maintenance of payments-vault-eu-west-1-c: The members may stop.",
        ),
    ] {
        log.event(action, "succeeded", text);
    }
    let lost = log.event(
        "account_created",
        "succeeded",
        "Account operator-3 was created: viewer on all clusters.",
    );
    log.add(&json!({
        "action": "account_created", "outcome": "failed", "intent_seq": lost,
        "text": "Not done: there is an account named operator-3 already.",
    }));
    log.add(&json!({
        "kind": "refusal", "action": "remove", "outcome": "refused", "cluster": CLUSTER, "member": "1",
        "text": "Refused: the cluster would lose its quorum.",
        "seen": {"members": [{"id": "1", "name": "payments-vault-eu-west-1-a", "role": "voter"}]},
    }));
    log.event(
        "sign_in",
        "failed",
        "Sign-in as operator-2 failed: the name or password was wrong.",
    );
    gathered(&log.0)
}

fn report(name: &str, language: Language, data: &ReportData) -> Vec<u8> {
    let bytes = made_in(language, data, &Filter::default());
    if let Some(folder) = std::env::var_os("QUORATE_TEST_PICTURES") {
        std::fs::write(std::path::Path::new(&folder).join(name), &bytes).unwrap();
    }
    bytes
}

#[test]
fn lists_every_change_to_access() {
    let data = sample(3);
    assert_eq!((data.access.total, data.administration.total), (7, 1));
    let text = text_of(&report("report.pdf", Language::English, &data));
    for expected in [
        "Account created Account operator-2 was created: viewer on all clusters.",
        "Roles changed Account operator-2 has operator on",
        "Token revoked Token backup was revoked.",
        "Session ended A session of operator-2 was ended.",
        "Roles of groups changed The roles of groups changed. Denied: the group contractors.",
        "Maintenance forced Maintenance of",
    ] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
    // An account that could not be created is not listed as created.
    let row = text.split("Not done: there is an account").nth(1).unwrap();
    let result = row.find("Failed").unwrap();
    assert!(
        row.find("Succeeded").is_none_or(|other| result < other),
        "{row}"
    );
}

#[test]
fn shows_names_whole_and_identifiers_only_for_shared_names() {
    let text = File::read(&report("names.pdf", Language::English, &sample(4))).text();
    for name in [
        MEMBER.to_owned(),
        CLUSTER.to_owned(),
        "operator-1".to_owned(),
    ] {
        let mut words = text.lines().flat_map(|line| line.split(' '));
        assert!(
            words.any(|word| word.trim_matches(['(', ')']) == name),
            "{name}\n{text}"
        );
    }
    assert!(text.lines().any(|line| line == "a41") && text.lines().any(|line| line == "b52"));
    assert!(
        !text.contains("0193-1"),
        "the name admin-1 is unique\n{text}"
    );
    assert!(
        !text.contains("91bc3c398fb3c146"),
        "members have names\n{text}"
    );
}

#[test]
fn no_page_is_almost_empty() {
    for changes in (0..24).step_by(3) {
        let bytes = report(
            &format!("{changes}-changes.pdf"),
            Language::English,
            &sample(changes),
        );
        for (number, page) in File::read(&bytes).pages().iter().enumerate() {
            let lines = page.lines().count();
            assert!(
                lines > 20,
                "{changes} changes, page {}:\n{page}",
                number + 1
            );
        }
    }
}

#[test]
fn title_page_lists_all_chapters_with_their_pages() {
    for language in Language::ALL {
        let bytes = report(
            &format!("contents-{}.pdf", language.as_str()),
            language,
            &sample(12),
        );
        let pages = File::read(&bytes).pages();
        let lines: Vec<&str> = pages[0].lines().collect();
        let words = crate::words::Words(language);
        for title in [
            words.appendix("D", words.summary()).as_str(),
            words.jobs(),
            words.access(),
            words.verification(),
        ] {
            let at = lines.iter().rposition(|line| *line == title).unwrap();
            let page: usize = lines[at + 1].parse().unwrap();
            assert!(
                pages[page - 1].lines().any(|line| line == title),
                "{title}: {page}"
            );
        }
        let last = pages.last().unwrap();
        assert!(last.contains("quorate audit verify "), "{last}");
    }
}
