//! Accepting a cluster that has replaced the known one.

use super::*;

#[test]
fn only_a_replaced_cluster_is_accepted() {
    let action = Action::AcceptCluster;
    refused(
        &TestCluster::voters(3).view(),
        &action,
        ReasonCode::NotReplaced,
    );
    let note = Note::ClusterReplaced {
        cluster_id: "new".to_owned(),
        addresses: Vec::new(),
    };
    let cluster = TestCluster::voters(3)
        .silent("n1")
        .silent("n2")
        .silent("n3");
    let mut view = cluster.note(note).view();
    view.read_only = true;
    let codes: Vec<_> = check(&view, &action)
        .iter()
        .map(|check| (check.code, check.level))
        .collect();
    assert_eq!(codes, [(ReasonCode::OtherCluster, Level::Warn)]);
    // So a preview for one cluster does not accept another.
    assert_eq!(
        view.revision.map(|revision| revision.0).as_deref(),
        Some("new")
    );
}
