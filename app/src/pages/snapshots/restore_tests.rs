//! The results of restore tests: a cell for each cluster, and a panel with the details of one.

use leptos::prelude::*;
use quorate_model::{ClusterName, ClusterSummary, IssueCode};

use super::{TagLabel, fact_list, tag, with_age};
use crate::{
    api::snapshots::{RestoreState, RestoreTestRow, SnapshotRow},
    base::{path, with_query},
    components::{panel::Panel, tags::Tone},
    words::snapshots as words,
};

pub(super) const fn is_issue(code: IssueCode) -> bool {
    matches!(
        code,
        IssueCode::RestoreTestFailed | IssueCode::RestoreTestOverdue
    )
}

/// How many issues about restore tests each cluster has.
pub(super) fn issues(fleet: &[ClusterSummary]) -> Vec<usize> {
    let counts = fleet.iter().map(|cluster| {
        cluster
            .issues
            .iter()
            .filter(|issue| is_issue(issue.code))
            .count()
    });
    counts.collect()
}

pub(super) fn of<'a>(
    tests: &'a [RestoreTestRow],
    cluster: &ClusterName,
) -> Option<&'a RestoreTestRow> {
    tests.iter().find(|test| test.cluster == *cluster)
}

/// For the sentence of the page: the clusters in each state that leaves a doubt.
pub(super) fn clusters_by_issue(tests: &[RestoreTestRow]) -> [(&'static str, Vec<&str>); 4] {
    let states = [
        (words::TEST_FAILED, RestoreState::Failed),
        (words::TEST_OVERDUE, RestoreState::Overdue),
        (words::WITHOUT_KEYS, RestoreState::WithoutKeys),
        (words::NEVER_TESTED, RestoreState::Untested),
    ];
    states.map(|(label, state)| {
        let tests = tests.iter().filter(|test| test.state == state);
        (label, tests.map(|test| test.cluster.as_str()).collect())
    })
}

pub(super) const fn label(state: RestoreState) -> TagLabel {
    match state {
        RestoreState::Untested => TagLabel::new(Tone::Warn, words::NEVER_TESTED),
        RestoreState::Failed => TagLabel::new(Tone::Bad, words::FAILED),
        RestoreState::Overdue => TagLabel::new(Tone::Warn, words::OVERDUE),
        RestoreState::WithoutKeys => TagLabel::new(Tone::Plain, words::WITHOUT_KEYS),
        RestoreState::Passed => TagLabel::new(Tone::Ok, words::PASSED),
    }
}

/// For the row of `snapshot`. If `test` is its own, the result and its age, as a link to the details.
pub(super) fn cell(test: &RestoreTestRow, snapshot: Option<&SnapshotRow>) -> AnyView {
    let Some(at) = test.at else {
        return tag(label(test.state));
    };
    if test.snapshot.as_ref() != snapshot.map(|snapshot| &snapshot.id) {
        let own = snapshot.map(|snapshot| match snapshot.restore_state {
            RestoreState::Untested => TagLabel::new(Tone::Plain, words::NOT_TESTED),
            state => label(state),
        });
        return own.map(tag).into_any();
    }
    let result = tag(label(test.state));
    let query = [("cluster", test.cluster.to_string())];
    let link = with_query(&path("/snapshots"), &query) + "#restore-test";
    with_age(view! { <a href=link>{result}</a> }.into_any(), at)
}

/// The test of the cluster `only`. Otherwise the latest one that failed, or else the latest one.
pub(super) fn panel(tests: &[RestoreTestRow], only: Option<&str>) -> Option<AnyView> {
    let is_shown = |test: &&RestoreTestRow| {
        test.at.is_some() && only.is_none_or(|only| test.cluster.as_str() == only)
    };
    let shown = tests.iter().filter(is_shown);
    let test = shown.max_by_key(|test| (test.state == RestoreState::Failed, test.at))?;
    let title = format!("{} · {}", words::LATEST_RESTORE_TEST, test.cluster);
    let aside = tag(label(test.state));
    let facts = fact_list(&test.facts);
    Some(view! { <Panel id="restore-test" title=title aside=aside>{facts}</Panel> }.into_any())
}
