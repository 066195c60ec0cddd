//! Checks the fields of a group's view.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Check, ensure, text};

/// Distinguishes ages in milliseconds, which are much smaller, from timestamps since 1970.
const MAX_AGE_MS: u64 = 1_000_000_000_000;

const VIEW_FIELDS: [&str; 19] = [
    "group",
    "member",
    "instance",
    "state",
    "term",
    "leader",
    "claims_leadership",
    "quorum_evidence_ms",
    "election_timeout_ms",
    "heartbeat_interval_ms",
    "last_index",
    "commit_index",
    "applied_index",
    "snapshot",
    "voter",
    "membership",
    "progress",
    "fault",
    "burned",
];

pub fn check_fields(view: &Value) -> Check {
    for key in VIEW_FIELDS {
        ensure(
            view.get(key).is_some(),
            format!("`{key}` is missing; it may be null"),
        )?;
    }
    Ok(())
}

pub fn check_view(view: &Value, identity: &Value, group: &str) -> Check {
    check_fields(view)?;
    ensure(view["group"] == group, "the view is of another group")?;
    ensure(
        view["member"] == identity["member"],
        "the view is another member's",
    )?;
    let claims = view["claims_leadership"] == true;
    ensure(
        !claims || view["leader"] == view["member"],
        "a leader that names another",
    )?;
    ensure(
        !claims || view["fault"].is_null(),
        "a leader that cannot go on",
    )?;
    ensure(
        claims
            || view["progress"]
                .as_object()
                .is_none_or(|p| p.is_empty() || view["state"] == "leader"),
        "a member that does not lead reports progress",
    )?;
    check_ages(view)?;
    check_membership(view)
}

fn check_ages(view: &Value) -> Check {
    let is_age = |age: &Value| age.is_null() || age.as_u64().is_some_and(|age| age < MAX_AGE_MS);
    ensure(
        is_age(&view["quorum_evidence_ms"]),
        "`quorum_evidence_ms` is no age",
    )?;
    for (member, progress) in view["progress"].as_object().into_iter().flatten() {
        ensure(
            is_age(&progress["last_contact_ms"]),
            format!("no age: contact of {member}"),
        )?;
        ensure(
            progress.get("matched_index").is_some(),
            format!("{member}: no `matched_index`"),
        )?;
    }
    Ok(())
}

fn check_membership(view: &Value) -> Check {
    let membership = &view["membership"];
    text(membership, "revision")?;
    let members = membership["members"]
        .as_array()
        .ok_or("`members` is no list")?;
    let of_role = |votes: bool| -> BTreeSet<&str> {
        let with = members
            .iter()
            .filter(|member| (member["role"] != "learner") == votes);
        with.filter_map(|member| member["id"].as_str()).collect()
    };
    let voters = of_role(true);
    let learners = of_role(false);
    ensure(
        voters.len() + learners.len() == members.len(),
        "an id is there twice, or none",
    )?;
    let configs = membership["configs"]
        .as_array()
        .ok_or("`configs` is no list")?;
    let named: BTreeSet<&str> = configs
        .iter()
        .flat_map(|set| set.as_array())
        .flatten()
        .filter_map(Value::as_str)
        .collect();
    ensure(
        named == voters,
        "`configs` and `role` name different voters",
    )?;
    let own = view["member"].as_str().unwrap_or_default();
    ensure(
        view["voter"] == voters.contains(own),
        "`voter` and `membership` differ",
    )?;
    let outside = view["state"] == "outside";
    ensure(
        outside == members.is_empty() || !outside,
        "outside, and a member",
    )
}
