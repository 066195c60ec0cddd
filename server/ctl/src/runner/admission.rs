//! Which tasks of a server the runner accepts. It is pure, and takes every field of a plan for hostile.

use std::{collections::BTreeSet, mem::discriminant};

use quorate_api::{PlanResponse, PlanStepResponse};
use quorate_domain::plan::task_digest;
use quorate_model::{
    Expect, Goal, MachineAction as Action, MachineTask, MemberId, PeerAddress, PlanStepKind,
    PlanStepState, RecoveryStep, StatefulSet, Task,
};

use super::shell::is_host;

/// Stands for the ID in the scripts of a preview.
pub const NO_ID: &str = "PLAN-ID";

/// The work of a manual step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepWork {
    Machine(Box<MachineTask>),
    /// The snapshot goes to the hosts that need it.
    Fetch,
    /// The decrypted snapshot goes to the server.
    Upload,
}

/// A manual step that fits the goal.
#[derive(Clone, Debug)]
pub struct AdmittedStep {
    pub work: StepWork,
    /// The user's word for its member, which the inspection must bear out.
    pub typed_name: Option<String>,
    /// It was not done when the runner started.
    pub is_remaining: bool,
}

impl AdmittedStep {
    pub fn task(&self) -> Option<&MachineTask> {
        match &self.work {
            StepWork::Machine(task) => Some(task),
            StepWork::Fetch | StepWork::Upload => None,
        }
    }
}

/// The manual steps of a plan. Their index differs from their position in the plan, where a leadership
/// transfer may come or go between the preview and the start.
#[derive(Clone, Debug)]
pub struct Admitted {
    pub cluster: String,
    pub goal: Goal,
    pub digest: String,
    pub steps: Vec<AdmittedStep>,
    /// The ID of the snapshot that passes through this client.
    pub snapshot: Option<String>,
    id: String,
    /// The members that the plan keeps.
    staying: Vec<MemberId>,
    /// The steps that this run has carried out.
    done: BTreeSet<usize>,
}

/// Accepts `plan` if each of its tasks fits what the user has typed.
pub fn admit(cluster: &str, typed: &Goal, plan: &PlanResponse) -> Result<Admitted, String> {
    let goal = known_goal(plan)?;
    if plan.cluster.as_str() != cluster || discriminant(goal) != discriminant(typed) {
        return Err("the server has sent a plan for another cluster or goal".to_owned());
    }
    let mut rules = Rules::new(typed, goal)?;
    let mut steps = Vec::new();
    for (position, step) in manual_steps(plan) {
        let (work, typed_name) = rules
            .admit(step)
            .map_err(|cause| format!("step {} {cause}", position + 1))?;
        let is_remaining = step.state != PlanStepState::Done && !plan.state.is_final();
        steps.push(AdmittedStep {
            work,
            typed_name,
            is_remaining,
        });
    }
    rules.check_whole()?;
    if digest_of(plan)? != plan.digest {
        return Err("the digest of the plan is not that of its tasks".to_owned());
    }
    let mut admitted = Admitted {
        cluster: cluster.to_owned(),
        goal: typed.clone(),
        digest: plan.digest.clone(),
        snapshot: rules
            .snapshot
            .filter(|_| !steps.is_empty())
            .map(str::to_owned),
        steps,
        id: String::new(),
        staying: staying_members(plan),
        done: BTreeSet::new(),
    };
    admitted.bind(if plan.id.is_empty() { NO_ID } else { &plan.id })?;
    Ok(admitted)
}

fn staying_members(plan: &PlanResponse) -> Vec<MemberId> {
    // A successor may have the ID of the member that it replaces.
    let is_removed = |id: &MemberId| {
        plan.steps.iter().any(|step| {
            matches!(step.task.known(), Some(Task::Remove)) && step.member_id.as_ref() == Some(id)
        })
    };
    let is_listed_after = |id: &MemberId| plan.after.members.iter().any(|member| member.id == *id);
    let before = plan.before.members.iter().map(|member| member.id.clone());
    before
        .filter(|id| is_listed_after(id) && !is_removed(id))
        .collect()
}

/// Accepts `plan` if each of its tasks fits its own goal, which its digest covers.
pub fn admit_existing(plan: &PlanResponse) -> Result<Admitted, String> {
    let mut admitted = admit(plan.cluster.as_str(), known_goal(plan)?, plan)?;
    for step in &mut admitted.steps {
        step.typed_name = None;
    }
    Ok(admitted)
}

impl Admitted {
    /// Gives it the ID of the started plan.
    pub fn bind(&mut self, id: &str) -> Result<(), String> {
        if !is_host(id) {
            return Err("the ID of the plan is not plain".to_owned());
        }
        id.clone_into(&mut self.id);
        for step in &mut self.steps {
            if let StepWork::Machine(task) = &mut step.work
                && !matches!(self.goal, Goal::Recover { .. })
            {
                id.clone_into(&mut task.job);
            }
        }
        Ok(())
    }

