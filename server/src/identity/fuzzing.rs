//! Entry points for fuzzing of identities: parses and checks everything except signatures. Returns
//! only whether the input would be accepted, so that it cannot be used to sign in.

use super::{
    AssertedUser, ExpectedClaims, MAX_GROUPS, Preset, assertion::Jwt, is_valid_name, jwks,
};

/// The time for all checks, in seconds since 1970.
const NOW: u64 = 1_764_000_000;

/// Whether a text is a valid assertion for this preset, apart from its signature.
#[must_use]
pub fn assertion(text: &str, preset: Preset) -> bool {
    let expected = ExpectedClaims {
        preset,
        header: "x-assertion".to_owned(),
        issuer: "https://issuer.example".to_owned(),
        audience: "quorate".to_owned(),
        signer: Some("arn:balancer".to_owned()),
        groups_claim: "/access/groups".to_owned(),
        leeway: 30,
    };
    let Ok(token) = Jwt::parse(text, preset) else {
        return false;
    };
    let Ok(algorithm) = expected.algorithm(&token) else {
        return false;
    };
    assert!(token.signed_by(&[], algorithm).is_err(), "signed by nobody");
    let Ok(known) = expected.person(&token, NOW) else {
        return false;
    };
    assert!(known.until.is_some_and(|until| until > NOW), "it has ended");
    check_user(&known);
    true
}

/// Whether the input is a valid key set.
#[must_use]
pub fn keys(bytes: &[u8]) -> bool {
    jwks::read(bytes).is_ok()
}

/// Asserts what must be true for every accepted user.
pub fn check_user(known: &AssertedUser) {
    assert!(
        is_valid_name(&known.subject),
        "a subject with control characters"
    );
    assert!(is_valid_name(&known.name), "a name with control characters");
    assert!(
        known.names.iter().all(|name| is_valid_name(name)),
        "another name with control characters"
    );
    assert!(known.groups.len() <= MAX_GROUPS, "groups without end");
    assert!(
        known.groups.iter().all(|group| is_valid_name(group)),
        "a group with control characters"
    );
}
