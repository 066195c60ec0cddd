//! The only way from what a member reports into a script or a path. Quoting is not enough: a template may
//! pass its words to a second shell, a program may read one as an option, and `../etc` needs no quotes.

use std::fmt;

use super::quoted;

/// The start of a placeholder, which is a command, a host or a path that does not exist. It must be no
/// syntax error: a terminal would then run the rest of a pasted script line by line.
pub(crate) const PLACEHOLDER: &str = "REPLACE_WITH_";

/// What the detail of a step adds if its command has a placeholder.
pub(crate) fn placeholder_hint(command: Option<&str>) -> &'static str {
    if command.is_some_and(|command| command.contains(PLACEHOLDER)) {
        " First replace each REPLACE_WITH_…, such as the stop command with systemctl stop NAME. Quorate fills in data_dir, stop and start from [clusters.hosts] in the configuration, unless they need a name or a host with other characters than letters, digits and -_.:"
    } else {
        ""
    }
}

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

/// The initial options of a member.
#[derive(Clone, Debug, Default)]
pub struct StartOptions(Vec<String>);

impl StartOptions {
    pub(crate) fn with(mut self, option: &'static str, value: &Reported) -> Self {
        self.0.push(format!("{option} {value}"));
        self
    }

    pub(crate) fn join(&self, separator: &str) -> String {
        self.0.join(separator)
    }
}

/// Fills in the templates of `[clusters.hosts]` for one member.
pub(crate) struct HostTemplates {
    name: Reported,
    host: Reported,
}

impl HostTemplates {
    pub(crate) fn new(name: &str, host: &str) -> Self {
        Self {
            name: Reported::name(name),
            host: Reported::name(host),
        }
    }

    /// `None` without a template, or if it needs a value that is not plain.
    pub(crate) fn fill(
        &self,
        template: Option<&str>,
        options: Option<&StartOptions>,
    ) -> Option<String> {
        let options = options.map(|options| options.join(" ")).unwrap_or_default();
        let filled = template?
            .replace("{name}", &self.name.0)
            .replace("{host}", &self.host.0)
            .replace("{options}", &options);
        (!filled.contains(PLACEHOLDER)).then_some(filled)
    }

    /// The filled template of `key`, or else its placeholder.
    pub(crate) fn command(
        &self,
        key: &str,
        template: Option<&str>,
        options: Option<&StartOptions>,
    ) -> String {
        self.fill(template, options)
            .unwrap_or_else(|| format!("{PLACEHOLDER}{}_COMMAND", key.to_uppercase()))
    }

    /// One command that can be part of a list.
    pub(crate) fn grouped(command: String) -> String {
        if command.contains(['\n', ';', '&', '|', '#']) {
            format!("(\n{command}\n)")
        } else {
            command
        }
    }
}
