#![allow(clippy::unwrap_used)]

use quorate_model::{
    Answer, Kind, Member, Membership, NodeReport, ResponseDetails, Role, Timestamp,
};

use super::*;

fn is_allowed(rule: &str, address: &str) -> bool {
    let rule = JoinRule::parse(rule).unwrap();
    Address::parse(address).is_some_and(|address| rule.allows(&address))
}

#[test]
fn allows_addresses_by_network_or_exactly() {
    for (rule, address, expected) in [
        ("https://10.20.0.0/16:8200", "https://10.20.3.4:8200", true),
        ("https://10.20.0.0/16:8200", "https://10.20.3.4:8200/", true),
        ("https://10.20.0.0/16:8200", "http://10.20.3.4:8200", false),
        ("https://10.20.0.0/16:8200", "https://10.21.3.4:8200", false),
        ("https://10.20.0.0/16:8200", "https://10.20.3.4:8201", false),
        (
            "https://10.20.0.0/16:8200",
            "https://evil.example:8200",
            false,
        ),
        (
            "https://10.20.0.0/16:8200",
            "https://10.20.3.4:8200@evil.example",
            false,
        ),
        (
            "https://10.20.0.0/16:8200",
            "https://10.20.3.4:8200/v1",
            false,
        ),
        ("http://127.0.0.1:8240", "http://127.0.0.1:8240", true),
        ("http://127.0.0.1:8240", "HTTP://127.0.0.1:8240", true),
        ("http://127.0.0.1:8240", "http://127.0.0.1:8241", false),
        ("http://127.0.0.0/8:*", "http://127.0.0.1:41234", true),
        ("http://127.0.0.0/8:*", "http://10.0.0.1:41234", false),
        ("127.0.0.1:7004", "127.0.0.1:7004", true),
        ("tls:10.0.0.0/8:6262", "tls:10.1.2.3:6262", true),
        ("tls:10.0.0.0/8:6262", "10.1.2.3:6262", false),
        ("tls:ctrl4.example:6262", "tls:ctrl4.example:6262", true),
        ("tls:7004", "tls:7004", true),
        ("10.0.0.0/8:7004", "10.1.2.3:7004", true),
        ("[fd00::/8]:7004", "[fd00::1]:7004", true),
        ("[fd00::/8]:7004", "[fe00::1]:7004", false),
        (
            "https://bao-x.example:8200",
            "https://bao-x.example:8200",
            true,
        ),
        ("https://10.20.0.0/16", "https://10.20.3.4", true),
        ("https://*.example:8200", "https://bao-4.example:8200", true),
        (
            "https://*.example:8200",
            "https://bao-4.example:8201",
            false,
        ),
        ("https://*.example:8200", "https://example:8200", false),
        ("https://*.example:8200", "https://badexample:8200", false),
        (
            "https://*.example:8200",
            "https://bao.example.evil:8200",
            false,
        ),
        ("https://*.example:8200", "https://.example:8200", false),
        ("https://*.example:8200", "https://a.b.example:8200", false),
        ("https://*.example:8200", "http://bao-4.example:8200", false),
        (
            "https://*.example:8200",
            "https://evil/.example:8200",
            false,
        ),
        (
            "https://*.example:8200",
            "https://evil#.example:8200",
            false,
        ),
        (
            "https://*.example:8200",
            "https://evil@a.example:8200",
            false,
        ),
        ("https://*.EU.example:*", "https://Bao-4.eu.Example:1", true),
        ("https://*.example", "https://bao-4.example:443", true),
    ] {
        assert_eq!(is_allowed(rule, address), expected, "{rule} {address}");
    }
}

