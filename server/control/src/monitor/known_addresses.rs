//! The last known addresses of members: saved across restarts, and polled when no node reports the
//! membership or the address of a member.

use parking_lot::Mutex;
use quorate_domain::groups::GroupTable;
use quorate_driver_api::{MemberAddresses, parse_origin};
use quorate_model::{Observation, Timestamp};
use serde::{Deserialize, Serialize};
use url::Url;

/// How often an unchanged state is saved, in milliseconds: the precision of "last known from".
const SAVE_INTERVAL_MS: u64 = 60_000;

/// The saved form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedAddresses {
    /// The seeds in the configuration at that time. With other seeds this may be another cluster,
    /// whose credentials must not be sent to these addresses.
    pub(crate) seeds: Vec<String>,
    /// When a node last reported the membership.
    #[serde(rename = "told_at")]
    pub(crate) reported_at: Timestamp,
    #[serde(rename = "places")]
    pub(crate) addresses: MemberAddresses,
}

impl SavedAddresses {
    /// Whether one of `seeds` was a seed or a member before.
    pub(super) fn includes_any(&self, seeds: &[String]) -> bool {
        let members = self.addresses.urls();
        let was_member = |seed: &String| Url::parse(seed).is_ok_and(|url| members.contains(&url));
        seeds
            .iter()
            .any(|seed| self.seeds.contains(seed) || was_member(seed))
    }
}

/// The current addresses, and whether the driver has received those from before the restart.
#[derive(Default)]
pub(super) struct KnownAddresses {
    seeds: Vec<String>,
    state: Mutex<AddressState>,
}

#[derive(Default)]
struct AddressState {
    addresses: MemberAddresses,
    reported_at: Option<Timestamp>,
    /// When this was last saved.
    saved_at: Option<Timestamp>,
    recalled: bool,
}

impl KnownAddresses {
    /// Uses the saved addresses if the seeds are the same.
    pub(super) fn of(seeds: Vec<String>, kept: Option<SavedAddresses>) -> Self {
        let kept = kept.filter(|kept| kept.seeds == seeds);
        let mut state = AddressState::default();
        if let Some(kept) = kept {
            state.reported_at = Some(kept.reported_at);
            state.addresses = kept.addresses;
        }
        Self {
            seeds,
            state: Mutex::new(state),
        }
    }

    /// When a node last reported the membership, to this process or an earlier one.
    pub(super) fn reported_at(&self) -> Option<Timestamp> {
        self.state.lock().reported_at
    }

    /// Where each member last answered, to this process or an earlier one.
    pub(super) fn current(&self) -> MemberAddresses {
        self.state.lock().addresses.clone()
    }

    /// The addresses for the first poll, if a seed is no member's address. It may be a retired machine,
    /// which must not be the only one that is asked for the membership.
    pub(super) fn for_first_poll(&self) -> Option<Vec<Url>> {
        let members = self.state.lock().addresses.urls();
        let mut seeds = self.seeds.iter().filter_map(|seed| parse_origin(seed));
        (!members.is_empty() && seeds.any(|seed| !members.contains(&seed))).then_some(members)
    }

    /// The addresses to poll after a poll in which no node reported the membership. Returned once.
    pub(super) fn recalled(&self, observation: &Observation) -> Option<Vec<Url>> {
        let mut state = self.state.lock();
        if observation.membership.is_some() || state.recalled {
            return None;
        }
        state.recalled = true;
        let urls = state.addresses.urls();
        (!urls.is_empty()).then_some(urls)
    }

    /// Updates the addresses from a poll. Returns whether to save them.
    pub(super) fn learn(&self, observation: &Observation, now: Timestamp) -> bool {
        self.learn_by(now, |addresses| addresses.learn(observation))
    }

    /// Updates the addresses from the hosts of a multi-group program. Returns whether to save them.
    pub(super) fn learn_hosts(&self, groups: &GroupTable, now: Timestamp) -> bool {
        self.learn_by(now, |addresses| addresses.learn_hosts(groups))
    }

