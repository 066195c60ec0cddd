//! Zones: which one a member is in, and what the loss of one means.

use serde::{Deserialize, Serialize};

use crate::{PeerAddress, Registration};

/// An entry of the field `zones` of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Zone {
    pub name: String,
    pub voters: u32,
    pub learners: u32,
    /// The voters that take part outside this zone are a majority.
    pub survives_loss: bool,
    /// The same, if the learners that are in sync outside this zone were promoted first.
    pub survives_loss_after_promotions: bool,
}

impl Registration {
    /// The configured zone of a node, by its ID and name and by the hosts of its addresses. An exact
    /// entry wins, then the longest pattern. A zone that the backend reports precedes both.
    #[must_use]
    pub fn zone_of(&self, names: &[&str], addresses: &[&str]) -> Option<&str> {
        if self.zones.is_empty() {
            return None;
        }
        let addresses = addresses.iter().flat_map(|list| list.split(','));
        let mut keys = names.to_vec();
        keys.extend(addresses.map(PeerAddress::host_of));
        let exact = keys.iter().find_map(|key| self.zones.get(*key));
        let zone = exact.or_else(|| {
            let entries = self.zones.iter();
            entries
                .filter(|(pattern, _)| keys.iter().any(|key| matches_pattern(pattern, key)))
                .max_by_key(|(pattern, _)| pattern.len())
                .map(|(_, zone)| zone)
        });
        zone.map(String::as_str)
    }
}

/// Each `*` stands for any text. False for an entry without one.
fn matches_pattern(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else {
        return false;
    };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let mut left = text
        .strip_prefix(first)
        .and_then(|rest| rest.strip_suffix(last));
    for part in middle.split('*') {
        left = left.and_then(|rest| Some(rest.split_once(part)?.1));
    }
    left.is_some()
}