#[test]
fn rejects_rules_that_could_never_match() {
    for text in [
        "",
        "https://",
        "10.0.0.0/99:1",
        "10.0.0.0/8",
        "tls:10.0.0.0/8",
        "ftp://10.0.0.0/8:1",
        "ftp://10.0.0.1:1",
        "a b:1",
        "https://*:8200",
        "https://*.:8200",
        "https://a.*.example:8200",
        "https://*.*.example:8200",
        "https://*.0.0.1:8200",
        "https://*.a b:8200",
        "*.example",
        "h:99999",
    ] {
        assert_eq!(JoinRule::parse(text), None, "{text}");
    }
}

const MISMATCHES: [(&str, &str, &str); 13] = [
    (
        "https://10.20.0.0/16",
        "https://10.20.3.4:8200",
        "The rule https://10.20.0.0/16 allows only port 443. Change it to https://10.20.0.0/16:8200.",
    ),
    (
        "https://[fd00::/8]",
        "https://[fd00::4]:8200",
        "The rule https://[fd00::/8] allows only port 443. Change it to https://[fd00::/8]:8200.",
    ),
    (
        "https://10.20.0.0/16:8200",
        "10.20.3.4:8200",
        "Add the scheme: https://10.20.3.4:8200.",
    ),
    (
        "https://10.20.0.0/16:8200",
        "https://10.20.3.4",
        "Add the port: https://10.20.3.4:8200.",
    ),
    (
        "https://10.20.0.0/16:8200",
        "10.20.3.4",
        "Add the scheme and the port: https://10.20.3.4:8200.",
    ),
    (
        "https://10.20.0.0/16",
        "10.20.3.4:8200",
        "Add the scheme: https://10.20.3.4:8200. The rule https://10.20.0.0/16 allows only port 443",
    ),
    (
        "tls:10.20.0.0/16:6262",
        "10.20.3.4:6262",
        "Add the scheme: tls:10.20.3.4:6262.",
    ),
    (
        "10.20.0.0/16:7000",
        "http://10.20.3.4:7000",
        "Remove the scheme: 10.20.3.4:7000.",
    ),
    (
        "https://10.20.0.0/16:8200",
        "http://10.20.3.4:8200",
        "The rule https://10.20.0.0/16:8200 allows only https.",
    ),
    (
        "https://10.20.0.0/16:8200",
        "https://10.20.3.4:8201",
        "The rule https://10.20.0.0/16:8200 allows only port 8200.",
    ),
    (
        "https://10.20.0.0/16:8200",
        "https://10.21.3.4:8200",
        "No rule allows the host 10.21.3.4.",
    ),
    (
        "https://10.20.0.0/16:8200",
        "bao-4.example:8200",
        "Add the scheme: https://bao-4.example:8200. No rule allows the host bao-4.example.",
    ),
    (
        "http://10.20.0.0/16:8200",
        "https://10.21.3.4:8201",
        "No rule allows the host 10.21.3.4.",
    ),
];

#[test]
fn c5_refusal_names_the_missing_or_differing_part() {
    for (rule, address, expected) in MISMATCHES {
        let advice = correction(address, &[JoinRule::parse(rule).unwrap()]);
        assert!(advice.starts_with(expected), "{advice}");
    }
    let empty = correction("https://10.20.3.4:8200", &[]);
    assert!(empty.contains("Add \"https://10.20.3.4:8200\""), "{empty}");
    let broken = correction("https://a@b", &[]);
    assert!(broken.starts_with("Give host and port"), "{broken}");
}

