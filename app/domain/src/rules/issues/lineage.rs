//! Issues about the history of a cluster. Their next steps protect data first.

use quorate_model::{Hazard, Issue, IssueCode, Member, Note, Severity};

use super::{advice, issue, retired};
use crate::{
    rules::observe::{
        lineage::{member_at, sides},
        status::{ClusterStatus, MemberStatus},
    },
    text,
};

/// Runs after all other issues, because it replaces those that are only its symptoms.
pub(super) fn lineage_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    retired::returned_members(status, found);
    if let Some(member) = own_cluster(status) {
        let symptoms = [IssueCode::TwoClusters, IssueCode::MemberMisread];
        let id = Some(&member.member.id);
        found.retain(|issue| issue.member.as_ref() != id && !symptoms.contains(&issue.code));
        let statement = text::own_cluster(member.member.label(), advice::dissolve(status, member));
        let split = issue(
            status,
            IssueCode::ClusterSplit,
            Some(member),
            Severity::Critical,
            statement,
        );
        // The known cluster is intact, so its snapshots continue.
        found.push(split.with_hazard(Some(Hazard::OldVoter), Vec::new()));
    } else if let Some(mut other) = other_history(status) {
        let recovery = status.memory.lineage.recovery.as_ref();
        // After a takeover, they are the only side that works, and may have overwritten the other one.
        if recovery.is_some_and(|recovery| !recovery.is_reversed)
            || !sides(status.observation).is_empty()
        {
            for node in running_former_voters(status, Some(true)) {
                let stop = retired::keep_off(status, node, text::stop_former_side(node.label()));
                other.edit_next_steps(|steps| steps.push(stop));
            }
        }
        // Their advice would connect the sides, or restart members of the wrong one.
        // Only the recovered side is known to be safe to repair.
        let is_recovered_side = recovery.is_some_and(|recovery| !recovery.is_reversed)
            && sides(status.observation).is_empty()
            && replaced(status).is_none();
        found.retain(|issue| match issue.code {
            IssueCode::NoQuorum | IssueCode::MemberSealed => is_recovered_side,
            code => !code.affects_verdict() && code != IssueCode::RemovedStillRunning,
        });
        return found.push(other);
    }
    abandoned_members(status, found);
    let critical = |code, statement| issue(status, code, None, Severity::Critical, statement);
    if let Some(rollback) = &status.memory.lineage.rollback {
        let statement = text::data_went_back(rollback);
        found.push(critical(IssueCode::DataWentBack, statement));
    }
    let mut with_data = running_former_voters(status, Some(true));
    let mut sealed = running_former_voters(status, None);
    let hazard = if with_data.is_empty()
        && status
            .observation
            .kind
            .membership_rules()
            .join
            .may_need_unseal()
    {
        Hazard::SealedOldVoter
    } else {
        Hazard::OldVoter
    };
    // These have no seal: they only listen, because they wait for a quorum of their old cluster.
    if status.memory.lineage.former_cluster_id().is_some() {
        with_data.append(&mut sealed);
    }
    retired::explain_second_cluster(status, &with_data, found);
    if !with_data.is_empty() || !sealed.is_empty() {
        let is_repeated = |issue: &Issue| {
            let is_about = |former: &&Member| issue.member.as_ref() == Some(&former.id);
            let mut running = with_data.iter().chain(&sealed);
            issue.code == IssueCode::RemovedStillRunning && running.any(is_about)
        };
        found.retain(|issue| !is_repeated(issue));
        let nodes = [with_data.as_slice(), &sealed].concat();
        let mut statement = text::former_voters_running(&names(with_data), &names(sealed));
        for (step, node) in statement.next_steps.iter_mut().zip(nodes) {
            *step = retired::keep_off(status, node, step.text.clone());
        }
        found.push(
            critical(IssueCode::FormerVoterRunning, statement)
                .with_hazard(Some(hazard), Vec::new()),
        );
    }
}

/// The member that leads a cluster with a new ID, while the known cluster has a leader.
fn own_cluster<'s, 'a>(status: &'s ClusterStatus<'a>) -> Option<&'s MemberStatus<'a>> {
    let sides = sides(status.observation);
    let [one, other] = sides.as_slice() else {
        return None;
    };
    let leader = status.leader.member.as_ref()?;
    let members = [one, other]
        .into_iter()
        .filter_map(|node| member_at(status.observation, node));
    let mut others =
        members.filter(|member| member.id != *leader && one.cluster_id != other.cluster_id);
    status.member(&others.next()?.id)
}

/// What responds is not, or not only, the known history.
fn other_history(status: &ClusterStatus<'_>) -> Option<Issue> {
    let critical = |code, statement| issue(status, code, None, Severity::Critical, statement);
    let lineage = &status.memory.lineage;
    let sides = sides(status.observation);
    if !sides.is_empty() {
        let statement = text::cluster_split(&sides);
        return Some(critical(IssueCode::ClusterSplit, statement));
    }
    let since = lineage
        .split
        .filter(|split| split.is_confirmed)
        .map(|split| split.since);
    let statement = match (&lineage.recovery, since) {
        (Some(recovery), _) if recovery.is_reversed => {
            text::recovery_reversed(&names(&lineage.voters), recovery.at)
        }
        (recovery, Some(since)) => {
            let stopped = recovery.iter().flat_map(|recovery| &recovery.former_voters);
            text::split_ended(since, &names(stopped))
        }
        (_, None) => return replaced(status),
    };
    // At most one side takes writes, so an administrator may decide for it.
    let split = critical(IssueCode::ClusterSplit, statement);
    Some(split.with_hazard(Some(Hazard::OtherHistory), Vec::new()))
}

fn replaced(status: &ClusterStatus<'_>) -> Option<Issue> {
    let statement = status
        .observation
        .notes
        .iter()
        .find_map(|note| match note {
            Note::ClusterReplaced {
                cluster_id,
                addresses,
            } => Some(text::cluster_replaced(cluster_id, addresses)),
            _ => None,
        })?;
    let code = IssueCode::ClusterReplaced;
    Some(issue(status, code, None, Severity::Critical, statement))
}

/// Replaces the other issues about such a member, whose advice would start it again.
fn abandoned_members(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let abandoned = status.memory.lineage.abandoned.iter();
    for member in abandoned.filter_map(|id| status.member(id)) {
        let (id, name) = (&member.member.id, member.member.label());
        found.retain(|issue| issue.member.as_ref() != Some(id));
        let statement = text::abandoned_member(name, advice::replace_damaged(status, &[member]));
        let code = IssueCode::DataDiffers;
        let differs = issue(status, code, Some(member), Severity::Critical, statement);
        found.push(differs.with_hazard(Some(Hazard::DamagedData), vec![id.clone()]));
    }
}

fn running_former_voters<'a>(
    status: &ClusterStatus<'a>,
    with_data: Option<bool>,
) -> Vec<&'a Member> {
    let runs = |former: &&Member| {
        status.observation.notes.iter().any(|note| {
            matches!(note, Note::FormerVoter { address, has_data }
                if *has_data == with_data && former.api_address.as_ref() == Some(address))
        })
    };
    let recovery = status.memory.lineage.recovery.iter();
    let former = recovery.flat_map(|recovery| &recovery.former_voters);
    former.filter(runs).collect()
}

fn names<'a>(members: impl IntoIterator<Item = &'a Member>) -> Vec<&'a str> {
    members.into_iter().map(|member| member.label()).collect()
}
