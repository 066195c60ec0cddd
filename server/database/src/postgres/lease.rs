//! The advisory lock that makes one instance the active one.
//!
//! PostgreSQL releases the lock when its connection ends, and the holder may not notice that. So the holder
//! acts only for [`VALID_FOR`] after it began its last successful renewal, and a successor waits longer than
//! that. Once a renewal has failed, the lease is never valid again.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{
        Arc, Weak,
        atomic::{AtomicI64, Ordering},
    },
    task::Poll,
    time::Duration,
};

use rustix::time::{ClockId, clock_gettime};
use tokio::{
    sync::{Mutex, OwnedMutexGuard, watch},
    time::Instant,
};

use super::CONNECT_TIMEOUT;
use crate::{
    Connection, Postgres, cause,
    connection::{Link, LockSession, within},
    misconfigured, query, query_as, query_scalar, schema,
};

const RENEW_EVERY: Duration = Duration::from_secs(2);
const VALID_FOR: Duration = Duration::from_secs(4);
/// From the last renewal that a successor has seen. The rest is for a request that the predecessor has sent at the last moment.
const TAKEOVER_WAIT: Duration = Duration::from_secs(5);
const RECONNECT_EVERY: Duration = Duration::from_millis(500);

/// The server ends the connection of a holder that is frozen or cut off. The settings of TCP apply if
/// that happens in the middle of a message. A statement that ran on after its client gave up would keep the
/// lock from all instances.
const SESSION_SETTINGS: &str = "SET idle_session_timeout = '6s';
    SET idle_in_transaction_session_timeout = '6s';
    SET statement_timeout = '9s';
    SET tcp_user_timeout = '6s';
    SET tcp_keepalives_idle = '2s';
    SELECT set_config('synchronous_commit', 'on', FALSE) WHERE current_setting('synchronous_commit') = 'off'";
const TRY_LOCK: &str = "SELECT pg_try_advisory_lock(1903521650, 1)";
/// It writes, so that it fails on a former primary whose synchronous replica was promoted. A pooler that
/// shares its connections would run it in a session without the lock.
const RENEW: &str = "UPDATE active_instance SET renewals = renewals + 1 WHERE term = ?
    RETURNING EXISTS (SELECT 1 FROM pg_locks WHERE locktype = 'advisory'
        AND classid = 1903521650 AND objid = 1 AND granted AND pid = pg_backend_pid())";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseState {
    Held,
    /// The database cannot be used, for this reason. As far as is known, no other instance is active.
    Lost(String),
    /// The lock is back, and nobody had it meanwhile. The holder may save what it has, and must then start
    /// again: it cannot know which of its last writes were committed.
    Regained,
    /// Another instance has been active, or the database was replaced.
    Superseded,
    Released,
}

/// Identifies one renewal of one holder.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Renewal {
    term: i64,
    number: i64,
}

/// A connection that tries to take the lock.
pub struct Candidate {
    pub connection: Connection,
    /// The holder's last renewal, and when it was first seen. By this process's clock,
    /// because the clocks of machines differ.
    seen: Option<(Renewal, Instant)>,
}

impl From<Connection> for Candidate {
    fn from(connection: Connection) -> Self {
        Self {
            connection,
            seen: None,
        }
    }
}

impl Candidate {
    async fn watch_holder(&mut self) {
        let read = query_as("SELECT term, renewals FROM active_instance");
        let read = within(CONNECT_TIMEOUT, read.fetch_one(&mut self.connection));
        // Not knowing only makes the wait longer.
        self.seen = read.await.ok().map(|(term, number)| {
            let found = Renewal { term, number };
            (found, first_seen(self.seen, found))
        });
    }
}

/// A time after the start of the renewal `found`.
fn first_seen(seen: Option<(Renewal, Instant)>, found: Renewal) -> Instant {
    let seen = seen.filter(|(known, _)| *known == found);
    seen.map_or_else(Instant::now, |(_, at)| at)
}

/// Cheap to clone. It is renewed until it is released, or until the last clone is dropped.
#[derive(Clone)]
pub struct Lease(Arc<Holder>);

struct Holder {
    postgres: Postgres,
    /// A random number for this time as the active instance.
    term: i64,
    session: Arc<Mutex<LockSession>>,
    /// Writers wait here, so that at most one of them waits for the session before a renewal.
    queue: Mutex<()>,
    /// By [`uptime_ms`].
    renewed_at: AtomicI64,
    state: watch::Sender<LeaseState>,
}

