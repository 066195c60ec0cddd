//! The query of the audit page, as in its URL. Every link on the page is built here.

use quorate_model::{
    Timestamp,
    audit::{EntryKind, Filter, Outcome},
};
use serde::{Deserialize, Serialize};
use strum::{AsRefStr, EnumIter, EnumString};

use crate::base::with_query;

const DAY_MS: u64 = 86_400_000;

/// The time range of the list.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, AsRefStr, EnumString,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum TimeRange {
    /// Since midnight, UTC.
    Today,
    Week,
    Month,
    #[default]
    All,
}

impl TimeRange {
    fn from(self, now: Timestamp) -> Option<Timestamp> {
        match self {
            Self::Today => midnight(now),
            // From midnight, so that two downloads on the same day are identical.
            Self::Week => midnight(now.minus_ms(7 * DAY_MS)),
            Self::Month => midnight(now.minus_ms(30 * DAY_MS)),
            Self::All => None,
        }
    }
}

/// The start of the day of `time`, in UTC.
fn midnight(time: Timestamp) -> Option<Timestamp> {
    Timestamp::parse(&format!("{}T00:00:00Z", time.day()))
}

/// A kind of entry as the page offers it; each covers one or more [`EntryKind`]s.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, AsRefStr, EnumIter, EnumString,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum KindFilter {
    Changes,
    Access,
    Refusals,
    Console,
}

impl KindFilter {
    fn kinds(self) -> Vec<EntryKind> {
        match self {
            // An outcome is shown in the row of its intent.
            Self::Changes => vec![EntryKind::Intent],
            Self::Access => vec![EntryKind::Access],
            Self::Refusals => vec![EntryKind::Refusal],
            Self::Console => vec![EntryKind::Console],
        }
    }
}

/// The conditions of the list. An entry must match all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditQuery {
    pub range: TimeRange,
    /// Days in UTC, `2026-11-21`, both inclusive; they narrow the range further.
    pub from: Option<String>,
    pub to: Option<String>,
    /// Contained in a name, the ticket or the entry's sentence.
    pub text: Option<String>,
    pub cluster: Option<String>,
    pub actor: Option<String>,
    pub sort: Option<KindFilter>,
    pub outcome: Option<Outcome>,
    /// Only entries before this sequence number.
    pub before: Option<u64>,
    /// How many entries one request searches, if not the usual number.
    pub step: Option<u64>,
}

impl AuditQuery {
    /// Parses the URL's parameters and ignores invalid ones.
    #[must_use]
    pub fn read(parameter: impl Fn(&str) -> Option<String>) -> Self {
        let text = |name: &str| parameter(name).filter(|value| !value.trim().is_empty());
        let range = text("range").unwrap_or_default();
        let sort = text("kind").unwrap_or_default();
        Self {
            range: range.parse().unwrap_or_default(),
            from: text("from").filter(|day| moment_of(day, 0).is_some()),
            to: text("to").filter(|day| moment_of(day, 0).is_some()),
            text: text("q").map(|text| text.trim().to_owned()),
            cluster: text("cluster"),
            actor: text("actor"),
            sort: sort.parse().ok(),
            outcome: text("outcome").and_then(|text| Outcome::parse(&text)),
            before: text("before").and_then(|seq| seq.parse().ok()),
            step: text("step").and_then(|step| step.parse().ok()),
        }
    }

    /// The filter for the use case at `now`.
    #[must_use]
    pub fn filter(&self, now: Timestamp) -> Filter {
        let day = self.from.as_deref().and_then(|day| moment_of(day, 0));
        Filter {
            from: day.max(self.range.from(now)),
            to: self.to.as_deref().and_then(|day| moment_of(day, DAY_MS)),
            cluster: self.cluster.clone(),
            actor: self.actor.clone(),
            kinds: self.sort.map(KindFilter::kinds).unwrap_or_default(),
            outcome: self.outcome,
            change: None,
            text: self.text.clone(),
        }
    }

    /// Whether any condition is set.
    #[must_use]
    pub fn is_narrowed(&self) -> bool {
        *self
            != Self {
                before: self.before,
                step: self.step,
                ..Self::default()
            }
    }

    /// Whether a condition has no index, so that the list may have to read the whole log.
    #[must_use]
    pub const fn is_search(&self) -> bool {
        self.text.is_some() || self.actor.is_some() || self.outcome.is_some()
    }

