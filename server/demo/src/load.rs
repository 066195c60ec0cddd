//! A light write load: the leader writes continuously, so that the demo shows activity.

use std::time::Duration;

use futures::future::join_all;
use quorate_agent_openraft::RequestCounter;
use tokio::time::{Instant, sleep_until, timeout};

use crate::{
    machine::{Machine, Raft},
    types::Command,
};

/// Bounds of the interval between batches of writes. A node wakes up no more often than it writes.
const SHORTEST_TICK: Duration = Duration::from_millis(50);
const LONGEST_TICK: Duration = Duration::from_secs(1);
/// Maximum writes per batch.
const PORTION: u64 = 2_000;
/// The load cycles through this many keys, so that the state stays small.
const KEYS: u64 = 1_000;

/// Writes until the node stops.
pub async fn run(raft: Raft, machine: Machine, requests: RequestCounter) {
    let (mut last, mut owed_us, mut number) = (Instant::now(), 0_u64, 0_u64);
    loop {
        let tick = LONGEST_TICK / machine.load().max(1);
        sleep_until(last + tick.max(SHORTEST_TICK)).await;
        let passed = u64::try_from(last.elapsed().as_micros()).unwrap_or(0);
        last = Instant::now();
        if !raft.is_leader() {
            owed_us = 0;
            continue;
        }
        // Due writes, in millionths.
        owed_us = owed_us.saturating_add(passed.saturating_mul(machine.load().into()));
        let count = (owed_us / 1_000_000).min(PORTION);
        owed_us %= 1_000_000;
        let writes = (0..count).map(|offset| {
            let at = number.wrapping_add(offset);
            requests.count_write();
            raft.client_write(Command::Set {
                key: format!("load-{:03}", at % KEYS),
                value: at.to_string(),
            })
        });
        // Failed writes do not matter: no client requested them.
        let _ = timeout(Duration::from_secs(2), join_all(writes)).await;
        number = number.wrapping_add(count);
    }
}
