//! The server: built from its settings, bound to its port, and run until it is stopped. `serve`,
//! `demo` and the tests start it the same way.

pub(crate) mod copies;
pub mod notifications;
pub(crate) mod reload;
pub(crate) mod standby;

use std::{path::PathBuf, sync::Arc, time::Duration};

use anyhow::Context as _;
use quorate_control::{
    ApprovalPolicy, AuditSink, BackupSchedule, ClusterSetup, Control, DefragmentSchedule,
    ReportPlan, ReportRecipient, Retention, ServerLock, SnapshotLimits, SnapshotSchedule,
    StorageSettings,
    step_up::{RelyingParty, StepUpRules},
};
use quorate_drivers::discovery::DnsServer;
use tokio_util::sync::CancellationToken;
use tower::{Layer as _, util::MapRequestLayer};
use url::Url;

use crate::{
    configuration::{Listen, STREAMS_RENEWED_EVERY},
    http::{
        assets,
        auth::sessions,
        health,
        listening::{
            HttpService, OpenConnections, Socket,
            break_glass::{BoundSocket, BreakGlassSocket},
            tls::TlsFiles,
        },
        router,
        state::{Console, ProxySettings},
    },
    identity::{Identity, TrustedProxies},
};

/// Files in the data directory for commands on this machine: the URL for browsers, and the identity
/// mode.
pub const ADDRESS_FILE: &str = "address";
pub const IDENTITY_MODE_FILE: &str = "identity_mode";
/// How long a shutdown waits for the outcomes of running changes. Together with the time for open
/// responses, it is shorter than the usual timeout before a process is killed.
const RECORD: Duration = Duration::from_secs(7);

/// The settings of a server.
pub struct ConsoleSettings {
    pub listen: Listen,
    /// Quorate's own TLS certificates.
    pub certificates: Option<TlsFiles>,
    /// The break-glass socket.
    pub break_glass: Option<BreakGlassSocket>,
    /// The URL in browsers. `None`: the address of the listener.
    pub external_url: Option<Url>,
    pub data_dir: PathBuf,
    /// `None`: the start takes it, or fails.
    pub lock: Option<ServerLock>,
    pub read_only: bool,
    pub identity: Identity,
    /// Which actions need a step-up proof.
    pub step_up: StepUpRules,
    /// Proxies whose information about a request's origin is trusted.
    pub trusted_proxies: Option<TrustedProxies>,
    /// How long a page stays live before it reconnects through the sign-on proxy.
    pub streams_renewed: Duration,
    pub clusters: Vec<ClusterSetup>,
    /// The DNS server for the names of hosts; `None`: the system's.
    pub resolver: Option<std::net::SocketAddr>,
    /// Destinations of the audit log's copies.
    pub copies: Vec<Arc<dyn AuditSink>>,
    /// Scheduled reports of the audit log.
    pub reports: Vec<ReportPlan>,
    /// How long the audit log is kept; `None`: forever.
    pub retention: Option<Retention>,
    /// Destinations of reports.
    pub recipients: Vec<Arc<dyn ReportRecipient>>,
    /// How many snapshots stay on this machine.
    pub snapshots: SnapshotLimits,
    /// Where snapshots can be stored.
    pub storage: Vec<StorageSettings>,
    pub backup: Option<BackupSchedule>,
    pub schedules: Vec<SnapshotSchedule>,
    pub defragmentation: Vec<DefragmentSchedule>,
    pub session_idle: Duration,
    pub session_absolute: Duration,
    /// Which changes need approval by other people.
    pub approvals: ApprovalPolicy,
    /// Receivers of notifications.
    pub notify: Vec<notifications::Receiver>,
    /// Start of the digest of the configuration; `None` without one.
    pub configuration: Option<String>,
}

impl ConsoleSettings {
    /// Settings for `data_dir` and `listen`, without clusters.
    #[must_use]
    pub fn new(data_dir: PathBuf, listen: Listen) -> Self {
        Self {
            listen,
            certificates: None,
            break_glass: None,
            external_url: None,
            data_dir,
            lock: None,
            read_only: false,
            identity: Identity::Local,
            step_up: StepUpRules::default(),
            trusted_proxies: None,
            streams_renewed: STREAMS_RENEWED_EVERY,
            clusters: Vec::new(),
            resolver: None,
            copies: Vec::new(),
            reports: Vec::new(),
            retention: None,
            recipients: Vec::new(),
            snapshots: SnapshotLimits::default(),
            storage: Vec::new(),
            backup: None,
            schedules: Vec::new(),
            defragmentation: Vec::new(),
            session_idle: sessions::IDLE,
            session_absolute: sessions::ABSOLUTE,
            approvals: ApprovalPolicy::default(),
            notify: Vec::new(),
            configuration: None,
        }
    }
}

/// A server that is bound to its address but does not respond yet.
pub struct Application {
    console: Console,
    socket: Socket,
    break_glass: Option<BoundSocket>,
    external: Url,
    session_absolute: Duration,
}

