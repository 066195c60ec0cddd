//! Manipulated bundles, as an attacker would create them.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod external_copies;
mod flipped_bits;
mod personal_data;

use std::io::Cursor;

use crate::{
    bundle::{self, Bundle, BundleTrailer},
    checkpoint::{Checkpoint, Signed},
    external_copies::ExternalCopies,
    note::{SigningKey, VerifierKey},
    personal::{Binding, People, PersonKey, Personal},
    report::Report,
    tree::{Frontier, leaf},
    verify::{self, TrustedInputs},
};

const LOG: &str = "quorate-audit/test";

fn key(seed: u8) -> SigningKey {
    SigningKey::of_seed(LOG, [seed; 32]).unwrap()
}

fn public(seed: u8) -> VerifierKey {
    key(seed).public().clone()
}

fn person(seed: u8) -> PersonKey {
    PersonKey::of_bytes(&[seed; 32]).unwrap()
}

/// Keys of two people; the third was erased.
fn people() -> People {
    let mut people = People::default();
    people.add(person(1));
    people.add(person(2));
    people
}

/// The same entries, each naming one of three people in a sealed part.
fn sealed_entries(count: u64) -> Vec<Vec<u8>> {
    let seal = |seq: u64| {
        let personal = Personal {
            name: Some(format!("person {}", seq % 3)),
            peer: Some("10.0.0.7".to_owned()),
            ..Personal::default()
        };
        let key = person(u8::try_from(seq % 3).unwrap() + 1);
        let part = key.seal(&personal, &Binding::new(seq, "")).unwrap();
        let mut bytes = entry(seq);
        bytes.pop();
        bytes.extend_from_slice(
            format!(
                ",\"action\":\"promote\",\"actor\":{{\"issuer\":\"local\",\"subject\":\"s{}\",\
                 \"name\":\"\",\"means\":\"token\"}},\"sealed\":[\"{part}\"]}}",
                seq % 3
            )
            .as_bytes(),
        );
        bytes
    };
    (1..=count).map(seal).collect()
}

/// Entry `seq`: every third an intent, the one after it its outcome.
fn entry(seq: u64) -> Vec<u8> {
    let (kind, intent) = match seq % 3 {
        1 => ("intent", "null".to_owned()),
        2 => ("outcome", (seq - 1).to_string()),
        _ => ("access", "null".to_owned()),
    };
    let second = seq % 60;
    format!(
        "{{\"seq\":{seq},\"time\":\"2026-11-21T14:{:02}:{second:02}.000Z\",\"kind\":\"{kind}\",\
         \"intent_seq\":{intent},\"text\":\"Promote node-{seq} to voter, for the new region\"}}",
        seq / 60 % 60
    )
    .into_bytes()
}

fn entries(count: u64) -> Vec<Vec<u8>> {
    (1..=count).map(entry).collect()
}

fn checkpoint(entries: &[Vec<u8>]) -> Checkpoint {
    let mut frontier = Frontier::default();
    for bytes in entries {
        frontier.append(leaf(bytes));
    }
    Checkpoint {
        origin: LOG.to_owned(),
        size: frontier.size(),
        root: frontier.root(),
    }
}

fn bundle_with(
    entries: &[Vec<u8>],
    shown: impl Fn(u64) -> bool,
    earlier: &[String],
    own: &[VerifierKey],
    signing: &[SigningKey],
) -> Vec<u8> {
    bundle_of(entries, shown, 0, earlier, own, signing)
}

/// Like `bundle_with`, without the content of the first `removed` entries.
fn bundle_of(
    entries: &[Vec<u8>],
    shown: impl Fn(u64) -> bool,
    removed: u64,
    earlier: &[String],
    own: &[VerifierKey],
    signing: &[SigningKey],
) -> Vec<u8> {
    let cuts = earlier.iter().map(|note| Signed::parse(note).unwrap());
    let cuts = cuts.map(|signed| signed.checkpoint.size).collect();
    let bundle = Bundle::begin(Cursor::new(Vec::new()), Cursor::new(Vec::new())).unwrap();
    let mut bundle = bundle.with_cuts(cuts);
    for (seq, bytes) in (1..).zip(entries) {
        if seq <= removed {
            bundle.removed(leaf(bytes))
        } else {
            bundle.entry(bytes, shown(seq)).unwrap()
        }
    }
    let checkpoint = checkpoint(entries);
    let note = checkpoint.sign(signing).unwrap();
    let ending = BundleTrailer {
        checkpoint: &checkpoint,
        note: &note,
        earlier,
        keys: own,
        people: &people(),
        filter: "{}",
        signing,
    };
    bundle.finish(&ending).unwrap().0.into_inner()
}

fn bundle(entries: &[Vec<u8>]) -> Vec<u8> {
    bundle_with(entries, |_| true, &[], &[public(1)], &[key(1)])
}

fn verify(bundle: &[u8], keys: &[VerifierKey], outside: &[Signed]) -> Result<Report, String> {
    let outside = ExternalCopies::of_checkpoints(outside);
    verify::bundle(Cursor::new(bundle), TrustedInputs { keys, outside })
        .map_err(|error| error.to_string())
}