    fn learn_by(&self, now: Timestamp, learn: impl FnOnce(&mut MemberAddresses) -> bool) -> bool {
        let mut state = self.state.lock();
        let before = state.addresses.clone();
        if !learn(&mut state.addresses) {
            return false;
        }
        state.reported_at = Some(now);
        let old = state
            .saved_at
            .is_none_or(|at| now.since(at) >= SAVE_INTERVAL_MS);
        old || before != state.addresses
    }

    /// The state to save; the caller saves it now.
    pub(super) fn to_save(&self, now: Timestamp) -> Option<SavedAddresses> {
        let mut state = self.state.lock();
        let reported_at = state.reported_at?;
        state.saved_at = Some(now);
        Some(SavedAddresses {
            seeds: self.seeds.clone(),
            reported_at,
            addresses: state.addresses.clone(),
        })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use quorate_domain::groups::News;
    use quorate_model::Answer;

    use super::*;

    #[test]
    fn saves_host_addresses_and_keeps_silent_hosts() {
        let at = Timestamp::from_unix_ms;
        let seeds = vec!["http://10.0.0.9:1".to_owned()];
        let known_addresses = KnownAddresses::of(seeds.clone(), None);
        let mut groups = GroupTable::new(1_000);
        groups.miss("a", "http://10.0.0.1:1", at(1), Answer::NotAsked);
        assert!(
            !known_addresses.learn_hosts(&groups, at(1)),
            "nobody answered"
        );
        for (host, address) in [("a", "http://10.0.0.1:1"), ("b", "http://10.0.0.2:1")] {
            groups.hear(host, address, at(2), News::default());
        }
        assert!(known_addresses.learn_hosts(&groups, at(2)));
        let silent = || Answer::Silent("refused".to_owned());
        groups.miss("b", "http://10.0.0.2:1", at(3), silent());
        groups.hear("a", "http://10.0.0.3:1", at(3), News::default());
        assert!(known_addresses.learn_hosts(&groups, at(3)), "one has moved");
        let kept = known_addresses.to_save(at(3)).unwrap();
        let urls: Vec<String> = kept.addresses.urls().iter().map(Url::to_string).collect();
        assert_eq!(urls, ["http://10.0.0.2:1/", "http://10.0.0.3:1/"]);

        // The next process polls there while no node reports anything, if its seeds are the same.
        let other = KnownAddresses::of(vec!["http://10.0.0.8:1".to_owned()], Some(kept.clone()));
        assert!(other.reported_at().is_none());
        let next = KnownAddresses::of(seeds, Some(kept));
        let nothing = observation();
        assert_eq!(next.recalled(&nothing).unwrap().len(), 2);
        assert!(next.recalled(&nothing).is_none(), "once");
    }

    #[test]
    fn first_poll_asks_members_only_with_retired_seed() {
        let first = |saved: &str, now: &str| {
            let saved = SavedAddresses {
                seeds: vec![saved.to_owned()],
                reported_at: Timestamp::default(),
                addresses: serde_json::from_str(r#"{"b": "http://b:1"}"#).unwrap(),
            };
            KnownAddresses::of(vec![now.to_owned()], Some(saved)).for_first_poll()
        };
        assert_eq!(
            first("http://a:1", "http://a:1").unwrap(),
            ["http://b:1".parse().unwrap()]
        );
        assert_eq!(first("http://b:1", "http://b:1"), None);
        assert_eq!(first("http://a:1", "http://other:1"), None);
    }

    fn observation() -> Observation {
        Observation {
            kind: quorate_model::Kind::Agent,
            program: None,
            version: None,
            taken_at: Timestamp::from_unix_ms(1),
            membership: None,
            membership_remembered: false,
            nodes: Vec::new(),
            progress: std::collections::BTreeMap::new(),
            notes: Vec::new(),
            capabilities: Vec::new(),
        }
    }
}