/// Does what a correction says, to the address and to the rules.
#[test]
fn c5_corrected_address_and_rule_are_allowed() {
    let after = |text: &str, begins: &str, ends: &str| {
        let (_, rest) = text.split_once(begins)?;
        Some(rest.split_once(ends)?.0.to_owned())
    };
    let is_about_shape =
        |text: &str| text.starts_with("Add the ") || text.starts_with("Remove the ");
    for (rule, address, _) in MISMATCHES {
        let advice = correction(address, &[JoinRule::parse(rule).unwrap()]);
        let shaped = is_about_shape(&advice).then(|| after(&advice, ": ", ". "));
        let whole = advice
            .strip_suffix('.')
            .and_then(|text| text.split_once(": "));
        let shaped = shaped.flatten().or_else(|| {
            let (lead, shaped) = whole?;
            is_about_shape(lead).then(|| shaped.to_owned())
        });
        let address = shaped.unwrap_or_else(|| address.to_owned());
        let added =
            after(&advice, "add \"", "\"").or_else(|| after(&advice, "Change it to ", ". "));
        let rules = [Some(rule.to_owned()), added];
        let mut rules = rules.into_iter().flatten();
        assert!(
            rules.any(|rule| is_allowed(&rule, &address)),
            "{address}: {advice}"
        );
    }
}

#[test]
fn short_name_is_corrected_to_the_allowed_one() {
    for rule in ["https://*.example:8200", "https://h4.example:8200"] {
        let rules = ["https://h3.example:8200", rule].map(|rule| JoinRule::parse(rule).unwrap());
        let advice = correction("https://h4:8200", &rules);
        assert!(advice.contains("If you mean h4.example,"), "{advice}");
        assert!(is_allowed(rule, "https://h4.example:8200"));
    }
}

#[test]
fn correction_follows_the_nearest_rule() {
    let rules = [
        "http://127.0.0.1:1",
        "https://10.30.0.0/16:8200",
        "https://10.20.0.0/16:8200",
    ];
    let rules = rules.map(|rule| JoinRule::parse(rule).unwrap());
    assert_eq!(
        correction("10.20.3.4:8200", &rules),
        "Add the scheme: https://10.20.3.4:8200."
    );
}

/// Members n1 and n2 that answer at these addresses, with Raft on port 8201.
fn observation(kind: Kind, api: [&str; 2]) -> Observation {
    let ids = ["n1", "n2"];
    let members = ids.map(|id| Member {
        id: id.into(),
        name: id.to_owned(),
        address: format!("10.20.0.{}:8201", &id[1..]),
        api_address: None,
        zone: None,
        role: Role::Voter,
        wanted_role: None,
    });
    let nodes = ids.iter().zip(api).map(|(id, api)| NodeReport {
        id: (*id).into(),
        asked: Some(api.to_owned()),
        answer: Answer::Answered,
        response: ResponseDetails::default(),
        at: Timestamp::from_unix_ms(0),
        says: None,
    });
    Observation {
        kind,
        program: None,
        version: None,
        taken_at: Timestamp::from_unix_ms(0),
        membership: Some(Membership::simple(members.to_vec())),
        membership_remembered: false,
        nodes: nodes.collect(),
        progress: Default::default(),
        notes: Vec::new(),
        capabilities: Vec::new(),
    }
}

