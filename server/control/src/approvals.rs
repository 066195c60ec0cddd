//! Approval by other people, for changes and plans alike: what needs it, who may give it, how long it
//! lasts, and what voids it.
//!
//! A request has no effect on its cluster until [`Pending::start`], which only this folder calls. Each vote
//! and each end is in the audit log before it takes effect.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_domain::{
    approval,
    approval::{Rule, Stage},
    permission::allows,
};
use quorate_limits::WAITING_APPROVALS;
use quorate_model::{
    Actor, ApprovalRequirement, Approvals, ClusterName, Grant, Issue, IssueCode, Needed,
    Permission, Severity, Source, Verb,
};
use serde::{Deserialize, Serialize};

use crate::{
    Access, ControlError, Core, Current, Monitor, Operator, Result, StepUp,
    auth::{access::local_person, store::UsedLink},
};

pub(crate) mod idempotency;
mod progress;
mod subject;
mod votes;

pub(crate) use subject::{Pending, RecordedEnd, Subject};
pub use votes::Decision;
pub(crate) use votes::Vote;

/// Which changes need approval.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApprovalPolicy {
    pub rules: Vec<Rule>,
}

#[derive(Clone)]
pub(crate) struct ApprovalService {
    core: Arc<Core>,
    access: Access,
    step_up: StepUp,
    monitor: Monitor,
    pub(crate) policy: Arc<Current<ApprovalPolicy>>,
    /// By the ID of the change or the plan.
    waiting: Arc<Mutex<BTreeMap<String, WaitingRequest>>>,
}

#[derive(Clone)]
struct WaitingRequest {
    cluster: ClusterName,
    requested_by: Actor,
    notification: Issue,
}

impl ApprovalService {
    pub(crate) fn new(monitor: &Monitor, step_up: &StepUp, policy: ApprovalPolicy) -> Self {
        Self {
            core: Arc::clone(&monitor.core),
            access: monitor.access.clone(),
            step_up: step_up.clone(),
            monitor: monitor.clone(),
            policy: Arc::new(Current::new(policy)),
            waiting: Arc::default(),
        }
    }

    /// The strictest of the present rules for any of `verbs`.
    pub(crate) fn requirement(
        &self,
        cluster: &ClusterName,
        verbs: &[Verb],
    ) -> Option<ApprovalRequirement> {
        let scope = self.monitor.scope(cluster);
        let policy = self.policy.get();
        let (_, tags) = scope.get();
        verbs
            .iter()
            .filter_map(|verb| approval::demand(&policy.rules, cluster, tags, *verb))
            .reduce(ApprovalRequirement::strictest)
    }

    /// The present requirement, if `subject` has too few approvals for it.
    pub(crate) fn unmet_requirement(&self, subject: Subject<'_>) -> Option<ApprovalRequirement> {
        let given = subject.approvals().map_or(0, Approvals::count);
        self.requirement(subject.cluster(), &subject.verbs())
            .filter(|requirement| requirement.approvals > given)
    }

    /// The requirement for a preview, with the people who could approve.
    pub(crate) async fn preview(
        &self,
        operator: &Operator,
        cluster: &ClusterName,
        verbs: &[Verb],
    ) -> Result<Option<Needed>> {
        let Some(requirement) = self.requirement(cluster, verbs) else {
            return Ok(None);
        };
        Ok(Some(Needed {
            needed: requirement.approvals,
            from: self.approvers(operator, cluster).await?,
            expires_after_ms: requirement.expires_after_ms,
        }))
    }

    /// Refuses a new request if too many of this cluster or of this person wait already.
    pub(crate) async fn require_room(
        &self,
        cluster: &ClusterName,
        requester: &Requester,
    ) -> Result<()> {
        let mut waiting: Vec<_> = self.waiting.lock().values().cloned().collect();
        waiting.retain(|request| request.cluster == *cluster);
        let mut own = 0;
        for request in &waiting {
            own += u64::from(self.access.person(&request.requested_by).await? == requester.person);
        }
        let limit = &WAITING_APPROVALS;
        let whose = if limit.share.is_some_and(|share| own >= share.most) {
            format!("{own} of your")
        } else if waiting.len() >= limit.most_usize() {
            waiting.len().to_string()
        } else {
            return Ok(());
        };
        limit.count_reached();
        Err(ControlError::invalid(
            format!(
                "{whose} changes and plans are waiting for approval on this cluster, which is the limit"
            ),
            "Wait until some of them are approved, denied or cancelled.",
        ))
    }

    /// Writes the audit entry of a request, and returns its number. A restore after that entry voids the
    /// request.
    pub(crate) async fn record_request(
        &self,
        approvals: &mut Approvals,
        draft: Draft,
    ) -> Result<u64> {
        let seq = self.core.log.append(draft).await?.seq;
        approvals.seq = Some(seq);
        metrics::counter!("quorate_approvals_requested_total").increment(1);
        Ok(seq)
    }

    /// Call this with each new state of a change or a plan that may wait for approval.
    pub(crate) fn track(&self, subject: Subject<'_>) {
        let mut waiting = self.waiting.lock();
        let (Stage::Waiting, Some(approvals), Some(actor)) =
            (subject.stage(), subject.approvals(), subject.requested_by())
        else {
            waiting.remove(subject.id());
            return;
        };
        let request = WaitingRequest {
            cluster: subject.cluster().clone(),
            requested_by: actor.clone(),
            notification: Issue::new(
                IssueCode::ApprovalNeeded,
                None,
                approvals.requested_at,
                Severity::Warning,
                subject.call_for_approval(approvals),
            ),
        };
        waiting.insert(subject.id().to_owned(), request);
    }

