//! The parts of an `AdmissionReview` (`admission.k8s.io/v1`) that the eviction webhook uses. Kubernetes
//! defines this request, so its other fields are ignored.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AdmissionQuery {
    /// The timeout of the API server, such as `10s`. Quorate responds within 70 % of it, and within 7 s.
    pub timeout: Option<String>,
}

/// An `AdmissionReview`. Other fields are ignored.
#[derive(Debug, Deserialize, ToSchema)]
pub struct AdmissionReviewRequest {
    pub request: AdmissionRequest,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct AdmissionRequest {
    pub uid: String,
    pub namespace: String,
    /// The name of the pod.
    pub name: String,
    dry_run: Option<bool>,
    /// The `Eviction`. Only `deleteOptions.dryRun` is read.
    #[serde(default)]
    object: serde_json::Value,
}

impl AdmissionRequest {
    /// `kubectl drain --dry-run=server` sets only the option inside the object.
    pub fn is_dry_run(&self) -> bool {
        self.dry_run == Some(true) || self.object.pointer("/deleteOptions/dryRun/0").is_some()
    }
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct AdmissionReviewResponse {
    api_version: &'static str,
    kind: &'static str,
    response: AdmissionResponse,
}

#[derive(Debug, Serialize, ToSchema)]
struct AdmissionResponse {
    uid: String,
    allowed: bool,
    /// Present if Quorate knows no member in the pod, and so has checked nothing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<AdmissionDenial>,
}

#[derive(Debug, Serialize, ToSchema)]
struct AdmissionDenial {
    /// Always 429, because `kubectl drain` retries only that.
    code: u16,
    reason: &'static str,
    message: String,
}

impl AdmissionReviewResponse {
    pub const fn allow(uid: String, warnings: Vec<String>) -> Self {
        Self::new(AdmissionResponse {
            uid,
            allowed: true,
            warnings,
            status: None,
        })
    }

    pub const fn deny(uid: String, message: String) -> Self {
        let status = Some(AdmissionDenial {
            code: 429,
            reason: "TooManyRequests",
            message,
        });
        Self::new(AdmissionResponse {
            uid,
            allowed: false,
            warnings: Vec::new(),
            status,
        })
    }

    const fn new(response: AdmissionResponse) -> Self {
        Self {
            api_version: "admission.k8s.io/v1",
            kind: "AdmissionReview",
            response,
        }
    }
}
