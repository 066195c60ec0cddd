//! What the command palette finds for a text, and in which order. Runs only on the server.
//!
//! It takes two steps, so that a large fleet costs little: keywords select a few clusters, and only
//! these are expanded into members and actions.

use std::cmp::Reverse;

use quorate_model::{ClusterName, ClusterView, Grant};

use crate::palette_entry::{Matches, PaletteDestination};

mod candidates;
#[cfg(test)]
mod tests;

use candidates::{Category, SearchCandidate};

const MOST_ENTRIES: usize = 15;
/// One more than can be listed, to know whether there are more.
pub const MOST_CLUSTERS: usize = MOST_ENTRIES + 1;
const MOST_CHARACTERS: usize = 200;
const MOST_WORDS: usize = 8;
/// They would match nearly everything.
const FILLERS: [&str; 6] = ["a", "an", "in", "of", "the", "to"];

/// The typed words, and where the user is.
pub struct SearchQuery {
    words: Vec<String>,
    cluster: Option<ClusterName>,
}

impl SearchQuery {
    /// `place` is the cluster of the current page, or `cluster/group`.
    #[must_use]
    pub fn new(text: &str, place: Option<&str>) -> Self {
        let text: String = text.chars().take(MOST_CHARACTERS).collect();
        let mut words: Vec<String> = text.split_whitespace().map(str::to_lowercase).collect();
        let is_filler = |word: &String| FILLERS.contains(&word.as_str());
        // Alone, they are the beginning of a name.
        if !words.iter().all(is_filler) {
            words.retain(|word| !is_filler(word));
        }
        words.truncate(MOST_WORDS);
        let cluster = place.and_then(|place| place.split('/').next());
        Self {
            words,
            cluster: cluster.map(ClusterName::from),
        }
    }

    /// Higher for a cluster that is more likely meant. Words that it lacks may name an action, so
    /// they do not exclude it.
    #[must_use]
    pub fn rank_cluster(&self, name: &ClusterName, keywords: &str) -> (u32, bool) {
        let score = self.scores(name.as_str(), keywords).into_iter().sum();
        (score, self.cluster.as_ref() == Some(name))
    }

    /// For each word. A match in the label counts twice.
    fn scores(&self, label: &str, keywords: &str) -> Vec<u32> {
        let label = label.to_lowercase();
        let keywords = keywords.to_lowercase();
        let score = |word: &String| (2 * quality(word, &label)).max(quality(word, &keywords));
        self.words.iter().map(score).collect()
    }

    /// `None` unless every word matches.
    fn score(&self, candidate: &SearchCandidate) -> Option<u32> {
        let scores = self.scores(&candidate.entry.label, &candidate.keywords);
        (!scores.contains(&0)).then(|| scores.into_iter().sum())
    }

    /// Before anything is typed: the pages, then the actions on this cluster or else the clusters.
    fn suggests(&self, candidate: &SearchCandidate) -> bool {
        match candidate.category {
            Category::Page => true,
            Category::Cluster => self.cluster.is_none(),
            Category::ClusterAction => candidate.cluster == self.cluster,
            Category::Section
            | Category::Member
            | Category::Host
            | Category::MemberAction
            | Category::Setting => false,
        }
    }
}

/// How well `word` matches the best word of `text`: completely, at its beginning, at the beginning
/// of a part (`eu` in `vault-eu`), anywhere, or not at all.
fn quality(word: &str, text: &str) -> u32 {
    let of_word = |other: &str| {
        let begins_part = |(at, _): (usize, &str)| {
            let before = other.get(..at).unwrap_or_default();
            !before.ends_with(char::is_alphanumeric)
        };
        if other == word {
            4
        } else if other.starts_with(word) {
            3
        } else if other.match_indices(word).any(begins_part) {
            2
        } else {
            u32::from(other.contains(word))
        }
    };
    text.split_whitespace().map(of_word).max().unwrap_or(0)
}

/// The best entries for a user with these grants. `views` are clusters that the user may see; in a
/// tie, the earlier one wins.
#[must_use]
pub fn matches(query: &SearchQuery, grants: &[Grant], views: &[ClusterView]) -> Matches {
    let is_typed = !query.words.is_empty();
    let mut found: Vec<(u32, SearchCandidate)> = candidates::all(grants, views)
        .into_iter()
        .filter(|candidate| is_typed || query.suggests(candidate))
        .filter_map(|candidate| Some((query.score(&candidate)?, candidate)))
        .collect();
    // A name alone means the thing itself, so Enter leads there and not into a dialog.
    found.sort_by_key(|(score, candidate)| {
        (
            candidate.category >= Category::ClusterAction,
            Reverse(*score),
            candidate.entry.destination == PaletteDestination::Refused,
            candidate.category,
        )
    });
    let has_more = found.len() > MOST_ENTRIES;
    let best = found.into_iter().take(MOST_ENTRIES);
    Matches {
        entries: best.map(|(_, candidate)| candidate.entry).collect(),
        has_more,
    }
}
