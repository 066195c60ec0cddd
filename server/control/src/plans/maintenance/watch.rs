//! The task of an open maintenance: waits for its turn, then for its members to come back.

use std::time::Duration;

use futures::future::join_all;
use quorate_domain::{
    health::FindingCode,
    maintenance::{self, Maintenance, MaintenanceState, RestartProof, Stability, StopPreview},
    text,
    view::MemberState,
};

use super::{
    MAX_FAILED_TRANSFERS, Maintenances, draft, grant::INSTANCE_WITHIN, is_failed_transfer,
};
use crate::{ControlError, Result, approvals::Requester, monitor::watch::POLL_TIMEOUT};

/// Short enough to see a quick restart as an absence.
const CHECK_EVERY: Duration = Duration::from_millis(300);
/// While nothing depends on a quick observation.
const CHECK_RARELY: Duration = Duration::from_millis(500);
/// The pause after an attempt that has failed although its checks had passed, and after an error.
const RETRY_AFTER: Duration = Duration::from_secs(5);

impl Maintenances {
    pub(super) async fn watch(self, id: String) {
        let mut stability = Stability::default();
        while let Some(lock) = self.lock_of(&id) {
            let requester = lock.lock().await;
            let pause = match self.current(&id) {
                Some(_) if !self.core.is_active() => Ok(CHECK_RARELY),
                Some(it) if it.is_granted() => {
                    self.await_return(it, &requester, &mut stability).await
                }
                Some(it) => self.await_turn(it, &requester).await,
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

    async fn await_turn(&self, mut it: Maintenance, requester: &Requester) -> Result<Duration> {
        let (operator, monitors) = (requester.operator(), self.monitors_of(&it));
        if self.core.now().since(it.created_at) > it.request.wait_ms.unwrap_or(0)
            || monitors.is_empty()
        {
            return self
                .finish(it, requester, "It did not get its turn in time.")
                .await;
        }
        self.set_retrying(&it.id, false);
        monitors.iter().for_each(|it| it.mark_viewed());
        self.update_members(&mut it, &monitors);
        let preview = self.judge_in_turn(&it, &operator);
        let (preview, pause) = match preview.ready {
            false => (preview, CHECK_RARELY),
            true => match self.grant(it.clone(), requester, &operator).await {
                Ok(()) => return Ok(CHECK_EVERY),
                Err(ControlError::Blocked { preview }) if self.is_last_try(&it.id, &preview) => {
                    let outcome =
                        format!("It was given up. {}", blocker(&preview).unwrap_or_default());
                    return self.finish(it, requester, &outcome).await;
                }
                Err(ControlError::Blocked { preview }) => {
                    let has_lost_race = preview
                        .clusters
                        .iter()
                        .all(|it| it.ready || maintenance::is_queueing(it));
                    self.set_retrying(&it.id, !has_lost_race);
                    (
                        *preview,
                        if has_lost_race {
                            CHECK_EVERY
                        } else {
                            RETRY_AFTER
                        },
                    )
                }
                Err(ControlError::NotAllowed { .. }) => {
                    return self
                        .finish(it, requester, "The requester no longer has the permission.")
                        .await;
                }
                Err(error) => {
                    self.set_retrying(&it.id, true);
                    return Err(error);
                }
            },
        };
        let waiting_for = blocker(&preview);
        if waiting_for != it.waiting_for {
            self.edit(&it.id, |entry| entry.maintenance.waiting_for = waiting_for);
        }
        Ok(pause)
    }

    async fn await_return(
        &self,
        before: Maintenance,
        requester: &Requester,
        stability: &mut Stability,
    ) -> Result<Duration> {
        let mut it = before.clone();
        let needs_restart = it.request.needs_restart;
        let is_eager = needs_restart
            && it.state != MaintenanceState::Overdue
            && it.members.iter().any(|it| it.restart.is_none());
        let monitors = self.monitors_of(&it);
        monitors.iter().for_each(|it| it.mark_viewed());
        join_all(
            monitors
                .iter()
                .filter(|_| is_eager)
                .map(|it| it.refresh(POLL_TIMEOUT)),
        )
        .await;
        let (mut restarting, mut absent) = (None, None);
        for member in &mut it.members {
            let Some(monitor) = self.monitor.clusters.get(&member.cluster) else {
                // The cluster is no longer configured.
                member.is_removed = true;
                continue;
            };
            let is_open = matches!(member.restart, None | Some(RestartProof::Absence));
            let instance = match needs_restart && is_open && member.instance.is_some() {
                true => monitor.client.instance(&member.id, INSTANCE_WITHIN).await,
                false => None,
            };
            let view = monitor.view(self.core.now());
            let is_back = monitor.with_fleet(|fleet| {
                maintenance::observe(member, &view, fleet, instance.as_deref());
                maintenance::is_back(&member.id, &view, fleet)
            });
            if !member.is_removed && needs_restart && member.restart.is_none() {
                restarting = restarting.or(Some(member.name.clone()));
            } else if !member.is_removed && !is_back {
                let is_sealed = view
                    .member(&member.id)
                    .is_some_and(|it| it.state == MemberState::Sealed);
                let moved = view.finding_about(FindingCode::RaftAddressUnreachable, &member.id);
                absent = absent.or(moved.map(|finding| finding.text.clone()));
                absent = absent.or_else(|| Some(text::waits_for_return(&member.name, is_sealed)));
            }
        }
        let now = self.core.now();
        if it.members.iter().all(|it| it.is_removed) {
            return self
                .finish(it, requester, "The members were removed.")
                .await;
        }
        // A plan has nothing to add after the restart, and may have ended by then.
        if it.plan.is_some() && restarting.is_none() {
            it.released_at.get_or_insert(now);
        }
        let is_returning = it.released_at.is_some() && restarting.is_none() && absent.is_none();
        let kinds = monitors.iter().map(|monitor| monitor.registration().kind);
        let stable_ms = kinds
            .map(|kind| kind.profile().stable_ms)
            .max()
            .unwrap_or(maintenance::STABLE_MS);
        if stability.update(is_returning, stable_ms, now) {
            return self.finish(it, requester, "The members are back.").await;
        }
        it.waiting_for = it.released_at.map(|_| match (restarting, absent) {
            (Some(name), _) => text::waits_for_restart(&name, &it.id),
            (None, absent) => absent.unwrap_or_else(|| text::waits_for_stability(stable_ms)),
        });
        it.state = maintenance::state_at(&it, now);
        if (&it.members, it.released_at) != (&before.members, before.released_at) {
            self.update(it, requester, None).await?;
        } else if it != before {
            self.show(it);
        }
        Ok(if is_eager || is_returning {
            CHECK_EVERY
        } else {
            CHECK_RARELY
        })
    }

    async fn finish(
        &self,
        mut it: Maintenance,
        requester: &Requester,
        outcome: &str,
    ) -> Result<Duration> {
        (it.ended_at, it.outcome, it.waiting_for) =
            (Some(self.core.now()), Some(outcome.to_owned()), None);
        let entry = draft(None, "maintenance_ended", &it, outcome);
        self.update(it, requester, Some(entry)).await?;
        Ok(Duration::ZERO)
    }

    fn is_last_try(&self, id: &str, preview: &StopPreview) -> bool {
        self.open.lock().get_mut(id).is_some_and(|entry| {
            entry.failed_transfers += u32::from(is_failed_transfer(preview));
            entry.failed_transfers >= MAX_FAILED_TRANSFERS
        })
    }

    fn set_retrying(&self, id: &str, is_retrying: bool) {
        if let Some(entry) = self.open.lock().get_mut(id) {
            entry.is_retrying = is_retrying;
        }
    }
}

/// The first reason why a request waits.
pub(super) fn blocker(preview: &StopPreview) -> Option<String> {
    let blocked = preview.clusters.iter().find(|it| !it.ready)?;
    Some(match preview.clusters.len() {
        1 => blocked.text.clone(),
        _ => format!("{}: {}", blocked.cluster, blocked.text),
    })
}
