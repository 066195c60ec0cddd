//! `quorate demo`: a real cluster in separate processes, and Quorate for it.
//!
//! Stdout has the sign-in link, the nodes, the leader and what to try. Then each node that starts
//! and each new leader adds a line.

mod guide;
mod setup;

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use clap::Args;
use guide::Guide;
use quorate_clock::TimeSpan;
use quorate_control::{Control, everywhere};
use quorate_ctl::{Exit, output, signals};
use quorate_demo::{
    node::{self, NodeOptions},
    supervisor::{self, Leadership, NodeLine},
};
use quorate_model::{AccessRole, Secret};
use tokio::{
    net::TcpListener,
    sync::{mpsc, watch},
};
use tokio_util::sync::CancellationToken;

use super::privileges;
use crate::{
    cli::logs,
    configuration::Listen,
    console::{Application, ConsoleSettings},
};

const CLUSTER: &str = "demo";
const ACCOUNT: &str = "admin";
const USUAL_PORT: u16 = 7878;
/// Together less than 10 s, even if something hangs.
const CONSOLE_ENDS_WITHIN: Duration = Duration::from_millis(4_500);
const NODES_END_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub struct DemoArgs {
    /// Port on localhost [default: 7878, or a free port if it is in use]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Data directory
    #[arg(long, value_name = "DIR", default_value = "./quorate-demo")]
    data: PathBuf,
    /// Number of voters
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=9))]
    voters: u32,
    /// Number of learners
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(0..=9))]
    learners: u32,
    /// Number of running nodes that are not members yet and can be added
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(0..=9))]
    spares: u32,
    /// Time until a dead node restarts; 0 disables automatic restarts
    #[arg(long, value_name = "DURATION", default_value = "10s")]
    restart_after: TimeSpan,
    /// Format of the log on stderr
    #[arg(long, value_enum, default_value = "text")]
    log_format: logs::LogFormat,
}

impl DemoArgs {
    pub fn run(self) -> Exit {
        // Routine messages would bury the link.
        logs::start_at("warn", self.log_format);
        let data_dir = self.data.clone();
        privileges::run_as_owner(&data_dir, privileges::Root::GivenUp, self.start())
    }

    async fn start(self) -> anyhow::Result<Exit> {
        let stop = signals::stop()?;
        // Nodes get absolute paths, because they keep them across restarts.
        std::fs::create_dir_all(&self.data)
            .with_context(|| format!("cannot use {}", self.data.display()))?;
        let data = self.data.canonicalize()?;
        let listen = listen(self.port).await?;
        let starting = supervisor::Demo::start(self.options(&data)?);
        let cluster = tokio::select! {
            cluster = starting => cluster?,
            () = stop.cancelled() => return Ok(Exit::Done),
        };
        let guide = Guide {
            folder: cluster.folder().to_owned(),
            restart_after: self.restart_after,
        };
        let settings = ConsoleSettings::new(data, listen);
        let ended = tokio::select! {
            ended = with_console(&cluster, &guide, settings, &stop) => ended,
            () = after(&stop, CONSOLE_ENDS_WITHIN) => Ok(()),
        };
        if tokio::time::timeout(NODES_END_WITHIN, cluster.stop())
            .await
            .is_err()
        {
            tracing::warn!("some nodes were still stopping; they end with this process");
        }
        ended.map(|()| Exit::Done)
    }

    fn options(&self, data: &Path) -> anyhow::Result<supervisor::Options> {
        Ok(supervisor::Options {
            data: data.join("nodes"),
            voters: self.voters,
            learners: self.learners,
            spares: self.spares,
            restart_after: self.restart_after.duration(),
            node_program: std::env::current_exe()
                .context("cannot find the program file of quorate")?,
        })
    }
}

/// Completes `time` after the stop was requested.
async fn after(stop: &CancellationToken, time: Duration) {
    stop.cancelled().await;
    tokio::time::sleep(time).await;
}

