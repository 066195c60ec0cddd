#![allow(clippy::unwrap_used)]

use quorate_model::{Kind, Role};

use super::*;

fn book(preference: Preference, pattern: Option<&str>, seeds: &[&str]) -> AddressBook {
    let connection = ConnectionSettings {
        api_address_pattern: pattern.map(str::to_owned),
        change_timeout: std::time::Duration::from_secs(1),
        ..ConnectionSettings::new(
            "tested",
            Kind::Etcd,
            seeds.iter().map(|seed| (*seed).to_owned()).collect(),
        )
    };
    AddressBook::new(&connection, preference).unwrap()
}

fn url(text: &str) -> Url {
    Url::parse(text).unwrap()
}

fn member(id: &str, address: &str) -> Member {
    Member {
        id: id.into(),
        name: id.to_owned(),
        address: address.to_owned(),
        api_address: None,
        zone: None,
        role: Role::Voter,
        wanted_role: None,
    }
}

fn three() -> Membership {
    let members = ["1", "2", "3"].map(|id| member(id, &format!("http://10.0.0.{id}:2380")));
    Membership::simple(members.to_vec())
}

fn addresses(address_book: &AddressBook) -> Vec<Option<Url>> {
    let members = three().members;
    members
        .iter()
        .map(|member| address_book.url_of(member))
        .collect()
}

#[test]
fn finds_members_without_reported_address_at_the_seeds() {
    let seeds = ["http://10.0.0.1:2379", "http://10.0.0.2:2379"];
    let mut address_book = book(Preference::Confirmed, None, &seeds);
    assert_eq!(addresses(&address_book), [None, None, None]);
    let seeds = seeds.map(url);
    address_book.learn_confirmed(&[
        ("1".into(), seeds[0].clone()),
        ("2".into(), seeds[1].clone()),
    ]);
    let [first, second] = seeds;
    assert_eq!(addresses(&address_book), [Some(first), Some(second), None]);
}

#[test]
fn prefers_reported_address_to_shared_seed() {
    let own = ["1", "2", "3"].map(|id| url(&format!("http://10.0.0.{id}:2379")));
    let shared = url("http://etcd.example:2379");
    let mut address_book = book(Preference::Confirmed, None, &[shared.as_str()]);
    address_book.learn_confirmed(&[("2".into(), shared.clone())]);
    let ids = ["1", "2", "3"].map(MemberId::from);
    let reported = ids.into_iter().zip(own.clone().map(|url| vec![url]));
    address_book.set_reported(reported);
    let targets = address_book.targets(Some(&three()));
    assert_eq!(targets.len(), 4, "{targets:?}");
    address_book.learn_confirmed(&[("2".into(), shared), ("2".into(), own[1].clone())]);
    assert_eq!(addresses(&address_book), own.map(Some));
}

#[test]
fn pattern_overrides_all_other_addresses() {
    for (address, pattern, expected) in [
        (
            "http://10.0.0.2:2380",
            "https://{host}:4001",
            "https://10.0.0.2:4001",
        ),
        (
            "10.0.0.4:8201",
            "https://{host}:8200",
            "https://10.0.0.4:8200",
        ),
        (
            "[fd00::6]:8201",
            "https://{host}:8200",
            "https://[fd00::6]:8200",
        ),
        (
            "tls:10.0.0.1:6262",
            "https://{host}:1280",
            "https://10.0.0.1:1280",
        ),
    ] {
        let mut address_book = book(Preference::Reported, Some(pattern), &[]);
        address_book.set_reported([("a".into(), vec![url("https://internal:8200")])]);
        let found = address_book.url_of(&member("a", address));
        assert_eq!(found, Some(url(expected)));
    }
}

#[test]
fn never_uses_raft_address_as_api_address() {
    let address_book = book(Preference::Reported, None, &["https://127.0.0.1:1280"]);
    assert_eq!(
        address_book.url_of(&member("a", "tls:127.0.0.1:6262")),
        None
    );
}

#[test]
fn finds_moved_member_where_it_answers() {
    let first = url("https://10.0.0.1:1280");
    let second = url("https://10.0.0.2:1280");
    let mut address_book = book(Preference::Reported, None, &[]);
    address_book.learn_confirmed(&[("c1".into(), first.clone())]);
    address_book.learn_confirmed(&[("c2".into(), first.clone())]);
    address_book.learn_confirmed(&[("c1".into(), second.clone())]);
    let at = |id: &str| address_book.url_of(&member(id, "tls:x:1"));
    assert_eq!((at("c1"), at("c2")), (Some(second), Some(first.clone())));
    assert_eq!(address_book.member_at(&first), Some("c2".into()));
}

/// Also returns the saved addresses of the three members.
fn after_restart(preference: Preference) -> (AddressBook, [Url; 3]) {
    let saved = ["1", "2", "3"].map(|id| url(&format!("http://10.0.0.{id}:8200")));
    let [one, two, three] = saved.each_ref().map(Url::as_str);
    let mut address_book = book(preference, None, &[one]);
    let by_id = serde_json::json!({ "1": one, "2": two, "3": three });
    address_book.recall(&serde_json::from_value(by_id).unwrap());
    (address_book, saved)
}

#[test]
fn saved_addresses_outlast_a_partial_report() {
    for preference in [Preference::Reported, Preference::Confirmed] {
        let (mut address_book, saved) = after_restart(preference);
        address_book.set_reported([("1".into(), vec![saved[0].clone()])]);
        address_book.recall(&MemberAddresses::default());
        assert_eq!(addresses(&address_book), saved.map(Some));
        assert_eq!(address_book.targets(Some(&three())).len(), 3);
    }
}

#[test]
fn reported_addresses_replace_saved_ones() {
    let (mut address_book, [first, _, third]) = after_restart(Preference::Reported);
    address_book.set_reported([("2".into(), vec![third.clone()])]);
    assert_eq!(addresses(&address_book), [Some(first), Some(third), None]);
}

#[test]
fn another_cluster_inherits_no_saved_addresses() {
    let (mut address_book, _) = after_restart(Preference::Reported);
    address_book.forget_members(Vec::new());
    assert_eq!(addresses(&address_book), [None, None, None]);
}

#[test]
fn pattern_of_names_drops_remembered_ip_addresses() {
    for (pattern, seed, polled) in [
        (
            "https://{host}.prod.svc:8200",
            "https://bao.prod.svc:8200",
            1,
        ),
        ("https://{host}:8200", "https://bao-0.bao-internal:8200", 1),
        ("https://{host}:8200", "https://bao.example:8200", 2),
    ] {
        let mut address_book = book(Preference::Reported, Some(pattern), &[seed]);
        address_book.remembered = vec![url("https://10.0.0.7:8200")];
        assert_eq!(address_book.targets(None).len(), polled, "{seed}");
    }
}
