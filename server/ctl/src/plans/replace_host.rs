//! `quorate ctl replace --host`: one plan for each cluster on a machine.
//!
//! A member leaves only if its own address has a name that the user typed. What DNS adds can only refuse.

use std::collections::{BTreeMap, BTreeSet};

use quorate_api::{
    DecisionRequest, GoalName, ListPlansQuery, PageSize, PlanResponse, SubmitPlanRequest,
    client::{ApiClient, Received},
    endpoints::{GetCluster, ListHosts, ListPlans, ResumePlan},
};
use quorate_deployments::quoted;
use quorate_model::{
    ClusterName, Goal, HostedMember, PeerAddress, PlanState, Task, is_same_host, normalize_host,
};

use super::{
    display::{print_state, step_text},
    progress::{self, Attendant},
    unknown,
};
use crate::{
    change::ChangeArgs,
    error::CtlError,
    exit::Exit,
    output,
    preview::Outline,
    runner::{
        Job, RunArgs, failed, is_recent, misused,
        shell::{Shell, is_host},
    },
};

/// The typed command.
pub struct HostReplacement<'a> {
    pub client: &'a ApiClient,
    /// Names of one machine.
    pub old: Vec<String>,
    pub with: Vec<String>,
    pub run: RunArgs,
    pub args: ChangeArgs,
}

/// The replacement in one cluster.
struct Part {
    /// A preview, or what an interrupted run has left open.
    plan: Received<PlanResponse>,
    /// The old machine, as this cluster names it.
    host: String,
    /// `None` if the plan exists.
    request: Option<SubmitPlanRequest>,
}

