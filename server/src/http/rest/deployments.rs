//! The deployment of a cluster, and its saved installations.

use quorate_api::{
    DeploymentResponse,
    endpoints::{GetDeployment, SaveInstallations},
};
use quorate_control::{ControlError, Monitor, Operator};
use quorate_domain::permission::allows;
use quorate_model::Permission;

use super::call::{RestCall, RestResult, json};

pub(super) async fn get(call: RestCall<GetDeployment>) -> RestResult<GetDeployment> {
    let monitor = &call.console.control.monitor;
    Ok(json(deployment(monitor, &call.operator, &call.path.name)?))
}

pub(super) async fn save(mut call: RestCall<SaveInstallations>) -> RestResult<SaveInstallations> {
    let body = call.body().await?;
    let failed_hosts = body.failed_hosts.unwrap_or_default();
    let monitor = &call.console.control.monitor;
    monitor
        .save_installations(
            &call.operator,
            &call.path.name,
            body.installations,
            &failed_hosts,
        )
        .await?;
    Ok(json(deployment(monitor, &call.operator, &call.path.name)?))
}

fn deployment(
    monitor: &Monitor,
    operator: &Operator,
    name: &str,
) -> Result<DeploymentResponse, ControlError> {
    let cluster = std::sync::Arc::unwrap_or_clone(monitor.registration(operator, name)?);
    Ok(DeploymentResponse {
        can_save: allows(
            &operator.grants,
            Permission::Administer,
            Some((&cluster.name, &cluster.tags)),
        ),
        kind: cluster.kind,
        deployment: cluster.hosts.deployment,
        ca_file: cluster.ca_file,
        tls_server_name: cluster.tls_server_name,
        installations: cluster.hosts.installations,
    })
}
