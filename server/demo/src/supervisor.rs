//! Starts, supervises and stops the processes of the demo cluster.
//!
//! It uses the nodes only as an operator would: over HTTP, through their agents.

mod agents;
mod node_supervision;
mod process;
mod requests;
mod roster;

use std::{
    fmt,
    fs::{File, TryLockError},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use agents::Agents;
use process::ProcessSpawner;
use quorate_agent_openraft::wire::{GroupView, Role};
pub use requests::{ANY_SPARE, Request};
use roster::{NodeRole, Roster, RosterNode};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
};

use crate::{
    client,
    identity::{random_hex, replace},
    node::create_private,
    types::member_of,
};

/// Time limit for forming the whole cluster.
const FORM_TIMEOUT: Duration = Duration::from_secs(60);
/// Enough to see the log grow. Each write costs every member a sync and three transactions.
const WRITES_PER_SECOND: u32 = 1;

/// Options of a demo cluster.
#[derive(Clone, Debug)]
pub struct Options {
    /// The data folder. A second run on the same folder restarts the same cluster and ignores the three
    /// numbers below.
    pub data: PathBuf,
    pub voters: u32,
    pub learners: u32,
    /// Running nodes that are not members yet, available to be added.
    pub spares: u32,
    /// Delay before a dead node is restarted; zero: only on request.
    pub restart_after: Duration,
    /// The program whose hidden subcommand `demo-node` calls [`crate::node::run`].
    pub node_program: PathBuf,
}

#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    #[error("a demo cluster needs at least one voter")]
    NoVoters,
    #[error("cannot use {path}")]
    Data {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("another demo already runs in {path}")]
    AlreadyRunning { path: PathBuf },
    #[error("cannot start {program}")]
    Spawn {
        program: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("{member} did not start; see its log {log}")]
    Silent { member: String, log: PathBuf },
    #[error("the cluster did not form: {0}")]
    Form(String),
    #[error("cannot create an HTTP client")]
    Client(#[source] std::io::Error),
}

/// One printed line about a running node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeLine {
    pub id: String,
    pub url: String,
    pub pid: u32,
    pub spare: bool,
}

impl fmt::Display for NodeLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}  {}  pid {}", self.id, self.url, self.pid)?;
        if self.spare {
            f.write_str("  spare")
        } else {
            Ok(())
        }
    }
}

/// The leader, and the members that it reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    pub node: NodeLine,
    pub term: u64,
    /// The other voters.
    pub followers: Vec<String>,
    pub learners: Vec<String>,
}

/// A running demo cluster. Stopping it ends its processes; if this process dies first, the system ends them.
pub struct Demo {
    shared: Arc<Shared>,
    announcements: Mutex<Option<mpsc::UnboundedReceiver<NodeLine>>>,
    tasks: JoinSet<()>,
}

/// State shared by the supervisor's tasks.
struct Shared {
    options: Options,
    token: String,
    agents: Agents,
    spawner: ProcessSpawner,
    roster: Mutex<Roster>,
    lines: Mutex<Vec<NodeLine>>,
    announce: mpsc::UnboundedSender<NodeLine>,
    leadership: watch::Sender<Option<Leadership>>,
    stop: watch::Sender<bool>,
    /// Prevents a second supervisor, which would start each node twice and overwrite the roster.
    _lock: File,
}

impl Demo {
    /// Starts the nodes, forms the cluster if it is new, and waits for a leader.
    ///
    /// # Errors
    /// If a node does not start or the cluster does not form; all started processes have then ended.
    pub async fn start(options: Options) -> Result<Self, DemoError> {
        let (announce, announcements) = mpsc::unbounded_channel();
        let shared = Arc::new(Shared::prepare(options, announce)?);
        let mut demo = Self {
            shared,
            announcements: Mutex::new(None),
            tasks: JoinSet::new(),
        };
        if let Err(error) = demo.bring_up().await {
            demo.stop().await;
            return Err(error);
        }
        // `lines()` returns the lines so far; the channel only reports new ones.
        let mut announcements = announcements;
        while announcements.try_recv().is_ok() {}
        *demo
            .announcements
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = Some(announcements);
        let shared = Arc::clone(&demo.shared);
        demo.tasks.spawn(node_supervision::recycle_removed(shared));
        Ok(demo)
    }

