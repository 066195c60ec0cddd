#![allow(clippy::unwrap_used)]

use proptest::{option, prelude::*, sample::select};

use super::*;

const MEMBERS: [&str; 3] = ["a", "b", "c"];

fn url(host: &str) -> Url {
    Url::parse(&format!("http://{host}:1")).unwrap()
}

fn known() -> KnownCluster {
    KnownCluster {
        cluster_id: Some("own".to_owned()),
        members: MEMBERS.map(|id| (id.into(), [url(id)].into())).into(),
        listed: [url("listed")].into(),
        ..KnownCluster::default()
    }
}

/// After a poll in which these members have responded. The voter `left` was removed earlier.
fn after_poll(responding: &[&str]) -> Recipients {
    let mut recipients = Recipients {
        has_reached_member: true,
        left: ["left".into()].into(),
        left_addresses: [url("left")].into(),
        ..Recipients::default()
    };
    let response = |id: &&str| NodeResponse::<()>::new(url(id), None, Answer::Answered);
    recipients.learn(
        &known(),
        &responding.iter().map(response).collect::<Vec<_>>(),
    );
    recipients
}

fn shows(cluster_id: Option<&str>, member: Option<&str>, is_active: bool) -> NodeIdentity {
    NodeIdentity {
        cluster_id: cluster_id.map(str::to_owned),
        member: member.map(MemberId::from),
        is_active,
    }
}

fn any_identity() -> impl Strategy<Value = NodeIdentity> {
    let cluster_id = option::of(select(vec!["own", "other"]));
    let member = option::of(select(vec!["a", "b", "left", "unknown"]));
    (cluster_id, member, any::<bool>())
        .prop_map(|(cluster_id, member, is_active)| shows(cluster_id, member, is_active))
}

fn any_url() -> impl Strategy<Value = Url> {
    select(vec!["a", "b", "seed", "left", "listed"]).prop_map(url)
}

proptest! {
    #[test]
    fn other_cluster_and_former_voter_get_nothing(
        identity in any_identity(),
        at in any_url(),
        responding in prop::sample::subsequence(MEMBERS.to_vec(), 0..=3),
    ) {
        let is_foreign = identity.cluster_id.as_deref() == Some("other");
        let has_left = identity.member == Some("left".into()) || (identity.member.is_none() && at == url("left"));
        prop_assert!(!(after_poll(&responding).allows(&known(), &at, &identity) && (is_foreign || has_left)));
    }

    #[test]
    fn only_addresses_of_members_get_it_while_all_respond(identity in any_identity(), at in any_url()) {
        let is_allowed = after_poll(&MEMBERS).allows(&known(), &at, &identity);
        prop_assert!(!is_allowed || [url("a"), url("b")].contains(&at));
    }
}

#[test]
fn another_address_gets_it_if_there_is_no_better_way() {
    let own = Some("own");
    for (what, responding, at, identity, is_allowed) in [
        (
            "member",
            &MEMBERS[..],
            "a",
            shows(own, Some("a"), false),
            true,
        ),
        (
            "agent without an identity",
            &MEMBERS,
            "a",
            shows(None, None, false),
            true,
        ),
        (
            "new member at an old address",
            &MEMBERS,
            "a",
            shows(own, Some("d"), true),
            true,
        ),
        (
            "stranger without a cluster",
            &MEMBERS,
            "a",
            shows(None, Some("d"), true),
            false,
        ),
        (
            "missing member at a seed",
            &["b"],
            "seed",
            shows(own, Some("a"), false),
            true,
        ),
        (
            "member that may have moved",
            &["b"],
            "listed",
            shows(own, None, false),
            true,
        ),
        (
            "standby at a seed",
            &[],
            "seed",
            shows(own, None, false),
            false,
        ),
        (
            "leader of all new members",
            &[],
            "seed",
            shows(own, Some("d"), true),
            true,
        ),
    ] {
        let found = after_poll(responding).allows(&known(), &url(at), &identity);
        assert_eq!(found, is_allowed, "{what}");
    }
}

#[test]
fn seeds_are_trusted_until_a_member_has_responded() {
    let standby = shows(Some("own"), None, false);
    let mut recipients = Recipients::default();
    assert!(recipients.allows(&KnownCluster::default(), &url("seed"), &standby));
    for (at, is_allowed) in [("seed", true), ("a", false)] {
        recipients.learn(
            &known(),
            &[NodeResponse::<()>::new(url(at), None, Answer::Answered)],
        );
        assert_eq!(
            recipients.allows(&known(), &url("seed"), &standby),
            is_allowed
        );
    }
}

#[test]
fn node_of_a_recovery_must_show_an_expected_cluster() {
    let mut recipients = after_poll(&[]);
    recipients.admit(&RecoveryNodes {
        addresses: vec!["http://new:1".to_owned()],
        cluster_ids: vec!["restored".to_owned()],
    });
    for (at, cluster_id, is_allowed) in [
        ("new", "restored", true),
        ("new", "own", true),
        ("new", "other", false),
        ("a", "restored", false),
    ] {
        let identity = shows(Some(cluster_id), Some("d"), true);
        assert_eq!(
            recipients.allows(&known(), &url(at), &identity),
            is_allowed,
            "{at} {cluster_id}"
        );
    }
}
