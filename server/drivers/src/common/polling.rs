//! One complete poll: calls all nodes at once, then reads what only the leader has, and polls nodes that were
//! just found. The whole poll has a deadline, and a slow node delays only its own response.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use quorate_driver_api::Depth;
use quorate_model::{Answer, MemberId, Observation, Step};
use url::Url;

use super::{
    backend::{Backend, Node, State},
    node::{NodeResponse, NodeStatus, differing_members, find_leader, may_be_outvoted, own},
    observation,
    pulse::has_time,
    replacement::Replacement,
};

/// The second round begins when all that answered the last poll have answered, but no later than
/// this. Otherwise a frozen node would delay the reading of the leader's index, and all other
/// members would seem to lag.
const FIRST_ROUND: Duration = Duration::from_millis(250);
/// A membership change reaches all members within this time. Differences that last longer are
/// reported.
const REPLICATION_TIME: Duration = Duration::from_millis(40);

/// Polls the cluster once.
pub(crate) async fn poll<B: Backend>(backend: &B, deadline: Duration) -> Observation {
    let (responses, details) = read(backend, Instant::now() + deadline).await;
    let state = backend.cluster().state();
    observation::build(backend, &state, &responses, details.as_ref())
}

/// Reads everything, and updates the state.
pub(super) async fn read<B: Backend>(backend: &B, until: Instant) -> Responses<B> {
    let (mut responses, mut details) = collect_responses(backend, until).await;
    if learn_recipients(backend, &mut responses, details.as_ref()) && has_time(until) {
        (responses, details) = collect_responses(backend, until).await;
        learn_recipients(backend, &mut responses, details.as_ref());
    }
    recheck_differing_views(backend, &mut responses, until).await;
    if let (Some(details), Some(url)) = (&details, leader_url(backend, &responses))
        && let Some(leader) = responses.iter_mut().find(|node| node.url == url)
    {
        B::update_leader(leader, details);
    }
    let mut state = backend.cluster().state();
    state.replacement = Replacement::detect(state.cluster_id.as_deref(), &responses);
    learn(backend, &mut state, &mut responses, details.as_ref());
    drop(state);
    (responses, details)
}

/// Returns whether a node that got no credential in this poll would get it now, for example a member that has just joined.
fn learn_recipients<B: Backend>(
    backend: &B,
    responses: &mut [Node<B>],
    details: Option<&B::LeaderDetails>,
) -> bool {
    let mut state = backend.cluster().state();
    learn(backend, &mut state, responses, details);
    let known = state.known_cluster();
    state.recipients.learn(&known, responses);
    let leader = find_leader(&own(responses, known.cluster_id.as_deref()));
    state.recipients.set_leaderless(leader.is_none());
    state.recipients.allows_any_withheld(&known, responses)
}

/// A poll of a backend whose nodes report everything in one response, so that it needs no [`Backend`]: polls
/// all `targets`, then those that the responses have added. Each target has what is expected there.
pub(crate) async fn poll_nodes<Expected, S, F: Future<Output = NodeResponse<S>>>(
    targets: impl Fn() -> Vec<(Url, Expected)>,
    probe: impl Fn(Url, Expected) -> F,
    learn: impl Fn(&[NodeResponse<S>]),
) -> Vec<NodeResponse<S>> {
    let mut responses: Vec<NodeResponse<S>> = Vec::new();
    for _ in 0..2 {
        let probes: Vec<F> = targets()
            .into_iter()
            .filter(|(url, _)| responses.iter().all(|response| response.url != *url))
            .map(|(url, expected)| probe(url, expected))
            .collect();
        if probes.is_empty() {
            break;
        }
        responses.extend(join_all(probes).await);
        learn(&responses);
    }
    responses
}

/// The leader that `step` was decided on, and its address. Polls again if that is unknown, for
/// example after a restart of Quorate.
pub(crate) async fn leader_of<B: Backend>(backend: &B, step: &Step) -> Option<(MemberId, Url)> {
    let known = backend.cluster().state().leader_of(step);
    if known.is_some() {
        return known;
    }
    poll(backend, backend.cluster().status_timeout * 2).await;
    backend.cluster().state().leader_of(step)
}

/// The responses of all nodes, and the leader's data.
pub(super) type Responses<B> = (Vec<Node<B>>, Option<<B as Backend>::LeaderDetails>);

