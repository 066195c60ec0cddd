//! How urgent the state of a cluster is, and what its page shows first. Does not depend on how pages
//! draw either.

use quorate_model::{
    Action, ClusterSummary, ClusterView, Goal, Issue, IssueCode, PictureMember, PlanState,
    PolicyState, Quorum, Severity, Verdict,
};

use super::{
    host_outage::{LocatedIssue, merge},
    job::{LikelyJob, likely_job},
};
use crate::text;

/// What the numbers alone mean. `None`: all voters replicate, and a failure is tolerated.
#[must_use]
pub const fn quorum_severity(quorum: &Quorum) -> Option<Severity> {
    match quorum.tolerates {
        None => Some(Severity::Info),
        Some(..0) => Some(Severity::Critical),
        Some(0) => Some(Severity::Warning),
        Some(_) if quorum.participating < quorum.voters => Some(Severity::Warning),
        Some(_) => None,
    }
}

/// The severity of a whole cluster; `None` if it is healthy. A muted issue adds nothing to it, but
/// a reduced tolerance does, even if it is planned.
#[must_use]
pub fn cluster_severity(verdict: Verdict, quorum: &Quorum, issues: &[Issue]) -> Option<Severity> {
    let least = match verdict {
        Verdict::NoQuorum => Severity::Critical,
        Verdict::AtRisk => Severity::Warning,
        Verdict::Ok if quorum.tolerates == Some(0) => Severity::Warning,
        Verdict::Ok => return None,
        Verdict::Unknown => Severity::Info,
    };
    // If the state is unknown, the cause may be Quorate's own access.
    let counts = |issue: &&Issue| verdict == Verdict::Unknown || issue.code.affects_verdict();
    let severities = issues.iter().filter(counts).map(|issue| {
        // However urgent the repair is, the cluster still serves.
        if verdict == Verdict::AtRisk && quorum.holds() && is_absence(issue) {
            issue.severity.min(Severity::Warning)
        } else {
            issue.severity
        }
    });
    Some(severities.fold(least, Severity::max))
}

/// Whether it says only that a member does not take part.
const fn is_absence(issue: &Issue) -> bool {
    matches!(
        issue.code,
        IssueCode::MemberUnreachable
            | IssueCode::MemberSealed
            | IssueCode::MemberNotStarted
            | IssueCode::MemberCannotJoin
            | IssueCode::MemberFault
            | IssueCode::MemberNotReplicating
    )
}

/// Higher is more urgent. A cluster that does not serve comes before the older failures that led to it.
#[must_use]
pub const fn rank(issue: &Issue) -> (Severity, bool) {
    (issue.severity, issue.code.is_outage())
}

/// The issue for the banner of the fleet. Planned work and remarks about a healthy cluster get none.
/// `outages` are those that the reader may see.
#[must_use]
pub fn most_urgent<'a>(
    fleet: impl IntoIterator<Item = &'a ClusterSummary>,
    outages: &[Issue],
) -> Option<LocatedIssue> {
    let mut urgent = Vec::new();
    for cluster in fleet {
        let is_urgent = |issue: &&Issue| match issue.severity {
            _ if issue.muted => false,
            Severity::Critical => true,
            Severity::Warning if issue.code == IssueCode::PolicyWaits => cluster.proposal.is_some(),
            Severity::Warning => {
                issue.code.affects_verdict() || cluster.verdict == Verdict::Unknown
            }
            Severity::Info => false,
        };
        let issues = cluster.issues.iter().filter(is_urgent);
        urgent.extend(issues.map(|issue| (Some(cluster.name.clone()), issue.clone())));
    }
    // A host is the likely cause of other issues of its rank.
    merge(urgent, outages, |_| true)
        .into_iter()
        .min_by_key(|(_, issue)| std::cmp::Reverse((rank(issue), issue.host.is_some())))
}

/// The subject of a page's only banner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Banner {
    /// The first of the issues.
    Issue,
    /// The open plan or the running change.
    Work,
    Maintenance,
    /// A plan of the policy that is not about the first issue.
    Proposal,
}

