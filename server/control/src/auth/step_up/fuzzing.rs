//! Entry point for fuzzing passkeys: parses and verifies everything that a browser and a device
//! send. Returns only whether it is valid, so that nobody can sign in through it.

use super::{
    Assertion, Attestation, RelyingParty,
    webauthn::{PasskeyError, challenge, verify_registration, verify_use},
};

const DIGEST: [u8; 32] = [1; 32];
const NONCE: [u8; 32] = [5; 32];
/// Signature counter of the stored passkey.
const STORED_COUNTER: u32 = 7;
const MAX_ID_LENGTH: usize = 1_023;

/// Whether a passkey would be registered (first byte even) or its use accepted (odd). The following
/// parts start with their length in two bytes, big-endian: client data, and authenticator data; for
/// a use also the public key, and the rest is the signature.
#[must_use]
pub fn is_accepted(bytes: &[u8]) -> bool {
    let Some((kind, rest)) = bytes.split_first() else {
        return false;
    };
    let (client_data, rest) = part(rest);
    let (authenticator_data, rest) = part(rest);
    if kind & 1 == 0 {
        return accepts_registration(&Attestation {
            client_data: client_data.to_vec(),
            authenticator_data: authenticator_data.to_vec(),
        });
    }
    let (key, signature) = part(rest);
    let assertion = Assertion {
        credential: Vec::new(),
        client_data: client_data.to_vec(),
        authenticator_data: authenticator_data.to_vec(),
        signature: signature.to_vec(),
    };
    accepts_use(key, &assertion)
}

fn accepts_registration(attestation: &Attestation) -> bool {
    let Ok(found) = verify_registration(&site(), &expected_challenge(), attestation) else {
        return false;
    };
    let length = found.credential.len();
    assert!((1..=MAX_ID_LENGTH).contains(&length), "{length} bytes");
    let other = verify_registration(&site(), &other_challenge(), attestation);
    assert_eq!(
        other,
        Err(PasskeyError::Challenge),
        "good for another question"
    );
    // A registration leaves a public key that has not signed anything yet.
    let unsigned = Assertion {
        credential: found.credential,
        client_data: attestation.client_data.clone(),
        authenticator_data: attestation.authenticator_data.clone(),
        signature: Vec::new(),
    };
    let used = verify_use(
        &site(),
        &expected_challenge(),
        &found.key,
        STORED_COUNTER,
        &unsigned,
    );
    assert_eq!(used, Err(PasskeyError::Kind), "made and used are the same");
    true
}

fn accepts_use(key: &[u8], assertion: &Assertion) -> bool {
    let Ok(counter) = verify_use(
        &site(),
        &expected_challenge(),
        key,
        STORED_COUNTER,
        assertion,
    ) else {
        return false;
    };
    assert!(counter > STORED_COUNTER, "the counter stands at {counter}");
    let other = verify_use(&site(), &other_challenge(), key, STORED_COUNTER, assertion);
    assert_eq!(
        other,
        Err(PasskeyError::Challenge),
        "good for another question"
    );
    true
}

fn expected_challenge() -> [u8; 32] {
    challenge(&DIGEST, &NONCE)
}

fn other_challenge() -> [u8; 32] {
    challenge(&[2; 32], &NONCE)
}

fn site() -> RelyingParty {
    RelyingParty {
        origin: "https://raft.example".to_owned(),
        id: "raft.example".to_owned(),
    }
}

/// Splits off the first part of `bytes`, shortened if there is less than its length.
fn part(bytes: &[u8]) -> (&[u8], &[u8]) {
    let Some((length, rest)) = bytes.split_first_chunk::<2>() else {
        return (&[], &[]);
    };
    let length = usize::from(u16::from_be_bytes(*length)).min(rest.len());
    rest.split_at(length)
}
