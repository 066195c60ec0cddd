//! Valid uses of a passkey, and each invalid one separately. They follow Web Authentication level
//! 2, 7.1 and 7.2.
#![allow(clippy::unwrap_used)]

use quorate_test_base::authenticator::{Answer, Authenticator, Said, text};
use ring::{
    rand::SystemRandom,
    signature::{Ed25519KeyPair, KeyPair as _},
};

use super::*;

const ORIGIN: &str = "https://raft.example";
const HOST: &str = "raft.example";
const NONCE: [u8; 32] = [5; 32];

/// An invalid use, and its error.
type Wrong = (fn(&mut Said), PasskeyError);
/// An invalid registration: changes to the client data and to the signed data, and the error.
type WrongMaking = (fn(&mut Said), fn(&mut Vec<u8>), PasskeyError);

fn site() -> RelyingParty {
    RelyingParty {
        origin: ORIGIN.to_owned(),
        id: HOST.to_owned(),
    }
}

fn valid_report() -> Said {
    Said::at(ORIGIN, HOST)
}

fn challenge_for(digest: [u8; 32]) -> [u8; 32] {
    challenge(&digest, &NONCE)
}

fn attestation(answer: Answer) -> Attestation {
    Attestation {
        client_data: answer.client_data,
        authenticator_data: answer.authenticator_data,
    }
}

fn assertion(device: &Authenticator, answer: Answer) -> Assertion {
    Assertion {
        credential: device.credential.clone(),
        client_data: answer.client_data,
        authenticator_data: answer.authenticator_data,
        signature: answer.signature,
    }
}

/// Result of using a new device for action 1, after `change`.
fn use_of(change: impl FnOnce(&mut Said)) -> Result<u32, PasskeyError> {
    let mut device = Authenticator::new(b"c-1");
    let mut said = valid_report();
    change(&mut said);
    let answer = device.signs(&text(&challenge_for([1; 32])), &said);
    let assertion = assertion(&device, answer);
    verify_use(
        &site(),
        &challenge_for([1; 32]),
        &device.key(),
        0,
        &assertion,
    )
}

#[test]
fn registers_and_uses_passkey() {
    let mut device = Authenticator::new(b"c-1");
    let answer = device.makes(&text(&challenge_for([1; 32])), &valid_report());
    let made = verify_registration(&site(), &challenge_for([1; 32]), &attestation(answer)).unwrap();
    assert_eq!(made.credential, b"c-1");
    assert_eq!(made.key, device.key());
    let answer = device.signs(&text(&challenge_for([2; 32])), &valid_report());
    let assertion = assertion(&device, answer);
    let counter = verify_use(
        &site(),
        &challenge_for([2; 32]),
        &made.key,
        made.counter,
        &assertion,
    );
    assert_eq!(counter, Ok(1));
}

#[test]
fn each_invalid_use_has_its_own_error() {
    assert_eq!(use_of(|_| {}), Ok(1));
    assert_eq!(use_of(|said| said.cross_origin = None), Ok(1));
    let cases: [Wrong; 8] = [
        (
            |said| said.kind = Some("webauthn.create"),
            PasskeyError::Kind,
        ),
        (
            |said| said.origin = "https://evil.example".to_owned(),
            PasskeyError::Origin,
        ),
        (
            |said| said.origin = "https://raft.example:8443".to_owned(),
            PasskeyError::Origin,
        ),
        (
            |said| said.origin = "http://raft.example".to_owned(),
            PasskeyError::Origin,
        ),
        (|said| said.cross_origin = Some(true), PasskeyError::Framed),
        (
            |said| said.site = "evil.example".to_owned(),
            PasskeyError::Site,
        ),
        (|said| said.present = false, PasskeyError::Absent),
        (|said| said.verified = false, PasskeyError::Unverified),
    ];
    for (change, error) in cases {
        assert_eq!(use_of(change), Err(error));
    }
}

#[test]
fn signature_is_valid_for_one_action_only() {
    let mut device = Authenticator::new(b"c-1");
    let answer = device.signs(&text(&challenge_for([1; 32])), &valid_report());
    let assertion = assertion(&device, answer);
    for other in [challenge(&[2; 32], &NONCE), challenge(&[1; 32], &[6; 32])] {
        let found = verify_use(&site(), &other, &device.key(), 0, &assertion);
        assert_eq!(found, Err(PasskeyError::Challenge));
    }
}

#[test]
fn rejects_other_key_and_any_flipped_bit() {
    let mut device = Authenticator::new(b"c-1");
    let answer = device.signs(&text(&challenge_for([1; 32])), &valid_report());
    let right = assertion(&device, answer);
    let judge = |key: &[u8], assertion: &Assertion| {
        verify_use(&site(), &challenge_for([1; 32]), key, 0, assertion)
    };
    let others = Authenticator::new(b"c-1").key();
    assert_eq!(judge(&others, &right), Err(PasskeyError::Signature));
    let mut wrong = right.clone();
    // Flip the counter's last bit; the signature also covers the digest of the client data.
    *wrong.authenticator_data.last_mut().unwrap() ^= 2;
    assert_eq!(judge(&device.key(), &wrong), Err(PasskeyError::Signature));
    let mut wrong = right.clone();
    wrong.client_data.push(b' ');
    assert_eq!(judge(&device.key(), &wrong), Err(PasskeyError::Signature));
    let mut wrong = right;
    wrong.signature.clear();
    assert_eq!(judge(&device.key(), &wrong), Err(PasskeyError::Signature));
}

