//! Adding a learner. `etcd` and `openziti` have the cases of these backends.

use super::*;

#[test]
fn raftadmin_needs_id_of_new_member() {
    let view = {
        let mut view = roomy().view();
        view.kind = Kind::Raftadmin;
        view
    };
    refused(&view, &add("10.0.0.9:7000", None), ReasonCode::IdNotGiven);
    allowed(&view, &add("10.0.0.9:7000", Some("n9")));
    // Without any input the action is offered: otherwise nobody could enter the ID.
    allowed(&view, &add("", None));
    allowed(&roomy().view(), &add("10.0.0.9:7000", None));
}

#[test]
fn possible_clone_is_refused_only_if_majority_would_end() {
    let openbao = |voters| TestCluster::voters(voters).openbao();
    for healthy in [openbao(1), openbao(2), openbao(3), openbao(5).silent("n5")] {
        warned(&healthy.view(), &fresh(), ReasonCode::MayDisplaceVoter);
    }
    let view = openbao(3).silent("n3").view();
    refused(&view, &fresh(), ReasonCode::MayDisplaceVoter);
}

#[test]
fn refusal_fits_state_of_missing_voter() {
    for kind in [Kind::Etcd, Kind::Openbao] {
        let mut cluster = TestCluster::voters(3).openbao().silent("n3");
        cluster.kind = kind;
        let mut view = cluster.view();
        for (state, step) in [
            (
                MemberState::Unreachable,
                "Start n3 again, or remove it first.",
            ),
            (MemberState::Starting, "Wait until n3 is in sync."),
            (MemberState::Sealed, "Unseal n3 first."),
            (
                MemberState::NotReplicating,
                "Resolve the issue of n3 first.",
            ),
        ] {
            view.members[2].state = state;
            let text = check(&view, &fresh()).remove(0).text;
            assert!(text.ends_with(step) && text.len() < 110, "{text}");
        }
    }
}

#[test]
fn refusal_without_quorum_names_no_voter() {
    for kind in [Kind::Etcd, Kind::Openbao] {
        let mut cluster = TestCluster::voters(5).openbao();
        cluster.kind = kind;
        let cluster = cluster.silent("n1").silent("n4").silent("n5");
        let view = cluster.names("n2", None).names("n3", None).view();
        refused(&view, &fresh(), ReasonCode::NoQuorum);
        let refusals = codes(&check(&view, &fresh()), Level::Refuse);
        for code in [ReasonCode::ClusterUnhealthy, ReasonCode::MayDisplaceVoter] {
            assert!(!refusals.contains(&code), "{refusals:?}");
        }
    }
}
