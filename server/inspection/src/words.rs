//! The syntax of systemd's variables, and of the flags of Go programs.

use std::{collections::BTreeMap, iter::Peekable, str::Chars};

use serde_json::Value;

use crate::{Result, refuse};

/// Variables that repeat could make a command line of any size.
const MAX_COMMAND_BYTES: usize = 1 << 20;

pub type Variables = BTreeMap<String, String>;

/// How systemd would start the program now.
pub struct Invocation {
    /// Without dashes. A flag without a value has `true`.
    pub flags: Vec<(String, String)>,
    pub variables: Variables,
    pub working_directory: String,
}

impl Invocation {
    pub fn flag(&self, name: &str) -> Option<String> {
        self.flags
            .iter()
            .rfind(|(flag, _)| flag == name)
            .map(|(_, value)| value.clone())
    }

    pub fn variable(&self, name: &str) -> Option<String> {
        self.variables
            .get(name)
            .filter(|value| !value.is_empty())
            .cloned()
    }

    pub fn absolute(&self, path: &str) -> Result<String> {
        let base = match self.working_directory.as_str() {
            _ if path.starts_with('/') => "",
            "~" => {
                return refuse(
                    "The settings have a path relative to WorkingDirectory=~. Make it absolute.",
                );
            }
            directory => directory,
        };
        let parts = base.split('/').chain(path.split('/'));
        Ok(parts
            .filter(|part| !matches!(*part, "" | "."))
            .flat_map(|part| ["/", part])
            .collect())
    }
}

/// `None` if it is empty, or no single value.
pub fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) if !text.is_empty() => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        _ => None,
    }
}

pub fn is_true(value: Option<String>) -> bool {
    value.is_some_and(|text| {
        matches!(
            text.to_lowercase().as_str(),
            "1" | "t" | "true" | "yes" | "on"
        )
    })
}

/// Appends the text up to the closing quote.
fn read_quoted(quote: char, letters: &mut Peekable<Chars<'_>>, text: &mut String) {
    while let Some(letter) = letters.next().filter(|letter| *letter != quote) {
        let is_escape = quote == '"' && letter == '\\';
        match letters.next_if(|next| is_escape && "\"\\`$\n".contains(*next)) {
            Some('\n') => {}
            escaped => text.push(escaped.unwrap_or(letter)),
        }
    }
}

/// Splits at white space outside quotes.
pub fn split(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '"' | '\'' => read_quoted(letter, &mut letters, word.get_or_insert_default()),
            '\\' => word.get_or_insert_default().extend(letters.next()),
            _ if letter.is_ascii_whitespace() => words.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    words
}

/// It is no shell script: `export`, `$` and a `#` after a value mean nothing special.
pub fn environment_file(text: &str) -> Variables {
    let is_in_line = |letter: &char| !matches!(letter, '\n' | '\r');
    let mut variables = Variables::new();
    let mut letters = text.chars().peekable();
    while let Some(first) = letters.find(|letter| !letter.is_ascii_whitespace()) {
        let is_comment = matches!(first, '#' | ';');
        let mut name = String::from(first);
        while let Some(letter) =
            letters.next_if(|letter| is_in_line(letter) && (is_comment || *letter != '='))
        {
            name.push(letter);
        }
        if letters.next() != Some('=') {
            continue;
        }
        let mut value = String::new();
        while let Some(letter) = letters.next_if(|letter| " \t\"'".contains(*letter)) {
            if !letter.is_ascii_whitespace() {
                read_quoted(letter, &mut letters, &mut value);
            }
        }
        let mut unquoted = String::new();
        while let Some(letter) = letters.next_if(is_in_line) {
            match letter {
                '\\' => unquoted.extend(letters.next().filter(is_in_line)),
                _ => unquoted.push(letter),
            }
        }
        variables.insert(name.trim_end().to_owned(), value + unquoted.trim_end());
    }
    variables
}

/// `$NAME` as a whole word becomes any number of words; `${NAME}` stays in its word.
pub fn expand(arguments: &[&str], variables: &Variables) -> Result<Vec<String>> {
    let mut size = 0;
    let mut value = |name: &str| {
        let text = variables.get(name).map_or("", String::as_str);
        size += text.len();
        if size > MAX_COMMAND_BYTES {
            return refuse("The command line of the service is too long. Shorten ExecStart=.");
        }
        Ok(text)
    };
    let mut words = Vec::new();
    for mut rest in arguments.iter().copied() {
        if let Some(name) = rest
            .strip_prefix('$')
            .filter(|name| !name.starts_with(['{', '$']))
        {
            words.extend(split(value(name)?));
            continue;
        }
        let mut word = String::new();
        while let Some((before, after)) = rest.split_once('$') {
            word += before;
            if let Some((name, after)) = after
                .strip_prefix('{')
                .and_then(|text| text.split_once('}'))
            {
                word += value(name)?;
                rest = after;
            } else {
                word.push('$');
                rest = after.strip_prefix('$').unwrap_or(after);
            }
        }
        words.push(word + rest);
    }
    Ok(words)
}

pub fn flags(words: Vec<String>) -> Result<Vec<(String, String)>> {
    let mut flags = Vec::new();
    let mut words = words.into_iter().peekable();
    while let Some(word) = words.next() {
        let flag = word.trim_start_matches('-');
        // systemctl prints arguments without their quotes, so a value with a space ends here too.
        if flag.is_empty() || flag == word {
            return refuse(
                "The command line has an argument that is no flag, or a value with a space. Remove it, or set it in a variable or a file.",
            );
        }
        flags.push(match flag.split_once('=') {
            Some((name, value)) => (name.to_owned(), value.to_owned()),
            None => {
                let value = words.next_if(|next| !next.starts_with('-'));
                (flag.to_owned(), value.unwrap_or_else(|| "true".to_owned()))
            }
        });
    }
    Ok(flags)
}
