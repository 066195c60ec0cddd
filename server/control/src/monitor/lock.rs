//! Keeps the lock in a cluster as the open changes and grants need it, and notices that of another Quorate.
//!
//! The lock is written only for work that the audit log records, so it has no entries of its own.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use quorate_domain::{preflight, text};
use quorate_driver_api::{LOCK_TTL, LockError, LockReading};
use quorate_model::{Check, Level, LockRecord, LockState, ReasonCode};
use tokio::{sync::Notify, time::Instant};

use super::{ClusterMonitor, Monitor};
use crate::base::new_id;

const RENEW_EVERY: Duration = Duration::from_secs(LOCK_TTL.as_secs() / 3);
/// While somebody may wait for the lock of another Quorate.
const WATCH_EVERY: Duration = Duration::from_secs(1);
/// A free lock, while somebody views the cluster. OpenBao logs two lines for each reading.
const VIEWED_EVERY: Duration = Duration::from_secs(15);
const FIRST_RETRY: Duration = Duration::from_millis(200);
/// How long a change or a grant tries again, for example after an election.
const TAKE_WITHIN: Duration = Duration::from_secs(5);
/// How long a preview waits for the lock, and how old a reading may be for it.
const PREVIEW_WAIT: Duration = Duration::from_secs(1);
/// OpenBao allows 512 bytes for each value.
const MEMBERS_BYTES: usize = 500;

/// This Quorate, as its locks name it.
pub(crate) struct LockHolder {
    host: String,
    process: String,
}

impl LockHolder {
    pub(crate) fn new() -> Self {
        let host = quorate_limits::read_text("/proc/sys/kernel/hostname").unwrap_or_default();
        Self {
            host: host.trim().to_owned(),
            process: new_id(),
        }
    }
}

/// What a monitor knows about the lock of its cluster.
#[derive(Default)]
pub(crate) struct ClusterLock {
    /// The IDs of the work that needs the lock, each with whether it is a grant.
    claims: Mutex<BTreeMap<String, bool>>,
    /// Held from a read until the write that is based on it.
    written_at: tokio::sync::Mutex<Option<Instant>>,
    read_at: Mutex<Option<Instant>>,
    /// When the last reading began, whatever its result.
    tried_at: Mutex<Option<Instant>>,
    /// The credential may not read the lock, or the backend has none. Only work and previews try again.
    is_unreadable: AtomicBool,
    /// The last write was denied, which no read shows.
    is_write_denied: AtomicBool,
    needs_update: Notify,
}

impl ClusterLock {
    fn state_if_free(&self) -> LockState {
        if self.is_write_denied.load(Ordering::Relaxed) {
            LockState::Denied
        } else {
            LockState::Available
        }
    }

    pub(super) fn request_update(&self) {
        self.needs_update.notify_one();
    }

    /// Whether this process has yet to find out who holds the lock.
    pub(super) fn is_unknown(&self) -> bool {
        self.read_at.lock().is_none() && !self.is_unreadable.load(Ordering::Relaxed)
    }

    /// Whether to look for the lock of another Quorate after a poll. Its grant may explain why the cluster
    /// `has_worsened`.
    pub(super) fn is_reading_due(&self, is_viewed: bool, has_worsened: bool) -> bool {
        let tried_at = *self.tried_at.lock();
        let is_old = tried_at.is_none_or(|at| at.elapsed() >= VIEWED_EVERY);
        !self.is_unreadable.load(Ordering::Relaxed) && (has_worsened || (is_viewed && is_old))
    }
}

/// A change or a request for maintenance needs the lock until this is dropped. A granted maintenance needs none:
/// its reservations keep the lock.
pub(crate) struct LockClaim {
    service: Monitor,
    cluster: Arc<ClusterMonitor>,
    work: String,
}

