//! The cluster that the seeds in the configuration describe.
//!
//! `simulated:5:1` has five voters and a learner. Alternatively, each seed describes one member, the
//! leader first: `member:bao-1`, `member:bao-2?lag=1870`, `member:bao-3?dies`, `member:bao-4?learner`.
//! Any other seeds give three voters and a learner.

use std::time::Duration;

use quorate_model::{MemberId, Role};

use crate::SimulatedCluster;

/// The log of described members is as long as that of a cluster that has run for a while.
const LOG_LENGTH: u64 = 1_204_000;
/// How long a member that `dies` runs: long enough for Quorate to see it.
const LIFETIME: Duration = Duration::from_secs(3);

pub(super) fn cluster(seeds: &[String]) -> SimulatedCluster {
    let members: Vec<(&str, Vec<&str>)> = seeds.iter().filter_map(|seed| member(seed)).collect();
    if members.is_empty() {
        let (voters, learners) = seeds.first().and_then(|seed| sizes(seed)).unwrap_or((3, 1));
        return SimulatedCluster::healthy(voters.clamp(1, 99), learners.min(99));
    }
    let cluster = SimulatedCluster::of_members(members.iter().map(|(name, options)| {
        let is_learner = options.contains(&"learner");
        let role = if is_learner {
            Role::Learner
        } else {
            Role::Voter
        };
        (MemberId::from(*name), role)
    }));
    for (name, options) in members {
        if options.contains(&"dies") {
            tokio::spawn(kill_later(cluster.clone(), name.to_owned()));
        }
        let lag = options
            .iter()
            .find_map(|option| option.strip_prefix("lag="));
        if let Some(entries) = lag.and_then(|entries| entries.parse().ok()) {
            cluster.lag(name, entries);
        }
    }
    cluster.write(LOG_LENGTH);
    cluster
}

async fn kill_later(cluster: SimulatedCluster, name: String) {
    tokio::time::sleep(LIFETIME).await;
    cluster.kill(&name);
}

fn sizes(seed: &str) -> Option<(usize, usize)> {
    let (voters, learners) = seed.strip_prefix("simulated:")?.split_once(':')?;
    Some((voters.parse().ok()?, learners.parse().ok()?))
}

/// Name and options of the member that a seed describes.
fn member(seed: &str) -> Option<(&str, Vec<&str>)> {
    let member = seed.strip_prefix("member:")?;
    let (name, options) = member.split_once('?').unwrap_or((member, ""));
    Some((name, options.split('&').collect()))
}
