//! Whether the pods in the context of kubectl are those that Quorate watches.
//!
//! Scripts check the IDs, but a restored or cloned copy can have the same ones. Its Raft log almost never has the same length.

use std::time::{Duration, Instant};

use quorate_api::{client::ApiClient, endpoints::GetCluster};
use quorate_deployments::print_last_index;
use quorate_model::{MachineTask, MemberView, ResponseStatus, StatefulSet};

use super::{Job, refused, shell::Shell};
use crate::{error::CtlError, output};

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

    /// One pod decides. False if none can be compared, for example without a leader. Fails if they belong to another cluster.
    pub(super) async fn prove_pods(
        &self,
        client: &ApiClient,
        shell: &Shell,
    ) -> Result<bool, CtlError> {
        let set = self.deployment.deployment.stateful_set();
        let Some((set, (_, task))) = set.zip(self.admitted.tasks().next()) else {
            return Ok(false);
        };
        for before in self.member_logs(client, set).await? {
            if let Some(shown) = self.last_index_in(shell, &before.pod, task, set).await
                && self.is_same_log(client, set, &before, shown).await?
            {
                return Ok(true);
            }
        }
        output::print_error(
            "  warning: no pod's Raft log can be compared with what Quorate reads, so these may be the pods of a copy of the cluster. Make sure that the context is the right one.",
        );
        Ok(false)
    }

    async fn member_logs(
        &self,
        client: &ApiClient,
        set: &StatefulSet,
    ) -> Result<Vec<MemberLog>, CtlError> {
        let name = self.admitted.cluster.clone();
        let members = client.get(&GetCluster { name }).await?.value.members;
        let members = members.iter().flatten();
        Ok(members
            .filter_map(|member| MemberLog::of(member, set))
            .collect())
    }

    /// `None` if the pod is sealed, or does not run.
    async fn last_index_in(
        &self,
        shell: &Shell,
        pod: &str,
        task: &MachineTask,
        set: &StatefulSet,
    ) -> Option<u64> {
        let found = self.look_at(shell, pod).await.ok()?;
        let mut task = task.clone();
        pod.clone_into(&mut task.member.host);
        let script = print_last_index(&task, &self.target(found.as_ref()), set);
        let printed = shell.run(pod, script.body()).await.ok()?;
        printed.stdout.lines().next_back()?.parse().ok()
    }

    /// Reads until it can judge `shown`, which the pod has just printed. False if no reading is recent enough.
    async fn is_same_log(
        &self,
        client: &ApiClient,
        set: &StatefulSet,
        before: &MemberLog,
        shown: u64,
    ) -> Result<bool, CtlError> {
        let shown_at = Instant::now();
        while shown_at.elapsed() < GIVE_UP_AFTER {
            let waited = shown_at.elapsed();
            let logs = self.member_logs(client, set).await?;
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