    /// The user names no pods, so their numbers must fit the typed size. Only pods get that freedom.
    pub fn require_pods_of(&self, set: Option<&StatefulSet>) -> Result<(), String> {
        let fits = |task: &MachineTask| {
            let (Some(set), Some(_)) = (set, &task.identity) else {
                return set.is_none()
                    && task.identity.is_none()
                    && !matches!(task.action, Action::ScaleDown { .. });
            };
            set.number_of(&task.member.host).is_some_and(|number| {
                match (&self.goal, &task.action) {
                    (Goal::Resize { voters, .. }, Action::ScaleDown { .. }) => number >= *voters,
                    // It would stop all pods.
                    (goal, Action::KeepOff) => matches!(goal, Goal::Recover { from: None, .. }),
                    (Goal::Resize { voters, .. }, _) => number < *voters,
                    (_, action) => *action != Action::Reboot,
                }
            })
        };
        self.tasks()
            .find(|(_, task)| !fits(task))
            .map_or(Ok(()), |(_, task)| {
                Err(format!(
                    "the task {} on {} does not fit your command and the deployment",
                    task.action.name(),
                    task.member.host
                ))
            })
    }

    /// Whether `task` makes a node with this ID join, although another member with it stays.
    pub fn displaces_member(&self, task: &MachineTask, node_id: &str) -> bool {
        let is_itself = !task.member.is_new && task.member.name == node_id;
        matches!(
            task.action,
            Action::Join { .. } | Action::RequestJoin { .. }
        ) && !is_itself
            && self.staying.iter().any(|id| id.as_str() == node_id)
    }

    pub fn task(&self, index: usize) -> Option<&MachineTask> {
        self.steps.get(index)?.task()
    }

    pub fn tasks(&self) -> impl DoubleEndedIterator<Item = (usize, &MachineTask)> {
        (0..self.steps.len()).filter_map(|index| Some((index, self.task(index)?)))
    }

    pub fn require_unchanged(&self, plan: &PlanResponse) -> Result<(), String> {
        if plan.id != self.id || digest_of(plan)? != self.digest {
            return Err("the tasks of the plan have changed since they were shown".to_owned());
        }
        Ok(())
    }

    /// The work of this step with its present values, if it may run now.
    pub fn due(&self, plan: &PlanResponse, index: usize) -> Result<StepWork, String> {
        self.require_unchanged(plan)?;
        let (shown, (position, step)) = (self.steps.get(index).zip(manual_steps(plan).nth(index)))
            .ok_or("the step was not shown")?;
        let is_in_order = shown.is_remaining && self.done.range(index..).next().is_none();
        if current_index(plan) != Some(index) || !(is_in_order || self.is_repeatable(index)) {
            return Err(format!(
                "the server asks for step {} again, or out of order",
                position + 1
            ));
        }
        Ok(match (shown.task(), &step.machine_task) {
            (Some(shown), Some(task)) => StepWork::Machine(Box::new(MachineTask {
                job: shown.job.clone(),
                ..task.clone()
            })),
            _ => shown.work.clone(),
        })
    }

    /// A member that must stay off can return.
    fn is_repeatable(&self, index: usize) -> bool {
        self.task(index)
            .is_some_and(|task| self.only_keeps_off(&task.member.host))
    }

    /// Whether the plan needs nothing else of this host.
    pub fn only_keeps_off(&self, host: &str) -> bool {
        self.tasks().all(|(_, task)| {
            task.member.host != host || matches!(task.action, Action::KeepOff | Action::Retire)
        })
    }

    pub fn mark_done(&mut self, index: usize) {
        self.done.insert(index);
    }

    pub fn has_done(&self, index: usize) -> bool {
        self.done.contains(&index)
    }
}

/// With their positions in the plan.
pub fn manual_steps(plan: &PlanResponse) -> impl Iterator<Item = (usize, &PlanStepResponse)> {
    let steps = plan.steps.iter().enumerate();
    steps
        .filter(|(_, step)| step.task.known().map_or(step.kind, Task::kind) == PlanStepKind::Manual)
}

/// The index of the current step, if it is a manual one.
pub fn current_index(plan: &PlanResponse) -> Option<usize> {
    let (current, _) = plan.current()?;
    manual_steps(plan).position(|(position, _)| position == current)
}

/// Whether `typed` is this host, with or without its domain.
pub fn names_host(typed: &str, host: &str) -> bool {
    let short = host
        .split('.')
        .next()
        .filter(|label| label.parse::<u8>().is_err());
    typed.eq_ignore_ascii_case(host) || short.is_some_and(|short| typed.eq_ignore_ascii_case(short))
}

