//! Finds seed addresses through DNS SRV records and Consul's catalog.
//!
//! Each source is queried repeatedly in the background. While it fails, its last good answer stays
//! in use, and an issue names the cause. A source only provides addresses to start from; the
//! cluster itself always decides who its members are.

mod error;

pub(crate) mod names;
mod seed;
mod source;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use error::SourceError;
use futures::future::join_all;
pub use names::DnsServer;
use quorate_driver_api::Diagnosis;
use quorate_limits::SEED_ADDRESSES;
use quorate_model::{DiscoveredNode, Note, Observation};
pub use seed::{Seed, SeedError};
use source::{SeedSource, SourceAnswer};
use tokio::{sync::watch, task::AbortHandle, time::timeout};
use url::Url;

use crate::{
    ConnectError, ConnectionSettings,
    common::check::{failed, fine},
    http::{address_of, origin, plain_http},
};

/// How long the first poll waits for the first answers of the sources.
const FIRST_ANSWERS_TIMEOUT: Duration = Duration::from_millis(400);

/// One configured seed, in the order of the configuration.
enum SeedEntry {
    Fixed(Url),
    Source(SeedSource),
}

/// The sources among the seeds of one cluster. They are queried until this is dropped.
pub(crate) struct SeedSources {
    shared: Arc<Shared>,
    tasks: Vec<AbortHandle>,
}

struct Shared {
    entries: Vec<SeedEntry>,
    states: Mutex<SourceStates>,
    /// How many sources have been queried at least once.
    queried: watch::Sender<usize>,
}

/// The state of each entry. Fixed addresses never change.
struct SourceStates {
    each: Vec<SourceState>,
    /// The seeds for the next poll.
    current: Vec<Url>,
}

#[derive(Clone, Default)]
struct SourceState {
    /// From the last good answer.
    addresses: Vec<Url>,
    zones: BTreeMap<Url, String>,
    error: Option<SourceError>,
    queried: bool,
}

impl SeedSources {
    /// Removes the sources from the seeds of `connection`, and starts to query them. `None` if there are none;
    /// otherwise Tokio must be running.
    ///
    /// # Errors
    /// If a seed is invalid.
    pub(crate) fn take_from(
        connection: &mut ConnectionSettings,
    ) -> Result<Option<Self>, ConnectError> {
        if !connection.seeds.iter().any(|seed| Seed::is_source(seed)) {
            return Ok(None);
        }
        let seeds: Vec<Seed> = connection
            .seeds
            .iter()
            .map(|seed| Seed::parse(seed))
            .collect::<Result<_, _>>()?;
        let resolver = connection.lookups.resolver;
        connection.lookups.are_local = seeds.iter().all(|seed| seed.is_local(resolver));
        let mut entries = Vec::new();
        for seed in seeds {
            entries.push(match seed {
                Seed::Address(url) => SeedEntry::Fixed(url),
                seed => SeedEntry::Source(SeedSource::new(seed, connection)?),
            });
        }
        connection.seeds.retain(|seed| !Seed::is_source(seed));
        Ok(Some(Self::start(entries)))
    }

    fn start(entries: Vec<SeedEntry>) -> Self {
        let state = |entry: &SeedEntry| match entry {
            SeedEntry::Fixed(url) => SourceState {
                addresses: vec![url.clone()],
                queried: true,
                ..SourceState::default()
            },
            SeedEntry::Source(_) => SourceState::default(),
        };
        let each: Vec<SourceState> = entries.iter().map(state).collect();
        let states = SourceStates {
            current: merge_addresses(&each),
            each,
        };
        let shared = Arc::new(Shared {
            states: Mutex::new(states),
            queried: watch::Sender::new(0),
            entries,
        });
        let sources = 0..shared.entries.len();
        let tasks = sources
            .filter(|at| matches!(shared.entries.get(*at), Some(SeedEntry::Source(_))))
            .map(|at| tokio::spawn(follow(Arc::clone(&shared), at)).abort_handle())
            .collect();
        Self { shared, tasks }
    }

    /// Waits until every source has been queried once, for a part of a poll's `deadline`.
    pub(crate) async fn wait_for_first_answers(&self, deadline: Duration) {
        let most = FIRST_ANSWERS_TIMEOUT.min(deadline / 3);
        let sources = self.tasks.len();
        let mut queried = self.shared.queried.subscribe();
        let _late = timeout(most, queried.wait_for(|queried| *queried >= sources)).await;
    }

    /// The fixed seeds and the addresses from the sources; `None` until there is one.
    pub(crate) fn seeds(&self) -> Option<Vec<Url>> {
        Some(self.shared.states().current.clone()).filter(|seeds| !seeds.is_empty())
    }

    /// What is wrong with the sources.
    pub(crate) fn notes(&self) -> Vec<Note> {
        self.shared.notes()
    }

    /// Adds the nodes that the sources list, and the zones of members.
    pub(crate) fn add_discovered(&self, observation: &mut Observation) {
        let nodes = self.shared.discovered_nodes();
        observation.notes.push(Note::Discovered { nodes });
        let Some(membership) = &mut observation.membership else {
            return;
        };
        let states = self.shared.states();
        for member in membership
            .members
            .iter_mut()
            .filter(|member| member.zone.is_none())
        {
            let url = member
                .api_address
                .as_deref()
                .and_then(|address| origin(address).ok());
            member.zone = url.and_then(|url| states.zone_of(&url));
        }
    }

