//! Passkeys according to WebAuthn level 2: verifies the data of an authenticator at registration
//! and use, for Quorate's address. Does not depend on users, the store or a clock.
//!
//! Reads only what Quorate requests: no attestation, and keys in the one encoding that
//! authenticators must use (canonical CBOR). The challenge is derived from the protected action, so
//! that the signature covers it; existing libraries only support random challenges. `ring` does all
//! the cryptography.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use ring::signature::{
    ECDSA_P256_SHA256_ASN1, ED25519, RSA_PKCS1_2048_8192_SHA256, RsaPublicKeyComponents,
    UnparsedPublicKey,
};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;
use url::{Host, Url};

/// Prefix of the text that a challenge is derived from.
const LABEL: &[u8] = b"quorate passkey challenge, version 1\n";
/// Flags: user present; user verified; new credential included; extensions included.
const PRESENT: u8 = 0b0000_0001;
const VERIFIED: u8 = 0b0000_0100;
const HAS_CREDENTIAL: u8 = 0b0100_0000;
const HAS_EXTENSIONS: u8 = 0b1000_0000;
/// Digest, flags, counter.
const HEAD: usize = 32 + 1 + 4;
const MAX_ID_LENGTH: usize = 1_023;
/// Maximum size of an answer in bytes.
pub(super) const LARGEST: usize = 8 * 1024;

/// The address that Quorate's passkeys are valid for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelyingParty {
    /// Scheme, host and port, as browsers send them.
    pub origin: String,
    /// The host name.
    pub id: String,
}

impl RelyingParty {
    /// `None` if browsers do not support passkeys there: for a bare IP address, or without HTTPS
    /// except on localhost.
    #[must_use]
    pub fn of(external: &Url) -> Option<Self> {
        let Some(Host::Domain(name)) = external.host() else {
            return None;
        };
        let here = name == "localhost" || name.ends_with(".localhost");
        (external.scheme() == "https" || here && external.scheme() == "http").then(|| Self {
            origin: external.origin().ascii_serialization(),
            id: name.to_owned(),
        })
    }
}

/// What a browser sends after using a passkey.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assertion {
    pub credential: Vec<u8>,
    pub client_data: Vec<u8>,
    pub authenticator_data: Vec<u8>,
    pub signature: Vec<u8>,
}

/// What a browser sends after creating a passkey.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attestation {
    pub client_data: Vec<u8>,
    pub authenticator_data: Vec<u8>,
}

/// A new credential.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NewCredential {
    pub(super) credential: Vec<u8>,
    /// The COSE key as the authenticator encoded it.
    pub(super) key: Vec<u8>,
    pub(super) counter: u32,
}

/// Why a passkey is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum PasskeyError {
    #[error("the response of the passkey is not valid")]
    Malformed,
    #[error("the response of the passkey belongs to another type of request")]
    Kind,
    #[error("the passkey was used for another action or an earlier request")]
    Challenge,
    #[error("the passkey was used at another address")]
    Origin,
    #[error("the passkey was used inside a page of another site")]
    Framed,
    #[error("the passkey belongs to another site")]
    Site,
    #[error("the user did not confirm on the device")]
    Absent,
    #[error("the device did not verify the user")]
    Unverified,
    #[error("the key type of the passkey is not supported")]
    Key,
    #[error("the signature of the passkey is wrong")]
    Signature,
    #[error("the passkey's counter went back, so there may be a copy of it")]
    Counter,
}

#[derive(Deserialize)]
struct ClientData {
    r#type: String,
    challenge: String,
    origin: String,
    #[serde(default, rename = "crossOrigin")]
    cross_origin: bool,
    #[serde(default, rename = "topOrigin")]
    top_origin: Option<String>,
}

/// The challenge for an action: signing it signs the action's digest.
pub(super) fn challenge(digest: &[u8; 32], nonce: &[u8; 32]) -> [u8; 32] {
    let mut hash = Sha256::new();
    hash.update(LABEL);
    hash.update(digest);
    hash.update(nonce);
    hash.finalize().into()
}

