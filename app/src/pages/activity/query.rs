//! The query of the activity page, as in its URL. Every link on the page is built here. Links
//! contain absolute times, so a shared link shows the same events later.

use quorate_model::{ActivityKind, ActivityQuery, Timestamp};
use serde::{Deserialize, Serialize};
use strum::{AsRefStr, EnumIter, EnumString};

use super::clock::{DAY_MS, HOUR_MS, Period, WallClock};
use crate::base::with_query;

/// How many events a page has.
const EVENTS: u32 = 200;

/// How much time the lanes show.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    AsRefStr,
    EnumIter,
    EnumString,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum LaneRange {
    /// Only the selected time: most incidents last seconds, and are a sliver even of an hour.
    Selection,
    #[strum(serialize = "1h")]
    Hour,
    #[default]
    #[strum(serialize = "24h")]
    Day,
    #[strum(serialize = "7d")]
    Week,
    #[strum(serialize = "30d")]
    Month,
}

impl LaneRange {
    /// The lanes are longer if the selection is.
    #[must_use]
    pub const fn length_ms(self) -> u64 {
        match self {
            Self::Selection => 10_000,
            Self::Hour => HOUR_MS,
            Self::Day => DAY_MS,
            Self::Week => 7 * DAY_MS,
            Self::Month => 30 * DAY_MS,
        }
    }
}

/// A kind of event as the page offers it; each covers one or more [`ActivityKind`]s.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, AsRefStr, EnumIter, EnumString,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum EventCategory {
    Issues,
    Leaders,
    Changes,
    Snapshots,
    Notifications,
}

impl EventCategory {
    fn kinds(self) -> Vec<ActivityKind> {
        match self {
            Self::Issues => vec![ActivityKind::Issue],
            Self::Leaders => vec![ActivityKind::Leader],
            Self::Changes => vec![
                ActivityKind::Change,
                ActivityKind::Plan,
                ActivityKind::Maintenance,
            ],
            Self::Snapshots => vec![ActivityKind::Snapshot],
            Self::Notifications => vec![ActivityKind::Notification],
        }
    }
}

/// What the page shows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ActivityFilter {
    pub range: LaneRange,
    /// The selected time. Without `to`, it lasts until now.
    pub from: Option<Timestamp>,
    pub to: Option<Timestamp>,
    pub cluster: Option<String>,
    pub category: Option<EventCategory>,
    pub clock: WallClock,
    /// The cursor of a page of older events.
    pub after: Option<u64>,
}

impl ActivityFilter {
    /// Parses the URL's parameters and ignores invalid ones.
    #[must_use]
    pub fn read(parameter: impl Fn(&str) -> Option<String>) -> Self {
        let text = |name: &str| parameter(name).unwrap_or_default();
        let range = text("range");
        let kind = text("kind");
        let range: LaneRange = range.parse().unwrap_or_default();
        let clock = WallClock::parse(&text("offset")).unwrap_or_default();
        // A mistyped year would put the start of the lanes before the first valid date.
        let time = |name: &str| clock.read(&text(name)).filter(|at| at.unix_ms() > 0);
        let (from, to) = match (time("from"), time("to")) {
            (Some(from), Some(to)) => (Some(from.min(to)), Some(from.max(to))),
            (None, Some(to)) => (Some(to.minus_ms(range.length_ms())), Some(to)),
            open => open,
        };
        let range = match (range, from) {
            (LaneRange::Selection, None) => LaneRange::default(),
            _ => range,
        };
        Self {
            range,
            from,
            to,
            cluster: parameter("cluster").filter(|name| !name.is_empty()),
            category: kind.parse().ok(),
            clock,
            after: text("after").parse().ok(),
        }
    }

    /// The selected time, if there is one.
    #[must_use]
    pub fn selection(&self, now: Timestamp) -> Option<Period> {
        self.from.map(|from| Period {
            from,
            to: self.to.unwrap_or(now.max(from)),
        })
    }

    /// The time of the lanes: it ends now, unless the selection is older. Then the selection is in
    /// its middle.
    #[must_use]
    pub fn lanes(&self, now: Timestamp) -> Period {
        let selection = self.selection(now);
        let selected_ms = selection.map_or(0, |period| period.to.min(now).since(period.from));
        let length = self.range.length_ms().max(selected_ms);
        let to = match selection {
            Some(period) if period.from < now.minus_ms(length) => {
                period.to.plus_ms((length - selected_ms) / 2).min(now)
            }
            _ => now,
        };
        let from = to.minus_ms(length);
        Period { from, to }
    }

    /// The time of the listed events.
    #[must_use]
    pub fn listed(&self, now: Timestamp) -> Period {
        self.selection(now).unwrap_or_else(|| self.lanes(now))
    }

    /// Whether new events belong on the page.
    #[must_use]
    pub fn is_following(&self, now: Timestamp) -> bool {
        self.after.is_none() && self.to.is_none_or(|to| to >= now)
    }

    /// The query for the use case at `now`.
    #[must_use]
    pub fn events(&self, now: Timestamp) -> ActivityQuery {
        ActivityQuery {
            cluster: self.cluster.clone(),
            from: Some(self.listed(now).from),
            // The URL has whole seconds, and the last one is included.
            to: self.to.map(|to| to.plus_ms(999)),
            kinds: self.category.map(EventCategory::kinds).unwrap_or_default(),
            after: self.after,
            limit: EVENTS,
        }
    }

