//! The history of a cluster is saved when Quorate stops, and `quorate check` starts from it.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use quorate_control::{Settings, diagnose};
use quorate_model::{ClusterView, IssueCode, Kind};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::{stored::Part, wait};

use crate::fixture::{Fixture, WAIT_LIMIT, settings};

/// A race between the stop and the last write would lose at least one of this many.
const STOPS: usize = 10;

/// Appends entries, and returns the leader's index once Quorate has polled it.
async fn write(fixture: &Fixture) -> u64 {
    let index = |view: &ClusterView| {
        let leader = view.leader.member.as_ref();
        view.members
            .iter()
            .find(|member| Some(&member.id) == leader)?
            .applied_index
    };
    let before = fixture.wait_for_view(|view| index(view).is_some()).await;
    let after = index(&before).unwrap() + 5;
    fixture.cluster.write(5);
    fixture
        .wait_for_view(|view| index(view) == Some(after))
        .await;
    after
}

async fn saved_index(directory: &Path) -> u64 {
    let mut connection = Part::Store.connect(directory).await;
    let select = quorate_database::query_scalar::<String>("SELECT summary FROM clusters");
    let summary = select.fetch_one(&mut connection).await.unwrap();
    connection.close().await.unwrap();
    let summary: serde_json::Value = serde_json::from_str(&summary).unwrap();
    summary["data"]["history"]["highest"]["index"]
        .as_u64()
        .unwrap()
}

#[tokio::test]
async fn every_stop_saves_the_last_position() {
    let mut directory = tempfile::tempdir().unwrap();
    let mut cluster = SimulatedCluster::healthy(3, 0);
    for _ in 0..STOPS {
        let fixture = Fixture::again(directory, cluster).await;
        let index = write(&fixture).await;
        (directory, cluster) = fixture.stop().await;
        assert_eq!(saved_index(directory.path()).await, index);
    }
}

/// Quorate does not restore the history of the kind `simulated`.
fn register_as_real(settings: &mut Settings) {
    settings.clusters[0].registration.kind = Kind::Agent;
}

/// The files of the store, with their content.
fn store_files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    paths
        .filter(|path| path.to_string_lossy().contains("quorate.db"))
        .filter_map(|path| Some((path.clone(), fs::read(path).ok()?)))
        .collect()
}

/// It compares the store's files.
mod sqlite {
    use super::*;

    #[tokio::test]
    async fn check_finds_lower_index_and_writes_nothing() {
        let fixture = Fixture::with(SimulatedCluster::healthy(3, 0), register_as_real).await;
        write(&fixture).await;
        let (directory, _) = fixture.stop().await;
        let before = wait::for_some("the write-ahead file is gone", WAIT_LIMIT, async || {
            let files = store_files(directory.path());
            (files.len() == 1).then_some(files)
        })
        .await;

        let mut restored = settings(directory.path(), &SimulatedCluster::healthy(3, 0));
        register_as_real(&mut restored);
        let diagnoses = diagnose(&restored.clusters, directory.path()).await;
        let mut issues = diagnoses.clusters[0].issues.iter();
        assert!(
            issues.any(|issue| issue.code == IssueCode::DataWentBack),
            "{diagnoses:#?}"
        );
        let after = store_files(directory.path());
        assert!(after == before, "{:?}", after.keys());
    }
}
