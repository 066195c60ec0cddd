//! The task of an open maintenance: waits for its turn, then for its members to come back.

use std::time::Duration;

use futures::future::join_all;
use quorate_domain::{
    maintenance,
    maintenance::{Sighting, Stability},
    text,
};
use quorate_model::{
    Expect, IssueCode, MaintainedMember, Maintenance, MaintenanceState, MemberState, PortState,
    Presence, ResponseStatus, RestartProof, STABLE_MS, StopPreview, audit::AuditAction,
};

use super::{MAX_FAILED_TRANSFERS, Maintenances, QueueStatus, draft, is_failed_transfer};
use crate::{ControlError, Result, approvals::Requester, monitor::watch::POLL_TIMEOUT};

/// Short enough to see a quick restart as an absence.
const CHECK_EVERY: Duration = Duration::from_millis(300);
/// While nothing depends on a quick observation.
const CHECK_RARELY: Duration = Duration::from_millis(500);
/// The pause after an attempt that has failed although its checks had passed, and after an error.
const RETRY_AFTER: Duration = Duration::from_secs(5);
const INSTANCE_WITHIN: Duration = Duration::from_secs(2);
/// Long enough for one lost packet to be sent again.
const CONNECT_WITHIN: Duration = Duration::from_millis(1_500);

impl Maintenances {
    pub(super) async fn watch(self, id: String) {
        let mut stability = Stability::default();
        while let Some(lock) = self.lock_of(&id) {
            let requester = lock.lock().await;
            let pause = match self.current(&id) {
                Some(_) if !self.core.is_active() => Ok(CHECK_RARELY),
                Some(maintenance) if maintenance.is_granted() => {
                    self.await_return(maintenance, &requester, &mut stability)
                        .await
                }
                Some(maintenance) => self.await_turn(maintenance, &requester).await,
                None => return,
            };
            drop(requester);
            let pause = pause.unwrap_or_else(|error| {
                tracing::warn!(%error, maintenance = id, "a maintenance cannot go on yet");
                RETRY_AFTER
            });
            if !self.core.wait_unless_stopping(pause).await {
                return;
            }
        }
    }

    async fn await_turn(
        &self,
        mut maintenance: Maintenance,
        requester: &Requester,
    ) -> Result<Duration> {
        let operator = requester.operator();
        let monitors = self.monitors_of(&maintenance);
        if self.core.now().since(maintenance.created_at) > maintenance.request.wait_ms.unwrap_or(0)
            || monitors.is_empty()
        {
            return self
                .finish(maintenance, requester, "It did not get its turn in time.")
                .await;
        }
        self.set_queue_status(&maintenance.id, QueueStatus::Waiting);
        monitors.iter().for_each(|monitor| monitor.mark_viewed());
        let mut preview = self.judge_in_turn(&maintenance, &operator);
        // What blocks it may no longer be on this host.
        let is_blocked = preview
            .clusters
            .iter()
            .any(|verdict| !verdict.ready && !maintenance::is_queueing(verdict));
        if is_blocked && self.update_members(&mut maintenance).is_ok() {
            preview = self.judge_in_turn(&maintenance, &operator);
        }
        let (preview, pause) = if preview.ready {
            match self.grant(maintenance.clone(), requester, &operator).await {
                Ok(()) => return Ok(CHECK_EVERY),
                Err(ControlError::Blocked { preview })
                    if self.is_last_try(&maintenance.id, &preview) =>
                {
                    // All its clusters show the outcome.
                    let cause = blocker(&preview).filter(|_| preview.clusters.len() == 1);
                    let cause = cause
                        .as_deref()
                        .unwrap_or("Leadership did not move away in one of its clusters.");
                    let outcome = format!("It was given up. {cause}");
                    return self.finish(maintenance, requester, &outcome).await;
                }
                Err(ControlError::Blocked { preview }) => {
                    let has_lost_race = preview
                        .clusters
                        .iter()
                        .all(|verdict| verdict.ready || maintenance::is_queueing(verdict));
                    let (queue_status, pause) = if has_lost_race {
                        (QueueStatus::Waiting, CHECK_EVERY)
                    } else {
                        (QueueStatus::Retrying, RETRY_AFTER)
                    };
                    self.set_queue_status(&maintenance.id, queue_status);
                    (*preview, pause)
                }
                Err(ControlError::NotAllowed { .. }) => {
                    return self
                        .finish(
                            maintenance,
                            requester,
                            "The requester no longer has the permission.",
                        )
                        .await;
                }
                Err(error) => {
                    self.set_queue_status(&maintenance.id, QueueStatus::Retrying);
                    self.edit(&maintenance.id, |entry| {
                        entry.maintenance.waiting_for = Some(error.sentence())
                    });
                    return Err(error);
                }
            }
        } else {
            self.request_transfers(&maintenance, &operator, &mut preview)
                .await;
            (preview, CHECK_RARELY)
        };
        let waiting_for = blocker(&preview);
        if waiting_for != maintenance.waiting_for {
            self.edit(&maintenance.id, |entry| {
                entry.maintenance.waiting_for = waiting_for
            });
        }
        Ok(pause)
    }

