//! What the runner does after each poll of its plan: claim, run, report, confirm.

use std::{
    collections::BTreeSet,
    io::{self, IsTerminal as _},
    time::{Duration, Instant},
};

use quorate_api::{
    ClaimPlanRequest, ConfirmPlanRequest, EndMaintenanceRequest, PlanResponse, PlanStepResponse,
    ReportTaskRequest,
    client::{ApiClient, Received},
    endpoints::{ClaimPlan, ConfirmPlan, EndMaintenance, GetMaintenance, GetPlan, ReportTask},
};
use quorate_deployments::quoted;
use quorate_model::{
    Deployment, Installation, MachineAction as Action, MachineTask, PlanState, PlanStepState,
    TaskPart, TaskResult,
};

use super::{
    Job,
    admission::{StepWork, current_index, manual_steps},
    boot,
    check::HostError,
    failed, refused,
    shell::Shell,
    unseal,
    words::describe,
};
use crate::{error::CtlError, output, plans::progress::explain_missing_proof, wait::Waiter};

/// After a refusal or a lost connection.
const RETRY_AFTER: Duration = Duration::from_secs(2);
const RECONNECTS_WITHIN: Duration = Duration::from_secs(30);
/// How long a step may last before the runner looks at the service.
const STALLED_AFTER: Duration = Duration::from_secs(60);

/// How long a pod with `retry_join` may take from the readiness of the one before until Quorate lists it.
const POD_JOINS_WITHIN: Duration = Duration::from_secs(20);

/// What a run remembers between polls. Steps are named by their index among the manual ones.
#[derive(Default)]
pub struct RunState {
    /// The tasks whose host has the snapshot.
    pub sent: BTreeSet<usize>,
    /// What the checks have warned of.
    pub warnings: BTreeSet<String>,
    /// The pods in the context of kubectl are those that Quorate watches.
    pub has_proven_pods: bool,
    /// The joins that the runner has not completed itself, and has looked at since.
    examined: BTreeSet<usize>,
    /// The last task that it has carried out, and whether that member needs unseal keys.
    last: Option<(usize, bool)>,
    /// The position of the current step, and when the runner last saw progress.
    progress: Option<(usize, Instant)>,
    /// The maintenance of a restart that was no longer allowed after `--before`.
    unused_maintenance: Option<String>,
}

/// A manual step of a plan, and the requests about it.
#[derive(Clone, Copy)]
struct Turn<'a> {
    plan: &'a PlanResponse,
    step: &'a PlanStepResponse,
    index: usize,
    /// In the plan, from 1.
    number: usize,
}

impl<'a> Turn<'a> {
    fn of(plan: &'a PlanResponse, index: usize) -> Option<Self> {
        let (position, step) = manual_steps(plan).nth(index)?;
        Some(Self {
            plan,
            step,
            index,
            number: position + 1,
        })
    }

    /// The server checks the grant with each claim. `None` if the step may not run now.
    async fn claim(
        self,
        waiter: &mut Waiter<'_>,
        boot_id: Option<&String>,
    ) -> Result<Option<Received<PlanResponse>>, CtlError> {
        let body = ClaimPlanRequest {
            step: Some(self.number),
            take_over: Some(true),
            boot_id: boot_id.cloned(),
            ..Default::default()
        };
        let claimed = waiter
            .post(
                &ClaimPlan {
                    id: self.plan.id.clone(),
                },
                &body,
            )
            .await;
        match claimed {
            // Without a grant to check, the plan has only gone on.
            Err(CtlError::Problem(problem))
                if problem.status == 409 && self.step.maintenance.is_none() =>
            {
                Ok(None)
            }
            other => unless_conflict(waiter, other).await,
        }
    }

    /// Returns false while the server sees something else.
    async fn confirm(self, waiter: &mut Waiter<'_>) -> Result<bool, CtlError> {
        let body = ConfirmPlanRequest {
            step: Some(self.number),
            ..Default::default()
        };
        let confirmed = waiter
            .post(
                &ConfirmPlan {
                    id: self.plan.id.clone(),
                },
                &body,
            )
            .await;
        Ok(unless_conflict(waiter, confirmed).await?.is_some())
    }

    async fn report(
        self,
        waiter: &mut Waiter<'_>,
        part: Option<TaskPart>,
        result: TaskResult,
    ) -> Result<(), CtlError> {
        let body = ReportTaskRequest {
            step: self.number,
            part,
            result,
        };
        waiter
            .post(
                &ReportTask {
                    id: self.plan.id.clone(),
                },
                &body,
            )
            .await
            .map(drop)
    }

