//! The caller of a server function, from the request's context and never from its arguments.

use leptos::prelude::use_context;
use quorate_control::{Control, ControlError, Operator};

use super::{RequestFailure, failure::with_status};
use crate::{
    base::{BasePath, segment},
    session::Visitor,
};

/// Quorate's core and the signed-in operator of this request.
pub struct Caller {
    pub control: Control,
    pub operator: Operator,
}

impl Caller {
    /// # Errors
    /// `not-signed-in` without a session.
    pub fn from_context() -> Result<Self, RequestFailure> {
        let control = use_context::<Control>();
        let operator = use_context::<Visitor>().and_then(|Visitor(operator)| operator);
        match (control, operator) {
            (Some(control), Some(operator)) => Ok(Self { control, operator }),
            _ => Err(with_status(RequestFailure::not_signed_in())),
        }
    }
}

/// The names of the clusters that the operator may see.
pub(super) fn cluster_names(control: &Control, operator: &Operator) -> Vec<String> {
    control
        .monitor
        .rows(operator)
        .iter()
        .map(|cluster| cluster.name.to_string())
        .collect()
}

/// Translates the error of a use case for the page. Also gives the HTTP response its status, and
/// logs internal errors.
impl From<ControlError> for RequestFailure {
    fn from(error: ControlError) -> Self {
        let mut problem = error.problem();
        // The page that verifies the user's identity, as a path below Quorate's own address.
        let base = use_context::<BasePath>().unwrap_or_default();
        let step_up_path = |id: String| base.path(&format!("/step-up/{}", segment(&id)));
        problem.step_up = problem.step_up.take().map(step_up_path);
        let operator = use_context::<Visitor>().and_then(|Visitor(operator)| operator);
        let request_id = operator.and_then(|operator| operator.source.request_id);
        problem.request_id = request_id.unwrap_or_default();
        if problem.status >= 500 {
            let causes = causes(&error);
            tracing::error!(
                code = problem.code,
                request_id = problem.request_id,
                causes,
                "{error}"
            );
        }
        with_status(Self(problem))
    }
}

/// The causes of an error, outermost first, as one log line.
fn causes(error: &ControlError) -> String {
    let mut next = std::error::Error::source(error);
    let mut causes = Vec::new();
    while let Some(cause) = next {
        causes.push(cause.to_string());
        next = cause.source();
    }
    causes.join(": ")
}
