//! The difference of two JSON documents as an RFC 7396 merge patch.

use quorate_app::words::figures::seen;
use serde_json::{Map, Value};

/// Fields that only contain ages. They change all the time.
const AGES: [&str; 5] = [
    "age_ms",
    "last_contact_ms",
    "restarted_ms",
    "evidence_age_ms",
    "observed_at",
];

/// How differences are found and written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatchFormat {
    /// For REST: exactly as in RFC 7396.
    Rest,
    /// For Quorate's own pages: an age counts as changed only if its text changes, and the patch of
    /// a list is an object with the changed elements, by position.
    Page,
}

/// The patch that turns `old` into `new`; `None` if they are equal.
///
/// A field that became null is removed, which clients treat the same.
#[must_use]
pub fn patch(old: &Value, new: &Value, format: PatchFormat) -> Option<Value> {
    let patch = match (old, new) {
        (Value::Object(old), Value::Object(new)) => patch_object(old, new, format),
        (Value::Array(old), Value::Array(new))
            if format == PatchFormat::Page && old.len() == new.len() =>
        {
            let elements = old.iter().zip(new).enumerate();
            let patches = elements.filter_map(|(position, (old, new))| {
                Some((position.to_string(), self::patch(old, new, format)?))
            });
            patches.collect()
        }
        _ => return (old != new).then(|| new.clone()),
    };
    (!patch.is_empty()).then_some(Value::Object(patch))
}

fn patch_object(
    old: &Map<String, Value>,
    new: &Map<String, Value>,
    format: PatchFormat,
) -> Map<String, Value> {
    let mut patch = Map::new();
    for (name, value) in new {
        let before = old.get(name).unwrap_or(&Value::Null);
        if format == PatchFormat::Page && is_age(name) && age_text(before) == age_text(value) {
            continue;
        }
        if let Some(change) = self::patch(before, value, format) {
            patch.insert(name.clone(), change);
        }
    }
    for name in old.keys().filter(|name| !new.contains_key(*name)) {
        patch.insert(name.clone(), Value::Null);
    }
    patch
}

fn is_age(name: &str) -> bool {
    AGES.contains(&name)
}

/// The age as a page shows it; `None` for the time of a poll, which no live page shows.
fn age_text(age: &Value) -> Option<String> {
    age.as_u64().map(seen)
}

/// Whether the two differ only in ages.
#[must_use]
pub fn same_but_ages(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            old.len() == new.len()
                && new.iter().all(|(name, value)| {
                    old.get(name)
                        .is_some_and(|before| is_age(name) || same_but_ages(before, value))
                })
        }
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len()
                && old
                    .iter()
                    .zip(new)
                    .all(|(old, new)| same_but_ages(old, new))
        }
        _ => old == new,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn patch_produces_new_document() {
        let cases = [
            (
                json!({"a": 1, "b": {"c": 2}}),
                json!({"a": 1, "b": {"c": 3, "d": [1]}}),
            ),
            (json!({"a": {"b": 1}}), json!({"a": "text"})),
            (json!({"a": "text"}), json!({"a": {"b": 1}})),
            (json!({"a": 1, "gone": 2}), json!({"a": 1})),
            (
                json!({"list": [1, {"x": null}]}),
                json!({"list": [{"x": null}]}),
            ),
            (json!({}), json!({"a": {"b": {"c": 1}}})),
        ];
        for (old, new) in cases {
            let mut document = old.clone();
            let patch = patch(&old, &new, PatchFormat::Rest);
            json_patch::merge(&mut document, &patch.unwrap_or_else(|| json!({})));
            assert_eq!(document, new, "from {old}");
        }
    }

    #[test]
    fn equal_documents_have_no_patch() {
        let document = json!({"a": [1]});
        for format in [PatchFormat::Rest, PatchFormat::Page] {
            assert_eq!(patch(&document, &document, format), None);
        }
    }

    #[test]
    fn ages_alone_are_no_difference() {
        let old = json!({"members": [{"id": "a", "age_ms": 1}]});
        assert!(same_but_ages(
            &old,
            &json!({"members": [{"id": "a", "age_ms": 9}]})
        ));
        assert!(!same_but_ages(
            &old,
            &json!({"members": [{"id": "b", "age_ms": 1}]})
        ));
        assert!(!same_but_ages(&old, &json!({"members": []})));
    }

    #[test]
    fn pages_receive_changed_elements_and_visible_ages() {
        let member = |lag: u64, age: u64| json!({"lag": lag, "age_ms": age});
        let old = json!({"members": [member(0, 400), member(0, 41_200)]});
        let patch = |new: Value| patch(&old, &json!({"members": new}), PatchFormat::Page);
        assert_eq!(patch(json!([member(0, 900), member(0, 41_900)])), None);
        assert_eq!(
            patch(json!([member(7, 900), member(0, 42_000)])),
            Some(json!({"members": {"0": {"lag": 7}, "1": {"age_ms": 42_000}}}))
        );
        // Another number of elements is a new list.
        let fewer = json!([member(0, 400)]);
        assert_eq!(patch(fewer.clone()), Some(json!({ "members": fewer })));
    }
}
