//! The likely job: what the main button of a page, or the button of a member, does.

use quorate_model::{
    Action, ClusterSummary, ClusterView, Goal, Issue, IssueCode, MemberId, MemberState, MemberView,
    PictureMember, ReasonCode, Verb,
};

use crate::text;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LikelyJob {
    /// The plan with this ID repairs the issue, and waits for a person.
    ReviewPlan(String),
    Plan(Goal),
    Change(Action),
    /// This and the next two are done outside Quorate, by the issue's next steps.
    Unseal,
    StartMembers,
    FollowSteps,
}

/// `None` if nothing is to be done, or nothing that the cluster's health depends on.
#[must_use]
pub fn likely_job(issue: &Issue, members: &[PictureMember]) -> Option<LikelyJob> {
    let steps = &issue.next_steps;
    let first = steps.first().filter(|_| !issue.muted)?;
    let goal = steps.iter().find_map(|step| step.plan.clone());
    let voters = || members.iter().filter(|member| member.role.votes());
    let count = |state| voters().filter(|member| member.state == state).count();
    if issue.code.is_outage() || matches!(goal, Some(Goal::Recover { .. })) {
        // A recovery can lose writes. It comes first only if no majority has data, and no command may find it.
        let empty = count(MemberState::NotStarted);
        let is_lost = empty > 0
            && empty * 2 >= voters().count()
            && steps.iter().all(|step| step.command.is_none());
        let lacks_voters = issue.code == IssueCode::NoQuorum;
        return Some(match goal {
            Some(goal) if is_lost => LikelyJob::Plan(goal),
            _ if lacks_voters && count(MemberState::Sealed) > 0 => LikelyJob::Unseal,
            Some(_) if lacks_voters && empty + count(MemberState::Unreachable) > 0 => {
                LikelyJob::StartMembers
            }
            _ => LikelyJob::FollowSteps,
        });
    }
    let change = steps.iter().find_map(|step| step.action.as_ref());
    Some(match (goal, change) {
        (Some(goal), _) => LikelyJob::Plan(goal),
        (_, Some(Action::Remove { member })) if issue.code == IssueCode::MemberNotStarted => {
            LikelyJob::Plan(replacement(member))
        }
        // To accept another history is a decision, and no repair.
        (_, Some(action)) if first.action.is_some() && *action != Action::AcceptCluster => {
            LikelyJob::Change(action.clone())
        }
        _ if issue.code == IssueCode::MemberSealed => LikelyJob::Unseal,
        _ if issue.code.affects_verdict() => LikelyJob::FollowSteps,
        _ => return None,
    })
}

/// The same in a list of clusters. A plan that the policy proposes for the issue comes first.
#[must_use]
pub fn listed_job(cluster: &ClusterSummary, issue: &Issue) -> Option<LikelyJob> {
    let is_planned =
        issue.code == IssueCode::PolicyWaits || issue.next_steps.contains(&text::policy_has_plan());
    match &cluster.proposal {
        Some(plan) if is_planned => Some(LikelyJob::ReviewPlan(plan.clone())),
        _ => likely_job(issue, &cluster.members),
    }
}

/// The user names the new member.
#[must_use]
pub fn replacement(member: &MemberId) -> Goal {
    Goal::Replace {
        member: member.to_string(),
        with: Vec::new(),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberJob {
    Change(Verb),
    Replace,
    Maintenance,
}

/// `None` for a member that is expected back, and for a voter while the cluster has no quorum.
#[must_use]
pub fn member_job(view: &ClusterView, member: &MemberView) -> Option<MemberJob> {
    use MemberState::{NotReplicating, NotStarted, Sealed, Unreachable};
    let change = |verb| {
        let verdict = member
            .actions
            .iter()
            .find(|verdict| verdict.action == verb)?;
        (!verdict.reasons.contains(&ReasonCode::NotSupported)).then_some(MemberJob::Change(verb))
    };
    let is_leaving = view
        .plan
        .iter()
        .any(|plan| plan.leaving.contains(&member.id));
    match member.state {
        _ if member.maintenance.is_some() || is_leaving => None,
        _ if view.is_led_by(&member.id) => change(Verb::Transfer).or(Some(MemberJob::Maintenance)),
        Unreachable | NotReplicating if !member.votes() => change(Verb::Remove),
        _ if !member.votes() => change(Verb::Promote),
        _ if !view.quorum.holds() => None,
        Sealed => None,
        Unreachable | NotReplicating | NotStarted => Some(MemberJob::Replace),
        _ => Some(MemberJob::Maintenance),
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::Answer;

    use super::*;
    use crate::{rules::urgency::notices, test_cluster::TestCluster};

    fn three() -> TestCluster {
        TestCluster::voters(3).poll()
    }

    fn job(cluster: TestCluster) -> Option<LikelyJob> {
        notices(&cluster.poll().later(60_000).view(), None, false).job
    }

    #[test]
    fn healthy_cluster_has_no_job() {
        assert_eq!(job(three()), None);
    }

    #[test]
    fn dead_or_emptied_voter_is_replaced() {
        for cluster in [three().silent("n3"), three().emptied("n3")] {
            let view = cluster.poll().later(60_000).view();
            assert!(view.members[2].age_ms.is_some());
            let replace = LikelyJob::Plan(replacement(&"n3".into()));
            assert_eq!(notices(&view, None, false).job, Some(replace));
            assert_eq!(
                member_job(&view, &view.members[2]),
                Some(MemberJob::Replace)
            );
        }
    }

    #[test]
    fn recovery_comes_first_only_if_data_is_gone() {
        let with = |second| job(three().answer("n2", second).emptied("n3"));
        assert_eq!(with(Answer::Sealed), Some(LikelyJob::Unseal));
        assert_eq!(
            with(Answer::Silent("refused".to_owned())),
            Some(LikelyJob::StartMembers)
        );
        let lost = with(Answer::NotStarted);
        assert!(
            matches!(lost, Some(LikelyJob::Plan(Goal::Recover { .. }))),
            "{lost:?}"
        );
    }
}
