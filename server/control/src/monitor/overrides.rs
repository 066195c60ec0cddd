//! Manual overrides of a member's state: someone knows why the member is silent or lagging, and
//! mutes its alarm for a time. The finding stays visible, and preflight rules ignore the override.

use std::{sync::Arc, time::Duration};

use quorate_audit_log::{Draft, escape};
use quorate_domain::{
    audit::{EntryKind, Outcome},
    cluster::MemberId,
    health::Override,
    permission::Permission,
};

use super::{
    ClusterMonitor,
    groups::split_group,
    member_names::{member_id, no_member},
    store::ClusterTable,
};
use crate::{ControlError, Monitor, Operator, Result, milliseconds};

const SHORTEST: Duration = Duration::from_secs(60);
/// Longer than any maintenance. For anything longer, change the membership.
const LONGEST: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Maximum number of characters of a reason.
const MAX_REASON: usize = 500;

impl Monitor {
    /// Overrides a member's state for `life` and replaces an earlier override. For a member of one
    /// group in a multi-group program, `cluster` is `cluster/group`.
    ///
    /// # Errors
    /// `NotFound` (cluster, group or member), `NotAllowed`, `Invalid` (reason or life, or a
    /// multi-group program without a group), `AuditUnavailable`, `Store`.
    pub async fn set_override(
        &self,
        operator: &Operator,
        cluster: &str,
        member: &str,
        reason: &str,
        life: Duration,
    ) -> Result<Override> {
        let action = "override_set";
        let monitor = self.may_override(operator, cluster, action).await?;
        let member = MemberId::from(member);
        let reason = reason.trim();
        check_reason(reason)?;
        check_life(life)?;
        let view = match monitor.group {
            None => monitor.overview(self.core.now()),
            // The group may need its first poll, which takes a while: check the permission again
            // after it.
            Some(_) => {
                let view = self.fresh(&monitor).await;
                self.may_override(operator, cluster, action).await?;
                view
            }
        };
        let member = member_id(&view, member)?;
        let known = view.members.iter().find(|known| known.id == member);
        let known = known.ok_or_else(|| no_member(&view, &member))?;
        let manual = Override {
            member: member.clone(),
            reason: reason.to_owned(),
            by: operator.actor.name.clone(),
            until: self.core.now().plus_ms(milliseconds(life)),
        };
        let text = format!(
            "The state of {} on {cluster} was overridden until {}.",
            known.name,
            manual.until.in_words()
        );
        let mut draft = draft(operator, action, text, &monitor, &member);
        draft.reason = Some(manual.reason.clone());
        // The author of the earlier override is in its own entry, where the name is sealed.
        let mut state = known.clone();
        if let Some(before) = &mut state.manual {
            before.by.clear();
        }
        draft.seen = serde_json::to_value(state).unwrap_or_default();
        let (service, stored) = (self.clone(), manual.clone());
        self.core
            .recorded(draft, async move {
                let (table, key) = (&service.cluster_table, monitor.key());
                table.set_override(&key, &stored).await?;
                service.overrides_changed(&monitor).await
            })
            .await?;
        Ok(manual)
    }

    /// Removes an override before it expires.
    ///
    /// # Errors
    /// As for setting one; `NotFound` also if there is no override.
    pub async fn lift_override(
        &self,
        operator: &Operator,
        cluster: &str,
        member: &str,
    ) -> Result<()> {
        let action = "override_lifted";
        let monitor = self.may_override(operator, cluster, action).await?;
        let member = member_id(&monitor.view(self.core.now()), MemberId::from(member))?;
        // Reads the store, because the member may be gone or currently not reported.
        let stored = self.cluster_table.overrides(&monitor.key()).await?;
        let now = self.core.now();
        let mut set = stored.iter().filter(|set| set.until > now);
        if !set.any(|set| set.member == member) {
            return Err(ControlError::not_found(
                "overridden member",
                member.as_str(),
            ));
        }
        let text = format!("The override of {member} on {cluster} was removed.");
        let draft = draft(operator, action, text, &monitor, &member);
        let service = self.clone();
        self.core
            .recorded(draft, async move {
                let (table, key) = (&service.cluster_table, monitor.key());
                table.delete_override(&key, &member).await?;
                service.overrides_changed(&monitor).await
            })
            .await
    }

    async fn may_override(
        &self,
        operator: &Operator,
        cluster: &str,
        action: &str,
    ) -> Result<Arc<ClusterMonitor>> {
        let (cluster, group) = split_group(cluster);
        let name = self.visible(operator, cluster)?.name();
        let needed = (Permission::OverrideState, Some(name));
        self.require_permission(operator, needed, action).await?;
        self.changeable(operator, cluster, group).await
    }

    async fn overrides_changed(&self, monitor: &ClusterMonitor) -> Result<()> {
        monitor.load_overrides(&self.cluster_table).await?;
        monitor.tick();
        self.core.tick();
        Ok(())
    }
}

impl ClusterMonitor {
    /// Reloads the overrides from the store.
    pub(crate) async fn load_overrides(&self, table: &ClusterTable) -> Result<()> {
        let overrides = table.overrides(&self.key()).await?;
        self.state.write().overrides = overrides;
        Ok(())
    }
}

fn draft(
    operator: &Operator,
    action: &str,
    text: String,
    monitor: &ClusterMonitor,
    member: &MemberId,
) -> Draft {
    let mut draft = Draft::by(operator, EntryKind::Console, action, text);
    draft.outcome = Some(Outcome::Succeeded);
    draft.cluster = Some(monitor.name().clone());
    draft.group.clone_from(&monitor.group);
    draft.member = Some(member.clone());
    draft
}

fn check_reason(reason: &str) -> Result<()> {
    if reason.is_empty() {
        return Err(ControlError::invalid(
            "a reason is missing",
            "Give a short reason for the override.",
        ));
    }
    Ok(escape::readable("reason", reason, MAX_REASON)?)
}

fn check_life(life: Duration) -> Result<()> {
    if (SHORTEST..=LONGEST).contains(&life) {
        return Ok(());
    }
    Err(ControlError::invalid(
        "an override lasts at least 1 minute and at most 7 days",
        "Choose a time in this range. You can set the override again when it ends.",
    ))
}