    /// Whether a condition of the detailed form is set.
    #[must_use]
    pub const fn is_detailed(&self) -> bool {
        self.from.is_some() || self.to.is_some() || self.cluster.is_some() || self.outcome.is_some()
    }

    /// The active conditions, named as in the URL and in forms, without the list position.
    #[must_use]
    pub fn pairs(&self) -> Vec<(&'static str, String)> {
        let range = (self.range != TimeRange::All).then_some(self.range.as_ref());
        let pairs = [
            ("range", range),
            ("from", self.from.as_deref()),
            ("to", self.to.as_deref()),
            ("q", self.text.as_deref()),
            ("cluster", self.cluster.as_deref()),
            ("actor", self.actor.as_deref()),
            ("kind", self.sort.as_ref().map(KindFilter::as_ref)),
            ("outcome", self.outcome.map(Outcome::as_str)),
        ];
        let active = pairs
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?.to_owned())));
        active.collect()
    }

    /// The link to this list under `base`, without the list position.
    #[must_use]
    pub fn link(&self, base: &str) -> String {
        with_query(&format!("{base}/audit"), &self.pairs())
    }

    /// The link to the page of entries before `before`.
    #[must_use]
    pub fn link_before(&self, base: &str, before: &str) -> String {
        let mut pairs = self.pairs();
        pairs.push(("before", before.to_owned()));
        with_query(&format!("{base}/audit"), &pairs)
    }

    /// The link to this page of the list, with a search that reads `step` entries at once.
    #[must_use]
    pub fn link_with_step(&self, base: &str, step: u64) -> String {
        let mut pairs = self.pairs();
        pairs.extend(self.before.map(|before| ("before", before.to_string())));
        pairs.push(("step", step.to_string()));
        with_query(&format!("{base}/audit"), &pairs)
    }
}

fn moment_of(day: &str, plus_ms: u64) -> Option<Timestamp> {
    Timestamp::parse(&format!("{day}T00:00:00Z")).map(|moment| moment.plus_ms(plus_ms))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn read(pairs: &[(&str, &str)]) -> AuditQuery {
        AuditQuery::read(|name| {
            pairs
                .iter()
                .find(|(key, _)| *key == name)
                .map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn link_restores_its_query() {
        let query = read(&[
            ("range", "week"),
            ("from", "2026-11-20"),
            ("q", " CHG-22 "),
            ("cluster", "vault-eu"),
            ("actor", "o'neil"),
            ("kind", "changes"),
            ("outcome", "unknown"),
        ]);
        assert_eq!(
            query.link("/q"),
            "/q/audit?range=week&from=2026-11-20&q=CHG-22&cluster=vault-eu&actor=o%27neil&kind=changes&outcome=unknown"
        );
        assert!(query.is_narrowed());
    }

    #[test]
    fn invalid_url_parameters_are_ignored() {
        let query = read(&[
            ("range", "aeon"),
            ("from", "yesterday"),
            ("before", "-3"),
            ("kind", "x"),
        ]);
        assert_eq!(query, AuditQuery::default());
        assert!(!query.is_narrowed());
        assert_eq!(query.link(""), "/audit");
    }

    #[test]
    fn today_begins_at_midnight_utc() {
        let now = Timestamp::parse("2026-11-21T14:02:52Z").unwrap();
        let filter = read(&[("range", "today")]).filter(now);
        assert_eq!(filter.from, Timestamp::parse("2026-11-21T00:00:00Z"));
    }

    #[test]
    fn date_range_uses_later_start_and_whole_last_day() {
        let now = Timestamp::parse("2026-11-21T14:02:52Z").unwrap();
        let query = read(&[
            ("range", "month"),
            ("from", "2026-11-20"),
            ("to", "2026-11-20"),
        ]);
        let filter = query.filter(now);
        assert_eq!(filter.from, Timestamp::parse("2026-11-20T00:00:00Z"));
        assert_eq!(filter.to, Timestamp::parse("2026-11-21T00:00:00Z"));
    }

    #[test]
    fn older_page_keeps_the_conditions() {
        assert_eq!(
            AuditQuery::default().link_before("", "18192"),
            "/audit?before=18192"
        );
        let query = read(&[("range", "today")]);
        assert_eq!(query.link_before("", "9"), "/audit?range=today&before=9");
    }
}
