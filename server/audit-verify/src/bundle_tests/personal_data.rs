//! The sealed personal data of entries, and its keys.

use super::*;

#[test]
fn names_are_shown_only_with_their_key() {
    let bytes = bundle(&sealed_entries(30));
    let report = verify(&bytes, &[public(1)], &[]).unwrap();
    assert!(report.holds(), "{report}");
    assert_eq!(report.erased, 10, "one of three has no key");
    let mut opened = Vec::new();
    verify::read(Cursor::new(&bytes), &People::default(), &mut opened).unwrap();
    let opened = String::from_utf8(opened).unwrap();
    assert_eq!(opened.matches("\"name\":\"person 0\"").count(), 10);
    assert_eq!(opened.matches("\"name\":\"(erased)\"").count(), 10);
    assert!(!opened.contains("person 2"));

    let mut missing = People::default();
    missing.add(person(3));
    let mut all = Vec::new();
    verify::read(Cursor::new(&bytes), &missing, &mut all).unwrap();
    assert!(String::from_utf8(all).unwrap().contains("person 2"));

    // A bundle of one person's entries does not contain another person's key.
    let part = bundle_with(
        &sealed_entries(30),
        |seq| seq % 3 == 0,
        &[],
        &[public(1)],
        &[key(1)],
    );
    let has = |id: &str| part.windows(id.len()).any(|window| window == id.as_bytes());
    assert!(has(person(1).id()) && !has(&people().text(|id| id == person(2).id())));
}

#[test]
fn finds_personal_data_that_fails_to_decrypt() {
    let mut whole = sealed_entries(9);
    let other = String::from_utf8(whole[1].clone()).unwrap();
    // The right key id with data that another key sealed.
    whole[1] = other.replace(person(3).id(), person(2).id()).into();
    fails(&bundle(&whole), &[], "cannot be decrypted with its key");
    whole[1] = other.replace(person(3).id(), "x").into();
    fails(&bundle(&whole), &[], "encryption of entry 2 is unknown");
}

/// The right key, with the sealed data of another entry of the same person.
#[test]
fn finds_sealed_data_copied_from_other_entry() {
    let key = person(1);
    let bound = |seq: u64, box_of: u64| {
        let personal = Personal {
            name: Some("person 1".to_owned()),
            ..Personal::default()
        };
        let binding = Binding::new(box_of, &format!("id-{box_of}"));
        let part = key.seal(&personal, &binding).unwrap();
        let mut bytes = entry(seq);
        bytes.pop();
        let more = format!(",\"id\":\"id-{seq}\",\"sealed\":[\"{part}\"]}}");
        bytes.extend_from_slice(more.as_bytes());
        bytes
    };
    let sound: Vec<Vec<u8>> = (1..=6).map(|seq| bound(seq, seq)).collect();
    let report = verify(&bundle(&sound), &[public(1)], &[]).unwrap();
    assert!(report.holds(), "{report}");
    let mut swapped = sound;
    (swapped[2], swapped[5]) = (bound(3, 6), bound(6, 3));
    fails(&bundle(&swapped), &[], "the personal data of entry 3");
    fails(&bundle(&swapped), &[], "the personal data of entry 6");
}
