//! What the sources add to an observation: the nodes that they list, and zones. No I/O.

use quorate_model::{DiscoveredNode, Note, Observation};
use url::Url;

use super::{Entry, Shared, SourceStates};
use crate::http::{address_of, origin};

impl Shared {
    pub(super) fn add_discovered(&self, observation: &mut Observation) {
        let nodes = self.discovered_nodes();
        observation.notes.push(Note::Discovered { nodes });
        let states = self.states();
        let memberships = observation.membership.iter_mut();
        let members = memberships.flat_map(|it| &mut it.members);
        for member in members.filter(|member| member.zone.is_none()) {
            let url = member.api_address.as_deref().and_then(|it| origin(it).ok());
            member.zone = url.and_then(|url| states.zone_of(&url));
        }
    }

    /// The last answer of a failing source may list an address that now belongs to someone else.
    pub(super) fn discovered_nodes(&self) -> Vec<DiscoveredNode> {
        let states = self.states();
        let is_listed = |url: &&Url| {
            self.entries.iter().zip(&states.each).any(|(entry, state)| {
                matches!(entry, Entry::Source(_))
                    && state.error.is_none()
                    && state.addresses.contains(*url)
            })
        };
        let listed = states.current.iter().filter(is_listed);
        let nodes = listed.map(|url| DiscoveredNode {
            address: address_of(url),
            zone: states.zone_of(url),
        });
        nodes.collect()
    }
}

impl SourceStates {
    /// A member keeps its zone while the source fails.
    fn zone_of(&self, url: &Url) -> Option<String> {
        self.each.iter().find_map(|it| it.zones.get(url)).cloned()
    }
}