    /// Reports `result`, and returns it. A failed report does not hide a failed task.
    async fn reported<T>(
        self,
        waiter: &mut Waiter<'_>,
        part: Option<TaskPart>,
        result: Result<T, HostError>,
    ) -> Result<T, HostError> {
        let outcome = match &result {
            Ok(_) => TaskResult::Succeeded,
            Err(error) if error.is_disconnected() => TaskResult::Unknown,
            Err(_) => TaskResult::Failed,
        };
        let recorded = self.report(waiter, part, outcome).await;
        let value = result?;
        recorded?;
        Ok(value)
    }
}

async fn unless_conflict<T>(
    waiter: &mut Waiter<'_>,
    result: Result<T, CtlError>,
) -> Result<Option<T>, CtlError> {
    match result {
        Err(CtlError::Problem(problem)) if problem.status == 409 => {
            waiter.report(&format!("not yet: {}", problem.title));
            tokio::time::sleep(RETRY_AFTER).await;
            Ok(None)
        }
        other => other.map(Some),
    }
}

async fn run_script(shell: &Shell, host: &str, body: &str) -> Result<(), HostError> {
    let _spinner = output::progress::spinner(Duration::ZERO);
    // It says where the former data is.
    shell
        .run(host, body)
        .await
        .map_err(HostError::on(host))?
        .print(host);
    Ok(())
}

impl Job {
    /// A custom start does not empty a machine, so a person must do that, and confirm it.
    pub fn leaves_to_person(&self, step: &PlanStepResponse) -> bool {
        let is_join =
            |task: &MachineTask| !task.is_check && matches!(task.action, Action::Join { .. });
        matches!(self.deployment.deployment, Deployment::Custom(_))
            && step.needs_confirmation
            && step.machine_task.as_ref().is_some_and(is_join)
    }

    /// Does what `plan` waits for, if it is part of this job.
    pub async fn attend(
        &mut self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        plan: &PlanResponse,
    ) -> Result<(), CtlError> {
        self.admitted.require_unchanged(plan).map_err(refused)?;
        if plan.state.is_active() || plan.state == PlanState::Succeeded {
            self.enable_joined(shell, waiter, plan).await?;
        }
        if let Some(id) = self
            .state
            .unused_maintenance
            .take_if(|_| plan.state.is_final())
        {
            waiter
                .post(&EndMaintenance { id }, &EndMaintenanceRequest::default())
                .await?;
        }
        let Some((position, step)) = plan
            .current()
            .filter(|(_, step)| plan.state.is_active() && !self.leaves_to_person(step))
        else {
            return Ok(());
        };
        self.state.progress.take_if(|(seen, _)| *seen != position);
        let waited = self
            .state
            .progress
            .get_or_insert((position, Instant::now()))
            .1
            .elapsed();
        let is_waiting = plan.state == PlanState::Waiting;
        let action = step.machine_task.as_ref().map(|task| &task.action);
        let turn = current_index(plan).and_then(|index| Turn::of(plan, index));
        let is_done = turn.is_some_and(|turn| self.admitted.has_done(turn.index));
        let needs_keys = match action {
            Some(Action::Unseal { .. }) => true,
            // These steps can last until the member is unsealed.
            Some(Action::Restart | Action::Reboot | Action::RequestJoin { .. }) => {
                is_done
                    && step.claimed
                    && waited > RETRY_AFTER
                    && matches!(self.state.last, Some((_, true)))
            }
            _ => false,
        };
        let is_restart = matches!(action, Some(Action::Restart | Action::Reboot));
        let is_due = is_waiting || (is_restart && step.claimed);
        match turn {
            _ if is_waiting && needs_keys => self.unseal(shell, waiter, plan, step).await?,
            Some(turn) if is_due && !(is_done && step.claimed) => {
                self.carry_out(shell, waiter, turn).await?;
                self.state.progress = None;
                return Ok(());
            }
            Some(turn) if is_done && is_waiting && step.needs_confirmation => {
                let is_confirmed = turn.confirm(waiter).await?;
                if is_confirmed {
                    return Ok(());
                }
            }
            None if is_waiting => waiter.report(
                plan.waiting_for
                    .as_deref()
                    .unwrap_or("waiting for a person"),
            ),
            _ => {}
        }
        if waited > STALLED_AFTER {
            self.state.progress = None;
            self.explain_stall(shell, waiter, turn.filter(|_| is_done), needs_keys)
                .await?;
        }
        Ok(())
    }