async fn collect_responses<B: Backend>(backend: &B, until: Instant) -> Responses<B> {
    let (targets, last_answered, deciding_seeds) = {
        let state = backend.cluster().state();
        let targets = state.address_book.targets(state.membership.as_ref());
        let seeds = state.address_book.seeds();
        let deciding_seeds = state.cluster_id.is_none().then(|| seeds.to_vec());
        (targets, state.answered.clone(), deciding_seeds)
    };
    let polled: BTreeSet<Url> = targets.iter().map(|(url, _)| url.clone()).collect();
    let mut pending: FuturesUnordered<_> = targets
        .into_iter()
        .map(|(url, expected)| probe(backend, url, expected, until))
        .collect();
    let mut responses = Vec::new();
    let soon = tokio::time::sleep(FIRST_ROUND);
    tokio::pin!(soon);
    while !pending.is_empty() {
        // The second round settles the cluster's ID, and the fastest seed may belong to another cluster.
        let is_decided = deciding_seeds
            .as_ref()
            .is_none_or(|seeds| !may_be_outvoted(&responses, seeds));
        if is_decided && have_all_answered(&responses, &last_answered) {
            break;
        }
        tokio::select! {
            Some(node) = pending.next() => responses.push(node),
            () = &mut soon, if is_decided && !responses.is_empty() => break,
        }
    }
    let second = second_round(backend, responses, &polled, until);
    let (late, (mut responses, mut details)) = tokio::join!(pending.collect::<Vec<_>>(), second);
    responses.extend(late);
    if details.is_none()
        && let Some(url) = leader_url(backend, &responses)
    {
        // The second round may have had no node of this cluster to refresh from.
        let wait = backend.cluster().wait(until);
        (details, ()) = tokio::join!(
            backend.leader_details(&url, wait),
            backend.refresh(&url, wait)
        );
        let polled = responses.iter().map(|node| node.url.clone()).collect();
        probe_new_nodes(backend, &mut responses, details.as_ref(), &polled, until).await;
    }
    (responses, details)
}

/// Renews the credentials, queries the leader, and polls nodes that are not in `polled`.
async fn second_round<B: Backend>(
    backend: &B,
    mut responses: Vec<Node<B>>,
    polled: &BTreeSet<Url>,
    until: Instant,
) -> Responses<B> {
    let cluster = backend.cluster();
    let again = backend.renew_access(&responses, cluster.wait(until)).await;
    probe_again(backend, &mut responses, &again, until).await;
    learn(backend, &mut cluster.state(), &mut responses, None);
    let leader = leader_url(backend, &responses);
    let any_node = leader
        .clone()
        .or_else(|| answering_url(backend, &responses));
    let leader_details = async {
        match &leader {
            Some(url) => backend.leader_details(url, cluster.wait(until)).await,
            None => None,
        }
    };
    let refreshed = async {
        if let Some(url) = &any_node {
            backend.refresh(url, cluster.wait(until)).await;
        }
    };
    let (details, ()) = tokio::join!(leader_details, refreshed);
    probe_new_nodes(backend, &mut responses, details.as_ref(), polled, until).await;
    (responses, details)
}

/// Polls nodes that these responses revealed, except those in `polled`.
async fn probe_new_nodes<B: Backend>(
    backend: &B,
    responses: &mut Vec<Node<B>>,
    details: Option<&B::LeaderDetails>,
    polled: &BTreeSet<Url>,
    until: Instant,
) {
    let (targets, without_address) = {
        let mut state = backend.cluster().state();
        learn(backend, &mut state, responses, details);
        let targets = state.address_book.targets(state.membership.as_ref());
        (targets, without_address::<B>(&state, responses))
    };
    let new = targets.into_iter().filter(|(url, _)| !polled.contains(url));
    let new = new.map(|(url, expected)| probe(backend, url, expected, until));
    let any_node = leader_url(backend, responses).or_else(|| answering_url(backend, responses));
    let forwarded = async {
        match &any_node {
            Some(url) if !without_address.is_empty() => {
                let wait = backend.cluster().wait(until);
                backend.probe_through(url, &without_address, wait).await
            }
            _ => Vec::new(),
        }
    };
    let (new, forwarded) = tokio::join!(join_all(new), forwarded);
    responses.extend(new.into_iter().chain(forwarded));
}

/// Members without a known address that have not answered anywhere.
fn without_address<B: Backend>(state: &State<B>, responses: &[Node<B>]) -> Vec<MemberId> {
    let members = state
        .membership
        .iter()
        .flat_map(|membership| &membership.members);
    members
        .filter(|member| state.address_book.url_of(member).is_none())
        .filter(|member| !responses.iter().any(|node| node.id() == Some(&member.id)))
        .map(|member| member.id.clone())
        .collect()
}

