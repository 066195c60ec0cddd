//! Whether the pods in the context of kubectl are those that Quorate watches.
//!
//! Scripts check the IDs, but a restored or cloned copy can have the same ones. Its Raft log almost never has the same length.
//! Without a leader, no log can be compared. So an inspection saves the UID of the StatefulSet while one can.

use std::{
    io::{self, IsTerminal as _},
    time::{Duration, Instant},
};

use quorate_api::{DeploymentResponse, client::ApiClient, endpoints::GetCluster};
use quorate_deployments::{check_context, print_last_index, quoted};
use quorate_model::{
    Installation, MachineAction, MachineTask, MemberView, PodIdentity, ResponseStatus, StatefulSet,
    TaskMember,
};

use super::{
    Job,
    inspect::inspect,
    refused,
    shell::{Shell, ShellError},
    target_of,
};
use crate::{error::CtlError, output, preview::ask};

/// A poll that ends this long after the pod's response has certainly begun after it.
const SETTLED_AFTER: Duration = Duration::from_secs(5);
const GIVE_UP_AFTER: Duration = Duration::from_secs(15);
const READ_EVERY: Duration = Duration::from_millis(500);

/// What Quorate has read from a member itself.
struct MemberLog {
    pod: String,
    last_index: u64,
    age: Duration,
}

