//! The preview and the start of a plan.

use leptos::prelude::*;
use quorate_model::{Check, Goal, PlanRequest};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;
use crate::live::ShownPlan;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlanPreview {
    Possible(Box<ShownPlan>),
    /// Why there is no safe plan.
    Refused(Vec<Check>),
}

/// All steps towards `goal`; changes nothing.
///
/// # Errors
/// If the cluster is unknown, or an address is not allowed.
#[server(name = PreviewPlan, prefix = "/api/ui", endpoint = "plan-preview", input = Json)]
pub async fn preview(
    cluster: String,
    group: Option<String>,
    goal: Goal,
) -> Result<PlanPreview, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let plans = &control.plans;
    match plans
        .preview(&operator, &cluster, group.as_deref(), &goal)
        .await
    {
        Ok(plan) => {
            let can_control = plans.allows(&operator, &plan);
            Ok(PlanPreview::Possible(Box::new(ShownPlan::new(
                plan,
                can_control,
            ))))
        }
        Err(quorate_control::ControlError::Refused { checks }) => Ok(PlanPreview::Refused(checks)),
        Err(error) => Err(RequestFailure::from(error)),
    }
}

/// Returns the ID once the plan is recorded; it continues in the background. The same request with the same `key`
/// returns the first plan.
///
/// # Errors
/// 403 without permission or step-up, 409 `cluster-moved`, 422 `refused` with the checks.
#[server(name = SubmitPlan, prefix = "/api/ui", endpoint = "plan-submit", input = Json)]
pub async fn submit(
    cluster: String,
    request: PlanRequest,
    key: Option<String>,
) -> Result<String, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control
        .plans
        .submit_with_key(&operator, &cluster, &request, key.as_deref())
        .await?
        .id)
}
