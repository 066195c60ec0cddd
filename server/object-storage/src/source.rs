//! A file on its way to a storage: read and encrypted piece by piece, so that no copy of it needs memory or
//! disk space.

use std::{
    fs::File,
    io::{self, BufWriter, Write},
    path::Path,
};

use bytes::Bytes;
use tokio::{sync::mpsc, task::JoinHandle};

use crate::{
    Recipients, StorageError,
    digest::{Digest, DigestReader, Digester},
};

const PIECE_BYTES: usize = 256 * 1024;
/// Pieces that wait for the upload.
const WAITING_PIECES: usize = 4;

pub(crate) struct Source {
    pieces: mpsc::Receiver<Bytes>,
    reading: JoinHandle<Result<Digest, StorageError>>,
}

impl Source {
    /// Starts to read `file`, encrypted if there are recipients.
    pub(crate) fn open(file: &Path, recipients: Option<&Recipients>) -> Self {
        let (sender, pieces) = mpsc::channel(WAITING_PIECES);
        let (file, recipients) = (file.to_owned(), recipients.cloned());
        let reading = tokio::task::spawn_blocking(move || read(&file, recipients.as_ref(), sender));
        Self { pieces, reading }
    }

    /// `None` at the end, also after an error, which `finish` returns.
    pub(crate) async fn next(&mut self) -> Option<Bytes> {
        self.pieces.recv().await
    }

    /// The digest of the whole file before it was encrypted.
    pub(crate) async fn finish(self) -> Result<Digest, StorageError> {
        let failed = |error: tokio::task::JoinError| StorageError::Storage(error.to_string());
        self.reading.await.map_err(failed)?
    }
}

fn read(
    file: &Path,
    recipients: Option<&Recipients>,
    sender: mpsc::Sender<Bytes>,
) -> Result<Digest, StorageError> {
    let encryptor = recipients.map(Recipients::encryptor).transpose()?;
    let mut reader = DigestReader {
        inner: File::open(file).map_err(StorageError::file(file))?,
        digester: Digester::default(),
    };
    let mut output = BufWriter::with_capacity(PIECE_BYTES, PieceWriter(sender));
    let copy = || -> io::Result<()> {
        match encryptor {
            Some(encryptor) => {
                let mut encrypted = encryptor.wrap_output(output)?;
                io::copy(&mut reader, &mut encrypted)?;
                encrypted.finish()?.flush()
            }
            None => {
                io::copy(&mut reader, &mut output)?;
                output.flush()
            }
        }
    };
    copy().map_err(StorageError::file(file))?;
    Ok(reader.digester.finish())
}

struct PieceWriter(mpsc::Sender<Bytes>);

impl Write for PieceWriter {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        // The upload has ended with an error.
        let ended = |_| io::ErrorKind::BrokenPipe;
        self.0
            .blocking_send(Bytes::copy_from_slice(piece))
            .map_err(ended)?;
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
