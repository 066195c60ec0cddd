//! Reads upstream's description of the fabric API. It is not part of this project. Tests that need
//! it are in a module named `needs_openziti_description`.

use std::{env, fs};

use quorate_test_base::tools;
use serde_json::Value;

/// Contains the path of the file, absolute or relative to the checkout.
const VARIABLE: &str = "QUORATE_OPENZITI_DESCRIPTION";

pub struct Description {
    root: Value,
}

impl Description {
    pub fn read() -> Self {
        let path = env::var_os(VARIABLE).unwrap_or_else(|| {
            panic!("set {VARIABLE} to the path of OpenZiti's description of its fabric API")
        });
        let path = tools::root().join(path);
        let text = fs::read_to_string(&path)
            .unwrap_or_else(|error| panic!("cannot read {}: {error}", path.display()));
        let root = serde_saphyr::from_str(&text).expect("the description is YAML");
        Self { root }
    }

    fn at(&self, pointer: &str) -> Option<&Value> {
        self.root.pointer(pointer)
    }

    pub fn base_path(&self) -> &str {
        self.at("/basePath").and_then(Value::as_str).unwrap()
    }

    /// The operation for `path` (without the base path) and method.
    pub fn operation(&self, method: &str, path: &str) -> Option<&Value> {
        let method = method.to_lowercase();
        self.at("/paths")?.get(path)?.get(method)
    }

    /// The schema of the request body.
    pub fn body(&self, operation: &Value) -> Option<Value> {
        let parameters = operation.get("parameters")?.as_array()?;
        let body = parameters
            .iter()
            .find(|parameter| parameter["in"] == "body")?;
        Some(body["schema"].clone())
    }

    /// The schema of the response with `status`; `None` if it is not described.
    pub fn answer(&self, operation: &Value, status: u16) -> Option<Value> {
        let responses = operation.get("responses")?;
        let response = responses.get(status.to_string())?;
        Some(self.resolve_reference(response)["schema"].clone())
    }

    pub fn definition(&self, name: &str) -> Value {
        self.at(&format!("/definitions/{name}"))
            .unwrap_or_else(|| panic!("{name} is not described"))
            .clone()
    }

    fn resolve_reference<'a>(&'a self, shape: &'a Value) -> &'a Value {
        match shape.get("$ref").and_then(Value::as_str) {
            Some(location) => self
                .at(location.trim_start_matches('#'))
                .unwrap_or_else(|| panic!("{location} is not described")),
            None => shape,
        }
    }

    /// The differences between `value` and `shape`: missing fields, unknown fields and other types.
    pub fn differences(&self, value: &Value, shape: &Value, location: &str) -> Vec<String> {
        let shape = self.resolve_reference(shape);
        if let Some(parts) = shape.get("allOf").and_then(Value::as_array) {
            // With `allOf`, each field must be in one of the parts.
            let is_described = |key: &String| parts.iter().any(|part| self.has_property(part, key));
            let fields = value.as_object().into_iter().flatten();
            return fields
                .filter(|(key, _)| !is_described(key))
                .map(|(key, _)| format!("{location}.{key} is not described"))
                .collect();
        }
        match shape.get("type") {
            Some(Value::String(kind)) => self.type_differences(value, shape, kind, location),
            Some(Value::Array(kinds)) => {
                let fits = kinds.iter().any(|kind| {
                    let kind = kind.as_str().unwrap_or_default();
                    self.type_differences(value, &serde_json::json!({}), kind, location)
                        .is_empty()
                });
                if fits {
                    Vec::new()
                } else {
                    vec![format!("{location} is none of the described types")]
                }
            }
            _ => Vec::new(),
        }
    }

    fn has_property(&self, shape: &Value, key: &str) -> bool {
        let shape = self.resolve_reference(shape);
        shape["properties"].get(key).is_some()
    }

    fn type_differences(
        &self,
        value: &Value,
        shape: &Value,
        kind: &str,
        location: &str,
    ) -> Vec<String> {
        let fits = match kind {
            "object" => value.is_object(),
            "array" => value.is_array(),
            "string" => value.is_string(),
            "boolean" => value.is_boolean(),
            "number" | "integer" => value.is_number(),
            other => panic!("{location}: a type {other}"),
        };
        if !fits {
            return vec![format!("{location} is {value}, not of type {kind}")];
        }
        match kind {
            "object" => self.field_differences(value, shape, location),
            "array" => {
                let items = value.as_array().into_iter().flatten().enumerate();
                items
                    .flat_map(|(number, item)| {
                        self.differences(item, &shape["items"], &format!("{location}[{number}]"))
                    })
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    fn field_differences(&self, value: &Value, shape: &Value, location: &str) -> Vec<String> {
        let mut found = Vec::new();
        let required = shape["required"].as_array().into_iter().flatten();
        for key in required.filter_map(Value::as_str) {
            if value.get(key).is_none() {
                found.push(format!("{location}.{key} is missing"));
            }
        }
        let open = shape.get("additionalProperties").is_some() || shape.get("properties").is_none();
        for (key, field) in value.as_object().into_iter().flatten() {
            match shape["properties"].get(key) {
                Some(shape) => {
                    found.extend(self.differences(field, shape, &format!("{location}.{key}")));
                }
                None if open => {}
                None => found.push(format!("{location}.{key} is not described")),
            }
        }
        found
    }

    /// A sample value in which every field differs from its default.
    pub fn sample(&self, shape: &Value) -> Value {
        let shape = self.resolve_reference(shape);
        let kind = match &shape["type"] {
            Value::Array(kinds) => kinds[0].clone(),
            kind => kind.clone(),
        };
        match kind.as_str() {
            Some("array") => Value::Array(vec![self.sample(&shape["items"])]),
            Some("string") => Value::from("sample"),
            Some("boolean") => Value::from(true),
            Some("number" | "integer") => Value::from(7),
            _ => {
                let fields = shape["properties"].as_object().into_iter().flatten();
                let fields = fields.map(|(key, shape)| (key.clone(), self.sample(shape)));
                Value::Object(fields.collect())
            }
        }
    }
}
