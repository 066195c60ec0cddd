//! The only way from what a member reports into a script or a path. Quoting is not enough: a template may
//! pass its words to a second shell, a program may read one as an option, and `../etc` needs no quotes.

use std::fmt;

/// The start of a placeholder, which is a command, a host or a path that does not exist. It must be no
/// syntax error: a terminal would then run the rest of a pasted script line by line.
pub const PLACEHOLDER: &str = "REPLACE_WITH_";

/// A reported value that is one harmless word in any number of shells, or else a placeholder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reported(String);

impl Reported {
    /// A name, an ID or a host. It is also safe as one part of a path.
    #[must_use]
    pub fn name(value: &str) -> Self {
        Self::checked(value, "-_.:", "NAME")
    }

    /// URLs or `host:port`, separated by commas.
    #[must_use]
    pub fn address(value: &str) -> Self {
        Self::checked(value, "-_.:/,[]", "ADDRESS")
    }

    pub(crate) fn unit(value: &str) -> Self {
        Self::checked(value, "-_.:@", "UNIT")
    }

    /// `name=url,name=url` for each name and its URLs.
    pub(crate) fn members<'a>(members: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut entries = Vec::new();
        for (name, urls) in members {
            let entry = |url| format!("{}={}", Self::name(name).0, Self::address(url).0);
            entries.extend(urls.split(',').map(entry));
        }
        Self(entries.join(","))
    }

    fn checked(value: &str, punctuation: &str, what: &str) -> Self {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || punctuation.contains(c);
        let is_plain = !value.is_empty()
            && value.chars().all(is_allowed)
            && !value.starts_with(['-', '.', '/'])
            && !value.contains("..");
        if is_plain {
            Self(value.to_owned())
        } else {
            Self(format!("{PLACEHOLDER}{what}"))
        }
    }

    #[must_use]
    pub fn is_placeholder(&self) -> bool {
        self.0.contains(PLACEHOLDER)
    }
}

impl fmt::Display for Reported {
    /// Only the brackets of an IPv6 address get quotes.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&quoted(&self.0))
    }
}

impl AsRef<str> for Reported {
    /// Without quotes.
    fn as_ref(&self) -> &str {
        &self.0
    }
}

/// Quotes a word for a POSIX shell.
#[must_use]
pub fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:@%+=,".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