    async fn bring_up(&mut self) -> Result<(), DemoError> {
        let entries = self.shared.roster().nodes.clone();
        for entry in entries {
            let child = node_supervision::spawn(&self.shared, &entry).await?;
            self.tasks.spawn(node_supervision::supervise(
                Arc::clone(&self.shared),
                entry.id,
                child,
            ));
        }
        let formed = tokio::time::timeout(FORM_TIMEOUT, self.shared.form()).await;
        formed.unwrap_or_else(|_| Err(DemoError::Form("no leader in time".to_owned())))
    }

    /// The running nodes, members first.
    #[must_use]
    pub fn lines(&self) -> Vec<NodeLine> {
        let mut lines = self.shared.lines().clone();
        lines.sort_by_key(|line| (line.spare, crate::types::id_of(&line.id)));
        lines
    }

    /// Lines of nodes that are restarted or created from now on. `None` for the second call.
    pub fn announcements(&self) -> Option<mpsc::UnboundedReceiver<NodeLine>> {
        self.announcements
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
    }

    /// Who leads, according to the nodes themselves; `None` while no leader has a majority.
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Option<Leadership>> {
        self.shared.leadership.subscribe()
    }

    /// The bearer token of every agent; also in the file [`Demo::token_file`].
    #[must_use]
    pub fn token(&self) -> &str {
        &self.shared.token
    }

    #[must_use]
    pub fn token_file(&self) -> PathBuf {
        token_file(&self.shared.options.data)
    }

    /// The data folder, with a folder for each node and the files of each [`Request`].
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.shared.options.data
    }

    /// Agent addresses of the members, for use as seeds.
    #[must_use]
    pub fn seeds(&self) -> Vec<String> {
        let lines = self.lines().into_iter();
        lines
            .filter(|line| !line.spare)
            .map(|line| line.url)
            .collect()
    }

    /// Stops every process, including frozen ones, within 10 s.
    pub async fn stop(mut self) {
        // Unlike `send`, this also reaches a task that has not subscribed yet.
        self.shared.stop.send_replace(true);
        while self.tasks.join_next().await.is_some() {}
    }
}

fn token_file(data: &Path) -> PathBuf {
    data.join("token")
}

impl Shared {
    fn prepare(
        options: Options,
        announce: mpsc::UnboundedSender<NodeLine>,
    ) -> Result<Self, DemoError> {
        if options.voters == 0 {
            return Err(DemoError::NoVoters);
        }
        let refuse = |source| DemoError::Data {
            path: options.data.clone(),
            source,
        };
        create_private(&options.data).map_err(refuse)?;
        let lock = lock(&options.data)?;
        let token = token(&options.data).map_err(refuse)?;
        let roster = Roster::open(&options).map_err(refuse)?;
        let http = client::client().map_err(DemoError::Client)?;
        let spawner = ProcessSpawner::start().map_err(refuse)?;
        Ok(Self {
            agents: Agents {
                http,
                token: token.clone(),
            },
            token,
            spawner,
            roster: Mutex::new(roster),
            lines: Mutex::default(),
            announce,
            leadership: watch::channel(None).0,
            stop: watch::channel(false).0,
            _lock: lock,
            options,
        })
    }

