//! The issues of all clusters and of Quorate itself, the most urgent first: what is wrong, since when,
//! and the next step.

use leptos::prelude::*;
use quorate_domain::{
    host_outage::{members_of, merge},
    job::{LikelyJob, listed_job},
    text::first_sentence,
    urgency::rank,
    view::issues_by_severity,
};
use quorate_model::{ClusterName, ClusterSummary, Goal, Issue, Permission, Severity};

use crate::{
    base::{cluster_path, host_path, path, plan_path},
    components::{
        DialogSubject,
        change_button::change_button_with_class,
        links::{cluster_link, recovery_link},
        next_steps::next_steps,
        page_head::PageHead,
        panel::Panel,
        states::{ErrorState, LoadingState},
        tags::{Tag, Tone},
        unbroken::prose,
    },
    live::{PageState, ended_emergency_notice, use_live},
    pages::{fleet::no_cluster, hosts::replace_path},
    reactive::{memo, reactive_view},
    session::use_session,
    words::{self as common, fleet::tolerance, issues as words},
};

#[component]
pub fn IssuesPage() -> impl IntoView {
    let live = use_live();
    let over = ended_emergency_notice();
    let issues = memo(move || {
        live.state
            .with(|state| issues(&state.fleet, &state.navigation.console, &state.host_outages))
    });
    let clusters = memo(move || live.state.with(|state| state.navigation.clusters));
    let loading = memo(move || live.state.with(PageState::is_fleet_loading));
    let session = use_session();
    let nothing = no_cluster::sentence(session.as_ref());
    let sentence = memo(move || {
        issues.with(|issues| match (issues.len(), clusters.get()) {
            _ if loading.get() => Default::default(),
            (0, 0) => (nothing.to_owned(), String::new()),
            (0, clusters) => (words::NONE.to_owned(), words::monitored(clusters)),
            _ => summary(issues),
        })
    });
    // The tolerances change rarely, unlike the rest of the live document.
    let tolerances = memo(move || live.state.with(|state| tolerances(&state.fleet)));
    view! {
        <PageHead
            title=common::ISSUES
            sentence=Signal::derive(move || sentence.get().0)
            rest=Signal::derive(move || sentence.get().1)
        />
        {reactive_view(move || over.get().map(|text| view! { <p class="notice tone-warn">{text}</p> }))}
        {move || match live.problem.get() {
            Some(problem) => view! { <ErrorState problem/> }.into_any(),
            None if loading.get() => view! { <LoadingState/> }.into_any(),
            None if !issues.with(Vec::is_empty) => issues.with(|issues| list(issues)),
            None if clusters.get() == 0 => no_cluster::next_step(session.as_ref()),
            None => no_issues(&tolerances.get()),
        }}
    }
}

/// An issue with its cluster; without one it is about a host or Quorate itself.
#[derive(Clone, PartialEq)]
struct IssueRow {
    cluster: Option<ClusterSummary>,
    issue: Issue,
}

fn issues(fleet: &[ClusterSummary], console: &[Issue], outages: &[Issue]) -> Vec<IssueRow> {
    // The server sends only the outages that the user may see.
    let mut all = merge(issues_by_severity(fleet, console), outages, |_| true);
    all.sort_by_key(|(_, issue)| std::cmp::Reverse(rank(issue)));
    all.into_iter()
        .map(|(name, issue)| {
            let cluster = fleet
                .iter()
                .find(|cluster| Some(&cluster.name) == name.as_ref());
            IssueRow {
                cluster: cluster.cloned(),
                issue,
            }
        })
        .collect()
}

/// How many there are and where, and how many of them are critical.
fn summary(issues: &[IssueRow]) -> (String, String) {
    let mut affected: Vec<&str> = issues
        .iter()
        .filter_map(|row| Some(row.cluster.as_ref()?.name.as_str()))
        .collect();
    let on_hosts = issues.iter().flat_map(|row| members_of(&row.issue));
    affected.extend(on_hosts.map(|member| member.cluster.as_str()));
    affected.sort_unstable();
    affected.dedup();
    let in_quorate = issues
        .iter()
        .any(|row| row.cluster.is_none() && row.issue.host.is_none());
    let severities = issues.iter().map(|row| row.issue.severity);
    let critical = severities
        .filter(|severity| *severity == Severity::Critical)
        .count();
    (
        words::sentence(issues.len(), affected.len(), in_quorate),
        words::critical(critical),
    )
}

