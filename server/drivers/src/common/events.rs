//! Follows the event streams of members, so that the next poll can start immediately.
//!
//! An event only signals that something changed; the poll finds out what.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use quorate_limits::EVENT_STREAMS;
use tokio::{
    sync::watch,
    task::AbortHandle,
    time::{Instant, sleep},
};
use url::Url;

use crate::http::Budget;

const FIRST_PAUSE: Duration = Duration::from_millis(250);
/// How long to wait before trying again without permission for the events, or without a free connection.
const DENIED_PAUSE: Duration = Duration::from_secs(120);

/// Reads the events of one backend.
pub(crate) trait EventSource: Clone + Send + Sync + 'static {
    /// The longest pause before connecting again.
    const LONGEST_PAUSE: Duration;

    /// Connects to `url`, and sends a signal for each event until the connection ends.
    fn listen(&self, url: &Url, signal: &Signal) -> impl Future<Output = StreamEnd> + Send;
}

/// How a connection ended.
pub(crate) enum StreamEnd {
    ConnectFailed,
    Denied,
    /// Events could be received until then.
    Disconnected,
}

/// Makes Quorate poll now.
#[derive(Clone)]
pub(crate) struct Signal(Arc<watch::Sender<u64>>);

impl Signal {
    pub fn send(&self) {
        self.0.send_modify(|count| *count = count.wrapping_add(1));
    }
}

/// One task for each followed address. Dropping this ends them.
pub(crate) struct Followers<S: EventSource> {
    pub source: S,
    signal: Signal,
    tasks: Mutex<BTreeMap<Url, AbortHandle>>,
}

impl<S: EventSource> Followers<S> {
    pub fn new(source: S) -> Self {
        Self {
            source,
            signal: Signal(Arc::new(watch::Sender::new(0))),
            tasks: Mutex::default(),
        }
    }

    /// Changes with each signal.
    pub fn pushes(&self) -> watch::Receiver<u64> {
        self.signal.0.subscribe()
    }

    /// Follows exactly these addresses from now on, up to the limit: each one needs a connection.
    pub fn follow(&self, mut urls: BTreeSet<Url>) {
        if let Some(first) = urls.iter().nth(EVENT_STREAMS.most_usize()).cloned() {
            EVENT_STREAMS.count_reached();
            drop(urls.split_off(&first));
        }
        let mut tasks = self.tasks.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.retain(|url, task| {
            let stays = urls.contains(url);
            if !stays {
                task.abort();
            }
            stays
        });
        for url in urls {
            tasks.entry(url.clone()).or_insert_with(|| {
                tokio::spawn(follow(self.source.clone(), url, self.signal.clone())).abort_handle()
            });
        }
    }
}

impl<S: EventSource> Drop for Followers<S> {
    fn drop(&mut self) {
        self.follow(BTreeSet::new());
    }
}

async fn follow<S: EventSource>(source: S, url: Url, signal: Signal) {
    let _connection = loop {
        match Budget::of_process().take_for_events() {
            Some(slot) => break slot,
            None => sleep(DENIED_PAUSE).await,
        }
    };
    let longer = |pause: Duration| (pause * 2).min(S::LONGEST_PAUSE);
    let mut pause = FIRST_PAUSE;
    loop {
        let began = Instant::now();
        pause = match source.listen(&url, &signal).await {
            StreamEnd::Denied => DENIED_PAUSE,
            StreamEnd::Disconnected => {
                // The end of a stream is a signal too: the member may have just died.
                signal.send();
                let lasted = began.elapsed() > S::LONGEST_PAUSE;
                if lasted { FIRST_PAUSE } else { longer(pause) }
            }
            StreamEnd::ConnectFailed => longer(pause),
        };
        sleep(pause).await;
    }
}
