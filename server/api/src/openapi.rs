//! The OpenAPI 3.1 description. utoipa derives the schemas and parameters; this module puts them together.

use std::collections::BTreeSet;

use quorate_model::{Action, Goal, Hazard, IssueCode, MaintenanceTarget, ReasonCode};
use serde_json::{Map, Value, json};
use utoipa::{IntoParams as _, ToSchema, openapi::path::ParameterIn};

use crate::{
    Content as _, PreviewChangeRequest, ProblemDocument, Schemas, StartMaintenanceRequest,
    SubmitChangeRequest, SubmitPlanRequest,
    endpoints::{self, ApiHeader, Endpoint, EndpointVisitor},
};

/// Where the server publishes the description, below `/api/v1`.
pub const PATH: &str = "/openapi.json";

const INTRODUCTION: &str = "The REST API of Quorate. Times are RFC 3339 in UTC, durations end in `_ms`, \
    and unknown values are null. An empty query parameter, and null in an optional field, count as absent. \
    Quorate refuses unknown fields in a request. Ignore those in a response: later versions add some.";

pub fn document() -> Value {
    let mut description = Description::default();
    endpoints::visit_all(&mut description);
    let Description {
        mut paths,
        mut schemas,
    } = description;

    let mut responses = problems(&[]);
    responses["200"] = json!({
        "description": "OK",
        "content": { "application/json": { "schema": { "type": "object" } } },
    });
    paths[PATH]["get"] = json!({
        "operationId": "GetDescription",
        "summary": "This description",
        "security": [],
        "responses": responses,
    });
    let problem = schemas.add::<ProblemDocument>();

    let mut schemas = Value::Object(schemas.0);
    let derived = schemas.clone();
    simplify(&mut schemas, &derived);
    for codes in [IssueCode::name(), ReasonCode::name(), Hazard::name()] {
        allow_more_values(&mut schemas[&*codes]);
    }
    restrict_to_variants::<PreviewChangeRequest, Action>(&mut schemas, "action");
    restrict_to_variants::<SubmitChangeRequest, Action>(&mut schemas, "action");
    restrict_to_variants::<SubmitPlanRequest, Goal>(&mut schemas, "goal");
    restrict_to_variants::<StartMaintenanceRequest, MaintenanceTarget>(&mut schemas, "kind");
    schemas[&*SubmitChangeRequest::name()]["then"]["anyOf"] =
        json!([all_set(&["revision"]), all_set(&["fingerprint"])]);
    schemas[&*SubmitPlanRequest::name()]["then"]["anyOf"] = json!([
        { "properties": { "refill": { "type": "null" } } },
        {
            "properties": { "goal": { "const": "recover" }, "dry_run": { "const": true } },
            "required": ["dry_run"],
        },
    ]);
    schemas[&*SubmitPlanRequest::name()]["then"]["not"] = json!({ "anyOf": [
        all_set(&["from", "from_snapshot"]),
        all_set(&["from", "undo"]),
        all_set(&["from_snapshot", "undo"]),
    ] });
    // As in a plan. Generators fail on the map in one of its variants.
    merge_parts(&mut schemas[&*Goal::name()], &derived);

    json!({
        "openapi": "3.1.0",
        "info": { "title": "Quorate", "version": env!("CARGO_PKG_VERSION"), "description": INTRODUCTION },
        "servers": [{ "url": "/api/v1" }],
        "security": [{ "token": [] }],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "responses": {
                "Problem": {
                    "description": "What happened, and what to do.",
                    "content": { ProblemDocument::MEDIA_TYPE: { "schema": problem } },
                },
            },
            "securitySchemes": {
                "token": {
                    "type": "http",
                    "scheme": "bearer",
                    "description": "An API token of this server, `qt_…`. Cookies are not accepted here.",
                },
            },
        },
    })
}

#[derive(Default)]
struct Description {
    paths: Value,
    schemas: Schemas,
}