/// A new membership reaches all members within milliseconds. So members whose views differ are
/// polled again, and only differences that remain are reported.
async fn recheck_differing_views<B: Backend>(
    backend: &B,
    responses: &mut [Node<B>],
    until: Instant,
) {
    let again: Vec<Url> = {
        let state = backend.cluster().state();
        let own = own(responses, state.cluster_id_among(responses).as_deref());
        let Some((current, unconfirmed)) = backend.current_membership(&state, &own) else {
            return;
        };
        let mut again = differing_members(&own, &current);
        again.extend(unconfirmed);
        if again.is_empty() {
            return;
        }
        again.extend(find_leader(&own).and_then(|leader| leader.id().cloned()));
        let due = responses
            .iter()
            .filter(|node| node.id().is_some_and(|id| again.contains(id)));
        due.map(|node| node.url.clone()).collect()
    };
    tokio::time::sleep(REPLICATION_TIME.min(until.saturating_duration_since(Instant::now()))).await;
    probe_again(backend, responses, &again, until).await;
}

/// Polls the nodes at `addresses` again.
async fn probe_again<B: Backend>(
    backend: &B,
    responses: &mut [Node<B>],
    addresses: &[Url],
    until: Instant,
) {
    let due = |node: &&mut Node<B>| addresses.contains(&node.url) && !B::Status::is_forwarded(node);
    let again = responses.iter_mut().filter(due).map(|node| async move {
        *node = probe(backend, node.url.clone(), node.expected.clone(), until).await;
    });
    join_all(again).await;
}

async fn probe<B: Backend>(
    backend: &B,
    url: Url,
    expected: Option<MemberId>,
    until: Instant,
) -> Node<B> {
    let cluster = backend.cluster();
    let probing = |wait| backend.probe(url.clone(), expected.clone(), wait);
    let mut response = cluster
        .timeouts
        .limit(
            &url,
            expected.as_ref(),
            Depth::Complete,
            cluster.wait(until),
            probing,
        )
        .await;
    if response.answered() && response.id().is_none() {
        response.confirmed_id = backend.identify(&url, cluster.wait(until)).await;
    }
    response.add_server_facts(backend.connections().server_facts(&url));
    response
}

/// The leader's own address, if it answered there. At that of a load balancer, the next call may reach
/// another member.
pub(super) fn leader_url<B: Backend>(backend: &B, responses: &[Node<B>]) -> Option<Url> {
    let state = backend.cluster().state();
    let id = state.cluster_id_among(responses);
    let own = own(responses, id.as_deref());
    let leader = find_leader(&own)?;
    let own_address = leader.id().and_then(|id| state.url_of(id));
    let is_there = |node: &&&Node<B>| {
        Some(&node.url) == own_address.as_ref() && node.answered() && node.id() == leader.id()
    };
    Some(own.iter().find(is_there).unwrap_or(&leader).url.clone())
}

/// The address of any node of the cluster that answered.
fn answering_url<B: Backend>(backend: &B, responses: &[Node<B>]) -> Option<Url> {
    let id = backend.cluster().state().cluster_id_among(responses);
    let own = own(responses, id.as_deref());
    let node = own.into_iter().find(|node| node.is_trusted())?;
    Some(node.url.clone())
}

fn have_all_answered<S>(responses: &[NodeResponse<S>], last_answered: &BTreeSet<Url>) -> bool {
    let answered: BTreeSet<&Url> = responses.iter().map(|node| &node.url).collect();
    !last_answered.is_empty() && last_answered.iter().all(|url| answered.contains(url))
}

/// Updates the state from the responses so far.
fn learn<B: Backend>(
    backend: &B,
    state: &mut State<B>,
    responses: &mut [Node<B>],
    details: Option<&B::LeaderDetails>,
) {
    backend.classify(state, responses);
    // The cluster may have reported the address of a seed only after the seed was called.
    for node in responses.iter_mut() {
        if state.address_book.is_shared(&node.url) && !B::Status::is_forwarded(node) {
            node.confirmed_id = None;
            node.expected = None;
        } else if node.id().is_none() {
            node.expected = state.address_book.member_at(&node.url);
        }
    }
    state.cluster_id = state.cluster_id_among(responses);
    let own = own(responses, state.cluster_id.as_deref());
    let confirmed = own
        .iter()
        .filter(|node| node.withheld.is_none() && !B::Status::is_forwarded(node));
    let confirmed: Vec<(MemberId, Url)> = confirmed
        .filter_map(|node| Some((node.confirmed_id.clone()?, node.url.clone())))
        .collect();
    state.address_book.learn_confirmed(&confirmed);
    let current = backend.current_membership(state, &own);
    let current = current.map(|(membership, _)| membership);
    backend.learn(state, &own, current.as_ref(), details);
    if current.is_some() {
        state.membership = current;
    }
    if let Some(leader) = find_leader(&own).and_then(NodeResponse::id) {
        state.leader = Some(leader.clone());
    }
    let silent = |node: &&Node<B>| matches!(node.answer, Answer::Silent(_));
    let answered = responses.iter().filter(|node| !silent(node));
    state.answered = answered.map(|node| node.url.clone()).collect();
}
