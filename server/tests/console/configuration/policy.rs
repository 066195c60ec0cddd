//! The keys of `[clusters.policy]`.

use quorate_model::{Policy, PolicyMode};

use super::*;

const DISCOVERY: &str = "seeds = [\"srv:_raft._tcp.bao.example\"]\n";
const ADDRESS: &str = "seeds = [\"http://a:1\"]\n";
const JOIN_ALLOWED: &str = "join_allowed = [\"https://10.20.0.0/16:8200\"]\n";
const PROPOSE: &str = "policy.mode = \"propose\"\n";

fn cluster(lines: &[&str]) -> String {
    let lines = lines.concat();
    format!("[[clusters]]\nname = \"a\"\nkind = \"openbao\"\n{lines}\n")
}

fn policy(lines: &[&str]) -> Option<Policy> {
    let configuration = Configuration::parse(&cluster(lines), []).unwrap();
    configuration.clusters[0].registration.policy.clone()
}

#[test]
fn policy_is_optional_and_needs_only_its_mode() {
    assert_eq!(policy(&[ADDRESS]), None);
    let defaults = Policy::new(PolicyMode::Propose);
    assert_eq!(policy(&[ADDRESS, PROPOSE]), Some(defaults));
}

#[test]
fn every_policy_key_is_read() {
    let keys = "[clusters.policy]\nmode = \"automatic\"\nvoters = 5\nspread = true\n\
        replace_after = \"1s\"\npause_after_repair = \"0s\"\nremove_after = \"1m\"\n\
        join_discovered = true\nleader_zones = [\"eu1\"]\nunload_voters = true";
    let expected = Policy {
        mode: PolicyMode::Automatic,
        voters: Some(5),
        spread: true,
        replace_after_ms: 1_000,
        pause_after_repair_ms: 0,
        remove_after_ms: Some(60_000),
        join_discovered: true,
        leader_zones: vec!["eu1".to_owned()],
        unload_voters: true,
    };
    assert_eq!(policy(&[DISCOVERY, JOIN_ALLOWED, keys]), Some(expected));
}

#[test]
fn invalid_policy_names_the_expected_value() {
    let join = "policy.join_discovered = true";
    for (lines, expected) in [
        (
            vec![ADDRESS, "[clusters.policy]"],
            "policy.mode: missing; set it to \"propose\"",
        ),
        (
            vec![ADDRESS, "policy.mode = \"auto\""],
            "policy.mode: expected \"propose\"",
        ),
        (
            vec![ADDRESS, PROPOSE, "policy.voters = 4"],
            "policy.voters: expected 3, 5, 7 or 9, found 4",
        ),
        (
            vec![ADDRESS, PROPOSE, "policy.replace_after = \"500ms\""],
            "policy.replace_after: expected 1s to 365d, found 500ms",
        ),
        (
            vec![ADDRESS, PROPOSE, "policy.remove_after = \"5m\""],
            "policy.remove_after: expected at least replace_after (10m), found 5m",
        ),
        (
            vec![ADDRESS, PROPOSE, "policy.leader_zones = [\"eu1\", \"\"]"],
            "policy.leader_zones: expected names of zones",
        ),
        (
            vec![ADDRESS, PROPOSE, "read_only = true"],
            "policy: cannot be used with read_only = true",
        ),
        (
            vec![ADDRESS, JOIN_ALLOWED, PROPOSE, join],
            "policy.join_discovered: needs a seed that discovers nodes",
        ),
        (
            vec![DISCOVERY, PROPOSE, join],
            "policy.join_discovered: needs join_allowed",
        ),
    ] {
        let found = errors(&cluster(&lines));
        let expected = format!("clusters[0].{expected}");
        assert!(
            found.len() == 1 && found[0].starts_with(&expected),
            "{expected}: {found:?}"
        );
    }
}
