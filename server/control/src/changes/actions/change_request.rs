//! A submitted change, from its checks to the durable intent. Checks run in the order that
//! [`Changes::submit`] documents.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::{
    approval::Bound, change, change::PreviewBasis, permission::allows, preflight, text,
};
use quorate_model::{
    Action, ApprovalRequirement, Approvals, AuthMethod, Axis, Change, ChangeId, ChangeState, Check,
    ClusterName, ClusterView, Level, Needed, Permission, Preview, ReasonCode, RecoveryOperation,
    StepRecord, StepState, StepText,
    audit::{AuditAction, EntryKind, Outcome},
};
use serde_json::{Value, json};

use super::{
    Mandate, check_member,
    request::{bad_fingerprint, has_own_fingerprint, validate_action, validate_request},
};
use crate::{
    ChangeParameters, Changes, ControlError, Operator, Result,
    approvals::{Requester, Subject, idempotency::IdempotencyKey, waiting_for},
    auth::step_up::{ProofId, ProtectedAction, StepUpEvidence, add_evidence},
    base::{detached, new_id},
    changes::{
        pending::preview_basis,
        running,
        running::{audited_state, delete_unsent, snapshot_running},
        store::{ApprovalRequest, SlotResult},
    },
    monitor::{ClusterMonitor, POLL_WAIT, member_names},
    secrets, wording,
};

/// A change request while it is checked.
pub(super) struct ChangeRequest {
    changes: Changes,
    operator: Operator,
    cluster: ClusterName,
    action: Action,
    request: ChangeParameters,
    pub(super) proof: Option<ProofId>,
    pub(super) mandate: Option<Mandate>,
}

