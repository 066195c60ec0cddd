#![allow(clippy::unwrap_used)]

use quorate_model::{Kind, Secret};
use quorate_test_base::wait;

use super::*;

/// Reports the token it was created with, and how many fallback addresses it received. A poll returns
/// the cluster ID of the lineage as the program.
struct TestDriver(String, usize);

#[async_trait]
impl Driver for TestDriver {
    async fn confirm_replication(
        &self,
        _members: &[MemberId],
        _writes: Writes,
        _deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        None
    }

    async fn poll(&self, _: Depth, context: &PollContext, _: Duration) -> Observation {
        Observation {
            program: context.lineage.cluster_id.clone(),
            ..empty_observation(Kind::Agent)
        }
    }

    async fn apply(&self, _: &Step, _: &SnapshotTarget) -> Applied {
        Applied::Unknown {
            exchange: Exchange::default(),
            text: String::new(),
        }
    }

    fn group(&self, group: &str) -> Option<Arc<dyn Driver>> {
        let group = Self(format!("{} in {group}", self.0), 0);
        Some(Arc::new(group))
    }

    async fn test_restart(&self, _test: RestartTest) -> bool {
        false
    }

    async fn instance(&self, _member: &MemberId, _deadline: Duration) -> Option<String> {
        None
    }

    async fn traffic(&self, _deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        Vec::new()
    }

    async fn is_listening(&self, _address: &str, _deadline: Duration) -> bool {
        false
    }

    async fn port_state(&self, _address: &str, _deadline: Duration) -> Option<PortState> {
        None
    }

    async fn probe(&self, _api_address: &str, _deadline: Duration) -> NodeProbe {
        NodeProbe::default()
    }

    fn admit(&self, _nodes: &quorate_driver_api::RecoveryNodes) {}

    async fn read_lock(&self) -> Result<LockReading, LockError> {
        Err(LockError::Unavailable)
    }

    async fn write_lock(
        &self,
        _last: &LockReading,
        _record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        Err(LockError::Unavailable)
    }

    async fn log_in_at(&self, _api_address: &str, _deadline: Duration) {}

    fn credential_created_at(&self) -> Option<Timestamp> {
        None
    }

    fn cluster_id(&self) -> Option<String> {
        None
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        None
    }

    fn groups(&self) -> Option<Arc<std::sync::RwLock<GroupTable>>> {
        None
    }

    async fn diagnose(&self, _context: &PollContext) -> Vec<Diagnosis> {
        vec![Diagnosis {
            ok: true,
            code: self.0.clone(),
            text: self.1.to_string(),
            hint: None,
            seed: None,
        }]
    }
}

fn test_driver(connection: ConnectionSettings) -> Result<Arc<dyn Driver>, ConnectError> {
    let token = connection.token.unwrap();
    match token.reveal() {
        "unusable" => Err(ConnectError::Seed {
            seed: "x".to_owned(),
        }),
        token => Ok(Arc::new(TestDriver(
            token.to_owned(),
            connection.remembered.len(),
        ))),
    }
}

fn connection(token: &str) -> ConnectionSettings {
    ConnectionSettings {
        token: Some(Secret::new(token)),
        change_timeout: Duration::from_secs(1),
        ..ConnectionSettings::new("blue", Kind::Agent, Vec::new())
    }
}

const EVERY: Duration = Duration::from_millis(2);

fn start(read: ReadConnection, create: CreateDriver) -> Arc<ReloadingDriver> {
    let mut files = Files::new(read, create);
    let connected = files.connect_first().unwrap();
    ReloadingDriver::start(Kind::Agent, files, connected, EVERY)
}

async fn uses(driver: &dyn Driver, token: &str) {
    let is_used = async || {
        driver
            .diagnose(&PollContext::default())
            .await
            .first()
            .unwrap()
            .code
            == token
    };
    wait::until("the token is used", wait::seconds(30).every_ms(2), is_used).await;
}

