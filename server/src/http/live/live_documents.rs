//! Live documents: each is rendered once per change, however many streams send it. Does not depend
//! on their content.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use quorate_control::ControlError;
use serde_json::Value;
use tokio::{sync::watch, time::Instant};
use tokio_util::sync::CancellationToken;

use crate::http::live::merge::{self, PatchFormat};

/// How often a document is rendered without a tick, because ages change by themselves.
const RENDER_EVERY: Duration = Duration::from_secs(1);
/// The pause after a rendering, as a multiple of its duration: a document usually takes at most 2% of a core.
const PAUSE_FACTOR: u32 = 50;
/// A list of thousands of clusters may take 10%, even if it is then rendered less often than [`RENDER_EVERY`].
const LEAST_PAUSE_FACTOR: u32 = 10;
const LONGEST_PAUSE: Duration = Duration::from_secs(3);
/// How often REST clients receive changes of ages alone.
const AGES_EVERY: Duration = Duration::from_secs(1);
/// The newest patches. A client that missed more receives the whole document.
const PATCHES: usize = 16;
/// How long a document stays without readers, for clients that reconnect.
const LINGER: Duration = Duration::from_secs(5);

/// Renders the current content.
pub type Render = Box<dyn Fn() -> BoxFuture<'static, Result<Value, ControlError>> + Send + Sync>;

/// Returns what changes when the content may have changed.
pub type Subscribe = Box<dyn FnOnce() -> Result<watch::Receiver<u64>, ControlError> + Send>;

/// Where a document comes from.
pub struct DocumentSource {
    /// Equal for all readers who may see the same content.
    pub key: String,
    pub format: PatchFormat,
    pub render: Render,
    /// Called after the first rendering.
    pub subscribe: Subscribe,
    /// The shortest pause between two renderings.
    pub pause: Duration,
}

/// The documents that streams send now.
pub struct LiveDocuments {
    open: Mutex<HashMap<String, Arc<LiveDocument>>>,
    closing: CancellationToken,
}

struct LiveDocument {
    content: Mutex<VersionedContent>,
    /// The version of the content; `None` once it is no longer rendered.
    version: watch::Sender<Option<u64>>,
}

struct VersionedContent {
    value: Value,
    format: PatchFormat,
    version: u64,
    changed_at: Instant,
    /// The last one leads to `version`.
    patches: VecDeque<Update>,
}

/// The lines of a server-sent event, without its ID.
#[derive(Clone)]
pub struct Update {
    /// The version that it leads to.
    pub version: u64,
    pub event: Arc<str>,
}

/// A client's position in a document.
pub struct Reader {
    document: Arc<LiveDocument>,
    version: watch::Receiver<Option<u64>>,
    /// The version that the client has.
    known: Option<u64>,
}

impl LiveDocuments {
    /// All documents end when `closing` is cancelled.
    pub fn new(closing: CancellationToken) -> Arc<Self> {
        Arc::new(Self {
            open: Mutex::default(),
            closing,
        })
    }

    /// A reader of the document, for a client that has version `known`. Renders the document first
    /// if no stream sends it yet.
    ///
    /// # Errors
    /// If it cannot be rendered.
    pub async fn read(
        self: &Arc<Self>,
        source: DocumentSource,
        known: Option<u64>,
    ) -> Result<Reader, ControlError> {
        let reader = self.open.lock().get(&source.key).map(LiveDocument::reader);
        let mut reader = match reader {
            Some(reader) => reader,
            None => {
                let value = (source.render)().await?;
                let mut ticks = (source.subscribe)()?;
                // There may have been a change since the rendering.
                ticks.mark_changed();
                let renderer = Renderer {
                    render: source.render,
                    ticks,
                    pause: source.pause,
                };
                self.open(
                    source.key,
                    LiveDocument::new(value, source.format),
                    renderer,
                )
            }
        };
        reader.known = known;
        Ok(reader)
    }

    fn open(self: &Arc<Self>, key: String, document: LiveDocument, renderer: Renderer) -> Reader {
        let mut open = self.open.lock();
        // Another stream may have opened it in the meantime.
        if let Some(document) = open.get(&key) {
            return document.reader();
        }
        let document = Arc::new(document);
        let reader = document.reader();
        open.insert(key.clone(), Arc::clone(&document));
        let registration = RemovalGuard {
            documents: Arc::clone(self),
            key,
            document,
        };
        tokio::spawn(async move {
            let closing = registration.documents.closing.clone();
            tokio::select! {
                () = registration.keep_current(renderer) => {}
                () = closing.cancelled() => {}
            }
        });
        reader
    }
}

