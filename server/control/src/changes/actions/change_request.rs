//! A submitted change, from its checks to the durable intent. Checks run in the order that
//! [`Changes::submit`] documents.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::{change, change::PreviewBasis, permission::allows, preflight};
use quorate_model::{
    Action, AuthMethod, Axis, Change, ChangeId, ChangeState, Check, ClusterName, ClusterView,
    Level, Permission, ReasonCode, StepRecord, StepState,
    audit::{EntryKind, Outcome},
};
use serde_json::{Value, json};

use super::{
    Mandate, check_member,
    request::{bad_fingerprint, has_own_fingerprint, validate_action, validate_request},
};
use crate::{
    ChangeParameters, Changes, ControlError, Operator, Result,
    approvals::idempotency::IdempotencyKey,
    auth::step_up::{Evidence, ProofId, ProtectedAction, add_evidence},
    base::{detached, new_id},
    changes::{
        jobs::{self, audited_state, snapshot_running},
        store::SlotResult,
    },
    monitor::{ClusterMonitor, POLL_WAIT, member_names},
};

/// A change request while it is checked.
pub(super) struct ChangeRequest {
    pub(super) changes: Changes,
    pub(super) operator: Operator,
    pub(super) cluster: ClusterName,
    pub(super) action: Action,
    pub(super) request: ChangeParameters,
    pub(super) proof: Option<ProofId>,
    pub(super) mandate: Option<Mandate>,
}

impl ChangeRequest {
    pub(super) fn new(
        changes: &Changes,
        operator: &Operator,
        (cluster, action): (&ClusterName, &Action),
        request: ChangeParameters,
    ) -> Self {
        Self {
            changes: changes.clone(),
            operator: operator.clone(),
            cluster: cluster.clone(),
            action: action.clone(),
            request,
            proof: None,
            mandate: None,
        }
    }

    pub(super) async fn run(self) -> Result<Change> {
        detached("deciding on a change", self.submit()).await
    }

    pub(super) fn permission(&self) -> Permission {
        Permission::of_change(&self.action, self.mandate.as_ref().map(|it| &it.part_of))
    }

    async fn submit(mut self) -> Result<Change> {
        let lease = self.changes.monitor.clusters.lease(&self.cluster);
        let monitor = self.check_access().await?;
        let _lease = lease?;
        // Computed before names are resolved: on a retry, the member's name may no longer resolve.
        let key = self.key()?;
        if let Some(first) = self.repeated_change(key.as_ref()).await? {
            return Ok(first);
        }
        let _deciding = monitor.decision_lock.lock().await;
        self.check_access_again(&monitor).await?;
        // The same request may have arrived twice at the same time.
        if let Some(first) = self.repeated_change(key.as_ref()).await? {
            return Ok(first);
        }
        monitor.poll(POLL_WAIT).await;
        let mut view = monitor.view(self.changes.core.now());
        view.plan.take_if(|_| self.mandate.is_some());
        self.action = member_names::with_member_id(&view, self.action)?;
        if check_member(&view, &self.action).is_ok() {
            has_own_fingerprint(&self.action, &self.request)?;
        }
        self.check_change(&monitor, &view).await?;
        let proved = self.check_proof().await?;
        self.begin(&monitor, &view, key.as_ref(), proved).await
    }

    /// Checks the step-up proof, if this action requires one.
    async fn check_proof(&self) -> Result<Option<Evidence>> {
        if self.mandate.is_some() {
            return Ok(None);
        }
        let protected_action = ProtectedAction::Change {
            cluster: self.cluster.clone(),
            action: self.action.clone(),
            request: Box::new(self.request.clone()),
        };
        self.changes
            .step_up
            .require(&self.operator, &protected_action, self.proof.as_ref())
            .await
    }

