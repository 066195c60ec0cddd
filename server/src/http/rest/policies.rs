//! Policies: their settings and state, and their pauses.

use quorate_api::{
    ReasonRequest,
    endpoints::{
        Endpoint, GetPolicy, ListPolicies, PauseAllPolicies, PausePolicy, ResumeAllPolicies,
        ResumePolicy,
    },
};
use quorate_control::Decision;
use quorate_model::ClusterPolicy;

use super::call::{RestCall, RestResult, all, json, uninterrupted};
use crate::http::guards::problems::HttpError;

pub(super) async fn list(call: RestCall<ListPolicies>) -> RestResult<ListPolicies> {
    Ok(all(call.console.control.policies.list(&call.operator)))
}

pub(super) async fn get(call: RestCall<GetPolicy>) -> RestResult<GetPolicy> {
    let policies = &call.console.control.policies;
    Ok(json(policies.get(&call.operator, &call.path.name)?))
}

pub(super) async fn pause_all(call: RestCall<PauseAllPolicies>) -> RestResult<PauseAllPolicies> {
    Ok(all(switch(call, Switch::Pause, None).await?))
}

pub(super) async fn pause(call: RestCall<PausePolicy>) -> RestResult<PausePolicy> {
    let cluster = call.path.name.clone();
    let policy = switch(call, Switch::Pause, Some(cluster)).await?.pop();
    policy.map(json).ok_or_else(HttpError::not_found)
}

pub(super) async fn resume_all(call: RestCall<ResumeAllPolicies>) -> RestResult<ResumeAllPolicies> {
    Ok(all(switch(call, Switch::Resume, None).await?))
}

pub(super) async fn resume(call: RestCall<ResumePolicy>) -> RestResult<ResumePolicy> {
    let cluster = call.path.name.clone();
    let policy = switch(call, Switch::Resume, Some(cluster)).await?.pop();
    policy.map(json).ok_or_else(HttpError::not_found)
}

enum Switch {
    Pause,
    Resume,
}

/// Returns the policy of `cluster`, or without one all policies.
async fn switch(
    mut call: RestCall<impl Endpoint<Body = ReasonRequest>>,
    switch: Switch,
    cluster: Option<String>,
) -> Result<Vec<ClusterPolicy>, HttpError> {
    let decision = Decision {
        reason: call.body().await?.reason.unwrap_or_default(),
        digest: None,
    };
    uninterrupted(async move {
        let service = &call.console.control.policies;
        let cluster = cluster.as_deref();
        let mut policies = match switch {
            Switch::Pause => service.pause(&call.operator, cluster, &decision).await?,
            Switch::Resume => service.resume(&call.operator, cluster, &decision).await?,
        };
        policies.retain(|policy| cluster.is_none_or(|name| policy.cluster.as_str() == name));
        Ok(policies)
    })
    .await
}