impl EndpointVisitor for Description {
    fn visit<E: Endpoint>(&mut self) {
        let mut operation = json!({ "operationId": E::NAME });
        let text = E::DOCUMENTATION.trim();
        if let Some((summary, rest)) = text.split_once(". ") {
            operation["summary"] = json!(summary);
            operation["description"] = json!(rest);
        } else {
            operation["summary"] = json!(text.trim_end_matches('.'));
        }

        if E::IS_PUBLIC {
            operation["security"] = json!([]);
        }
        let mut errors = [E::ERRORS, &[401]].concat();
        if let Some(content) = E::Body::describe(&mut self.schemas) {
            let is_json = content.get("application/json").is_some();
            errors.extend(is_json.then_some(415));
            operation["requestBody"] = json!({ "required": is_json, "content": content });
        }
        let mut responses = problems(&errors);
        if let Some(content) = E::DryRun::describe(&mut self.schemas) {
            responses["200"] =
                json!({ "description": "The result of a dry run", "content": content });
        }
        let success = &mut responses[E::STATUS.as_str()];
        success["description"] = json!(E::STATUS.canonical_reason());
        if let Some(content) = E::Response::describe(&mut self.schemas) {
            success["content"] = content;
        }

        let mut parameters = Vec::new();
        for (name, schema) in E::path_parameters() {
            parameters
                .push(json!({ "name": name, "in": "path", "required": true, "schema": schema }));
        }
        for parameter in E::Query::into_params(|| Some(ParameterIn::Query)) {
            let mut parameter = json!(parameter);
            parameter["allowEmptyValue"] = json!(true);
            parameters.push(parameter);
        }
        for header in E::HEADERS {
            let name = header.name();
            match header {
                ApiHeader::IdempotencyKey => parameters.push(json!({
                    "name": name,
                    "in": "header",
                    "description": "A repeated request with the same key returns the first response, for 30 days.",
                    "schema": { "type": "string", "maxLength": ApiHeader::MAX_KEY_BYTES, "pattern": "^[!-~]+$" },
                })),
                ApiHeader::LastEventId => {
                    parameters.push(json!({ "name": name, "in": "header", "schema": { "type": "string" } }));
                }
                ApiHeader::ContentLocation | ApiHeader::AuditManifest => {
                    success["headers"][name] = json!({ "required": true, "schema": { "type": "string" } });
                }
            }
        }
        operation["parameters"] = json!(parameters);
        operation["responses"] = responses;
        self.paths[E::PATH][E::METHOD.as_str().to_lowercase()] = operation;
    }
}

/// The responses for these statuses, and for those that any request can get.
fn problems(statuses: &[u16]) -> Value {
    statuses
        .iter()
        .map(u16::to_string)
        .chain(["400", "413", "5XX"].map(String::from))
        .map(|status| (status, json!({ "$ref": "#/components/responses/Problem" })))
        .collect()
}

/// Rewrites what is particular to Rust, or what common generators of clients cannot read.
fn simplify(schema: &mut Value, named: &Value) {
    // `#[serde(flatten)]`
    if schema.get("allOf").is_some() {
        merge_parts(schema, named);
    }
    match schema {
        Value::Object(keywords) => {
            if let Some(Value::String(text)) = keywords.get_mut("description") {
                *text = text.replace('\n', " ").replace("`None`", "`null`");
            }
            // A tuple.
            if keywords.get("items") == Some(&Value::Bool(false)) {
                keywords.remove("items");
            }
            keywords
                .values_mut()
                .for_each(|nested| simplify(nested, named));
        }
        Value::Array(schemas) => schemas
            .iter_mut()
            .for_each(|nested| simplify(nested, named)),
        _ => {}
    }
}

/// Makes one object of a schema with parts or variants.
fn merge_parts(schema: &mut Value, named: &Value) {
    let description = schema["description"].take();
    let (properties, required) = fields_of(schema, named);
    *schema = json!({ "type": "object", "properties": properties, "required": required });
    if description.is_string() {
        schema["description"] = description;
    }
}

