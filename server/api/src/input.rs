//! Reading queries and bodies, and the parts that several requests share.

use std::fmt::Display;

use quorate_model::is_control_or_bidi;
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeOwned, Error as _},
};
use serde_json::value::RawValue;
use url::form_urlencoded;
use utoipa::{IntoParams, ToSchema};

/// Terms in the messages of serde, and what users of JSON call them.
const JSON_TERMS: [(&str, &str); 7] = [
    ("unknown variant", "unknown value"),
    ("type: map", "type: object"),
    ("type: sequence", "type: list"),
    ("expected a sequence", "expected a list"),
    (", there are no fields", ", expected no parameters here"),
    (
        "invalid digit found in string",
        "it is not a whole number from 0",
    ),
    ("number too large to fit in target type", "it is too large"),
];

/// Why a request gets the status 400.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{title} {hint}")]
pub struct MalformedRequest {
    /// Names the field.
    pub title: String,
    pub hint: String,
}

impl MalformedRequest {
    pub(crate) fn new(title: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            hint: hint.into(),
        }
    }

    fn at(path: &serde_path_to_error::Path, message: &str) -> Self {
        let message = &*JSON_TERMS
            .iter()
            .fold(message.to_owned(), |message, (rust, json)| {
                message.replace(rust, json)
            });
        let (cause, hint) = match message.rsplit_once(", expected ") {
            Some((cause, expected)) => (cause, format!("Use {}.", printable(expected, 400))),
            None => (
                message,
                "Compare the request with /api/v1/openapi.json.".to_owned(),
            ),
        };
        let cause = printable(cause, 100);
        let title = if path.iter().len() == 0 || cause.starts_with("unknown field") {
            format!("The request is not valid: {cause}.")
        } else {
            format!(
                "`{}` is not valid: {cause}.",
                printable(&path.to_string(), 64)
            )
        };
        Self { title, hint }
    }
}

/// Received text, as an error may quote it.
pub fn printable(text: &str, max_chars: usize) -> String {
    text.chars()
        .filter(|character| !is_control_or_bidi(*character))
        .take(max_chars)
        .collect()
}

/// Reads a JSON body.
///
/// # Errors
/// If it is not one object, or if a field is unknown, repeated, missing or has a wrong value.
pub fn parse_body<T: DeserializeOwned>(body: &[u8]) -> Result<T, MalformedRequest> {
    const NO_OBJECT: &str = "The body is not a JSON object.";
    let syntax_error = |error: &serde_json::Error| {
        MalformedRequest::new(NO_OBJECT, format!("Correct it: {error}."))
    };
    // serde would also read the fields of a struct from an array, by position.
    if !body.trim_ascii_start().starts_with(b"{") {
        return Err(MalformedRequest::new(
            NO_OBJECT,
            "Send an object; without fields, send {}.",
        ));
    }
    let mut json = serde_json::Deserializer::from_slice(body);
    let request = serde_path_to_error::deserialize(&mut json).map_err(|error| {
        // serde_json reports a wrong type for an enum as a syntax error, so check the syntax apart.
        if let Err(error) = serde_json::from_slice::<serde::de::IgnoredAny>(body) {
            return syntax_error(&error);
        }
        if error.inner().is_syntax() {
            return MalformedRequest::at(error.path(), "invalid value");
        }
        let message = error.inner().to_string();
        let message = message
            .rsplit_once(" at line ")
            .map_or(&*message, |(message, _)| message);
        MalformedRequest::at(error.path(), message)
    })?;
    json.end().map_err(|error| syntax_error(&error))?;
    Ok(request)
}

/// Reads the query of a URL. An empty parameter counts as absent.
///
/// # Errors
/// If a parameter is unknown or has a wrong value.
pub fn parse_query<T: DeserializeOwned + IntoParams>(query: &str) -> Result<T, MalformedRequest> {
    let is_known = |name: &str| {
        T::into_params(|| None)
            .iter()
            .any(|known| known.name == name)
    };
    let given = form_urlencoded::parse(query.as_bytes())
        .filter(|(name, value)| !value.is_empty() || !is_known(name));
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(given)
        .finish();
    let pairs = form_urlencoded::parse(query.as_bytes());
    serde_path_to_error::deserialize(serde_urlencoded::Deserializer::new(pairs))
        .map_err(|error| MalformedRequest::at(error.path(), &error.inner().to_string()))
}

pub(crate) fn whole_number<'de, D: Deserializer<'de>, T: TryFrom<i64>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    // As text, because serde_json does not read long numbers with a fraction exactly.
    let Some(raw) = Option::<Box<RawValue>>::deserialize(deserializer)? else {
        return Ok(None);
    };
    let text = raw.get();
    let whole = text
        .parse::<i64>()
        .ok()
        .or_else(|| quorate_model::as_integer(text.parse().ok()?));
    match whole.map(T::try_from) {
        Some(Ok(whole)) => Ok(Some(whole)),
        _ => Err(D::Error::custom(format!(
            "it is {text}, expected a whole number from 0, without quotes"
        ))),
    }
}

/// The parameter `after` of a list with numbered items. It is a string, like `next`.
pub(crate) fn position<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<u64>, D::Error> {
    let text = String::deserialize(deserializer)?;
    match text.parse() {
        Ok(position) if text.len() <= 19 && !text.starts_with('+') => Ok(Some(position)),
        _ => Err(D::Error::custom(
            "it is no position, expected `next` of the previous page",
        )),
    }
}

