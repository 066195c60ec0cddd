//! One node: its data directory, Raft core and HTTP listener.

use std::{
    io,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use openraft::{Config, SnapshotPolicy, async_runtime::watch::WatchReceiver};
use quorate_agent_openraft::{Agent, Options as AgentOptions, RequestCounter};
use rustix::process::{Signal, getppid, set_parent_process_death_signal};
use tokio::{net::TcpListener, sync::watch, task::JoinHandle, time::timeout};

use crate::{
    client,
    faults::Faults,
    host::DemoHost,
    identity::{NodeIdentity, random_hex},
    load,
    log::LogStore,
    machine::{Machine, Raft},
    network::Network,
    routes,
    routes::RouteState,
};

/// Start options of a node.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// Its data directory.
    pub dir: PathBuf,
    /// Listen address for the first start; port 0 lets the system choose. The node keeps this address
    /// afterwards. Loopback only.
    pub listen: SocketAddr,
    pub id: u64,
    pub cluster_id: String,
    /// Allows a start with an empty data directory.
    pub first_start: bool,
    /// The token that all nodes of the cluster share.
    pub token_file: PathBuf,
    /// The node exits when this process dies.
    pub parent: Option<u32>,
    /// Whether the agent is enabled. Nodes without one serve for comparison.
    pub agent: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    #[error("the data directory {0} is empty; only the first start may begin without data")]
    Empty(PathBuf),
    #[error("the data directory belongs to node {found} of cluster {cluster}")]
    OtherNode { found: u64, cluster: String },
    #[error("demo nodes listen on loopback addresses only, not on {0}")]
    Listen(SocketAddr),
    #[error("cannot use the data directory")]
    Disk(#[source] io::Error),
    #[error("cannot read the cluster's token")]
    Token(#[source] io::Error),
    #[error("cannot listen on {address}")]
    Bind {
        address: SocketAddr,
        #[source]
        source: io::Error,
    },
    #[error("cannot create an HTTP client")]
    Client(#[source] std::io::Error),
    #[error("the Raft core stopped: {0}")]
    Fatal(String),
    #[error("the process that started this node has ended")]
    Orphan,
    #[error("cannot listen for signals")]
    Signals(#[source] io::Error),
}

/// Runs a node until SIGTERM, SIGINT or the end of its Raft core.
///
/// # Errors
/// If it cannot start, or its core ended: a node with a dead core must not look alive.
pub async fn run(options: NodeOptions) -> Result<(), NodeError> {
    if let Some(parent) = options.parent {
        end_with(parent)?;
    }
    let node = Node::start(&options).await?;
    let outcome = tokio::select! {
        fatal = node.fatal() => Err(NodeError::Fatal(fatal)),
        stopped = stop_signal() => stopped,
    };
    if outcome.is_ok() {
        node.stop().await;
    }
    outcome
}

/// Asks the system to kill this process when its parent dies.
fn end_with(parent: u32) -> Result<(), NodeError> {
    set_parent_process_death_signal(Some(Signal::KILL))
        .map_err(|e| NodeError::Signals(e.into()))?;
    // The parent may have died before the call above.
    let now = getppid().map(|pid| pid.as_raw_pid());
    if now.and_then(|pid| u32::try_from(pid).ok()) == Some(parent) {
        Ok(())
    } else {
        Err(NodeError::Orphan)
    }
}

async fn stop_signal() -> Result<(), NodeError> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut terminate = signal(SignalKind::terminate()).map_err(NodeError::Signals)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(NodeError::Signals)?;
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    Ok(())
}

/// A running node, for programs that run several in one process.
pub struct Node {
    pub raft: Raft,
    pub agent: Agent,
    pub address: SocketAddr,
    stop: watch::Sender<bool>,
    server: JoinHandle<()>,
    load: JoinHandle<()>,
}

impl Node {
    /// Opens the data directory and listens.
    ///
    /// # Errors
    /// If the data, address or token is unusable.
    pub async fn start(options: &NodeOptions) -> Result<Self, NodeError> {
        let token = std::fs::read_to_string(&options.token_file).map_err(NodeError::Token)?;
        let token: Arc<str> = token.trim().into();
        let (identity, listener) = load_or_create_identity(options).await?;
        let identity = Arc::new(identity);
        let http = client::client().map_err(NodeError::Client)?;
        let faults = Arc::new(Faults::default());
        let log = LogStore::with_faults(&options.dir, Arc::clone(&faults));
        let log = log.map_err(NodeError::Disk)?;
        let machine = Machine::open(&options.dir).map_err(NodeError::Disk)?;
        let network = Network {
            me: identity.id,
            token: Arc::clone(&token),
            http: http.clone(),
            faults: Arc::clone(&faults),
        };
        let config = Arc::new(config(&identity.cluster_id));
        let raft = Raft::new(identity.id, config, network, log, machine.clone()).await;
        let raft = raft.map_err(|fatal| NodeError::Fatal(fatal.to_string()))?;
        let host = DemoHost {
            instance: format!("{}.{}", identity.data, random_hex(4)),
            identity: Arc::clone(&identity),
            machine: machine.clone(),
            raft: raft.clone(),
            http,
        };
        let requests = RequestCounter::default();
        let agent_options = AgentOptions {
            requests: Some(requests.clone()),
            ..AgentOptions::with_token(token.as_ref())
        };
        let agent = Agent::new(raft.clone(), host, agent_options);
        let address = identity.address;
        let state = RouteState {
            identity,
            raft: raft.clone(),
            machine: machine.clone(),
            faults,
            token,
            requests: requests.clone(),
        };
        let mut app = routes::router(state);
        if options.agent {
            app = app.merge(agent.router());
        }
        let (stop, stopped) = watch::channel(false);
        Ok(Self {
            server: tokio::spawn(serve(listener, app, stopped)),
            load: tokio::spawn(load::run(raft.clone(), machine, requests)),
            raft,
            agent,
            address,
            stop,
        })
    }

    /// Waits until the Raft core has ended, and returns the reason.
    pub async fn fatal(&self) -> String {
        loop {
            // Metrics of a panicked core stop changing, so only a call detects it.
            let response = timeout(Duration::from_secs(5), self.raft.is_initialized()).await;
            if let Ok(Err(fatal)) = response {
                return fatal.to_string();
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// Stops the Raft core and the listener; the data remains.
    pub async fn stop(self) {
        self.load.abort();
        let _ = self.stop.send(true);
        let _ = timeout(Duration::from_secs(2), self.raft.shutdown()).await;
        self.server.abort();
        let _ = self.server.await;
    }

    /// The leader that this node reports.
    #[must_use]
    pub fn leader(&self) -> Option<u64> {
        self.raft.metrics().borrow_watched().current_leader
    }
}

async fn serve(listener: TcpListener, app: axum::Router, mut stopped: watch::Receiver<bool>) {
    let end = async move {
        let _ = stopped.wait_for(|stopped| *stopped).await;
    };
    if let Err(error) = axum::serve(listener, app).with_graceful_shutdown(end).await {
        tracing::error!(%error, "HTTP listener stopped");
    }
}

/// Loads the node's identity and binds its address, or creates both on the first start.
async fn load_or_create_identity(
    options: &NodeOptions,
) -> Result<(NodeIdentity, TcpListener), NodeError> {
    match NodeIdentity::read(&options.dir).map_err(NodeError::Disk)? {
        Some(identity) => {
            if identity.id != options.id || identity.cluster_id != options.cluster_id {
                let NodeIdentity {
                    id: found,
                    cluster_id: cluster,
                    ..
                } = identity;
                return Err(NodeError::OtherNode { found, cluster });
            }
            let listener = bind(identity.address).await?;
            Ok((identity, listener))
        }
        None if options.first_start => create_identity(options).await,
        None => Err(NodeError::Empty(options.dir.clone())),
    }
}

async fn create_identity(options: &NodeOptions) -> Result<(NodeIdentity, TcpListener), NodeError> {
    create_private(&options.dir).map_err(NodeError::Disk)?;
    let listener = bind(options.listen).await?;
    let address = listener.local_addr();
    let address = address.map_err(|source| NodeError::Bind {
        address: options.listen,
        source,
    })?;
    let identity = NodeIdentity {
        id: options.id,
        cluster_id: options.cluster_id.clone(),
        address,
        data: random_hex(8),
    };
    identity.write(&options.dir).map_err(NodeError::Disk)?;
    Ok((identity, listener))
}

/// Creates a folder that only its owner can access.
pub(crate) fn create_private(dir: &Path) -> io::Result<()> {
    use std::os::unix::fs::DirBuilderExt;
    std::fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(dir)
}

async fn bind(address: SocketAddr) -> Result<TcpListener, NodeError> {
    if !address.ip().is_loopback() {
        return Err(NodeError::Listen(address));
    }
    TcpListener::bind(address)
        .await
        .map_err(|source| NodeError::Bind { address, source })
}

fn config(cluster_id: &str) -> Config {
    Config {
        cluster_name: cluster_id.to_owned(),
        // Most of an idle node's work: openraft wakes up five times in each interval.
        heartbeat_interval: 250,
        election_timeout_min: 500,
        election_timeout_max: 1_000,
        enable_pre_vote: Some(true),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(500),
        max_in_snapshot_log_to_keep: 100,
        ..Config::default()
    }
}
