//! `--refill`: after a recovery, a second plan adds a voter on each named host, or on each former pod.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use quorate_api::{
    GoalName, ListPlansQuery, PlanResponse, SubmitPlanRequest,
    client::Received,
    endpoints::{ListPlans, SubmitPlan},
};
use quorate_model::{
    Goal, MachineAction, MachineTask, SourceKind, StatefulSet, TaskMember, TaskPeer,
};

use super::{
    Job, RunArgs,
    admission::{self, Admitted, host_of_entry, names_host},
    check::print_installation,
    misused, refused,
    shell::{Shell, is_host},
    steps::RunState,
};
use crate::{
    error::CtlError, exit::Exit, output, plans::is_nothing_to_do, show::ReadArgs, wait::Waiter,
};

/// The polls need a moment to describe the recovered cluster, and pods may join between a preview and its start.
const SETTLES_WITHIN: Duration = Duration::from_secs(90);

pub struct Refill {
    voters: u32,
    /// As for `--with`.
    with: Vec<String>,
    /// Also if the recovery has ended before this run, because some of the hosts may have joined.
    is_checked: bool,
}

impl Refill {
    /// `None` if the recovery itself makes all of `entries` members.
    pub fn after(
        admitted: &Admitted,
        plan: &PlanResponse,
        entries: &[String],
    ) -> Result<Option<Self>, CtlError> {
        if entries.is_empty() {
            return Ok(None);
        }
        let (Goal::Recover { undo: None, .. }, Some(recovery)) = (&admitted.goal, &plan.recovery)
        else {
            return Err(misused(
                "--refill is only for a recovery from a member or a snapshot",
            ));
        };
        let mut with = Vec::new();
        for entry in entries {
            if !is_host(host_of_entry(entry)) {
                return Err(misused(format!(
                    "--refill takes hosts or addresses, and {entry} is neither"
                )));
            }
            let mut kept = recovery
                .members
                .iter()
                .flat_map(|member| member.api_address.iter().chain([&member.address]));
            // A retired host gets the name that its certificates have.
            let mut shown = admitted.tasks().map(|(_, task)| &task.member);
            let is_meant =
                |member: &&TaskMember| admission::names_machine(entry, &member.name, &member.host);
            let full = shown.find(is_meant).map_or(entry, |member| &member.host);
            if !kept.any(|address| address == entry || names_host(full, host_of_entry(address)))
                && !with.contains(full)
            {
                with.push(full.clone());
            }
        }
        let added = u32::try_from(with.len()).unwrap_or(u32::MAX);
        Ok((added > 0).then_some(Self {
            voters: plan.after.quorum.voters.saturating_add(added),
            with,
            is_checked: plan.state.is_final(),
        }))
    }

    /// Back to the former number of voters, unless the recovery keeps them all.
    pub fn of_pods(admitted: &Admitted, plan: &PlanResponse, set: &StatefulSet) -> Option<Self> {
        let kept = admitted.tasks().find_map(|(_, task)| {
            set.number_of(&task.member.host).filter(|_| {
                matches!(
                    task.action,
                    MachineAction::WritePeers { .. } | MachineAction::Load { .. }
                )
            })
        })?;
        let sources = plan.recovery.as_ref()?.sources.iter();
        let former = sources
            .filter(|source| source.kind == SourceKind::Voter)
            .count();
        let voters = u32::try_from(former)
            .ok()
            .filter(|voters| *voters > kept.max(1))?;
        Some(Self {
            voters,
            with: (0..voters)
                .filter(|number| *number != kept)
                .map(|number| set.pod(number))
                .collect(),
            // The tasks of the recovery have checked these pods.
            is_checked: true,
        })
    }

    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        self.with.iter().map(|entry| host_of_entry(entry))
    }
}

impl Job {
    /// There is no plan yet, so it checks a join with the addresses that each host has in its settings.
    pub(super) async fn check_refill(&mut self, shell: &Shell) -> Result<(), CtlError> {
        let tasks: Vec<_> = self
            .admitted
            .tasks()
            .map(|(_, task)| task.clone())
            .collect();
        let peers: Option<&Vec<TaskPeer>> = tasks.iter().find_map(|task| match &task.action {
            MachineAction::Rebuild { peers, .. } => Some(peers),
            _ => None,
        });
        let unchecked = self.refill.iter().filter(|refill| !refill.is_checked);
        let hosts: Vec<_> = unchecked
            .flat_map(Refill::hosts)
            .map(str::to_owned)
            .collect();
        for host in hosts.iter().map(String::as_str) {
            let Some(found) = self.look_at(shell, host).await? else {
                continue;
            };
            print_installation(Some(&found));
            let member = TaskMember {
                name: found.member_name.clone().unwrap_or_else(|| host.to_owned()),
                host: host.to_owned(),
                raft_address: found.raft_addresses.first().cloned(),
                api_address: found.api_addresses.first().cloned(),
                is_new: tasks.iter().all(|task| task.member.host != host),
                has_open_raft_port: false,
            };
            let join = MachineAction::Join {
                peers: peers.cloned().unwrap_or_default(),
                is_name_chosen: false,
            };
            self.check_task(
                shell,
                &MachineTask::new(admission::NO_ID, member, join),
                None,
                Some(&found),
            )
            .await?;
        }
        Ok(())
    }

