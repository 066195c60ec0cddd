//! Reads the group list of one host and adds it to the groups of the program, within the limits.
//! Calls may reach another host than last time: behind a load balancer, or after a host has moved.

use std::time::Duration;

use quorate_domain::groups::Host;
use quorate_limits::{GROUP_HOSTS, GROUP_REPLICAS, Limit};
use quorate_model::Timestamp;
use url::Url;

use super::{KnownHost, MultiGroup};
use crate::{
    agent::{
        Agent,
        answers::Identity,
        group_list::{GroupList, fetch_groups},
        probe,
    },
    clock,
    http::{HttpError, address_of},
};

/// The response from one address.
pub(super) struct HostResponse {
    url: Url,
    at: Timestamp,
    result: Result<(Option<Identity>, String, GroupList), HttpError>,
}

impl MultiGroup {
    /// Reads the groups of the host at `url`: all of them if `full`, otherwise only the changes.
    pub(super) async fn read(
        &self,
        agent: &Agent,
        url: &Url,
        most: Duration,
        full: bool,
    ) -> HostResponse {
        let known = self.state().hosts.get(url).cloned().unwrap_or_default();
        let began = std::time::Instant::now();
        let wait = agent.timeouts.for_poll(url, most, began);
        let token = agent.connection.token.as_ref();
        let since = known.revision.as_deref().filter(|_| !full);
        let identity = async {
            match &known.member {
                Some(member) if !full && !known.silent => Ok((None, member.clone())),
                _ => probe::identity(&agent.client, token, url, wait)
                    .await
                    .map(|identity| (Some(identity.clone()), identity.member)),
            }
        };
        let (identity, group_list) = tokio::join!(
            identity,
            fetch_groups(&agent.client, token, url, since, wait)
        );
        // Behind a load balancer, two calls may reach two hosts. The list names its own.
        let identity = identity.map(|(identity, member)| {
            let list = group_list.as_ref().ok();
            let other = list.and_then(GroupList::member).filter(|it| *it != member);
            let other = other.filter(|other| {
                list.is_some_and(|list| list.complete) || self.answers_elsewhere(url, other)
            });
            let member = other.map_or(member, str::to_owned);
            (identity, member)
        });
        let result = match (identity, group_list) {
            (Ok((_, member)), Ok(group_list))
                if member.is_empty() || !group_list.is_of(&member) =>
            {
                Err(HttpError::Shape(
                    "it reports no name, or two different ones".to_owned(),
                ))
            }
            (Ok((identity, member)), Ok(group_list)) => Ok((identity, member, group_list)),
            (Err(why), _) | (_, Err(why)) => Err(why),
        };
        agent
            .timeouts
            .record(url, result.is_err() && began.elapsed() >= wait, began);
        HostResponse {
            url: url.clone(),
            at: clock::now(),
            result,
        }
    }

    pub(super) fn handle_response(&self, agent: &Agent, response: HostResponse) {
        self.state().foreign.remove(&response.url);
        match response.result {
            Ok((identity, member, group_list)) => {
                if !self.is_own(agent, &response.url, identity) {
                    if self.known_host(&response.url).member.is_some() {
                        let why = HttpError::Shape(
                            "a member of another cluster responds at this address".to_owned(),
                        );
                        self.record_failure(&response.url, response.at, &why);
                    }
                } else if self.has_room(&response.url, &member, &group_list) {
                    self.record_response(&response.url, response.at, &member, group_list);
                } else if group_list.complete && self.known_host(&response.url).member.is_some() {
                    // Otherwise its last report would count as current.
                    let why = HttpError::Shape("it has more groups than Quorate reads".to_owned());
                    self.record_failure(&response.url, response.at, &why);
                }
            }
            Err(_) if self.may_be_gone(agent, &response.url) => {}
            Err(why) => self.record_failure(&response.url, response.at, &why),
        }
    }

    /// Whether the program stays within its limits if this response is added.
    fn has_room(&self, url: &Url, member: &str, group_list: &GroupList) -> bool {
        if !self.has_room_for_host(url, member) {
            return false;
        }
        let replicas = {
            let fleet = self.write();
            let hosts = fleet.hosts();
            let counted = hosts.filter(|host| !group_list.complete || host.id.as_ref() != member);
            counted.map(Host::replicas).sum::<usize>()
        };
        let has_room = replicas + group_list.len() <= GROUP_REPLICAS.most_usize();
        if !has_room && group_list.complete {
            self.refuse(url, &GROUP_REPLICAS);
        } else if !has_room {
            // The changed groups may be known already. The next poll reads everything to find out.
            if let Some(known) = self.state().hosts.get_mut(url) {
                known.revision = None;
            }
        }
        has_room
    }

