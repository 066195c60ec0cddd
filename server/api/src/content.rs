//! What a body can be, and how the description shows it.

use quorate_model::Problem;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use utoipa::ToSchema;

/// One page of a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct List<T> {
    pub items: Vec<T>,
    /// The parameter `after` of the next page; `None` on the last one.
    pub next: Option<String>,
}

/// A list with only one page.
impl<T> FromIterator<T> for List<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self {
            items: items.into_iter().collect(),
            next: None,
        }
    }
}

/// A task, a goal or an action. A newer server can have more of them than this build.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Extensible<T> {
    Known(T),
    /// Its fields, as the server has sent them.
    Unknown(Map<String, Value>),
}

impl<T> Extensible<T> {
    pub const fn known(&self) -> Option<&T> {
        match self {
            Self::Known(known) => Some(known),
            Self::Unknown(_) => None,
        }
    }
}

/// The body of every error: RFC 9457, with a stable code and a hint.
#[derive(Serialize, ToSchema)]
pub struct ProblemDocument<'a> {
    /// Always `about:blank`. Use `code`.
    r#type: &'static str,
    #[serde(flatten)]
    problem: &'a Problem,
}

impl<'a> ProblemDocument<'a> {
    pub const MEDIA_TYPE: &'static str = "application/problem+json";

    pub const fn new(problem: &'a Problem) -> Self {
        Self {
            r#type: "about:blank",
            problem,
        }
    }
}

/// The named schemas of the description.
#[derive(Default)]
pub struct Schemas(pub(crate) Map<String, Value>);

impl Schemas {
    /// Adds the schema of `T` and those that it refers to, and returns a reference to it.
    pub(crate) fn add<T: ToSchema>(&mut self) -> Value {
        let mut nested = Vec::new();
        T::schemas(&mut nested);
        for (name, schema) in nested {
            self.insert(&name, json!(schema));
        }
        self.insert(&T::name(), json!(T::schema()))
    }

    fn insert(&mut self, name: &str, schema: Value) -> Value {
        debug_assert!(
            self.0.get(name).is_none_or(|other| *other == schema),
            "two types have the schema name {name}"
        );
        self.0.insert(name.to_owned(), schema);
        json!({ "$ref": format!("#/components/schemas/{name}") })
    }
}

/// The body of a request or of a response.
pub trait Content {
    /// Its media types with their schemas; `None` if there is no body.
    fn describe(schemas: &mut Schemas) -> Option<Value>;
}

impl<T: ToSchema> Content for T {
    fn describe(schemas: &mut Schemas) -> Option<Value> {
        Some(json!({ "application/json": { "schema": schemas.add::<T>() } }))
    }
}

// A derived schema would repeat the item's schema in each list, instead of referring to it.
impl<T: ToSchema> Content for List<T> {
    fn describe(schemas: &mut Schemas) -> Option<Value> {
        let list = json!({
            "type": "object",
            "required": ["items", "next"],
            "properties": {
                "items": { "type": "array", "items": schemas.add::<T>() },
                "next": {
                    "type": ["string", "null"],
                    "description": "The parameter `after` of the next page; null on the last one.",
                },
            },
        });
        let list = schemas.insert(&format!("{}List", T::name()), list);
        Some(json!({ "application/json": { "schema": list } }))
    }
}

/// A body that is not JSON. Such a type only names the format, and has no values.
pub trait RawContent: Content {}

macro_rules! raw_content {
    ($(#[$doc:meta])* $name:ident: $schema:tt for $($media_type:literal),+) => {
        $(#[$doc])*
        pub enum $name {}

        impl RawContent for $name {}

        impl Content for $name {
            fn describe(_: &mut Schemas) -> Option<Value> {
                Some(json!({ $($media_type: { "schema": $schema }),+ }))
            }
        }
    };
}

raw_content!(PlainText: { "type": "string" } for "text/plain");
raw_content!(ServerSentEvents: { "type": "string" } for "text/event-stream");
raw_content!(OctetStream: { "type": "string", "format": "binary" } for "application/octet-stream");
raw_content!(
    /// An export of the audit log.
    ExportContent: { "type": "string", "format": "binary" }
    for "application/x-tar", "application/jsonl", "text/csv", "application/pdf", "application/zip"
);

pub enum NoContent {}

impl RawContent for NoContent {}

impl Content for NoContent {
    fn describe(_: &mut Schemas) -> Option<Value> {
        None
    }
}
