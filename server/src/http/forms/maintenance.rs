//! The page's form that ends a maintenance. It works without scripts. The redirect contains errors
//! as codes, never as text.

use axum::{
    Form,
    extract::{Extension, Path, State, rejection::FormRejection},
    response::Response,
};
use quorate_app::{base::segment, live::split_group_name, session::Visitor};
use quorate_model::MaintenanceEnd;
use serde::Deserialize;

use crate::http::{
    guards::problems::HttpError,
    redirects::{action_failed, back_with_error, see_other},
    state::Console,
};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndForm {
    how: How,
    /// The page of the form: a cluster, or `cluster/group`.
    cluster: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum How {
    End,
    Confirm,
    Force,
}

pub async fn by_form(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(id): Path<String>,
    form: Result<Form<EndForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, "/changes", "malformed", ""));
    };
    let page = match split_group_name(&form.cluster) {
        (cluster, None) => format!("/clusters/{}", segment(cluster)),
        (cluster, Some(group)) => {
            format!("/clusters/{}/groups/{}", segment(cluster), segment(group))
        }
    };
    let end = MaintenanceEnd {
        confirm: form.how == How::Confirm,
        force: form.how == How::Force,
        boot_id: None,
    };
    let ended = console.control.maintenance.end(&operator, &id, end).await;
    Ok(match ended {
        Ok(_) => see_other(&console, &page),
        Err(error) => action_failed(&console, &page, &error),
    })
}