/// Verifies a registration for this challenge and returns the new credential.
pub(super) fn verify_registration(
    site: &RelyingParty,
    challenge: &[u8; 32],
    attestation: &Attestation,
) -> Result<NewCredential, PasskeyError> {
    verify_client_data(site, "webauthn.create", challenge, &attestation.client_data)?;
    let data = AuthenticatorData::read(&attestation.authenticator_data)?;
    data.check(site)?;
    if data.flags & HAS_CREDENTIAL == 0 {
        return Err(PasskeyError::Malformed);
    }
    // Skip the 16 bytes of the device model; it is not used.
    let rest = data.rest.get(16..).ok_or(PasskeyError::Malformed)?;
    let (length, rest) = rest
        .split_first_chunk::<2>()
        .ok_or(PasskeyError::Malformed)?;
    let length = usize::from(u16::from_be_bytes(*length));
    if !(1..=MAX_ID_LENGTH).contains(&length) {
        return Err(PasskeyError::Malformed);
    }
    let (credential, rest) = rest
        .split_at_checked(length)
        .ok_or(PasskeyError::Malformed)?;
    let (key, after) = Key::read(rest)?;
    if !after.is_empty() && data.flags & HAS_EXTENSIONS == 0 {
        return Err(PasskeyError::Malformed);
    }
    // Reject a key now if it could not be used later.
    key.usable()?;
    let key = rest.get(..rest.len() - after.len());
    Ok(NewCredential {
        credential: credential.to_vec(),
        key: key.ok_or(PasskeyError::Malformed)?.to_vec(),
        counter: data.counter,
    })
}

/// Verifies a use and returns the new signature counter. `key` and `counter` are the stored ones.
pub(super) fn verify_use(
    site: &RelyingParty,
    challenge: &[u8; 32],
    key: &[u8],
    counter: u32,
    assertion: &Assertion,
) -> Result<u32, PasskeyError> {
    verify_client_data(site, "webauthn.get", challenge, &assertion.client_data)?;
    let data = AuthenticatorData::read(&assertion.authenticator_data)?;
    data.check(site)?;
    let (key, _) = Key::read(key)?;
    let mut message = assertion.authenticator_data.clone();
    message.extend_from_slice(&Sha256::digest(&assertion.client_data));
    key.verify(&message, &assertion.signature)?;
    // Many authenticators have no counter and always send 0.
    let grown = data.counter > counter || data.counter == 0 && counter == 0;
    grown.then_some(data.counter).ok_or(PasskeyError::Counter)
}

/// Verifies the browser's part: type, challenge and origin.
fn verify_client_data(
    site: &RelyingParty,
    kind: &str,
    challenge: &[u8; 32],
    data: &[u8],
) -> Result<(), PasskeyError> {
    if data.len() > LARGEST {
        return Err(PasskeyError::Malformed);
    }
    let data: ClientData = serde_json::from_slice(data).map_err(|_| PasskeyError::Malformed)?;
    if data.r#type != kind {
        return Err(PasskeyError::Kind);
    }
    let expected = URL_SAFE_NO_PAD.encode(challenge);
    let same: bool = data.challenge.as_bytes().ct_eq(expected.as_bytes()).into();
    if !same {
        return Err(PasskeyError::Challenge);
    }
    if data.origin != site.origin {
        return Err(PasskeyError::Origin);
    }
    if data.cross_origin || data.top_origin.is_some() {
        return Err(PasskeyError::Framed);
    }
    Ok(())
}

/// The parsed authenticator data.
struct AuthenticatorData<'a> {
    site: &'a [u8],
    flags: u8,
    counter: u32,
    rest: &'a [u8],
}

