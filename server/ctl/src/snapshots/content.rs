//! The content of a snapshot as a stream: downloaded, decrypted and verified. `quorate ctl download-snapshot`.

use std::{
    io::{self, Write as _},
    path::{Path, PathBuf},
    pin::pin,
};

use age::{Decryptor, Identity, IdentityFile};
use clap::Args;
use futures::{AsyncBufRead, AsyncReadExt as _, Stream, TryStreamExt as _, future::Either, stream};
use quorate_api::{
    NoQuery,
    client::ApiClient,
    endpoints::{DownloadSnapshot, GetSnapshot},
};
use quorate_limits::{ENCRYPTION_HEADER_BYTES, check_encryption_header};
use quorate_model::TaskSnapshot;
use sha2::{Digest as _, Sha256};

use crate::{error::CtlError, exit::Exit, output, signals};

const PART_BYTES: usize = 64 * 1024;

#[derive(Clone, Debug, Default, Args)]
pub struct IdentityArgs {
    /// File with the private age key of an encrypted snapshot
    #[arg(
        id = "identity",
        long = "identity",
        env = "AGE_IDENTITY_FILE",
        value_name = "FILE"
    )]
    pub file: Option<PathBuf>,
}

impl IdentityArgs {
    /// The keys for a snapshot that is encrypted.
    pub fn read(&self) -> Result<Vec<Box<dyn Identity + Send + Sync>>, CtlError> {
        let Some(file) = &self.file else {
            let text = "the snapshot is encrypted. Name the file with its private key in --identity or AGE_IDENTITY_FILE";
            return Err(CtlError::Ended(Exit::Usage, text.to_owned()));
        };
        let doing = format!("read {}", file.display());
        let text = quorate_limits::read_file(file).map_err(cannot(&doing))?;
        let keys = IdentityFile::from_buffer(text.as_slice()).map_err(cannot(&doing))?;
        keys.into_identities().map_err(cannot(&doing))
    }
}

#[derive(Debug, Args)]
pub struct DownloadArgs {
    /// ID of the snapshot
    id: String,
    /// New file for the decrypted snapshot
    file: PathBuf,
    #[command(flatten)]
    identity: IdentityArgs,
    #[command(flatten)]
    read: crate::show::ReadArgs,
}

impl DownloadArgs {
    /// The file is private, and appears only when it is complete.
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let snapshot = describe(client, &self.id).await?;
        let mut parts = pin!(open(client, &snapshot, &self.identity).await?);
        let write = async {
            let stop = signals::stop()?;
            let mut file =
                tempfile::NamedTempFile::new_in(self.file.parent().unwrap_or(Path::new(".")))?;
            while let Some(part) = stop
                .run_until_cancelled(parts.try_next())
                .await
                .ok_or(io::ErrorKind::Interrupted)??
            {
                file.write_all(&part)?;
            }
            file.persist_noclobber(&self.file)
                .map_err(io::Error::from)?
                .sync_all()
        };
        let name = self.file.display();
        write
            .await
            .map_err(cannot(&format!("download to {name}")))?;
        if self.read.json {
            output::json(&snapshot);
        } else {
            output::print(format!("Downloaded snapshot {} to {name}.", self.id));
        }
        Ok(Exit::Done)
    }
}

/// The size and the checksum that the server lists.
pub async fn describe(client: &ApiClient, id: &str) -> Result<TaskSnapshot, CtlError> {
    let listed = client.get(&GetSnapshot { id: id.to_owned() }).await?.value;
    let content = listed
        .sha256
        .zip(listed.bytes)
        .ok_or("the cluster keeps it itself");
    let (sha256, size_bytes) = content.map_err(cannot("download the snapshot"))?;
    Ok(TaskSnapshot {
        id: id.to_owned(),
        sha256,
        size_bytes,
    })
}

/// The plain content, with a progress bar. It ends with an error unless it is that of `snapshot`.
pub async fn open(
    client: &ApiClient,
    snapshot: &TaskSnapshot,
    identity: &IdentityArgs,
) -> Result<impl Stream<Item = io::Result<Vec<u8>>> + Send + use<>, CtlError> {
    let id = snapshot.id.clone();
    let is_encrypted = client
        .get(&GetSnapshot { id: id.clone() })
        .await?
        .encrypted
        .is_some();
    let keys = is_encrypted.then(|| identity.read()).transpose()?;
    let response = client.open(&DownloadSnapshot { id }, &NoQuery {}).await?;
    let received = Box::pin(response.bytes_stream().map_err(io::Error::other)).into_async_read();
    let plain = match keys {
        None => Either::Left(received),
        Some(keys) => {
            let received = with_short_header(received).await;
            let received = received.map_err(cannot("decrypt the snapshot"))?;
            let decryptor = Decryptor::new_async_buffered(received).await;
            let keys = keys.iter().map(|key| -> &dyn Identity { &**key });
            let decrypted = decryptor.and_then(|decryptor| decryptor.decrypt_async(keys));
            let decrypted = decrypted.map_err(|error| match error {
                age::DecryptError::NoMatchingKeys => {
                    "it is for another key. Name the right file in --identity".to_owned()
                }
                other => other.to_string(),
            });
            Either::Right(decrypted.map_err(cannot("decrypt the snapshot"))?)
        }
    };
    let bar = output::progress::transfer("Copying", Some(snapshot.size_bytes));
    let start = (Box::pin(plain), Sha256::new(), bar, snapshot.clone());
    Ok(stream::try_unfold(
        start,
        |(mut plain, mut digest, bar, snapshot)| async move {
            let mut part = vec![0; PART_BYTES];
            let length = plain.read(&mut part).await?;
            part.truncate(length);
            digest.update(&part);
            bar.inc(u64::try_from(length).unwrap_or_default());
            if length > 0 && bar.position() <= snapshot.size_bytes {
                Ok(Some((part, (plain, digest, bar, snapshot))))
            } else if length == 0 && format!("{:x}", digest.finalize()) == snapshot.sha256 {
                Ok(None)
            } else {
                Err(io::Error::other(
                    "the content has another size or checksum than the snapshot",
                ))
            }
        },
    ))
}

/// All of `encrypted`, once its header has ended within the limit.
async fn with_short_header<R: AsyncBufRead + Unpin>(
    mut encrypted: R,
) -> io::Result<futures::io::Chain<futures::io::Cursor<Vec<u8>>, R>> {
    let mut head: Vec<u8> = Vec::new();
    let beginning = (&mut encrypted).take(ENCRYPTION_HEADER_BYTES.most);
    futures::io::copy_buf(beginning, &mut head).await?;
    check_encryption_header(&head)?;
    Ok(futures::io::Cursor::new(head).chain(encrypted))
}

fn cannot<E: std::fmt::Display>(doing: &str) -> impl Fn(E) -> CtlError {
    move |error| CtlError::Ended(Exit::Failed, format!("cannot {doing}: {error}"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[tokio::test]
    async fn endless_header_is_refused() {
        let endless = futures::io::BufReader::new(futures::io::repeat(b'a'));
        let error = with_short_header(endless).await.err().unwrap();
        assert!(error.to_string().contains("256 KiB"), "{error}");
    }

    #[tokio::test]
    async fn short_header_keeps_the_whole_content() {
        let file = format!("--- {}\n{}", "a".repeat(43), "b".repeat(300_000));
        let mut checked = with_short_header(file.as_bytes()).await.unwrap();
        let mut content = Vec::new();
        checked.read_to_end(&mut content).await.unwrap();
        assert!(content == file.as_bytes());
    }
}
