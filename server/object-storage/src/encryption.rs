//! Encryption of files in the age format (age-encryption.org/v1).

use std::{
    fs::File,
    io::{self, BufReader, BufWriter, Write as _},
    os::unix::fs::FileExt as _,
    path::Path,
    str::FromStr as _,
};

use age::{Decryptor, Encryptor, Identity, IdentityFile, Recipient, pq, x25519};
use quorate_limits::{ENCRYPTION_HEADER_BYTES, check_encryption_header};

use crate::{
    StorageError,
    digest::{Digest, DigestReader, Digester, check},
};

/// The guides of 0.1.0 show this key as an example. No user has its private key.
const EXAMPLE_KEY: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";

/// Public keys that files are encrypted to. Any of their identities can decrypt them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recipients(Vec<String>);

impl Recipients {
    /// Checks the keys; `None` if there are none.
    ///
    /// # Errors
    /// The first key that is not valid, or keys that cannot be combined.
    pub fn parse(keys: Vec<String>) -> Result<Option<Self>, String> {
        if keys.is_empty() {
            return Ok(None);
        }
        let recipients = Self(keys);
        recipients.encryptor().map_err(|error| error.to_string())?;
        Ok(Some(recipients))
    }

    /// Why nothing is encrypted to these keys. [`Self::parse`] accepts them, so that a server still starts.
    #[must_use]
    pub fn refusal(&self) -> Option<&'static str> {
        let is_example = |key: &String| key.eq_ignore_ascii_case(EXAMPLE_KEY);
        self.0.iter().any(is_example).then_some(
            "the key age1ql3z7hjy… is a published example, and you do not have its private key. Replace it \
             with the public key that age-keygen prints",
        )
    }

    /// Writes `source` to `target`, encrypted, and returns the digest of that. `target` appears only when it is
    /// complete and durable; until then, its name ends with `.part`.
    ///
    /// # Errors
    /// `Changed` unless `source` has the digest `content`; `Encryption` with a [`Self::refusal`]; `File`.
    pub async fn encrypt(
        &self,
        source: &Path,
        content: &Digest,
        target: &Path,
    ) -> Result<Digest, StorageError> {
        if let Some(why) = self.refusal() {
            return Err(StorageError::Encryption(why.to_owned()));
        }
        let (recipients, content) = (self.clone(), content.clone());
        let (source, target) = (source.to_owned(), target.to_owned());
        blocking(move || {
            let encryptor = recipients.encryptor()?;
            let mut reader = DigestReader {
                inner: File::open(&source).map_err(StorageError::file(&source))?,
                digester: Digester::default(),
            };
            let folder = target.parent().unwrap_or(Path::new("."));
            let write = || {
                let part = tempfile::Builder::new()
                    .suffix(".part")
                    .tempfile_in(folder)?;
                let mut encrypted = encryptor.wrap_output(BufWriter::new(part.as_file()))?;
                io::copy(&mut reader, &mut encrypted)?;
                encrypted.finish()?.flush()?;
                part.as_file().sync_all()?;
                Ok((Digest::of_file(part.path())?, part))
            };
            let (digest, part) = write().map_err(StorageError::file(&target))?;
            check(
                &content,
                &reader.digester.finish(),
                "the file of the snapshot",
            )?;
            let kept = part.persist(&target).map_err(io::Error::from);
            let kept = kept.and_then(|_| File::open(folder)?.sync_all());
            kept.map_err(StorageError::file(&target))?;
            Ok(digest)
        })
        .await
    }

    fn encryptor(&self) -> Result<Encryptor, StorageError> {
        let recipients: Result<Vec<_>, _> = self.0.iter().map(|key| recipient(key)).collect();
        let recipients = recipients.map_err(StorageError::Encryption)?;
        let recipients = recipients.iter().map(|recipient| {
            let recipient: &dyn Recipient = &**recipient;
            recipient
        });
        Encryptor::with_recipients(recipients).map_err(encryption_error)
    }
}

#[expect(deprecated, reason = "most users of age have X25519 keys")]
fn recipient(key: &str) -> Result<Box<dyn Recipient>, String> {
    if let Ok(recipient) = pq::Recipient::from_str(key) {
        return Ok(Box::new(recipient));
    }
    match x25519::Recipient::from_str(key) {
        Ok(recipient) => Ok(Box::new(recipient)),
        // The text may be a secret key, so it is not quoted.
        Err(_) => Err("expected a public key of age, like \"age1…\"".to_owned()),
    }
}

/// Decrypts `source` to `target` with a file of identities, as `age-keygen` creates it. Returns the digest
/// of the decrypted content.
///
/// # Errors
/// `Encryption` for a wrong identity, `Changed`, `File`.
pub fn decrypt(source: File, identities: &Path, mut target: File) -> Result<Digest, StorageError> {
    let keys = quorate_limits::read_file(identities)
        .and_then(|text| IdentityFile::from_buffer(text.as_slice()));
    let keys = keys.map_err(StorageError::file(identities))?;
    let keys = keys.into_identities().map_err(encryption_error)?;
    require_short_header(&source).map_err(encryption_error)?;
    let decryptor = Decryptor::new_buffered(BufReader::new(source)).map_err(encryption_error)?;
    let keys = keys.iter().map(|key| {
        let key: &dyn Identity = &**key;
        key
    });
    let content = decryptor.decrypt(keys).map_err(encryption_error)?;
    let mut reader = DigestReader {
        inner: content,
        digester: Digester::default(),
    };
    let written = io::copy(&mut reader, &mut target).and_then(|_| target.sync_all());
    written.map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => {
            StorageError::Changed("the encrypted file is truncated or damaged".to_owned())
        }
        _ => StorageError::Encryption(format!("cannot write the decrypted file: {error}")),
    })?;
    Ok(reader.digester.finish())
}

fn require_short_header(source: &File) -> io::Result<()> {
    let mut head = vec![0; ENCRYPTION_HEADER_BYTES.most_usize()];
    let length = source.read_at(&mut head, 0)?;
    head.truncate(length);
    check_encryption_header(&head)
}

fn encryption_error(error: impl std::fmt::Display) -> StorageError {
    StorageError::Encryption(error.to_string())
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
) -> Result<T, StorageError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(StorageError::Encryption(error.to_string())))
}
