//! The history between polls, and the issues.
#![allow(clippy::expect_used)]

mod cluster_issues;
mod history;
mod maintenance;
mod member_issues;

use quorate_model::{ClusterView, IssueCode, MemberState, Note, Role, Severity, Term, Verdict};

use super::*;
use crate::{
    rules::view::render,
    test_cluster::{FIRST_POLL, TestCluster},
};

fn found(view: &ClusterView) -> Vec<(IssueCode, Option<String>, Severity)> {
    view.issues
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

fn about(code: IssueCode, id: &str, severity: Severity) -> (IssueCode, Option<String>, Severity) {
    (code, Some(id.to_owned()), severity)
}

#[test]
fn healthy_cluster_has_no_issues() {
    let view = TestCluster::voters(3).learner("n4").view();
    assert_eq!(found(&view), []);
    assert_eq!(view.verdict, Verdict::Ok);
}

#[test]
fn issue_codes_match_their_serialization() {
    for code in [
        IssueCode::NoQuorum,
        IssueCode::MemberUnreachable,
        IssueCode::TwoClusters,
    ] {
        let json = serde_json::to_value(code).expect("plain");
        assert_eq!(json, code.as_str());
    }
}
