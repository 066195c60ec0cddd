//! Finds the API address of each member: from a configured pattern, from what the cluster reports,
//! or from where a member answered, also before a restart of Quorate. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use quorate_driver_api::{MemberAddresses, PollContext};
use quorate_model::{Member, MemberId, Membership};
use url::Url;

use super::{recent::Recent, recipients::KnownCluster};
use crate::{ConnectError, ConnectionSettings, http, stateful_set::Pod};

/// How many members with reported addresses are stored. Some clusters also report former members.
const MOST: usize = 1_000;

/// Which address of a member counts if the cluster reports another than the one where it answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Preference {
    /// The reported one. For nodes that do not always prove their ID.
    Reported,
    /// The one where it answered. The reported ones are polled too, because a cluster may report
    /// several for a member, of which some cannot be reached from here.
    Confirmed,
}

/// The address book of one cluster.
#[derive(Clone, Debug)]
pub(crate) struct AddressBook {
    preference: Preference,
    /// An address with `{host}` in place of the host of the Raft address.
    pattern: Option<String>,
    seeds: Vec<Url>,
    /// Where members answered before Quorate was restarted.
    remembered: Vec<Url>,
    /// As the cluster reports them.
    reported: BTreeMap<MemberId, Vec<Url>>,
    /// Where each member last answered with its own ID.
    confirmed: Recent<MemberId, Url>,
    /// Where each member last answered an earlier driver; `None` until that is known.
    saved: Option<BTreeMap<MemberId, Url>>,
    /// Nodes that are reported and are not members.
    other_nodes: Vec<Url>,
    /// Where voters were before a forced recovery.
    former: Vec<Url>,
    /// The cluster ID of these voters, if the recovered cluster has another one.
    former_cluster_id: Option<String>,
    /// Where a recovered cluster responded when it was adopted. They are polled like seeds.
    adopted: Vec<Url>,
    /// Addresses at which several members answer, as behind a load balancer. They are polled, but
    /// identify no member.
    shared: BTreeSet<Url>,
}

impl AddressBook {
    /// # Errors
    /// If a seed is not an address.
    pub(crate) fn new(
        connection: &ConnectionSettings,
        preference: Preference,
    ) -> Result<Self, ConnectError> {
        let seeds = connection.seeds.iter().map(|seed| http::origin(seed));
        let remembered = connection.remembered.iter();
        let remembered = remembered.filter_map(|url| http::origin(url).ok());
        Ok(Self {
            pattern: connection.api_address_pattern.clone(),
            remembered: remembered.collect(),
            ..Self::of_seeds(seeds.collect::<Result<_, _>>()?, preference)
        })
    }

    pub(crate) fn of_seeds(seeds: Vec<Url>, preference: Preference) -> Self {
        Self {
            preference,
            pattern: None,
            seeds,
            remembered: Vec::new(),
            reported: BTreeMap::new(),
            confirmed: Recent::default(),
            saved: None,
            other_nodes: Vec::new(),
            former: Vec::new(),
            former_cluster_id: None,
            adopted: Vec::new(),
            shared: BTreeSet::new(),
        }
    }

    pub(crate) fn seeds(&self) -> &[Url] {
        &self.seeds
    }

    /// Takes the addresses of a poll's caller; learned addresses stay. Returns whether the seeds or the
    /// remembered addresses were replaced.
    pub(crate) fn update_from(&mut self, context: &PollContext) -> bool {
        self.recall(&context.addresses);
        let new_seeds = context.seeds.as_ref().filter(|seeds| **seeds != self.seeds);
        if let Some(seeds) = new_seeds {
            self.seeds.clone_from(seeds);
        }
        if let Some(fallback) = &context.fallback {
            self.remembered.clone_from(fallback);
        }
        new_seeds.is_some() || context.fallback.is_some()
    }

    /// Takes over where each member answered an earlier driver. Only the first call counts: later
    /// addresses come from this driver's own polls.
    fn recall(&mut self, addresses: &MemberAddresses) {
        self.saved.get_or_insert_with(|| addresses.by_member());
    }

    /// Replaces the addresses of former voters, and their own cluster ID. Returns whether the addresses
    /// have changed.
    pub(crate) fn set_former(&mut self, addresses: Vec<Url>, cluster_id: Option<&str>) -> bool {
        self.former_cluster_id = cluster_id.map(str::to_owned);
        std::mem::replace(&mut self.former, addresses) != self.former
    }

    pub(crate) fn former(&self) -> &[Url] {
        &self.former
    }

    pub(crate) fn former_cluster_id(&self) -> Option<&str> {
        self.former_cluster_id.as_deref()
    }

    /// The addresses of former voters that belong to another cluster since the recovery.
    pub(crate) fn foreign(&self) -> &[Url] {
        match self.former_cluster_id {
            Some(_) => &self.former,
            None => &[],
        }
    }

