//! One round: the text of its script, and the values that it prints.

use base64::{Engine as _, engine::general_purpose::STANDARD};

use crate::{Result, USE_CUSTOM, refuse};

/// The scripts cut a value at this length.
const MAX_VALUE_BYTES: usize = 65_536;
const MAX_FILES: usize = 32;

pub fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

pub fn script(body: &str, values: &[(&str, &str)], arguments: &[String]) -> String {
    let mut lines: Vec<_> = values
        .iter()
        .map(|(name, value)| format!("{name}={}", quoted(value)))
        .collect();
    let arguments: Vec<_> = arguments.iter().map(|text| quoted(text)).collect();
    lines.push(format!("set -- {}", arguments.join(" ")));
    lines.extend(
        [
            include_str!("scripts/common.sh"),
            body,
            "report_value end yes",
        ]
        .map(str::to_owned),
    );
    lines.join("\n")
}

/// A name or a path from the machine, for a message.
pub fn shown(text: &str) -> &str {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.:/@+,[]".contains(letter);
    if text.len() <= 255 && text.chars().all(is_plain) {
        text
    } else {
        "(a name with unusual characters)"
    }
}

pub struct File<'a> {
    pub path: &'a str,
    pub content: &'a str,
}

impl File<'_> {
    /// Takes no message, because those of parsers quote the file.
    pub fn refuse_syntax<T>(&self, format: &str) -> Result<T> {
        refuse(format!(
            "Quorate cannot read {} as {format}. Correct its syntax and remove repeated keys, {USE_CUSTOM}.",
            shown(self.path)
        ))
    }
}

/// Keys and values in their order. It has secrets, and so no `Debug`.
#[derive(Default)]
pub struct Report(Vec<(String, String)>);

impl Report {
    /// Skips other lines: a login may print a greeting.
    pub fn parse(output: &str) -> Result<Self> {
        let mut report = Self::default();
        for (key, value) in output
            .lines()
            .filter_map(|line| line.strip_prefix("quorate ")?.split_once(' '))
        {
            let Ok(value) = STANDARD.decode(value) else {
                break;
            };
            if value.len() >= MAX_VALUE_BYTES {
                let what = report
                    .all("file")
                    .last()
                    .map_or("The output of systemctl", shown);
                return refuse(format!(
                    "{what} is too large; the limit is 64 kB. Shorten it, {USE_CUSTOM}."
                ));
            }
            if key == "end" {
                return Ok(report);
            }
            report
                .0
                .push((key.to_owned(), String::from_utf8_lossy(&value).into_owned()));
        }
        refuse(
            "The output of the inspection is incomplete. Check that ssh runs commands on this machine, and try again.",
        )
    }

    pub fn all(&self, key: &'static str) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(move |(name, _)| name == key)
            .map(|(_, value)| value.as_str())
    }

    pub fn find(&self, key: &'static str) -> Option<&str> {
        self.all(key).next()
    }

    pub fn text(&self, key: &'static str) -> &str {
        self.find(key).unwrap_or_default()
    }

    pub fn files(&self) -> Result<Vec<File<'_>>> {
        if self.all("file").count() > MAX_FILES {
            return refuse(format!(
                "The service has more than {MAX_FILES} files of settings. Merge some of them."
            ));
        }
        let files = self.all("file").zip(self.all("content"));
        Ok(files
            .map(|(path, content)| File { path, content })
            .collect())
    }
}
