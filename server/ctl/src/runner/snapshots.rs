//! The snapshot of a recovery on its way to the hosts, or back to the server. The client keeps no copy.

use std::io::{self, Cursor};

use futures::TryStreamExt as _;
use quorate_api::{
    client::ApiClient,
    endpoints::{GetSnapshot, UploadSnapshot},
};
use quorate_deployments::{discard_snapshot, receive_snapshot};
use quorate_model::{Installation, MachineTask};
use reqwest::Body;
use tokio_util::io::StreamReader;

use super::{Job, admission::StepWork, check::HostError, failed, shell::Shell};
use crate::{error::CtlError, output, snapshots::content};

impl Job {
    /// Tries the key at the start. The server reads a storage only during the plan, so a key for a snapshot
    /// from there is tried at the transfer, which comes before any stop.
    pub(super) async fn check_snapshot(&self, client: &ApiClient) -> Result<(), CtlError> {
        let is_needed = self.admitted.steps.iter().any(|step| {
            step.is_remaining
                && (step.work == StepWork::Upload || step.task().is_some_and(needs_snapshot))
        });
        let Some(id) = self.admitted.snapshot.as_ref().filter(|_| is_needed) else {
            return Ok(());
        };
        let identity = &self.args.recovery.identity;
        let listed = client.get(&GetSnapshot { id: id.clone() }).await?;
        if listed.encrypted.is_some() && listed.here {
            let snapshot = content::describe(client, id).await?;
            drop(content::open(client, &snapshot, identity).await?);
        } else if listed.encrypted.is_some() {
            identity.read()?;
        }
        Ok(())
    }

    /// Sends the snapshot for each task from this index on that lacks it. An earlier run has discarded its copies.
    pub(super) async fn send_snapshots(
        &mut self,
        shell: &Shell,
        client: &ApiClient,
        from: usize,
    ) -> Result<(), HostError> {
        for (index, step) in self.admitted.steps.iter().enumerate().skip(from) {
            let task = step
                .task()
                .filter(|task| step.is_remaining && needs_snapshot(task));
            let Some((task, snapshot)) =
                task.and_then(|task| Some((task, task.action.snapshot()?)))
            else {
                continue;
            };
            if self.state.sent.contains(&index) {
                continue;
            }
            let host = &task.member.host;
            output::print_error(format!("  {host}: receive the snapshot"));
            let found = self.look_at_pod(shell, host).await?;
            let mut failure = None;
            let parts = content::open(client, snapshot, &self.args.recovery.identity).await?;
            let parts = parts
                .map_ok(Cursor::new)
                .inspect_err(|error: &io::Error| failure = Some(error.to_string()));
            let sent = shell
                .send(
                    host,
                    &receive_snapshot(task, &self.target(found.as_ref())),
                    StreamReader::new(parts),
                )
                .await;
            if let Some(cause) = failure {
                return Err(failed(format!("cannot read the snapshot: {cause}")).into());
            }
            sent.map_err(HostError::on(host))?;
            self.state.sent.insert(index);
        }
        Ok(())
    }

    pub(super) async fn upload_snapshot(&self, client: &ApiClient) -> Result<(), CtlError> {
        let id = self.admitted.snapshot.clone().unwrap_or_default();
        let snapshot = content::describe(client, &id).await?;
        let parts = content::open(client, &snapshot, &self.args.recovery.identity).await?;
        let body = Body::wrap_stream(parts);
        Ok(client
            .upload(&UploadSnapshot { id }, body, Some(snapshot.size_bytes))
            .await?)
    }

    /// A pod gets its copy in its volume.
    async fn look_at_pod(
        &self,
        shell: &Shell,
        host: &str,
    ) -> Result<Option<Installation>, HostError> {
        if self.has_pods() {
            self.look_at(shell, host).await
        } else {
            Ok(None)
        }
    }

    /// Also removes what a killed runner has left.
    pub(super) async fn discard_snapshots(&self, shell: &Shell) {
        for (_, task) in self
            .admitted
            .tasks()
            .filter(|(_, task)| needs_snapshot(task))
        {
            let host = &task.member.host;
            let found = self.look_at_pod(shell, host).await.unwrap_or_default();
            if let Err(error) = shell
                .send(
                    host,
                    &discard_snapshot(task, &self.target(found.as_ref())),
                    tokio::io::empty(),
                )
                .await
            {
                output::print_error(format!(
                    "quorate: warning: a plain copy of the snapshot may remain on {host}: {error}. `plan resume --run` removes it, also after the plan has ended"
                ));
            }
        }
    }
}

const fn needs_snapshot(task: &MachineTask) -> bool {
    !task.is_check && task.action.snapshot().is_some()
}
