//! Refuses a grant that the lock in a cluster would not protect from another Quorate.

use std::sync::Arc;

use quorate_domain::text;
use quorate_model::{Check, Level, Maintenance, ReasonCode};

use super::{Maintenances, verdicts::block_by};
use crate::{ControlError, Operator, Result, monitor::ClusterMonitor};

impl Maintenances {
    /// `held`: the result for each cluster.
    pub(super) fn require_locks(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        held: Vec<Result<bool, Check>>,
    ) -> Result<()> {
        self.require_no_refusal(maintenance, operator, held.into_iter().map(Result::err))
    }

    /// A grant that is not written into the cluster does not hold back another Quorate.
    pub(super) fn require_writable(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
    ) -> Result<()> {
        let monitors = self.monitors_of(maintenance);
        let refusals = monitors.iter().map(|monitor| {
            let can_lock = is_writable(monitor, &monitors);
            let text = text::read_only_grants_nothing();
            (!can_lock).then(|| Check::new(Level::Refuse, ReasonCode::ReadOnly, text))
        });
        self.require_no_refusal(maintenance, operator, refusals)
    }

    fn require_no_refusal(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        refusals: impl Iterator<Item = Option<Check>>,
    ) -> Result<()> {
        let refusals: Vec<Option<Check>> = refusals.collect();
        if refusals.iter().all(Option::is_none) {
            return Ok(());
        }
        let mut verdicts = self.verdicts(maintenance, operator, None);
        for (verdict, refusal) in verdicts.iter_mut().zip(refusals) {
            if let Some(refusal) = refusal {
                verdict.checks.retain(|check| *check != refusal);
                verdict.is_final |= refusal.code == ReasonCode::ReadOnly;
                block_by(verdict, refusal);
            }
        }
        let preview = Box::new(self.preview_of(maintenance, verdicts));
        Err(ControlError::Blocked { preview })
    }
}

/// Whether Quorate may write to this cluster under one of its names `among` these. A second name has the lock of the first.
pub(super) fn is_writable(monitor: &ClusterMonitor, among: &[Arc<ClusterMonitor>]) -> bool {
    let id = monitor.client.cluster_id();
    among.iter().any(|other| {
        let is_same =
            other.name() == monitor.name() || id.is_some() && other.client.cluster_id() == id;
        is_same && !other.registration().read_only
    })
}
