//! How the members of a cluster are installed.

use quorate_model::{Deployment, Installation, Kind};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What a client needs to build the scripts for the machines of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeploymentResponse {
    pub kind: Kind,
    pub deployment: Deployment,
    /// The certificate authority of the members: a path on Quorate's machine.
    pub ca_file: Option<String>,
    /// The name in all members' certificates.
    pub tls_server_name: Option<String>,
    /// The saved inspections, newest first.
    pub installations: Vec<Installation>,
    /// The caller may save installations.
    #[serde(default)]
    pub can_save: bool,
}

/// The results of `quorate ctl inspect`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SaveInstallationsRequest {
    /// Each replaces the saved one of its host.
    pub installations: Vec<Installation>,
    /// The hosts on which an inspection has run and failed. Their saved installations are deleted, but the UID of a StatefulSet stays.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_hosts: Option<Vec<String>>,
}