    /// Scripts take a lock on their host and record their work, so a lost connection only means another attempt.
    async fn carry_out(
        &mut self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        turn: Turn<'_>,
    ) -> Result<(), CtlError> {
        let mut lost_at = None;
        loop {
            waiter.hide_spinner();
            match self.attempt(shell, waiter, turn).await {
                Ok(()) => return Ok(()),
                Err(HostError::Shell(host, error))
                    if error.is_disconnected()
                        && lost_at.get_or_insert_with(Instant::now).elapsed()
                            < RECONNECTS_WITHIN =>
                {
                    waiter.report(&format!("{host}: {error}; trying again"));
                    // The copy may not have survived a reboot.
                    self.state.sent.retain(|index| {
                        self.admitted
                            .task(*index)
                            .is_some_and(|task| task.member.host != host)
                    });
                    tokio::time::sleep(RETRY_AFTER).await;
                }
                Err(HostError::Shell(host, error)) if error.is_disconnected() => {
                    let text = format!(
                        "{host}: {error}. The result of step {} is unknown",
                        turn.number
                    );
                    return Err(CtlError::Ended(crate::Exit::OutcomeUnknown, text));
                }
                Err(HostError::Shell(host, error)) => {
                    let error = error.report(&host);
                    self.print_log(shell, &host).await;
                    return Err(error);
                }
                Err(HostError::Other(error)) => return Err(error),
            }
        }
    }

    async fn attempt(
        &mut self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        turn: Turn<'_>,
    ) -> Result<(), HostError> {
        let client = waiter.client();
        let work = self.admitted.due(turn.plan, turn.index).map_err(refused)?;
        if let StepWork::Machine(task) = &work {
            // The plan asks again only if the host has returned.
            if self.admitted.has_done(turn.index) {
                self.gone.remove(&task.member.host);
            }
            if !self.gone.contains(&task.member.host) {
                self.send_snapshots(shell, client, turn.index).await?;
                return self.run_task(shell, waiter, turn, task).await;
            }
        }
        if turn.claim(waiter, None).await?.is_none() {
            return Ok(());
        }
        match work {
            StepWork::Machine(task) => {
                output::print_error(format!("  {}: declared gone", task.member.host));
                turn.report(waiter, None, TaskResult::Gone).await?;
            }
            StepWork::Fetch => {
                let sent = self.send_snapshots(shell, client, turn.index).await;
                turn.reported(waiter, None, sent).await?;
            }
            StepWork::Upload => {
                let sent = self.upload_snapshot(client).await.map_err(HostError::from);
                turn.reported(waiter, None, sent).await?;
            }
        }
        self.admitted.mark_done(turn.index);
        Ok(())
    }

