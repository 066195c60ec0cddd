//! Lists: one format, one way to page, one way to filter.

use std::collections::BTreeMap;

use axum::{
    Json,
    extract::Request,
    middleware::Next,
    response::{IntoResponse, Response},
};
use quorate_control::Page;
use quorate_model::Timestamp;
use serde::Serialize;

use crate::http::guards::problems::HttpError;

pub const LIMIT: u32 = 1_000;
const DEFAULT_LIMIT: u32 = 100;

#[derive(Serialize)]
pub struct Items<T> {
    pub items: Vec<T>,
    pub next: Option<String>,
}

/// A complete list.
pub fn whole<T: Serialize>(items: Vec<T>) -> Response {
    Json(Items { items, next: None }).into_response()
}

/// One page of a list.
pub fn page<T: Serialize>(page: Page<T>) -> Response {
    Json(Items {
        items: page.items,
        next: page.next,
    })
    .into_response()
}

/// The query of a request, with each name once, and only known names.
pub struct Query(BTreeMap<String, String>);

impl Query {
    /// # Errors
    /// If a name is unknown.
    pub fn of(request: &Request, known: &[&str]) -> Result<Self, HttpError> {
        let query = pairs(request);
        match query.keys().find(|name| !known.contains(&name.as_str())) {
            Some(name) => Err(HttpError::malformed(
                format!("`{}` is not a known parameter.", short(name)),
                &match known {
                    [] => "This address has no parameters.".to_owned(),
                    known => format!("Known parameters are: {}.", known.join(", ")),
                },
            )),
            None => Ok(Self(query)),
        }
    }

    pub fn text(&self, name: &str) -> Option<&str> {
        self.0
            .get(name)
            .map(String::as_str)
            .filter(|text| !text.is_empty())
    }

    /// # Errors
    /// If it is not a whole number from 1 to [`LIMIT`].
    pub fn limit(&self) -> Result<u32, HttpError> {
        let Some(text) = self.text("limit") else {
            return Ok(DEFAULT_LIMIT);
        };
        text.parse()
            .ok()
            .filter(|limit| (1..=LIMIT).contains(limit))
            .ok_or_else(|| {
                HttpError::malformed(
                    "`limit` is not valid.",
                    "Use a whole number from 1 to 1000.",
                )
            })
    }

    /// # Errors
    /// If it is neither `true` nor `false`.
    pub fn flag(&self, name: &str) -> Result<bool, HttpError> {
        self.text(name).map_or(Ok(false), str::parse).map_err(|_| {
            HttpError::malformed(format!("`{name}` is not valid."), "Use true or false.")
        })
    }

    /// # Errors
    /// If it is not a number.
    pub fn number(&self, name: &str) -> Result<Option<u64>, HttpError> {
        self.text(name)
            .map(|text| {
                text.parse().map_err(|_| {
                    HttpError::malformed(format!("`{name}` is not valid."), "Use a whole number.")
                })
            })
            .transpose()
    }

    /// # Errors
    /// If it is not an RFC 3339 time.
    pub fn time(&self, name: &str) -> Result<Option<Timestamp>, HttpError> {
        self.text(name).map(|text| time(name, text)).transpose()
    }
}

/// The time in a parameter or field.
///
/// # Errors
/// If it is not an RFC 3339 time.
pub fn time(name: &str, text: &str) -> Result<Timestamp, HttpError> {
    Timestamp::parse(text).ok_or_else(|| {
        HttpError::malformed(
            format!("`{name}` is not valid."),
            "Use a time like 2026-11-21T14:00:00Z.",
        )
    })
}

/// Refuses duplicate names, because a proxy in front may read them differently.
pub async fn refuse_repeated(request: Request, next: Next) -> Response {
    let count =
        url::form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes()).count();
    if count != pairs(&request).len() {
        let title = "A parameter is in the URL twice.";
        return HttpError::malformed(title, "Send each parameter once.").into_response();
    }
    next.run(request).await
}

fn pairs(request: &Request) -> BTreeMap<String, String> {
    url::form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes())
        .into_owned()
        .collect()
}

/// Received text, shortened for a response.
pub fn short(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(64).collect()
}