    /// The active conditions, named as in the URL and in forms, without the list position.
    #[must_use]
    pub fn pairs(&self) -> Vec<(&'static str, String)> {
        let range = (self.range != LaneRange::default()).then_some(self.range.as_ref());
        let utc = |at: Timestamp| format!("{}Z", WallClock::UTC.field(at));
        let pairs = [
            ("range", range.map(str::to_owned)),
            ("from", self.from.map(utc)),
            ("to", self.to.map(utc)),
            ("cluster", self.cluster.clone()),
            (
                "kind",
                self.category.map(|category| category.as_ref().to_owned()),
            ),
            ("offset", self.clock.parameter()),
        ];
        pairs
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)))
            .collect()
    }

    /// The link to the newest events of this page under `base`, after `change`.
    #[must_use]
    pub fn link(&self, base: &str, change: &dyn Fn(&mut Self)) -> String {
        let mut changed = self.clone();
        change(&mut changed);
        with_query(&format!("{base}/activity"), &changed.pairs())
    }

    /// The link that selects `period`.
    #[must_use]
    pub fn link_to(&self, base: &str, period: Period) -> String {
        self.link(base, &|query| {
            (query.from, query.to) = (Some(period.from), Some(period.to));
        })
    }

    /// The link to another range. A selection stays if it fits: the range then zooms around it.
    #[must_use]
    pub fn link_to_range(&self, base: &str, range: LaneRange, now: Timestamp) -> String {
        let selected_ms = self.selection(now).map_or(0, Period::length_ms);
        self.link(base, &|query| {
            query.range = range;
            if range != LaneRange::Selection && selected_ms > range.length_ms() {
                (query.from, query.to) = (None, None);
            }
        })
    }

    /// The link to the page of events after this cursor.
    #[must_use]
    pub fn link_after(&self, base: &str, after: &str) -> String {
        let mut pairs = self.pairs();
        pairs.push(("after", after.to_owned()));
        with_query(&format!("{base}/activity"), &pairs)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn read(query: &str) -> ActivityFilter {
        ActivityFilter::read(|name| {
            let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
            let (_, value) = pairs.find(|(key, _)| *key == name)?;
            Some(crate::title::decode(value))
        })
    }

    fn time(text: &str) -> Timestamp {
        Timestamp::parse(&format!("2026-11-{text}:00Z")).unwrap()
    }

    fn period(from: &str, to: &str) -> Period {
        let from = time(from);
        let to = time(to);
        Period { from, to }
    }

    const NIGHT: &str = "from=2026-11-21T02:00:00Z&to=2026-11-21T04:00:00Z";

    #[test]
    fn link_restores_its_filter() {
        let filter = read(&format!(
            "range=7d&{NIGHT}&cluster=a%2Fg&kind=leaders&offset=-330"
        ));
        assert_eq!(filter.pairs().len(), 6);
        let link = filter.link("/q", &|_| {});
        assert_eq!(read(link.strip_prefix("/q/activity?").unwrap()), filter);
    }

    #[test]
    fn invalid_parameters_are_ignored() {
        let filter = read("range=aeon&from=then&to=&cluster=&kind=x&offset=9999&after=-1");
        assert_eq!(filter, ActivityFilter::default());
    }

    #[test]
    fn fields_are_read_in_the_shown_time() {
        let filter = read("offset=60&from=2026-11-21T05:00:00&to=2026-11-21T03:00");
        let selection = filter.selection(time("21T14:00"));
        assert_eq!(selection, Some(period("21T02:00", "21T04:00")));
    }

    #[test]
    fn shared_link_shows_the_same_time_later() {
        let filter = read(NIGHT);
        let today = time("21T14:00");
        let later = time("29T09:00");
        assert_eq!(filter.events(today), filter.events(later));
        assert_eq!(filter.lanes(today), period("20T14:00", "21T14:00"));
        assert_eq!(filter.lanes(later), period("20T15:00", "21T15:00"));
    }

    #[test]
    fn lanes_contain_a_selection_longer_than_the_range() {
        let lanes = read(&format!("range=1h&{NIGHT}")).lanes(time("21T14:00"));
        assert_eq!(lanes, period("21T02:00", "21T04:00"));
    }

    #[test]
    fn range_keeps_only_a_selection_that_fits() {
        let link = |range| read(NIGHT).link_to_range("", range, time("21T14:00"));
        assert_eq!(link(LaneRange::Hour), "/activity?range=1h");
        assert!(link(LaneRange::Week).starts_with("/activity?range=7d&from="));
    }

    #[test]
    fn lanes_zoom_to_the_selection_while_there_is_one() {
        let now = time("21T14:00");
        let minute = read("from=2026-11-21T02:00&to=2026-11-21T02:01");
        let link = minute.link_to_range("", LaneRange::Selection, now);
        let zoomed = read(link.strip_prefix("/activity?").unwrap());
        assert_eq!(zoomed.lanes(now), period("21T02:00", "21T02:01"));
        let open = read("range=selection&from=2026-11-21T13:59");
        assert_eq!(open.lanes(now), period("21T13:59", "21T14:00"));
        assert_eq!(read("range=selection"), ActivityFilter::default());
    }

    #[test]
    fn only_newest_events_until_now_are_followed() {
        let now = time("21T14:00");
        assert!(read("").is_following(now));
        assert!(read("from=2026-11-21T02:00").is_following(now));
        assert!(read(NIGHT).is_following(time("21T03:00")));
        assert!(!read(NIGHT).is_following(now));
        assert!(!read("after=7").is_following(now));
    }
}