#[tokio::test]
async fn reloaded_driver_gets_known_member_addresses() {
    let file = Arc::new(Mutex::new("first"));
    let shared = Arc::clone(&file);
    let read: ReadConnection = Box::new(move || Ok(connection(*shared.lock())));
    let driver = start(read, test_driver);
    let context = PollContext {
        fallback: Some(vec!["http://10.0.0.1:1".parse().unwrap()]),
        ..PollContext::default()
    };
    driver.poll(Depth::Complete, &context, EVERY).await;
    *file.lock() = "second";
    uses(&*driver, "second").await;
    assert_eq!(driver.diagnose(&PollContext::default()).await[0].text, "1");
}

#[tokio::test]
async fn group_driver_uses_reloaded_token() {
    let file = Arc::new(Mutex::new("first"));
    let shared = Arc::clone(&file);
    let read: ReadConnection = Box::new(move || Ok(connection(*shared.lock())));
    let driver = start(read, test_driver);
    let group = driver.group("7").unwrap();
    uses(&*group, "first in 7").await;
    *file.lock() = "second";
    uses(&*group, "second in 7").await;
}

#[tokio::test]
async fn unusable_credentials_are_retried() {
    use std::sync::atomic::{AtomicU32, Ordering};
    static TRIES: AtomicU32 = AtomicU32::new(0);
    fn third_time(connection: ConnectionSettings) -> Result<Arc<dyn Driver>, ConnectError> {
        let token = connection.token.as_ref().unwrap().reveal().to_owned();
        if token == "second" && TRIES.fetch_add(1, Ordering::Relaxed) < 2 {
            return Err(ConnectError::Seed {
                seed: "x".to_owned(),
            });
        }
        test_driver(connection)
    }
    let tokens = Mutex::new(["first"].into_iter());
    let read: ReadConnection =
        Box::new(move || Ok(connection(tokens.lock().next().unwrap_or("second"))));
    let driver = start(read, third_time);
    uses(&*driver, "second").await;
    assert_eq!(TRIES.load(Ordering::Relaxed), 3);
}

#[tokio::test]
async fn reloads_valid_token_and_ignores_invalid_one() {
    let file = Arc::new(Mutex::new(Ok("first".to_owned())));
    let reads = Arc::new(Mutex::new(0));
    let shared = Arc::clone(&file);
    let counted = Arc::clone(&reads);
    let read = move || {
        *counted.lock() += 1;
        shared
            .lock()
            .clone()
            .map(|token: String| connection(&token))
    };
    let driver = start(Box::new(read), test_driver);
    uses(&*driver, "first").await;
    *file.lock() = Ok("second".to_owned());
    uses(&*driver, "second").await;
    for invalid in [Ok("unusable".to_owned()), Err("it is gone".to_owned())] {
        *file.lock() = invalid;
        let before = *reads.lock();
        while *reads.lock() < before + 3 {
            tokio::time::sleep(EVERY).await;
        }
        uses(&*driver, "second").await;
    }
    *file.lock() = Ok("third".to_owned());
    uses(&*driver, "third").await;
}

#[tokio::test]
async fn group_waits_for_first_readable_token() {
    let file = Arc::new(Mutex::new(Err("it is gone".to_owned())));
    let shared = Arc::clone(&file);
    let read: ReadConnection = Box::new(move || shared.lock().clone().map(connection));
    let driver = start(read, test_driver);
    let group = driver.group("7").unwrap();
    let note = quorate_model::Note::CredentialUnreadable {
        why: "it is gone".to_owned(),
        has_earlier: false,
    };
    assert_eq!(group.observe(EVERY).await.notes, [note]);
    *file.lock() = Ok("first");
    driver.cluster.read_files();
    uses(&*group, "first in 7").await;
}

#[tokio::test]
async fn group_driver_gets_the_lineage() {
    let driver = start(Box::new(|| Ok(connection("first"))), test_driver);
    let mut context = PollContext::default();
    context.lineage.cluster_id = Some("known".to_owned());
    let group = driver.group("7").unwrap();
    let observation = group.poll(Depth::Complete, &context, EVERY).await;
    assert_eq!(observation.program.as_deref(), Some("known"));
}
