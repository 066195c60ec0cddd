//! Generates secrets, and hashes them for storage.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
pub(crate) use quorate_audit_verify::manifest::hex;
use quorate_model::Secret;
use rand::{TryRngCore as _, rngs::OsRng};
use sha2::{Digest as _, Sha256};

use crate::{ControlError, Result};

/// 256 random bits from the system.
pub(crate) fn random() -> Result<[u8; 32]> {
    let mut bytes = [0_u8; 32];
    OsRng
        .try_fill_bytes(&mut bytes)
        .map_err(|_| ControlError::Internal {
            doing: "reading random bytes from the system",
        })?;
    Ok(bytes)
}

/// 256 random bits as URL-safe text after `prefix`.
pub(crate) fn fresh(prefix: &str) -> Result<Secret> {
    let text = URL_SAFE_NO_PAD.encode(random()?);
    Ok(Secret::new(format!("{prefix}{text}")))
}

/// SHA-256 in hexadecimal. Enough for secrets of 256 random bits.
pub(crate) fn digest(text: &str) -> String {
    hex(&Sha256::digest(text.as_bytes()))
}
