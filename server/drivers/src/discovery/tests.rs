#![allow(clippy::unwrap_used, clippy::panic)]

use super::*;

fn url(text: &str) -> Url {
    origin(text).unwrap()
}

fn answer(addresses: &[&str]) -> Result<SourceAnswer, SourceError> {
    let addresses = addresses.iter().map(|text| url(text)).collect();
    Ok(SourceAnswer::new(addresses, Duration::ZERO))
}

fn discovered(shared: &Shared) -> Vec<String> {
    let nodes = shared.discovered_nodes().into_iter();
    nodes.map(|node| node.address).collect()
}

#[test]
fn failing_source_keeps_its_last_answer() {
    let each = vec![
        SourceState {
            addresses: vec![url("https://a:1")],
            ..SourceState::default()
        },
        SourceState::default(),
    ];
    let seed = Seed::parse("srv:_raft._tcp.example").unwrap();
    let Seed::Service(service) = seed else {
        panic!("{seed:?}")
    };
    let shared = Shared {
        entries: vec![
            SeedEntry::Fixed(url("https://a:1")),
            SeedEntry::Source(SeedSource::Service(service, None)),
        ],
        states: Mutex::new(SourceStates {
            current: merge_addresses(&each),
            each,
        }),
        queried: watch::Sender::new(0),
    };
    assert!(shared.notes().is_empty());
    shared.learn(1, Err(SourceError::NoName));
    let kept = |shared: &Shared| match shared.notes().as_slice() {
        [Note::SourceFailed { kept, why, .. }] => (*kept, why.contains("NXDOMAIN")),
        other => panic!("{other:?}"),
    };
    assert_eq!(kept(&shared), (0, true));
    shared.learn(1, answer(&["https://b:1", "https://a:1"]));
    assert!(shared.notes().is_empty());
    assert_eq!(discovered(&shared), ["https://a:1", "https://b:1"]);
    shared.learn(1, Err(SourceError::NoName));
    assert_eq!(kept(&shared), (2, true));
    assert!(discovered(&shared).is_empty());
    assert_eq!(
        shared.states().current,
        ["https://a:1", "https://b:1"].map(url)
    );
    shared.learn(1, answer(&["https://b:1", "https://a:1"]));
    shared.learn(1, answer(&["https://c:1"]));
    assert_eq!(discovered(&shared), ["https://c:1"]);
    assert_eq!(
        shared.states().current,
        ["https://a:1", "https://c:1"].map(url)
    );
    assert_eq!(*shared.queried.borrow(), 1);
}

#[test]
fn parses_the_three_forms_of_seeds() {
    for good in [
        "https://bao.example:8200",
        "srv:_raft._tcp.example",
        "srv:_raft._tcp.example.?scheme=http",
        "srv:vault.service.consul?targets=consul",
        "consul:https://consul.example:8501/vault",
        "consul:http://127.0.0.1:8500/vault?tag=a&tag=b&dc=eu1&scheme=http",
    ] {
        assert!(Seed::parse(good).is_ok(), "{good}");
    }
    for bad in [
        "",
        "bao.example",
        "srv:",
        "srv:_raft._tcp",
        "srv:_raft._tcp.exa mple",
        "srv:_raft._tcp.example?port=1",
        "srv:_raft._tcp.example?scheme=ftp",
        "srv:https://host",
        "consul:",
        "consul:host/vault",
        "consul:https://host:8501",
        "consul:https://host:8501/a/b",
        "consul:https://host:8501/vault?token=x",
        "consul:ftp://host/vault",
    ] {
        assert!(Seed::parse(bad).is_err(), "{bad}");
    }
    let error = Seed::parse("consul:https://ops:hunter2@host/vault").unwrap_err();
    assert!(!error.to_string().contains("hunter2"), "{error}");
}

#[test]
fn limits_validity_and_retry_pauses() {
    let valid_for = |seconds| {
        let addresses = vec![url("https://a:1")];
        SourceAnswer::new(addresses, Duration::from_secs(seconds))
            .valid_for
            .as_secs()
    };
    assert_eq!([0, 30, 86_400].map(valid_for), [5, 30, 300]);
    let pauses = [1, 2, 3, 40].map(|failures| source::pause(failures).as_secs());
    assert_eq!(pauses, [5, 10, 20, 60]);
}

#[test]
fn blocking_queries_are_repeated_immediately() {
    let found = |index| SourceAnswer {
        index,
        ..SourceAnswer::new(Vec::new(), Duration::from_secs(15))
    };
    let pause = |index, since, took: u64| {
        let found: SourceAnswer = found(index);
        found.pause(since, Duration::from_millis(took)).as_secs()
    };
    assert_eq!(pause(Some(7), None, 2), 1, "the first answer");
    assert_eq!(pause(Some(8), Some(7), 2), 1, "it has changed");
    assert_eq!(pause(Some(7), Some(7), 30_000), 1, "nothing has, for long");
    assert_eq!(pause(Some(7), Some(7), 2), 15, "it did not wait");
    assert_eq!(pause(None, None, 2), 15, "it cannot wait");
}
