//! Compares a file with `example.toml`, which has every key with a value of the right type. Reports
//! all unknown keys and wrong types at once, each with its path, and never quotes a text: it may be
//! a secret in the wrong place.

use std::sync::LazyLock;

use quorate_clock::TimeSpan;
use toml::{Table, Value};

use super::KeyErrors;

pub const EXAMPLE: &str = include_str!("example.toml");

/// Keys that a later version will support.
const RESERVED: [&str; 1] = ["tls"];

/// Every key with an example value. A list of tables has one, which is the example of all.
static KEYS: LazyLock<Table> = LazyLock::new(|| uncommented(EXAMPLE).parse().unwrap_or_default());

/// Removes the `#` before keys, and the descriptions, which have a space after their `#`.
fn uncommented(example: &str) -> String {
    let keys = example.lines().filter(|line| !line.starts_with("# "));
    keys.map(|line| line.trim_start_matches('#'))
        .collect::<Vec<_>>()
        .join("\n")
}

pub fn keys() -> &'static Table {
    &KEYS
}

/// The keys of a table, or of each table in a list; `None` for any other value.
pub fn inner_keys(example: &Value) -> Option<&Table> {
    match example {
        Value::Table(keys) => Some(keys).filter(|keys| !keys.is_empty()),
        Value::Array(list) => list.first().and_then(Value::as_table),
        _ => None,
    }
}

pub fn is_reserved(path: &str) -> bool {
    RESERVED.contains(&path)
}

/// A key takes a duration if its example is one.
pub fn is_duration(value: &Value) -> bool {
    let text = value.as_str();
    text.is_some_and(|text| text.parse::<TimeSpan>().is_ok())
}

/// Describes the type of a key's value.
pub fn expected(example: &Value) -> &'static str {
    match (example, inner_keys(example)) {
        _ if is_duration(example) => TimeSpan::EXPECTED,
        (Value::String(_), _) => "a string in quotes",
        (Value::Boolean(_), _) => "true or false",
        (Value::Array(_), Some(_)) => "a list of tables",
        (Value::Array(_), None) => "a list of strings, like [\"a\", \"b\"]",
        (Value::Table(_), Some(_)) => "a table",
        (Value::Table(_), None) => "a table of strings, like { \"node-1\" = \"eu1\" }",
        _ => "a whole number, 0 or more",
    }
}

pub fn check(table: &Table, errors: &mut KeyErrors) {
    check_table(table, keys(), "", errors);
}

fn check_table(table: &Table, keys: &Table, parent: &str, errors: &mut KeyErrors) {
    for (name, value) in table {
        let path = match parent {
            "" => name.clone(),
            _ => format!("{parent}.{name}"),
        };
        match keys.get(name) {
            _ if is_reserved(&path) => errors.add(path, crate::NOT_IN_THIS_VERSION),
            Some(example) => check_value(value, example, &path, errors),
            None => errors.add(path, unknown(name, keys)),
        }
    }
}

fn check_value(value: &Value, example: &Value, path: &str, errors: &mut KeyErrors) {
    let fits = match (value, example) {
        (Value::Table(table), Value::Table(keys)) if !keys.is_empty() => {
            return check_table(table, keys, path, errors);
        }
        (Value::Table(table), Value::Table(_)) => table.values().all(Value::is_str),
        (Value::Array(list), Value::Array(examples)) => match examples.first() {
            Some(example @ Value::Table(_)) => {
                for (index, item) in list.iter().enumerate() {
                    check_value(item, example, &format!("{path}[{index}]"), errors);
                }
                return;
            }
            _ => list.iter().all(Value::is_str),
        },
        (Value::Integer(number), Value::Integer(_)) => *number >= 0,
        (Value::String(text), _) if is_duration(example) => {
            if let Err(message) = text.parse::<TimeSpan>() {
                errors.add(path, message);
            }
            return;
        }
        _ => value.same_type(example),
    };
    if !fits {
        let expected = expected(example);
        let found = found(value);
        errors.add(path, format!("expected {expected}, found {found}"));
    }
}

fn unknown(name: &str, keys: &Table) -> String {
    match nearest(name, keys) {
        Some(near) => format!("unknown key; did you mean \"{near}\"?"),
        None => {
            let names: Vec<&str> = keys.keys().map(String::as_str).collect();
            format!("unknown key; expected one of {}", names.join(", "))
        }
    }
}

/// The key that was probably meant: a typo, the start of a longer name, or a name with a unit.
pub fn nearest<'a>(name: &str, keys: &'a Table) -> Option<&'a str> {
    let is_start_of = |key: &str| {
        key.strip_prefix(name)
            .is_some_and(|rest| rest.starts_with('_'))
    };
    let without_unit = name.rsplit_once('_').map(|(start, _)| start);
    let distance = |key: &str| {
        if is_start_of(key) || without_unit == Some(key) {
            1
        } else {
            strsim::damerau_levenshtein(name, key)
        }
    };
    keys.keys()
        .map(|key| (distance(key), key.as_str()))
        .min()
        .filter(|(distance, key)| *distance <= 1.max(key.len() / 3))
        .map(|(_, key)| key)
}

fn found(value: &Value) -> String {
    match value {
        Value::String(_) => "a string".to_owned(),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Boolean(yes) => yes.to_string(),
        Value::Datetime(_) => "a date".to_owned(),
        Value::Array(_) => "a list".to_owned(),
        Value::Table(_) => "a table".to_owned(),
    }
}
