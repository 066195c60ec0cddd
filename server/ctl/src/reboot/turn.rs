//! The reboot of one host. After any failure its members stay reserved, because a reboot may be pending.

use std::time::{Duration, Instant};

use quorate_api::{
    EndMaintenanceRequest, MaintenanceResponse, StartMaintenanceRequest,
    client::{ApiClient, Received},
    endpoints::{EndMaintenance, GetCluster, GetMaintenance, StartMaintenance},
};
use quorate_deployments::quoted;
use quorate_model::{MachineAction, MaintenanceState, MemberState, Presence, Unseal};
use tokio_util::sync::CancellationToken;

use super::{
    RebootArgs,
    hosts::{RebootHost, RebootMember},
};
use crate::{
    error::CtlError,
    exit::Exit,
    maintenance::{are_back, await_turn, state_line},
    output,
    runner::{boot, failed, print_log, refused, shell::Shell, target_of, unseal},
    wait::Waiter,
};

const RETRY_AFTER: Duration = Duration::from_secs(2);
const CHECK_SERVICES_EVERY: Duration = Duration::from_secs(20);

/// What the reboot of one host needs.
pub struct HostTurn<'a> {
    pub client: &'a ApiClient,
    pub shell: &'a Shell,
    pub stop: &'a CancellationToken,
    pub args: &'a RebootArgs,
    pub host: &'a RebootHost,
    /// Begins each line of progress.
    pub label: String,
}

