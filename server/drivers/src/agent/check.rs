//! `quorate check`: whether each seed is reachable and trusted, accepts the credentials, and is an
//! agent.

use futures::future::join_all;
use quorate_driver_api::Diagnosis;
use url::Url;

use super::{
    Agent,
    answers::{Identity, View},
    group_list::fetch_groups,
    probe::{GROUP, api_url, identity},
};
use crate::{
    common::check::{failed, fine, http_error},
    http::{RequestError, address_of},
};

pub(super) async fn check(agent: &Agent) -> Vec<Diagnosis> {
    let seeds: Vec<Url> = agent.memory().address_book.seeds().to_vec();
    let results = join_all(seeds.iter().map(|seed| check_seed(agent, seed))).await;
    let mut lines: Vec<Diagnosis> = seeds
        .iter()
        .zip(&results)
        .flat_map(|(seed, found)| lines(seed, found))
        .collect();
    if seeds.is_empty() {
        lines.push(failed(
            "no-seeds",
            "No address is configured.".to_owned(),
            "Give `seeds`.",
        ));
    }
    lines
}

/// The identity, and the view of the default group. A program with many groups may have no group of
/// that name.
type SeedResult = Result<(Identity, Option<View>), RequestError>;

async fn check_seed(agent: &Agent, seed: &Url) -> SeedResult {
    let token = agent.connection.token.as_ref();
    let wait = agent.connection.status_timeout;
    let identity = identity(&agent.client, token, seed, wait).await?;
    let call = agent
        .client
        .get(&api_url(seed, &format!("groups/{GROUP}")))
        .within(wait);
    match call.bearer(token).json().await {
        Ok(view) => Ok((identity, Some(view))),
        Err(RequestError::Status { status: 404, .. }) => {
            fetch_groups(&agent.client, token, seed, None, wait).await?;
            Ok((identity, None))
        }
        Err(why) => Err(why),
    }
}

fn lines(seed: &Url, found: &SeedResult) -> Vec<Diagnosis> {
    let address = address_of(seed);
    let mut lines = vec![seed_line(&address, found).of_seed(&address)];
    if let Ok((identity, _)) = found {
        lines.extend(missing_right(&address, identity));
    }
    lines
}

fn seed_line(address: &str, found: &SeedResult) -> Diagnosis {
    match found {
        Ok((_, Some(view))) if view.is_outside_cluster() => failed(
            "outside",
            format!("{address} is running but does not belong to a cluster."),
            "Use the address of a member.",
        ),
        Ok((identity, _)) => {
            let program = identity
                .program
                .as_deref()
                .unwrap_or(&identity.implementation);
            let text = format!("{address} responds as {} of {program}.", identity.member);
            fine("reached", text)
        }
        Err(RequestError::Status { status: 404, .. }) => failed(
            "not-an-agent",
            format!("{address} responds, but is not an agent."),
            "Check the port. The agent may use another port than the program.",
        ),
        Err(why) => http_error(address, why),
    }
}

fn missing_right(address: &str, identity: &Identity) -> Option<Diagnosis> {
    let may = identity.rights.iter().any(|right| right == "change");
    let text = format!("The token for {address} allows reading but no changes.");
    (!may).then(|| {
        failed(
            "missing-right",
            text,
            "Configure a token that allows changes.",
        )
    })
}