/// Like [`names_host`]. kubeadm names a member after its machine, and uses only the IP address.
pub fn names_machine(typed: &str, member_name: &str, host: &str) -> bool {
    names_host(typed, host) || (typed == member_name && host.parse::<std::net::IpAddr>().is_ok())
}

/// The host of `HOST`, `ADDRESS` or `NAME=ADDRESS`.
pub fn host_of_entry(entry: &str) -> &str {
    let address = entry.split_once('=').map_or(entry, |(_, address)| address);
    if is_host(address) {
        address.trim_matches(['[', ']'])
    } else {
        PeerAddress::host_of(address)
    }
}

/// Only the cluster knows which machine has such an ID.
pub fn is_generated_id(typed: &str) -> bool {
    MemberId::from(typed).is_generated(typed)
}

fn known_goal(plan: &PlanResponse) -> Result<&Goal, &'static str> {
    plan.goal
        .known()
        .ok_or("this client does not know the goal of the plan")
}

fn digest_of(plan: &PlanResponse) -> Result<String, &'static str> {
    let steps =
        manual_steps(plan).map(|(_, step)| Some((step.task.known()?, step.machine_task.as_ref())));
    let steps: Vec<_> = steps
        .collect::<Option<_>>()
        .ok_or("this client does not know a task of the plan")?;
    let basis = plan.digest_basis.as_deref().unwrap_or_default();
    Ok(task_digest(
        plan.cluster.as_str(),
        plan.group.as_deref(),
        known_goal(plan)?,
        steps.into_iter(),
        basis,
    ))
}

/// What the typed command still allows.
struct Rules<'a> {
    typed: &'a Goal,
    snapshot: Option<&'a str>,
    /// Without checks.
    tasks: Vec<&'a MachineTask>,
    /// Each of the user's words allows each action once.
    used: BTreeSet<(&'a str, &'static str)>,
    /// The planner has chosen a member that leaves.
    is_shrinking: bool,
}

