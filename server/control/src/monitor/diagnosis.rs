//! What `quorate check` finds out about a cluster: the issues that the server would have after a
//! restart, and the driver's tests of what polls cannot know. Needs no running server, and only reads
//! the store.

use std::{path::Path, sync::Arc, time::Duration};

use futures::future::join_all;
use quorate_domain::{
    health::Memory,
    identity::ClusterIdentity,
    maintenance::{self, Stop},
};
use quorate_driver_api::{Depth, Diagnosis, Driver, LockError, PollContext, parse_origin};
use quorate_model::{
    ClusterName, ClusterView, Installation, Issue, IssueCode, Level, LockState, Member, MemberView,
    Membership, NodeReport, Note, Observation, ReasonCode, Severity,
};
use tokio::time::Instant;

use super::{
    ClusterMonitor,
    cluster_client::ClusterClient,
    clusters::ClusterSetup,
    join_rules::JoinRule,
    store::{SavedClusterState, read_states},
    watch::{DISCOVERY, POLL_TIMEOUT},
};
use crate::ControlError;

/// Some issues need several polls, or a state that lasts for up to 6 s.
const WATCH_TIME: Duration = Duration::from_secs(7);
/// How long to watch while it is undecided whether the data went back.
const LONGEST_WATCH_TIME: Duration = Duration::from_secs(12);
const POLL_PAUSE: Duration = Duration::from_secs(1);
/// One poll each for the seeds, the saved addresses, and the members that these have reported.
const COMPLETE_POLLS: usize = 3;

#[derive(Debug)]
pub struct Diagnoses {
    /// In the order of the setups.
    pub clusters: Vec<ClusterDiagnosis>,
    /// Why the clusters were judged without their saved state, although there may be one.
    pub saved_state_error: Option<ControlError>,
}

/// Each cause is either in `lines` or in `issues`.
#[derive(Debug)]
pub struct ClusterDiagnosis {
    pub lines: Vec<Diagnosis>,
    /// The failed tests of seeds that are no members, and that the server does not need.
    pub unused_seeds: Vec<Diagnosis>,
    /// Most urgent first.
    pub issues: Vec<Issue>,
    /// The last poll.
    pub observation: Observation,
    /// The leader may stop only after a transfer of leadership.
    pub is_transfer_required: bool,
    is_lock_denied: bool,
    memory: Memory,
    installations: Vec<Installation>,
}

impl ClusterDiagnosis {
    /// A monitor that has made the same polls, with the settings of `setup`.
    pub(crate) fn monitor(&self, setup: &ClusterSetup, is_read_only: bool) -> ClusterMonitor {
        let mut registration = setup.registration.clone();
        registration.read_only |= is_read_only;
        let client = ClusterClient::new(Arc::clone(&setup.driver));
        let rules = setup
            .join_allowed
            .iter()
            .filter_map(|rule| JoinRule::parse(rule));
        let saved = SavedClusterState {
            installations: self.installations.clone(),
            ..SavedClusterState::default()
        };
        let monitor =
            ClusterMonitor::new(registration, client, rules.collect(), setup.polling, saved);
        let mut state = monitor.state.write();
        state.observation = Some(self.observation.clone());
        state.memory = self.memory.clone();
        if self.is_lock_denied {
            state.work.lock = LockState::Denied;
        }
        drop(state);
        monitor
    }
}

/// Tests the seeds and watches each cluster for some seconds, starting from the state that the server
/// has saved in `data_dir`, if there is one. Changes nothing.
pub async fn diagnose(setups: &[ClusterSetup], data_dir: &Path) -> Diagnoses {
    let names: Vec<_> = setups
        .iter()
        .map(|setup| &setup.registration.name)
        .collect();
    let (states, saved_state_error) = match read_states(data_dir, &names).await {
        Ok(states) => (states, None),
        Err(error) => (Vec::new(), Some(error)),
    };
    let mut states = states.into_iter();
    let clusters = setups
        .iter()
        .map(|setup| diagnose_cluster(setup, states.next().unwrap_or_default()));
    Diagnoses {
        clusters: join_all(clusters).await,
        saved_state_error,
    }
}

/// The first of `names` under which the server has saved this cluster in `data_dir`.
///
/// # Errors
/// If the saved state cannot be read.
pub async fn saved_name_of(
    cluster: &ClusterIdentity,
    names: &[&ClusterName],
    data_dir: &Path,
) -> Result<Option<ClusterName>, ControlError> {
    let states = read_states(data_dir, names).await?;
    Ok(names.iter().zip(states).find_map(|(name, saved)| {
        let cluster_id = saved.summary.and_then(|summary| summary.cluster_id());
        let known = ClusterIdentity::of_membership(cluster_id, &saved.membership?);
        known.resembles(cluster).then(|| (*name).clone())
    }))
}

