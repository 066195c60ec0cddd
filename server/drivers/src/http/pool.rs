//! Decides which connections to members stay open between polls, within one budget for all clusters.
//!
//! While few are open, each concurrent request to a member gets its own. In a large fleet they take turns on one.
//! A connection beyond the budget closes after its poll, which costs a handshake for each poll and nothing else.
//!
//! reqwest can neither count nor close single connections. So each one here is a client that keeps at most one.

use std::{
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_limits::{IDLE_CONNECTIONS, OpenFiles, Slot, Slots};
use reqwest::{Client, ClientBuilder};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

/// How long a connection may be idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The same beyond the budget. It is enough for a cluster that somebody views or changes.
const BRIEF_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// A poll sends up to this many requests to a member at once.
const PER_MEMBER: usize = 4;
/// From this many connections on, a member gets only one.
const PLENTY: u64 = 1_024;

/// The connections that all clusters together may keep open.
#[derive(Clone, Debug)]
pub(crate) struct Budget {
    slots: Slots,
    most: u64,
}

impl Budget {
    fn new(most: u64) -> Self {
        let slots = Slots::new(&IDLE_CONNECTIONS);
        Self { slots, most }
    }

    pub(crate) fn of_process() -> &'static Self {
        static BUDGET: LazyLock<Budget> =
            LazyLock::new(|| Budget::new(OpenFiles::allowed().for_members()));
        &BUDGET
    }

    fn is_tight(&self) -> bool {
        self.slots.in_use() >= PLENTY.min(self.most / 2)
    }

    fn take_below(&self, most: u64, cluster: Option<&str>) -> Option<Slot> {
        if self.slots.in_use() < most {
            return self.slots.take(cluster).ok();
        }
        IDLE_CONNECTIONS.count_reached();
        None
    }

    /// Event streams only make polls start sooner, so they leave half of the budget to polls.
    pub(crate) fn take_for_events(&self) -> Option<Slot> {
        self.take_below(self.most / 2, None)
    }
}

/// The connections to the members of one cluster.
#[derive(Debug)]
pub(super) struct Pool {
    cluster: String,
    budget: Budget,
    /// How many requests a connection carries at once.
    streams: usize,
    /// Oldest first.
    open: Mutex<Vec<Connection>>,
}

#[derive(Debug)]
struct Connection {
    origin: String,
    client: Client,
    turns: Arc<Semaphore>,
    used: Instant,
    /// `None` beyond the budget.
    slot: Option<Slot>,
}

/// The right to use a connection, until it is dropped.
#[derive(Debug)]
pub(super) struct Turn {
    pub client: Client,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Turn {
    /// On a new connection, which closes after the response.
    pub fn alone(builder: ClientBuilder) -> reqwest::Result<Self> {
        Ok(Self {
            client: builder.pool_max_idle_per_host(0).build()?,
            _permit: None,
        })
    }
}

impl Connection {
    const fn idle_timeout(slot: Option<&Slot>) -> Duration {
        if slot.is_some() {
            IDLE_TIMEOUT
        } else {
            BRIEF_IDLE_TIMEOUT
        }
    }

    fn try_turn(&mut self) -> Option<Turn> {
        let permit = Arc::clone(&self.turns).try_acquire_owned().ok()?;
        self.used = Instant::now();
        Some(Turn {
            client: self.client.clone(),
            _permit: Some(permit),
        })
    }
}

impl Pool {
    pub fn new(cluster: &str, budget: &Budget, is_http2: bool) -> Self {
        Self {
            cluster: cluster.to_owned(),
            budget: budget.clone(),
            streams: if is_http2 { Semaphore::MAX_PERMITS } else { 1 },
            open: Mutex::default(),
        }
    }

    /// A turn on a connection to `origin`. Waits at most `wait` for another request, so that one that hangs does
    /// not hide the member's other responses. `builder` has the settings of a new connection.
    ///
    /// # Errors
    /// If the system does not allow these settings.
    pub async fn turn(
        &self,
        origin: &str,
        wait: Duration,
        builder: impl FnOnce() -> ClientBuilder,
    ) -> reqwest::Result<Turn> {
        self.close_idle();
        let is_tight = self.budget.is_tight();
        if is_tight
            && let Some((client, turns)) = self.first_to(origin)
            && let Ok(permit) = timeout(wait, turns.acquire_owned()).await
        {
            return Ok(Turn {
                client,
                _permit: permit.ok(),
            });
        }
        let mut open = self.open.lock();
        let mut count = 0;
        for connection in open.iter_mut().filter(|known| known.origin == origin) {
            if let Some(turn) = connection.try_turn() {
                return Ok(turn);
            }
            count += 1;
        }
        if count >= if is_tight { 1 } else { PER_MEMBER } {
            return Turn::alone(builder());
        }
        let slot = self
            .budget
            .take_below(self.budget.most, Some(&self.cluster));
        let builder = builder()
            .pool_max_idle_per_host(1)
            .pool_idle_timeout(Connection::idle_timeout(slot.as_ref()));
        let turns = Arc::new(Semaphore::new(self.streams));
        let turn = Turn {
            client: builder.build()?,
            _permit: Arc::clone(&turns).try_acquire_owned().ok(),
        };
        open.push(Connection {
            origin: origin.to_owned(),
            client: turn.client.clone(),
            turns,
            used: Instant::now(),
            slot,
        });
        Ok(turn)
    }