impl Application {
    /// Binds the listener, opens the store and starts to poll.
    ///
    /// # Errors
    /// If the address is taken or the data directory cannot be used.
    pub async fn build(settings: ConsoleSettings) -> anyhow::Result<Self> {
        let socket = Socket::bind(&settings.listen, settings.certificates.as_ref()).await?;
        let break_glass = match &settings.break_glass {
            Some(socket_settings) => Some(
                socket_settings
                    .bind()
                    .await
                    .context("identity.break_glass: the socket cannot be used")?,
            ),
            None => None,
        };
        let external = match settings.external_url {
            Some(url) => url,
            None => socket.own_url()?,
        };
        let metrics = health::recorder();
        let data_dir = settings.data_dir.clone();
        let services = quorate_control::Settings {
            data_dir: settings.data_dir,
            lock: settings.lock,
            read_only: settings.read_only,
            clusters: settings.clusters,
            resolver: settings.resolver.map(DnsServer::resolver),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            session_idle: settings.session_idle,
            session_absolute: settings.session_absolute,
            approvals: settings.approvals,
            storage: settings.storage,
            schedules: settings.schedules,
            defragmentation: settings.defragmentation,
            role_mapping: settings.identity.role_mapping().cloned(),
            configuration: settings.configuration,
        };
        let control = Control::start_with_copies(services, settings.copies)
            .await
            .context("cannot open Quorate's data")?;
        control.step_up.set_rules(StepUpRules {
            site: RelyingParty::of(&external),
            ..settings.step_up
        });
        control
            .audit_log
            .start_reports(settings.reports, settings.recipients);
        if let Some(retention) = settings.retention {
            control.audit_log.start_retention(retention);
        }
        control.snapshots.set_limits(settings.snapshots);
        control.backups.set_schedule(settings.backup);
        let receivers = settings
            .notify
            .into_iter()
            .map(|receiver| receiver.linking_to(&external));
        control
            .notifications
            .set_receivers(receivers.collect())
            .await;
        let identity = settings.identity;
        if let Identity::Oidc(oidc) = &identity {
            let provider = Arc::clone(oidc);
            control.access.start_renewals(provider);
        }
        let proxy_settings = ProxySettings {
            proxies: settings.trusted_proxies,
            streams_renewed: settings.streams_renewed,
        };
        let console = Console::new(
            control,
            identity,
            proxy_settings,
            &external,
            assets::names(),
            metrics,
        );
        // Without these files, `quorate user link` prints a path instead of a URL, and `quorate user
        // add --data` creates accounts that nobody can use.
        let mode = console.identity.mode_name();
        for (file, text) in [
            (ADDRESS_FILE, external.as_str()),
            (IDENTITY_MODE_FILE, mode),
        ] {
            if let Err(error) = std::fs::write(data_dir.join(file), text) {
                tracing::warn!("cannot write {file} in the data directory: {error}");
            }
        }
        Ok(Self {
            console,
            socket,
            break_glass,
            external,
            session_absolute: settings.session_absolute,
        })
    }

    /// The URL for browsers, ending in a slash.
    #[must_use]
    pub fn address(&self) -> String {
        let address = self.external.as_str();
        if address.ends_with('/') {
            address.to_owned()
        } else {
            format!("{address}/")
        }
    }

    /// The URL for browsers, as configured or as bound.
    #[must_use]
    pub fn site(&self) -> &Url {
        &self.external
    }

    /// 0 on a Unix socket.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.socket.port()
    }

    #[must_use]
    pub fn control(&self) -> &Control {
        &self.console.control
    }

    /// Responds until `stop` is cancelled. Then it ends streams, finishes open responses, and
    /// records the outcomes of running steps.
    ///
    /// # Errors
    /// None at present.
    pub async fn run_until_stopped(self, stop: CancellationToken) -> anyhow::Result<()> {
        let closing = self.console.closing.clone();
        let stopping = tokio::spawn(async move {
            stop.cancelled_owned().await;
            closing.cancel();
        });
        let control = &self.console.control;
        let closing = &self.console.closing;
        let asserting = self.console.identity.trusted_proxies();
        let proxies = self.console.proxies.iter().chain(asserting);
        let open = OpenConnections::within_open_files(proxies.cloned().collect());
        let served = async {
            let service = service(&self.console, self.session_absolute);
            self.socket
                .serve(service, Some(control), &open, closing)
                .await;
            // Once the server has ended, nobody may sign in through the break-glass socket.
            closing.cancel();
        };
        let break_glass = async {
            if let Some(bound) = self.break_glass {
                let service = service(&self.console.for_break_glass(), self.session_absolute);
                bound.serve(service, control, closing).await;
            }
        };
        tokio::join!(served, break_glass);
        stopping.abort();
        if tokio::time::timeout(RECORD, self.console.control.stop())
            .await
            .is_err()
        {
            tracing::warn!("running changes are left open; the next start resumes them");
        }
        Ok(())
    }
}

/// The service that responds to requests.
fn service(console: &Console, life: Duration) -> impl HttpService + use<> {
    let router = router::build(console, life);
    MapRequestLayer::new(router::strip_base_path(&console.base.0)).layer(router)
}