/// Watches a cluster, and then one of its groups, as [`diagnose`] does. Without a saved state, `members` are
/// the last known ones: nodes without a leader may report none.
pub(crate) async fn watch_without_server(
    setup: &ClusterSetup,
    data_dir: &Path,
    group: Option<&str>,
    members: &[Member],
) -> (ClusterMonitor, Option<ClusterMonitor>) {
    let states = read_states(data_dir, &[&setup.registration.name]).await;
    let mut saved = states
        .ok()
        .and_then(|states| states.into_iter().next())
        .unwrap_or_default();
    if saved.membership.is_none() && !members.is_empty() && setup.driver.groups().is_none() {
        saved.membership = Some(Membership::simple(members.to_vec()));
    }
    // The seeds may name only lost machines.
    let addresses: Vec<_> = members
        .iter()
        .filter_map(|member| member.api_address.as_deref())
        .filter_map(|address| address.parse().ok())
        .collect();

    let registration = setup.registration.clone();
    let client = ClusterClient::new(Arc::clone(&setup.driver)).with_seeds(setup.seeds.clone());
    let program = ClusterMonitor::new(registration, client, Vec::new(), setup.polling, saved);
    program.fall_back_to(addresses);
    watch(&program, setup.driver.as_ref(), |_, _| false).await;
    let Some((group, driver)) = group.and_then(|group| Some((group, setup.driver.group(group)?)))
    else {
        return (program, None);
    };
    let monitor =
        ClusterMonitor::of_group(&program, group, ClusterClient::new(Arc::clone(&driver)));
    watch(&monitor, driver.as_ref(), |_, _| false).await;
    (program, Some(monitor))
}

async fn diagnose_cluster(setup: &ClusterSetup, saved: SavedClusterState) -> ClusterDiagnosis {
    let has_saved_addresses = saved.addresses.is_some();
    let client = ClusterClient::new(Arc::clone(&setup.driver)).with_seeds(setup.seeds.clone());
    let registration = setup.registration.clone();
    let monitor = ClusterMonitor::new(registration, client, Vec::new(), setup.polling, saved);
    // The driver's tests poll too, and it would adopt the ID of whichever cluster responds.
    let context = monitor.take_poll_context();
    let mut lines = setup.driver.diagnose(&context).await;
    let has_good_seed = lines.iter().any(|line| line.ok && line.seed.is_some());
    let have_seeds_failed = !has_good_seed && lines.iter().any(|line| !line.ok);
    let reaches_nothing = |observation: &Observation| {
        let has_response = observation.nodes.iter().any(NodeReport::has_responded);
        have_seeds_failed && !(has_saved_addresses && has_response)
    };
    // The first poll does not use the saved addresses.
    let is_futile = |polls: usize, observation: &Observation| {
        polls > usize::from(has_saved_addresses) && reaches_nothing(observation)
    };
    let (observation, view) = watch(&monitor, setup.driver.as_ref(), is_futile).await;
    let is_unreachable = reaches_nothing(&observation);
    let is_transfer_required = is_transfer_required(&view);
    let is_lock_denied = !is_unreachable
        && !setup.registration.read_only
        && matches!(setup.driver.read_lock().await, Err(LockError::Denied));
    let has_expired = |issue: &Issue| {
        issue.code == IssueCode::CertificateExpires && issue.severity == Severity::Critical
    };
    // The test of a seed knows more about why it fails than a poll, except for a certificate's end.
    let issues = if is_unreachable && !view.issues.iter().any(has_expired) {
        Vec::new()
    } else {
        lines.retain(|line| line.ok || !has_issue(line, &observation));
        let answering = view.members.iter().filter(|member| member.answering);
        lines.extend(answering.map(member_line));
        view.issues
    };
    // Without saved addresses, the seeds are new, and one that fails may be a mistake.
    let are_members_saved = !context.addresses.urls().is_empty();
    let is_unused =
        |line: &Diagnosis| !line.ok && are_members_saved && is_of_non_member(line, &observation);
    let (unused_seeds, mut lines): (Vec<_>, Vec<_>) = lines.into_iter().partition(is_unused);
    if !has_good_seed && !unused_seeds.is_empty() {
        // Drivers test the credential only at a seed that responds.
        let context = monitor.take_poll_context();
        let context = PollContext {
            seeds: Some(context.addresses.urls()),
            ..context
        };
        lines.retain(|line| line.ok || line.seed.is_some());
        let tests = setup.driver.diagnose(&context).await;
        lines.extend(tests.into_iter().filter(|line| line.seed.is_none()));
    }
    ClusterDiagnosis {
        lines: merge_causes(lines),
        unused_seeds,
        issues,
        observation,
        is_transfer_required,
        is_lock_denied,
        memory: monitor.state.read().memory.clone(),
        installations: monitor.registration().hosts.installations.clone(),
    }
}

