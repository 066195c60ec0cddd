//! Limits downloads in number, in disk space and in time, and stops one when its user loses the
//! permission.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use axum::{
    body::{Body, Bytes},
    http::StatusCode,
};
use futures::{
    StreamExt as _,
    future::{BoxFuture, ready},
    stream::once,
};
use quorate_limits::{DOWNLOAD_BYTES, DOWNLOADS, Slot, Slots};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _},
    sync::mpsc,
    time::{Instant, sleep, timeout},
};
use tokio_stream::wrappers::ReceiverStream;

use crate::http::guards::problems::HttpError;

/// Timeout for a client that reads nothing at all.
const STALLED: Duration = Duration::from_secs(60);
/// Maximum duration of a download.
const LONGEST: Duration = Duration::from_secs(60 * 60);
/// How often the client's permission is checked.
const CHECK_EVERY: Duration = Duration::from_secs(2);
const CHUNK: usize = 64 * 1024;

/// Whether the client may have the file at this moment.
pub type PermissionCheck = Box<dyn Fn() -> BoxFuture<'static, bool> + Send + Sync>;

/// The downloads in progress. Cheap to clone.
#[derive(Clone)]
pub struct Downloads {
    slots: Slots,
    disk_bytes: Arc<AtomicU64>,
    stalled: Duration,
}

impl Default for Downloads {
    fn default() -> Self {
        Self {
            slots: Slots::new(&DOWNLOADS),
            disk_bytes: Arc::default(),
            stalled: STALLED,
        }
    }
}

impl Downloads {
    /// Takes a slot. Call this before the file is created, because without a free slot the download is
    /// refused. The slot counts towards the share of `person`.
    ///
    /// # Errors
    /// `too-many-downloads`.
    pub fn take_slot(&self, person: &str) -> Result<DownloadSlot, HttpError> {
        Ok(DownloadSlot {
            _slot: self.slots.take(Some(person)).map_err(|_| too_many())?,
            disk_bytes: Arc::clone(&self.disk_bytes),
            bytes: 0,
            stalled: self.stalled,
        })
    }
}

/// One download in progress; frees its slot and its disk space when dropped.
pub struct DownloadSlot {
    _slot: Slot,
    disk_bytes: Arc<AtomicU64>,
    bytes: u64,
    stalled: Duration,
}

impl Drop for DownloadSlot {
    fn drop(&mut self) {
        self.disk_bytes.fetch_sub(self.bytes, Ordering::SeqCst);
    }
}

impl DownloadSlot {
    /// Streams a file of `bytes` bytes. The connection is broken off when the client loses the
    /// permission, reads nothing for a minute, or takes an hour in total.
    ///
    /// # Errors
    /// `too-many-downloads` if there is no room for it next to the downloads in progress.
    pub fn body(
        mut self,
        file: impl AsyncRead + Send + Unpin + 'static,
        bytes: u64,
        check_permission: PermissionCheck,
    ) -> Result<Body, HttpError> {
        let others = self.disk_bytes.fetch_add(bytes, Ordering::SeqCst);
        self.bytes = bytes;
        if others > 0 && others.saturating_add(bytes) > DOWNLOAD_BYTES.most {
            DOWNLOAD_BYTES.count_reached();
            return Err(too_many());
        }
        let (chunks, taken) = mpsc::channel(2);
        let whole = Arc::new(AtomicBool::new(false));
        let is_whole = Arc::clone(&whole);
        // Not in the body itself: without a client that reads it, it would no longer check
        // anything.
        tokio::spawn(async move {
            if check_permission().await {
                tokio::select! {
                    is_complete = send(file, &chunks, self.stalled) => whole.store(is_complete, Ordering::SeqCst),
                    () = until_refused(check_permission) => {
                        tracing::info!("stopped a download: its client lost the permission");
                    }
                    () = sleep(LONGEST) => {
                        tracing::info!("stopped a download that took too long");
                    }
                }
            }
            drop(chunks);
            drop(self);
        });
        // Without the error, a client would take a truncated compressed body for complete.
        let end = once(async move {
            let broken_off = || Err(io::Error::other("the download was interrupted"));
            (!is_whole.load(Ordering::SeqCst)).then(broken_off)
        });
        let end = end.filter_map(ready);
        Ok(Body::from_stream(ReceiverStream::new(taken).chain(end)))
    }
}

async fn until_refused(check_permission: PermissionCheck) {
    loop {
        sleep(CHECK_EVERY).await;
        if !check_permission().await {
            return;
        }
    }
}

