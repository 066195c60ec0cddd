//! Finds the addresses of hosts. The driver asks for the members of groups that name an unknown
//! host, or that have more members than hosts report.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures::future::join_all;
use quorate_limits::GROUP_HOSTS;
use url::Url;

use super::{MultiGroup, MultiGroupState};
use crate::{
    agent::{Agent, answers::View, probe::group_url},
    clock,
    http::{HttpError, may_follow, origin},
};

/// How many groups each poll asks for their members, to find hosts.
const MAX_GROUP_QUERIES: usize = 8;
/// A host that has just started knows only some addresses. But an agent may also have none to report.
const SEARCHES: u8 = 10;

impl MultiGroup {
    /// Asks some groups for their members, to find the addresses of other hosts.
    pub(super) async fn discover(&self, agent: &Agent, wait: Duration, full: bool) {
        let mut wanted: Vec<(Arc<str>, Arc<str>)> = Vec::new();
        let hosts = self.write().hosts().count();
        let is_searching = self.state().is_search_due(hosts);
        {
            let mut fleet = self.write();
            // Evaluates the new data, so that unknown hosts appear in `strangers`.
            fleet.settle(false, clock::now());
            wanted.extend(fleet.strangers(MAX_GROUP_QUERIES / 2));
            wanted.extend(fleet.take_incomplete(MAX_GROUP_QUERIES / 4));
            if full || is_searching {
                let hosts: Vec<Arc<str>> = fleet.hosts().map(|host| Arc::clone(&host.id)).collect();
                for host in hosts {
                    let some = fleet.sample(&host, 2).into_iter();
                    wanted.extend(some.map(|group| (Arc::clone(&host), group)));
                }
            }
        }
        let queries = wanted.iter().filter_map(|(host, group)| {
            let state = self.state();
            let mut of = state.hosts.iter();
            let (url, _) = of.find(|(_, it)| it.member.as_deref() == Some(host))?;
            Some((url.clone(), group_url(url, group, None)))
        });
        let queries: Vec<(Url, Url)> = queries.take(MAX_GROUP_QUERIES).collect();
        let answers = queries.iter().map(|(source, url)| async {
            let call = agent.client.get(url).within(wait);
            let view: Result<View, HttpError> =
                call.bearer(agent.connection.token.as_ref()).json().await;
            (source.clone(), view)
        });
        let answers = join_all(answers).await;
        // A search gets only the rest of a poll's time. If timeouts counted, a few slow polls would
        // use up all searches.
        let has_result = answers.iter().any(|(_, view)| {
            !matches!(
                view,
                Err(HttpError::TimedOut(_) | HttpError::ConnectTimedOut(_))
            )
        });
        if is_searching && has_result {
            self.state().count_search();
        }
        for (source, view) in answers {
            let Some(membership) = view.ok().and_then(|view| view.membership()) else {
                continue;
            };
            let reported = membership.members.iter().filter_map(|member| {
                let url = origin(member.api_address.as_deref()?).ok()?;
                may_follow(&source, &url).then_some(url)
            });
            let reported: Vec<Url> = reported.collect();
            if !self.state().add_host_addresses(reported) {
                self.refuse(&source, &GROUP_HOSTS);
            }
        }
    }
}

impl MultiGroupState {
    /// Makes the next polls search for the addresses that are missing.
    pub(super) const fn search_again(&mut self) {
        self.searches_left = SEARCHES;
    }

    const fn count_search(&mut self) {
        self.searches_left = self.searches_left.saturating_sub(1);
    }

    /// Whether to search now for the address of one of this many hosts.
    fn is_search_due(&self, hosts: usize) -> bool {
        let found = self
            .host_addresses
            .iter()
            .filter_map(|url| self.hosts.get(url)?.member.as_ref());
        self.searches_left > 0 && found.collect::<BTreeSet<_>>().len() < hosts
    }

    /// Adds addresses of hosts. At the limit, they replace addresses where no host answers. Returns
    /// false if there is no room.
    fn add_host_addresses(&mut self, reported: Vec<Url>) -> bool {
        for url in reported {
            if self.host_addresses.contains(&url) {
                continue;
            }
            if self.host_addresses.len() >= GROUP_HOSTS.most_usize() {
                let answers = |url: &Url| {
                    let known = self.hosts.get(url);
                    known.is_some_and(|known| known.member.is_some() && !known.silent)
                };
                let Some(silent) = self
                    .host_addresses
                    .iter()
                    .find(|url| !answers(url))
                    .cloned()
                else {
                    return false;
                };
                self.host_addresses.remove(&silent);
                self.hosts.remove(&silent);
            }
            // The host may have answered at a seed first. Poll this address again, so that it
            // replaces the seed, which may be a load balancer.
            if let Some(known) = self.hosts.get_mut(&url) {
                known.alias = false;
            }
            self.host_addresses.insert(url);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::{super::KnownHost, MultiGroupState, Url};

    #[test]
    fn polls_alias_again_when_hosts_report_it() {
        let own = Url::parse("http://10.0.0.1:7000").unwrap();
        let alias = KnownHost {
            member: Some("host-1".to_owned()),
            alias: true,
            ..KnownHost::default()
        };
        let mut state = MultiGroupState::default();
        state.hosts.insert(own.clone(), alias);
        assert!(state.add_host_addresses(vec![own.clone()]));
        assert!(!state.hosts[&own].alias);
    }
}