/// The requested port, the default one, or any free one.
async fn listen(port: Option<u16>) -> anyhow::Result<Listen> {
    let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let port = match port {
        Some(port) => port,
        None if TcpListener::bind(address(USUAL_PORT)).await.is_ok() => USUAL_PORT,
        None => 0,
    };
    Ok(Listen::Tcp(address(port)))
}

async fn with_console(
    cluster: &supervisor::Demo,
    guide: &Guide,
    mut settings: ConsoleSettings,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    setup::configure(&mut settings, cluster, &guide.folder)?;
    // The sign-in link works once: a user who only watches for an hour must not be locked out.
    settings.session_idle = settings.session_absolute;
    let application = Application::build(settings).await?;
    if let Err(error) = setup::take_first_snapshot(application.control()).await {
        tracing::warn!("the demo starts without a snapshot: {error:#}");
    }
    // The demo's account needs no password: each start prints another link.
    let secret = first_link(application.control()).await?;
    let link = format!(
        "{}sign-in/link/{}?next=/clusters/{CLUSTER}",
        application.address(),
        secret.reveal()
    );
    let leadership = cluster.leadership();
    let leader = leadership.borrow().clone();
    output::print_lines(guide.welcome(&link, &cluster.lines(), leader.as_ref()));
    let tasks = [
        tokio::spawn(print_started_nodes(cluster.announcements())),
        tokio::spawn(print_leaders(leadership, leader)),
    ];
    let ran = application.run_until_stopped(stop.clone()).await;
    for task in tasks {
        task.abort();
    }
    ran
}

async fn print_started_nodes(started: Option<mpsc::UnboundedReceiver<NodeLine>>) {
    let Some(mut started) = started else { return };
    while let Some(node) = started.recv().await {
        output::print_lines(guide::node_line(&node));
    }
}

async fn print_leaders(
    mut leadership: watch::Receiver<Option<Leadership>>,
    first: Option<Leadership>,
) {
    let mut printed = guide::leader_line(first.as_ref());
    while leadership.changed().await.is_ok() {
        let line = guide::leader_line(leadership.borrow_and_update().as_ref());
        if line != printed {
            output::print_lines(&line);
            printed = line;
        }
    }
}

/// A sign-in link for the first account, which is created if it does not exist.
async fn first_link(control: &Control) -> anyhow::Result<Secret> {
    let operator = control.access.command_line_operator();
    let exists = control
        .accounts
        .list(&operator)
        .await?
        .iter()
        .any(|account| account.name == ACCOUNT);
    if exists {
        return Ok(control
            .accounts
            .create_link(&operator, ACCOUNT, None)
            .await?);
    }
    let (_, secret) = control
        .accounts
        .create(&operator, ACCOUNT, everywhere(&[AccessRole::Admin]))
        .await?;
    Ok(secret)
}

/// The demo starts this command itself.
#[derive(Debug, Args)]
pub struct DemoNodeArgs {
    #[arg(long)]
    dir: PathBuf,
    #[arg(long)]
    listen: SocketAddr,
    #[arg(long)]
    id: u64,
    #[arg(long)]
    cluster_id: String,
    #[arg(long)]
    token_file: PathBuf,
    #[arg(long)]
    parent: Option<u32>,
    #[arg(long)]
    first_start: bool,
}

impl DemoNodeArgs {
    pub fn run(self) -> Exit {
        logs::start(logs::LogFormat::Text);
        let data_dir = self.dir.clone();
        let options = NodeOptions {
            dir: self.dir,
            listen: self.listen,
            id: self.id,
            cluster_id: self.cluster_id,
            first_start: self.first_start,
            token_file: self.token_file,
            parent: self.parent,
            agent: true,
        };
        privileges::run_as_owner(&data_dir, privileges::Root::GivenUp, async {
            node::run(options).await?;
            Ok(Exit::Done)
        })
    }
}
