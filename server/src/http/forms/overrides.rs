//! The page's form for a manual override of a member's state. It works without scripts. The
//! redirect contains errors as codes, never as text.

use std::time::Duration;

use axum::{
    Form,
    extract::{Extension, Path, State, rejection::FormRejection},
    response::Response,
};
use quorate_app::{base::segment, session::Visitor};
use quorate_control::{Control, ControlError, Operator};
use serde::Deserialize;

use crate::http::{
    guards::problems::HttpError,
    redirects::{back_with_error, see_other},
    state::Console,
};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OverrideForm {
    member: String,
    /// The member's group, in a multi-group program.
    group: Option<String>,
    /// Duration in hours; 0 removes the override.
    hours: u64,
    #[serde(default)]
    reason: String,
}

pub async fn by_form(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(cluster): Path<String>,
    form: Result<Form<OverrideForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let mut page = format!("/clusters/{}", segment(&cluster));
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, &page, "malformed", ""));
    };
    let mut of = cluster;
    if let Some(group) = &form.group {
        page.push_str(&format!("/groups/{}", segment(group)));
        of.push_str(&format!("/{group}"));
    }
    let member = segment(&form.member);
    let url = match apply(&console.control, &operator, &of, &form).await {
        Ok(()) => format!("{page}?member={member}"),
        Err(error) => {
            let code = error.problem().code;
            format!("{page}?member={member}&problem={code}")
        }
    };
    Ok(see_other(&console, &url))
}

async fn apply(
    control: &Control,
    operator: &Operator,
    cluster: &str,
    form: &OverrideForm,
) -> Result<(), ControlError> {
    if form.hours == 0 {
        return control
            .monitor
            .lift_override(operator, cluster, &form.member)
            .await;
    }
    let life = Duration::from_secs(form.hours.saturating_mul(3_600));
    let set = control
        .monitor
        .set_override(operator, cluster, &form.member, &form.reason, life);
    set.await.map(|_| ())
}