/// What the page of a cluster reports. All but the subject of the banner has one line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Notices {
    pub banner: Option<Banner>,
    /// The main button of the page, which is in the banner.
    pub job: Option<LikelyJob>,
    /// Most urgent first, without those that work in progress replaces.
    pub issues: Vec<Issue>,
}

impl Notices {
    /// Whether the banner reports an outage, and this issue only names a member that is missing.
    #[must_use]
    pub fn is_detail_of_banner(&self, issue: &Issue) -> bool {
        self.banner == Some(Banner::Issue)
            && self
                .issues
                .first()
                .is_some_and(|first| first.code.is_outage())
            && matches!(
                issue.code,
                IssueCode::MemberUnreachable | IssueCode::MemberSealed
            )
    }
}

/// `running` is the action of the running change, if it is known. `has_maintenance` includes requests
/// that wait, which a view does not have.
#[must_use]
pub fn notices(view: &ClusterView, running: Option<&Action>, has_maintenance: bool) -> Notices {
    let issues = view.issues.iter();
    let issues = issues.filter(|issue| !is_replaced(view, running, issue));
    let mut issues: Vec<Issue> = issues.cloned().collect();
    let repair = issues.first().and_then(|issue| plan_for(view, issue));
    let banner = match issues.first().map(|issue| issue.severity) {
        // A recovery stops members on purpose. Other advice would work against it.
        _ if is_recovering(view) => Some(Banner::Work),
        Some(Severity::Critical) => Some(Banner::Issue),
        _ if view.plan.is_some() || view.running_change.is_some() => Some(Banner::Work),
        _ if has_maintenance => Some(Banner::Maintenance),
        Some(Severity::Warning) if repair.is_some() => Some(Banner::Issue),
        _ if proposal(view).is_some() => Some(Banner::Proposal),
        Some(Severity::Warning) => Some(Banner::Issue),
        Some(Severity::Info) | None => None,
    };
    let review = |id: &String| LikelyJob::ReviewPlan(id.clone());
    let job = match (banner, issues.split_first_mut()) {
        (Some(Banner::Issue), Some((first, others))) => {
            for other in others {
                other.edit_next_steps(|steps| {
                    steps.retain(|step| step.command.is_none() || !first.next_steps.contains(step))
                });
            }
            if repair.is_some() {
                first
                    .edit_next_steps(|steps| steps.retain(|step| *step != text::policy_has_plan()));
            }
            let members: Vec<_> = view.members.iter().map(PictureMember::of).collect();
            repair.map(review).or_else(|| likely_job(first, &members))
        }
        (Some(Banner::Proposal), _) => proposal(view).map(review),
        (Some(Banner::Work), _) => {
            let plan = view.plan.as_ref();
            plan.filter(|plan| waits_for_person(plan.state))
                .map(|plan| review(&plan.id))
        }
        _ => None,
    };
    Notices {
        banner,
        job,
        issues,
    }
}

#[must_use]
pub const fn waits_for_person(state: PlanState) -> bool {
    matches!(
        state,
        PlanState::Proposed | PlanState::AwaitingApproval | PlanState::Waiting | PlanState::Paused
    )
}

/// The ID of the policy's plan, until a person has started or approved it.
#[must_use]
pub fn proposal(view: &ClusterView) -> Option<&String> {
    let policy = view.policy.as_ref()?;
    policy
        .plan
        .as_ref()
        .filter(|_| policy.state == PolicyState::Proposed)
}

/// The ID of the open or proposed plan that repairs this issue.
fn plan_for<'a>(view: &'a ClusterView, issue: &Issue) -> Option<&'a String> {
    match (&view.plan, &issue.member) {
        (Some(plan), Some(id)) if plan.leaving.contains(id) && is_absence(issue) => Some(&plan.id),
        _ => proposal(view).filter(|_| issue.next_steps.contains(&text::policy_has_plan())),
    }
}

fn is_recovering(view: &ClusterView) -> bool {
    let mut plan = view.plan.iter();
    plan.any(|plan| plan.is_recovery && plan.state.is_active())
}

