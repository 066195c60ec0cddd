//! Requests to the audit log.

use quorate_model::{
    Timestamp,
    audit::{EntryKind, Outcome},
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::input::{PageSize, paged, position, whole_number};

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListAuditQuery {
    /// The start of the period.
    pub from: Option<Timestamp>,
    /// The end of the period.
    pub to: Option<Timestamp>,
    /// Only entries of this cluster.
    pub cluster: Option<String>,
    /// Only entries of the user or token with this name.
    pub actor: Option<String>,
    /// Only entries of this change.
    pub change: Option<String>,
    /// Only entries with this text in the name of the person, cluster, group or member, in the ticket or in
    /// the summary.
    pub text: Option<String>,
    /// Only entries with a greater `seq`.
    #[serde(deserialize_with = "position")]
    #[param(value_type = Option<String>, pattern = "^[0-9]{1,19}$")]
    pub after: Option<u64>,
    #[param(inline)]
    pub limit: PageSize,
}

paged!(ListAuditQuery);

/// The filters are those of the list of entries.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ExportAuditRequest {
    /// Default: `bundle`.
    pub format: Option<ExportFormat>,
    /// For `pdf` and `zip`. Default: `en`.
    pub language: Option<ReportLanguage>,
    pub from: Option<Timestamp>,
    pub to: Option<Timestamp>,
    pub cluster: Option<String>,
    pub actor: Option<String>,
    pub kind: Option<EntryKind>,
    pub outcome: Option<Outcome>,
    pub change: Option<String>,
    pub text: Option<String>,
    /// Export only up to the checkpoint of this size, to get the same bytes as an earlier export.
    #[serde(default, deserialize_with = "whole_number")]
    pub size: Option<u64>,
}

/// `zip` holds a report (as `pdf`), the `bundle` that proves it, and instructions to verify both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ExportFormat {
    Bundle,
    Jsonl,
    Csv,
    Pdf,
    Zip,
    Ocsf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReportLanguage {
    En,
    Zh,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AcknowledgeRequest {
    /// What happened, and what you checked.
    #[serde(default)]
    #[schema(required, min_length = 3)]
    pub reason: String,
    /// Confirm that the clock of Quorate's machine is right, instead of acknowledging damage to the log.
    /// Retention then deletes by that clock.
    #[serde(default)]
    pub clock: bool,
}