    fn has_room_for_host(&self, url: &Url, name: &str) -> bool {
        let (is_known, hosts) = {
            let fleet = self.write();
            let is_known = fleet.hosts().any(|host| host.id.as_ref() == name);
            (is_known, fleet.hosts().count())
        };
        let has_room = is_known || hosts < GROUP_HOSTS.most_usize();
        if !has_room {
            self.refuse(url, &GROUP_HOSTS);
        }
        has_room
    }

    /// Records that `url` reports more than Quorate reads.
    pub(super) fn refuse(&self, url: &Url, limit: &'static Limit) {
        limit.count_reached();
        self.state().refused.insert(address_of(url), limit);
    }

    /// Whether `url` is only remembered from before the last restart or recovery, and nothing has
    /// answered there since. Its host may have left long ago, so it does not count as missing.
    fn may_be_gone(&self, agent: &Agent, url: &Url) -> bool {
        let reported = {
            let state = self.state();
            state.host_addresses.contains(url) || state.hosts.contains_key(url)
        };
        let addresses = &agent.memory().address_book;
        !reported && (addresses.is_only_remembered(url) || addresses.former().contains(url))
    }

    /// Without a known cluster ID, the first response decides which program this is.
    fn is_own(&self, agent: &Agent, url: &Url, identity: Option<Identity>) -> bool {
        let Some(identity) = identity else {
            return true;
        };
        if let Some(theirs) = identity.cluster_id.clone() {
            let ours = agent
                .memory()
                .cluster_id
                .get_or_insert(theirs.clone())
                .clone();
            if ours != theirs {
                self.state().foreign.insert(url.clone(), theirs);
                return false;
            }
        }
        let mut state = self.state();
        state.recoverable.remove(url);
        if !identity.recovery_command.is_empty() {
            state.recoverable.insert(url.clone(), identity.clone());
        }
        state.about = Some(identity);
        true
    }

    fn record_response(&self, url: &Url, at: Timestamp, member: &str, group_list: GroupList) {
        let address = address_of(url);
        let before = self
            .known_host(url)
            .member
            .filter(|before| before != member);
        if let Some(before) = before {
            let mut state = self.state();
            state.displaced.insert(before, url.clone());
            state.search_again();
        }
        self.prefer_reported_address(url, member);
        let alias = self.answers_elsewhere(url, member);
        let revision = Some(group_list.revision.clone()).filter(|_| !alias);
        let known = KnownHost {
            member: Some(member.to_owned()),
            revision,
            alias,
            silent: false,
        };
        self.state().hosts.insert(url.clone(), known);
        let mut fleet = self.write();
        fleet.rename(&address, member);
        if !alias {
            fleet.hear(member, &address, at, group_list.news());
        }
    }

    /// Ends a poll. A host is missing if another one has taken its address, and it was found nowhere else.
    pub(super) fn record_displaced(&self, at: Timestamp) {
        let displaced = std::mem::take(&mut self.state().displaced);
        for (host, url) in displaced {
            if !self.answers_elsewhere(&url, &host) {
                self.try_other_addresses(&host);
                let why = HttpError::Shape("another host now responds at this address".to_owned());
                self.write()
                    .miss(&host, &address_of(&url), at, why.answer());
            }
        }
    }

    /// If the hosts report `url`, it replaces seeds that lead to the same host. A seed may be a load balancer,
    /// which leads to another host the next time.
    fn prefer_reported_address(&self, url: &Url, member: &str) {
        let state = &mut *self.state();
        if !state.host_addresses.contains(url) {
            return;
        }
        for (other, known) in &mut state.hosts {
            if !state.host_addresses.contains(other) && known.member.as_deref() == Some(member) {
                (known.alias, known.revision) = (true, None);
            }
        }
    }

    /// Records a failed call. The host's last data stay, and the next response continues from
    /// there.
    fn record_failure(&self, url: &Url, at: Timestamp, why: &HttpError) {
        let (address, mut known) = (address_of(url), self.known_host(url));
        let name = known.member.clone().unwrap_or_else(|| address.clone());
        known.silent = true;
        if matches!(why, HttpError::Shape(_)) {
            // Another host may answer there now.
            known.member = None;
            known.revision = None;
        }
        self.state().hosts.insert(url.clone(), known);
        if !self.answers_elsewhere(url, &name) {
            self.try_other_addresses(&name);
            if self.has_room_for_host(url, &name) {
                self.write().miss(&name, &address, at, why.answer());
            }
        }
    }

    /// Makes the next poll try the other addresses of this host again.
    fn try_other_addresses(&self, host: &str) {
        for other in self.state().hosts.values_mut() {
            other.alias &= other.member.as_deref() != Some(host);
        }
    }

    fn known_host(&self, url: &Url) -> KnownHost {
        self.state().hosts.get(url).cloned().unwrap_or_default()
    }

    fn answers_elsewhere(&self, url: &Url, member: &str) -> bool {
        let state = self.state();
        let mut others = state.hosts.iter().filter(|(other, _)| *other != url);
        others.any(|(_, it)| it.member.as_deref() == Some(member) && !it.alias && !it.silent)
    }
}