    /// Requests in progress still get their responses.
    pub fn close(&self, origin: &str) {
        self.open.lock().retain(|known| known.origin != origin);
    }

    fn close_idle(&self) {
        self.open.lock().retain(|connection| {
            connection.used.elapsed() < Connection::idle_timeout(connection.slot.as_ref())
        });
    }

    fn first_to(&self, origin: &str) -> Option<(Client, Arc<Semaphore>)> {
        let mut open = self.open.lock();
        let first = open.iter_mut().find(|known| known.origin == origin)?;
        first.used = Instant::now();
        Some((first.client.clone(), Arc::clone(&first.turns)))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::future::join_all;
    use quorate_test_base::wait;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::*;
    use crate::http::{base_builder, tests::connection, tls};

    const WAIT: Duration = Duration::from_secs(20);

    /// Responds to each request except `/hang`, and counts its connections.
    struct Member {
        origin: String,
        accepted: Arc<AtomicUsize>,
        closed: Arc<AtomicUsize>,
    }

    impl Member {
        async fn start() -> Self {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let member = Self {
                origin: format!("http://{}", listener.local_addr().unwrap()),
                accepted: Arc::default(),
                closed: Arc::default(),
            };
            let (accepted, closed) = (Arc::clone(&member.accepted), Arc::clone(&member.closed));
            tokio::spawn(async move {
                while let Ok((mut stream, _)) = listener.accept().await {
                    accepted.fetch_add(1, Ordering::SeqCst);
                    let closed = Arc::clone(&closed);
                    tokio::spawn(async move {
                        let mut request = [0; 1_024];
                        while stream.read(&mut request).await.is_ok_and(|read| read > 0) {
                            if !request.starts_with(b"GET /hang") {
                                let _gone = stream.write_all(b"HTTP/1.1 204 OK\r\n\r\n").await;
                            }
                        }
                        closed.fetch_add(1, Ordering::SeqCst);
                    });
                }
            });
            member
        }

        fn accepted(&self) -> usize {
            self.accepted.load(Ordering::SeqCst)
        }

        fn open(&self) -> usize {
            self.accepted() - self.closed.load(Ordering::SeqCst)
        }

        async fn get(&self, pool: &Pool, path: &str, wait: Duration) {
            let tls = tls::client_config(&connection(), "http/1.1").unwrap();
            let builder = || base_builder().tls_backend_preconfigured(tls);
            let turn = pool.turn(&self.origin, wait, builder).await.unwrap();
            let request = turn.client.get(format!("{}{path}", self.origin));
            request.send().await.unwrap();
        }

        /// Three requests at once.
        async fn poll(&self, pool: &Pool) {
            join_all(["/a", "/b", "/c"].map(|path| self.get(pool, path, WAIT))).await;
        }
    }

    #[tokio::test]
    async fn small_fleet_keeps_a_connection_for_each_request() {
        let member = Member::start().await;
        let pool = Pool::new("keys", &Budget::new(100), false);
        for _ in 0..3 {
            member.poll(&pool).await;
        }
        assert_eq!((member.accepted(), member.open()), (3, 3));
    }

    #[tokio::test]
    async fn large_fleet_stays_within_its_budget() {
        let budget = Budget::new(6);
        let streams = [(); 4].map(|()| budget.take_for_events());
        assert_eq!(streams.iter().flatten().count(), 3);
        let members = join_all((0..10).map(|_| Member::start())).await;
        let pools = [(); 10].map(|()| Pool::new("keys", &budget, false));
        for (member, pool) in members.iter().zip(&pools) {
            member.poll(pool).await;
            assert_eq!(member.accepted(), 1);
        }
        let open = || members.iter().map(Member::open).sum::<usize>();
        wait::for_some("the other connections close", WAIT.as_secs(), async || {
            (open() == 3).then_some(())
        })
        .await;
        for (number, (member, pool)) in members.iter().zip(&pools).enumerate() {
            member.poll(pool).await;
            assert_eq!(member.accepted(), if number < 3 { 1 } else { 2 });
        }
        drop((pools, streams));
        assert_eq!(budget.slots.in_use(), 0);
    }

    #[tokio::test]
    async fn hanging_request_does_not_block_the_next() {
        let member = Member::start().await;
        let pool = Pool::new("keys", &Budget::new(1), false);
        tokio::select! {
            biased;
            () = member.get(&pool, "/hang", WAIT) => unreachable!(),
            () = member.get(&pool, "/a", Duration::from_millis(50)) => {}
        }
        assert_eq!(member.accepted(), 2);
    }
}