    /// Queries each source now, and reports its answer.
    pub(crate) async fn diagnose(&self) -> Vec<Diagnosis> {
        let entries = self.shared.entries.iter().enumerate();
        let sources = entries.filter_map(|(at, entry)| match entry {
            SeedEntry::Source(source) => {
                Some(async move { (at, source, source.query(None).await) })
            }
            SeedEntry::Fixed(_) => None,
        });
        let mut lines = Vec::new();
        for (at, source, found) in join_all(sources).await {
            lines.push(line(source, &found));
            self.shared.learn(at, found);
        }
        lines
    }
}

impl Drop for SeedSources {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

/// Queries one source for as long as the driver exists.
async fn follow(shared: Arc<Shared>, at: usize) {
    let Some(SeedEntry::Source(source)) = shared.entries.get(at) else {
        return;
    };
    let mut failures = 0;
    let mut since = None;
    loop {
        let began = Instant::now();
        let found = source.query(since).await;
        failures = if found.is_ok() { 0 } else { failures + 1 };
        let pause = match &found {
            Ok(found) => found.pause(since, began.elapsed()),
            Err(_) => source::pause(failures),
        };
        // An index that went backwards belongs to a rebuilt catalog, so start over.
        let index = found.as_ref().ok().and_then(|found| found.index);
        since = index.filter(|index| since.is_none_or(|before| *index >= before));
        shared.learn(at, found);
        tokio::time::sleep(pause).await;
    }
}

impl Shared {
    /// Never hold the lock across an await.
    fn states(&self) -> MutexGuard<'_, SourceStates> {
        self.states.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stores an answer or an error, and updates the seeds.
    fn learn(&self, at: usize, found: Result<SourceAnswer, SourceError>) {
        let mut states = self.states();
        let Some(state) = states.each.get_mut(at) else {
            return;
        };
        let first = !std::mem::replace(&mut state.queried, true);
        match found {
            Ok(found) => {
                state.addresses = found.addresses;
                state.zones = found.zones;
                state.error = None;
            }
            Err(error) => state.error = Some(error),
        }
        if first {
            self.queried.send_modify(|queried| *queried += 1);
        }
        let addresses = merge_addresses(&states.each);
        if addresses != states.current && !addresses.is_empty() {
            let reported: Vec<String> = addresses.iter().map(address_of).collect();
            tracing::info!(seeds = reported.join(", "), "seeds changed");
            states.current = addresses;
        }
    }

    /// The last answer of a failing source may list an address that now belongs to someone else.
    fn discovered_nodes(&self) -> Vec<DiscoveredNode> {
        let states = self.states();
        let is_listed = |url: &&Url| {
            self.entries.iter().zip(&states.each).any(|(entry, state)| {
                matches!(entry, SeedEntry::Source(_))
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

    fn notes(&self) -> Vec<Note> {
        let states = self.states();
        let mut notes = Vec::new();
        for (entry, state) in self.entries.iter().zip(&states.each) {
            let SeedEntry::Source(source) = entry else {
                continue;
            };
            notes.extend(source.query_url().and_then(plain_http));
            if let Some(error) = &state.error {
                notes.push(Note::SourceFailed {
                    source: source.to_string(),
                    why: error.to_string(),
                    hint: error.hint().to_owned(),
                    kept: u64::try_from(state.addresses.len()).unwrap_or(u64::MAX),
                });
            }
        }
        notes
    }
}

impl SourceStates {
    /// A member keeps its zone while the source fails.
    fn zone_of(&self, url: &Url) -> Option<String> {
        self.each
            .iter()
            .find_map(|state| state.zones.get(url))
            .cloned()
    }
}

/// All addresses in the order of the configuration, without duplicates.
fn merge_addresses(each: &[SourceState]) -> Vec<Url> {
    let mut addresses: Vec<Url> = Vec::new();
    for url in each.iter().flat_map(|state| &state.addresses) {
        if addresses.len() < SEED_ADDRESSES.most_usize() && !addresses.contains(url) {
            addresses.push(url.clone());
        }
    }
    addresses
}

fn line(source: &SeedSource, found: &Result<SourceAnswer, SourceError>) -> Diagnosis {
    match found {
        Ok(found) => {
            let addresses: Vec<String> = found.addresses.iter().map(address_of).collect();
            let again = match found.index {
                Some(_) => "updated immediately".to_owned(),
                None => format!("updated every {} s", found.valid_for.as_secs()),
            };
            let text = format!("{source} returns {} ({again}).", addresses.join(", "));
            fine("source-answers", text)
        }
        Err(error) => {
            let text = format!("Cannot discover members with {source}: {error}.");
            failed(error.code(), text, error.hint()).of_seed(source.to_string())
        }
    }
}

/// `host` and `port` as the origin of a member's API.
fn address(scheme: &str, host: &str, port: u16) -> Option<Url> {
    let host = host.trim_end_matches('.');
    let text = if host.contains(':') {
        format!("{scheme}://[{host}]:{port}")
    } else {
        format!("{scheme}://{host}:{port}")
    };
    (port != 0).then(|| origin(&text).ok()).flatten()
}

#[cfg(test)]
mod tests;
