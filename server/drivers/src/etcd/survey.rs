//! What only each member's own pages show: which peers it reaches, its disk, and the options of its process.
//!
//! Members keep a connection to every peer, also between elections. So their metrics show each link as
//! they would use it, and Quorate needs no access to the peer ports.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use futures::future::join_all;
use quorate_model::{Blockage, MemberId, Note, Observation, ResponseStatus};
use serde::Deserialize;
use url::Url;

use super::{
    Etcd,
    disk::{Disk, Writes},
    heartbeats::{self, AllCounters, Counters, SilentPeers},
    pages::page,
    traffic::{label, series},
};
use crate::{common::metrics_page, http::Client};

/// A page of metrics has about 170 kB.
pub(super) const READ_EVERY: Duration = Duration::from_secs(5);
/// Members connect to a peer that has just started within this time.
const CONNECTS_WITHIN: Duration = Duration::from_secs(2);

/// The last reading of each member that responds to polls.
pub(super) type Survey = BTreeMap<MemberId, Reading>;

#[derive(Clone, Debug, Default)]
pub(super) struct Reading {
    cannot_reach: BTreeSet<MemberId>,
    /// Its page, or the leader's, was missing the last time, so other links may be broken too.
    is_incomplete: bool,
    /// Peers that it reports as active, and from which nothing arrives.
    silent_peers: BTreeSet<MemberId>,
    /// The reading with which the next one is compared.
    counters: Option<Counters>,
    /// The start of the process whose options were read.
    options_of: Option<String>,
    forces_new_cluster: bool,
    /// `None` unless it is set on the command line.
    election_timeout_ms: Option<u64>,
    disk: Disk,
    is_defragmenting: bool,
}

#[derive(Debug)]
struct Metrics {
    active_peers: BTreeSet<MemberId>,
    counters: Counters,
    process_start: Option<String>,
    writes: Option<Writes>,
    is_defragmenting: bool,
}

type AllMetrics = BTreeMap<MemberId, Metrics>;

/// `GET /debug/vars`
#[derive(Deserialize)]
pub(super) struct CommandLine {
    pub cmdline: Vec<String>,
}

struct Surveyor {
    client: Client,
    members: Vec<(MemberId, Url)>,
    wait: Duration,
}

impl Etcd {
    pub(super) fn renew_survey(&self, max_age: Duration) {
        let surveyor = self.surveyor();
        self.survey.renew(max_age, |last| surveyor.read(last));
    }

    /// Starts a survey that counts only the heartbeats from now on, which takes some seconds. Returns false
    /// if another survey is running.
    pub(super) fn watch_links(&self) -> bool {
        let surveyor = self.surveyor();
        self.survey.renew(Duration::ZERO, |mut last| async move {
            let metrics = surveyor.read_metrics().await;
            if metrics.len() > 2 {
                tokio::time::sleep(heartbeats::window(surveyor.members.len())).await;
            }
            for (id, own) in metrics {
                last.entry(id).or_default().counters = Some(own.counters);
            }
            surveyor.read(last).await
        })
    }

    fn surveyor(&self) -> Surveyor {
        let wait = self.cluster.status_timeout * 2;
        let mut members = self.cluster.state().answering_members();
        members.retain(|(_, url)| self.pages.get(url, "metrics", wait).is_ok());
        let client = self.pages.client.clone();
        Surveyor {
            client,
            members,
            wait,
        }
    }
}

impl Surveyor {
    async fn read(self, mut survey: Survey) -> Survey {
        survey.retain(|id, _| self.members.iter().any(|(member, _)| member == id));
        let mut metrics = self.read_metrics().await;
        let mut suspected = missing_links(&metrics);
        suspected.retain(|(from, to)| {
            self.members.iter().any(|(member, _)| member == to)
                && survey
                    .get(from)
                    .is_none_or(|known| !known.cannot_reach.contains(to))
        });
        let before = survey
            .iter()
            .filter_map(|(id, reading)| Some((id.clone(), reading.counters.clone()?)));
        let mut silent = silent_peers(&before.collect(), &metrics);
        let window = heartbeats::window(self.members.len());
        let is_known = |(id, peers): (&MemberId, &BTreeSet<MemberId>)| {
            survey
                .get(id)
                .is_some_and(|known| peers.is_subset(&known.silent_peers))
        };
        // A pause or the start of a peer looks the same once.
        if !silent.iter().all(is_known) {
            // etcd 3.4 closes such a connection meanwhile.
            for (id, peers) in &silent {
                suspected.extend(peers.iter().map(|peer| (id.clone(), peer.clone())));
            }
            let before = counters(&metrics);
            tokio::time::sleep(window).await;
            metrics = self.read_metrics().await;
            silent = silent_peers(&before, &metrics);
        } else if !suspected.is_empty() {
            tokio::time::sleep(CONNECTS_WITHIN).await;
            metrics = self.read_metrics().await;
        }
        update_links(&mut survey, &metrics, &suspected);
        update_silent_peers(&mut survey, &metrics, &silent, window);
        let has_leader = metrics.values().any(|own| own.counters.is_leader);
        for (id, reading) in &mut survey {
            reading.is_incomplete = !has_leader || !metrics.contains_key(id);
        }
        for (id, own) in &metrics {
            let reading = survey.entry(id.clone()).or_default();
            reading.is_defragmenting = own.is_defragmenting;
            if let Some(writes) = own.writes {
                reading.disk.update(writes);
            }
        }
        for (id, url) in &self.members {
            if let (Some(reading), Some(metrics)) = (survey.get_mut(id), metrics.get(id))
                && reading.options_of != metrics.process_start
            {
                let call = self.client.get(&page(url, "debug/vars")).within(self.wait);
                if let Ok(CommandLine { cmdline }) = call.json().await {
                    reading.forces_new_cluster =
                        cmdline.iter().any(|option| is_force_option(option));
                    reading.election_timeout_ms = election_timeout_ms(&cmdline);
                    reading.options_of.clone_from(&metrics.process_start);
                }
            }
        }
        survey
    }

