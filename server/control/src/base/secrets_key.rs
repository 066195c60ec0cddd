//! `secrets.key` in the data directory encrypts the secrets that Quorate has to read again. The key is never in
//! the database, so a dump has no credential.
//!
//! Instances on PostgreSQL have separate data directories, and must have one key. So they create no file: unless an
//! administrator has put one there, they derive the key from the first key in `audit.key`, which they share already.
//!
//! The file has 32 random bytes in base64. An encrypted secret is a random nonce, followed by the ciphertext of
//! ChaCha20-Poly1305. Read the key for each use: an administrator may put it back while Quorate runs.

use std::{io, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use parking_lot::Mutex;
use quorate_audit_log::KEY_FILE;
use quorate_audit_verify::note::SigningKey;
use quorate_database::{Postgres, replace_file};
use quorate_model::Secret;
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hmac,
};

use super::secrets::random;
use crate::{ControlError, Result};

pub(crate) const SECRETS_KEY_FILE: &str = "secrets.key";

pub(crate) struct SecretsKey(LessSafeKey);

impl SecretsKey {
    /// With SQLite, creates the key if there is none. Only the server may call this, which has the lock of `directory`.
    pub(crate) fn of(directory: &Path) -> Result<Self> {
        static CREATING: Mutex<()> = Mutex::new(());
        let _alone = CREATING.lock();
        let file = directory.join(SECRETS_KEY_FILE);
        if !file.try_exists().map_err(ControlError::file(&file))? {
            // Never with SQLite: its unencrypted backups have `audit.key`.
            if Postgres::pointer(directory).exists() {
                let source = directory.join(KEY_FILE);
                return Self::derive(&source).map_err(ControlError::file(&source));
            }
            let text = format!("{}\n", STANDARD.encode(random()?));
            replace_file(&file, text.as_bytes()).map_err(ControlError::file(&file))?;
        }
        Self::read(&file).map_err(ControlError::file(&file))
    }

    fn read(file: &Path) -> io::Result<Self> {
        let text = quorate_limits::read_text(file)?;
        Self::from_bytes(&STANDARD.decode(text.trim()).unwrap_or_default())
    }

    /// A new signing key goes to the end of `file`, so only retiring the first one changes the result.
    fn derive(file: &Path) -> io::Result<Self> {
        let keys = SigningKey::all(&quorate_limits::read_text(file)?).unwrap_or_default();
        let first = keys
            .first()
            .ok_or_else(|| io::Error::other("it contains no key"))?;
        let source = hmac::Key::new(hmac::HMAC_SHA256, first.reveal().as_bytes());
        Self::from_bytes(hmac::sign(&source, b"quorate secrets.key").as_ref())
    }

    fn from_bytes(bytes: &[u8]) -> io::Result<Self> {
        let key = UnboundKey::new(&CHACHA20_POLY1305, bytes)
            .map_err(|_| io::Error::other("expected 32 bytes in base64"))?;
        Ok(Self(LessSafeKey::new(key)))
    }

    /// `context` says what the secret is and whom it belongs to. Decryption needs the same one, so whoever can
    /// write to the database cannot move a secret to another use.
    pub(crate) fn encrypt(&self, context: &str, secret: &Secret) -> Result<Vec<u8>> {
        let failed = || ControlError::Internal {
            doing: "encrypting a secret",
        };
        let nonce: [u8; NONCE_LEN] = *random()?.first_chunk().ok_or_else(failed)?;
        let mut text = secret.reveal().as_bytes().to_vec();
        let unique = Nonce::assume_unique_for_key(nonce);
        self.0
            .seal_in_place_append_tag(unique, Aad::from(context.as_bytes()), &mut text)
            .map_err(|_| failed())?;
        Ok([nonce.as_slice(), text.as_slice()].concat())
    }

    /// `None` if another key has encrypted it, or for another context.
    pub(crate) fn decrypt(&self, context: &str, encrypted: &[u8]) -> Option<Secret> {
        let (nonce, text) = encrypted.split_first_chunk::<NONCE_LEN>()?;
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let mut text = text.to_vec();
        let context = Aad::from(context.as_bytes());
        let plain = self.0.open_in_place(nonce, context, &mut text).ok()?;
        std::str::from_utf8(plain).ok().map(Secret::new)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn secret_opens_only_with_its_key_and_its_context() {
        let own = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir().unwrap();
        let key = |directory: &Path| SecretsKey::of(directory).unwrap();
        let secret = Secret::new("a refresh token");
        let encrypted = key(own.path()).encrypt("anna", &secret).unwrap();
        assert_ne!(encrypted, key(own.path()).encrypt("anna", &secret).unwrap());
        assert_eq!(key(own.path()).decrypt("anna", &encrypted), Some(secret));
        assert_eq!(key(own.path()).decrypt("bob", &encrypted), None);
        assert_eq!(key(own.path()).decrypt("anna", &encrypted[..5]), None);
        assert_eq!(key(other.path()).decrypt("anna", &encrypted), None);
    }

    #[test]
    fn instances_on_postgresql_share_the_key_without_its_file() {
        let instance = |seeds: &[u8]| {
            let directory = tempfile::tempdir().unwrap();
            let line = |seed: &u8| SigningKey::of_seed("log", [*seed; 32]).unwrap().reveal();
            let lines: Vec<String> = seeds.iter().map(line).collect();
            std::fs::write(directory.path().join(KEY_FILE), lines.join("\n")).unwrap();
            std::fs::write(Postgres::pointer(directory.path()), "").unwrap();
            let key = SecretsKey::of(directory.path()).unwrap();
            assert!(!directory.path().join(SECRETS_KEY_FILE).exists());
            key
        };
        let secret = Secret::new("a refresh token");
        let encrypted = instance(&[1]).encrypt("anna", &secret).unwrap();
        assert_eq!(instance(&[1, 2]).decrypt("anna", &encrypted), Some(secret));
        assert_eq!(instance(&[2]).decrypt("anna", &encrypted), None);
    }

    #[test]
    fn damaged_key_is_not_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join(SECRETS_KEY_FILE);
        std::fs::write(&file, "damaged").unwrap();
        assert!(SecretsKey::of(directory.path()).is_err());
        assert_eq!(std::fs::read_to_string(file).unwrap(), "damaged");
    }
}