impl LockClaim {
    /// Takes the lock, or confirms that it is still held. Returns whether it is; without a usable lock, work goes on.
    ///
    /// # Errors
    /// The refusal, if another Quorate holds the lock or the cluster does not respond.
    pub(crate) async fn hold(&self) -> Result<bool, Check> {
        let until = Instant::now() + TAKE_WITHIN;
        let held = loop {
            match self.service.update_lock(&self.cluster).await {
                Ok(()) => break Ok(true),
                Err(LockError::Unavailable | LockError::Denied) => return Ok(false),
                Err(LockError::Failed(why)) if Instant::now() >= until => {
                    let text = text::cannot_lock(&why);
                    break Err(Check::new(Level::Refuse, ReasonCode::NoLock, text));
                }
                Err(LockError::Failed(_)) => tokio::time::sleep(FIRST_RETRY).await,
            }
        };
        let view = self.cluster.view(self.service.core.now());
        let refusal = preflight::check_lock(&view).filter(|check| check.level == Level::Refuse);
        refusal.map_or(held, Err)
    }

    /// Like [`LockClaim::hold`], and the lock no longer ends if Quorate dies.
    pub(crate) async fn hold_as_grant(&self) -> Result<bool, Check> {
        let work = self.work.clone();
        self.cluster.lock.claims.lock().insert(work, true);
        self.hold().await
    }
}

impl Drop for LockClaim {
    fn drop(&mut self) {
        self.cluster.lock.claims.lock().remove(&self.work);
        self.cluster.lock.request_update();
    }
}

impl Monitor {
    /// `work`: the ID of a change or a maintenance.
    pub(crate) fn claim_lock(&self, cluster: &Arc<ClusterMonitor>, work: &str) -> LockClaim {
        cluster.lock.claims.lock().insert(work.to_owned(), false);
        // So that it is renewed.
        cluster.lock.request_update();
        LockClaim {
            service: self.clone(),
            cluster: Arc::clone(cluster),
            work: work.to_owned(),
        }
    }

    /// Brings the cluster's view up to date for a preview. Only a [`LockClaim`] gives certainty.
    pub(crate) async fn refresh_lock(&self, cluster: &ClusterMonitor) {
        let is_recent = cluster
            .lock
            .read_at
            .lock()
            .is_some_and(|at| at.elapsed() < PREVIEW_WAIT);
        if is_recent && cluster.lock_state() == LockState::Available {
            return;
        }
        let reading = tokio::time::timeout(PREVIEW_WAIT, self.read_lock(cluster)).await;
        if matches!(reading, Ok(Ok((reading, _))) if reading.record.is_some()) {
            cluster.lock.request_update();
        }
    }

    /// Deletes the lock of another Quorate, if `is_meant`.
    pub(crate) async fn clear_lock(
        &self,
        cluster: &ClusterMonitor,
        is_meant: impl Fn(&LockRecord) -> bool,
    ) -> Result<(), LockError> {
        let _turn = cluster.lock.written_at.lock().await;
        let (reading, is_other) = self.read_lock(cluster).await?;
        if is_other && reading.record.as_ref().is_some_and(is_meant) {
            cluster.client.write_lock(&reading, None).await?;
            cluster.set_lock_state(LockState::Available);
        }
        cluster.lock.request_update();
        Ok(())
    }

    /// Never ends. The first round removes what an earlier process has left.
    pub(super) async fn keep_lock(&self, cluster: &ClusterMonitor) {
        let mut retry = FIRST_RETRY;
        loop {
            let updated = self.update_lock(cluster).await;
            let pause = match (&updated, cluster.lock_state()) {
                (Err(LockError::Failed(_)), _) => Some(retry),
                (_, LockState::HeldByOther(_)) if cluster.is_in_use() => Some(WATCH_EVERY),
                (_, LockState::HeldByOther(_)) => Some(RENEW_EVERY),
                _ => self.wanted_lock(cluster).map(|_| RENEW_EVERY),
            };
            retry = match updated {
                Err(LockError::Failed(_)) => (retry * 2).min(RENEW_EVERY),
                _ => FIRST_RETRY,
            };
            let requested = cluster.lock.needs_update.notified();
            match pause {
                Some(pause) => drop(tokio::time::timeout(pause, requested).await),
                None => requested.await,
            }
        }
    }