fn holds(bundle: &[u8]) -> bool {
    verify(bundle, &[public(1)], &[]).is_ok_and(|report| report.holds())
}

/// Checks that verification fails with a fault that contains `word`.
#[track_caller]
fn fails(bundle: &[u8], outside: &[Signed], expected: &str) {
    let report = verify(bundle, &[public(1)], outside).unwrap();
    assert!(!report.holds());
    let text = report.to_string();
    assert!(
        text.contains(expected),
        "`{expected}` is missing in:\n{text}"
    );
    assert!(text.ends_with("NOT PROVED"));
}

fn signed(entries: &[Vec<u8>], key: &SigningKey) -> Signed {
    let keys = std::slice::from_ref(key);
    Signed::parse(&checkpoint(entries).sign(keys).unwrap()).unwrap()
}

#[test]
fn copies_are_not_checked_after_ten_rejected_ones() {
    let log = entries(30);
    let foreign = (1..=30).map(|size| signed(&log[..size], &key(2)));
    let foreign: Vec<Signed> = foreign.collect();
    fails(&bundle(&log), &foreign, "further external copies were not");
}

#[test]
fn bundle_verifies_to_last_entry_with_given_key() {
    for count in [0, 1, 2, 255, 256, 257, 1_000] {
        let bytes = bundle(&entries(count));
        let report = verify(&bytes, &[public(1)], &[]).unwrap();
        assert!(report.holds(), "{report}");
        assert_eq!((report.size, report.shown), (count, count));
        assert_eq!(report.signers, [public(1).key().to_string()]);
        assert_eq!(
            bytes,
            bundle(&entries(count)),
            "the same log makes the same bytes"
        );
    }
}

#[test]
fn without_key_report_notes_self_signed_bundle() {
    let report = verify(&bundle(&entries(3)), &[], &[]).unwrap();
    assert!(report.holds());
    assert!(report.to_string().contains("checked with its own key"));
    assert!(!report.to_string().contains("proved"), "{report}");
}

/// c2sp.org/signed-note: a name alone does not identify a key.
#[test]
fn rejects_other_key_with_same_name() {
    let whole = entries(20);
    let forged = bundle_with(&whole, |_| true, &[], &[public(2)], &[key(2)]);
    fails(&forged, &[], "none of the given keys");
}

#[test]
fn partial_bundle_proves_positions_but_not_completeness() {
    let whole = entries(700);
    let parts: [fn(u64) -> bool; 5] = [
        |seq| seq % 7 == 0,
        |seq| seq == 1,
        |seq| seq == 700,
        |seq| (300..=400).contains(&seq),
        |_| false,
    ];
    for shown in parts {
        let bytes = bundle_with(&whole, shown, &[], &[public(1)], &[key(1)]);
        let report = verify(&bytes, &[public(1)], &[]).unwrap();
        assert!(report.holds(), "{report}");
        assert_eq!(report.shown + report.hidden, 700);
        assert!(report.to_string().contains("is not verified"));
    }
}

#[test]
fn finds_and_locates_changed_bundle_entries() {
    let bytes = bundle(&entries(1_000));
    let at = |text: &str| {
        bytes
            .windows(text.len())
            .position(|window| window == text.as_bytes())
            .unwrap()
    };
    let mut changed = bytes.clone();
    changed[at("node-600 ") + 5] = b'7';
    fails(
        &changed,
        &[],
        "the first changed entry is between 513 and 768",
    );
    fails(
        &changed,
        &[],
        "records.jsonl is not the file that the manifest describes",
    );
}

#[test]
fn finds_outcome_without_its_intent() {
    let mut whole = entries(9);
    whole[4] = String::from_utf8(entry(5))
        .unwrap()
        .replace(":4,", ":3,")
        .into();
    fails(
        &bundle(&whole),
        &[],
        "is the outcome of entry 3, which is not an earlier intent",
    );
}

/// Forty entries, of which the one at `seq` adds the second key.
fn with_new_key(seq: usize) -> Vec<Vec<u8>> {
    let mut whole = entries(40);
    whole[seq - 1] = format!(
        r#"{{"seq":{seq},"time":"2026-11-21T14:00:{seq}.000Z","kind":"access","action":"audit_key_added","sent":{{"key":"{}"}}}}"#,
        public(2)
    )
    .into_bytes();
    whole
}

#[test]
fn signature_next_to_a_trusted_one_confirms_no_key() {
    // The first 25 entries and their signature are genuine.
    for forged in [entries(40), with_new_key(27)] {
        let both = checkpoint(&forged[..25]).sign(&[key(1), key(2)]).unwrap();
        let own = [public(1), public(2)];
        let bytes = bundle_with(&forged, |_| true, &[both], &own, &[key(2)]);
        fails(&bytes, &[], "none of the given keys");
    }
    let both = checkpoint(&entries(25)).sign(&[key(1), key(2)]).unwrap();
    let own = [public(1), public(2)];
    let rewritten = bundle_with(&with_new_key(24), |_| true, &[both], &own, &[key(2)]);
    fails(&rewritten, &[], "does not match");
}

