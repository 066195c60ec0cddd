//! What a checkpoint that was stored elsewhere reveals.

use super::*;

/// brandonrc/mobula#59.
#[test]
fn external_copy_reveals_truncated_log() {
    let whole = entries(100);
    let outside = [signed(&whole, &key(1))];
    let cut = bundle(&whole[..90]);
    assert!(holds(&cut), "nothing else can find it");
    fails(&cut, &outside, "the newest 10 are missing");
    let report = verify(&bundle(&whole), &[public(1)], &outside).unwrap();
    assert!(report.holds());
    assert!(
        report
            .to_string()
            .contains("match, the newest at entry 100")
    );
}

/// Entries changed, moved, omitted or duplicated, and signed again with the right key: RFC 6962, section 3.
#[test]
fn external_copy_reveals_rewritten_log() {
    let whole = entries(100);
    let outside = [signed(&whole[..60], &key(1))];
    let mut replaced = whole.clone();
    replaced[41] = String::from_utf8(entry(42))
        .unwrap()
        .replace("Promote", "Retired")
        .into();
    // Signed with the right key by an attacker who has it.
    fails(
        &bundle(&replaced),
        &outside,
        "the external copy for entry 60",
    );
    let mut moved = whole.clone();
    moved.swap(10, 11);
    fails(
        &bundle(&moved),
        &outside,
        "entry 12 is in the place of entry 11",
    );
    let mut without = whole.clone();
    without.remove(20);
    fails(
        &bundle(&without),
        &outside,
        "entry 22 is in the place of entry 21",
    );
    let mut twice = whole;
    twice.insert(20, entry(20));
    fails(&bundle(&twice), &outside, "is in the place of");
}

/// c2sp.org/tlog-checkpoint: a log's name and its key are one.
#[test]
fn ignores_external_copy_of_other_log_with_same_name() {
    let whole = entries(50);
    let bytes = bundle(&whole);
    // The same name, another key.
    let second = [signed(&whole[..30], &key(9))];
    fails(&bytes, &second, "is not trusted");
    // The same name and the same key, other entries.
    let mut others = entries(30);
    others[0] = String::from_utf8(entry(1))
        .unwrap()
        .replace("node", "host")
        .into();
    fails(
        &bytes,
        &[signed(&others, &key(1))],
        "the external copy for entry 30",
    );
    // Another name with the same key.
    let elsewhere = Checkpoint {
        origin: "quorate-audit/other".to_owned(),
        ..checkpoint(&whole)
    };
    let elsewhere = Signed::parse(&elsewhere.sign(&[key(1)]).unwrap()).unwrap();
    fails(&bytes, &[elsewhere], "to another log");
}
