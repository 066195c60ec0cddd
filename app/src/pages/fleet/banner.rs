//! The banner of the fleet: the most urgent issue of a cluster, a host or Quorate itself, with its likely job.

use leptos::prelude::*;
use quorate_domain::{
    host_outage::{LocatedIssue, members_of, silent_member},
    text::headline,
    urgency::rank,
};
use quorate_model::{ClusterName, ClusterSummary, Issue, Quorum};

use crate::{
    base::{cluster_path, host_path, path},
    components::{banner::Banner, tags::Tone},
    live::{PageState, parsed},
    pages::issues::job_button,
    reactive::{memo, reactive_view},
    words::cluster::WHAT_TO_DO,
};

const MAIN_BUTTON: &str = "button button-primary";

/// Of two equally urgent issues, that of Quorate itself: no row would show it.
fn subject(state: &PageState) -> Option<(Option<&ClusterSummary>, Issue)> {
    let mut all = parsed::<LocatedIssue>(&state.most_urgent);
    all.extend(
        state
            .navigation
            .console
            .iter()
            .map(|issue| (None, issue.clone())),
    );
    let (name, issue) = all.into_iter().max_by_key(|(_, issue)| rank(issue))?;
    let cluster = name.and_then(|name| state.fleet.iter().find(|cluster| cluster.name == name));
    Some((cluster, issue))
}

/// The clusters whose first issue the banner reports.
pub(super) fn covered_clusters(state: &PageState) -> Vec<ClusterName> {
    let Some((place, issue)) = subject(state) else {
        return Vec::new();
    };
    let is_covered = |cluster: &&ClusterSummary| {
        cluster.issues.first().is_some_and(|first| match place {
            Some(place) => place.name == cluster.name && first.text == issue.text,
            None => members_of(&issue).iter().any(|member| {
                member.cluster == cluster.name && silent_member(first) == Some(&member.id)
            }),
        })
    };
    let covered = state.fleet.iter().filter(is_covered);
    covered.map(|cluster| cluster.name.clone()).collect()
}

/// The fact and the consequence.
fn sentences(state: &PageState) -> Option<(String, String)> {
    let (cluster, issue) = subject(state)?;
    let Some(cluster) = cluster else {
        let text = headline(&issue, &Quorum::default(), &[]);
        return Some((text.fact, text.consequence));
    };
    let text = headline(&issue, &cluster.quorum, &cluster.members);
    Some((format!("{}: {}", cluster.name, text.fact), text.consequence))
}

/// Without what changes with each poll, so that the button keeps the focus.
fn steady_subject(state: &PageState) -> Option<(Option<ClusterSummary>, Issue)> {
    let (cluster, mut issue) = subject(state)?;
    issue.text.clear();
    let cluster = cluster.map(|cluster| ClusterSummary {
        sentence: String::new(),
        issues: Vec::new(),
        worst_lag: None,
        lag_history: Vec::new(),
        ..cluster.clone()
    });
    Some((cluster, issue))
}

/// For a job outside Quorate: the page with its steps.
fn steps_link(cluster: Option<&ClusterSummary>, issue: &Issue) -> AnyView {
    let href = match (cluster, &issue.host) {
        (Some(cluster), _) => cluster_path(cluster.name.as_str()),
        (None, Some(host)) => host_path(&host.name),
        (None, None) => path("/issues"),
    };
    view! { <a class=MAIN_BUTTON href=href>{WHAT_TO_DO}</a> }.into_any()
}

pub(super) fn banner(state: RwSignal<PageState>) -> AnyView {
    let text = memo(move || state.with(sentences).unwrap_or_default());
    let fact = memo(move || text.get().0);
    let consequence = memo(move || text.get().1);
    let steady = memo(move || state.with(steady_subject));
    reactive_view(move || {
        let (cluster, issue) = steady.get()?;
        let tone = Tone::of_severity(issue.severity);
        let button = job_button(cluster.as_ref(), &issue, MAIN_BUTTON)
            .unwrap_or_else(|| steps_link(cluster.as_ref(), &issue));
        Some(view! { <Banner tone fact consequence button/> }.into_any())
    })
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use quorate_model::{AccessRole, IssueCode};
    use serde_json::json;

    use super::*;
    use crate::{
        rendered::{assert_contains, html},
        sample,
    };

    fn with_dead_voters() -> PageState {
        let view = sample::view();
        PageState {
            fleet: vec![sample::summary("a", &view), sample::summary("b", &view)],
            most_urgent: vec![json!(["b", view.issues[0]])],
            ..PageState::default()
        }
    }

    fn shown(state: PageState) -> String {
        html(move || {
            provide_context(Some(sample::session(AccessRole::Admin)));
            banner(RwSignal::new(state))
        })
    }

    #[test]
    fn banner_has_the_job_and_replaces_the_notice_of_its_cluster() {
        let state = with_dead_voters();
        assert_eq!(covered_clusters(&state), [ClusterName::from("b")]);
        assert_contains(
            &shown(state),
            &[
                "banner tone-warn",
                "button-primary",
                ">Remove bao-eu2-b</button>",
            ],
        );
        assert!(!shown(PageState::default()).contains("banner"));
    }

    #[test]
    fn equally_urgent_issue_of_quorate_comes_first() {
        let mut state = with_dead_voters();
        let mut own = sample::view().issues.remove(0);
        own.code = IssueCode::BackupFails;
        state.navigation.console.push(own);
        assert!(covered_clusters(&state).is_empty());
        assert_contains(&shown(state), &["href=\"/q/issues\""]);
    }
}