impl<'a> Rules<'a> {
    fn new(typed: &'a Goal, planned: &'a Goal) -> Result<Self, &'static str> {
        let snapshot = match planned {
            Goal::Recover { from_snapshot, .. } => from_snapshot.as_deref(),
            _ => None,
        };
        let is_typed_source = match typed {
            Goal::Recover {
                from_snapshot: Some(id),
                ..
            } => snapshot.is_some_and(|chosen| chosen == id || id == "latest"),
            Goal::Recover {
                from: None,
                undo: None,
                ..
            } => true,
            _ => snapshot.is_none(),
        };
        if !is_typed_source {
            return Err("the plan has another source than the one that you named");
        }
        Ok(Self {
            typed,
            snapshot,
            tasks: Vec::new(),
            used: BTreeSet::new(),
            is_shrinking: false,
        })
    }

    fn admit(&mut self, step: &'a PlanStepResponse) -> Result<(StepWork, Option<String>), String> {
        let task =
            match (step.task.known(), &step.machine_task, self.snapshot) {
                (
                    Some(Task::Recover {
                        step: RecoveryStep::Fetch,
                        ..
                    }),
                    None,
                    Some(_),
                ) => return Ok((StepWork::Fetch, None)),
                (
                    Some(Task::Recover {
                        step: RecoveryStep::Upload,
                        ..
                    }),
                    None,
                    Some(_),
                ) => return Ok((StepWork::Upload, None)),
                (Some(_), Some(task), _) => task,
                _ => return Err(
                    "has no task that this client can run. Leave out --run, or use a newer client"
                        .to_owned(),
                ),
            };
        let (action, host) = (task.action.name(), &task.member.host);
        if !is_host(host) {
            return Err(format!(
                "is on {host:?}, which is not the name or the address of a host"
            ));
        }
        if !self.fits(&task.action) {
            return Err(format!(
                "has the task {action} on {host}, which does not fit your command"
            ));
        }
        let mut name = None;
        if let Some(words) = self.words_for(task) {
            name = self.take_word(words, step, task);
            if name.is_none()
                && task.action == Action::KeepOff
                && matches!(self.typed, Goal::Resize { .. })
            {
                self.is_shrinking = true;
            } else if name.is_none() {
                return Err(format!(
                    "has the task {action} on {host}, which your command does not name. If you mean this host, name it so"
                ));
            }
        }
        if !task.is_check {
            if self
                .tasks
                .iter()
                .any(|other| other.member == task.member && other.action == task.action)
            {
                return Err(format!("repeats the task {action} on {host}"));
            }
            self.tasks.push(task);
        }
        // The inspection has nothing to add if the user has typed this very host.
        let name = name.filter(|word| !host_of_entry(word).eq_ignore_ascii_case(host));
        Ok((
            StepWork::Machine(Box::new(task.clone())),
            name.map(str::to_owned),
        ))
    }

    fn fits(&self, action: &Action) -> bool {
        let changes_members = matches!(
            self.typed,
            Goal::Replace { .. } | Goal::Resize { .. } | Goal::Evacuate { .. }
        );
        let recovers = matches!(self.typed, Goal::Recover { undo: None, .. });
        let undoes = matches!(self.typed, Goal::Recover { undo: Some(_), .. });
        let restarts = matches!(self.typed, Goal::Restart { .. });
        match action {
            Action::Restart => restarts && self.typed.expect() != Expect::Reboot,
            Action::Reboot => restarts && self.typed.expect() == Expect::Reboot,
            Action::Join { .. } | Action::RequestJoin { .. } => changes_members,
            Action::ScaleDown { .. } => matches!(self.typed, Goal::Resize { .. }),
            Action::KeepOff => changes_members || recovers || undoes,
            Action::Start | Action::Unseal { .. } => recovers || undoes,
            Action::Retire | Action::Reach => recovers,
            Action::Empty => recovers && self.snapshot.is_some(),
            Action::Rebuild { .. }
            | Action::WritePeers { .. }
            | Action::Load { .. }
            | Action::RunRecovery { .. } => {
                recovers && action.snapshot().map(|snapshot| snapshot.id.as_str()) == self.snapshot
            }
            Action::SwitchBack { .. } => undoes,
        }
    }

    /// The words of which one must name the member; `None` if the user has left the choice to the planner.
    fn words_for(&self, task: &MachineTask) -> Option<&'a [String]> {
        let is_pod = task.identity.is_some();
        match (self.typed, &task.action) {
            // `require_pods_of` checks their numbers.
            (Goal::Resize { .. }, _) if is_pod => None,
            (Goal::Recover { .. }, _) if is_pod && self.snapshot.is_some() => None,
            (Goal::Replace { member, with }, _) if is_pod || with.is_empty() => {
                Some(std::slice::from_ref(member))
            }
            (typed, Action::Join { .. } | Action::RequestJoin { .. }) => Some(typed.with()),
            (Goal::Replace { member, .. }, _) => Some(std::slice::from_ref(member)),
            (Goal::Resize { remove, .. }, _) => Some(remove),
            (_, Action::Retire) => None,
            (
                Goal::Recover {
                    from: Some(from), ..
                },
                _,
            ) => Some(std::slice::from_ref(from)),
            (Goal::Recover { with, .. }, _) if self.snapshot.is_some() && !with.is_empty() => {
                Some(with)
            }
            _ => None,
        }
    }

    fn take_word(
        &mut self,
        words: &'a [String],
        step: &PlanStepResponse,
        task: &MachineTask,
    ) -> Option<&'a str> {
        let member = &task.member;
        let is_named = |word: &&str| {
            let is_id = step
                .member_id
                .as_ref()
                .is_some_and(|id| id.as_str() == *word);
            let is_replaced = matches!(self.typed, Goal::Replace { member, .. } if member == word);
            // A new host must match exactly: it may get unseal keys or a snapshot.
            let is_member = if !is_replaced && self.typed.with().iter().any(|entry| entry == word) {
                is_id && is_generated_id(word)
            } else {
                is_id || member.name == *word || names_host(word, &member.host)
            };
            // The successor of a member with a random ID does not have that ID.
            let is_successor = is_replaced
                && is_generated_id(word)
                && (task.identity.is_some() || self.typed.with().is_empty());
            let is_pod = task.identity.is_some() && names_host(&member.host, word);
            is_member
                || is_successor
                || is_pod
                || host_of_entry(word).eq_ignore_ascii_case(&member.host)
        };
        let mut named = words.iter().map(String::as_str).filter(is_named);
        named.find(|word| task.is_check || self.used.insert((word, task.action.name())))
    }

    fn check_whole(&self) -> Result<(), &'static str> {
        let count = |is_meant: fn(&Action) -> bool| {
            self.tasks
                .iter()
                .filter(|task| is_meant(&task.action))
                .count()
        };
        if self.is_shrinking && count(|action| matches!(action, Action::Join { .. })) > 0 {
            return Err("a plan that adds voters also stops one that your command does not name");
        }
        let rewrites = count(|action| {
            matches!(
                action,
                Action::Rebuild { .. }
                    | Action::WritePeers { .. }
                    | Action::Load { .. }
                    | Action::RunRecovery { .. }
            )
        });
        let has_one_source = rewrites == 1 || (rewrites > 1 && self.snapshot.is_some());
        if matches!(self.typed, Goal::Recover { undo: None, .. })
            && !self.tasks.is_empty()
            && !has_one_source
        {
            return Err("the recovery does not continue from exactly one source");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