/// Returns true once the whole file was sent.
async fn send(
    mut file: impl AsyncRead + Unpin,
    chunks: &mpsc::Sender<io::Result<Bytes>>,
    stalled: Duration,
) -> bool {
    loop {
        let mut chunk = Vec::with_capacity(CHUNK);
        let chunk = match file.read_buf(&mut chunk).await {
            Ok(0) => return true,
            Ok(_) => Ok(Bytes::from(chunk)),
            Err(error) => Err(error),
        };
        let failed = chunk.is_err();
        let began = Instant::now();
        match timeout(stalled, chunks.send(chunk)).await {
            Ok(Ok(())) if !failed => {}
            Ok(_) => return false,
            Err(_late) => {
                let waited = began.elapsed().as_secs();
                tracing::info!(
                    waited,
                    "stopped a download because its client does not read"
                );
                return false;
            }
        }
    }
}

fn too_many() -> HttpError {
    HttpError::new(
        StatusCode::SERVICE_UNAVAILABLE,
        "too-many-downloads",
        "Too many files are being downloaded at the moment.",
        "Try again in a minute, or download a smaller part of the log.",
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn always() -> PermissionCheck {
        Box::new(|| Box::pin(ready(true)))
    }

    #[tokio::test]
    async fn complete_download_frees_its_slot() {
        let downloads = Downloads::default();
        let content: Vec<u8> = (0..200_000_u32).flat_map(u32::to_be_bytes).collect();
        let length = u64::try_from(content.len()).unwrap();
        let slot = downloads.take_slot("anna").unwrap();
        let body = slot
            .body(io::Cursor::new(content.clone()), length, always())
            .unwrap();
        assert_eq!(downloads.disk_bytes.load(Ordering::SeqCst), length);
        let taken = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        assert!(taken == content);
        until_free(&downloads).await;
    }

    #[tokio::test]
    async fn stalled_download_frees_its_slot() {
        let downloads = Downloads {
            stalled: Duration::from_millis(20),
            ..Downloads::default()
        };
        let slot = downloads.take_slot("anna").unwrap();
        let body = slot.body(tokio::io::repeat(7), 7, always()).unwrap();
        until_free(&downloads).await;
        drop(body);
    }

    #[tokio::test]
    async fn large_download_is_allowed_only_alone() {
        let downloads = Downloads::default();
        let slot = downloads.take_slot("anna").unwrap();
        let body = slot.body(tokio::io::repeat(7), 1 << 40, always()).unwrap();
        let second = downloads.take_slot("anna").unwrap();
        assert!(second.body(tokio::io::empty(), 1, always()).is_err());
        drop(body);
        until_free(&downloads).await;
    }

    #[tokio::test]
    async fn limits_downloads_in_total_and_per_person() {
        let downloads = Downloads::default();
        let share = DOWNLOADS.share.unwrap().most;
        let of = |number: u64| format!("person {}", number / share);
        let slots = (0..DOWNLOADS.most).map(|number| downloads.take_slot(&of(number)));
        let slots: Vec<DownloadSlot> = slots.map(Result::unwrap).collect();
        assert!(downloads.take_slot("anna").is_err());
        drop(slots);
        let annas: Vec<_> = (0..=share).map(|_| downloads.take_slot("anna")).collect();
        assert!(annas.last().unwrap().is_err(), "more than a share");
        assert!(downloads.take_slot("bob").is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn download_breaks_off_when_right_is_lost() {
        let downloads = Downloads::default();
        let checks = Arc::new(AtomicU64::new(0));
        let counted = Arc::clone(&checks);
        let check_permission: PermissionCheck = Box::new(move || {
            let before = counted.fetch_add(1, Ordering::SeqCst);
            Box::pin(ready(before < 3))
        });
        let slot = downloads.take_slot("anna").unwrap();
        let body = slot
            .body(tokio::io::repeat(7), 7, check_permission)
            .unwrap();
        let mut taken = body.into_data_stream();
        let mut last = taken.next().await.unwrap();
        while last.is_ok() {
            sleep(Duration::from_millis(100)).await;
            last = taken.next().await.unwrap();
        }
        assert_eq!(checks.load(Ordering::SeqCst), 4);
        until_free(&downloads).await;
    }

    async fn until_free(downloads: &Downloads) {
        let free = async {
            while downloads.slots.in_use() > 0 || downloads.disk_bytes.load(Ordering::SeqCst) > 0 {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(Duration::from_secs(90), free).await.unwrap();
    }
}
