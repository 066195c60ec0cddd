//! JSON bodies: with the right content type, within the size limit, and without unknown fields.

use axum::{
    body::Bytes,
    extract::{FromRequest as _, Request},
    http::StatusCode,
    response::IntoResponse as _,
};
use quorate_model::Timestamp;
use serde::{
    Deserialize,
    de::{Deserializer, MapAccess, Visitor},
};
use serde_json::{Map, Value};

use super::page::{self, short};
use crate::http::guards::problems::{self, HttpError, content_type};

/// The fields of a body, removed one by one; whatever is left is unknown.
pub struct Fields(Map<String, Value>);

impl Fields {
    /// Reads a request's body as one JSON object.
    ///
    /// # Errors
    /// 415 for another type, 413 for too long a body, 400 for anything but a JSON object.
    pub async fn of(request: Request) -> Result<Self, HttpError> {
        if !content_type(request.headers()).eq_ignore_ascii_case("application/json") {
            return Err(problems::wrong_type("application/json"));
        }
        let body = Bytes::from_request(request, &())
            .await
            .map_err(|rejection| match rejection.into_response().status() {
                StatusCode::PAYLOAD_TOO_LARGE => problems::too_large(),
                _ => HttpError::malformed("The request body is incomplete.", "Send it again."),
            })?;
        let object: Object = serde_json::from_slice(&body).map_err(|_| {
            HttpError::malformed(
                "The body is not a JSON object.",
                "Send an object like {\"action\":\"promote\",\"member\":\"n4\"}.",
            )
        })?;
        match object.twice {
            None => Ok(Self(object.fields)),
            Some(name) => Err(HttpError::malformed(
                format!("`{}` is in the body twice.", short(&name)),
                "Send each field once.",
            )),
        }
    }

    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// A field of any type; null if it is absent.
    pub fn value(&mut self, name: &str) -> Value {
        self.0.remove(name).unwrap_or_default()
    }

    /// A text, if the field is present and not null.
    ///
    /// # Errors
    /// If it is not a text.
    pub fn text(&mut self, name: &str) -> Result<Option<String>, HttpError> {
        match self.0.remove(name) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) => Ok(Some(text)),
            Some(_) => Err(HttpError::malformed(
                format!("`{name}` must be a string."),
                "Put it in quotes.",
            )),
        }
    }

    /// Whether the field is present and true.
    ///
    /// # Errors
    /// If it is not a boolean.
    pub fn flag(&mut self, name: &str) -> Result<bool, HttpError> {
        let value = self.0.remove(name).unwrap_or(Value::Bool(false));
        value.as_bool().ok_or_else(|| {
            HttpError::malformed(
                format!("`{name}` must be a boolean."),
                "Use true or false, without quotes.",
            )
        })
    }

    /// A list of texts, if the field is present and not null.
    ///
    /// # Errors
    /// If it is not a list of texts.
    pub fn texts(&mut self, name: &str) -> Result<Option<Vec<String>>, HttpError> {
        serde_json::from_value(self.value(name)).map_err(|_| {
            HttpError::malformed(
                format!("`{name}` must be a list of strings."),
                "Send a list like [\"a\", \"b\"].",
            )
        })
    }

    /// A whole number, if the field is present and not null.
    ///
    /// # Errors
    /// If it is not a whole number.
    pub fn number(&mut self, name: &str) -> Result<Option<u64>, HttpError> {
        match self.0.remove(name) {
            None | Some(Value::Null) => Ok(None),
            Some(value) => whole_number(&value).map(Some).ok_or_else(|| {
                HttpError::malformed(
                    format!("`{name}` must be a whole number."),
                    "Use 0 or more, without quotes.",
                )
            }),
        }
    }

    /// A time, if the field is present and not null.
    ///
    /// # Errors
    /// If it is not an RFC 3339 time.
    pub fn time(&mut self, name: &str) -> Result<Option<Timestamp>, HttpError> {
        let text = self.text(name)?;
        text.map(|text| page::time(name, &text)).transpose()
    }

    /// # Errors
    /// Names the first unknown field.
    pub fn end(self, known: &[&str]) -> Result<(), HttpError> {
        match self.0.keys().next() {
            None => Ok(()),
            Some(name) => Err(HttpError::malformed(
                format!("`{}` is not a known field.", short(name)),
                &format!("Known fields are: {}.", known.join(", ")),
            )),
        }
    }
}

/// In JSON Schema, `5.0` is an integer too.
fn whole_number(value: &Value) -> Option<u64> {
    value
        .as_u64()
        .or_else(|| value.as_f64()?.to_string().parse().ok())
}

/// An object, and the first duplicate field name: parsers differ on which of two values counts, and
/// a change must not depend on that.
struct Object {
    fields: Map<String, Value>,
    twice: Option<String>,
}

impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor)
    }
}

struct ObjectVisitor;

impl<'de> Visitor<'de> for ObjectVisitor {
    type Value = Object;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a JSON object")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Object, M::Error> {
        let mut object = Object {
            fields: Map::new(),
            twice: None,
        };
        while let Some((name, value)) = map.next_entry::<String, Value>()? {
            if object.fields.contains_key(&name) {
                object.twice.get_or_insert_with(|| name.clone());
            }
            object.fields.insert(name, value);
        }
        Ok(object)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::whole_number;

    #[test]
    fn whole_number_may_have_zero_fraction() {
        let values = [json!(5), json!(5.0), json!(5.5), json!(-5), json!("5")];
        let numbers = values.map(|value| whole_number(&value));
        assert_eq!(numbers, [Some(5), Some(5), None, None, None]);
    }
}
