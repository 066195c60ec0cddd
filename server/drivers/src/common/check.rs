//! Builds the lines of [`Driver::diagnose`](quorate_driver_api::Driver::diagnose). A problem that a poll shows is an
//! issue, and has no line here.

use quorate_driver_api::Diagnosis;

use crate::http::RequestError;

pub(crate) fn fine(code: &str, text: impl Into<String>) -> Diagnosis {
    Diagnosis {
        ok: true,
        code: code.to_owned(),
        text: text.into(),
        hint: None,
        seed: None,
    }
}

pub(crate) fn failed(code: &str, text: impl Into<String>, hint: &str) -> Diagnosis {
    Diagnosis {
        ok: false,
        code: code.to_owned(),
        text: text.into(),
        hint: Some(hint.to_owned()),
        seed: None,
    }
}

/// A seed at `address` that cannot be reached.
pub(crate) fn http_error(address: &str, why: &RequestError) -> Diagnosis {
    failed(why.code(), format!("{address}: {why}."), why.hint())
}