/// Whether a plan, a change, a maintenance or a policy takes the place of this issue. A critical one
/// stays, unless a running plan repairs it.
fn is_replaced(view: &ClusterView, running: Option<&Action>, issue: &Issue) -> bool {
    let steps = || issue.next_steps.iter();
    let offers_recovery = steps().any(|step| matches!(step.plan, Some(Goal::Recover { .. })));
    if is_recovering(view) && (issue.muted || offers_recovery) {
        return true;
    }
    let plan = view.plan.as_ref().filter(|plan| plan.state.is_active());
    let is_leaving = plan
        .zip(issue.member.as_ref())
        .is_some_and(|(plan, id)| plan.leaving.contains(id));
    if is_leaving && is_absence(issue) && view.quorum.holds() {
        return true;
    }
    // Advice leaves the new member and the next leader open.
    let is_running = |advised: &Action| {
        running.is_some_and(|action| {
            action.verb() == advised.verb()
                && advised
                    .member()
                    .is_none_or(|id| action.member() == Some(id))
        })
    };
    let is_followed = steps()
        .filter_map(|step| step.action.as_ref())
        .any(is_running);
    let is_shown_elsewhere = matches!(
        issue.code,
        IssueCode::InMaintenance
            | IssueCode::PlanPaused
            | IssueCode::PolicyActs
            | IssueCode::PolicyWaits
    );
    // A sealed member still needs its step.
    let is_planned_stop = issue.muted && issue.code == IssueCode::MemberUnreachable;
    issue.severity != Severity::Critical
        && (is_leaving || is_followed || is_shown_elsewhere || is_planned_stop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_cluster::TestCluster;

    fn severity(cluster: TestCluster) -> Option<Severity> {
        let view = cluster.poll().later(6_000).view();
        cluster_severity(view.verdict, &view.quorum, &view.issues)
    }

    #[test]
    fn severity_follows_what_can_still_fail() {
        use Severity::{Critical, Warning};
        let three = || TestCluster::voters(3);
        assert_eq!(severity(three()), None);
        assert_eq!(severity(TestCluster::voters(2)), Some(Warning));
        assert_eq!(severity(three().silent("n3")), Some(Warning));
        let long_gone = three().silent("n3").poll().later(600_000);
        assert_eq!(severity(long_gone), Some(Warning));
        let planned = three().in_maintenance("n3").silent("n3");
        assert_eq!(severity(planned), Some(Warning));
        let lost = || three().silent("n2").silent("n3");
        assert_eq!(severity(lost()), Some(Critical));
        assert_eq!(severity(lost().silent("n1")), Some(Critical));
    }

    #[test]
    fn cluster_that_was_never_polled_is_neutral() {
        let severity = cluster_severity(Verdict::Unknown, &Quorum::default(), &[]);
        assert_eq!(severity, Some(Severity::Info));
    }

    #[test]
    fn running_change_replaces_the_issue_that_advises_it() {
        let view = TestCluster::voters(2).running().view();
        let is_listed = |running: &Action| {
            let notices = notices(&view, Some(running), false);
            assert_eq!(notices.banner, Some(Banner::Work));
            notices
                .issues
                .iter()
                .any(|issue| issue.code == IssueCode::ToleranceNone)
        };
        assert!(is_listed(&Action::Compact));
        assert!(!is_listed(&Action::AddLearner {
            address: "https://n3.example:8200".to_owned(),
            member: Some("n3".into()),
        }));
    }

    #[test]
    fn maintenance_replaces_only_the_silence_of_its_member() {
        let cluster = TestCluster::voters(5).poll().in_maintenance("n3");
        let view = cluster.silent("n3").silent("n4").poll().later(6_000).view();
        let issues = notices(&view, None, true).issues;
        let members: Vec<_> = issues
            .into_iter()
            .filter_map(|issue| issue.member)
            .collect();
        assert_eq!(members, ["n4".into()]);
    }

    #[test]
    fn missing_members_are_details_only_of_an_outage() {
        let details = |voters: u32| {
            let cluster = TestCluster::voters(voters).poll().silent("n2").silent("n3");
            let shown = notices(&cluster.poll().later(60_000).view(), None, false);
            let issues = shown.issues.iter();
            issues
                .filter(|issue| shown.is_detail_of_banner(issue))
                .count()
        };
        assert_eq!((details(3), details(5)), (2, 0));
    }
}