impl<'a> AuthenticatorData<'a> {
    fn read(data: &'a [u8]) -> Result<Self, PasskeyError> {
        if data.len() > LARGEST {
            return Err(PasskeyError::Malformed);
        }
        let (head, rest) = data.split_at_checked(HEAD).ok_or(PasskeyError::Malformed)?;
        let (site, head) = head.split_at(32);
        let (flags, counter) = head.split_first().ok_or(PasskeyError::Malformed)?;
        let counter = counter.try_into().map_err(|_| PasskeyError::Malformed)?;
        Ok(Self {
            site,
            flags: *flags,
            counter: u32::from_be_bytes(counter),
            rest,
        })
    }

    fn check(&self, site: &RelyingParty) -> Result<(), PasskeyError> {
        if self.site != Sha256::digest(site.id.as_bytes()).as_slice() {
            return Err(PasskeyError::Site);
        }
        if self.flags & PRESENT == 0 {
            return Err(PasskeyError::Absent);
        }
        if self.flags & VERIFIED == 0 {
            return Err(PasskeyError::Unverified);
        }
        Ok(())
    }
}

/// Accepted key types, as COSE algorithm numbers: -7, -8 and -257.
pub(super) const KINDS: [i32; 3] = [-7, -8, -257];

enum Key<'a> {
    /// ECDSA on P-256 with SHA-256: the two coordinates.
    P256(&'a [u8], &'a [u8]),
    Ed25519(&'a [u8]),
    /// RSASSA-PKCS1-v1_5 with SHA-256: the modulus.
    Rsa(&'a [u8]),
}

impl<'a> Key<'a> {
    /// Parses the key at the start of `bytes`; returns the remaining bytes too.
    fn read(bytes: &'a [u8]) -> Result<(Self, &'a [u8]), PasskeyError> {
        const P256: &[u8] = &[0xa5, 1, 2, 3, 0x26, 0x20, 1, 0x21, 0x58, 32];
        const THEN_Y: &[u8] = &[0x22, 0x58, 32];
        const ED25519: &[u8] = &[0xa4, 1, 1, 3, 0x27, 0x20, 6, 0x21, 0x58, 32];
        const RSA: &[u8] = &[0xa4, 1, 3, 3, 0x39, 1, 0, 0x20, 0x59];
        const THEN_E: &[u8] = &[0x21, 0x43, 1, 0, 1];
        let take = |bytes: &'a [u8], length: usize| bytes.split_at_checked(length);
        let read = || {
            if let Some(rest) = bytes.strip_prefix(P256) {
                let (x, rest) = take(rest, 32)?;
                let (y, rest) = take(rest.strip_prefix(THEN_Y)?, 32)?;
                return Some((Self::P256(x, y), rest));
            }
            if let Some(rest) = bytes.strip_prefix(ED25519) {
                let (key, rest) = take(rest, 32)?;
                return Some((Self::Ed25519(key), rest));
            }
            let (length, rest) = bytes.strip_prefix(RSA)?.split_first_chunk::<2>()?;
            let (modulus, rest) = take(rest, usize::from(u16::from_be_bytes(*length)))?;
            Some((Self::Rsa(modulus), rest.strip_prefix(THEN_E)?))
        };
        read().ok_or(PasskeyError::Key)
    }

    /// 2048 to 4096 bits.
    fn usable(&self) -> Result<(), PasskeyError> {
        match self {
            Self::Rsa(modulus) if !(256..=512).contains(&modulus.len()) => Err(PasskeyError::Key),
            _ => Ok(()),
        }
    }

    fn verify(&self, message: &[u8], signature: &[u8]) -> Result<(), PasskeyError> {
        let verified = match self {
            Self::P256(x, y) => {
                let point = [&[4], *x, *y].concat();
                UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, point).verify(message, signature)
            }
            Self::Ed25519(key) => UnparsedPublicKey::new(&ED25519, key).verify(message, signature),
            Self::Rsa(modulus) => {
                let e: &[u8] = &[1, 0, 1];
                let key = RsaPublicKeyComponents { n: *modulus, e };
                key.verify(&RSA_PKCS1_2048_8192_SHA256, message, signature)
            }
        };
        verified.map_err(|_| PasskeyError::Signature)
    }
}

#[cfg(test)]
mod tests;
