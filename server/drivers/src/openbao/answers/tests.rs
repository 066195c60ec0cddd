#![allow(clippy::unwrap_used)]

use super::*;

#[test]
fn parses_go_durations() {
    let cases = [
        ("0s", Some(0)),
        ("516.49595ms", Some(516)),
        ("1.265166634s", Some(1265)),
        ("1m28.299s", Some(88_299)),
        ("24h0m0s", Some(86_400_000)),
        ("12µs", Some(0)),
        ("", None),
        ("5", None),
        ("5 parsecs", None),
        ("1.2.3s", None),
    ];
    for (text, expected) in cases {
        assert_eq!(go_duration_ms(text), expected, "{text}");
    }
}

#[test]
fn pending_role_requires_both_autopilot_fields() {
    let server = |status: &str, node_type: &str| AutopilotServer {
        status: status.to_owned(),
        node_type: node_type.to_owned(),
        ..AutopilotServer::default()
    };
    assert_eq!(
        server("non-voter", "voter").pending_role(Role::Learner),
        Some(Role::Voter)
    );
    assert_eq!(
        server("leader", "non-voter").pending_role(Role::Voter),
        Some(Role::Learner)
    );
    // Already applied; autopilot's data is outdated.
    assert_eq!(server("non-voter", "voter").pending_role(Role::Voter), None);
    assert_eq!(server("voter", "voter").pending_role(Role::Learner), None);
}

#[test]
fn reads_redundancy_zone_unless_empty() -> serde_json::Result<()> {
    for (text, expected) in [
        (r#"{"redundancy_zone":"eu1"}"#, Some("eu1")),
        (r#"{"redundancy_zone":""}"#, None),
        ("{}", None),
    ] {
        let server: AutopilotServer = serde_json::from_str(text)?;
        assert_eq!(server.redundancy_zone.as_deref(), expected, "{text}");
    }
    Ok(())
}

#[test]
fn removes_prefix_from_error_texts() {
    let body =
        br#"{"errors":["1 error occurred:\n\t* server zz not found in raft configuration\n\n"]}"#;
    assert_eq!(
        errors(body).as_deref(),
        Some("server zz not found in raft configuration")
    );
}

#[test]
fn token_expiry_uses_the_local_clock() {
    let now = Timestamp::from_unix_ms(1_000_000);
    let ends = |reported: &str| {
        let life = serde_json::from_str::<TokenInfo>(reported);
        life.map(|life| life.expires_at(now))
            .map_err(|why| why.to_string())
    };
    let hours_off = r#"{"expire_time":"2031-01-01T00:00:00Z","ttl":60}"#;
    assert_eq!(ends(hours_off), Ok(Some(now.plus_ms(60_000))));
    assert_eq!(ends(r#"{"expire_time":null,"ttl":0}"#), Ok(None));
    let far = format!(r#"{{"expire_time":"x","ttl":{}}}"#, u64::MAX);
    assert!(ends(&far) > Ok(Some(now)));
}

#[test]
fn rejects_configuration_with_unsafe_id() {
    let reported = |id: &str| {
        let text = format!(r#"{{"node_id":"{id}","address":"127.0.0.1:8201","voter":true}}"#);
        serde_json::from_str::<Server>(&text)
    };
    assert!(reported("bao-eu1-a").is_ok());
    assert!(reported("n1\\u202e").is_err());
    assert!(reported(&"n".repeat(10_000)).is_err());
}

#[test]
fn seal_with_recovery_keys_is_automatic_whatever_its_type() {
    let status = |seal: &str, has_recovery_keys: bool| -> SealStatus {
        let status = serde_json::json!({
            "type": seal, "initialized": true, "t": 3, "progress": 0, "recovery_seal": has_recovery_keys,
        });
        serde_json::from_value(status).unwrap()
    };
    let (hidden, shamir) = (status("shamir", true), status("shamir", false));
    assert_eq!(hidden.unseal(), Some(Unseal::Automatic));
    assert!(matches!(shamir.unseal(), Some(Unseal::Keys(_))));
    // A node without data names the type, also in these versions.
    assert!(!status("awskms", true).has_other_seal_than(&hidden));
    assert!(status("awskms", true).has_other_seal_than(&status("transit", true)));
    assert!(shamir.has_other_seal_than(&hidden));
}
