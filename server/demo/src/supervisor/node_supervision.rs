//! Stops and starts nodes on request, restarts dead ones, and replaces each removed node by a new spare.

use std::{fs, path::PathBuf, sync::Arc, time::Duration};

use tokio::{
    process::{Child, Command},
    time::{Instant, sleep},
};

use super::{
    DemoError, NodeLine, Shared,
    process::end,
    requests,
    roster::{NodeRole, RosterNode},
    token_file,
};
use crate::{identity::NodeIdentity, types::member_of};

/// Time limit for a node to listen.
const START_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Interval for checking the membership for removed nodes.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A node is wiped after it was missing in this many consecutive checks.
const MISSING_CHECKS: u32 = 2;

/// Starts a node's process and waits until it listens.
pub async fn spawn(shared: &Shared, entry: &RosterNode) -> Result<Child, DemoError> {
    let member = member_of(entry.id);
    let log = shared.options.data.join(format!("{member}.log"));
    requests::clear(shared, entry);
    let command = command(shared, entry, &log)?;
    let spawned = shared.spawner.spawn(command).await;
    let program = || shared.options.node_program.clone();
    let mut child = spawned.map_err(|source| DemoError::Spawn {
        program: program(),
        source,
    })?;
    let end = Instant::now() + START_TIMEOUT;
    loop {
        if let Some(line) = listening(shared, entry, child.id()).await {
            shared.change_roster(|roster| {
                if let Some(node) = roster.node(entry.id) {
                    node.started = true;
                }
            })?;
            shared.announce(line);
            return Ok(child);
        }
        let ended = child.try_wait().is_ok_and(|status| status.is_some());
        if ended || Instant::now() >= end {
            let _ = child.start_kill();
            let _ = child.wait().await;
            return Err(DemoError::Silent { member, log });
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn listening(shared: &Shared, entry: &RosterNode, pid: Option<u32>) -> Option<NodeLine> {
    let identity = NodeIdentity::read(&shared.dir(entry.id)).ok().flatten()?;
    let url = format!("http://{}", identity.address);
    let pid = pid?;
    let line = || NodeLine {
        id: member_of(entry.id),
        url: url.clone(),
        pid,
        spare: entry.role == NodeRole::Spare,
    };
    shared.agents.answers(&url).await.then(line)
}

fn command(shared: &Shared, entry: &RosterNode, log: &PathBuf) -> Result<Command, DemoError> {
    let refuse = |source| DemoError::Data {
        path: log.clone(),
        source,
    };
    let file = fs::File::options()
        .create(true)
        .append(true)
        .open(log)
        .map_err(refuse)?;
    let copy = file.try_clone().map_err(refuse)?;
    let mut command = Command::new(&shared.options.node_program);
    command
        .arg("demo-node")
        .arg("--dir")
        .arg(shared.dir(entry.id))
        .args(["--listen", "127.0.0.1:0"])
        .args(["--id", &entry.id.to_string()])
        .args(["--cluster-id", &shared.roster().cluster_id])
        .arg("--token-file")
        .arg(token_file(&shared.options.data))
        .args(["--parent", &std::process::id().to_string()])
        .stdout(file)
        .stderr(copy);
    if !entry.started {
        command.arg("--first-start");
    }
    Ok(command)
}

/// Restarts a node whenever its process ends, until the supervisor stops or the node is removed from the roster.
pub async fn supervise(shared: Arc<Shared>, id: u64, child: Child) {
    let mut child = child;
    let mut stop = shared.stop.subscribe();
    loop {
        let is_final = tokio::select! {
            _ = child.wait() => false,
            () = requests::wait_for_stop(&shared, id) => false,
            _ = stop.wait_for(|stop| *stop) => true,
            () = removed_from_roster(&shared, id) => true,
        };
        let _ = end(&mut child).await;
        if is_final {
            return;
        }
        tracing::warn!(member = %member_of(id), "node process exited");
        let next = tokio::select! {
            next = start_again(&shared, id) => next,
            _ = stop.wait_for(|stop| *stop) => None,
            () = removed_from_roster(&shared, id) => None,
        };
        match next {
            Some(next) => child = next,
            None => return,
        }
    }
}

/// Starts the node when it is due, until it runs.
async fn start_again(shared: &Shared, id: u64) -> Option<Child> {
    loop {
        requests::wait_for_start(shared, id).await;
        let entry = shared.roster().node(id).cloned()?;
        match spawn(shared, &entry).await {
            Ok(child) => return Some(child),
            Err(error) => tracing::error!(%error, "cannot restart node"),
        }
    }
}

async fn removed_from_roster(shared: &Shared, id: u64) {
    while shared.roster().node(id).is_some() {
        sleep(CHECK_INTERVAL / 2).await;
    }
}

/// Polls the membership. A spare that was added becomes a member; a removed member is stopped and wiped, and
/// a new spare with a new id replaces it.
pub async fn recycle_removed(shared: Arc<Shared>) {
    let mut stop = shared.stop.subscribe();
    let mut missing = std::collections::BTreeMap::<u64, u32>::new();
    let mut tasks = tokio::task::JoinSet::new();
    loop {
        tokio::select! {
            () = sleep(CHECK_INTERVAL) => {}
            _ = stop.wait_for(|stop| *stop) => break,
        }
        let Some(members) = members(&shared).await else {
            continue;
        };
        let nodes = shared.roster().nodes.clone();
        for node in nodes {
            let is_member = members.contains(&member_of(node.id));
            match node.role {
                NodeRole::Spare if is_member => became_member(&shared, node.id),
                NodeRole::Spare => {}
                _ if is_member => {
                    missing.remove(&node.id);
                }
                _ => {
                    let rounds = missing.entry(node.id).or_default();
                    *rounds = rounds.saturating_add(1);
                    if *rounds >= MISSING_CHECKS {
                        missing.remove(&node.id);
                        replace(&shared, node.id, &mut tasks).await;
                    }
                }
            }
        }
    }
    while tasks.join_next().await.is_some() {}
}

/// The members reported by the leader, unless a change is in progress.
async fn members(shared: &Shared) -> Option<Vec<String>> {
    let membership = shared.poll_leader().await?.membership;
    let settled = membership.committed && membership.configs.len() == 1;
    settled.then(|| {
        membership
            .members
            .into_iter()
            .map(|member| member.id)
            .collect()
    })
}

fn became_member(shared: &Shared, id: u64) {
    let noted = shared.change_roster(|roster| {
        if let Some(node) = roster.node(id) {
            node.role = NodeRole::Member;
        }
    });
    if let Err(error) = noted {
        tracing::error!(%error, "cannot record that a spare node became a member");
    }
    for line in shared
        .lines()
        .iter_mut()
        .filter(|line| line.id == member_of(id))
    {
        line.spare = false;
    }
}

async fn replace(shared: &Arc<Shared>, id: u64, tasks: &mut tokio::task::JoinSet<()>) {
    let mut fresh = None;
    let noted = shared.change_roster(|roster| {
        roster.nodes.retain(|node| node.id != id);
        fresh = Some(roster.add_node(NodeRole::Spare));
    });
    let (Ok(()), Some(fresh)) = (noted, fresh) else {
        return;
    };
    let pid = shared
        .lines()
        .iter()
        .find(|line| line.id == member_of(id))
        .map(|line| line.pid);
    shared.lines().retain(|line| line.id != member_of(id));
    tracing::info!(member = %member_of(id), ?pid, "node was removed from the cluster; stopped it and deleted its data");
    // Its supervision notices the removal from the roster and ends the process; only then its data is deleted.
    wipe(shared, id).await;
    match spawn(shared, &fresh).await {
        Ok(child) => {
            tasks.spawn(supervise(Arc::clone(shared), fresh.id, child));
        }
        Err(error) => tracing::error!(%error, "cannot start a new spare node"),
    }
}

/// Deletes a node's data after its process has exited: only then can its database file be opened.
async fn wipe(shared: &Shared, id: u64) {
    let dir = shared.dir(id);
    let end = Instant::now() + Duration::from_secs(8);
    while Instant::now() < end {
        if crate::Machine::open(&dir).is_ok() {
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    if let Err(error) = fs::remove_dir_all(&dir) {
        tracing::error!(%error, "cannot delete data of removed node");
    }
}
