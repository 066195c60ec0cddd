//! Compares the fields that the driver reads with OpenZiti's API description: each must exist there
//! with the same name and type. The tests of the simulated controllers check the requests that the
//! driver sends.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use quorate_test_support::openziti::description::Description;
use serde::de::DeserializeOwned;

use super::answers::{ErrorBody, InspectedValue, Integrity, IntegrityResult, MemberRow};

/// Parses a sample value from the description in which every field differs from its default.
fn read<T: DeserializeOwned>(description: &Description, name: &str) -> T {
    let sample = description.sample(&description.definition(name));
    serde_json::from_value(sample).unwrap_or_else(|why| panic!("{name}: {why}"))
}

#[test]
fn fields_match_the_api_description() {
    let description = Description::read();
    let text = || "sample".to_owned();
    let row: MemberRow = read(&description, "clusterMemberListValue");
    let reported = MemberRow {
        id: text(),
        address: text(),
        voter: true,
        leader: true,
        version: text(),
        connected: true,
        read_only: true,
        preferred_leader: true,
    };
    assert_eq!(row, reported);
    let value: InspectedValue = read(&description, "inspectResponseValue");
    assert_eq!((value.app_id, value.name), (text(), text()));
    let integrity: Integrity = read(&description, "dataIntegrityCheckDetails");
    let reported = Integrity {
        in_progress: true,
        start_time: Some(text()),
        too_many_errors: true,
        error: Some(text()),
        results: Some(vec![IntegrityResult {
            description: text(),
            fixed: true,
        }]),
    };
    assert_eq!(integrity, reported);
    let envelope = description.sample(&description.definition("empty"));
    assert!(envelope.get("data").is_some());
}

#[test]
fn errors_match_the_api_description() {
    let description = Description::read();
    let fields = &description.definition("apiError")["properties"];
    for field in ["code", "message", "cause", "causeMessage"] {
        assert!(fields.get(field).is_some(), "{field}");
    }
    for (definition, field) in [("apiFieldError", "reason"), ("apiError", "message")] {
        let fields = &description.definition(definition)["properties"];
        assert_eq!(fields[field]["type"], "string", "{definition}.{field}");
    }
    let body = br#"{"error":{"code":"sample","message":"m","cause":{"reason":"the reason"}}}"#;
    let problem = ErrorBody::of(body).unwrap();
    assert_eq!(
        (problem.code.as_str(), problem.text().as_str()),
        ("sample", "the reason")
    );
}