#[test]
fn c5_check_names_rules_that_no_member_satisfies() {
    let same = ["https://10.20.0.1:8200", "https://10.20.0.2:8200"];
    let various = ["http://127.0.0.1:4001", "http://127.0.0.1:4002"];
    let named = ["https://bao-1.example:8200", "https://bao-2.example:8200"];
    for (kind, api, rule, expected) in [
        (Kind::Openbao, same, "https://10.20.0.0/16:8200", None),
        (Kind::Openbao, same, "https://10.20.0.0/16:*", None),
        (Kind::Openbao, same, "https://bao-4.example:8200", None),
        (Kind::Openbao, various, "http://127.0.0.1:4003", None),
        (Kind::Raftadmin, same, "10.20.0.0/16:8201", None),
        (Kind::Openbao, named, "https://*.example:8200", None),
        (
            Kind::Openbao,
            named,
            "https://10.20.0.0/16:8200",
            Some(("No member matches", "add \"https://*.example:8200\"", false)),
        ),
        (
            Kind::Openbao,
            same,
            "https://10.20.0.0/16",
            Some((
                "allows only port 443",
                "Change it to https://10.20.0.0/16:8200.",
                true,
            )),
        ),
        (
            Kind::Openbao,
            same,
            "https://bao-4.example",
            Some((
                "allows only port 443",
                "Change it to https://bao-4.example:8200.",
                true,
            )),
        ),
        (
            Kind::Openbao,
            various,
            "http://127.0.0.0/8",
            Some((
                "allows only port 80",
                "Change it to http://127.0.0.0/8:*.",
                true,
            )),
        ),
        (
            Kind::Openbao,
            same,
            "10.20.0.0/16:8200",
            Some((
                "has no scheme",
                "Change it to https://10.20.0.0/16:8200.",
                true,
            )),
        ),
        (
            Kind::Openbao,
            same,
            "https://10.20.0.0/16:8201",
            Some((
                "allows only port 8201",
                "Change it to https://10.20.0.0/16:8200.",
                false,
            )),
        ),
        (
            Kind::Openbao,
            same,
            "https://10.2.0.0/16:8200",
            Some(("No member matches", "https://10.20.0.1:8200", false)),
        ),
        (
            Kind::Raftadmin,
            same,
            "https://10.20.0.0/16:8201",
            Some((
                "has the scheme https",
                "Change it to 10.20.0.0/16:8201.",
                true,
            )),
        ),
    ] {
        let found = unusual_join_rules(&[rule.to_owned()], &observation(kind, api));
        let Some((text, hint, is_mistake)) = expected else {
            assert_eq!(found, [], "{rule}");
            continue;
        };
        let found = found.first().unwrap();
        assert!(found.text.contains(text), "{found:?}");
        assert!(found.hint.contains(hint), "{found:?}");
        assert_eq!(found.is_mistake, is_mistake, "{found:?}");
    }
}

#[test]
fn api_port_is_corrected_where_the_raft_address_is_needed() {
    let observed = observation(Kind::Etcd, ["", ""]);
    let mut members = observed.membership.unwrap().members;
    for member in &mut members {
        member.address = "https://10.20.0.1:2380".to_owned();
        member.api_address = Some("https://10.20.0.1:2379".to_owned());
    }
    let api = "https://10.20.0.4:2379";
    let hint = peer_url_instead(api, Kind::Etcd, &members).unwrap();
    assert!(hint.contains("Give the peer URL") && hint.ends_with(" https://10.20.0.4:2380."));
    assert_eq!(peer_url_instead(api, Kind::Openbao, &members), None);
    assert_eq!(
        peer_url_instead("https://10.20.0.4:2381", Kind::Etcd, &members),
        None
    );
    members[0].address = "https://10.20.0.1:2379".to_owned();
    assert_eq!(peer_url_instead(api, Kind::Etcd, &members), None);
}

#[test]
fn suggested_rules_allow_the_members() {
    for (api, expected) in [
        (
            ["https://10.0.3.1:8200", "https://10.0.3.2:8200"],
            "https://10.0.3.0/24:8200",
        ),
        (
            ["http://127.0.0.1:4001", "http://127.0.0.1:4002"],
            "http://127.0.0.0/24:*",
        ),
        (
            ["https://[fd00::1]:8200", "https://[fd00::2]:8200"],
            "https://[fd00::/64]:8200",
        ),
        (
            ["https://a.example:8200", "https://b.example:8200"],
            "https://*.example:8200",
        ),
        (
            ["http://a:8200", "http://b:8200"],
            "http://a:8200 http://b:8200",
        ),
    ] {
        let rules = suggested_join_rules(&observation(Kind::Openbao, api));
        assert_eq!(rules.join(" "), expected);
        for address in api {
            assert!(
                rules.iter().any(|rule| is_allowed(rule, address)),
                "{address}"
            );
        }
    }
    let by_raft = observation(Kind::Raftadmin, ["a:1", "b:1"]);
    assert_eq!(suggested_join_rules(&by_raft), ["10.20.0.0/24:8201"]);
}