struct Renderer {
    render: Render,
    ticks: watch::Receiver<u64>,
    pause: Duration,
}

/// Removes the document when its task ends, for whatever reason.
struct RemovalGuard {
    documents: Arc<LiveDocuments>,
    key: String,
    document: Arc<LiveDocument>,
}

impl RemovalGuard {
    /// Renders the document until it fails or nobody reads it any longer.
    async fn keep_current(&self, mut renderer: Renderer) {
        let mut last_read = Instant::now();
        loop {
            let tick = tokio::time::timeout(RENDER_EVERY, renderer.ticks.changed()).await;
            if matches!(tick, Ok(Err(_))) {
                return;
            }
            let began = Instant::now();
            match (renderer.render)().await {
                Ok(value) => self.document.publish(value),
                Err(_) => return,
            }
            let took = began.elapsed();
            let pause = (took * PAUSE_FACTOR).clamp(renderer.pause, RENDER_EVERY);
            tokio::time::sleep(pause.max((took * LEAST_PAUSE_FACTOR).min(LONGEST_PAUSE))).await;
            if self.document.version.receiver_count() > 0 {
                last_read = Instant::now();
            } else if last_read.elapsed() > LINGER && self.remove_unread() {
                return;
            }
        }
    }

    /// False if a client has just begun to read it.
    fn remove_unread(&self) -> bool {
        let mut open = self.documents.open.lock();
        let unread = self.document.version.receiver_count() == 0;
        if unread {
            open.remove(&self.key);
        }
        unread
    }
}

impl Drop for RemovalGuard {
    fn drop(&mut self) {
        let mut open = self.documents.open.lock();
        if open
            .get(&self.key)
            .is_some_and(|document| Arc::ptr_eq(document, &self.document))
        {
            open.remove(&self.key);
        }
        self.document.version.send_replace(None);
    }
}

impl LiveDocument {
    fn new(value: Value, format: PatchFormat) -> Self {
        // Random, so that the versions of an earlier document are unknown.
        let version = u64::from(rand::random::<u32>());
        Self {
            content: Mutex::new(VersionedContent {
                value,
                format,
                version,
                changed_at: Instant::now(),
                patches: VecDeque::new(),
            }),
            version: watch::Sender::new(Some(version)),
        }
    }

    fn reader(self: &Arc<Self>) -> Reader {
        Reader {
            document: Arc::clone(self),
            version: self.version.subscribe(),
            known: None,
        }
    }

    /// Notifies the readers only if something has changed that they receive.
    fn publish(&self, value: Value) {
        let mut content = self.content.lock();
        let Some(patch) = merge::patch(&content.value, &value, content.format) else {
            return;
        };
        if content.format == PatchFormat::Rest
            && content.changed_at.elapsed() < AGES_EVERY
            && merge::same_but_ages(&content.value, &value)
        {
            return;
        }
        content.value = value;
        content.version += 1;
        content.changed_at = Instant::now();
        let update = Update::new(content.version, "delta", &patch);
        content.patches.push_back(update);
        if content.patches.len() > PATCHES {
            content.patches.pop_front();
        }
        self.version.send_replace(Some(content.version));
    }
}

impl Reader {
    /// Waits until there are updates. False if the document has ended.
    pub async fn changed(&mut self) -> bool {
        // `updates` may have marked the end as seen.
        let is_current = |version: &watch::Receiver<Option<u64>>| version.borrow().is_some();
        is_current(&self.version)
            && self.version.changed().await.is_ok()
            && is_current(&self.version)
    }

    /// What the client has not received: patches, or the whole document.
    pub fn updates(&mut self) -> Vec<Update> {
        self.version.mark_unchanged();
        let content = self.document.content.lock();
        let current = content.version;
        let missed = self.known.and_then(|known| current.checked_sub(known));
        let missed = missed.and_then(|missed| usize::try_from(missed).ok());
        self.known = Some(current);
        let patches = &content.patches;
        match missed.and_then(|missed| patches.len().checked_sub(missed)) {
            Some(first) => patches.range(first..).cloned().collect(),
            None => vec![Update::new(current, "snapshot", &content.value)],
        }
    }
}

impl Update {
    fn new(version: u64, name: &str, data: &Value) -> Self {
        let event = format!("event: {name}\ndata: {data}\n\n").into();
        Self { version, event }
    }
}

#[cfg(test)]
mod tests;
