//! A client that writes numbered keys one after the other. If a write fails, it repeats it at the next machine.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use quorate_test_base::wait;
use reqwest::RequestBuilder;
use tokio::{sync::watch, task::JoinSet};

/// Some backends never respond to a write that was lost in a change of leadership.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(100);
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// Builds the request that writes the key with this number through the machine at this origin.
pub type Writer = Box<dyn Fn(&str, usize) -> RequestBuilder + Send>;

/// When each key was acknowledged, in the order of their numbers.
type Acknowledged = Arc<Mutex<Vec<Instant>>>;

/// Stops writing when dropped.
pub struct Client {
    acknowledged: Acknowledged,
    /// The number of keys at which it pauses.
    limit: watch::Sender<usize>,
    _task: JoinSet<()>,
}

impl Client {
    pub fn start(origins: Vec<String>, writer: Writer) -> Self {
        let acknowledged = Acknowledged::default();
        let mut task = JoinSet::new();
        let limit = watch::Sender::new(usize::MAX);
        let keys = Arc::clone(&acknowledged);
        let receiver = limit.subscribe();
        task.spawn(keep_writing(origins, writer, keys, receiver));
        Self {
            acknowledged,
            limit,
            _task: task,
        }
    }

    /// All keys below this number were acknowledged.
    pub fn count(&self) -> usize {
        self.acknowledged.lock().unwrap().len()
    }

    /// Writes this many more keys, and pauses. Returns the new count.
    pub async fn write(&self, keys: usize) -> usize {
        let limit = self.count() + keys;
        self.limit.send_replace(limit);
        let has_written = async || (self.count() >= limit).then(|| self.count());
        wait::for_some("the cluster accepts writes", 90, has_written).await
    }

    /// The number of writes from `start` until now, and the longest time without one.
    pub fn writes_since(&self, start: Instant) -> (usize, Duration) {
        let mut moments = vec![start];
        let acknowledged = self.acknowledged.lock().unwrap();
        moments.extend(acknowledged.iter().copied().filter(|at| *at >= start));
        moments.push(Instant::now());
        let gaps = moments.windows(2).map(|pair| pair[1] - pair[0]);
        (moments.len() - 2, gaps.max().unwrap())
    }
}

async fn keep_writing(
    origins: Vec<String>,
    writer: Writer,
    acknowledged: Acknowledged,
    mut limit: watch::Receiver<usize>,
) {
    let mut number = 0;
    let mut machine = 0;
    loop {
        if limit.wait_for(|limit| number < *limit).await.is_err() {
            return;
        }
        let request = writer(&origins[machine], number).timeout(WRITE_TIMEOUT);
        let response = request.send().await;
        if response.is_ok_and(|response| response.status().is_success()) {
            acknowledged.lock().unwrap().push(Instant::now());
            number += 1;
            tokio::time::sleep(PAUSE).await;
        } else {
            machine = (machine + 1) % origins.len();
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}
