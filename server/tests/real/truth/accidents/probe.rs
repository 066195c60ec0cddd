//! A client that writes new keys through every member all the time, and records which ones are acknowledged.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use reqwest::RequestBuilder;
use tokio::task::JoinSet;

const WRITE_TIMEOUT: Duration = Duration::from_millis(1_500);
const PAUSE: Duration = Duration::from_millis(200);
/// The probe may notice this much later than Quorate that the cluster works again.
pub const GRACE: Duration = Duration::from_secs(2);

/// Builds the request that writes a key through one member.
pub type Writer = Box<dyn Fn(&str) -> RequestBuilder + Send>;

/// An acknowledged write.
struct Write {
    member: usize,
    key: String,
    at: Instant,
}

struct State {
    writers: [Option<Writer>; 3],
    /// The oldest first.
    writes: Vec<Write>,
}

/// Stops writing when dropped.
pub struct Probe {
    state: Arc<Mutex<State>>,
    _tasks: JoinSet<()>,
}

impl Probe {
    pub fn start(writers: [Option<Writer>; 3]) -> Self {
        let writes = Vec::new();
        let state = Arc::new(Mutex::new(State { writers, writes }));
        let mut tasks = JoinSet::new();
        for member in 0..3 {
            tasks.spawn(keep_writing(Arc::clone(&state), member));
        }
        Self {
            state,
            _tasks: tasks,
        }
    }

    /// A restarted member may have another address.
    pub fn set_writers(&self, writers: [Option<Writer>; 3]) {
        self.state.lock().unwrap().writers = writers;
    }

    pub fn acknowledged(&self) -> u64 {
        u64::try_from(self.state.lock().unwrap().writes.len()).unwrap()
    }

    pub fn has_written_within(&self, period: Duration) -> bool {
        let state = self.state.lock().unwrap();
        state
            .writes
            .last()
            .is_some_and(|write| write.at.elapsed() < period)
    }

    /// The last key of each member that took a write within `period` before the last write of all. So each
    /// side of a split cluster has one.
    pub fn newest_keys(&self, period: Duration) -> Vec<String> {
        let state = self.state.lock().unwrap();
        let Some(last) = state.writes.last() else {
            return Vec::new();
        };
        let newest =
            (0..3).filter_map(|member| state.writes.iter().rfind(|write| write.member == member));
        let recent = newest.filter(|write| last.at - write.at < period);
        recent.map(|write| write.key.clone()).collect()
    }

    /// Whether all writes had failed for longer than `period` at that moment, and continued to fail.
    pub fn was_failing(&self, moment: Instant, period: Duration) -> bool {
        let state = self.state.lock().unwrap();
        let is_near = |write: &Write| write.at + period >= moment && write.at <= moment + GRACE;
        moment.elapsed() >= GRACE && !state.writes.iter().any(is_near)
    }
}

async fn keep_writing(state: Arc<Mutex<State>>, member: usize) {
    for number in 0..u64::MAX {
        let key = format!("probe-{member}-{number}");
        let request = {
            let state = state.lock().unwrap();
            state.writers[member].as_ref().map(|writer| writer(&key))
        };
        if let Some(request) = request {
            let response = request.timeout(WRITE_TIMEOUT).send().await;
            if response.is_ok_and(|response| response.status().is_success()) {
                let mut state = state.lock().unwrap();
                let at = Instant::now();
                state.writes.push(Write { member, key, at });
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}