#[test]
fn accepts_new_key_signed_by_old_key() {
    let whole = with_new_key(24);
    let both = checkpoint(&whole[..25]).sign(&[key(1), key(2)]).unwrap();
    let own = [public(1), public(2)];
    let bytes = bundle_with(&whole, |_| true, &[both], &own, &[key(2)]);
    let report = verify(&bytes, &[public(1)], &[]).unwrap();
    assert!(report.holds(), "{report}");
    assert!(
        report
            .to_string()
            .contains("confirmed by the previous key, at entry 24")
    );
    // Without that checkpoint no trusted key vouches for it.
    let alone = bundle_with(&whole, |_| true, &[], &own, &[key(2)]);
    fails(&alone, &[], "none of the given keys");
}

#[test]
fn rejects_invalid_bundles_without_panic() {
    let bytes = bundle(&entries(5));
    for cut in (0..bytes.len()).step_by(97) {
        assert!(!holds(&bytes[..cut]));
    }
    assert!(!holds(b""));
    assert!(!holds(&[0; 4_096]));
}

/// The entry that records the removal of the first `upto` entries.
fn removal(seq: u64, upto: u64, removed: &[Vec<u8>]) -> Vec<u8> {
    format!(
        "{{\"seq\":{seq},\"time\":\"2026-12-24T14:00:00.000Z\",\"kind\":\"console\",\
         \"action\":\"audit_entries_removed\",\"actor\":{{\"issuer\":\"console\",\
         \"subject\":\"console\",\"name\":\"Quorate\",\"means\":\"console\"}},\"text\":\"\",\
         \"sent\":{{\"upto\":{upto},\"root\":\"{}\"}}}}",
        checkpoint(removed).root
    )
    .into_bytes()
}

#[test]
fn remaining_entries_verify_after_retention_removes_others() {
    let mut whole = entries(700);
    whole[639] = removal(640, 512, &whole[..512]);
    let with = |whole: &[Vec<u8>], removed| {
        bundle_of(whole, |_| true, removed, &[], &[public(1)], &[key(1)])
    };
    let bytes = with(&whole, 512);
    let report = verify(&bytes, &[public(1)], &[]).unwrap();
    let text = report.to_string();
    assert!(report.holds(), "{text}");
    assert!(
        text.contains("entries 1 to 512 were deleted by retention on 2026-12-24"),
        "{text}"
    );
    assert!(text.contains("(entry 640); their hashes remain"), "{text}");
    assert!(text.contains("proved     entries 513 to 700"), "{text}");
    // A later external copy covers the removed entries too; an older one cannot be checked.
    let (old, late) = (
        signed(&whole[..100], &key(1)),
        signed(&whole[..600], &key(1)),
    );
    let both = [old.clone(), late];
    let report = verify(&bytes, &[public(1)], &both).unwrap();
    assert!(report.holds(), "{report}");
    assert!(
        report
            .to_string()
            .contains("the entries around it are deleted"),
        "{report}"
    );
    fails(&bytes, &[old], "cannot be checked");

    // More entries are missing than recorded, an entry in between is missing, or no removal is recorded.
    let report = verify(&with(&whole, 520), &[public(1)], &[]).unwrap();
    assert_eq!(report.removed, None);
    assert!(report.to_string().contains("is not verified"), "{report}");
    let report = verify(&with(&entries(700), 512), &[public(1)], &[]).unwrap();
    assert_eq!(report.removed, None);
    let hole = bundle_of(&whole, |seq| seq != 600, 512, &[], &[public(1)], &[key(1)]);
    assert_eq!(verify(&hole, &[public(1)], &[]).unwrap().removed, None);
    whole[639] = removal(640, 512, &whole[..511]);
    fails(&with(&whole, 512), &[], "records another hash");
    whole[639] = removal(640, 700, &whole[..512]);
    fails(&with(&whole, 512), &[], "but not which entries");
}

#[test]
fn partial_bundle_needs_the_new_key_or_its_entry() {
    let whole = with_new_key(24);
    let both = checkpoint(&whole[..25]).sign(&[key(1), key(2)]).unwrap();
    let own = [public(1), public(2)];
    for shown in [|seq| seq == 3, |seq| seq == 24, |seq| seq > 30, |_| false] {
        let bytes = bundle_with(&whole, shown, std::slice::from_ref(&both), &own, &[key(2)]);
        let report = verify(&bytes, &[public(2)], &[]).unwrap();
        assert!(report.holds(), "{report}");
        assert_eq!(holds(&bytes), shown(24));
    }
}

/// A change of the format would make existing exports unverifiable.
#[test]
fn verifies_recorded_bundle() {
    let recorded = include_bytes!("../../../fuzz/corpus/bundle/whole");
    let report = verify::bundle(Cursor::new(recorded), TrustedInputs::default()).unwrap();
    assert!(report.holds(), "{report}");
    assert_eq!(report.shown, report.size);
}