type Tolerances = Vec<(ClusterName, String)>;

fn tolerances(fleet: &[ClusterSummary]) -> Tolerances {
    let tolerance = |cluster: &ClusterSummary| match tolerance(cluster) {
        (Some(label), text) => format!("{label} {text}"),
        (None, state) => state,
    };
    fleet
        .iter()
        .map(|cluster| (cluster.name.clone(), tolerance(cluster)))
        .collect()
}

/// How many more failures each cluster tolerates: the next question when nothing is wrong.
fn no_issues(tolerances: &Tolerances) -> AnyView {
    let rows: Vec<_> = tolerances
        .iter()
        .map(|(name, tolerance)| {
            view! { <div><dt>{cluster_link(name)}</dt><dd>{tolerance.clone()}</dd></div> }
        })
        .collect();
    view! {
        <Panel id="tolerance" title=words::TOLERANCE><dl class="facts">{rows}</dl></Panel>
    }
    .into_any()
}

fn list(issues: &[IssueRow]) -> AnyView {
    let items: Vec<_> = issues
        .iter()
        .enumerate()
        .map(|(at, row)| item(row, at == 0))
        .collect();
    view! { <ul class="panel" aria-label=common::ISSUES>{items}</ul> }.into_any()
}

fn item(IssueRow { cluster, issue }: &IssueRow, is_first: bool) -> AnyView {
    let now = use_live().now;
    let start = issue.since;
    let member = issue.member.as_ref().map(|id| {
        let cluster = cluster.as_ref();
        cluster
            .map_or(id.as_str(), |cluster| cluster.name_of(id))
            .to_owned()
    });
    let place = match cluster {
        Some(cluster) => cluster_link(&cluster.name),
        None if issue.host.is_some() => common::hosts::clusters(members_of(issue)).into_any(),
        None => words::QUORATE_ITSELF.into_any(),
    };
    let tone = Tone::of_severity(issue.severity);
    let (fact, rest) = first_sentence(&issue.text);
    let class = if is_first && issue.severity > Severity::Info {
        "button button-small button-primary"
    } else {
        "button button-small"
    };
    view! {
        <li class="issue-row">
            <Tag tone text=words::severity(issue.severity)/>
            <div class="issue-row-what">
                <p><strong class="issue-row-text">{fact}</strong> " " {prose(&rest)}</p>
                {next_steps(&issue.next_steps, "issue-row-hint")}
                <p class="issue-row-facts">
                    {place}
                    {member.as_ref().map(|member| format!(" · {member}"))}
                    " · "
                    {move || words::since(start, now.get())}
                </p>
            </div>
            <div class="issue-row-actions">
                {job_button(cluster.as_ref(), issue, class)}
                {open(cluster.as_ref(), issue)}
            </div>
        </li>
    }
    .into_any()
}

/// The button for the likely job, if Quorate does it.
pub(super) fn job_button(
    cluster: Option<&ClusterSummary>,
    issue: &Issue,
    class: &'static str,
) -> Option<AnyView> {
    let link =
        |href: String, text: &'static str| view! { <a class=class href=href>{text}</a> }.into_any();
    if let Some(host) = &issue.host {
        let is_replaceable = issue.next_steps.iter().any(|step| step.command.is_some());
        return is_replaceable.then(|| link(replace_path(&host.name), common::hosts::REPLACE_HOST));
    }
    let cluster = cluster?;
    let name = &cluster.name;
    let (text, label, subject) = match listed_job(cluster, issue)? {
        LikelyJob::ReviewPlan(plan) => {
            return Some(link(plan_path(&plan), common::cluster::REVIEW_PLAN));
        }
        LikelyJob::Plan(goal) => {
            let text = common::plans::goal(&goal);
            if matches!(goal, Goal::Recover { .. }) {
                return Some(recovery_link(name.as_str(), class, text));
            }
            let member = issue.member.as_ref().map(|id| cluster.name_of(id));
            let label = format!("{text} {}, {name}", member.unwrap_or_default());
            (text.to_owned(), label, DialogSubject::Plan(goal))
        }
        LikelyJob::Change(action) => {
            let verb = common::verb(action.verb());
            let text = match action.member() {
                Some(id) => format!("{verb} {}", cluster.name_of(id)),
                None => verb.to_owned(),
            };
            let label = format!("{text}, {name}");
            (text, label, DialogSubject::Change(action))
        }
        _ => return None,
    };
    Some(change_button_with_class(
        name,
        &cluster.tags,
        subject,
        &text,
        label,
        class,
    ))
}

