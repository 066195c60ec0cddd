//! The preview and the start of a maintenance.

use leptos::prelude::*;
use quorate_model::{Expect, MaintenanceRequest, MaintenanceTarget, StopPreview};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;

/// Whether `target` may be stopped now; reserves nothing. `is_dry_run`: with the proof that a grant needs,
/// which may add an entry to the Raft log.
///
/// # Errors
/// If the target is unknown, or the caller may not see it.
#[server(name = PreviewMaintenance, prefix = "/api/ui", endpoint = "maintenance-preview", input = Json)]
pub async fn preview(
    target: MaintenanceTarget,
    expect: Expect,
    is_dry_run: bool,
) -> Result<StopPreview, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let maintenance = &control.maintenance;
    if is_dry_run {
        return Ok(maintenance.dry_run(&operator, &target, expect).await?);
    }
    Ok(maintenance.preview(&operator, &target, expect).await?)
}

/// Returns the ID once the maintenance is granted, or waits for its turn.
///
/// # Errors
/// 403 without permission, 422 `maintenance-blocked` with the checks.
#[server(name = StartMaintenance, prefix = "/api/ui", endpoint = "maintenance-start", input = Json)]
pub async fn start(request: MaintenanceRequest) -> Result<String, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control.maintenance.start(&operator, &request).await?.id)
}