    /// Checks the permission and the format of the request.
    async fn check_access(&self) -> Result<Arc<ClusterMonitor>> {
        let permission = self.permission();
        let found = self
            .changes
            .monitor
            .visible(&self.operator, self.cluster.as_str())
            .ok();
        let scope = found.as_ref().map(|monitor| monitor.scope());
        let tags = scope.as_ref().map(|it| it.get().1).unwrap_or_default();
        if !allows(
            &self.operator.grants,
            permission,
            Some((&self.cluster, tags)),
        ) {
            let cluster = found.as_ref().map(|monitor| monitor.name());
            return Err(self.not_allowed(permission, cluster).await);
        }
        if matches!(self.action, Action::Recover { .. }) && self.mandate.is_none() {
            let hint = "Start a plan with the goal recover.";
            return Err(ControlError::invalid("this is a step of a recovery", hint));
        }
        validate_action(&self.action)?;
        validate_request(&self.request)?;
        found.ok_or_else(|| ControlError::not_found("cluster", self.cluster.as_str()))?;
        let (cluster, group) = (self.cluster.as_str(), self.request.group.as_deref());
        let monitors = &self.changes.monitor;
        let monitor = monitors
            .target_of(&self.operator, (cluster, group), &self.action)
            .await?;
        // A missing storage must not stop a recovery at the snapshot that it saves.
        if self.request.storage.is_some() || matches!(self.action, Action::Snapshot) {
            let storage = self.request.storage.as_deref().unwrap_or_default();
            self.changes.snapshots.check_storage(storage, &monitor)?;
        }
        Ok(monitor)
    }

    fn key(&self) -> Result<Option<IdempotencyKey>> {
        let content = json!([self.cluster, self.action, self.request]);
        let actor = self.mandate.is_none().then_some(&self.operator.actor);
        let key = self.request.idempotency_key.as_deref();
        key.map(|key| IdempotencyKey::new(actor, key, &content))
            .transpose()
    }

    async fn repeated_change(&self, key: Option<&IdempotencyKey>) -> Result<Option<Change>> {
        let Some(key) = key else { return Ok(None) };
        match key.earlier(&self.changes.change_table.0).await? {
            Some(id) => self.changes.find(&ChangeId(id)).await.map(Some),
            None => Ok(None),
        }
    }

    /// Checks that the cluster has not changed since the preview, that no rule refuses the change
    /// and that the address is allowed. Each refusal is audited.
    async fn check_change(&self, monitor: &ClusterMonitor, view: &ClusterView) -> Result<()> {
        let mut checks = preflight::check(view, &self.action);
        let moved = self.check_not_moved(view, &checks);
        checks.splice(0..0, snapshot_running(monitor, &self.action));
        let result = check_member(view, &self.action)
            .and(moved)
            .and_then(|()| check_refusals(&checks))
            .and_then(|()| monitor.may_join(&self.action));
        if let Err(error) = &result {
            self.record_refusal(view, &checks, error).await;
        }
        result
    }

    fn check_not_moved(&self, view: &ClusterView, checks: &[Check]) -> Result<()> {
        let mut moved = Vec::new();
        if let Some(text) = &self.request.fingerprint {
            let previewed = PreviewBasis::parse(text).ok_or_else(bad_fingerprint)?;
            moved = previewed.moved(&PreviewBasis::of(view, checks));
        }
        if let (Some(previewed), Some(now)) = (&self.request.revision, &view.revision)
            && previewed != now.as_str()
            && moved.is_empty()
        {
            moved.push(format!("The membership has changed (revision {now})."));
        }
        if moved.is_empty() {
            Ok(())
        } else {
            Err(ControlError::Moved { moved })
        }
    }

    async fn record_refusal(&self, view: &ClusterView, checks: &[Check], error: &ControlError) {
        let text = match error {
            ControlError::Moved { moved } => {
                format!(
                    "Refused: the cluster has changed since the preview. {}",
                    moved.join(" ")
                )
            }
            other => other.audit_text(),
        };
        let mut draft = self.draft(EntryKind::Refusal, text);
        draft.outcome = Some(Outcome::Refused);
        draft.seen = audited_state(view, checks);
        self.changes.core.refused(draft).await;
    }

    pub(super) fn draft(&self, kind: EntryKind, text: String) -> Draft {
        let mut draft = Draft::by(&self.operator, kind, self.action.verb().as_str(), text);
        self.request.add_to(&mut draft, &self.cluster, &self.action);
        draft
    }

