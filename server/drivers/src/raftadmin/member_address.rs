//! Finds the raftadmin address of each member. No I/O.
//!
//! A node reports neither its ID nor its raftadmin address. raftadmin is at the Raft address unless
//! a pattern is configured, so only the address identifies a node.

use std::collections::BTreeMap;

use quorate_model::{Member, MemberId, Membership};
use url::Url;

use crate::http::{may_follow, origin};

/// Converts Raft addresses to raftadmin addresses.
#[derive(Clone, Debug)]
pub(super) struct AddressRule {
    pattern: Option<String>,
    /// `http` or `https`, as in the seeds.
    scheme: &'static str,
    /// The addresses that members' addresses were learned from.
    seeds: Vec<Url>,
}

/// The raftadmin address of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum MemberAddress {
    Known(Url),
    /// The pattern gives several members this address, so it is unclear which one answers.
    Shared(Url),
    /// The Raft address cannot be converted.
    Unknown,
}

impl MemberAddress {
    pub const fn url(&self) -> Option<&Url> {
        match self {
            Self::Known(url) => Some(url),
            Self::Shared(_) | Self::Unknown => None,
        }
    }
}

impl AddressRule {
    pub fn new(pattern: Option<String>, seeds: &[Url]) -> Self {
        let mut addresses = Self {
            pattern,
            scheme: "http",
            seeds: Vec::new(),
        };
        addresses.set_seeds(seeds);
        addresses
    }

    /// If all seeds use TLS, all members must.
    pub fn set_seeds(&mut self, seeds: &[Url]) {
        let secure = !seeds.is_empty() && seeds.iter().all(|seed| seed.scheme() == "https");
        self.scheme = if secure { "https" } else { "http" };
        self.seeds = seeds.to_vec();
    }

    /// For a Raft address, `host:port`.
    pub fn of_address(&self, address: &str) -> Option<Url> {
        let own = origin(&format!("http://{address}")).ok()?;
        let host = own.host_str()?;
        let port = own.port_or_known_default()?;
        let text = match &self.pattern {
            Some(pattern) => pattern
                .replace("{host}", host)
                .replace("{port}", &port.to_string()),
            None => format!("{}://{address}", self.scheme),
        };
        let url = origin(&text).ok()?;
        let mut sources = self.seeds.iter();
        let may = self.seeds.is_empty() || sources.any(|seed| may_follow(seed, &url));
        may.then_some(url)
    }

    pub fn of_members(&self, membership: &Membership) -> BTreeMap<MemberId, MemberAddress> {
        let url = |member: &Member| self.of_address(&member.address);
        let all: Vec<Url> = membership.members.iter().filter_map(url).collect();
        let member_address = |member: &Member| match url(member) {
            None => MemberAddress::Unknown,
            Some(url) if all.iter().filter(|other| **other == url).count() > 1 => {
                MemberAddress::Shared(url)
            }
            Some(url) => MemberAddress::Known(url),
        };
        membership
            .members
            .iter()
            .map(|member| (member.id.clone(), member_address(member)))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::raftadmin::{
        answers::configuration,
        messages::{GetConfigurationResponse, Server},
    };

    fn seeds(text: &str) -> Vec<Url> {
        vec![text.parse().unwrap()]
    }

    fn text(url: Option<Url>) -> Option<String> {
        url.map(|url| crate::http::address_of(&url))
    }

    #[test]
    fn derives_raftadmin_address_from_raft_address() {
        let plain = AddressRule::new(None, &seeds("http://10.0.0.1:7000"));
        let at = |addresses: &AddressRule, address: &str| text(addresses.of_address(address));
        assert_eq!(at(&plain, "10.0.0.2:7000").unwrap(), "http://10.0.0.2:7000");
        assert_eq!(
            at(&plain, "[fd00::2]:7000").unwrap(),
            "http://[fd00::2]:7000"
        );
        let secure = AddressRule::new(None, &seeds("https://10.0.0.1:7000"));
        assert_eq!(
            at(&secure, "n2.example:7000").unwrap(),
            "https://n2.example:7000"
        );
        let far = plain.of_address("127.0.0.1:7000");
        assert_eq!(
            far, None,
            "no node elsewhere leads to the console's own machine"
        );
        let pattern = |text: &str| AddressRule::new(Some(text.to_owned()), &seeds("http://a:1"));
        let other = pattern("https://{host}:9000");
        assert_eq!(
            at(&other, "10.0.0.2:7000").unwrap(),
            "https://10.0.0.2:9000"
        );
        let same = pattern("https://{host}:{port}");
        assert_eq!(at(&same, "10.0.0.2:7000").unwrap(), "https://10.0.0.2:7000");
        for bad in ["", "unix:/run/raft", "a b:1", "10.0.0.2:7000/x", "a:99999"] {
            assert_eq!(at(&plain, bad), None, "{bad}");
        }
    }

    #[test]
    fn recognizes_address_shared_by_several_members() {
        let server = |id: &str, address: &str| Server {
            suffrage: 0,
            id: id.to_owned(),
            address: address.to_owned(),
        };
        let servers = vec![
            server("a", "10.0.0.1:7000"),
            server("b", "10.0.0.1:7001"),
            server("c", "10.0.0.2:7000"),
        ];
        let reported = GetConfigurationResponse {
            servers,
            further: 0,
        };
        let membership = configuration(&reported).unwrap();
        let pattern = Some("http://{host}:9000".to_owned());
        let found = AddressRule::new(pattern, &[]).of_members(&membership);
        assert!(matches!(
            found[&MemberId::from("a")],
            MemberAddress::Shared(_)
        ));
        assert!(matches!(
            found[&MemberId::from("b")],
            MemberAddress::Shared(_)
        ));
        assert!(matches!(
            found[&MemberId::from("c")],
            MemberAddress::Known(_)
        ));
    }
}