/// Unlike `Instant`, it also counts while the machine is suspended.
fn uptime_ms() -> i64 {
    let now = clock_gettime(ClockId::Boottime);
    now.tv_sec * 1_000 + now.tv_nsec / 1_000_000
}

impl Lease {
    /// Takes the lock through `candidate`, or returns that if another instance has it. Before it returns a
    /// lease, it waits until a predecessor that did not stop in order can send nothing more.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn try_acquire(
        postgres: &Postgres,
        candidate: impl Into<Candidate>,
    ) -> sqlx::Result<Result<Self, Candidate>> {
        let mut candidate = candidate.into();
        if !try_lock(&mut candidate.connection).await? {
            candidate.watch_holder().await;
            return Ok(Err(candidate));
        }
        let Candidate { connection, seen } = candidate;
        let session = LockSession {
            connection: connection.into_postgres(),
            is_abandoned: false,
        };
        let lease = Self(Arc::new(Holder {
            postgres: postgres.clone(),
            term: rand::random(),
            session: Arc::new(Mutex::new(session)),
            queue: Mutex::new(()),
            renewed_at: AtomicI64::new(0),
            state: watch::Sender::new(LeaseState::Held),
        }));
        let failed = lease.begin_term().await?;
        lease.renew().await?;
        tokio::spawn(keep(Arc::downgrade(&lease.0)));
        if let Some(last_renewal) = failed {
            tracing::warn!("taking over as soon as the last active instance can send nothing more");
            tokio::time::sleep_until(first_seen(seen, last_renewal) + TAKEOVER_WAIT).await;
        }
        Ok(Ok(lease))
    }

    /// Returns the last renewal of the predecessor, unless that has stopped in order.
    async fn begin_term(&self) -> sqlx::Result<Option<Renewal>> {
        let mut transaction = self.connection().await.into_transaction().await?;
        schema::create_common_tables(&mut transaction).await?;
        let before = query_as("DELETE FROM active_instance RETURNING term, renewals, has_stopped");
        let before: Option<(i64, i64, bool)> = before.fetch_optional(&mut *transaction).await?;
        let insert =
            query("INSERT INTO active_instance (term, renewals, has_stopped) VALUES (?, 0, 0)");
        insert.bind(self.0.term).execute(&mut *transaction).await?;
        transaction.commit().await?;
        Ok(before.and_then(|(term, number, has_stopped)| {
            (!has_stopped).then_some(Renewal { term, number })
        }))
    }

    pub(crate) async fn connection(&self) -> Connection {
        Connection::new(Link::Lock(self.session().await))
    }

    async fn session(&self) -> OwnedMutexGuard<LockSession> {
        let _first_in_queue = self.0.queue.lock().await;
        self.session_before_writers().await
    }

    async fn session_before_writers(&self) -> OwnedMutexGuard<LockSession> {
        Arc::clone(&self.0.session).lock_owned().await
    }

    /// Whether no other instance can be acting now.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let age = uptime_ms() - self.0.renewed_at.load(Ordering::Acquire);
        u128::from(age.unsigned_abs()) < VALID_FOR.as_millis()
            && *self.0.state.borrow() == LeaseState::Held
    }

    #[must_use]
    pub fn state(&self) -> LeaseState {
        self.0.state.borrow().clone()
    }

    /// Waits until the holder has to stop.
    pub async fn ended(&self) {
        let mut state = self.0.state.subscribe();
        let has_ended =
            |state: &LeaseState| !matches!(state, LeaseState::Held | LeaseState::Lost(_));
        let _sender_outlives_this = state.wait_for(has_ended).await;
    }

    /// Runs `work`, and checks the lease whenever it continues. So a process that was frozen at any of its
    /// waits does not go on. `None` if it was dropped for that reason.
    pub async fn while_valid<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        poll_fn(|context| {
            if self.is_valid() {
                work.as_mut().poll(context).map(Some)
            } else {
                Poll::Ready(None)
            }
        })
        .await
    }

    /// Lets a standby take over at once. Call it when nothing is being sent any more.
    pub async fn release(&self) {
        self.0.state.send_replace(LeaseState::Released);
        let update = query("UPDATE active_instance SET has_stopped = 1 WHERE term = ?");
        let released = within(RENEW_EVERY, async {
            let update = update.bind(self.0.term).statement?;
            self.connection()
                .await
                .run_in_transaction(update, &mut |_| Ok(()))
                .await?;
            let mut connection = self.connection().await;
            let unlocked = connection.script("SELECT pg_advisory_unlock_all()").await;
            connection.discard();
            unlocked
        });
        if let Err(error) = released.await {
            tracing::debug!(%error, "the lock ends with its connection");
        }
    }

    /// Renews it now.
    ///
    /// # Errors
    /// If the lock is lost.
    pub async fn renew(&self) -> sqlx::Result<()> {
        let mut connection = Connection::new(Link::Lock(self.session_before_writers().await));
        let began = uptime_ms();
        let renewal = query_scalar(RENEW).bind(self.0.term);
        let renewed = within(VALID_FOR, renewal.fetch_optional(&mut connection)).await;
        let renewed = renewed.and_then(|holds_lock| match holds_lock {
            Some(true) => Ok(()),
            Some(false) => Err(misconfigured(
                "the session has lost its advisory lock. Connect without transaction pooling",
            )),
            None => Err(misconfigured("the database was replaced")),
        });
        match renewed {
            Ok(()) => self.0.renewed_at.store(began, Ordering::Release),
            Err(_) => connection.discard(),
        }
        renewed
    }

    async fn is_current_term(&self, connection: &mut Connection) -> sqlx::Result<bool> {
        const UNDEFINED_TABLE: &str = "42P01";
        let term = query_scalar("SELECT term FROM active_instance");
        match term.fetch_optional(connection).await {
            Err(sqlx::Error::Database(error))
                if error.code().as_deref() == Some(UNDEFINED_TABLE) =>
            {
                Ok(false)
            }
            term => Ok(term? == Some(self.0.term)),
        }
    }

    /// Finds out what became of the lock.
    async fn reconnect(&self) -> sqlx::Result<LeaseState> {
        let mut connection = self.0.postgres.connect().await?;
        let has_lock = try_lock(&mut connection).await?;
        if !within(CONNECT_TIMEOUT, self.is_current_term(&mut connection)).await? {
            return Ok(LeaseState::Superseded);
        }
        if !has_lock {
            // For example the former session, whose commit waits for a synchronous replica.
            return Err(misconfigured(
                "another session of the database still holds the lock",
            ));
        }
        *self.session().await = LockSession {
            connection: connection.into_postgres(),
            is_abandoned: false,
        };
        Ok(LeaseState::Regained)
    }
}