    /// Nothing slow comes between a claim and its script.
    async fn run_task(
        &mut self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        turn: Turn<'_>,
        task: &MachineTask,
    ) -> Result<(), HostError> {
        let host = &task.member.host;
        let mut found = self.verified(shell, turn.index, task).await?;
        // It would be emptied just as it joins. The claim fails if the plan has gone on.
        if matches!(task.action, Action::Join { .. })
            && !task.is_check
            && found.as_ref().is_some_and(|found| {
                found.pod.is_some() && found.joins_by_itself && found.starts_at_boot
            })
        {
            let _ = tokio::time::timeout(POD_JOINS_WITHIN, end_of_wait(waiter.client(), turn.plan))
                .await;
        }
        let boot_id = match task.action {
            Action::Reboot => Some(
                boot::boot_id(shell, host)
                    .await
                    .map_err(HostError::on(host))?,
            ),
            _ => None,
        };
        // A power cut during `--before` must not count as the reboot after it.
        let early_boot_id = boot_id.as_ref().filter(|_| self.args.before.is_none());
        let mut claimed = turn.claim(waiter, early_boot_id).await?;
        let maintenance = claimed
            .as_ref()
            .and_then(|plan| plan.current()?.1.maintenance.clone());
        if let Some(command) = self.args.before.as_ref().filter(|_| claimed.is_some()) {
            output::print_error(format!("  {host}: {command}"));
            let result = run_script(shell, host, &self.before_script(task, command)).await;
            turn.reported(waiter, Some(TaskPart::Before), result)
                .await?;
            // It may have changed the installation, and have taken long.
            found = self.verified(shell, turn.index, task).await?;
            claimed = turn.claim(waiter, boot_id.as_ref()).await?;
            self.state.unused_maintenance = maintenance.clone().filter(|_| claimed.is_none());
        }
        let due = claimed.map(|plan| self.admitted.due(&plan, turn.index));
        let Some(StepWork::Machine(task)) = due.transpose().map_err(refused)? else {
            return Ok(());
        };
        let script = self.script_of(&task, None, found.as_ref())?;
        output::print_error(format!("  {}", describe(&task)));
        let result = match boot_id {
            Some(present) => {
                // An earlier run may have rebooted the host already.
                let id = maintenance.clone().unwrap_or_default();
                let old = waiter
                    .get(&GetMaintenance { id })
                    .await?
                    .value
                    .boot_id
                    .unwrap_or(present);
                let _spinner = output::progress::spinner(Duration::ZERO);
                boot::reboot(shell, host, &old)
                    .await
                    .map(Some)
                    .map_err(HostError::from)
            }
            None => run_script(shell, host, script.body()).await.map(|()| None),
        };
        let boot_id = turn.reported(waiter, None, result).await?;
        self.admitted.mark_done(turn.index);
        let needs_keys = match &found {
            Some(found) => found.seal.as_deref() == Some("shamir"),
            None => self.deployment.kind.recovery_procedure().has_seal(),
        };
        self.state.last = Some((turn.index, needs_keys));
        if let Some(id) = maintenance {
            let end = EndMaintenanceRequest {
                // A built-in script succeeds only with a new process. A custom command may have done nothing.
                restarted: task.action == Action::Restart
                    && self.deployment.deployment.is_built_in()
                    && !self.may_be_a_copy(),
                boot_id,
                ..Default::default()
            };
            waiter.post(&EndMaintenance { id }, &end).await?;
            // Until its next poll, the plan says that this command has not returned.
            tokio::time::sleep(RETRY_AFTER).await;
        }
        Ok(())
    }

    /// Inspects the host of the step at `index` again, and fails unless it fits `task`.
    async fn verified(
        &self,
        shell: &Shell,
        index: usize,
        task: &MachineTask,
    ) -> Result<Option<Installation>, HostError> {
        let found = self.look_at(shell, &task.member.host).await?;
        let typed_name = self
            .admitted
            .steps
            .get(index)
            .and_then(|step| step.typed_name.as_deref());
        self.script_of(task, typed_name, found.as_ref())?;
        Ok(found)
    }

    /// A member that somebody else has started, or that has joined by itself, must survive a reboot too.
    async fn enable_joined(
        &mut self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        plan: &PlanResponse,
    ) -> Result<(), HostError> {
        for (index, join) in self.admitted.tasks() {
            if let Some(turn) =
                Turn::of(plan, index).filter(|turn| turn.step.state == PlanStepState::Done)
                && matches!(join.action, Action::Join { .. })
                && !join.is_check
                && !self.admitted.has_done(index)
                && self.state.examined.insert(index)
                && let Some(found) = self.look_at(shell, &join.member.host).await?
                && found.is_running
                && !found.starts_at_boot
            {
                let start = MachineTask {
                    action: Action::Start,
                    ..join.clone()
                };
                let script = self.script_of(&start, None, Some(&found))?;
                output::print_error(format!("  {}", describe(&start)));
                let result = run_script(shell, &start.member.host, script.body()).await;
                turn.reported(waiter, Some(TaskPart::Start), result).await?;
            }
        }
        Ok(())
    }