/// All properties that an object of this schema can have, and the names of those that it always has.
fn fields_of(schema: &Value, named: &Value) -> (Map<String, Value>, BTreeSet<String>) {
    if let Some((_, name)) = schema["$ref"]
        .as_str()
        .and_then(|path| path.rsplit_once('/'))
    {
        return fields_of(&named[name], named);
    }
    let mut properties = schema["properties"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    let mut required: BTreeSet<String> = elements(&schema["required"])
        .iter()
        .filter_map(Value::as_str)
        .map(String::from)
        .collect();
    for part in elements(&schema["allOf"]) {
        let (part_properties, part_required) = fields_of(part, named);
        properties.extend(part_properties);
        required.extend(part_required);
    }
    let mut required_by_variant = Vec::new();
    for variant in elements(&schema["oneOf"]) {
        let (variant_properties, variant_required) = fields_of(variant, named);
        required_by_variant.push(variant_required);
        for (name, property) in variant_properties {
            // The tag has another value in each variant.
            match properties
                .get_mut(&name)
                .and_then(|tag| tag.get_mut("enum"))
            {
                Some(Value::Array(values)) => values.extend_from_slice(elements(&property["enum"])),
                _ => _ = properties.insert(name, property),
            }
        }
    }
    required.extend(
        required_by_variant
            .into_iter()
            .reduce(|all, one| &all & &one)
            .unwrap_or_default(),
    );
    (properties, required)
}

/// Most versions add codes, and a generated client would refuse those that an `enum` does not list.
fn allow_more_values(schema: &mut Value) {
    if let Some(Value::Array(mut values)) = schema
        .as_object_mut()
        .and_then(|schema| schema.remove("enum"))
    {
        values.retain(|value| value != "unrecognized");
        schema["examples"] = json!(values);
    }
}

/// `Request` is a flat struct with the fields of all variants of `Choice`. This adds which of them go
/// together. It uses `then`, which validators apply and generators of clients ignore.
fn restrict_to_variants<Request: ToSchema, Choice: ToSchema>(schemas: &mut Value, tag: &str) {
    let (offered, _) = fields_of(&schemas[&*Request::name()], schemas);
    let choice = &schemas[&*Choice::name()];
    let (of_any_variant, _) = fields_of(choice, schemas);
    let mut rules = Vec::new();
    for variant in elements(&choice["oneOf"]) {
        let (own, required) = fields_of(variant, schemas);
        let required: Vec<&str> = required
            .iter()
            .map(String::as_str)
            .filter(|name| *name != tag)
            .collect();
        let can_be_requested = required.iter().all(|name| offered.contains_key(*name));
        if !can_be_requested {
            continue;
        }
        let mut rule = all_set(&required);
        for name in of_any_variant
            .keys()
            .filter(|name| offered.contains_key(*name))
        {
            match own.get(name) {
                Some(value) if name == tag => rule["properties"][name] = value.clone(),
                Some(_) => {}
                None => rule["properties"][name] = json!({ "type": "null" }),
            }
        }
        rules.push(rule);
    }
    let request = &mut schemas[&*Request::name()];
    request["if"] = json!({ "type": "object" });
    request["then"] = json!({ "oneOf": rules });
}

/// The schema of objects in which none of these fields is absent or null.
fn all_set(names: &[&str]) -> Value {
    let properties: Value = names
        .iter()
        .map(|name| (*name, json!({ "not": { "type": "null" } })))
        .collect();
    json!({ "required": names, "properties": properties })
}

fn elements(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    /// Clients depend on every line of the snapshot: add to it, but do not rename or remove.
    #[test]
    fn description_is_unchanged() {
        let mut document = super::document();
        document["info"]["version"] = "VERSION".into();
        document.sort_all_objects();
        insta::assert_snapshot!(format!("{document:#}"));
    }

    #[test]
    fn every_request_refuses_unknown_fields() {
        let document = super::document();
        let mut accepting = Vec::new();
        for (path, methods) in document["paths"].as_object().into_iter().flatten() {
            let body = &methods["post"]["requestBody"]["content"]["application/json"];
            if let Some(reference) = body["schema"]["$ref"].as_str() {
                let rule = document.pointer(&format!("{}/additionalProperties", &reference[1..]));
                if rule != Some(&false.into()) {
                    accepting.push(path);
                }
            }
        }
        assert_eq!(accepting, ["/kubernetes/eviction"]);
    }
}
