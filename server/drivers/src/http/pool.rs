//! Decides which connections to members stay open between polls, within one budget for all clusters.
//!
//! While few are open, each concurrent request to a member gets its own. In a large fleet they take turns on one.
//! A connection beyond the budget closes after its poll, which costs a handshake for each poll and nothing else.

use std::{
    sync::{Arc, LazyLock, Weak},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_limits::{IDLE_CONNECTIONS, OpenFiles, Slot, Slots};
use tokio::time::{sleep, timeout};

use super::connection::{Connection, Turn};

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
pub(super) struct Pool {
    cluster: String,
    budget: Budget,
    /// Then one connection carries all requests to a member.
    is_http2: bool,
    /// Oldest first.
    kept: Mutex<Vec<Kept>>,
}

/// `None` while the connection is closed.
type SharedConnection = tokio::sync::Mutex<Option<Connection>>;

struct Kept {
    origin: String,
    connection: Arc<SharedConnection>,
    used: Instant,
    idle_timeout: Duration,
    /// `None` beyond the budget.
    _slot: Option<Slot>,
}

impl Pool {
    pub fn new(cluster: &str, budget: &Budget, is_http2: bool) -> Arc<Self> {
        Arc::new(Self {
            cluster: cluster.to_owned(),
            budget: budget.clone(),
            is_http2,
            kept: Mutex::default(),
        })
    }

    /// A turn on a connection to `origin`; `None` if the request needs a connection of its own. Waits at most `wait`
    /// for another request, so that one that hangs does not hide the member's other responses.
    pub async fn turn(self: &Arc<Self>, origin: &str, wait: Duration) -> Option<Turn> {
        self.close_idle();
        let has_only_one = self.is_http2 || self.budget.is_tight();
        let first = {
            let mut kept = self.kept.lock();
            let count = kept.iter().filter(|kept| kept.origin == origin).count();
            if count == 0 || !has_only_one {
                let mut to_member = kept.iter_mut().filter(|kept| kept.origin == origin);
                let free = to_member.find_map(Kept::try_turn);
                if free.is_some() || count >= PER_MEMBER {
                    return free;
                }
                kept.push(self.keep_another(origin));
                return kept.last_mut()?.try_turn();
            }
            let first = kept.iter_mut().find(|kept| kept.origin == origin)?;
            first.used = Instant::now();
            Arc::clone(&first.connection)
        };
        timeout(wait, first.lock_owned()).await.ok()
    }

    fn keep_another(self: &Arc<Self>, origin: &str) -> Kept {
        let slot = self
            .budget
            .take_below(self.budget.most, Some(&self.cluster));
        let idle_timeout = if slot.is_some() {
            IDLE_TIMEOUT
        } else {
            BRIEF_IDLE_TIMEOUT
        };
        let connection = Arc::default();
        let (pool, watched) = (Arc::downgrade(self), Arc::downgrade(&connection));
        tokio::spawn(close_when_idle(pool, watched, idle_timeout));
        Kept {
            origin: origin.to_owned(),
            connection,
            used: Instant::now(),
            idle_timeout,
            _slot: slot,
        }
    }

    /// Requests in progress still get their responses.
    pub fn close(&self, origin: &str) {
        self.kept.lock().retain(|kept| kept.origin != origin);
    }

    fn close_idle(&self) {
        let mut kept = self.kept.lock();
        kept.retain(|kept| kept.used.elapsed() < kept.idle_timeout);
    }
}

impl Kept {
    fn try_turn(&mut self) -> Option<Turn> {
        let turn = Arc::clone(&self.connection).try_lock_owned().ok()?;
        self.used = Instant::now();
        Some(turn)
    }
}

async fn close_when_idle(pool: Weak<Pool>, connection: Weak<SharedConnection>, every: Duration) {
    while connection.strong_count() > 0 {
        sleep(every).await;
        if let Some(pool) = pool.upgrade() {
            pool.close_idle();
        }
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
    use crate::http::{
        address_policy::Resolver,
        connection::{Connector, Request, body_of},
        tests::connection,
        tls,
    };

    const WAIT: Duration = Duration::from_secs(20);

    /// Responds to each request except `/hang`, closes the connection after `/last`, and counts its connections.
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
                            if request.starts_with(b"GET /last") {
                                break;
                            }
                        }
                        drop(stream);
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

        async fn get(&self, pool: &Arc<Pool>, path: &str, wait: Duration) {
            let connector = Connector {
                tls: Arc::new(tls::client_config(&connection(), "http/1.1").unwrap()),
                is_http2: false,
                within: WAIT,
                unacknowledged: WAIT,
            };
            let request = Request {
                method: http::Method::GET,
                url: format!("{}{path}", self.origin).parse().unwrap(),
                headers: http::HeaderMap::new(),
                body: body_of(""),
            };
            let turn = pool.turn(&self.origin, wait).await;
            let sent = connector.send(request, turn, Resolver::default(), None);
            sent.await.unwrap();
        }

        /// Three requests at once.
        async fn poll(&self, pool: &Arc<Pool>) {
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
    async fn connection_that_the_member_has_closed_is_replaced() {
        let member = Member::start().await;
        let pool = Pool::new("keys", &Budget::new(1), false);
        member.get(&pool, "/last", WAIT).await;
        wait::for_some("the member closes it", WAIT.as_secs(), async || {
            (member.open() == 0).then_some(())
        })
        .await;
        sleep(Duration::from_millis(20)).await;
        member.poll(&pool).await;
        assert_eq!((member.accepted(), member.open()), (2, 1));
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
