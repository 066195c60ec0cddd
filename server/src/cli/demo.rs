//! `quorate demo`: a real cluster in separate processes, and Quorate for it.
//!
//! Stdout is for people and scripts: the address, the sign-in link, one line per node, then what
//! to try. A node that starts later adds its line.

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use clap::Args;
use quorate_control::{ClusterSetup, Control, PollIntervals, everywhere};
use quorate_demo::{
    node::{self, NodeOptions},
    supervisor::{self, ANY_SPARE, NodeLine, Request},
};
use quorate_domain::{
    cluster::{ClusterName, Kind, Thresholds},
    health::Registration,
    maintenance::HostCommands,
    permission::AccessRole,
    text::quoted,
};
use quorate_drivers::{Connection, Secret};
use tokio::{net::TcpListener, sync::mpsc};
use tokio_util::sync::CancellationToken;

use super::{output, privileges, signals};
use crate::{
    cli::{exit::Exit, logs},
    configuration::{Listen, TimeSpan},
    console::{Application, Settings},
};

const CLUSTER: &str = "demo";
const ACCOUNT: &str = "admin";
const USUAL_PORT: u16 = 7878;
/// Together less than 10 s, even if something hangs.
const CONSOLE_ENDS_WITHIN: Duration = Duration::from_millis(4_500);
const NODES_END_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub struct Demo {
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
    #[arg(long, value_name = "DURATION", default_value = "20s")]
    restart_after: TimeSpan,
    /// Format of the log on stderr
    #[arg(long, value_enum, default_value = "text")]
    log_format: logs::LogFormat,
}

impl Demo {
    pub fn run(self) -> Exit {
        logs::start(self.log_format);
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
        let ended = tokio::select! {
            ended = with_console(&cluster, &data, listen, &stop) => ended,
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
    data: &Path,
    listen: Listen,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    let mut settings = Settings::new(data.to_owned(), listen);
    settings.clusters = vec![setup(cluster)?];
    // The sign-in link works once: a user who only watches for an hour must not be locked out.
    settings.session_idle = settings.session_absolute;
    let application = Application::build(settings).await?;
    let address = application.address();
    let secret = first_link(application.control()).await?;
    output::print(&address);
    // The demo's account needs no password: each start prints another link.
    output::print(format!("{address}sign-in/link/{}?next=/", secret.reveal()));
    for line in cluster.lines() {
        output::print(line.to_string());
    }
    output::print(suggestions(cluster));
    let news = tokio::spawn(print_news(cluster.announcements()));
    let ran = application.run_until_stopped(stop.clone()).await;
    news.abort();
    ran
}

fn suggestions(cluster: &supervisor::Demo) -> String {
    let stop = request_command(cluster, Request::Stop, "NAME");
    let start = request_command(cluster, Request::Start, "NAME");
    let spare = cluster.lines().into_iter().find(|line| line.spare);
    let replacement = spare.map_or_else(
        || "a learner".to_owned(),
        |line| format!("the spare node {}", line.url),
    );
    format!(
        "
Open the sign-in link. On the page of the cluster, try this:
  - Start a maintenance of a member. Stop and start the member, then end the maintenance.
  - Stop a member without a maintenance, and replace it with {replacement}
  - Restart all members: paste each command that the plan shows into a second terminal.
Stop a node:   {stop}
Start a node:  {start}
"
    )
}

/// The shell command that asks the supervisor to stop or start a node.
fn request_command(cluster: &supervisor::Demo, request: Request, member: &str) -> String {
    let folder = quoted(&cluster.folder().to_string_lossy());
    format!("touch {folder}/{}", request.file_name(member))
}

async fn print_news(news: Option<mpsc::UnboundedReceiver<NodeLine>>) {
    let Some(mut news) = news else { return };
    while let Some(line) = news.recv().await {
        output::print(line.to_string());
    }
}

fn setup(cluster: &supervisor::Demo) -> anyhow::Result<ClusterSetup> {
    let connection = Connection {
        token: Some(Secret::new(cluster.token())),
        ..Connection::new(CLUSTER, Kind::Agent, cluster.seeds())
    };
    Ok(ClusterSetup {
        registration: Registration {
            name: ClusterName::from(CLUSTER),
            kind: Kind::Agent,
            tags: vec!["demo".to_owned()],
            zones: Default::default(),
            thresholds: Thresholds::default(),
            read_only: false,
            ca_file: None,
            config_file: None,
            policy: None,
            hosts: HostCommands {
                stop: Some(request_command(cluster, Request::Stop, "{name}")),
                start: Some(request_command(cluster, Request::Start, "{name}")),
                join: Some(request_command(cluster, Request::Start, ANY_SPARE)),
                data_dir: Some(format!("{}/{{name}}", cluster.folder().display())),
                namespace: None,
            },
        },
        driver: quorate_drivers::connect(connection)?,
        join_allowed: vec!["http://127.0.0.0/8:*".to_owned()],
        polling: PollIntervals::default(),
    })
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
pub struct DemoNode {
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

impl DemoNode {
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
