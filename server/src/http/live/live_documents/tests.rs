#![allow(clippy::unwrap_used)]

use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::json;

use super::*;

const PAUSE: Duration = Duration::from_millis(20);

/// A document of 500 rows that tests change.
struct GroupTable {
    documents: Arc<LiveDocuments>,
    rows: Arc<Mutex<Vec<Value>>>,
    renderings: Arc<AtomicU64>,
    ticks: watch::Sender<u64>,
}

impl GroupTable {
    fn new() -> Self {
        let row = |number: u64| json!({"name": format!("c{number}"), "lag": 0, "age_ms": 10});
        Self {
            documents: LiveDocuments::new(CancellationToken::new()),
            rows: Arc::new(Mutex::new((0..500).map(row).collect())),
            renderings: Arc::default(),
            ticks: watch::Sender::new(0),
        }
    }

    async fn read(&self, known: Option<u64>) -> Reader {
        let rows = Arc::clone(&self.rows);
        let renderings = Arc::clone(&self.renderings);
        let ticks = self.ticks.subscribe();
        let source = DocumentSource {
            key: "fleet".to_owned(),
            format: PatchFormat::Page,
            render: Box::new(move || {
                renderings.fetch_add(1, Ordering::Relaxed);
                let document = json!({ "fleet": *rows.lock() });
                Box::pin(async move { Ok(document) })
            }),
            subscribe: Box::new(move || Ok(ticks)),
            pause: PAUSE,
        };
        self.documents.read(source, known).await.unwrap()
    }

    /// Changes a field of one row, and waits until the document was rendered again. Returns the
    /// number of renderings.
    async fn change(&self, row: usize, field: &str, value: u64) -> u64 {
        tokio::time::sleep(PAUSE * 2).await;
        let before = self.renderings.load(Ordering::Relaxed);
        self.rows.lock()[row][field] = value.into();
        self.ticks.send_modify(|tick| *tick += 1);
        tokio::time::sleep(PAUSE * 2).await;
        self.renderings.load(Ordering::Relaxed) - before
    }
}

#[tokio::test(start_paused = true)]
async fn all_readers_share_one_rendering_of_a_change() {
    let fleet = GroupTable::new();
    let mut readers = Vec::new();
    for _ in 0..250 {
        let mut reader = fleet.read(None).await;
        assert_eq!(reader.updates().len(), 1);
        readers.push(reader);
    }
    assert_eq!(fleet.change(17, "lag", 3).await, 1);
    for reader in &mut readers {
        assert!(reader.changed().await);
        let [update] = reader.updates().try_into().ok().unwrap();
        let data = r#"{"fleet":{"17":{"lag":3}}}"#;
        assert_eq!(&*update.event, format!("event: delta\ndata: {data}\n\n"));
    }
}

#[tokio::test(start_paused = true)]
async fn poll_without_visible_change_sends_nothing() {
    let fleet = GroupTable::new();
    let mut reader = fleet.read(None).await;
    reader.updates();
    assert_eq!(fleet.change(17, "age_ms", 450).await, 1);
    assert!(!reader.version.has_changed().unwrap());
    assert!(reader.updates().is_empty());
}

#[tokio::test(start_paused = true)]
async fn end_of_a_document_reaches_its_readers() {
    let fleet = GroupTable::new();
    let mut reader = fleet.read(None).await;
    fleet.documents.closing.cancel();
    tokio::time::sleep(PAUSE).await;
    // Reading updates must not hide it.
    reader.updates();
    assert!(!reader.changed().await);
}

#[tokio::test(start_paused = true)]
async fn reconnected_client_receives_only_what_it_missed() {
    let fleet = GroupTable::new();
    let mut reader = fleet.read(None).await;
    let known = reader.updates()[0].version;
    drop(reader);
    fleet.change(1, "lag", 1).await;
    fleet.change(2, "lag", 2).await;
    let mut again = fleet.read(Some(known)).await;
    let versions: Vec<u64> = again
        .updates()
        .iter()
        .map(|update| update.version)
        .collect();
    assert_eq!(versions, [known + 1, known + 2]);
    for unknown in [known - 1, known + 9] {
        let updates = fleet.read(Some(unknown)).await.updates();
        assert!(updates[0].event.starts_with("event: snapshot"));
    }
    // Without readers it is no longer rendered.
    drop(again);
    tokio::time::sleep(LINGER * 2).await;
    assert!(fleet.documents.open.lock().is_empty());
}