/// Refuses the first of `fields` that is still set after `subject` has taken its own.
pub(crate) fn refuse_unused(
    subject: impl Display,
    fields: &[(&str, bool)],
) -> Result<(), MalformedRequest> {
    match fields.iter().find(|(_, is_set)| *is_set) {
        Some((field, _)) => Err(MalformedRequest::new(
            format!("{subject} takes no `{field}`."),
            "Remove this field.",
        )),
        None => Ok(()),
    }
}

/// A request that can also only ask what would happen.
pub trait HasDryRun {
    #[must_use]
    fn as_dry_run(&self) -> Self;
}

/// The query of a list with several pages.
pub trait Paged: Clone {
    /// Continues after the page whose field `next` has this value; `None` if it is not one of this list.
    fn after(self, next: String) -> Option<Self>;
}

macro_rules! paged {
    ($($query:ty),+) => {$(
        impl $crate::input::Paged for $query {
            fn after(self, next: String) -> Option<Self> {
                Some(Self { after: Some(next.parse().ok()?), ..self })
            }
        }
    )+};
}
pub(crate) use paged;

/// The most items on one page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "u32")]
#[schema(minimum = 1, maximum = 1000, default = 100)]
pub struct PageSize(u32);

impl PageSize {
    pub const MAX: Self = Self(1_000);

    pub const fn get(self) -> u32 {
        self.0
    }
}

impl Default for PageSize {
    fn default() -> Self {
        Self(100)
    }
}

impl TryFrom<u32> for PageSize {
    type Error = String;

    fn try_from(size: u32) -> Result<Self, String> {
        let max = Self::MAX.0;
        if (1..=max).contains(&size) {
            Ok(Self(size))
        } else {
            Err(format!(
                "{size} is out of range, expected a whole number from 1 to {max}"
            ))
        }
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct NoQuery {}

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ByClusterQuery {
    /// Only those of this cluster.
    pub cluster: Option<String>,
    /// The field `next` of the previous page.
    pub after: Option<String>,
    #[param(inline)]
    pub limit: PageSize,
}

paged!(ByClusterQuery);

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OneGroupQuery {
    /// The group, in a program with many groups.
    pub group: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReasonRequest {
    /// Saved in the audit log.
    #[schema(max_length = 500)]
    pub reason: Option<String>,
}

/// A decision on a change or a plan.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DecisionRequest {
    /// Required for a denial. Saved in the audit log.
    #[schema(max_length = 500)]
    pub reason: Option<String>,
    /// `approvals.digest` of the change, or `digest` of the plan, as you read it. The request is
    /// refused if it has another digest now.
    pub digest: Option<String>,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::{Goal, PlanRequest};

    use super::*;
    use crate::{ListActivityQuery, SubmitPlanRequest};

    fn plan(body: &str) -> Result<PlanRequest, MalformedRequest> {
        parse_body::<SubmitPlanRequest>(body.as_bytes())?.try_into()
    }

    #[test]
    fn error_in_a_body_names_the_field() {
        for (body, expected) in [
            (r#"{}"#, "missing field `goal`"),
            (r#"{"goal":"grow"}"#, "`goal` is not valid"),
            (r#"{"goal":5}"#, "`goal` is not valid"),
            (r#"{"goal":"resize"}"#, "needs `voters`"),
            (r#"{"goal":"resize","voters":"5"}"#, "`voters` is not valid"),
            (r#"{"goal":"resize","voters":5.5}"#, "`voters` is not valid"),
            (r#"{"goal":"resize","voters":-5}"#, "`voters` is not valid"),
            (
                r#"{"goal":"recover","with":["a",1]}"#,
                "`with[1]` is not valid",
            ),
            (r#"{"goal":"restart","zone":"a"}"#, "takes no `zone`"),
            (r#"{"goal":"restart","refill":[]}"#, "`restart` takes no"),
            (r#"{"goal":"recover","refill":[]}"#, "without `dry_run`"),
            (
                r#"{"goal":"restart","dryrun":true}"#,
                "unknown field `dryrun`",
            ),
            (
                r#"{"goal":"restart","dry_run":null}"#,
                "`dry_run` is not valid",
            ),
            (
                r#"{"dry_run":true,"dry_run":false}"#,
                "duplicate field `dry_run`",
            ),
            (r#"["restart"]"#, "not a JSON object"),
            (r#"{"goal":"restart""#, "not a JSON object"),
            (r#"{"goal":"restart"} {}"#, "not a JSON object"),
        ] {
            let title = plan(body).unwrap_err().title;
            assert!(title.contains(expected), "{body}: {title}");
        }
    }

    #[test]
    fn null_is_absent_and_zero_fraction_is_whole() {
        let request = plan(r#"{"goal":"resize","voters":5.0,"zone":null,"with":null}"#);
        assert_eq!(request.unwrap().goal, Goal::resize(5, Vec::new()));
    }

    #[test]
    fn error_quotes_little_and_nothing_invisible() {
        let body = format!(r#"{{"\u001b[2J\u202e{}":1}}"#, "x".repeat(9_000));
        let message = plan(&body).unwrap_err().to_string();
        assert!(
            message.len() < 600 && !message.contains(is_control_or_bidi),
            "{message}"
        );
    }

    #[test]
    fn error_in_a_query_names_the_parameter() {
        for query in [
            "limit=0",
            "limit=1001",
            "after=x",
            "from=today",
            "kind=plan,x",
            "other=",
        ] {
            let title = parse_query::<ListActivityQuery>(query).unwrap_err().title;
            let (name, _) = query.split_once('=').unwrap();
            assert!(title.contains(&format!("`{name}`")), "{query}: {title}");
        }
    }

    #[test]
    fn empty_parameter_is_absent() {
        let query: ListActivityQuery = parse_query("cluster=&limit=&from=&kind=").unwrap();
        assert_eq!((query.cluster, query.limit.get()), (None, 100));
    }
}