impl MemberLog {
    /// `None` unless the member replicates: the log of any other can shrink.
    fn of(member: &MemberView, set: &StatefulSet) -> Option<Self> {
        let is_current = member.response == Some(ResponseStatus::Ok) && member.participation.counts;
        Some(Self {
            pod: set.pod_of(&member.address)?,
            last_index: member.last_index.filter(|_| is_current)?,
            age: Duration::from_millis(member.age_ms?),
        })
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Comparison {
    Same,
    Different,
    /// A later reading may still reach the pod's index.
    Undecided,
}

/// A log that replicates only grows, so the index that a pod has `shown` lies between the readings `before` and `after`.
/// `waited` is the time from the pod's response to the request for `after`.
fn compare(before: &MemberLog, shown: u64, after: &MemberLog, waited: Duration) -> Comparison {
    if (before.last_index..=after.last_index).contains(&shown) {
        Comparison::Same
    } else if waited > after.age + SETTLED_AFTER {
        Comparison::Different
    } else {
        Comparison::Undecided
    }
}

impl Job {
    /// The tasks run in pods, and nothing shows that they are those that Quorate watches.
    pub(super) const fn may_be_a_copy(&self) -> bool {
        self.has_pods() && !self.state.has_proven_pods
    }

    /// True if a log or the saved UID proves the pods, and false if only the user vouches for them.
    pub(super) async fn prove_pods(
        &self,
        client: &ApiClient,
        shell: &Shell,
    ) -> Result<bool, CtlError> {
        let set = self.deployment.deployment.stateful_set();
        let Some((set, (_, task))) = set.zip(self.admitted.tasks().next()) else {
            return Ok(false);
        };
        let pods = ContextPods {
            client,
            shell,
            name: &self.admitted.cluster,
            cluster: &self.deployment,
            set,
            task,
        };
        if pods.have_same_log().await? {
            return Ok(true);
        }
        let host = &task.member.host;
        let mut found = self.look_at(shell, host).await?;
        let saved = saved_uid(&self.deployment);
        if saved.is_some() && saved == found.as_ref().and_then(Installation::stateful_set_uid) {
            return Ok(true);
        }
        output::print_error(
            "  warning: no pod's Raft log can be compared with what Quorate reads, so these may be the pods of a copy of the cluster.",
        );
        if let Some(found) = &mut found {
            replace_uid(found, saved);
        }
        let script = check_context(task, &self.target(found.as_ref()), set);
        self.confirm_context(shell, host, script.body()).await?;
        Ok(false)
    }

    /// Runs the script `check`, which passes if the user has named the context, on the terminal or in `QUORATE_CONTEXT`.
    /// `--yes` does not cover that.
    async fn confirm_context(
        &self,
        shell: &Shell,
        host: &str,
        check: &str,
    ) -> Result<(), CtlError> {
        match shell.run(host, check).await {
            Ok(_) => return Ok(()),
            Err(ShellError::Failed { output }) => output.print(host),
            Err(error) => return Err(error.report(host)),
        }
        if self.consent.dry_run {
            return Ok(());
        }
        if io::stdin().is_terminal() {
            let typed = ask("Or type that value here to go on:")?;
            let confirmed = format!("QUORATE_CONTEXT={}\n{check}", quoted(&typed));
            if shell.run(host, &confirmed).await.is_ok() {
                return Ok(());
            }
        }
        Err(refused("the context of kubectl is not confirmed"))
    }
}

/// Prepares the installations of the cluster `name` for saving. Unless their pods prove to be those of the cluster,
/// they get the UID that is saved already. Fails if they belong to a copy.
///
/// Returns false if the cluster runs in pods, and no log proves them.
pub(super) async fn keep_proven_uid(
    client: &ApiClient,
    shell: &Shell,
    name: &str,
    cluster: &DeploymentResponse,
    installations: &mut [Installation],
) -> Result<bool, CtlError> {
    let Some(set) = cluster.deployment.stateful_set() else {
        return Ok(true);
    };
    if installations.is_empty() {
        return Ok(false);
    }
    let task = reading_task(&members_of(client, name).await?);
    let pods = ContextPods {
        client,
        shell,
        name,
        cluster,
        set,
        task: &task,
    };
    if pods.have_same_log().await? {
        return Ok(true);
    }
    let saved = saved_uid(cluster);
    if saved
        != installations
            .first()
            .and_then(Installation::stateful_set_uid)
    {
        output::print_error(
            "warning: no pod proves that it belongs to this cluster, so the UID of the StatefulSet is not saved. Check your context, and inspect again when the cluster has a leader.",
        );
    }
    for installation in installations {
        replace_uid(installation, saved);
    }
    Ok(false)
}

/// Whether the StatefulSet in the context of kubectl has the saved UID. It needs no pod that can be inspected.
pub(super) async fn has_saved_uid(shell: &Shell, cluster: &DeploymentResponse) -> bool {
    let Some((set, saved)) = cluster.deployment.stateful_set().zip(saved_uid(cluster)) else {
        return false;
    };
    let script = format!(
        "kubectl --namespace={} get statefulset/{} --output 'jsonpath={{.metadata.uid}}'",
        quoted(&set.namespace),
        quoted(&set.name)
    );
    let printed = shell.run("", &script).await;
    printed.is_ok_and(|printed| printed.stdout.trim() == saved)
}

fn saved_uid(cluster: &DeploymentResponse) -> Option<&str> {
    cluster.installations.first()?.stateful_set_uid()
}

fn replace_uid(installation: &mut Installation, uid: Option<&str>) {
    if let Some(pod) = &mut installation.pod {
        pod.uid = uid.map(str::to_owned);
    }
}

async fn members_of(client: &ApiClient, name: &str) -> Result<Vec<MemberView>, CtlError> {
    let name = name.to_owned();
    let cluster = client.get(&GetCluster { name }).await?.value;
    Ok(cluster.members.unwrap_or_default())
}

/// What a script needs to read from a pod without a plan.
fn reading_task(members: &[MemberView]) -> MachineTask {
    let are_random = members
        .iter()
        .all(|member| member.id.is_generated(&member.name));
    let random = members.iter().filter(|_| are_random);
    let member = TaskMember {
        api_address: members.iter().find_map(|member| member.api_address.clone()),
        ..TaskMember::default()
    };
    MachineTask {
        identity: Some(PodIdentity {
            cluster_id: None,
            member_ids: random.map(|member| member.id.to_string()).collect(),
        }),
        ..MachineTask::new("", member, MachineAction::Start)
    }
}

/// The pods in the context of kubectl that have the names of a cluster's members.
struct ContextPods<'a> {
    client: &'a ApiClient,
    shell: &'a Shell,
    /// Of the cluster.
    name: &'a str,
    cluster: &'a DeploymentResponse,
    set: &'a StatefulSet,
    /// It has the IDs that the scripts check. Its host does not matter.
    task: &'a MachineTask,
}

impl ContextPods<'_> {
    /// One pod decides. False if none can be compared, for example without a leader. Fails if they belong to another cluster.
    async fn have_same_log(&self) -> Result<bool, CtlError> {
        for before in self.member_logs().await? {
            if let Some(shown) = self.last_index_in(&before.pod).await
                && self.is_same_log(&before, shown).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn member_logs(&self) -> Result<Vec<MemberLog>, CtlError> {
        let members = members_of(self.client, self.name).await?;
        Ok(members
            .iter()
            .filter_map(|member| MemberLog::of(member, self.set))
            .collect())
    }

    /// `None` if the pod is sealed, or does not run.
    async fn last_index_in(&self, pod: &str) -> Option<u64> {
        let found = inspect(self.shell, self.cluster, pod).await.ok()?;
        let mut task = self.task.clone();
        pod.clone_into(&mut task.member.host);
        let script = print_last_index(&task, &target_of(self.cluster, Some(&found)), self.set);
        let printed = self.shell.run(pod, script.body()).await.ok()?;
        printed.stdout.lines().next_back()?.parse().ok()
    }

    /// Reads until it can judge `shown`, which the pod has just printed. False if no reading is recent enough.
    async fn is_same_log(&self, before: &MemberLog, shown: u64) -> Result<bool, CtlError> {
        let shown_at = Instant::now();
        while shown_at.elapsed() < GIVE_UP_AFTER {
            let waited = shown_at.elapsed();
            let logs = self.member_logs().await?;
            if let Some(after) = logs.iter().find(|log| log.pod == before.pod) {
                match compare(before, shown, after, waited) {
                    Comparison::Same => return Ok(true),
                    Comparison::Undecided => {}
                    Comparison::Different => {
                        return Err(refused(format!(
                            "{} in this context has the last index {shown}, but Quorate reads {} from it. It probably belongs to a copy of the cluster. Select the right context: kubectl config use-context NAME",
                            after.pod, after.last_index
                        )));
                    }
                }
            }
            tokio::time::sleep(READ_EVERY).await;
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Comparison::{Different, Same, Undecided},
        *,
    };

    fn reading(last_index: u64, age_seconds: u64) -> MemberLog {
        MemberLog {
            pod: "openbao-0".into(),
            last_index,
            age: Duration::from_secs(age_seconds),
        }
    }

    #[test]
    fn only_a_later_reading_tells_a_copy() {
        let before = reading(100, 1);
        for (case, shown, after, waited, expected) in [
            ("an idle cluster", 100, reading(100, 1), 0, Same),
            ("writes in between", 105, reading(110, 1), 0, Same),
            ("no poll since", 105, reading(100, 1), 0, Undecided),
            ("a slow poll", 105, reading(102, 1), 6, Undecided),
            ("an old reading", 105, reading(100, 9), 10, Undecided),
            ("a copy that is behind", 99, reading(110, 1), 7, Different),
            ("a copy that is ahead", 111, reading(110, 1), 7, Different),
        ] {
            let waited = Duration::from_secs(waited);
            assert_eq!(compare(&before, shown, &after, waited), expected, "{case}");
        }
    }
}
