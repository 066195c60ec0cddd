#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::as_conversions
)]

mod extremes;
mod jobs;
mod layout;
mod mapping;

use quorate_audit_verify::{
    checkpoint::{Checkpoint, Signed},
    manifest::hex,
    note::SigningKey,
    personal::People,
    tree,
};
use quorate_model::{
    AuthMethod, Timestamp,
    audit::{AuditAction, EntryKind, Filter, Outcome},
};
use quorate_test_base::pdf_text::File;
use serde_json::{Value, json};
use strum::VariantArray as _;

use crate::{
    BundleFile, CheckpointCopy, Language, ReportCollector, ReportContext, ReportData, pdf,
    typeface::{Style, Typefaces},
    words::Words,
};

/// An entry's bytes, with these fields in addition to the usual ones.
fn entry(seq: u64, fields: Value) -> Vec<u8> {
    let mut entry = json!({
        "seq": seq, "time": "2026-11-21T14:02:52.412Z", "kind": "access", "action": "sign_in",
        "actor": {"issuer": "local", "subject": "0193", "name": "ada", "means": "password"},
        "source": {"peer": "10.0.0.7", "user_agent": "a browser", "request_id": "r-1", "session": "5e55"},
        "text": "ada signed in by password.",
    });
    for (name, value) in fields.as_object().unwrap() {
        entry[name] = value.clone();
    }
    serde_json::to_vec(&entry).unwrap()
}

fn seen_state(members: &[(&str, &str)], leader: &str, tolerates: u64) -> Value {
    let members: Vec<Value> = members
        .iter()
        .map(|(id, role)| json!({"id": id, "role": role}))
        .collect();
    json!({"members": members, "leader": leader, "quorum": {"tolerates": tolerates}})
}

fn promotion(seq: u64) -> Vec<u8> {
    let before = [
        ("n1", "voter"),
        ("n2", "voter"),
        ("n3", "voter"),
        ("n4", "learner"),
    ];
    entry(
        seq,
        json!({
            "kind": "intent", "action": "promote", "cluster": "vault-eu", "member": "n4",
            "change": format!("change-{seq}"), "reason": "capacity 扩容", "ticket": "OPS-7", "text": "Promote n4.",
            "seen": seen_state(&before, "n1", 1),
        }),
    )
}

fn promoted(seq: u64, intent: u64) -> Vec<u8> {
    let after = [
        ("n1", "voter"),
        ("n2", "voter"),
        ("n3", "voter"),
        ("n4", "voter"),
    ];
    entry(
        seq,
        json!({
            "kind": "outcome", "action": "promote", "cluster": "vault-eu", "member": "n4",
            "change": format!("change-{intent}"), "intent_seq": intent, "outcome": "succeeded",
            "actor": {"issuer": "console", "subject": "console", "name": "Quorate", "means": "console"},
            "text": "Promote n4: it is a voter.", "seen": seen_state(&after, "n2", 1),
        }),
    )
}

fn refusal(seq: u64, text: &str) -> Vec<u8> {
    entry(
        seq,
        json!({"kind": "refusal", "action": "remove", "cluster": "vault-eu", "member": "n1",
            "outcome": "refused", "reason": text, "text": text}),
    )
}

fn failed(seq: u64) -> Vec<u8> {
    entry(
        seq,
        json!({"outcome": "failed", "text": "Sign-in as eve failed: name or password was wrong.",
            "actor": {"issuer": "none", "subject": "unauthenticated", "name": "eve", "means": "nobody"}}),
    )
}

fn gathered(entries: &[(Vec<u8>, bool)]) -> ReportData {
    let mut data = ReportCollector::new(People::default(), &Filter::default());
    for (bytes, shown) in entries {
        data.entry(bytes, *shown).unwrap();
    }
    data.finish()
}

fn made_in(language: Language, data: &ReportData, filter: &Filter) -> Vec<u8> {
    made_after(0, language, data, filter)
}

/// The report of a log from whose start this many entries were removed.
fn made_after(removed: u64, language: Language, data: &ReportData, filter: &Filter) -> Vec<u8> {
    let key = SigningKey::of_seed("quorate.example/log", [7; 32]).unwrap();
    let checkpoint = Checkpoint {
        origin: "quorate.example/log".to_owned(),
        size: removed + data.shown + data.left_out,
        root: tree::leaf(b"all of it"),
    };
    let keys = [key];
    let note = checkpoint.sign(&keys).unwrap();
    let bundle = bundle();
    let about = ReportContext {
        language,
        made_by: "auditor-1",
        filter,
        removed,
        signed: &Signed::parse(&note).unwrap(),
        signed_at: Timestamp::parse("2026-11-21T15:00:00Z").unwrap(),
        note: &note,
        keys: &keys.map(|key| key.public().clone()),
        bundle: &bundle,
        package: None,
        copies: &[CheckpointCopy {
            name: "keeper".to_owned(),
            entries: 4,
            at: Timestamp::parse("2026-11-21T14:59:00Z").unwrap(),
        }],
    };
    pdf(data, &about).unwrap()
}