async fn try_lock(connection: &mut Connection) -> sqlx::Result<bool> {
    // The settings come first, so that no session has the lock without them.
    within(CONNECT_TIMEOUT, async {
        connection.script(SESSION_SETTINGS).await?;
        query_scalar(TRY_LOCK).fetch_one(connection).await
    })
    .await
}

/// Renews the lease. Once that fails, it reconnects until it knows who has the lock.
async fn keep(holder: Weak<Holder>) {
    let mut pause = RENEW_EVERY;
    loop {
        tokio::time::sleep(pause).await;
        let Some(lease) = holder.upgrade().map(Lease) else {
            return;
        };
        let before = lease.state();
        let after = match before {
            LeaseState::Held | LeaseState::Regained => lease.renew().await.map(|()| before.clone()),
            LeaseState::Lost(_) => lease.reconnect().await,
            LeaseState::Superseded | LeaseState::Released => return,
        };
        let after = after.unwrap_or_else(|error| LeaseState::Lost(cause(&error)));
        pause = match after {
            LeaseState::Lost(_) => RECONNECT_EVERY,
            _ => RENEW_EVERY,
        };
        lease.0.state.send_if_modified(|state| {
            // It may have been released meanwhile.
            let is_new = *state == before && *state != after;
            if is_new {
                log(&after);
                *state = after;
            }
            is_new
        });
    }
}

fn log(state: &LeaseState) {
    match state {
        LeaseState::Lost(cause) => {
            tracing::error!(
                cause,
                "cannot use the database: changing nothing, but still polling and notifying"
            );
        }
        LeaseState::Regained => tracing::warn!("the database is back"),
        LeaseState::Superseded => tracing::warn!("another instance has taken over"),
        LeaseState::Held | LeaseState::Released => {}
    }
}
