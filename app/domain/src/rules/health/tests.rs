//! The history between polls, and the findings.
#![allow(clippy::expect_used)]

mod cluster_findings;
mod history;
mod maintenance;
mod member_findings;

use super::*;
use crate::{
    rules::view::render,
    test_cluster::{FIRST_POLL, TestCluster},
    types::{ClusterView, MemberState, Note, Role, Term},
};

fn found(view: &ClusterView) -> Vec<(FindingCode, Option<String>, Severity)> {
    view.findings
        .iter()
        .map(|f| {
            (
                f.code,
                f.member.as_ref().map(ToString::to_string),
                f.severity,
            )
        })
        .collect()
}

fn about(
    code: FindingCode,
    id: &str,
    severity: Severity,
) -> (FindingCode, Option<String>, Severity) {
    (code, Some(id.to_owned()), severity)
}

#[test]
fn healthy_cluster_has_no_findings() {
    let view = TestCluster::voters(3).learner("n4").view();
    assert_eq!(found(&view), []);
    assert_eq!(view.verdict, Verdict::Ok);
}

#[test]
fn finding_codes_match_their_serialization() {
    for code in [
        FindingCode::NoQuorum,
        FindingCode::MemberUnreachable,
        FindingCode::TwoClusters,
    ] {
        let json = serde_json::to_value(code).expect("plain");
        assert_eq!(json, code.as_str());
    }
}