impl ChangeRequest {
    pub(super) fn new(
        changes: &Changes,
        operator: &Operator,
        cluster: &ClusterName,
        action: &Action,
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

    fn permission(&self) -> Permission {
        Permission::of_change(
            &self.action,
            self.mandate.as_ref().map(|mandate| &mandate.part_of),
        )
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
        self.changes.monitor.refresh_lock(&monitor).await;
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
    async fn check_proof(&self) -> Result<Option<StepUpEvidence>> {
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
        let tags = scope
            .as_ref()
            .map(|scope| scope.get().1)
            .unwrap_or_default();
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
        let cluster = self.cluster.as_str();
        let group = self.request.group.as_deref();
        let monitors = &self.changes.monitor;
        let monitor = monitors
            .target_of(&self.operator, cluster, group, &self.action)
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
            moved = previewed.moved(&PreviewBasis::of(view, &self.action, checks));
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

    fn draft(&self, kind: EntryKind, text: String) -> Draft {
        let mut draft = Draft::by(&self.operator, kind, self.action.verb(), text);
        self.request.add_to(&mut draft, &self.cluster, &self.action);
        draft
    }

    /// Takes the slot, records the intent and starts the change.
    async fn begin(
        &self,
        monitor: &Arc<ClusterMonitor>,
        view: &ClusterView,
        key: Option<&IdempotencyKey>,
        proved: Option<StepUpEvidence>,
    ) -> Result<Change> {
        // The configuration approves the runs of its schedules.
        let is_scheduled = self.operator.actor.means == AuthMethod::Console;
        let demand = self
            .changes
            .approvals
            .requirement(monitor.name(), &[self.action.verb()]);
        let is_covered = self
            .mandate
            .as_ref()
            .is_some_and(|mandate| !mandate.needs_own_approval);
        if let Some(demand) = demand.filter(|_| !is_scheduled && !is_covered) {
            return self.await_approval(view, key, demand, proved).await;
        }
        let mut change = self.change(view);
        if let SlotResult::Busy = self.changes.change_table.insert(&change, key).await? {
            return match self.repeated_change(key).await? {
                Some(first) => Ok(first),
                None => Err(self.busy(view).await),
            };
        }
        let mut draft = self.draft(EntryKind::Intent, self.intent_text(&change));
        draft.change = Some(change.id.clone());
        draft.approvals = change
            .approvals
            .iter()
            .flat_map(|approvals| approvals.given.clone())
            .collect();
        draft.seen = audited_state(view, &change.checks);
        if let (Some(seen), Some(mandate)) = (draft.seen.as_object_mut(), &self.mandate) {
            seen.insert("part_of".to_owned(), json!(mandate.part_of));
            seen.insert("job".to_owned(), json!(mandate.job));
        }
        add_evidence(&mut draft, proved.as_ref());
        draft.sent = serde_json::to_value(&change.prepared.step).unwrap_or(Value::Null);
        let intent = match self.changes.core.log.begin(draft).await {
            Ok(intent) => intent,
            Err(error) => {
                running::delete_unsent(&self.changes, &change.id).await;
                return Err(error.into());
            }
        };
        change.intent_seq = Some(intent.seq());
        change.state = ChangeState::Running;
        let operator = self.operator.clone();
        running::start(&self.changes, monitor, change.clone(), operator, intent).await;
        Ok(change)
    }

    /// A recovery may leave all members as they were, so its steps state what happens to the data.
    fn intent_text(&self, change: &Change) -> String {
        let recovery = self
            .mandate
            .as_ref()
            .and_then(|mandate| mandate.job.recovery.as_ref());
        match (&self.action, recovery) {
            (
                Action::Recover {
                    operation: RecoveryOperation::Restore { .. },
                },
                Some(recovery),
            ) => {
                format!(
                    "Replace all data of {}. {}",
                    self.cluster,
                    recovery.source_and_loss()
                )
            }
            (
                Action::Recover {
                    operation: RecoveryOperation::Adopt { .. },
                },
                Some(recovery),
            ) => {
                format!("{}. {}", change.title, recovery.source_and_loss())
            }
            _ => format!("{}.", change.title),
        }
    }

    async fn busy(&self, view: &ClusterView) -> ControlError {
        let checks = vec![Check {
            code: ReasonCode::ChangeRunning,
            level: Level::Refuse,
            axis: Axis::Availability,
            text: "Another change is running on this cluster.".to_owned(),
            subject: None,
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

    fn change(&self, view: &ClusterView) -> Change {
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
            part_of: self.mandate.as_ref().map(|mandate| mandate.part_of.clone()),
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
            notes_if_unfinished: change::notes_if_unfinished(view, &self.action),
            intent_seq: None,
            outcome_seq: None,
            snapshot: None,
            storage: self.storage(view),
            approvals: self
                .mandate
                .as_ref()
                .and_then(|mandate| mandate.approvals.clone()),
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

impl ChangeRequest {
    /// Other requests ran first, and there is no limit on how long they take.
    async fn check_access_again(&self, monitor: &ClusterMonitor) -> Result<()> {
        let verb = self.action.verb();
        let Some(grants) = self.changes.access.current_grants(&self.operator).await? else {
            let verb = verb.as_str();
            let text = format!("{verb} was not allowed: the user is no longer signed in.");
            self.changes
                .core
                .refused(self.refusal(Some(&self.cluster), text))
                .await;
            return Err(ControlError::NotSignedIn);
        };
        let permission = self.permission();
        if allows(&grants, permission, Some(monitor.scope().get())) {
            return Ok(());
        }
        Err(self.not_allowed(permission, Some(monitor.name())).await)
    }

    async fn not_allowed(
        &self,
        permission: Permission,
        cluster: Option<&ClusterName>,
    ) -> ControlError {
        let needs = wording::roles(permission);
        let verb = self.action.verb().into();
        let text = wording::not_allowed(verb, cluster, &needs);
        self.changes.core.refused(self.refusal(cluster, text)).await;
        ControlError::NotAllowed { needs }
    }

    /// Includes the fields of the request, as far as they are valid.
    fn refusal(&self, cluster: Option<&ClusterName>, text: String) -> Draft {
        let mut draft = Draft::refusal(&self.operator, self.action.verb(), text);
        draft.cluster = cluster.cloned();
        draft.group.clone_from(&self.request.group);
        if validate_action(&self.action).is_ok() {
            draft.member = self.action.member().cloned();
        }
        if validate_request(&self.request).is_ok() {
            draft.reason = Some(self.request.reason.clone());
            draft.ticket.clone_from(&self.request.ticket);
        }
        draft
    }
}

impl ChangeRequest {
    /// Writes the row, then the audit entry. A row without the number of that entry has never waited.
    async fn await_approval(
        &self,
        view: &ClusterView,
        key: Option<&IdempotencyKey>,
        requirement: ApprovalRequirement,
        proved: Option<StepUpEvidence>,
    ) -> Result<Change> {
        let changes = &self.changes;
        let saved = ApprovalRequest {
            requester: Requester::of(&changes.access, &self.operator).await?,
            request: self.request.clone(),
            basis: preview_basis(view, &self.action),
        };
        changes
            .approvals
            .require_room(&self.cluster, &saved.requester)
            .await?;
        let mut change = self.change(view);
        let bound = Bound {
            change: &change.id.0,
            cluster: &change.cluster,
            group: change.group.as_deref(),
            action: &change.action,
            issuer: &self.operator.actor.issuer,
            subject: &self.operator.actor.subject,
            reason: &change.reason,
            ticket: change.ticket.as_deref(),
            basis: &saved.basis,
            needed: requirement.approvals,
        };
        let digest = secrets::digest(&bound.canonical());
        let mut approvals = Approvals::requested(requirement, digest, change.created_at);
        change.state = ChangeState::AwaitingApproval;
        change.waiting_for = Some(waiting_for(&approvals));
        change.approvals = Some(approvals.clone());
        let StepText { lead, rest } = approval_step(requirement.approvals);
        let first = StepRecord {
            lead,
            rest,
            state: StepState::Running,
            started_at: Some(change.created_at),
            ended_at: None,
        };
        change.steps.insert(0, first);
        if let SlotResult::Busy = changes.change_table.insert(&change, key).await? {
            // It has a slot of its own, so only the key can be in use.
            return Err(ControlError::KeyReused);
        }
        let text = format!("{}: approval requested.", change.title);
        let mut draft = self.draft(EntryKind::Console, text);
        draft.action = AuditAction::ApprovalRequested.into();
        draft.change = Some(change.id.clone());
        draft.seen = audited_state(view, &change.checks);
        draft.sent = Subject::Change(&change).audit_fields();
        add_evidence(&mut draft, proved.as_ref());
        let recorded = async {
            changes
                .approvals
                .record_request(&mut approvals, draft)
                .await?;
            change.approvals = Some(approvals);
            changes
                .change_table
                .save_approval_request(&change, &saved)
                .await
        }
        .await;
        if let Err(error) = recorded {
            delete_unsent(changes, &change.id).await;
            return Err(error);
        }
        changes.show(&change);
        Ok(change)
    }
}

pub(super) fn add_approvals_to_preview(preview: &mut Preview, needed: Needed) {
    let approvers = if needed.from.is_empty() {
        "Currently nobody else has the role approver here".to_owned()
    } else {
        format!("Possible approvers: {}", needed.from.join(", "))
    };
    preview.steps.insert(0, approval_step(needed.needed));
    preview.notes.push(format!(
        "{} with the role {} must approve this within {} before it starts. {approvers}.",
        other_people(needed.needed),
        wording::roles(Permission::Approve),
        text::duration(needed.expires_after_ms),
    ));
    preview.approvals = Some(needed);
}

fn approval_step(needed: u32) -> StepText {
    let have = if needed == 1 { "has" } else { "have" };
    StepText {
        lead: "Wait".to_owned(),
        rest: format!("until {} {have} approved it", other_people(needed)),
    }
}

fn other_people(count: u32) -> String {
    match count {
        1 => "1 other person".to_owned(),
        count => format!("{count} other people"),
    }
}