impl HostReplacement<'_> {
    /// Shows and checks all plans, asks once, starts them, and follows one after the other.
    pub async fn execute(self) -> Result<Exit, CtlError> {
        let (client, args) = (self.client, &self.args);
        if !matches!(self.with.as_slice(), [new] if is_host(new)) {
            return Err(misused(
                "with --host, --with takes one host without a scheme or a port",
            ));
        }
        let (parts, unfinished) = self.find_parts().await?;
        let outlines: Vec<_> = parts
            .iter()
            .map(|part| Outline::of_plan(&part.plan, step_text))
            .collect();
        let mut jobs = Vec::new();
        for (part, outline) in parts.iter().zip(&outlines) {
            let cluster = part.plan.cluster.as_str();
            if args.read.json {
                outline.print_checks_to_stderr();
            } else {
                let state = if part.request.is_none() {
                    ", open already"
                } else {
                    ""
                };
                output::print(format!("In {cluster}{state}:"));
                outline.print();
            }
            unknown::warn(&part.plan);
            if self.run.run {
                jobs.push(
                    Job::admit(
                        client,
                        cluster,
                        &self.goal(&part.host),
                        &part.plan,
                        &self.run,
                    )
                    .await?,
                );
            }
        }
        let shell = Shell::ssh();
        for job in &mut jobs {
            if job.has_pods() {
                return Err(crate::runner::misused(
                    "a pod has no machine to replace. Run: quorate ctl replace CLUSTER POD --run",
                ));
            }
            job.check(client, &shell, &args.into()).await?;
        }
        let worst = outlines.iter().max_by_key(|outline| outline.is_refused());
        let decided = worst
            .map(|outline| args.decide(outline))
            .transpose()?
            .flatten();
        let (plans, exit) = match decided {
            Some(exit) => (parts.into_iter().map(|part| part.plan).collect(), exit),
            None => self.carry_out(parts, jobs, &shell).await.map_err(|error| {
                CtlError::Ended(
                    error.print(),
                    "to continue in all clusters, repeat this command".to_owned(),
                )
            })?,
        };
        args.read.print(&Received::from_items(plans), |_| {});
        unfinished.map_or(Ok(exit), Err)
    }

    /// All plans start at once, while their previews are fresh, and so that they can be approved together.
    async fn carry_out(
        &self,
        parts: Vec<Part>,
        mut jobs: Vec<Job>,
        shell: &Shell,
    ) -> Result<(Vec<Received<PlanResponse>>, Exit), CtlError> {
        let (client, args) = (self.client, &self.args);
        let mut plans = Vec::new();
        for Part { plan, request, .. } in parts {
            let plan = match request {
                Some(goal) => super::start(client, goal, &plan, args).await?,
                None if plan.state == PlanState::Paused => {
                    let body = DecisionRequest {
                        reason: args.reason.clone(),
                        digest: Some(plan.digest.clone()),
                    };
                    client
                        .post(
                            &ResumePlan {
                                id: plan.id.clone(),
                            },
                            &body,
                        )
                        .await
                        .map_err(CtlError::of_change)?
                }
                None => plan,
            };
            if !args.read.json {
                print_state(&plan);
            }
            plans.push(plan);
        }
        let mut exit = Exit::Done;
        for (position, plan) in plans.iter_mut().enumerate() {
            let waiter = &mut args.limit.waiter(client);
            if let Some(job) = jobs.get_mut(position) {
                (*plan, exit) = job.run(shell, waiter, &plan.id, &args.read).await?;
            } else if args.wait {
                (*plan, exit) =
                    progress::watch(waiter, &plan.id, Attendant::Person, &args.read).await?;
            } else if plan.state == PlanState::AwaitingApproval {
                exit = Exit::WaitsForApproval;
            }
            if exit != Exit::Done {
                output::print_error("quorate: to continue in all clusters, repeat this command");
                break;
            }
        }
        Ok((plans, exit))
    }

    /// Also returns the error for an earlier plan that has ended halfway, which no replacement can finish.
    async fn find_parts(&self) -> Result<(Vec<Part>, Option<CtlError>), CtlError> {
        let mut members = self.find_members().await?;
        let query = ListPlansQuery {
            limit: PageSize::MAX,
            ..Default::default()
        };
        let plans = self
            .client
            .get_with(&ListPlans {}, &query)
            .await?
            .into_items();
        let mut seen = BTreeSet::new();
        let latest = plans
            .filter(|plan| plan.state != PlanState::Proposed && seen.insert(plan.cluster.clone()));
        let (mut parts, mut unfinished, mut is_known) = (Vec::new(), None, !members.is_empty());
        for (host, plan) in latest.filter_map(|plan| Some((self.replaced_host(&plan)?, plan))) {
            is_known = true;
            let (id, cluster) = (&plan.id, &plan.cluster);
            let has_left = !members.contains_key(cluster);
            // A member that was replaced on its own machine is there again.
            let is_repeated = self.with.iter().any(|new| self.is_typed(new))
                && Some(&plan.reason) == self.args.reason.as_ref()
                && plan.ended_at.is_some_and(is_recent);
            if !plan.state.is_final() {
                members.remove(cluster);
                parts.push(Part {
                    plan,
                    host,
                    request: None,
                });
            } else if plan.state == PlanState::Succeeded && (has_left || is_repeated) {
                members.remove(cluster);
                output::print_error(format!(
                    "quorate: {cluster} is done: plan {id} has replaced {host}"
                ));
            } else if has_left {
                unfinished = Some(CtlError::Unfinished {
                    text: format!(
                        "{host} has left {cluster}, but its plan has not succeeded. To see what remains, run:"
                    ),
                    command: format!("quorate ctl plan show {}", quoted(id)),
                });
            }
        }
        if !is_known {
            return Err(failed(format!(
                "no member is on {}. `quorate ctl hosts` lists the hosts",
                self.old.join(" or ")
            )));
        }
        for (cluster, (id, host)) in members {
            // By its ID, because a member elsewhere may have the name of this host.
            let goal = self.goal(&id);
            let plan = super::preview(self.client, cluster.to_string(), &goal, &self.args)
                .await
                .inspect_err(|_| {
                    output::print_error(format!(
                        "quorate: there is no plan for {cluster}, so nothing was changed"
                    ));
                })?;
            parts.push(Part {
                plan,
                host,
                request: Some(goal),
            });
        }
        parts.sort_by(|one, other| one.plan.cluster.cmp(&other.plan.cluster));
        Ok((parts, unfinished))
    }

    /// The ID and the host of the member that leaves each cluster.
    async fn find_members(&self) -> Result<BTreeMap<ClusterName, (String, String)>, CtlError> {
        let mut hosts = self.client.get(&ListHosts {}).await?.value.items;
        hosts.retain(|host| {
            host.aliases
                .iter()
                .chain([&host.name])
                .any(|name| self.is_typed(name))
        });
        let one_by_one = "replace each member with `quorate ctl replace CLUSTER MEMBER`";
        if hosts.len() > self.old.len() {
            let names: Vec<_> = hosts.iter().map(|host| host.name.as_str()).collect();
            return Err(misused(format!(
                "--host fits several hosts: {}. Use the full name",
                names.join(", ")
            )));
        }
        let mut members = BTreeMap::new();
        for HostedMember {
            cluster, id, name, ..
        } in hosts.into_iter().flat_map(|host| host.members)
        {
            let view = self
                .client
                .get(&GetCluster {
                    name: cluster.to_string(),
                })
                .await?;
            let group_hosts = view
                .hosts
                .iter()
                .flatten()
                .map(|host| (&host.id, &host.address));
            let mut addresses = view
                .members
                .iter()
                .flatten()
                .map(|member| (&member.id, &member.address))
                .chain(group_hosts);
            let Some((_, address)) = addresses.find(|(listed, _)| **listed == id) else {
                continue;
            };
            let host = PeerAddress::host_of(address);
            if !self.is_typed(host) {
                return Err(misused(format!(
                    "{cluster}/{name} is at {host}, which seems to be the same machine. If it is, add --host {}. Otherwise {one_by_one}",
                    quoted(host)
                )));
            }
            if members
                .insert(cluster.clone(), (id.to_string(), host.to_owned()))
                .is_some()
            {
                return Err(misused(format!(
                    "{cluster} has several members there; {one_by_one}"
                )));
            }
        }
        Ok(members)
    }

    /// The old host, if `plan` does what was typed.
    fn replaced_host(&self, plan: &PlanResponse) -> Option<String> {
        let is_same =
            matches!(plan.goal.known(), Some(Goal::Replace { with, .. }) if *with == self.with);
        let removal = plan
            .steps
            .iter()
            .find(|step| is_same && step.task.known() == Some(&Task::Remove))?;
        removal.host.clone().filter(|host| self.is_typed(host))
    }

    fn is_typed(&self, host: &str) -> bool {
        self.old
            .iter()
            .any(|old| is_same_host(&normalize_host(old), &normalize_host(host)))
    }

    fn goal(&self, member: &str) -> SubmitPlanRequest {
        SubmitPlanRequest {
            member: Some(member.to_owned()),
            with: Some(self.with.clone()),
            ..SubmitPlanRequest::new(GoalName::Replace)
        }
    }
}