    /// The server only points to a shown member. With an address of its choice, it would get the keys.
    async fn unseal(
        &self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        plan: &PlanResponse,
        step: &PlanStepResponse,
    ) -> Result<(), CtlError> {
        let Some(asked) = &step.machine_task else {
            return Ok(());
        };
        let shown = self.admitted.tasks().rev().find_map(|(index, task)| {
            let has_address = asked.member.api_address.is_some()
                && task.member.api_address == asked.member.api_address;
            let turn =
                Turn::of(plan, index).filter(|turn| turn.step.state != PlanStepState::Pending)?;
            (leaves_running(task) && (has_address || task.member.host == asked.member.host))
                .then_some((turn, task))
        });
        let Some((turn, shown)) = shown.filter(|_| io::stdin().is_terminal()) else {
            waiter.report(&unseal::request(asked));
            return Ok(());
        };
        let migrates = asked.action == Action::Unseal { migrates: true };
        let task = MachineTask {
            action: Action::Unseal { migrates },
            ..shown.clone()
        };
        waiter.hide_spinner();
        let found = self.verified(shell, turn.index, &task).await?;
        let target = self.target(found.as_ref());
        let has_gone_on = tokio::select! {
            () = unseal::prompt(shell, &target, &task) => false,
            has_gone_on = end_of_wait(waiter.client(), plan) => has_gone_on,
        };
        let result = if has_gone_on {
            TaskResult::Succeeded
        } else {
            TaskResult::Unknown
        };
        turn.report(waiter, Some(TaskPart::Unseal), result).await
    }

    /// Fails if only another run of the script of `done`, the current step, can help.
    async fn explain_stall(
        &mut self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        done: Option<Turn<'_>>,
        needs_keys: bool,
    ) -> Result<(), CtlError> {
        let index = done
            .map(|turn| turn.index)
            .or(self.state.last.map(|(index, _)| index));
        let task = index.and_then(|index| self.admitted.task(index));
        let Some(task) = task.filter(|task| done.is_some() || leaves_running(task)) else {
            return Ok(());
        };
        let host = &task.member.host;
        let (state, is_running) = match self.look_at(shell, host).await {
            Ok(Some(found)) if !found.is_running => ("its service does not run", false),
            Ok(_) if needs_keys => return Ok(()),
            Ok(_) => ("Quorate does not see the result", true),
            Err(_) => ("it cannot be inspected now", false),
        };
        let text = format!(
            "the plan still waits after the task {} on {host}: {state}",
            task.action.name()
        );
        self.print_log(shell, host).await;
        if done.is_some_and(|turn| !is_running || turn.step.needs_confirmation) {
            return Err(failed(text));
        }
        waiter.report(&text);
        if let Some(turn) = done {
            if self.may_be_a_copy() {
                output::print_error(
                    "  warning: if the context is that of a copy, nothing has happened in this cluster. Check the context before you confirm a step.",
                );
            }
            explain_missing_proof(waiter, turn.plan, turn.step).await?;
        }
        self.state.last.take_if(|_| done.is_none());
        Ok(())
    }

    async fn print_log(&self, shell: &Shell, host: &str) {
        print_log(shell, host, &self.deployment.deployment).await;
    }
}

/// Prints the last log lines of the member on `host`, if that responds.
pub async fn print_log(shell: &Shell, host: &str, deployment: &Deployment) {
    let (source, command) = match deployment {
        Deployment::Systemd { unit } => (
            unit.as_str(),
            format!(
                "journalctl --no-pager --quiet --lines=20 --unit={}",
                quoted(unit)
            ),
        ),
        Deployment::Kubeadm => (
            "etcd",
            r#"tail -n 20 "$(ls -t /var/log/pods/kube-system_etcd-*/etcd/*.log | head -n 1)""#
                .to_owned(),
        ),
        Deployment::StatefulSet(set) => (
            "the server",
            format!(
                "kubectl --namespace={} logs --tail=20 {}",
                quoted(&set.namespace),
                quoted(host)
            ),
        ),
        Deployment::Custom(_) => return,
    };
    if let Ok(log) = shell.run(host, &command).await {
        output::print_error(format!("The last log lines of {source} on {host}:"));
        log.print(host);
    }
}

const fn leaves_running(task: &MachineTask) -> bool {
    !task.is_check
        && !matches!(
            task.action,
            Action::KeepOff | Action::Retire | Action::ScaleDown { .. } | Action::SwitchBack { .. }
        )
}

/// Returns when the plan no longer waits for a person at this step: true if it goes on. It prints nothing,
/// because a prompt has the terminal.
async fn end_of_wait(client: &ApiClient, waiting: &PlanResponse) -> bool {
    let position = |plan: &PlanResponse| plan.current().map(|(position, _)| position);
    loop {
        if let Ok(plan) = client
            .get(&GetPlan {
                id: waiting.id.clone(),
            })
            .await
            && (plan.state != PlanState::Waiting || position(&plan) != position(waiting))
        {
            return plan.state.is_active() || plan.state == PlanState::Succeeded;
        }
        tokio::time::sleep(RETRY_AFTER / 4).await;
    }
}
