#![allow(clippy::unwrap_used)]

use quorate_model::{Kind, Secret};
use quorate_test_support::wait;

use super::*;

/// Reports the token it was created with, and how many fallback addresses it received.
struct TestDriver(String, Mutex<usize>);

#[async_trait]
impl Driver for TestDriver {
    fn kind(&self) -> Kind {
        Kind::Agent
    }

    async fn confirm_replication(
        &self,
        _members: &[MemberId],
        _deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        None
    }

    async fn poll(&self, _: Depth, _: Duration) -> Observation {
        std::future::pending().await
    }

    async fn apply(&self, _: &Step, _: &SnapshotTarget) -> Applied {
        Applied::Unknown {
            exchange: quorate_drivers::Exchange::default(),
            text: String::new(),
        }
    }

    fn set_fallback_addresses(&self, addresses: &[Url]) {
        *self.1.lock() = addresses.len();
    }

    fn group(&self, group: &str) -> Option<Arc<dyn Driver>> {
        let group = Self(format!("{} in {group}", self.0), Mutex::default());
        Some(Arc::new(group))
    }

    async fn diagnose(&self) -> Vec<Diagnosis> {
        vec![Diagnosis {
            ok: true,
            code: self.0.clone(),
            text: self.1.lock().to_string(),
            hint: None,
            seed: None,
        }]
    }
}

fn test_driver(connection: Connection) -> Result<Arc<dyn Driver>, ConnectError> {
    let token = connection.token.unwrap();
    match token.reveal() {
        "unusable" => Err(ConnectError::Seed {
            seed: "x".to_owned(),
        }),
        token => Ok(Arc::new(TestDriver(token.to_owned(), Mutex::default()))),
    }
}

fn connection(token: &str) -> Connection {
    Connection {
        token: Some(Secret::new(token)),
        change_timeout: Duration::from_secs(1),
        ..Connection::new("blue", Kind::Agent, Vec::new())
    }
}

async fn uses(driver: &dyn Driver, token: &str) {
    let is_used = async || driver.diagnose().await.first().unwrap().code == token;
    wait::until("the token is used", wait::seconds(30).every_ms(2), is_used).await;
}

#[tokio::test]
async fn reloaded_driver_gets_known_member_addresses() {
    let file = Arc::new(Mutex::new("first"));
    let shared = Arc::clone(&file);
    let read: Read = Box::new(move || Ok(connection(*shared.lock())));
    let every = Duration::from_millis(2);
    let driver =
        ReloadingDriver::every(every, Files::new(read, test_driver), Kind::Agent, &[]).unwrap();
    driver.set_fallback_addresses(&["http://10.0.0.1:1".parse().unwrap()]);
    *file.lock() = "second";
    uses(&*driver, "second").await;
    assert_eq!(driver.diagnose().await[0].text, "1");
}

#[tokio::test]
async fn group_driver_uses_reloaded_token() {
    let file = Arc::new(Mutex::new("first"));
    let shared = Arc::clone(&file);
    let read: Read = Box::new(move || Ok(connection(*shared.lock())));
    let every = Duration::from_millis(2);
    let driver =
        ReloadingDriver::every(every, Files::new(read, test_driver), Kind::Agent, &[]).unwrap();
    let group = driver.group("7").unwrap();
    uses(&*group, "first in 7").await;
    *file.lock() = "second";
    uses(&*group, "second in 7").await;
}

#[tokio::test]
async fn unusable_credentials_are_retried() {
    use std::sync::atomic::{AtomicU32, Ordering};
    static TRIES: AtomicU32 = AtomicU32::new(0);
    fn third_time(connection: Connection) -> Result<Arc<dyn Driver>, ConnectError> {
        let token = connection.token.as_ref().unwrap().reveal().to_owned();
        if token == "second" && TRIES.fetch_add(1, Ordering::Relaxed) < 2 {
            return Err(ConnectError::Seed {
                seed: "x".to_owned(),
            });
        }
        test_driver(connection)
    }
    let tokens = Mutex::new(["first"].into_iter());
    let read: Read = Box::new(move || Ok(connection(tokens.lock().next().unwrap_or("second"))));
    let every = Duration::from_millis(2);
    let driver =
        ReloadingDriver::every(every, Files::new(read, third_time), Kind::Agent, &[]).unwrap();
    uses(&*driver, "second").await;
    assert_eq!(TRIES.load(Ordering::Relaxed), 3);
}

#[tokio::test]
async fn reloads_valid_token_and_ignores_invalid_one() {
    let file = Arc::new(Mutex::new(Ok("first".to_owned())));
    let reads = Arc::new(Mutex::new(0));
    let (shared, counted) = (Arc::clone(&file), Arc::clone(&reads));
    let read = move || {
        *counted.lock() += 1;
        shared
            .lock()
            .clone()
            .map(|token: String| connection(&token))
    };
    let every = Duration::from_millis(2);
    let driver = ReloadingDriver::every(
        every,
        Files::new(Box::new(read), test_driver),
        Kind::Agent,
        &[],
    )
    .unwrap();
    uses(&*driver, "first").await;
    *file.lock() = Ok("second".to_owned());
    uses(&*driver, "second").await;
    for invalid in [Ok("unusable".to_owned()), Err("it is gone".to_owned())] {
        *file.lock() = invalid;
        let before = *reads.lock();
        while *reads.lock() < before + 3 {
            tokio::time::sleep(every).await;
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
    let read: Read = Box::new(move || shared.lock().clone().map(connection));
    let every = Duration::from_millis(2);
    let driver =
        ReloadingDriver::every(every, Files::new(read, test_driver), Kind::Agent, &[]).unwrap();
    let group = driver.group("7").unwrap();
    let note = quorate_model::Note::CredentialUnreadable {
        why: "it is gone".to_owned(),
        has_earlier: false,
    };
    assert_eq!(group.poll(Depth::Complete, every).await.notes, [note]);
    *file.lock() = Ok("first");
    driver.read_files();
    uses(&*group, "first in 7").await;
}

#[test]
fn driver_follows_read_only_of_cluster_and_server() {
    let read = |server: bool, cluster: bool| {
        let text = format!(
            "read_only = {server}\n[[clusters]]\nname = \"blue\"\nkind = \"etcd\"\n\
             seeds = [\"http://127.0.0.1:1\"]\nread_only = {cluster}"
        );
        let configuration = crate::configuration::Configuration::parse(&text, []).unwrap();
        reader(&configuration.clusters[0])
    };
    let mut files = Files::new(read(false, false), |_| test_driver(connection("token")));
    files.connect_first().unwrap();
    for (server, cluster, is_replaced) in [
        (false, true, true),
        (true, false, false),
        (false, false, true),
    ] {
        files.read = read(server, cluster);
        assert_eq!((files.read)().unwrap().read_only, server || cluster);
        assert_eq!(files.connect_again(None).is_some(), is_replaced);
    }
}
