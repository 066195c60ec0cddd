//! The readiness of a cluster, and how its members are installed.

use leptos::prelude::*;
use quorate_model::{ClusterName, ClusterReadiness, Installation};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;

/// What the readiness page shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadinessOverview {
    pub cluster: ClusterName,
    pub tags: Vec<String>,
    pub readiness: ClusterReadiness,
    /// `None` if the deployment cannot be inspected.
    pub installations: Option<Vec<Installation>>,
}

/// Checks the readiness now.
///
/// # Errors
/// If the cluster does not exist or the caller may not see it.
#[server(name = CheckReadiness, prefix = "/api/ui", endpoint = "readiness", input = Json)]
pub async fn check(cluster: String) -> Result<ReadinessOverview, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let readiness = control.readiness.of_cluster(&operator, &cluster).await?;
    let registration = control.monitor.registration(&operator, &cluster)?;
    let hosts = &registration.hosts;
    let can_inspect = hosts.deployment.is_built_in();
    Ok(ReadinessOverview {
        cluster: registration.name.clone(),
        tags: registration.tags.clone(),
        readiness,
        installations: can_inspect.then(|| hosts.installations.clone()),
    })
}
