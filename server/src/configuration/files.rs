//! The main file, and the files in `quorate.d` next to it, as one table.

use std::{
    io,
    path::{Path, PathBuf},
};

use toml::{Table, Value};

use super::{ConfigurationError, KeyErrors, errors::ALSO_IN};

/// The folder whose `*.toml` files are read after `file`.
#[must_use]
pub fn additions_dir(file: &Path) -> PathBuf {
    file.with_file_name("quorate.d")
}

pub fn read(file: &Path) -> Result<String, ConfigurationError> {
    quorate_limits::read_text(file).map_err(|error| unreadable(file, &error))
}

fn unreadable(path: &Path, error: &io::Error) -> ConfigurationError {
    ConfigurationError::one(format!("cannot read {}: {error}", path.display()))
}

/// `file` and its additions, or their folder if that cannot be listed.
#[must_use]
pub fn configuration_files(file: &Path) -> Vec<PathBuf> {
    let additions = additions(file).unwrap_or_else(|_| vec![additions_dir(file)]);
    [vec![file.to_owned()], additions].concat()
}

/// The keys `*_file` at or below `key`, with their values.
pub fn named_in(key: &str, value: &Value) -> Vec<(String, PathBuf)> {
    match value {
        Value::String(path) if key.ends_with("_file") => vec![(key.to_owned(), path.into())],
        Value::Table(table) => table
            .iter()
            .flat_map(|(name, value)| named_in(&format!("{key}.{name}"), value))
            .collect(),
        Value::Array(blocks) => blocks
            .iter()
            .enumerate()
            .flat_map(|(index, block)| named_in(&format!("{key}[{index}]"), block))
            .collect(),
        _ => Vec::new(),
    }
}

/// The additions, by name. Hidden files are those of editors, or incomplete.
fn additions(file: &Path) -> Result<Vec<PathBuf>, ConfigurationError> {
    let folder = additions_dir(file);
    let listed = std::fs::read_dir(&folder)
        .and_then(|entries| entries.map(|entry| Ok(entry?.file_name())).collect());
    let mut names: Vec<std::ffi::OsString> = match listed {
        Ok(names) => names,
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(unreadable(&folder, &error)),
    };
    names.retain(|name| {
        let name = name.to_string_lossy();
        name.ends_with(".toml") && !name.starts_with('.')
    });
    names.sort();
    Ok(names.iter().map(|name| folder.join(name)).collect())
}

/// The path and the text of each addition.
pub fn read_additions(file: &Path) -> Result<Vec<(String, String)>, ConfigurationError> {
    additions(file)?
        .into_iter()
        .map(|path| Ok((path.display().to_string(), read(&path)?)))
        .collect()
}

/// Reports the line of an error without quoting it, because it may contain a secret.
pub fn parse(text: &str) -> Result<Table, String> {
    text.parse().map_err(|error: toml::de::Error| {
        let line = error
            .span()
            .and_then(|span| text.get(..span.start))
            .map_or(1, |before| before.matches('\n').count() + 1);
        format!("line {line}: not valid TOML: {}", error.message())
    })
}

/// Which addition each key came from: its path in the merged table, and its name in errors.
#[derive(Default)]
pub struct Origins(Vec<(String, String)>);

impl Origins {
    /// Adds the keys of `file` to `table`. Blocks such as `[[clusters]]` add up. Any other key may be set
    /// only once, so that no file overrides another unnoticed.
    pub fn merge(
        &mut self,
        table: &mut Table,
        file: &str,
        addition: Table,
        parent: &str,
        errors: &mut KeyErrors,
    ) {
        for (name, value) in addition {
            let path = format!("{parent}{name}");
            let empty = match &value {
                Value::Table(_) => Value::Table(Table::new()),
                Value::Array(list) if list.iter().any(Value::is_table) => Value::Array(Vec::new()),
                _ => {
                    match table.insert(name, value) {
                        Some(_) => errors.add(format_args!("{file}: {path}"), SET_TWICE),
                        None => self.0.push((path.clone(), format!("{file}: {path}"))),
                    }
                    continue;
                }
            };
            match (table.entry(name).or_insert(empty), value) {
                (Value::Table(known), Value::Table(more)) => {
                    self.merge(known, file, more, &format!("{path}."), errors);
                }
                (Value::Array(known), Value::Array(more)) => {
                    for (index, block) in more.into_iter().enumerate() {
                        let merged = format!("{path}[{}]", known.len());
                        self.0.push((merged, format!("{file}: {path}[{index}]")));
                        known.push(block);
                    }
                }
                _ => errors.add(format_args!("{file}: {path}"), SET_TWICE),
            }
        }
    }

    /// The file of each `[[clusters]]` block of the additions. They follow those of the main file.
    pub fn files_of_clusters(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.0
            .iter()
            .filter_map(|(_, origin)| Some(origin.rsplit_once(": clusters[")?.0))
    }

    /// Names the file in the errors of keys that an addition has set.
    pub fn locate(&self, mut error: ConfigurationError) -> ConfigurationError {
        for message in &mut error.messages {
            let located = self.0.iter().find_map(|(path, origin)| {
                let rest = message.strip_prefix(path.as_str())?;
                rest.starts_with(['.', ':'])
                    .then(|| format!("{origin}{rest}"))
            });
            if let Some(located) = located {
                *message = self.locate_other(&located).unwrap_or(located);
            }
        }
        error
    }

    /// Names the file of the earlier block too, if the error is about two.
    fn locate_other(&self, message: &str) -> Option<String> {
        let (start, other) = message.rsplit_once(ALSO_IN)?;
        Some(match self.0.iter().find(|(path, _)| path == other) {
            Some((_, origin)) => format!("{start}{ALSO_IN}{origin}"),
            None => format!("{message} of the main file"),
        })
    }
}

const SET_TWICE: &str = "is also set in another file or in the environment; keep one of them";