    async fn await_return(
        &self,
        before: Maintenance,
        requester: &Requester,
        stability: &mut Stability,
    ) -> Result<Duration> {
        let mut maintenance = before.clone();
        let is_eager =
            maintenance.unproven().is_some() && maintenance.state != MaintenanceState::Overdue;
        let monitors = self.monitors_of(&maintenance);
        monitors.iter().for_each(|monitor| monitor.mark_viewed());
        let is_certain = maintenance.unproven().is_none()
            && maintenance
                .members
                .iter()
                .all(|member| member.restart == Some(RestartProof::NewProcess));
        if maintenance.released_at.is_some()
            || (maintenance.request.expect != Expect::Nothing && !is_certain)
        {
            let sightings = self.read_processes(&maintenance).await;
            maintenance::observe(&mut maintenance, &sightings);
        }
        // In a crash loop, each poll may find the member replicating.
        let has_new_process = maintenance
            .members
            .iter()
            .zip(&before.members)
            .any(|(now, before)| now.last_instance != before.last_instance);
        let mut absent = None;
        for member in &mut maintenance.members {
            let Some(monitor) = self.monitor.clusters.get(&member.cluster) else {
                // The cluster is no longer configured.
                member.is_removed = true;
                continue;
            };
            let view = monitor.view(self.core.now());
            let is_back = monitor.with_group_table(|group_table| {
                member.is_removed |= maintenance::is_removed(&member.id, &view, group_table);
                maintenance::is_back(&member.id, &view, group_table)
            });
            if !member.is_removed && !is_back {
                let is_sealed = view
                    .member(&member.id)
                    .is_some_and(|listed| listed.state == MemberState::Sealed);
                // A plan shows this text to the readers of its own cluster.
                let name = if maintenance.plan.is_some()
                    && maintenance.request.target.cluster() != Some(&member.cluster)
                {
                    text::member_of_other_cluster()
                } else {
                    let moved = view.issue_about(IssueCode::RaftAddressUnreachable, &member.id);
                    absent = absent.or(moved.map(|issue| issue.text.clone()));
                    member.label().to_owned()
                };
                absent = absent.or_else(|| Some(text::waits_for_return(&name, is_sealed)));
            }
        }
        let kinds = monitors.iter().map(|monitor| monitor.registration().kind);
        let stable_ms = kinds
            .map(|kind| kind.profile().stable_ms)
            .max()
            .unwrap_or(STABLE_MS);
        let now = self.core.now();
        let is_abandoned = maintenance::is_eviction_abandoned(&maintenance, stable_ms, now);
        let missing = missing_proof(&maintenance)
            .filter(|_| !is_abandoned)
            .or(absent);
        if maintenance.members.iter().all(|member| member.is_removed) {
            return self
                .finish(maintenance, requester, "The members were removed.")
                .await;
        }
        let is_returning =
            maintenance.released_at.is_some() && missing.is_none() && !has_new_process;
        if stability.update(is_returning, stable_ms, now) {
            maintenance.is_back = true;
            let outcome = if is_abandoned {
                "The pod was not seen to restart, and its members replicate."
            } else if lacks_restart(&maintenance) {
                "The members are back. At least one of them has not restarted."
            } else {
                "The members are back."
            };
            return self.finish(maintenance, requester, outcome).await;
        }
        maintenance.waiting_for = maintenance
            .released_at
            .map(|_| missing.unwrap_or_else(|| text::waits_for_stability(stable_ms)));
        maintenance.state = maintenance::state_at(&maintenance, now);
        if maintenance.members != before.members {
            self.update(maintenance, requester, None).await?;
        } else if maintenance != before {
            self.show(maintenance);
        }
        Ok(if is_eager || is_returning {
            CHECK_EVERY
        } else {
            CHECK_RARELY
        })
    }

    /// Only what happens to the members from now on counts as proof.
    pub(super) async fn begin_proof(&self, open: &mut Maintenance) {
        open.released_at = None;
        open.end_boot_id = None;
        open.waiting_for = None;
        let sightings = self.read_processes(open).await;
        for (member, sighting) in open.members.iter_mut().zip(sightings) {
            maintenance::begin_proof(member, sighting);
        }
    }

