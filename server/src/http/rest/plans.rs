//! Plans: preview, submit, the decisions of people, and their progress.

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use quorate_control::Operator;
use quorate_model::{Expect, Goal, Plan, PlanRequest};

use super::{
    body::Fields,
    changes,
    page::{self, Query},
    uninterrupted,
};
use crate::http::{guards::problems::HttpError, state::Console};

const GOAL_FIELDS: &[&str] = &[
    "member",
    "with",
    "voters",
    "remove",
    "zone",
    "version",
    "expect",
    "from",
    "from_snapshot",
];
const OTHER_FIELDS: &[&str] = &[
    "goal", "group", "revision", "digest", "reason", "ticket", "dry_run",
];

/// The last segment of the routes that [`decide`] serves.
#[derive(Clone, Copy)]
pub enum PlanCommand {
    Pause,
    Resume,
    Cancel,
    Confirm,
    Claim,
    Approve,
    Deny,
}

pub async fn submit(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Response, HttpError> {
    let key = changes::idempotency_key(request.headers())?;
    let mut fields = Fields::of(request).await?;
    let request = PlanRequest {
        goal: goal(&mut fields)?,
        group: fields.text("group")?,
        revision: fields.text("revision")?,
        digest: fields.text("digest")?,
        reason: fields.text("reason")?.unwrap_or_default(),
        ticket: fields.text("ticket")?,
    };
    let is_dry_run = fields.flag("dry_run")?;
    fields.end(&[OTHER_FIELDS, GOAL_FIELDS].concat())?;
    if is_dry_run {
        let (plans, group) = (&console.control.plans, request.group.as_deref());
        let preview = plans
            .preview(&operator, &name, group, &request.goal)
            .await?;
        return Ok(Json(preview).into_response());
    }
    let submit = async move {
        let plans = &console.control.plans;
        plans
            .submit_with_key(&operator, &name, &request, key.as_deref())
            .await
    };
    Ok((StatusCode::ACCEPTED, Json(uninterrupted(submit).await?)).into_response())
}

fn goal(fields: &mut Fields) -> Result<Goal, HttpError> {
    let name = fields.text("goal")?.unwrap_or_default();
    let needs = |what: &str| {
        HttpError::malformed(
            format!("The goal `{name}` needs {what}."),
            "Add it to the request.",
        )
    };
    let goal = match name.as_str() {
        "replace" => Goal::Replace {
            member: fields.text("member")?.ok_or_else(|| needs("`member`"))?,
            with: fields.texts("with")?.unwrap_or_default(),
        },
        "resize" => Goal::Resize {
            voters: fields
                .number("voters")?
                .and_then(|voters| u32::try_from(voters).ok())
                .ok_or_else(|| needs("a valid number of `voters`"))?,
            remove: fields.texts("remove")?.unwrap_or_default(),
            with: fields.texts("with")?.unwrap_or_default(),
        },
        "evacuate" => Goal::Evacuate {
            zone: fields.text("zone")?.ok_or_else(|| needs("`zone`"))?,
            with: fields.texts("with")?.unwrap_or_default(),
        },
        "restart" => Goal::Restart {
            version: fields.text("version")?,
            expect: super::maintenance::expect(fields)?.unwrap_or(Expect::Restart),
        },
        "defragment" => Goal::Defragment,
        "recover" => recover(fields)?,
        other => {
            let other = page::short(other);
            return Err(HttpError::malformed(
                format!("`goal` is \"{other}\", which does not exist."),
                "Known goals are: replace, resize, evacuate, restart, defragment, recover.",
            ));
        }
    };
    match GOAL_FIELDS.iter().find(|it| fields.has(it)) {
        None => Ok(goal),
        Some(field) => Err(HttpError::malformed(
            format!("The goal `{name}` takes no `{field}`."),
            "Remove this field.",
        )),
    }
}

fn recover(fields: &mut Fields) -> Result<Goal, HttpError> {
    let (from, from_snapshot) = (fields.text("from")?, fields.text("from_snapshot")?);
    if from.is_some() && from_snapshot.is_some() {
        return Err(HttpError::malformed(
            "A recovery has only one source.",
            "Remove `from` or `from_snapshot`.",
        ));
    }
    Ok(Goal::Recover {
        from,
        from_snapshot,
        with: fields.texts("with")?.unwrap_or_default(),
    })
}

pub async fn one(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(id): Path<String>,
    request: Request,
) -> Result<Json<Plan>, HttpError> {
    Query::of(&request, &[])?;
    Ok(Json(console.control.plans.get(&operator, &id).await?))
}

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::of(&request, &["cluster", "open", "after", "limit"])?;
    let (cluster, after, limit) = (query.text("cluster"), query.text("after"), query.limit()?);
    let plans = &console.control.plans;
    if !query.flag("open")? {
        let all = plans.list(&operator, cluster, after, limit).await?;
        return Ok(page::page(all));
    }
    let mut open = plans.open(&operator);
    open.retain(|it| cluster.is_none_or(|cluster| it.cluster.as_str() == cluster));
    Ok(page::whole(open))
}

pub async fn decide(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Extension(command): Extension<PlanCommand>,
    Path(id): Path<String>,
    request: Request,
) -> Result<Json<Plan>, HttpError> {
    let mut fields = Fields::of(request).await?;
    let (step, others): (_, &[&str]) = match command {
        PlanCommand::Confirm => (fields.number("step")?, &["step"]),
        _ => (None, &[]),
    };
    let step = step.map(|it| usize::try_from(it).unwrap_or(usize::MAX));
    let decision = changes::decision(fields, others)?;
    let decide = async move {
        let plans = &console.control.plans;
        match command {
            PlanCommand::Pause => plans.pause(&operator, &id, &decision).await,
            PlanCommand::Resume => plans.resume(&operator, &id, &decision).await,
            PlanCommand::Cancel => plans.cancel(&operator, &id, &decision).await,
            PlanCommand::Confirm => plans.confirm(&operator, &id, step, &decision).await,
            PlanCommand::Claim => plans.claim(&operator, &id, &decision).await,
            PlanCommand::Approve => plans.approve(&operator, &id, &decision).await,
            PlanCommand::Deny => plans.deny(&operator, &id, &decision).await,
        }
    };
    Ok(Json(uninterrupted(decide).await?))
}