    fn roster(&self) -> std::sync::MutexGuard<'_, Roster> {
        self.roster.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lines(&self) -> std::sync::MutexGuard<'_, Vec<NodeLine>> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn dir(&self, id: u64) -> PathBuf {
        self.options.data.join(member_of(id))
    }

    /// Initializes the cluster with the voters if necessary, adds the learners, and waits for a leader.
    async fn form(&self) -> Result<(), DemoError> {
        let nodes = self.roster().nodes.clone();
        let of = |role: NodeRole| nodes.iter().filter(move |node| node.role == role);
        let formed = self.roster().formed;
        if !formed {
            let voters: Vec<(u64, String)> = of(NodeRole::Voter)
                .map(|node| (node.id, self.url(node)))
                .collect();
            self.agents
                .initialize(&voters)
                .await
                .map_err(DemoError::Form)?;
        }
        let members: Vec<String> = nodes
            .iter()
            .filter(|n| n.role != NodeRole::Spare)
            .map(|n| self.url(n))
            .collect();
        self.agents.wait_for_leader(&members).await;
        if !formed {
            for learner in of(NodeRole::Learner) {
                let url = self.url(learner);
                let added = self.agents.add_learner(&members, learner.id, &url).await;
                added.map_err(DemoError::Form)?;
            }
            self.change_roster(|roster| roster.formed = true)?;
        }
        self.agents.set_load(&members, WRITES_PER_SECOND).await;
        let leader = self.agents.wait_for_leader(&members).await;
        self.publish_leader(Some(&leader));
        Ok(())
    }

    /// The leader's view. Asks the other nodes only if the last leader has lost leadership.
    async fn poll_leader(&self) -> Option<GroupView> {
        let last = self.leadership.borrow().clone();
        let last: Vec<String> = last.into_iter().map(|member| member.node.url).collect();
        let mut leader = self.agents.leader(&last).await;
        if leader.is_none() {
            let all: Vec<String> = self.lines().iter().map(|line| line.url.clone()).collect();
            leader = self.agents.leader(&all).await;
        }
        self.publish_leader(leader.as_ref());
        leader
    }

    fn publish_leader(&self, view: Option<&GroupView>) {
        let leadership = view.and_then(|view| {
            let others = |role: Role| -> Vec<String> {
                let members = view.membership.members.iter();
                let others =
                    members.filter(|member| member.role == role && member.id != view.member);
                others.map(|member| member.id.clone()).collect()
            };
            let node = self
                .lines()
                .iter()
                .find(|line| line.id == view.member)
                .cloned();
            Some(Leadership {
                node: node?,
                term: view.term,
                followers: others(Role::Voter),
                learners: others(Role::Learner),
            })
        });
        self.leadership.send_replace(leadership);
    }

    fn url(&self, node: &RosterNode) -> String {
        let member = member_of(node.id);
        let line = self.lines().iter().find(|line| line.id == member).cloned();
        line.map(|line| line.url).unwrap_or_default()
    }

    fn change_roster(&self, change: impl FnOnce(&mut Roster)) -> Result<(), DemoError> {
        let mut roster = self.roster();
        change(&mut roster);
        let written = roster.write(&self.options.data);
        written.map_err(|source| DemoError::Data {
            path: self.options.data.clone(),
            source,
        })
    }

    /// Updates a node's line and notifies the receiver.
    fn announce(&self, line: NodeLine) {
        let mut lines = self.lines();
        lines.retain(|older| older.id != line.id);
        lines.push(line.clone());
        drop(lines);
        // The receiver may have been dropped.
        let _ = self.announce.send(line);
    }
}

/// The lock is held until this process exits; the nodes do not inherit it.
fn lock(data: &Path) -> Result<File, DemoError> {
    let refuse = |source| DemoError::Data {
        path: data.to_owned(),
        source,
    };
    let file = File::create(data.join("lock")).map_err(refuse)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(DemoError::AlreadyRunning {
            path: data.to_owned(),
        }),
        Err(TryLockError::Error(source)) => Err(refuse(source)),
    }
}

/// The cluster's token: created once, readable only by its owner.
fn token(data: &Path) -> std::io::Result<String> {
    use std::os::unix::fs::PermissionsExt;
    let path = token_file(data);
    if let Ok(token) = std::fs::read_to_string(&path)
        && !token.trim().is_empty()
    {
        return Ok(token.trim().to_owned());
    }
    let token = random_hex(24);
    // The folder is private, so nobody can read the file before its own mode is set.
    replace(&path, format!("{token}\n").as_bytes())?;
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600))?;
    Ok(token)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn rejects_second_demo_on_the_same_folder() {
        let folder = tempfile::tempdir().unwrap();
        let first = lock(folder.path()).unwrap();
        assert!(matches!(
            lock(folder.path()),
            Err(DemoError::AlreadyRunning { .. })
        ));
        drop(first);
        assert!(lock(folder.path()).is_ok());
    }
}
