//! openraft's test suite for log stores and state machines, and additional cases.

use openraft::{
    StorageError,
    testing::log::{StoreBuilder, Suite},
};
use quorate_demo::{LogStore, Machine, types::TypeConfig};
use tempfile::TempDir;

struct InAFolder;

impl StoreBuilder<TypeConfig, LogStore, Machine, TempDir> for InAFolder {
    async fn build(&self) -> Result<(TempDir, LogStore, Machine), StorageError<TypeConfig>> {
        let dir = TempDir::new().unwrap();
        let log = LogStore::open(dir.path()).unwrap();
        let machine = Machine::open(dir.path()).unwrap();
        Ok((dir, log, machine))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stores_pass_the_openraft_test_suite() {
    Suite::test_all(InAFolder).await.unwrap();
}
