//! Sends live documents over server-sent events: a snapshot, then merge patches, until the client
//! disconnects, Quorate stops or the user may no longer see them.

use std::{convert::Infallible, time::Duration};

use axum::{
    body::Body,
    http::{HeaderValue, StatusCode},
    response::Response,
};
use bytes::Bytes;
use futures::future::{BoxFuture, select_all};
use quorate_control::{ControlError, Operator, Viewer};
use quorate_limits::{Full, Slot};
use quorate_model::Timestamp;
use tokio::{sync::mpsc, time::MissedTickBehavior};
use tokio_stream::wrappers::ReceiverStream;

use crate::http::{guards::problems::HttpError, live::live_documents::Reader, state::Console};

/// How often the user's access is checked and the time is sent without an update. Clients notice by
/// it that the connection works.
const PULSE: Duration = Duration::from_secs(1);
/// Maximum number of queued messages per client; after that, the stream waits and then sends what
/// was missed.
const AHEAD: usize = 4;

/// Why a stream ends.
#[derive(Debug)]
pub enum End {
    /// The last event contains this reason, so that the client does not reconnect.
    SignedOut,
    /// The document was removed or cannot be rendered. The client reconnects and gets the error.
    Broken,
}

impl From<ControlError> for End {
    fn from(error: ControlError) -> Self {
        match error {
            ControlError::NotSignedIn | ControlError::Suspended => Self::SignedOut,
            _ => Self::Broken,
        }
    }
}

/// Checks that the user may still see the documents.
pub type CheckAccess = Box<dyn Fn() -> BoxFuture<'static, Result<(), End>> + Send + Sync>;

/// What a stream sends.
pub struct StreamContent {
    /// At least one, each with its position in the request.
    pub documents: Vec<(usize, Reader)>,
    pub ids: Ids,
    pub check_access: CheckAccess,
    /// They count as viewers while the stream is open.
    pub viewers: Vec<Viewer>,
    /// What the stream uses of the limits.
    pub slots: Vec<Slot>,
}

/// How events are identified.
pub enum Ids {
    /// Increasing, from the last one that the client has received.
    Counted(u64),
    /// By the version of the document, and its position in the request.
    Versions,
}

/// Takes a slot for a stream, before any work is done for it.
pub fn take_slot(console: &Console, operator: &Operator) -> Result<Slot, HttpError> {
    let slot = console.streams.take(Some(&operator.key()));
    slot.map_err(too_many)
}

/// A response that streams `content`, after the events in `first`.
pub fn open(console: &Console, content: StreamContent, first: String) -> Response {
    let (sender, receiver) = mpsc::channel(AHEAD);
    let console = console.clone();
    tokio::spawn(async move {
        tokio::select! {
            () = send(&console, content, first, &sender) => {}
            () = sender.closed() => {}
            () = console.closing.cancelled() => {}
        }
    });
    let mut response = Response::new(Body::from_stream(ReceiverStream::new(receiver)));
    for (name, value) in [
        ("content-type", "text/event-stream"),
        ("cache-control", "no-cache"),
        // Proxies that buffer responses would delay events.
        ("x-accel-buffering", "no"),
    ] {
        let value = HeaderValue::from_static(value);
        response.headers_mut().insert(name, value);
    }
    response
}

type Sender = mpsc::Sender<Result<Bytes, Infallible>>;

async fn send(console: &Console, mut content: StreamContent, first: String, sender: &Sender) {
    let mut is_open = first.is_empty() || sender.send(Ok(first.into())).await.is_ok();
    let mut pulse = tokio::time::interval(PULSE);
    pulse.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // Without the database, the client reconnects and gets the reason.
    while is_open && console.control.is_active() {
        match (content.check_access)().await {
            Ok(()) => {}
            Err(End::Broken) => return,
            Err(End::SignedOut) => {
                let id = content.ids.next(0);
                let event = format!("id: {id}\nevent: signed-out\ndata: {{}}\n\n");
                let _gone = sender.send(Ok(event.into())).await;
                return;
            }
        }
        let updates = content.updates();
        if !updates.is_empty() {
            is_open = sender.send(Ok(updates.into())).await.is_ok();
        }
        let changes = content
            .documents
            .iter_mut()
            .map(|(_, reader)| Box::pin(reader.changed()));
        let is_current = tokio::select! {
            (is_current, ..) = select_all(changes) => Some(is_current),
            _ = pulse.tick() => None,
        };
        is_open &= match is_current {
            Some(is_current) => is_current,
            None => {
                let event = content.pulse(console.control.now());
                sender.send(Ok(event.into())).await.is_ok()
            }
        };
    }
}

impl StreamContent {
    /// The events that the client has not received.
    fn updates(&mut self) -> String {
        let mut events = String::new();
        for (page, reader) in &mut self.documents {
            for update in reader.updates() {
                let id = self.ids.next(update.version);
                events.push_str(&format!("id: {id}\n"));
                if let Ids::Versions = self.ids {
                    events.push_str(&format!("page: {page}\n"));
                }
                events.push_str(&update.event);
            }
        }
        events
    }

    /// Shows that the connection works; for pages, with the time.
    fn pulse(&self, now: Timestamp) -> String {
        match self.ids {
            Ids::Counted(_) => ":\n\n".to_owned(),
            Ids::Versions => {
                let now = now.unix_ms();
                format!("id: 0\nevent: delta\ndata: {{\"now\":{now}}}\n\n")
            }
        }
    }
}

impl Ids {
    fn next(&mut self, version: u64) -> u64 {
        match self {
            Self::Counted(last) => {
                *last = last.saturating_add(1);
                *last
            }
            Self::Versions => version,
        }
    }
}

pub fn too_many(full: Full) -> HttpError {
    let what = match full {
        Full::All => "Too many open pages receive live updates.",
        Full::Share => "You have too many open pages with live updates.",
    };
    HttpError::new(
        StatusCode::SERVICE_UNAVAILABLE,
        "too-many-streams",
        what,
        "Close pages that you do not need. Until then, this page works without live updates.",
    )
}