    async fn read_metrics(&self) -> AllMetrics {
        let pages = self.members.iter().map(|(id, url)| async move {
            let asked = Instant::now();
            let call = self.client.get(&page(url, "metrics")).within(self.wait);
            let reply = call.send().await.ok()?.success().ok()?;
            Some((
                id.clone(),
                parse(std::str::from_utf8(&reply.body).ok()?, id, asked)?,
            ))
        });
        join_all(pages).await.into_iter().flatten().collect()
    }
}

/// `None` if the page is another member's, or says nothing about peers.
fn parse(page: &str, member: &MemberId, asked: Instant) -> Option<Metrics> {
    let own = series(page, "etcd_network_active_peers");
    let mut own = own
        .filter(|(labels, _)| label(labels, "Local") == Some(member.as_str()))
        .peekable();
    own.peek()?;
    // A peer that it has never reached has no series.
    let active = own
        .filter(|(_, value)| !value.is_zero())
        .take(quorate_limits::MEMBERS.most_usize());
    Some(Metrics {
        active_peers: active
            .filter_map(|(labels, _)| label(labels, "Remote"))
            .map(MemberId::from)
            .collect(),
        counters: Counters::parse(page, asked, Instant::now()),
        process_start: metrics_page::process_start(page),
        writes: Writes::parse(page),
        is_defragmenting: page
            .lines()
            .any(|line| line == "etcd_disk_defrag_inflight 1"),
    })
}

/// Pairs of running members of which the first does not reach the second.
fn missing_links(metrics: &AllMetrics) -> BTreeSet<(MemberId, MemberId)> {
    // One whose own page is missing runs if another member reaches it.
    let reached = metrics.values().flat_map(|own| &own.active_peers);
    let running: BTreeSet<&MemberId> = metrics.keys().chain(reached).collect();
    let mut missing = BTreeSet::new();
    for (from, own) in metrics {
        let unreached = running
            .iter()
            .copied()
            .filter(|to| *to != from && !own.active_peers.contains(*to));
        missing.extend(unreached.map(|to| (from.clone(), to.clone())));
    }
    missing
}

/// A link breaks if it is missing twice. It stays broken until its member reports it as active: a page
/// that cannot be read repairs nothing.
fn update_links(
    survey: &mut Survey,
    metrics: &AllMetrics,
    suspected: &BTreeSet<(MemberId, MemberId)>,
) {
    for (id, own) in metrics {
        let reading = survey.entry(id.clone()).or_default();
        reading
            .cannot_reach
            .retain(|peer| !own.active_peers.contains(peer));
    }
    for (from, to) in missing_links(metrics).intersection(suspected) {
        survey
            .entry(from.clone())
            .or_default()
            .cannot_reach
            .insert(to.clone());
    }
}

fn counters(metrics: &AllMetrics) -> AllCounters {
    metrics
        .iter()
        .map(|(id, own)| (id.clone(), own.counters.clone()))
        .collect()
}

fn silent_peers(before: &AllCounters, metrics: &AllMetrics) -> SilentPeers {
    let is_active = |from: &MemberId, to: &MemberId| {
        metrics
            .get(from)
            .is_some_and(|own| own.active_peers.contains(to))
    };
    heartbeats::silent_peers(before, &counters(metrics), is_active)
}

/// A peer stays silent until the member is judged again, or one of them leads: replication then shows
/// whether their link works.
fn update_silent_peers(
    survey: &mut Survey,
    metrics: &AllMetrics,
    silent: &SilentPeers,
    window: Duration,
) {
    let leads = |id: &MemberId| metrics.get(id).is_some_and(|own| own.counters.is_leader);
    for (id, own) in metrics {
        let reading = survey.entry(id.clone()).or_default();
        let is_judged = |peer: &MemberId| leads(id) || leads(peer) || silent.contains_key(id);
        reading.silent_peers.retain(|peer| !is_judged(peer));
        reading
            .silent_peers
            .extend(silent.get(id).into_iter().flatten().cloned());
        if reading
            .counters
            .as_ref()
            .is_none_or(|last| last.answered.elapsed() >= window)
        {
            reading.counters = Some(own.counters.clone());
        }
    }
}