    /// Takes the slot, records the intent and starts the change.
    async fn begin(
        &self,
        monitor: &Arc<ClusterMonitor>,
        view: &ClusterView,
        key: Option<&IdempotencyKey>,
        proved: Option<Evidence>,
    ) -> Result<Change> {
        // The configuration approves the runs of its schedules.
        let is_scheduled = self.operator.actor.means == AuthMethod::Console;
        let demand = self
            .changes
            .approvals
            .requirement(monitor.name(), &[self.action.verb()]);
        if let Some(demand) = demand.filter(|_| !is_scheduled && self.mandate.is_none()) {
            return self.await_approval(view, key, demand, proved).await;
        }
        let mut change = self.change(view);
        if let SlotResult::Busy = self.changes.change_table.insert(&change, key).await? {
            return match self.repeated_change(key).await? {
                Some(first) => Ok(first),
                None => Err(self.busy(view).await),
            };
        }
        let mut draft = self.draft(EntryKind::Intent, format!("{}.", change.title));
        draft.change = Some(change.id.clone());
        draft.approvals = change
            .approvals
            .iter()
            .flat_map(|it| it.given.clone())
            .collect();
        draft.seen = audited_state(view, &change.checks);
        if let (Some(seen), Some(part_of)) = (draft.seen.as_object_mut(), &change.part_of) {
            seen.insert("part_of".to_owned(), json!(part_of));
        }
        add_evidence(&mut draft, proved.as_ref());
        draft.sent = serde_json::to_value(&change.prepared.step).unwrap_or(Value::Null);
        let intent = match self.changes.core.log.begin(draft).await {
            Ok(intent) => intent,
            Err(error) => {
                jobs::delete_unsent(&self.changes, &change.id).await;
                return Err(error.into());
            }
        };
        change.intent_seq = Some(intent.seq());
        change.state = ChangeState::Running;
        let operator = self.operator.clone();
        jobs::start(&self.changes, monitor, change.clone(), operator, intent).await;
        Ok(change)
    }

    async fn busy(&self, view: &ClusterView) -> ControlError {
        let checks = vec![Check {
            code: ReasonCode::ChangeRunning,
            level: Level::Refuse,
            axis: Axis::Availability,
            text: "Another change is running on this cluster.".to_owned(),
        }];
        let error = ControlError::Refused {
            checks: checks.clone(),
        };
        self.record_refusal(view, &checks, &error).await;
        error
    }

    /// The storages that receive a copy of the snapshot.
    fn storage(&self, view: &ClusterView) -> Vec<String> {
        match (&self.action, &self.request.storage) {
            _ if view.keeps_snapshots() => Vec::new(),
            (action, requested) if action.takes_snapshot() => {
                let scope = self.changes.monitor.scope(&self.cluster);
                let cluster = scope.get();
                self.changes
                    .snapshots
                    .storages(cluster, requested.as_deref())
            }
            _ => Vec::new(),
        }
    }

    pub(super) fn change(&self, view: &ClusterView) -> Change {
        let preview = change::preview(view, &self.action);
        let suffix = format!(" in {}", self.cluster);
        let steps = preview.steps.into_iter().map(|step| StepRecord {
            lead: step.lead,
            rest: step.rest,
            state: StepState::Pending,
            started_at: None,
            ended_at: None,
        });
        let title = preview.title.strip_suffix(&suffix);
        let title = title.unwrap_or(&preview.title);
        Change {
            id: ChangeId(new_id()),
            part_of: self.mandate.as_ref().map(|it| it.part_of.clone()),
            is_unsent: false,
            cluster: self.cluster.clone(),
            group: self.request.group.clone(),
            action: self.action.clone(),
            title: match &self.request.group {
                Some(group) => format!("{title} in {group}"),
                None => title.to_owned(),
            },
            state: ChangeState::Queued,
            waiting_for: None,
            outcome: None,
            requested_by: self.operator.actor.clone(),
            reason: self.request.reason.clone(),
            ticket: self.request.ticket.clone(),
            created_at: self.changes.core.now(),
            ended_at: None,
            steps: steps.collect(),
            checks: preview.checks,
            before: preview.before,
            after: preview.after,
            seen: None,
            prepared: change::prepare(view, &self.action),
            notes: preview.notes,
            intent_seq: None,
            outcome_seq: None,
            snapshot: None,
            storage: self.storage(view),
            approvals: self.mandate.as_ref().and_then(|it| it.approvals.clone()),
        }
    }
}

fn check_refusals(checks: &[Check]) -> Result<()> {
    if preflight::worst(checks) < Level::Refuse {
        return Ok(());
    }
    Err(ControlError::Refused {
        checks: checks.to_vec(),
    })
}