    /// `address`, if it is polled anyway or a member could refer to it.
    pub(crate) fn allowed(&self, address: &str, membership: Option<&Membership>) -> Option<Url> {
        let url = http::origin(address).ok()?;
        let known = self.targets(membership);
        let leads_there = |(known, _): &(Url, _)| *known == url || http::may_follow(known, &url);
        known.iter().any(leads_there).then_some(url)
    }

    /// The members and their addresses. Without a `membership`, those that an earlier driver knew.
    pub(crate) fn known_cluster(
        &self,
        cluster_id: Option<&str>,
        membership: Option<&Membership>,
    ) -> KnownCluster {
        let mut known = KnownCluster {
            cluster_id: cluster_id.map(str::to_owned),
            shared: self.shared.clone(),
            listed: self.other_nodes.iter().cloned().collect(),
            ..KnownCluster::default()
        };
        let Some(membership) = membership else {
            let saved = self.saved.iter().flatten();
            known.members = saved
                .map(|(id, url)| (id.clone(), [url.clone()].into()))
                .collect();
            known
                .shared
                .extend(self.remembered.iter().chain(&self.adopted).cloned());
            return known;
        };
        for member in &membership.members {
            let mut urls = self.candidates(member);
            // Quorate may not reach the reported address, and know another one by now.
            let answered = self
                .confirmed(&member.id)
                .or_else(|| self.saved_url(&member.id));
            urls.extend(answered.cloned());
            known
                .members
                .insert(member.id.clone(), urls.into_iter().collect());
        }
        known
    }

    /// The seeds, then the remembered addresses.
    pub(crate) fn configured(&self) -> impl Iterator<Item = &Url> {
        self.seeds.iter().chain(&self.remembered)
    }

    /// Whether `url` is known only from before the last restart of Quorate.
    pub(crate) fn is_only_remembered(&self, url: &Url) -> bool {
        self.remembered.contains(url) && !self.seeds.contains(url)
    }

    /// Replaces all reported addresses. The caller has checked that they may be followed
    /// ([`http::may_follow`]).
    pub(crate) fn set_reported(
        &mut self,
        addresses: impl IntoIterator<Item = (MemberId, Vec<Url>)>,
    ) {
        self.reported = addresses.into_iter().take(MOST).collect();
    }

    /// Adds a reported address, under the same condition.
    pub(crate) fn add_reported(&mut self, member: MemberId, url: Url) {
        if self.reported.len() >= MOST {
            self.reported.clear();
        }
        self.reported.insert(member, vec![url]);
    }

    /// Removes everything that the cluster reported. The seeds stay, and `adopted` are polled with them.
    pub(crate) fn forget_members(&mut self, adopted: Vec<Url>) {
        self.adopted = adopted;
        self.reported.clear();
        self.confirmed = Recent::default();
        self.saved = Some(BTreeMap::new());
        self.other_nodes.clear();
        self.remembered.clear();
        self.shared.clear();
    }

    /// Removes reported addresses of former members.
    pub(crate) fn retain_reported(&mut self, is_member: impl Fn(&MemberId) -> bool) {
        self.reported.retain(|id, _| is_member(id));
    }

    /// Replaces the addresses of reported nodes that are not members. They are polled too.
    pub(crate) fn set_other_nodes(&mut self, addresses: Vec<Url>) {
        self.other_nodes = addresses;
    }

    /// Replaces the addresses at which several members answer.
    pub(crate) fn set_shared(&mut self, addresses: BTreeSet<Url>) {
        self.shared = addresses;
    }

    pub(crate) fn shared(&self) -> &BTreeSet<Url> {
        &self.shared
    }

    pub(crate) fn is_shared(&self, url: &Url) -> bool {
        self.shared.contains(url)
    }

    /// Stores which members answered where in one poll. Reported addresses take priority over
    /// seeds, because a seed may be a DNS name that leads to a different member each time.
    pub(crate) fn learn_confirmed(&mut self, answers: &[(MemberId, Url)]) {
        let mut found: BTreeMap<&MemberId, BTreeSet<&Url>> = BTreeMap::new();
        for (id, url) in answers {
            found.entry(id).or_default().insert(url);
        }
        for (id, urls) in found {
            self.confirmed
                .retain(|other, url| other == id || !urls.contains(url));
            let reported = self.reported.get(id).map_or(&[][..], Vec::as_slice);
            let reported = reported.iter().find(|url| urls.contains(url));
            let present = self.confirmed.get(id).filter(|url| urls.contains(url));
            if let Some(url) = reported.or(present).or_else(|| urls.first().copied()) {
                self.confirmed.insert(id.clone(), url.clone());
            }
        }
    }

    /// Where the member last answered with its own ID.
    pub(crate) fn confirmed(&self, member: &MemberId) -> Option<&Url> {
        self.confirmed.get(member)
    }

    /// The address of `member`.
    pub(crate) fn url_of(&self, member: &Member) -> Option<Url> {
        self.candidates(member).into_iter().next()
    }