impl HostTurn<'_> {
    /// Returns the ended maintenance.
    pub async fn run(&self, holder: &str) -> Result<Received<MaintenanceResponse>, CtlError> {
        let mut request = StartMaintenanceRequest {
            holder: Some(holder.to_owned()),
            ..self.args.request(&self.host.name)
        };
        if let Some(open) = &self.host.open {
            let open = self.get(&open.id).await?;
            if open.state == MaintenanceState::Waiting {
                request = self.args.repetition(&open);
            } else {
                let ended = self.complete(&open).await?;
                // A reboot that another run has begun is not preceded by this `--before`.
                if open.boot_id.is_none() || open.holder == request.holder {
                    return Ok(ended);
                }
            }
        }
        self.say("waiting for its turn");
        let granted = await_turn(self.client, request, self.args.timeout, self.stop).await;
        let granted = granted.map_err(|error| self.stopped(&error))?;
        self.complete(&granted).await
    }

    async fn complete(
        &self,
        granted: &MaintenanceResponse,
    ) -> Result<Received<MaintenanceResponse>, CtlError> {
        let result = self
            .stop
            .run_until_cancelled(Box::pin(self.patch_and_reboot(granted)))
            .await;
        let error = match result.unwrap_or_else(|| Err(failed("interrupted"))) {
            Ok(ended) => return Ok(ended),
            Err(error) => error,
        };
        for (cluster, _) in self
            .host
            .members
            .iter()
            .filter_map(|member| member.service.as_ref())
        {
            self.stop
                .run_until_cancelled(print_log(self.shell, &self.host.name, &cluster.deployment))
                .await;
        }
        let stopped = self.stopped(&error);
        let report = EndMaintenanceRequest {
            failed: Some(true),
            ..Default::default()
        };
        let reported = self
            .client
            .post(
                &EndMaintenance {
                    id: granted.id.clone(),
                },
                &report,
            )
            .await;
        if !reported.is_ok_and(|maintenance| maintenance.state == MaintenanceState::Ended) {
            output::print_error(
                "quorate: its members stay reserved. To give up, make sure that no command or reboot is pending there, and run:",
            );
            output::print_error(format!(
                "  quorate ctl maintenance end {} --confirm",
                quoted(&granted.id)
            ));
        }
        Err(stopped)
    }

    /// Prints the cause, and returns the way on.
    fn stopped(&self, cause: &CtlError) -> CtlError {
        CtlError::Ended(
            cause.print(),
            format!(
                "stopped at {}. To continue, repeat this command",
                self.host.name
            ),
        )
    }

    async fn patch_and_reboot(
        &self,
        granted: &MaintenanceResponse,
    ) -> Result<Received<MaintenanceResponse>, CtlError> {
        let host = &self.host.name;
        let began = Instant::now();
        if let Some(command) = self
            .args
            .before
            .as_ref()
            .filter(|_| granted.boot_id.is_none())
        {
            // The grant of an interrupted run may be old, and the command may restart members.
            let mut waiter = self.waiter();
            while self.host.open.is_some() && !self.renew(&mut waiter, granted, None).await? {}
            waiter.hide_spinner();
            self.say(&format!("running {command}"));
            let job = format!("{}{}", self.args.holder_prefix(), granted.id);
            let script = quorate_deployments::before(&job, command);
            let _spinner = output::progress::spinner(Duration::ZERO);
            let result = self
                .in_time(
                    "--before has not ended",
                    self.shell.run(host, script.body()),
                )
                .await?;
            result.map_err(|error| error.report(host))?.print(host);
        }
        let boot_id = Some(self.reboot(granted).await?);
        self.say("has rebooted; waiting for its members");
        let end = EndMaintenanceRequest {
            boot_id,
            ..Default::default()
        };
        self.waiter()
            .post(
                &EndMaintenance {
                    id: granted.id.clone(),
                },
                &end,
            )
            .await?;
        let ended = self.await_members(&granted.id).await?;
        self.say(&format!("back after {} s", began.elapsed().as_secs()));
        Ok(ended)
    }

    /// Returns the new boot ID.
    async fn reboot(&self, granted: &MaintenanceResponse) -> Result<String, CtlError> {
        let host = &self.host.name;
        let mut waiter = self.waiter();
        loop {
            let id = await_boot_id(&mut waiter, self.shell, host).await?;
            if granted.boot_id.as_ref().is_some_and(|old| *old != id) {
                return Ok(id);
            }
            if self.renew(&mut waiter, granted, Some(id.clone())).await? {
                waiter.hide_spinner();
                self.say("rebooting");
                let _spinner = output::progress::spinner(Duration::ZERO);
                return self
                    .in_time("it has no new boot ID", boot::reboot(self.shell, host, &id))
                    .await?;
            }
        }
    }

    /// Has the server check the grant again, and move leadership if it has returned. False: try again.
    async fn renew(
        &self,
        waiter: &mut Waiter<'_>,
        granted: &MaintenanceResponse,
        boot_id: Option<String>,
    ) -> Result<bool, CtlError> {
        // Otherwise the request would start a new one, against the will of the person who has ended it.
        let present = self.get(&granted.id).await?;
        if present.state == MaintenanceState::Ended || present.released_at > granted.released_at {
            return Err(refused(format!(
                "somebody else has ended the {}",
                state_line(&present)
            )));
        }
        let request = StartMaintenanceRequest {
            boot_id,
            ..self.args.repetition(granted)
        };
        match waiter.post(&StartMaintenance {}, &request).await {
            Ok(renewed)
                if renewed.id == granted.id && renewed.state == MaintenanceState::Active =>
            {
                Ok(true)
            }
            Ok(other) => Err(refused(format!(
                "the grant has changed: {}",
                state_line(&other)
            ))),
            Err(CtlError::Problem(problem)) if problem.status == 422 => {
                let cause = problem
                    .blocking
                    .first()
                    .map_or(&problem.title, |verdict| &verdict.text);
                waiter.report(&format!("{} may not stop now: {cause}", self.host.name));
                tokio::time::sleep(RETRY_AFTER).await;
                if waiter.pause().await {
                    Ok(false)
                } else {
                    Err(CtlError::Problem(problem))
                }
            }
            Err(error) => Err(error),
        }
    }

    async fn await_members(&self, id: &str) -> Result<Received<MaintenanceResponse>, CtlError> {
        let mut waiter = self.waiter();
        let mut checked = Instant::now();
        loop {
            let mut maintenance = waiter.get(&GetMaintenance { id: id.to_owned() }).await?;
            // While the services start, the server would advise confirming what this client has just proven.
            let cause = if maintenance.lacks_proof() {
                maintenance.value.waiting_for.take()
            } else {
                None
            };
            if are_back(&mut waiter, &maintenance)? {
                return Ok(maintenance);
            }
            if maintenance
                .members
                .iter()
                .any(|member| member.presence == Presence::Sealed)
            {
                for member in &self.host.members {
                    self.in_time("it is not unsealed", self.unseal(&mut waiter, member))
                        .await?;
                }
            }
            if checked.elapsed() >= CHECK_SERVICES_EVERY {
                self.require_no_failed_service().await?;
                cause.inspect(|cause| waiter.report(cause));
                checked = Instant::now();
            }
            if !waiter.pause().await {
                return Err(failed(format!(
                    "{}: its members are not back within --timeout",
                    self.host.name
                )));
            }
        }
    }

    /// Returns when `member` needs no keys. Only a verified address gets a prompt: the server could name its own.
    async fn unseal(&self, waiter: &mut Waiter<'_>, member: &RebootMember) {
        let Some(action) = self.needed_unseal(member).await else {
            return;
        };
        let task = member.task(action);
        waiter.hide_spinner();
        let prompts = async {
            if let Some((cluster, found)) = &member.service
                && quorate_inspection::verify(cluster.kind, found, &task).is_ok()
            {
                unseal::prompt(self.shell, &target_of(cluster, Some(found)), &task).await;
            }
            waiter.report(&unseal::request(&task));
            std::future::pending::<()>().await;
        };
        let unsealed = async {
            while self.needed_unseal(member).await.is_some() {
                tokio::time::sleep(RETRY_AFTER / 4).await;
            }
        };
        tokio::select! {
            () = prompts => {}
            () = unsealed => {}
        }
    }

    /// It prints nothing, because a prompt may have the terminal.
    async fn needed_unseal(&self, member: &RebootMember) -> Option<MachineAction> {
        let cluster = self
            .client
            .get(&GetCluster {
                name: member.cluster.to_string(),
            })
            .await
            .ok()?;
        let view = cluster
            .members
            .iter()
            .flatten()
            .find(|view| view.id == member.id)?;
        let migrates = view.unseal == Some(Unseal::Migration);
        (view.state == MemberState::Sealed && view.unseal != Some(Unseal::Automatic))
            .then_some(MachineAction::Unseal { migrates })
    }

    async fn require_no_failed_service(&self) -> Result<(), CtlError> {
        let host = &self.host.name;
        for unit in self.host.installations().map(|found| &found.unit) {
            if self
                .shell
                .run(
                    host,
                    &format!("systemctl is-failed --quiet -- {}", quoted(unit)),
                )
                .await
                .is_ok()
            {
                return Err(failed(format!(
                    "{host}: {unit} has failed after the reboot. Repair it, and start it"
                )));
            }
        }
        Ok(())
    }

    async fn in_time<T>(&self, what: &str, work: impl Future<Output = T>) -> Result<T, CtlError> {
        let late = |_| {
            CtlError::Ended(
                Exit::OutcomeUnknown,
                format!("{}: {what} within --timeout", self.host.name),
            )
        };
        tokio::time::timeout(self.args.timeout.duration(), work)
            .await
            .map_err(late)
    }

    async fn get(&self, id: &str) -> Result<Received<MaintenanceResponse>, CtlError> {
        self.waiter()
            .get(&GetMaintenance { id: id.to_owned() })
            .await
    }

    fn waiter(&self) -> Waiter<'_> {
        Waiter::new(self.client, self.args.timeout.duration()).or_until(self.stop)
    }

    fn say(&self, text: &str) {
        self.args.say(&format!("{}: {text}", self.label));
    }
}

/// The boot ID of a host that may be rebooting.
pub async fn await_boot_id(
    waiter: &mut Waiter<'_>,
    shell: &Shell,
    host: &str,
) -> Result<String, CtlError> {
    loop {
        match boot::boot_id(shell, host).await {
            Err(error) if error.is_disconnected() && waiter.pause().await => {
                waiter.report(&format!("waiting for {host}: {error}"));
                tokio::time::sleep(RETRY_AFTER).await;
            }
            other => return other.map_err(|error| error.report(host)),
        }
    }
}