    /// One for each request that waits. They are not among the issues of their clusters, whose state a
    /// request must not change.
    pub(crate) fn notifications(&self) -> Vec<(ClusterName, Issue)> {
        self.waiting
            .lock()
            .values()
            .map(|request| (request.cluster.clone(), request.notification.clone()))
            .collect()
    }
}

/// Progress as text, for the interface and for scripts.
pub(crate) fn waiting_for(approvals: &Approvals) -> String {
    format!(
        "approval: {} of {}, until {}",
        approvals.count(),
        approvals.needed,
        approvals.until.in_words()
    )
}

/// Maximum number of approvers whose names a preview lists.
const MAX_NAMES: usize = 12;

/// The caller on whose behalf the work goes on after the request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Requester {
    pub(crate) actor: Actor,
    grants: Vec<Grant>,
    source: Source,
    /// Only an emergency session ends the work. For all others, the account counts.
    emergency: Option<String>,
    /// See [`Access::person`].
    pub(crate) person: String,
}

impl Requester {
    pub(crate) async fn of(access: &Access, operator: &Operator) -> Result<Self> {
        Ok(Self {
            actor: operator.actor.clone(),
            grants: operator.grants.clone(),
            source: operator.source(),
            emergency: operator.emergency(),
            person: access.person(&operator.actor).await?,
        })
    }

    pub(crate) fn operator(&self) -> Operator {
        Operator {
            actor: self.actor.clone(),
            grants: self.grants.clone(),
            source: self.source.clone(),
            session: self.emergency.clone(),
        }
    }
}

impl ApprovalService {
    /// Two users count as one person for a while if one created the sign-in link that the other used, or
    /// if a third created both links.
    async fn counts_as_one_of(&self, person: &str, others: &[String]) -> Result<bool> {
        let links = self.step_up.recent_links().await?;
        let own = with_link_creators(person, &links);
        Ok(others
            .iter()
            .any(|other| !own.is_disjoint(&with_link_creators(other, &links))))
    }

    /// Possible approvers other than `operator`, as text; only the first few.
    async fn approvers(&self, operator: &Operator, cluster: &ClusterName) -> Result<Vec<String>> {
        let scope = self.monitor.scope(cluster);
        let may = |grants: &[Grant]| allows(grants, Permission::Approve, Some(scope.get()));
        let me = self.access.person(&operator.actor).await?;
        let links = self.step_up.recent_links().await?;
        let mine = with_link_creators(&me, &links);
        let another = |id: &str| mine.is_disjoint(&with_link_creators(&local_person(id), &links));
        let accounts = self
            .access
            .account_table
            .list()
            .await?
            .into_iter()
            .map(|stored| stored.account)
            .filter(|account| !account.disabled && another(&account.id))
            .filter(|account| may(&account.grants))
            .map(|account| account.name);
        let now = self.core.now();
        let mut tokens = Vec::new();
        for stored in self.access.token_table.active(None).await? {
            let token = &stored.token;
            let live = token.expires_at > now && may(&token.grants);
            let mine = me.ends_with(&stored.creator) || token.id == operator.actor.subject;
            if !live || mine {
                continue;
            }
            let held = self.access.effective_grants(&stored).await?;
            if held.is_some_and(|grants| may(&grants)) {
                tokens.push(format!("the token {}", token.name));
            }
        }
        let mapping = self.access.role_mapping.iter();
        let granted = mapping
            .flat_map(|mapping| &mapping.given)
            .filter(|(_, grant)| may(std::slice::from_ref(grant)))
            .map(|(whom, _)| whom.to_string());
        Ok(granted
            .chain(accounts)
            .chain(tokens)
            .take(MAX_NAMES)
            .collect())
    }
}

/// The person, the creators of the links they signed in with, the creators of those people's links,
/// and so on.
fn with_link_creators(person: &str, links: &[UsedLink]) -> BTreeSet<String> {
    let mut people = BTreeSet::from([person.to_owned()]);
    let mut next = vec![person.to_owned()];
    while let Some(person) = next.pop() {
        let theirs = links
            .iter()
            .filter(|link| local_person(&link.account) == person);
        for link in theirs {
            if people.insert(link.made_by.clone()) {
                next.push(link.made_by.clone());
            }
        }
    }
    people
}

#[cfg(test)]
mod tests {
    use quorate_model::Timestamp;

    use super::*;

    #[test]
    fn follows_link_creators_to_the_first() {
        let link = |account: &str, maker: &str| UsedLink {
            account: account.to_owned(),
            made_by: local_person(maker),
            used_at: Timestamp::default(),
        };
        let links = [link("eve", "dan"), link("dan", "ada"), link("ada", "eve")];
        let people = with_link_creators(&local_person("eve"), &links);
        assert_eq!(people, ["ada", "dan", "eve"].map(local_person).into());
        assert_eq!(
            with_link_creators(&local_person("bob"), &links),
            [local_person("bob")].into()
        );
    }
}
