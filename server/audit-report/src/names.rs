//! Names of users, tokens and clusters, and how often each one occurs.

use std::collections::BTreeMap;

use quorate_model::{Actor, AuthMethod, audit::ERASED};

/// Maximum number of names that are counted separately.
const MAX_NAMES: usize = 5_000;
/// Maximum length of a displayed identifier. Of longer ones, the end differs most.
const MAX_IDENTIFIER: usize = 24;

/// A name, and the identifier that distinguishes users with the same name.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub text: String,
    /// Empty if the name is unique by itself, as for clusters and Quorate itself.
    pub identifier: String,
}

impl Name {
    pub fn of(actor: &Actor) -> Self {
        // An identifier must not take the place of an erased name.
        let is_unique =
            actor.name == ERASED || ["machine", "console", "none"].contains(&actor.issuer.as_str());
        Self {
            text: actor.name.clone(),
            identifier: if is_unique {
                String::new()
            } else {
                actor.subject.clone()
            },
        }
    }

    pub fn cluster(name: &str) -> Self {
        Self {
            text: name.to_owned(),
            identifier: String::new(),
        }
    }

    /// The identifier, shortened to its end.
    pub fn short_identifier(&self) -> String {
        let length = self.identifier.chars().count();
        if length <= MAX_IDENTIFIER {
            return self.identifier.clone();
        }
        let end = self.identifier.chars().skip(length - MAX_IDENTIFIER / 2);
        format!("…{}", end.collect::<String>())
    }
}

/// Number of entries by name.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    counts: BTreeMap<Name, u64>,
    others: u64,
}

impl Tally {
    pub fn add(&mut self, name: Name) {
        self.add_count(name, 1);
    }

    /// Adds a name that has no entry of its own, for [`Tally::is_shared`].
    pub fn mention(&mut self, name: Name) {
        self.add_count(name, 0);
    }

    /// Adds the author of an entry. Nobody has verified the name in a failed sign-in.
    pub fn add_actor(&mut self, actor: &Actor) {
        match actor.means {
            AuthMethod::Nobody => self.add(Name::default()),
            _ => self.add(Name::of(actor)),
        }
    }

    fn add_count(&mut self, name: Name, more: u64) {
        if let Some(count) = self.counts.get_mut(&name) {
            *count += more;
        } else if self.counts.len() < MAX_NAMES {
            self.counts.insert(name, more);
        } else {
            self.others += more;
        }
    }

    /// Whether several users have this name.
    pub fn is_shared(&self, name: &Name) -> bool {
        let first = Name::cluster(&name.text);
        let same = self.counts.range(first..);
        let same = same.take_while(|(other, _)| other.text == name.text);
        same.filter(|(other, _)| !other.identifier.is_empty())
            .count()
            > 1
    }

    /// Whether a user of the server's machine has the name of an account or a token.
    pub fn is_namesake_on_server(&self, name: &Name) -> bool {
        let mut later = self.counts.range(name.clone()..).skip(1);
        name.identifier.is_empty()
            && later
                .next()
                .is_some_and(|(other, _)| other.text == name.text)
    }

    /// The `limit` most frequent names with their counts, and the sum of all other counts.
    pub fn ranked(&self, limit: usize) -> (Vec<(&Name, u64)>, u64) {
        let counts = self.counts.iter().map(|(name, count)| (name, *count));
        let mut all: Vec<(&Name, u64)> = counts.filter(|(_, count)| *count > 0).collect();
        // A stable sort keeps names with equal counts in alphabetical order.
        all.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let rest = all.split_off(all.len().min(limit));
        let others: u64 = rest.iter().map(|(_, count)| count).sum();
        (all, others + self.others)
    }
}
