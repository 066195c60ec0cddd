//! Maintenance: ask whether members may stop, reserve the answer, and end it.

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use quorate_control::{ControlError, Operator};
use quorate_model::{
    ClusterName, Expect, Maintenance, MaintenanceEnd, MaintenanceRequest, MaintenanceTarget,
};

use super::{
    body::Fields,
    page::{self, Query},
    uninterrupted,
};
use crate::http::{guards::problems::HttpError, state::Console};

pub const DEFAULT_DURATION_MS: u64 = 30 * 60_000;
const DEFAULT_WAIT_MS: u64 = 60 * 60_000;

const FIELDS: &[&str] = &[
    "cluster",
    "members",
    "zone",
    "host",
    "duration_ms",
    "reason",
    "ticket",
    "holder",
    "wait",
    "wait_timeout_ms",
    "force",
    "expect",
    "boot_id",
    "dry_run",
];

pub async fn start(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let mut fields = Fields::of(request).await?;
    let wait_ms = fields.number("wait_timeout_ms")?.unwrap_or(DEFAULT_WAIT_MS);
    let request = MaintenanceRequest {
        target: target(&mut fields)?,
        duration_ms: fields.number("duration_ms")?.unwrap_or(DEFAULT_DURATION_MS),
        reason: fields.text("reason")?.unwrap_or_default(),
        ticket: fields.text("ticket")?,
        holder: fields.text("holder")?,
        wait_ms: fields.flag("wait")?.then_some(wait_ms),
        force: fields.flag("force")?,
        expect: expect(&mut fields)?.unwrap_or(Expect::Nothing),
        boot_id: fields.text("boot_id")?,
    };
    let is_dry_run = fields.flag("dry_run")?;
    fields.end(FIELDS)?;
    if is_dry_run {
        let maintenance = &console.control.maintenance;
        let preview = Box::new(
            maintenance
                .preview(&operator, &request.target, request.expect)
                .await?,
        );
        return if preview.ready {
            Ok(Json(preview).into_response())
        } else {
            Err(ControlError::Blocked { preview }.into())
        };
    }
    let start = async move { console.control.maintenance.start(&operator, &request).await };
    Ok((StatusCode::CREATED, Json(uninterrupted(start).await?)).into_response())
}

pub fn expect(fields: &mut Fields) -> Result<Option<Expect>, HttpError> {
    let unknown = || {
        HttpError::malformed(
            "`expect` has an unknown value.",
            "Use reboot, restart or nothing.",
        )
    };
    fields
        .text("expect")?
        .map(|text| Expect::parse(&text).ok_or_else(unknown))
        .transpose()
}

pub async fn hosts(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    Query::of(&request, &[])?;
    Ok(page::whole(
        console.control.maintenance.hosts(&operator).await,
    ))
}

fn target(fields: &mut Fields) -> Result<MaintenanceTarget, HttpError> {
    let cluster = fields.text("cluster")?.map(ClusterName);
    let members = fields.texts("members")?;
    match (cluster, members, fields.text("zone")?, fields.text("host")?) {
        (Some(cluster), Some(members), None, None) => {
            Ok(MaintenanceTarget::Members { cluster, members })
        }
        (Some(cluster), None, Some(zone), None) => Ok(MaintenanceTarget::Zone { cluster, zone }),
        (None, None, None, Some(host)) => Ok(MaintenanceTarget::Host { host }),
        _ => Err(HttpError::malformed(
            "The request must name exactly one target.",
            "Give `cluster` and `members`, or `cluster` and `zone`, or only `host`.",
        )),
    }
}

pub async fn end(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(id): Path<String>,
    request: Request,
) -> Result<Json<Maintenance>, HttpError> {
    let mut fields = Fields::of(request).await?;
    let how = MaintenanceEnd {
        confirm: fields.flag("confirm")?,
        force: fields.flag("force")?,
        boot_id: fields.text("boot_id")?,
    };
    fields.end(&["confirm", "force", "boot_id"])?;
    let end = async move { console.control.maintenance.end(&operator, &id, how).await };
    Ok(Json(uninterrupted(end).await?))
}

pub async fn one(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(id): Path<String>,
    request: Request,
) -> Result<Json<Maintenance>, HttpError> {
    Query::of(&request, &[])?;
    Ok(Json(console.control.maintenance.get(&operator, &id).await?))
}

pub async fn unblock(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Response, HttpError> {
    let mut fields = Fields::of(request).await?;
    let reason = fields.text("reason")?.unwrap_or_default();
    fields.end(&["reason"])?;
    Ok(page::whole(
        console
            .control
            .blocks
            .unblock(&operator, &name, &reason)
            .await?,
    ))
}

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::of(&request, &["cluster", "open", "own", "after", "limit"])?;
    let (cluster, after, limit) = (query.text("cluster"), query.text("after"), query.limit()?);
    let maintenance = &console.control.maintenance;
    let (is_open, is_own) = (query.flag("open")?, query.flag("own")?);
    if !is_open && !is_own {
        let all = maintenance.list(&operator, cluster, after, limit).await?;
        return Ok(page::page(all));
    }
    let mut open = maintenance.open(&operator);
    open.retain(|it| !is_own || it.requested_by == operator.actor);
    if let Some(cluster) = cluster {
        open.retain(|it| it.members.iter().any(|it| it.cluster.as_str() == cluster));
    }
    Ok(page::whole(open))
}
