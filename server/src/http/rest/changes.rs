//! Changes: preview, submit, approve, deny, cancel, and their progress.

use axum::http::StatusCode;
use quorate_api::{
    AcceptedChange,
    endpoints::{
        ApiHeader, ApproveChange, CancelChange, DenyChange, GetChange, ListChanges, PreviewChange,
        SubmitChange,
    },
};
use quorate_control::{ChangeParameters, Operator};
use quorate_domain::permission::roles_with;
use quorate_model::{Action, Permission, Verb};

use super::call::{RestCall, RestResult, json, page, uninterrupted};
use crate::http::guards::problems::HttpError;

pub(super) async fn preview(mut call: RestCall<PreviewChange>) -> RestResult<PreviewChange> {
    let body = call.body().await?;
    let action = body.to_action()?;
    let preview = call.console.control.changes.preview_in(
        &call.operator,
        &call.path.name,
        body.group.as_deref(),
        &action,
    );
    Ok(json(preview.await?))
}

pub(super) async fn submit(mut call: RestCall<SubmitChange>) -> RestResult<SubmitChange> {
    let (action, parameters) = match read_change(&mut call).await {
        Ok(change) => change,
        Err(error) if may_change(&call.operator) => return Err(error),
        // A missing permission is reported before any error in the body.
        Err(_) => {
            return Err(HttpError::new(
                StatusCode::FORBIDDEN,
                "not-allowed",
                "This requires the role operator or admin.",
                "Ask an administrator for a token with this role.",
            ));
        }
    };
    let change = uninterrupted(async move {
        let changes = &call.console.control.changes;
        changes
            .submit(&call.operator, &call.path.name, &action, &parameters)
            .await
    })
    .await?;
    let location = format!("/api/v1/changes/{}", change.id);
    let accepted = AcceptedChange {
        id: change.id,
        state: change.state,
    };
    Ok(json(accepted).with_header(ApiHeader::ContentLocation, location))
}

async fn read_change(
    call: &mut RestCall<SubmitChange>,
) -> Result<(Action, ChangeParameters), HttpError> {
    let idempotency_key = call.idempotency_key()?;
    let body = call.body().await?;
    let action = body.to_action()?;
    let parameters = ChangeParameters {
        revision: body.revision,
        fingerprint: body.fingerprint,
        reason: body.reason,
        ticket: body.ticket,
        idempotency_key,
        group: body.group,
        storage: body.storage,
    };
    Ok((action, parameters))
}

fn may_change(operator: &Operator) -> bool {
    Verb::ALL.iter().any(|verb| {
        let roles = roles_with(Permission::Act(*verb));
        operator
            .grants
            .iter()
            .any(|grant| roles.contains(&grant.role))
    })
}

pub(super) async fn list(call: RestCall<ListChanges>) -> RestResult<ListChanges> {
    let changes = call.console.control.changes.list(
        &call.operator,
        call.query.cluster.as_deref(),
        call.query.after.as_deref(),
        call.query.limit.get(),
    );
    Ok(page(changes.await?))
}

pub(super) async fn get(call: RestCall<GetChange>) -> RestResult<GetChange> {
    let changes = &call.console.control.changes;
    Ok(json(changes.get(&call.operator, &call.path.id).await?))
}

pub(super) async fn approve(mut call: RestCall<ApproveChange>) -> RestResult<ApproveChange> {
    let decision = call.decision().await?;
    let changes = &call.console.control.changes;
    let change = changes.approve(&call.operator, &call.path.id, &decision);
    Ok(json(change.await?))
}

pub(super) async fn deny(mut call: RestCall<DenyChange>) -> RestResult<DenyChange> {
    let decision = call.decision().await?;
    let changes = &call.console.control.changes;
    let change = changes.deny(&call.operator, &call.path.id, &decision);
    Ok(json(change.await?))
}

pub(super) async fn cancel(mut call: RestCall<CancelChange>) -> RestResult<CancelChange> {
    let decision = call.decision().await?;
    let changes = &call.console.control.changes;
    let change = changes.cancel(&call.operator, &call.path.id, &decision);
    Ok(json(change.await?))
}