    /// The first objection that `against` finds in what the named members report now. The others may belong to
    /// clusters that the caller does not see.
    pub(in crate::plans) async fn contradiction(
        &self,
        open: &Maintenance,
        against: fn(&Sighting, &MaintainedMember) -> Option<String>,
    ) -> Option<String> {
        if !open.is_granted() || open.request.expect == Expect::Nothing {
            return None;
        }
        let sightings = self.read_processes(open).await;
        open.members
            .iter()
            .zip(&sightings)
            .filter(|(member, _)| !member.is_neighbor && !member.is_removed)
            .find_map(|(member, sighting)| against(sighting, member))
    }

    async fn read_processes(&self, open: &Maintenance) -> Vec<Sighting> {
        join_all(open.members.iter().map(|member| self.read_process(member))).await
    }

    async fn read_process(&self, member: &MaintainedMember) -> Sighting {
        let Some(monitor) = self.monitor.clusters.get(&member.cluster) else {
            return Sighting::default();
        };
        let poll = async {
            let is_polled = monitor.refresh(POLL_TIMEOUT).await;
            let view = monitor.view(self.core.now());
            let listed = view.member(&member.id);
            let response = listed
                .and_then(|listed| listed.response)
                .filter(|_| is_polled);
            let mut hosts = view.groups.iter().flat_map(|groups| &groups.hosts);
            let address = match listed {
                Some(listed) => listed
                    .api_address
                    .as_deref()
                    .or(listed.address.split(',').next()),
                None => hosts
                    .find(|host| host.id == member.id)
                    .map(|host| host.address.as_str()),
            };
            let port = match (response, address) {
                // Servers with TLS log each connection that sends nothing.
                (Some(ResponseStatus::Ok | ResponseStatus::Sealed), _) => Some(PortState::Open),
                (_, Some(address)) => monitor.client.port_state(address, CONNECT_WITHIN).await,
                (_, None) => None,
            };
            (maintenance::presence(&member.id, &view), port)
        };
        let (instance, (presence, port)) =
            futures::join!(monitor.client.instance(&member.id, INSTANCE_WITHIN), poll);
        // It may have stopped or started between the two reads. The next ones show which.
        let port = if instance.is_some() {
            Some(PortState::Open)
        } else {
            port
        };
        Sighting {
            presence,
            instance,
            port,
        }
    }

    async fn finish(
        &self,
        mut maintenance: Maintenance,
        requester: &Requester,
        outcome: &str,
    ) -> Result<Duration> {
        maintenance.ended_at = Some(self.core.now());
        maintenance.outcome = Some(outcome.to_owned());
        maintenance.waiting_for = None;
        let entry = draft(None, AuditAction::MaintenanceEnded, &maintenance, outcome);
        self.update(maintenance, requester, Some(entry)).await?;
        Ok(Duration::ZERO)
    }

    fn is_last_try(&self, id: &str, preview: &StopPreview) -> bool {
        self.open.lock().get_mut(id).is_some_and(|entry| {
            entry.failed_transfers += u32::from(is_failed_transfer(preview));
            entry.failed_transfers >= MAX_FAILED_TRANSFERS
        })
    }

    fn set_queue_status(&self, id: &str, queue_status: QueueStatus) {
        if let Some(entry) = self.open.lock().get_mut(id) {
            entry.queue_status = queue_status;
        }
    }
}

/// Whether a restart was expected, and a member still has its process.
fn lacks_restart(open: &Maintenance) -> bool {
    let has_old_process = |member: &MaintainedMember| {
        !member.is_removed && member.instance.is_some() && member.instance == member.last_instance
    };
    open.request.expect != Expect::Nothing && open.members.iter().any(has_old_process)
}

fn missing_proof(open: &Maintenance) -> Option<String> {
    let member = open.unproven()?;
    Some(match open.request.expect {
        Expect::Reboot
            if member.reboot_progress.outage.is_some() && member.presence == Presence::Stopped =>
        {
            text::waits_for_boot(&member.host)
        }
        Expect::Reboot => text::waits_for_reboot(&member.host, &open.id),
        Expect::Restart | Expect::Nothing => text::waits_for_restart(member.label(), &open.id),
    })
}

/// The first reason why a request waits.
pub(super) fn blocker(preview: &StopPreview) -> Option<String> {
    let blocked = preview.clusters.iter().find(|verdict| !verdict.ready)?;
    Some(match preview.clusters.len() {
        1 => blocked.text.clone(),
        _ => format!("{}: {}", blocked.cluster, blocked.text),
    })
}