#[test]
fn signature_counter_must_increase_unless_zero() {
    for (stored, sent, result) in [
        (0, 0, Ok(0)),
        (0, 1, Ok(1)),
        (7, 8, Ok(8)),
        (7, 7, Err(PasskeyError::Counter)),
        (7, 6, Err(PasskeyError::Counter)),
        (7, 0, Err(PasskeyError::Counter)),
    ] {
        let mut device = Authenticator::new(b"c-1");
        device.counter = sent;
        device.step = 0;
        let answer = device.signs(&text(&challenge_for([1; 32])), &valid_report());
        let assertion = assertion(&device, answer);
        let found = verify_use(
            &site(),
            &challenge_for([1; 32]),
            &device.key(),
            stored,
            &assertion,
        );
        assert_eq!(found, result, "{stored} then {sent}");
    }
}

#[test]
fn rejects_truncated_or_oversized_data() {
    let mut device = Authenticator::new(b"c-1");
    let answer = device.signs(&text(&challenge_for([1; 32])), &valid_report());
    let right = assertion(&device, answer);
    for length in 0..HEAD {
        let mut wrong = right.clone();
        wrong.authenticator_data.truncate(length);
        let found = verify_use(&site(), &challenge_for([1; 32]), &device.key(), 0, &wrong);
        assert_eq!(found, Err(PasskeyError::Malformed), "{length}");
    }
    let mut long = right.clone();
    long.client_data = vec![b' '; LARGEST + 1];
    let found = verify_use(&site(), &challenge_for([1; 32]), &device.key(), 0, &long);
    assert_eq!(found, Err(PasskeyError::Malformed));
    let mut wrong = right;
    wrong.client_data = b"[]".to_vec();
    let found = verify_use(&site(), &challenge_for([1; 32]), &device.key(), 0, &wrong);
    assert_eq!(found, Err(PasskeyError::Malformed));
}

#[test]
fn rejects_invalid_registration() {
    let challenge = challenge_for([1; 32]);
    let mut device = Authenticator::new(b"c-1");
    let mut making = |change: fn(&mut Said), cut: fn(&mut Vec<u8>)| {
        let mut said = valid_report();
        change(&mut said);
        let mut answer = device.makes(&text(&challenge), &said);
        cut(&mut answer.authenticator_data);
        verify_registration(&site(), &challenge, &attestation(answer)).map(|made| made.credential)
    };
    assert!(making(|_| {}, |_| {}).is_ok());
    let cases: [WrongMaking; 8] = [
        (
            |said| said.kind = Some("webauthn.get"),
            |_| {},
            PasskeyError::Kind,
        ),
        (|said| said.origin.push('x'), |_| {}, PasskeyError::Origin),
        (
            |said| said.verified = false,
            |_| {},
            PasskeyError::Unverified,
        ),
        (|_| {}, |data| data.truncate(HEAD), PasskeyError::Malformed),
        (|_| {}, |data| data.push(0), PasskeyError::Malformed),
        (
            |_| {},
            |data| {
                data.pop();
            },
            PasskeyError::Key,
        ),
        // The ID claims to be longer than the data.
        (
            |_| {},
            |data| data[HEAD + 16] = 0x03,
            PasskeyError::Malformed,
        ),
        (
            |_| {},
            |data| data[32] &= 0b1011_1111,
            PasskeyError::Malformed,
        ),
    ];
    for (change, cut, error) in cases {
        assert_eq!(making(change, cut), Err(error));
    }
    // Extensions can follow if the flags announce them.
    let more: fn(&mut Vec<u8>) = |data| {
        data[32] |= 0b1000_0000;
        data.push(0xa0);
    };
    assert!(making(|_| {}, more).is_ok());
}

#[test]
fn parses_other_key_types() {
    let document = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
    let pair = Ed25519KeyPair::from_pkcs8(document.as_ref()).unwrap();
    let mut key = vec![0xa4, 1, 1, 3, 0x27, 0x20, 6, 0x21, 0x58, 32];
    key.extend_from_slice(pair.public_key().as_ref());
    let (read, after) = Key::read(&key).unwrap();
    assert!(after.is_empty());
    assert_eq!(read.verify(b"it", pair.sign(b"it").as_ref()), Ok(()));
    let wrong = read.verify(b"it", pair.sign(b"that").as_ref());
    assert_eq!(wrong, Err(PasskeyError::Signature));

    for (bytes, usable) in [(128_u16, false), (256, true), (512, true), (513, false)] {
        let mut key = vec![0xa4, 1, 3, 3, 0x39, 1, 0, 0x20, 0x59];
        key.extend_from_slice(&bytes.to_be_bytes());
        key.extend(std::iter::repeat_n(0xc1, usize::from(bytes)));
        key.extend_from_slice(&[0x21, 0x43, 1, 0, 1]);
        let (read, _) = Key::read(&key).unwrap();
        assert_eq!(read.usable().is_ok(), usable, "{bytes}");
        assert_eq!(read.verify(b"it", b"x"), Err(PasskeyError::Signature));
    }
    for nothing in [&[][..], &[0xa5, 1, 2], &[0xff; 80]] {
        assert!(matches!(Key::read(nothing), Err(PasskeyError::Key)));
    }
}

#[test]
fn passkeys_require_https_name_or_localhost() {
    let site = |text: &str| RelyingParty::of(&Url::parse(text).unwrap());
    assert_eq!(
        site("https://raft.example:8443/quorate/"),
        Some(RelyingParty {
            origin: "https://raft.example:8443".to_owned(),
            id: "raft.example".to_owned()
        })
    );
    assert!(site("http://localhost:7878/").is_some());
    for none in [
        "http://raft.example/",
        "https://10.0.0.1/",
        "http://127.0.0.1:7878/",
        "https://[::1]/",
    ] {
        assert_eq!(site(none), None, "{none}");
    }
}