    async fn update_lock(&self, cluster: &ClusterMonitor) -> Result<(), LockError> {
        let mut written_at = cluster.lock.written_at.lock().await;
        if cluster.state.read().work.is_recovering() {
            return Err(LockError::Unavailable);
        }
        let (reading, is_other) = self.read_lock(cluster).await?;
        let wanted = self.wanted_lock(cluster);
        let is_renewal_due = wanted.as_ref().is_some_and(|wanted| !wanted.is_grant)
            && written_at.is_none_or(|at| at.elapsed() >= RENEW_EVERY);
        let may_write = !is_other && !cluster.registration().read_only && self.core.is_active();
        if may_write && (reading.record != wanted || is_renewal_due) {
            let began = Instant::now();
            let written = cluster.client.write_lock(&reading, wanted.as_ref()).await;
            let is_denied = written == Err(LockError::Denied);
            cluster
                .lock
                .is_write_denied
                .store(is_denied, Ordering::Relaxed);
            cluster.set_lock_state(cluster.lock.state_if_free());
            written?;
            *written_at = Some(began);
        }
        Ok(())
    }

    /// Also returns whether another Quorate holds it.
    async fn read_lock(&self, cluster: &ClusterMonitor) -> Result<(LockReading, bool), LockError> {
        *cluster.lock.tried_at.lock() = Some(Instant::now());
        let reading = cluster.client.read_lock().await;
        let is_unreadable = matches!(reading, Err(LockError::Denied | LockError::Unavailable));
        cluster
            .lock
            .is_unreadable
            .store(is_unreadable, Ordering::Relaxed);
        let reading = reading.inspect_err(|error| match error {
            LockError::Denied => cluster.set_lock_state(LockState::Denied),
            LockError::Unavailable => cluster.set_lock_state(LockState::Available),
            LockError::Failed(_) => {}
        })?;
        let mut state = cluster.lock.state_if_free();
        if let Some(record) = &reading.record
            && !self.is_own_lock(cluster, record).await?
        {
            state = LockState::HeldByOther(record.clone());
        }
        let is_other = matches!(state, LockState::HeldByOther(_));
        cluster.set_lock_state(state);
        *cluster.lock.read_at.lock() = Some(Instant::now());
        Ok((reading, is_other))
    }

    /// The database decides, because a restart or a standby continues the work of another process. A restored copy of
    /// this installation knows only the work from before its backup.
    async fn is_own_lock(
        &self,
        cluster: &ClusterMonitor,
        record: &LockRecord,
    ) -> Result<bool, LockError> {
        // A second name for the cluster must not delete the lock of the first.
        if record.cluster != cluster.name().as_str() && !cluster.registration().read_only {
            return Ok(false);
        }
        if record.process == self.lock_holder.process {
            return Ok(true);
        }
        let is_known = self.cluster_table.has_work(&record.work).await;
        is_known.map_err(|error| LockError::Failed(error.to_string()))
    }

    fn wanted_lock(&self, cluster: &ClusterMonitor) -> Option<LockRecord> {
        let reservations = cluster.state.read().work.maintenance.clone();
        let mut claims = cluster.lock.claims.lock().clone();
        let granted = reservations.iter().filter(|stop| stop.until.is_some());
        claims.extend(granted.map(|stop| (stop.id.clone(), true)));
        // A grant first, and the oldest: the newest may not be saved yet.
        let (work, is_grant) = claims.into_iter().min_by_key(|(_, is_grant)| !is_grant)?;
        let ids: Vec<&str> = reservations
            .iter()
            .map(|stop| stop.member.as_str())
            .collect();
        let mut members = ids.join(",");
        members.truncate(members.floor_char_boundary(MEMBERS_BYTES));
        Some(LockRecord {
            host: self.lock_holder.host.clone(),
            process: self.lock_holder.process.clone(),
            cluster: cluster.name().to_string(),
            work,
            members,
            is_grant,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_lock_is_read_only_for_viewers_and_after_trouble() {
        let lock = ClusterLock::default();
        assert!(!lock.is_reading_due(false, false));
        assert!(lock.is_reading_due(true, false));
        *lock.tried_at.lock() = Some(Instant::now());
        assert!(!lock.is_reading_due(true, false));
        assert!(lock.is_reading_due(false, true));
        lock.is_unreadable.store(true, Ordering::Relaxed);
        assert!(!lock.is_reading_due(true, true));
    }
}
