//! Changes: preview, submit, approve, deny, cancel, and their progress.

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use quorate_control::{ChangeParameters, Decision, Operator};
use quorate_domain::permission::roles_with;
use quorate_model::{Action, Change, MemberId, Permission, Preview, Verb};
use serde_json::json;

use super::{
    body::Fields,
    page::{self, Query},
    uninterrupted,
};
use crate::http::{forms::approval::DecisionKind, guards::problems::HttpError, state::Console};

/// The same limit as in `quorate_control`.
const KEY_LIMIT: usize = 255;

pub async fn preview(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<Preview>, HttpError> {
    let mut fields = Fields::of(request).await?;
    let action = action(&mut fields)?;
    let group = fields.text("group")?;
    fields.end(ACTION_FIELDS)?;
    let control = &console.control;
    let preview = control
        .changes
        .preview_in(&operator, &name, group.as_deref(), &action);
    Ok(Json(preview.await?))
}

pub async fn submit(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    headers: HeaderMap,
    request: Request,
) -> Result<Response, HttpError> {
    let (action, body) = match read(&headers, request).await {
        Ok(read) => read,
        // A missing permission is reported before any error in the body.
        Err(fault) => {
            return Err(if may_change(&operator) {
                fault
            } else {
                not_allowed()
            });
        }
    };
    let submit = async move {
        let changes = &console.control.changes;
        changes.submit(&operator, &name, &action, &body).await
    };
    Ok(accepted(&uninterrupted(submit).await?))
}

async fn read(
    headers: &HeaderMap,
    request: Request,
) -> Result<(Action, ChangeParameters), HttpError> {
    let idempotency_key = idempotency_key(headers)?;
    let mut fields = Fields::of(request).await?;
    let action = action(&mut fields)?;
    let body = ChangeParameters {
        revision: fields.text("revision")?,
        fingerprint: fields.text("fingerprint")?,
        reason: fields.text("reason")?.unwrap_or_default(),
        ticket: fields.text("ticket")?,
        idempotency_key,
        group: fields.text("group")?,
        storage: fields.texts("storage")?,
    };
    fields.end(CHANGE_FIELDS)?;
    Ok((action, body))
}

fn accepted(change: &Change) -> Response {
    let body = Json(json!({ "id": change.id, "state": change.state }));
    let mut response = (StatusCode::ACCEPTED, body).into_response();
    if let Ok(place) = HeaderValue::from_str(&format!("/api/v1/changes/{}", change.id)) {
        response
            .headers_mut()
            .insert(header::CONTENT_LOCATION, place);
    }
    response
}

const ACTION_FIELDS: &[&str] = &["action", "member", "address", "group"];
const CHANGE_FIELDS: &[&str] = &[
    "action",
    "member",
    "address",
    "group",
    "revision",
    "fingerprint",
    "reason",
    "ticket",
    "storage",
];

fn action(fields: &mut Fields) -> Result<Action, HttpError> {
    let name = fields.text("action")?.unwrap_or_default();
    let verb = Verb::ALL.into_iter().find(|verb| verb.as_str() == name);
    let verb = verb.ok_or_else(|| {
        let verbs = Verb::ALL.into_iter().filter(|verb| *verb != Verb::Recover);
        let names: Vec<&str> = verbs.map(Verb::as_str).collect();
        HttpError::malformed(
            format!(
                "`action` is \"{}\", which does not exist.",
                page::short(&name)
            ),
            &format!("Known actions are: {}.", names.join(", ")),
        )
    })?;
    let member = match verb {
        Verb::Snapshot
        | Verb::CheckIntegrity
        | Verb::Compact
        | Verb::Disarm
        | Verb::AcceptCluster => None,
        _ => fields.text("member")?.map(MemberId),
    };
    let needed = |member: Option<MemberId>| {
        member
            .filter(|member| !member.as_str().is_empty())
            .ok_or_else(|| {
                HttpError::malformed("`member` is missing.", "Give the ID or name of the member.")
            })
    };
    let action = match verb {
        Verb::AddLearner => Action::AddLearner {
            address: fields.text("address")?.ok_or_else(|| {
                HttpError::malformed(
                    "`address` is missing.",
                    "Give the address of the new member.",
                )
            })?,
            member,
        },
        Verb::Promote => Action::Promote {
            member: needed(member)?,
        },
        Verb::Demote => Action::Demote {
            member: needed(member)?,
        },
        Verb::Remove => Action::Remove {
            member: needed(member)?,
        },
        Verb::Transfer => Action::Transfer { member },
        Verb::Snapshot => Action::Snapshot,
        Verb::Defragment => Action::Defragment {
            member: needed(member)?,
        },
        Verb::CheckIntegrity => Action::CheckIntegrity,
        Verb::Compact => Action::Compact,
        Verb::Disarm => Action::Disarm,
        Verb::AcceptCluster => Action::AcceptCluster,
        Verb::Recover => {
            return Err(HttpError::malformed(
                "A recovery is a plan, not a single change.",
                "Send the goal `recover` to /clusters/{name}/plans.",
            ));
        }
    };
    match ["member", "address"].into_iter().find(|it| fields.has(it)) {
        None => Ok(action),
        Some(field) => Err(HttpError::malformed(
            format!("The action `{name}` takes no `{field}`."),
            "Remove this field.",
        )),
    }
}

pub(super) fn idempotency_key(headers: &HeaderMap) -> Result<Option<String>, HttpError> {
    let Some(key) = headers.get("idempotency-key") else {
        return Ok(None);
    };
    key.to_str()
        .ok()
        .filter(|key| !key.is_empty() && key.len() <= KEY_LIMIT)
        .map(|key| Some(key.to_owned()))
        .ok_or_else(|| {
            HttpError::malformed(
                "The header `Idempotency-Key` is not valid.",
                "Use 1 to 255 printable characters.",
            )
        })
}

fn may_change(operator: &Operator) -> bool {
    Verb::ALL.into_iter().any(|verb| {
        let roles = roles_with(Permission::Act(verb));
        operator
            .grants
            .iter()
            .any(|grant| roles.contains(&grant.role))
    })
}

fn not_allowed() -> HttpError {
    HttpError::new(
        StatusCode::FORBIDDEN,
        "not-allowed",
        "This requires the role operator or admin.",
        "Ask an administrator for a token with this role.",
    )
}

pub async fn one(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(id): Path<String>,
    request: Request,
) -> Result<Json<Change>, HttpError> {
    Query::of(&request, &[])?;
    Ok(Json(console.control.changes.get(&operator, &id).await?))
}

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::of(&request, &["cluster", "after", "limit"])?;
    let (cluster, after) = (query.text("cluster"), query.text("after"));
    Ok(page::page(
        console
            .control
            .changes
            .list(&operator, cluster, after, query.limit()?)
            .await?,
    ))
}

/// Approves, denies or cancels a change that waits for approval.
pub async fn decide(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Extension(kind): Extension<DecisionKind>,
    Path(id): Path<String>,
    request: Request,
) -> Result<Json<Change>, HttpError> {
    let decision = decision(Fields::of(request).await?, &[])?;
    Ok(Json(kind.apply(&console, &operator, &id, &decision).await?))
}

pub fn decision(mut fields: Fields, others: &[&str]) -> Result<Decision, HttpError> {
    let decision = Decision {
        reason: fields.text("reason")?.unwrap_or_default(),
        digest: fields.text("digest")?,
    };
    fields.end(&[&["reason", "digest"], others].concat())?;
    Ok(decision)
}