/// Go accepts one dash or two, and these values for true.
fn is_force_option(option: &str) -> bool {
    let (name, value) = option.split_once('=').unwrap_or((option, "true"));
    matches!(name, "--force-new-cluster" | "-force-new-cluster")
        && matches!(value, "1" | "t" | "T" | "true" | "True" | "TRUE")
}

fn election_timeout_ms(cmdline: &[String]) -> Option<u64> {
    let mut words = cmdline.iter().flat_map(|option| option.splitn(2, '='));
    words.find(|word| matches!(*word, "--election-timeout" | "-election-timeout"))?;
    words.next()?.parse().ok()
}

/// How long this cluster may need for a change: an election, and some writes to its slowest disk.
pub(super) fn longest_change(survey: &Survey) -> Duration {
    let times = survey.values().map(|reading| {
        let election = Duration::from_millis(reading.election_timeout_ms.unwrap_or(0));
        election.saturating_add(
            reading
                .disk
                .slow_write()
                .unwrap_or_default()
                .saturating_mul(6),
        )
    });
    times.max().unwrap_or_default().min(Duration::from_secs(20))
}

pub(super) fn report(survey: &Survey, observation: &mut Observation) {
    for node in &mut observation.nodes {
        let (Some(reading), Some(says)) = (survey.get(&node.id), &mut node.says) else {
            continue;
        };
        let unreached: Vec<_> = reading
            .cannot_reach
            .union(&reading.silent_peers)
            .cloned()
            .collect();
        says.cannot_reach = (!reading.is_incomplete || !unreached.is_empty()).then_some(unreached);
        says.election_timeout_ms = reading.election_timeout_ms;
        says.slow_disk_ms = reading
            .disk
            .slow_write()
            .and_then(|time| time.as_millis().try_into().ok());
        let mean_write = reading.disk.mean_write().filter(|_| !reading.is_incomplete);
        says.disk_sync_us = mean_write.and_then(|time| time.as_micros().try_into().ok());
        // The reading may be older than the end of the defragmentation.
        if reading.is_defragmenting && node.response.status == Some(ResponseStatus::Timeout) {
            node.response.blockage = Some(Blockage::Defragmentation);
        }
        if reading.forces_new_cluster {
            let member = node.id.clone();
            observation.notes.push(Note::ForcesNewCluster { member });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `a` reports this value for its link to `b`, which reaches it.
    fn metrics(value: u8) -> AllMetrics {
        let page = format!(
            "etcd_network_active_peers{{Local=\"a\",Remote=\"b\"}} {value}\n\
             etcd_network_active_peers{{Local=\"b\",Remote=\"a\"}} 1\n"
        );
        let members = ["a", "b", "c"].map(MemberId::from).into_iter();
        members
            .filter_map(|id| Some((id.clone(), parse(&page, &id, Instant::now())?)))
            .collect()
    }

    #[test]
    fn link_is_broken_from_second_reading_until_active() {
        let mut survey = Survey::new();
        let none = BTreeSet::new();
        let mut broken_after = |metrics: AllMetrics, suspected| {
            update_links(&mut survey, &metrics, suspected);
            survey
                .values()
                .flat_map(|reading| &reading.cannot_reach)
                .count()
        };
        let suspected = missing_links(&metrics(0));
        assert_eq!(broken_after(metrics(0), &none), 0);
        assert_eq!(broken_after(metrics(1), &suspected), 0);
        assert_eq!(broken_after(metrics(0), &suspected), 1);
        assert_eq!(broken_after(AllMetrics::new(), &none), 1);
        assert_eq!(broken_after(metrics(1), &none), 0);
    }

    #[test]
    fn missing_page_hides_no_link_to_its_member() {
        let mut pages = metrics(1);
        if let Some(second) = pages.get_mut(&"b".into()) {
            second.active_peers.insert("c".into());
        }
        assert_eq!(missing_links(&pages), [("a".into(), "c".into())].into());
    }

    #[test]
    fn reads_election_timeout_in_both_forms() {
        for (line, expected) in [
            ("etcd --election-timeout=5000", Some(5_000)),
            ("etcd -election-timeout 2500 --name a", Some(2_500)),
            ("etcd --name 7", None),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            assert_eq!(election_timeout_ms(&words), expected, "{line}");
        }
    }

    #[test]
    fn disabled_force_option_is_harmless() {
        assert!(is_force_option("--force-new-cluster") && is_force_option("-force-new-cluster=1"));
        assert!(!is_force_option("--force-new-cluster=false"));
    }
}