    /// Starts the second plan, or continues it. `None` if there is nothing to add.
    pub(super) async fn refill(
        &self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        recovery: &PlanResponse,
        read: &ReadArgs,
    ) -> Result<Option<(Received<PlanResponse>, Exit)>, CtlError> {
        let began = Instant::now();
        loop {
            match self.start_refill(shell, waiter, recovery).await {
                Ok(Some((mut job, id))) => {
                    return job.follow(shell, waiter, &id, read).await.map(Some);
                }
                Ok(None) => return Ok(None),
                Err(error) if is_nothing_to_do(&error) => return Ok(None),
                Err(CtlError::Problem(problem))
                    if matches!(problem.status, 409 | 412 | 422)
                        && began.elapsed() < SETTLES_WITHIN
                        && waiter.pause().await => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns the job, and the ID of its plan.
    async fn start_refill(
        &self,
        shell: &Shell,
        waiter: &mut Waiter<'_>,
        recovery: &PlanResponse,
    ) -> Result<Option<(Self, String)>, CtlError> {
        let Some(refill) = &self.refill else {
            return Ok(None);
        };
        let endpoint = SubmitPlan {
            name: self.admitted.cluster.clone(),
        };
        let mut request = SubmitPlanRequest {
            voters: Some(refill.voters),
            with: Some(refill.with.clone()),
            group: recovery.group.clone(),
            reason: Some(recovery.reason.clone()),
            ticket: recovery.ticket.clone(),
            ..SubmitPlanRequest::new(GoalName::Resize)
        };
        let mut plan = open_or_preview(waiter, &endpoint, &request).await?;
        let goal = Goal::resize(refill.voters, refill.with.clone());
        let admitted = admission::admit(&endpoint.name, &goal, &plan).map_err(refused)?;
        admitted
            .require_pods_of(self.deployment.deployment.stateful_set())
            .map_err(refused)?;
        let is_shown = |task: &MachineTask| {
            task.action != MachineAction::KeepOff
                && refill
                    .hosts()
                    .any(|host| host.eq_ignore_ascii_case(&task.member.host))
        };
        if plan.before.quorum.voters > refill.voters
            || !admitted.tasks().all(|(_, task)| is_shown(task))
        {
            return Err(refused(
                "the plan for --refill would do more than add its hosts",
            ));
        }
        let mut job = Self {
            admitted,
            deployment: self.deployment.clone(),
            args: RunArgs::default(),
            refill: None,
            consent: self.consent,
            gone: BTreeSet::new(),
            state: RunState::default(),
        };
        waiter.hide_spinner();
        output::print_error(format!("quorate: going on to {} voters", refill.voters));
        job.print_tasks();
        job.check_hosts(shell).await?;
        if plan.id.is_empty() {
            request.digest = Some(plan.digest);
            let (client, key) = (waiter.client(), format!("{:032x}", rand::random::<u128>()));
            plan = waiter
                .retry(async || client.post_once(&endpoint, &request, &key).await)
                .await?
                .value;
        }
        Ok(Some((job, plan.id)))
    }
}

/// The plan that an earlier run has started, or else a preview.
async fn open_or_preview(
    waiter: &mut Waiter<'_>,
    endpoint: &SubmitPlan,
    request: &SubmitPlanRequest,
) -> Result<PlanResponse, CtlError> {
    let client = waiter.client();
    let query = ListPlansQuery {
        cluster: Some(endpoint.name.clone()),
        open: true,
        ..Default::default()
    };
    let open = waiter
        .retry(async || client.get_with(&ListPlans {}, &query).await)
        .await?;
    let is_refill = |plan: &PlanResponse| {
        plan.group == request.group
            && matches!(plan.goal.known(), Some(Goal::Resize { voters, .. }) if request.voters == Some(*voters))
    };
    if let Some(plan) = open.value.items.into_iter().find(is_refill) {
        return Ok(plan);
    }
    let preview = waiter.retry(async || client.dry_run(endpoint, request).await);
    Ok(preview.await?.value)
}
