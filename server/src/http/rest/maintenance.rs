//! Maintenance: ask whether members may stop, reserve the answer, and end it.

use quorate_api::endpoints::{
    EndMaintenance, GetMaintenance, ListHosts, ListMaintenance, StartMaintenance, UnblockCluster,
};
use quorate_control::ControlError;
use quorate_model::MaintenanceRequest;

use super::call::{RestCall, RestResult, all, dry_run, json, page, uninterrupted};

pub(super) async fn list_hosts(call: RestCall<ListHosts>) -> RestResult<ListHosts> {
    let maintenance = &call.console.control.maintenance;
    Ok(all(maintenance.hosts(&call.operator).await))
}

pub(super) async fn start(mut call: RestCall<StartMaintenance>) -> RestResult<StartMaintenance> {
    let body = call.body().await?;
    let is_dry_run = body.dry_run;
    let request = MaintenanceRequest::try_from(body)?;
    if is_dry_run {
        let maintenance = &call.console.control.maintenance;
        let preview = maintenance
            .dry_run(&call.operator, &request.target, request.expect)
            .await?;
        if !preview.ready {
            let preview = Box::new(preview);
            return Err(ControlError::Blocked { preview }.into());
        }
        return Ok(dry_run(preview));
    }
    let start = async move {
        let maintenance = &call.console.control.maintenance;
        maintenance.start(&call.operator, &request).await
    };
    Ok(json(uninterrupted(start).await?))
}

pub(super) async fn end(mut call: RestCall<EndMaintenance>) -> RestResult<EndMaintenance> {
    let how = call.body().await?.into();
    let end = async move {
        let maintenance = &call.console.control.maintenance;
        maintenance.end(&call.operator, &call.path.id, how).await
    };
    Ok(json(uninterrupted(end).await?))
}

pub(super) async fn get(call: RestCall<GetMaintenance>) -> RestResult<GetMaintenance> {
    let maintenance = &call.console.control.maintenance;
    Ok(json(maintenance.get(&call.operator, &call.path.id).await?))
}

pub(super) async fn list(call: RestCall<ListMaintenance>) -> RestResult<ListMaintenance> {
    let service = &call.console.control.maintenance;
    if !call.query.open && !call.query.own {
        let listed = service.list(
            &call.operator,
            call.query.cluster.as_deref(),
            call.query.after.as_deref(),
            call.query.limit.get(),
        );
        return Ok(page(listed.await?));
    }
    let mut open = service.open(&call.operator);
    if call.query.own {
        open.retain(|maintenance| maintenance.requested_by == call.operator.actor);
    }
    if let Some(cluster) = &call.query.cluster {
        open.retain(|maintenance| {
            maintenance
                .members
                .iter()
                .any(|member| member.cluster.as_str() == cluster)
        });
        if open.is_empty() {
            // A misspelled name must not read as "nothing is open".
            call.console
                .control
                .monitor
                .view_now(&call.operator, cluster)?;
        }
    }
    Ok(all(open))
}

pub(super) async fn unblock(mut call: RestCall<UnblockCluster>) -> RestResult<UnblockCluster> {
    let reason = call.body().await?.reason.unwrap_or_default();
    let blocks = &call.console.control.blocks;
    let unblocked = blocks.unblock(&call.operator, &call.path.name, &reason);
    Ok(all(unblocked.await?))
}