/// A link to the page with the details.
fn open(cluster: Option<&ClusterSummary>, issue: &Issue) -> Option<AnyView> {
    let (to, text) = match (cluster, &issue.host) {
        (Some(cluster), _) => {
            let name = cluster.name.as_str();
            (cluster_path(name), words::open(name))
        }
        (None, Some(host)) => (host_path(&host.name), common::hosts::OPEN_HOST.to_owned()),
        (None, None) => {
            use_session().filter(|session| session.allows(Permission::ReadAudit))?;
            (path("/audit"), words::OPEN_AUDIT.to_owned())
        }
    };
    Some(view! { <a class="button button-small" href=to>{text}</a> }.into_any())
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use quorate_model::{AccessRole, Action, IssueCode, NextStep};

    use super::*;
    use crate::{
        rendered::{at, html},
        sample,
    };

    fn own() -> Issue {
        Issue {
            code: IssueCode::AuditCopyBehind,
            member: None,
            since: at(0),
            muted: false,
            severity: Severity::Critical,
            text: "The copy to <siem> is behind.".to_owned(),
            hint: Some("It answers 503.".to_owned()),
            restriction: None,
            host: None,
            has_leader_contact: false,
            next_steps: vec![NextStep::manual("It answers 503.")],
        }
    }

    fn page(access_role: AccessRole, issues: &[IssueRow]) -> String {
        let session = sample::session(access_role);
        html(move || {
            provide_context(Some(session));
            list(issues)
        })
    }

    #[test]
    fn issue_of_quorate_links_to_audit_log_if_permitted() {
        let issues = issues(&[], &[own()], &[]);
        let auditor = page(AccessRole::Auditor, &issues);
        for expected in [
            "The copy to &lt;siem&gt; is behind.",
            "It answers 503.",
            words::QUORATE_ITSELF,
            "href=\"/q/audit\"",
        ] {
            assert!(auditor.contains(expected), "{expected}: {auditor}");
        }
        let viewer = page(AccessRole::Viewer, &issues);
        assert!(viewer.contains("is behind.") && !viewer.contains("/q/audit"));
    }

    #[test]
    fn issue_has_a_button_for_its_next_step() {
        let mut cluster = sample::healthy("blue");
        let mut issue = own();
        issue.next_steps = vec![NextStep::change("Compact it.", Action::Compact)];
        cluster.issues = vec![issue];
        let issues = issues(&[cluster], &[], &[]);
        let admin = page(AccessRole::Admin, &issues);
        assert_eq!(admin.matches("button-primary").count(), 1, "{admin}");
        assert!(admin.contains(">Compact</button>"), "{admin}");
        assert!(admin.contains("href=\"/q/clusters/blue\""), "{admin}");
        let viewer = page(AccessRole::Viewer, &issues);
        assert!(viewer.contains("aria-disabled=\"true\""), "{viewer}");
    }

    #[test]
    fn issues_of_quorate_are_counted_separately() {
        let mut fleet = vec![sample::healthy("one"), sample::healthy("two")];
        let mut first = own();
        first.severity = Severity::Warning;
        first.since = at(60);
        for cluster in &mut fleet {
            cluster.issues = Vec::new();
        }
        fleet[0].issues = vec![first];
        let all = issues(&fleet, &[own()], &[]);
        assert_eq!(all.len(), 2);
        assert!(all[0].cluster.is_none(), "the more urgent one first");
        let (text, critical) = summary(&all);
        assert_eq!(text, "2 issues in 1 cluster and in Quorate itself.");
        assert_eq!(critical, "1 is critical.");
        assert_eq!(summary(&all[..1]).0, "1 issue in Quorate itself.");
    }

    #[test]
    fn proposed_plan_is_the_button_of_its_issue_only() {
        let mut cluster = sample::healthy("blue");
        let waiting = Issue {
            code: IssueCode::PolicyWaits,
            ..own()
        };
        cluster.issues = vec![waiting, own()];
        cluster.proposal = Some("p-1".to_owned());
        let shown = page(AccessRole::Admin, &issues(&[cluster], &[], &[]));
        assert_eq!(shown.matches(">Review plan</a>").count(), 1, "{shown}");
        assert!(shown.contains("href=\"/q/plans/p-1\""), "{shown}");
    }
}