fn bundle() -> BundleFile {
    BundleFile {
        name: "quorate-audit-5.tar".to_owned(),
        sha256: [0xab; 32],
    }
}

/// The report's text with joined lines: line breaks do not matter.
fn text_of(bytes: &[u8]) -> String {
    let text = File::read(bytes).text();
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn some() -> ReportData {
    gathered(&[
        (
            entry(
                1,
                json!({"kind": "console", "action": "started", "text": "Started."}),
            ),
            true,
        ),
        (promotion(2), true),
        (promoted(3, 2), true),
        (refusal(4, "Refused: it leads."), true),
        (failed(5), true),
    ])
}

#[test]
fn report_lists_scope_changes_and_verification_steps() {
    let bytes = made_in(Language::English, &some(), &Filter::default());
    let text = text_of(&bytes);
    for expected in [
        "Audit report",
        "This report covers all 5 entries of the audit log.",
        "Complete. Quorate read entries 1 to 5 in order, and none is missing.",
        "The entries match the checkpoint that Quorate signed at 2026-11-21 15:00:00 UTC.",
        "stored outside Quorate: keeper (up to entry 4, 2026-11-21).",
        "Entries after entry 5 are newer than this report.",
        "sign-ins and scheduled snapshots (1).",
        "There was no recovery. No action was forced. Nobody used emergency access.",
        "Made by auditor-1",
        "Promote n4",
        "Changed n4 to voter.",
        "Voters: 4 (before: 3).",
        "Leadership moved from n1 to n2",
        "capacity 扩容",
        "OPS-7",
        "Not required Succeeded",
        "No access was changed.",
        "Refused: it leads.",
        "Sign-in as eve failed",
        "complete, in order and unchanged",
        "quorate audit verify quorate-audit-5.tar --key keys.txt",
        "Page 1 of",
    ] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
    // The digest is on one line, as `sha256sum` prints it, so that people can compare or copy it.
    let whole = File::read(&bytes).text();
    let printed = format!("\n{}  quorate-audit-5.tar\n", hex(&[0xab; 32]));
    assert!(whole.contains(&printed), "{whole}");
    assert!(
        whole.contains("\n— quorate.example/log "),
        "the note's signature"
    );
}

#[test]
fn report_lists_approvers_of_each_change() {
    let mut change: Value = serde_json::from_slice(&promotion(4)).unwrap();
    change["approvals"] = json!([
        {"by": {"issuer": "local", "subject": "0194", "name": "dana", "means": "password"},
            "at": "2026-11-21T14:01:07.000Z", "reason": "looked at it 同意", "seq": 2},
        {"by": {"issuer": "https://sso.example", "subject": "77-e", "name": "erin", "means": "oidc"},
            "at": "2026-11-21T14:02:09.000Z", "reason": "", "seq": 3},
    ]);
    let change = serde_json::to_vec(&change).unwrap();
    let word = |seq| entry(seq, json!({"kind": "console", "action": "approved"}));
    let data = gathered(&[
        (entry(1, json!({})), true),
        (word(2), true),
        (word(3), true),
        (change, true),
        (promoted(5, 4), true),
    ]);
    let approvers = data.jobs.rows[0].approvals.values();
    let approvers: Vec<&str> = approvers
        .map(|approval| approval.by.text.as_str())
        .collect();
    assert_eq!(approvers, ["dana", "erin"]);
    let text = text_of(&made_in(Language::English, &data, &Filter::default()));
    for expected in ["dana", "erin", "dana: “looked at it", "14:01:07"] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
    let nobody = "Not required Succeeded";
    assert!(!text.contains(nobody), "{text}");
    // If retention has deleted the request, the approvers are unknown.
    let later = gathered(&[(promoted(3, 2), true)]);
    let text = text_of(&made_in(Language::English, &later, &Filter::default()));
    assert!(!text.contains(nobody), "{text}");
}

#[test]
fn partial_report_states_omissions_and_reason() {
    let filter = Filter {
        cluster: Some("vault-eu".to_owned()),
        from: Timestamp::parse("2026-11-01T00:00:00Z"),
        kinds: vec![EntryKind::Intent],
        outcome: Some(Outcome::Succeeded),
        ..Filter::default()
    };
    let data = gathered(&[
        (entry(1, json!({})), false),
        (promotion(2), true),
        (promoted(3, 2), false),
        (refusal(4, "no"), false),
    ]);
    let text = text_of(&made_in(Language::English, &data, &filter));
    for expected in [
        "This report covers 1 of the 4 entries of the audit log: those that match the filter.",
        "Not in this report, because they do not match the filter: 3.",
        "Entries without a cluster, such as sign-ins",
        "from 2026-11-01 00:00:00 UTC",
        "cluster: vault-eu",
        // The outcome's entry does not match the filter; the change's row shows it anyway, with a note.
        "that complete a row: 1.",
        "Its entries outside the period or the filter: 1.",
        "There may be others.",
        "check a bundle of the whole log",
        "--from '2026-11-01T00:00:00.000Z' --cluster 'vault-eu' --kind 'intent' --outcome 'succeeded'",
    ] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
}

#[test]
fn same_entries_produce_identical_reports() {
    let one = made_in(Language::English, &some(), &Filter::default());
    assert!(one == made_in(Language::English, &some(), &Filter::default()));
    assert!(one != made_in(Language::Chinese, &some(), &Filter::default()));
}

/// The file identifier in the PDF trailer.
fn id(bytes: &[u8]) -> Vec<u8> {
    let found = bytes.windows(3).rposition(|three| three == b"/ID");
    let rest = &bytes[found.expect("an id")..];
    let end = rest.iter().position(|byte| *byte == b'\n').unwrap();
    rest[..end].to_vec()
}

#[test]
fn different_reports_have_different_document_ids() {
    let of = |text: &str| gathered(&[(promotion(1), true), (refusal(2, text), true)]);
    let made = |text: &str| made_in(Language::English, &of(text), &Filter::default());
    // As after an erasure.
    let (named, erased) = (made("Refused: ada leads."), made("Refused: it leads."));
    assert_ne!(id(&named), id(&erased));
    assert_eq!(id(&named), id(&made("Refused: ada leads.")));
}

/// PDF/A-2u, as far as its requirements can be tested separately.
#[test]
fn report_conforms_to_pdf_a() {
    for language in Language::ALL {
        let file = File::read(&made_in(language, &some(), &Filter::default()));
        let (xmp, profile) = file.for_archives();
        for part in [
            "<pdfaid:part>2</pdfaid:part>",
            "<pdfaid:conformance>U</pdfaid:conformance>",
            "<pdf:Producer>Quorate</pdf:Producer>",
            "quorate.example/log</rdf:li>",
        ] {
            assert!(xmp.contains(part), "{part} {xmp}");
        }
        assert_eq!(&profile[36..40], b"acsp");
        assert!(file.has_all_fonts());
    }
}

#[test]
fn report_of_shortened_log_states_its_start() {
    let everything = Filter::default();
    let bytes = made_after(512, Language::English, &some(), &everything);
    let text = text_of(&bytes);
    assert!(
        text.contains("The retention rules deleted entries 1 to 512."),
        "{text}"
    );
    assert!(
        text.contains("Quorate read entries 513 to 517 in order"),
        "{text}"
    );
    assert!(
        text.contains("all remaining entries of the audit log: 513 to 517."),
        "{text}"
    );
    assert!(!text.contains("Quorate read entries 1 to"), "{text}");
    let bytes = made_after(512, Language::Chinese, &some(), &everything);
    let text = text_of(&bytes).replace(' ', "");
    assert!(text.contains("按顺序读取了第513条到第517条"), "{text}");
}

#[test]
fn empty_selection_still_produces_report() {
    let data = gathered(&[(entry(1, json!({})), false)]);
    let text = text_of(&made_in(Language::English, &data, &Filter::default()));
    assert!(text.contains("There was no job."));
    assert!(text.contains("No access was changed."));
    assert!(text.contains("No request was refused."));
    assert!(text.contains("No sign-in failed."));
}

#[test]
fn chinese_report_has_all_its_glyphs() {
    let bytes = made_in(Language::Chinese, &some(), &Filter::default());
    let text: String = text_of(&bytes).replace(' ', "");
    for expected in [
        "审计报告",
        "按顺序读取了第1条到第5条",
        "n4变为投票成员",
        "如何核验本报告",
    ] {
        assert!(text.contains(expected), "{expected}\n{text}");
    }
    assert!(!text.contains("码位显示"), "{text}");
}

#[test]
fn fonts_have_glyphs_for_all_labels() {
    let mut faces = Typefaces::new().unwrap();
    for language in Language::ALL {
        let words = Words(language);
        let mut labels: Vec<String> = words.labels().into_iter().map(str::to_owned).collect();
        labels.extend(EntryKind::ALL.map(|kind| words.kind(kind).to_owned()));
        for outcome in [
            Outcome::Succeeded,
            Outcome::Failed,
            Outcome::Refused,
            Outcome::Unknown,
        ] {
            labels.push(words.ended(outcome).to_owned());
        }
        for means in [
            AuthMethod::Password,
            AuthMethod::JwtHeader,
            AuthMethod::TrustedHeader,
            AuthMethod::Console,
            AuthMethod::Nobody,
        ] {
            labels.push(words.means(means).to_owned());
        }
        labels.extend(
            AuditAction::VARIANTS
                .iter()
                .map(|action| words.action_on(action.as_str(), Some("n1"))),
        );
        labels.extend(words.patterns().into_iter().map(str::to_owned));
        for label in labels {
            for style in [Style::Regular, Style::Bold, Style::Mono] {
                faces.glyphs(&label, style);
                assert_eq!(faces.uncovered, 0, "{label}");
            }
        }
    }
}
