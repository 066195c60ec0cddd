//! Configuration keys as environment variables: `QUORATE_SERVER__LISTEN`,
//! `QUORATE_CLUSTERS__0__NAME`.
//!
//! Two underscores go one level down; a number selects a block, starting at 0. Other variables with
//! the prefix are ignored: Kubernetes sets `QUORATE_PORT` for a service named `quorate`.

use quorate_clock::TimeSpan;
use toml::{Table, Value};

use super::{
    KeyErrors,
    schema::{expected, inner_keys, is_duration, is_reserved, keys, nearest},
};

const PREFIX: &str = "QUORATE_";

/// `env::vars` panics on any variable that is not UTF-8, also on those of other programs.
pub fn of_process() -> impl Iterator<Item = (String, String)> {
    let text_of = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
    std::env::vars_os().map(move |(name, value)| (text_of(name), text_of(value)))
}

/// Sets the keys of the variables, which override those of the file.
pub fn apply(
    table: &mut Table,
    variables: impl IntoIterator<Item = (String, String)>,
    errors: &mut KeyErrors,
) {
    let mut variables: Vec<(String, String)> = variables.into_iter().collect();
    variables.sort();
    for (name, text) in variables {
        let Some(path) = name.strip_prefix(PREFIX).map(str::to_lowercase) else {
            continue;
        };
        if !path.contains("__") && !keys().contains_key(&path) {
            continue;
        }
        let path: Vec<&str> = path.split("__").collect();
        let result = if is_reserved(&path.join(".")) {
            Err(crate::NOT_IN_THIS_VERSION.to_owned())
        } else {
            set(table, keys(), &path, &text)
        };
        if let Err(message) = result {
            errors.add(name, message);
        }
    }
}

fn set(table: &mut Table, keys: &Table, path: &[&str], text: &str) -> Result<(), String> {
    let Some((name, rest)) = path.split_first() else {
        return Err("is a table; set one of its keys instead".to_owned());
    };
    let example = keys.get(*name).ok_or_else(|| match nearest(name, keys) {
        Some(near) => format!("unknown key \"{name}\"; did you mean \"{near}\"?"),
        None => format!("unknown key \"{name}\""),
    })?;
    match (example, inner_keys(example)) {
        (Value::Array(_), Some(inner)) => {
            let empty = || Value::Array(Vec::new());
            let blocks = table.entry(*name).or_insert_with(empty);
            let block = nth_table(blocks, rest.first().copied())?;
            set(block, inner, rest.get(1..).unwrap_or_default(), text)
        }
        (_, Some(inner)) => {
            let empty = || Value::Table(Table::new());
            let value = table.entry(*name).or_insert_with(empty);
            let table = value
                .as_table_mut()
                .ok_or("the configuration file has another type here than a table")?;
            set(table, inner, rest, text)
        }
        (_, None) if !rest.is_empty() => Err(format!("\"{name}\" is not a table")),
        (_, None) => {
            if is_duration(example) {
                text.parse::<TimeSpan>()?;
            }
            let value = value_of(example, text);
            let value = value.ok_or_else(|| format!("expected {}", expected(example)))?;
            table.insert((*name).to_owned(), value);
            Ok(())
        }
    }
}

fn nth_table<'a>(value: &'a mut Value, index: Option<&str>) -> Result<&'a mut Table, String> {
    let list = value
        .as_array_mut()
        .ok_or("the configuration file has another type here than a list")?;
    let index: usize = index
        .and_then(|index| index.parse().ok())
        .ok_or("expected a number after this key, starting from 0")?;
    if index == list.len() {
        list.push(Value::Table(Table::new()));
    }
    list.get_mut(index)
        .and_then(Value::as_table_mut)
        .ok_or_else(|| format!("there is no block {index}; number the blocks from 0 without gaps"))
}

/// Texts need no quotes, and a list can be separated by commas. Anything else is TOML.
fn value_of(example: &Value, text: &str) -> Option<Value> {
    match example {
        Value::String(_) => Some(Value::from(text)),
        Value::Array(_) if !text.trim_start().starts_with('[') => {
            let parts = text.split(',').map(str::trim);
            let parts = parts.filter(|part| !part.is_empty()).map(Value::from);
            Some(Value::Array(parts.collect()))
        }
        _ => text.trim().parse().ok(),
    }
}
