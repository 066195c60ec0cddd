//! Plans: preview, submit, the decisions of people, and what a recovery needs in addition.

use std::io;

use futures::TryStreamExt as _;
use quorate_api::endpoints::{
    ApprovePlan, CancelPlan, ClaimPlan, ConfirmPlan, DenyPlan, GetPlan, GetRecoveryOptions,
    ListPlans, PausePlan, ReportTask, ResumePlan, SkipPlanStep, SubmitPlan, UploadSnapshot,
};
use quorate_control::Decision;
use quorate_model::{PlanRequest, StepClaim, TaskReport};

use super::call::{RestCall, RestResult, all, dry_run, json, page, raw, uninterrupted};
use crate::http::guards::oversize;

pub(super) async fn submit(mut call: RestCall<SubmitPlan>) -> RestResult<SubmitPlan> {
    let key = call.idempotency_key()?;
    let body = call.body().await?;
    let is_dry_run = body.dry_run;
    let refill = body.refill.clone().unwrap_or_default();
    let request = PlanRequest::try_from(body)?;
    if is_dry_run {
        let plans = &call.console.control.plans;
        let preview = plans
            .preview(
                &call.operator,
                &call.path.name,
                request.group.as_deref(),
                &request.goal,
            )
            .await?;
        plans.check_refill(&preview, &refill)?;
        return Ok(dry_run(preview));
    }
    let submit = async move {
        let plans = &call.console.control.plans;
        plans
            .submit_with_key(&call.operator, &call.path.name, &request, key.as_deref())
            .await
    };
    Ok(json(uninterrupted(submit).await?))
}

pub(super) async fn get(call: RestCall<GetPlan>) -> RestResult<GetPlan> {
    let plans = &call.console.control.plans;
    Ok(json(plans.get(&call.operator, &call.path.id).await?))
}

pub(super) async fn list(call: RestCall<ListPlans>) -> RestResult<ListPlans> {
    let plans = &call.console.control.plans;
    if !call.query.open {
        let listed = plans.list(
            &call.operator,
            call.query.cluster.as_deref(),
            call.query.after.as_deref(),
            call.query.limit.get(),
        );
        return Ok(page(listed.await?));
    }
    let mut open = plans.open(&call.operator);
    if let Some(cluster) = &call.query.cluster {
        open.retain(|plan| plan.cluster.as_str() == cluster);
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

pub(super) async fn pause(mut call: RestCall<PausePlan>) -> RestResult<PausePlan> {
    let decision = call.decision().await?;
    let pause = async move {
        let plans = &call.console.control.plans;
        plans.pause(&call.operator, &call.path.id, &decision).await
    };
    Ok(json(uninterrupted(pause).await?))
}

pub(super) async fn resume(mut call: RestCall<ResumePlan>) -> RestResult<ResumePlan> {
    let decision = call.decision().await?;
    let resume = async move {
        let plans = &call.console.control.plans;
        plans.resume(&call.operator, &call.path.id, &decision).await
    };
    Ok(json(uninterrupted(resume).await?))
}

pub(super) async fn cancel(mut call: RestCall<CancelPlan>) -> RestResult<CancelPlan> {
    let decision = call.decision().await?;
    let cancel = async move {
        let plans = &call.console.control.plans;
        plans.cancel(&call.operator, &call.path.id, &decision).await
    };
    Ok(json(uninterrupted(cancel).await?))
}

pub(super) async fn confirm(mut call: RestCall<ConfirmPlan>) -> RestResult<ConfirmPlan> {
    let body = call.body().await?;
    let decision = Decision {
        reason: body.reason.unwrap_or_default(),
        digest: body.digest,
    };
    let confirm = async move {
        let plans = &call.console.control.plans;
        plans
            .confirm(&call.operator, &call.path.id, body.step, &decision)
            .await
    };
    Ok(json(uninterrupted(confirm).await?))
}

pub(super) async fn skip(mut call: RestCall<SkipPlanStep>) -> RestResult<SkipPlanStep> {
    let body = call.body().await?;
    let decision = Decision {
        reason: body.reason.unwrap_or_default(),
        digest: body.digest,
    };
    let skip = async move {
        let plans = &call.console.control.plans;
        plans
            .skip(&call.operator, &call.path.id, body.step, &decision)
            .await
    };
    Ok(json(uninterrupted(skip).await?))
}

pub(super) async fn claim(mut call: RestCall<ClaimPlan>) -> RestResult<ClaimPlan> {
    let body = call.body().await?;
    let decision = Decision {
        reason: body.reason.unwrap_or_default(),
        digest: body.digest,
    };
    let step = StepClaim {
        step: body.step,
        take_over: body.take_over.unwrap_or_default(),
        boot_id: body.boot_id,
    };
    let claim = async move {
        let plans = &call.console.control.plans;
        plans
            .claim(&call.operator, &call.path.id, step, &decision)
            .await
    };
    Ok(json(uninterrupted(claim).await?))
}

pub(super) async fn report(mut call: RestCall<ReportTask>) -> RestResult<ReportTask> {
    let body = call.body().await?;
    let report = TaskReport {
        step: body.step,
        part: body.part,
        result: body.result,
    };
    let plans = &call.console.control.plans;
    Ok(json(
        plans.report(&call.operator, &call.path.id, report).await?,
    ))
}

pub(super) async fn approve(mut call: RestCall<ApprovePlan>) -> RestResult<ApprovePlan> {
    let decision = call.decision().await?;
    let approve = async move {
        let plans = &call.console.control.plans;
        plans
            .approve(&call.operator, &call.path.id, &decision)
            .await
    };
    Ok(json(uninterrupted(approve).await?))
}

pub(super) async fn deny(mut call: RestCall<DenyPlan>) -> RestResult<DenyPlan> {
    let decision = call.decision().await?;
    let deny = async move {
        let plans = &call.console.control.plans;
        plans.deny(&call.operator, &call.path.id, &decision).await
    };
    Ok(json(uninterrupted(deny).await?))
}

pub(super) async fn recovery_options(
    call: RestCall<GetRecoveryOptions>,
) -> RestResult<GetRecoveryOptions> {
    let options = call.console.control.plans.recovery_options(
        &call.operator,
        &call.path.name,
        call.query.group.as_deref(),
    );
    Ok(json(options.await?))
}

pub(super) async fn upload_snapshot(
    mut call: RestCall<UploadSnapshot>,
) -> RestResult<UploadSnapshot> {
    let mut body = call.raw_body().into_data_stream();
    let upload = async move {
        let plans = &call.console.control.plans;
        let content = (&mut body).map_err(io::Error::other);
        let result = plans
            .upload_snapshot(&call.operator, &call.path.id, content)
            .await;
        if result.is_err() {
            // Keeps the connection open while a client that still writes reads the refusal.
            tokio::spawn(oversize::discard(body));
        }
        result
    };
    uninterrupted(upload).await?;
    Ok(raw(()))
}