/// Whether a maintenance of the leader is refused if it may not make a transfer that is possible.
fn is_transfer_required(view: &ClusterView) -> bool {
    let stop = Stop {
        members: view.leader.member.as_slice(),
        may_transfer: false,
        ..Stop::default()
    };
    maintenance::transfer(view, stop.members).is_some()
        && maintenance::check(view, None, &stop)
            .checks
            .iter()
            .any(|check| check.level == Level::Refuse && check.code == ReasonCode::LeaderStays)
}

/// Polls until issues have had their time, or until `is_futile` after this many polls. Returns the
/// last poll and its view.
async fn watch(
    monitor: &ClusterMonitor,
    driver: &dyn Driver,
    is_futile: impl Fn(usize, &Observation) -> bool,
) -> (Observation, ClusterView) {
    let discovery_ends = Instant::now() + DISCOVERY;
    let mut first_judged: Option<Instant> = None;
    let mut polls = 0;
    loop {
        let began = Instant::now();
        let depth = if polls < COMPLETE_POLLS {
            Depth::Complete
        } else {
            Depth::Evidence
        };
        let context = monitor.take_poll_context();
        let observation = driver.poll(depth, &context, POLL_TIMEOUT).await;
        polls += 1;
        let is_discovering = first_judged.is_none() && began < discovery_ends;
        if let Some((observation, view)) = monitor.judge_without_saving(observation, is_discovering)
        {
            let is_undecided = monitor.state.read().memory.lineage.suspected.is_some();
            let time = if is_undecided {
                LONGEST_WATCH_TIME
            } else {
                WATCH_TIME
            };
            let end = *first_judged.get_or_insert(began) + time;
            if began >= end || is_futile(polls, &observation) {
                return (observation, view);
            }
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
}

/// Whether the poll has failed at the same seed, in a way that becomes an issue. A seed that is
/// silent and belongs to no member has none.
fn has_issue(line: &Diagnosis, observation: &Observation) -> bool {
    let Some(seed) = &line.seed else {
        return false;
    };
    let membership = observation.membership.as_ref();
    let has_failed = observation.nodes.iter().any(|node| {
        node.asked.as_ref() == Some(seed)
            && !node.answered()
            && membership.is_none_or(|membership| membership.member(&node.id).is_some())
    });
    has_failed
        || observation.notes.iter().any(|note| match note {
            Note::InvalidResponse { address, .. } => address == seed,
            Note::SourceFailed { source, .. } => source == seed,
            _ => false,
        })
}

/// Whether the poll has found the members, and none has the address of this line's seed.
fn is_of_non_member(line: &Diagnosis, observation: &Observation) -> bool {
    let (Some(seed), Some(membership)) = (&line.seed, &observation.membership) else {
        return false;
    };
    let is_member = |node: &NodeReport| {
        node.asked.as_ref() == Some(seed) && membership.member(&node.id).is_some()
    };
    parse_origin(seed).is_some()
        && !observation.membership_remembered
        && !observation.nodes.iter().any(is_member)
}

fn member_line(member: &MemberView) -> Diagnosis {
    Diagnosis {
        ok: true,
        code: "member-reached".to_owned(),
        text: format!("{} responds.", member.label()),
        hint: None,
        seed: None,
    }
}

/// Issues with the same code and the same remedy are one line, however many seeds have them.
fn merge_causes(lines: Vec<Diagnosis>) -> Vec<Diagnosis> {
    let mut merged: Vec<Diagnosis> = Vec::new();
    for line in lines {
        let same = merged
            .iter_mut()
            .find(|earlier| !earlier.ok && earlier.code == line.code && earlier.hint == line.hint);
        match same {
            Some(first) => first.text = format!("{} {}", first.text, line.text),
            None => merged.push(line),
        }
    }
    merged
}