    /// The member at `url`, if known. Reported addresses do not count if a pattern replaces them.
    pub(crate) fn member_at(&self, url: &Url) -> Option<MemberId> {
        if self.is_shared(url) {
            return None;
        }
        let confirmed = self.confirmed.iter().find(|(_, known)| *known == url);
        let reported = || {
            let mut reported = self.reported.iter().filter(|_| self.pattern.is_none());
            reported.find(|(_, known)| known.contains(url))
        };
        let id = confirmed
            .map(|(id, _)| id)
            .or_else(|| reported().map(|(id, _)| id));
        id.cloned()
    }

    /// All addresses to poll, without duplicates, with the ID expected at each.
    pub(crate) fn targets(&self, membership: Option<&Membership>) -> Vec<(Url, Option<MemberId>)> {
        let mut targets: Vec<(Url, Option<MemberId>)> = Vec::new();
        let mut seen = BTreeSet::new();
        for member in membership.iter().flat_map(|membership| &membership.members) {
            for url in self.candidates(member) {
                if seen.insert(url.clone()) {
                    targets.push((url, Some(member.id.clone())));
                }
            }
        }
        // Until the address of a member is known.
        let remembered = self.remembered.iter().filter(|_| targets.is_empty());
        let remembered: Vec<&Url> = remembered.filter(|url| !self.is_replaced(url)).collect();
        // After a recovery, the seeds may lead to former voters, whose membership lacks the present ones.
        let saved = self.saved.iter().filter(|_| !self.former.is_empty());
        let saved = saved.flat_map(BTreeMap::values);
        let recovered = self
            .adopted
            .iter()
            .chain(saved.filter(|url| !self.is_replaced(url)));
        let others = self.other_nodes.iter().chain(&self.former).chain(recovered);
        for url in self.seeds.iter().chain(others).chain(remembered) {
            if seen.insert(url.clone()) {
                targets.push((url.clone(), self.member_at(url)));
            }
        }
        targets
    }

    /// The addresses of `member` to poll, best first.
    fn candidates(&self, member: &Member) -> Vec<Url> {
        if let Some(url) = self.by_pattern(&member.address) {
            return vec![url];
        }
        let identifies = |url: &&Url| !self.is_shared(url);
        let confirmed = self.confirmed.get(&member.id);
        let confirmed = confirmed
            .or_else(|| self.saved_url(&member.id))
            .filter(identifies);
        let reported = self.reported.get(&member.id).into_iter().flatten();
        let reported = reported.filter(identifies);
        match self.preference {
            Preference::Reported => reported.chain(confirmed).take(1).cloned().collect(),
            Preference::Confirmed => {
                let other = reported.filter(|url| Some(*url) != confirmed);
                confirmed.into_iter().chain(other).cloned().collect()
            }
        }
    }

    /// Where the member answered an earlier driver, unless another member is there now.
    fn saved_url(&self, member: &MemberId) -> Option<&Url> {
        let url = self.saved.as_ref()?.get(member)?;
        let is_free = self.member_at(url).is_none_or(|id| id == *member);
        is_free.then_some(url)
    }

    /// Where to call the node with this Raft address, which has `reported` as its API address.
    pub(crate) fn stable_url(&self, raft_address: &str, reported: Url) -> Url {
        let by_name = || {
            let (pod, _) = self.pod_at(raft_address)?;
            pod.in_url(&reported)
                .filter(|_| reported.domain().is_none())
        };
        let stable = self.by_pattern(raft_address).or_else(by_name);
        stable.unwrap_or(reported)
    }

    /// The pod with this Raft address, and the seed that shows how to reach it.
    pub(crate) fn pod_at<'a>(&'a self, raft_address: &'a str) -> Option<(Pod<'a>, &'a Url)> {
        let mut seeds = self.seeds.iter();
        seeds.find_map(|seed| Some((Pod::of(raft_address, seed)?, seed)))
    }

    /// Whether `url` is an IP address from before the pattern, which gives names.
    fn is_replaced(&self, url: &Url) -> bool {
        let is_pod = |seed: &Url| Pod::of(seed.as_str(), seed).is_some();
        url.domain().is_none()
            && self
                .pattern
                .as_ref()
                .is_some_and(|pattern| pattern.contains("{host}.") || self.seeds.iter().any(is_pod))
    }

    fn by_pattern(&self, raft_address: &str) -> Option<Url> {
        let host = host_of(raft_address)?;
        http::origin(&self.pattern.as_ref()?.replace("{host}", host)).ok()
    }
}

/// The host of a Raft address, with its brackets if it is IPv6. Backends write `host:port`,
/// `tls:host:port`, or URLs separated by commas, of which the first counts.
pub(crate) fn host_of(address: &str) -> Option<&str> {
    let first = address.split(',').next()?;
    let (before_port, _) = first.rsplit_once(':')?;
    let host = match before_port.split_once("://") {
        Some((_, host)) => host,
        None => before_port.strip_prefix("tls:").unwrap_or(before_port),
    };
    (!host.is_empty()).then_some(host)
}

#[cfg(test)]
mod tests;
