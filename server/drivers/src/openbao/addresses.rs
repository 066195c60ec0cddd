//! The API addresses that the cluster reports, by Raft address. No I/O.

use quorate_model::{Member, MemberId, Membership};
use url::Url;

use super::answers::{HaNode, SysLeader, raft_address};
use crate::{
    common::{
        address_book::{AddressBook, host_of},
        recent::Recent,
    },
    http,
};

/// OpenBao reports the API addresses of nodes by their Raft addresses, without IDs.
#[derive(Clone, Debug, Default)]
pub(super) struct ReportedAddresses {
    /// API address by Raft address, after [`AddressBook::stable_url`].
    reported: Recent<String, Url>,
    /// Raft addresses of current and former members.
    ids: Recent<String, MemberId>,
}

impl ReportedAddresses {
    /// Stores `sys/ha-status` from the leader at `source`.
    pub fn learn_ha_status(&mut self, ha_nodes: &[HaNode], source: &Url, book: &AddressBook) {
        for row in ha_nodes {
            self.learn(&row.cluster_address, &row.api_address, source, book);
        }
    }

    /// Stores the address from `sys/leader`. It is correct even if a standby reports a leader that
    /// is dead.
    pub fn learn_leader(&mut self, sys_leader: &SysLeader, source: &Url, book: &AddressBook) {
        self.learn(
            &sys_leader.leader_cluster_address,
            &sys_leader.leader_address,
            source,
            book,
        );
    }

    pub fn learn_members(&mut self, membership: &Membership) {
        for member in &membership.members {
            self.ids.insert(member.address.clone(), member.id.clone());
        }
    }

    fn learn(
        &mut self,
        cluster_address: &str,
        api_address: &str,
        source: &Url,
        book: &AddressBook,
    ) {
        if let Ok(url) = http::origin(api_address)
            && !cluster_address.is_empty()
            && http::may_follow(source, &url)
        {
            let address = raft_address(cluster_address);
            self.reported
                .insert(address.to_owned(), book.stable_url(address, url));
        }
    }

    /// The API address that the cluster reports for `member`.
    pub fn url_of(&self, member: &Member) -> Option<&Url> {
        self.reported.get(&member.address)
    }

    /// The only seed on the host of `member`, if no other member is there.
    pub fn seed_on_host<'a>(&self, member: &Member, seeds: &'a [Url]) -> Option<&'a Url> {
        let host = host_of(&member.address)?.trim_matches(['[', ']']);
        let is_on_host = |other: &str| other.trim_matches(['[', ']']) == host;
        let members_on_host = self
            .ids
            .iter()
            .filter(|(address, _)| host_of(address).is_some_and(is_on_host));
        if members_on_host.count() > 1 {
            return None;
        }
        let mut seeds = seeds
            .iter()
            .filter(|url| url.host_str().is_some_and(is_on_host));
        seeds.next().filter(|_| seeds.next().is_none())
    }

    /// The ID of the current or former member at this Raft address.
    pub fn former(&self, address: &str) -> Option<&MemberId> {
        self.ids.get(address)
    }

    /// The Raft address that the cluster reports for this API address.
    pub fn raft_address_of(&self, url: &Url) -> Option<&str> {
        let mut reported = self.reported.iter();
        let found = reported.find(|(_, reported)| *reported == url);
        found.map(|(address, _)| address.as_str())
    }

    /// All reported API addresses, including those of nodes that are not members.
    pub fn urls(&self) -> Vec<Url> {
        self.reported.iter().map(|(_, url)| url.clone()).collect()
    }

    /// Removes addresses that no longer belong to any node.
    pub fn forget(&mut self, keep: impl Fn(&str) -> bool) {
        self.reported.retain(|address, _| keep(address));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::{
        common::address_book::Preference,
        openbao::answers::{Server, membership},
    };

    fn member(id: &str, address: &str) -> Member {
        let server = Server {
            node_id: id.to_owned(),
            address: address.to_owned(),
            leader: false,
            voter: true,
        };
        membership(&[server]).members.remove(0)
    }

    fn url(text: &str) -> Url {
        Url::parse(text).unwrap()
    }

    #[test]
    fn learns_address_of_a_dead_leader() {
        let mut addresses = ReportedAddresses::default();
        let sys_leader = SysLeader {
            leader_address: "http://127.0.0.1:9200".to_owned(),
            leader_cluster_address: "https://127.0.0.1:9201".to_owned(),
            ..SysLeader::default()
        };
        let book = AddressBook::of_seeds(Vec::new(), Preference::Reported);
        addresses.learn_leader(&sys_leader, &url("http://127.0.0.1:9210"), &book);
        let found = addresses.url_of(&member("n1", "127.0.0.1:9201")).unwrap();
        assert_eq!(*found, url("http://127.0.0.1:9200"));
    }

    #[test]
    fn matches_seed_to_the_only_member_on_its_host() {
        let seeds = [url("https://bao-a.example:8200")];
        let mut addresses = ReportedAddresses::default();
        let one = member("a", "bao-a.example:8201");
        assert_eq!(addresses.seed_on_host(&one, &seeds), Some(&seeds[0]));
        for (address, id) in [("bao-a.example:8201", "a"), ("bao-a.example:9201", "b")] {
            addresses.ids.insert(address.to_owned(), id.into());
        }
        assert_eq!(addresses.seed_on_host(&one, &seeds), None);
    }
}
