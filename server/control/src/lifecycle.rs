//! Starts and stops Quorate's services.

use std::{fs::File, path::PathBuf, sync::Arc, time::Duration};

use quorate_audit_log::{Log, Signing};
use quorate_clock::Clock;
use quorate_driver_api::NameResolver;
use quorate_object_storage::StorageSettings;
use tokio::sync::watch::Sender;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    Access, Accounts, ApprovalPolicy, AuditAdministration, AuditLog, AuditSink, Backups, Changes,
    ClusterSetup, Control, ControlError, Core, Database, DefragmentSchedule, Monitor,
    Notifications, Plans, Policies, ReadinessChecks, Result, RoleMapping, Schedules, ServerLock,
    Services, Sessions, SignIn, SnapshotSchedule, Snapshots, StepUp,
    approvals::ApprovalService,
    auth::{
        passwords::Passwords,
        store::{
            AccountTable, BreakGlassTable, ExternalUserTable, LinkTable, PasskeyTable,
            RefreshTokenTable, SessionTable, TokenTable,
        },
    },
    backups::upgrade,
    base::{
        anchor, anchor::AnchorTable, data_files::DataFiles, data_version::DataVersion, refusals,
        secrets_key::SecretsKey,
    },
    changes::{cache::ChangeCache, running, store::ChangeTable},
    housekeeping,
    monitor::{
        clusters, events,
        events::EventLog,
        hosts::HostAddresses,
        issues,
        lock::LockHolder,
        states::StateLog,
        store::{ClusterTable, EventTable},
    },
    notify::store::NotificationTable,
    plans, snapshots,
    snapshots::{
        SnapshotSettings, schedules,
        store::{ScheduleTable, SnapshotTable},
    },
    unreadable,
};

/// How long stopping waits for running changes.
const STOP_WAIT: Duration = Duration::from_secs(8);
/// How long stopping waits, twice, for queued events.
const EVENTS_WAIT: Duration = Duration::from_secs(2);

impl Control {
    /// Opens the store (creates it if needed), writes the start entry, resumes changes that a crash
    /// left open, and starts one poll loop per cluster.
    ///
    /// # Errors
    /// `AlreadyRunning`, `IncompatibleData`, `File`, `Store`, `AuditUnavailable`, and `Invalid` for a `join_allowed`
    /// entry that is neither an address nor a network.
    pub async fn start(settings: Settings) -> Result<Self> {
        let control = Box::pin(Self::start_watching(settings)).await?;
        control.start_acting();
        Ok(control)
    }

    /// Like [`Control::start`], and copies the audit log to `copies`. They are compared with the log before
    /// Quorate changes or deletes anything, because they may reveal a restore.
    ///
    /// # Errors
    /// As for [`Control::start`].
    pub async fn start_with_copies(
        settings: Settings,
        copies: Vec<Arc<dyn AuditSink>>,
    ) -> Result<Self> {
        let control = Box::pin(Self::start_watching(settings)).await?;
        control.audit_log.start_copies(copies).await?;
        control.start_acting();
        Ok(control)
    }

    async fn start_watching(mut settings: Settings) -> Result<Self> {
        let lock = match settings.lock.take() {
            Some(lock) => lock,
            None => ServerLock::acquire(&settings.data_dir).await?,
        };
        let configuration = settings.configuration.clone();
        let (control, events) = Self::open(settings, Some(lock)).await?;
        let core = &control.core;
        let before = core.log.before().await?;
        control
            .accounts
            .compare_store_with_log(before.generation)
            .await?;
        if let Err(error) = control.access.copy_names_from_log().await {
            tracing::error!(%error, "cannot find the names of external users");
        }
        // Before its first use, so that a damaged file shows at the start.
        if let Err(error) = SecretsKey::of(&core.data_dir) {
            tracing::error!(?error, "cannot use secrets.key");
        }
        for monitor in control.monitor.clusters.values() {
            control.snapshots.update_status(&monitor).await?;
        }
        control.monitor.record_start(&control.version).await?;
        // Before the first poll, which would take the effect of an open change for one from outside.
        let awaiting_approval = running::resume(&control.changes).await?;
        control.blocks.load().await?;
        control.maintenance.load().await?;
        control.plans.load().await?;
        control.policies.load().await?;
        control.start_loops(events);
        for waiting in awaiting_approval {
            control.changes.load_pending(waiting).await?;
        }
        let now = control.now();
        let generation = core.next_generation().await;

        if let Err(error) = core
            .log
            .started(
                &control.version,
                configuration.as_deref(),
                generation,
                &before,
                now,
            )
            .await
        {
            // Reading stays possible with a full disk; changes are refused.
            tracing::error!(%error, "cannot record the start");
        }
        if let Some(mapping) = &control.access.role_mapping {
            let version = mapping.version();
            let is_new = before.role_mapping() != Some(version.as_str());
            core.log.set_role_mapping(version);
            if is_new && let Err(error) = core.log.append(mapping.draft()).await {
                tracing::error!(%error, "cannot record the roles of groups");
            }
        }
        Ok(control)
    }

    /// Opens only store, accounts and tokens: for commands on Quorate's own machine.
    ///
    /// # Errors
    /// `IncompatibleData`, `File`, `Store`, `AuditUnavailable`, and `Invalid` for data of an earlier version.
    pub async fn offline(data_dir: PathBuf) -> Result<Self> {
        let open = || Box::pin(Self::open(Settings::offline(data_dir.clone()), None));
        let mut opened = open().await;
        // Checking all rows takes too long for every command.
        if matches!(
            opened,
            Err(ControlError::Store {
                source: sqlx::Error::ColumnDecode { .. },
                ..
            })
        ) {
            unreadable::set_aside(&Database::open(&data_dir, None).await?, &data_dir).await?;
            opened = open().await;
        }
        let (control, _no_events) = opened?;
        Ok(control)
    }

    async fn open(
        settings: Settings,
        lock: Option<ServerLock>,
    ) -> Result<(Self, events::StoreQueue)> {
        let (lock, lease) = lock.map(|lock| (lock.file, lock.lease)).unzip();
        let lease = lease.flatten();
        let version = DataVersion::of(&settings.data_dir).await?;
        if lock.is_none() {
            version.require_current()?;
        } else if version.is_outdated() {
            Box::pin(upgrade::begin(&settings.data_dir, lease.as_ref())).await?;
        }
        let database = Database::open(&settings.data_dir, lease).await?;
        if lock.is_some() {
            database.check().await?;
            unreadable::set_aside(&database, &settings.data_dir).await?;
        }
        let core = open_core(settings.data_dir, &database, lock).await?;
        upgrade::end(&core.data_dir)?;
        let sessions = Sessions {
            core: Arc::clone(&core),
            table: SessionTable(database.clone()),
            rotations: Arc::default(),
            idle: settings.session_idle,
            absolute: settings.session_absolute,
        };
        let access = Access {
            core: Arc::clone(&core),
            role_mapping: settings.role_mapping.map(Arc::new),
            sessions: sessions.clone(),
            account_table: AccountTable(database.clone()),
            external_user_table: ExternalUserTable(database.clone()),
            refresh_token_table: RefreshTokenTable(database.clone()),
            token_table: TokenTable(database.clone()),
        };
        let (accounts, sign_in, step_up) = identity_services(&access, &database);
        let cluster_table = ClusterTable::new(database.clone());
        let read_only = settings.read_only;
        let clusters =
            clusters::load_monitors(settings.clusters, read_only, &cluster_table).await?;
        let names: Vec<_> = clusters
            .values()
            .map(|monitor| monitor.name().clone())
            .collect();
        let (events, waiting) = EventLog::load(EventTable(database.clone()), names.iter()).await?;
        let monitor = Monitor {
            core: Arc::clone(&core),
            access: access.clone(),
            clusters: Arc::new(clusters),
            away_members: Arc::default(),
            host_addresses: Arc::new(HostAddresses::new(settings.resolver)),
            events: Arc::new(events),
            states: Arc::new(StateLog::new(database.clone())),
            cluster_table,
            poll_pace: Arc::default(),
            lock_holder: Arc::new(LockHolder::new()),
            identities: Arc::default(),
            known_issues: Arc::default(),
            failing_receivers: Arc::default(),
            backup_failure: Arc::default(),
            reload_status: Arc::default(),
            reserve: Arc::clone(&database.reserve),
        };
        let schedule_table = ScheduleTable(database.clone());
        let snapshot_settings = SnapshotSettings {
            storages: settings.storage,
            schedules: settings.schedules,
            states: Arc::new(schedule_table.load().await?.into()),
        };
        let snapshots = Snapshots::new(
            monitor.clone(),
            step_up.clone(),
            SnapshotTable(database.clone()),
            snapshot_settings,
        );
        let change_table = ChangeTable(database.clone());
        let newest = change_table.newest(ChangeCache::max_ended()).await?;
        let changes = Changes {
            core: Arc::clone(&core),
            access: access.clone(),
            step_up: step_up.clone(),
            monitor: monitor.clone(),
            snapshots: Arc::new(snapshots.clone()),
            change_table,
            cache: Arc::new(ChangeCache::load(newest)),
            approvals: ApprovalService::new(&monitor, &step_up, settings.approvals),
            tasks: TaskTracker::new(),
            cancelled_waits: Arc::default(),
            #[cfg(feature = "test-hooks")]
            timeout_override: Arc::default(),
        };
        let plans = Plans::new(&changes, &snapshots, &database);
        plans.defragmentation.set(settings.defragmentation);
        let notifications = Notifications::new(
            &monitor,
            &changes.approvals,
            NotificationTable(database.clone()),
        );
        let services = Services {
            blocks: plans.blocks.clone(),
            maintenance: plans.maintenance.clone(),
            policies: Policies::new(&plans, &database),
            plans,
            audit_administration: AuditAdministration {
                core: Arc::clone(&core),
                access: access.clone(),
                step_up: step_up.clone(),
            },
            audit_log: AuditLog {
                core: Arc::clone(&core),
                monitor: monitor.clone(),
            },
            schedules: Schedules {
                changes: changes.clone(),
                snapshots: snapshots.clone(),
                table: schedule_table,
                saving: Arc::default(),
                running: Arc::default(),
            },
            backups: Backups::new(&monitor, &database),
            readiness: ReadinessChecks {
                monitor: monitor.clone(),
                snapshots: snapshots.clone(),
                notifications: notifications.clone(),
                is_read_only: read_only,
                scores: Arc::default(),
            },
            notifications,
            access,
            accounts,
            changes,
            monitor,
            sessions,
            sign_in,
            snapshots,
            step_up,
            core,
            database,
            read_only,
            version: settings.version,
        };
        Ok((Self(Arc::new(services)), waiting))
    }

    fn start_loops(&self, events: events::StoreQueue) {
        let core = &self.core;
        let monitor = &self.monitor;
        let event_log = Arc::downgrade(&monitor.events);
        tokio::spawn(events::write_queued(event_log, core.log.clone(), events));
        for cluster in monitor.clusters.values() {
            monitor.start_polling(&cluster);
        }
        core.loops.spawn(self.notifications.clone().watch_issues());
        core.loops.spawn(self.readiness.clone().run());
        core.loops.spawn(housekeeping::run(self.clone()));
        core.loops.spawn(monitor.clone().save_states());
        core.loops.spawn(monitor.clone().watch_hosts());
        core.loops.spawn(monitor.clone().watch_host_outages());
        core.loops.spawn(issues::watch(monitor.clone()));
        core.loops.spawn(refusals::summarize(Arc::clone(core)));
        core.loops.spawn(anchor::save_checkpoints(Arc::clone(core)));
        core.loops
            .spawn(housekeeping::watch_clock(Arc::clone(core)));
        core.loops.spawn(housekeeping::check_log(Arc::clone(core)));
        core.loops.spawn(housekeeping::follow_log(Arc::clone(core)));
    }

    /// Starts the loops that begin changes and delete snapshots.
    fn start_acting(&self) {
        let loops = &self.core.loops;
        loops.spawn(self.changes.clone().advance_pending());
        self.maintenance.continue_loaded();
        self.plans.continue_loaded();
        self.policies.start();
        loops.spawn(crate::backups::restore::pause_work_after_restores(
            self.clone(),
        ));
        loops.spawn(plans::defragmentation::run(self.plans.clone()));
        loops.spawn(self.snapshots.clone().run());
        loops.spawn(self.backups.clone().run());
        loops.spawn(schedules::run(self.schedules.clone()));
    }

    /// Stops polling and waits until the outcomes of running steps are recorded. Changes that are
    /// still open then are resumed after the next start.
    pub async fn stop(&self) {
        let core = &self.core;
        let events = &self.monitor.events;
        let tasks = &self.changes.tasks;
        core.stopping.cancel();
        tasks.close();
        if tokio::time::timeout(STOP_WAIT, tasks.wait()).await.is_err() {
            tracing::warn!("changes are still open; the next start resumes them");
        }
        let unsaved = events.flush(EVENTS_WAIT).await;
        core.summarize_refusals().await;
        let generation = core.next_generation().await;
        let stopped = core.log.stopped(&self.version, generation, unsaved);
        if let Err(error) = stopped.await {
            tracing::error!(%error, "cannot record the stop");
        }
        if let Err(error) = core.log.sign().await {
            tracing::error!(%error, "cannot sign the audit log");
        }
        core.save_checkpoint().await;
        core.log.save_checked_time().await;
        core.log.end_tasks().await;
        core.loops.close();
        core.loops.wait().await;
        self.monitor.record_stop().await;
        // Events of the last polls, which ended after the stop was recorded.
        let last = events.flush(EVENTS_WAIT).await.saturating_sub(unsaved);
        if last > 0 {
            tracing::warn!(events = last, "cannot store the last events");
        }
        if let Err(error) = core.log.move_into_file().await {
            tracing::warn!(%error, "the audit log still has a write-ahead file");
        }
        self.database.close().await;
        if let Some(lease) = self.database.lease() {
            lease.release().await;
        }
    }
}

/// Opens the audit log and prepares the data directory. Only the server has a `lock`.
async fn open_core(
    data_dir: PathBuf,
    database: &Database,
    lock: Option<File>,
) -> Result<Arc<Core>> {
    let clock = Arc::new(Clock::new());
    let stopping = CancellationToken::new();
    let reserve = Arc::clone(&database.reserve);
    let is_offline = lock.is_none();
    let signing = if is_offline {
        Signing::AtOnce
    } else {
        Signing::EverySecond
    };
    let log = Log::open(
        &data_dir,
        database.shared.as_deref().cloned(),
        Arc::clone(&clock),
        reserve,
        stopping.clone(),
        signing,
    )
    .await?;
    let anchor = AnchorTable(database.clone());
    if let Some(checkpoint) = anchor.read().await?.checkpoint {
        log.verify_saved_checkpoint(&checkpoint).await?;
    }
    snapshots::prepare(&data_dir)?;
    if !is_offline {
        snapshots::remove_partial(&data_dir);
    }
    Ok(Arc::new(Core {
        clock,
        log,
        anchor,
        files: DataFiles::watch(&data_dir, database, lock)?,
        data_dir,
        refusals: refusals::Refusals::default(),
        tick: Sender::new(0),
        stopping,
        loops: TaskTracker::new(),
    }))
}

fn identity_services(access: &Access, database: &Database) -> (Accounts, SignIn, StepUp) {
    let sign_in = SignIn {
        core: Arc::clone(&access.core),
        access: access.clone(),
        passwords: Arc::new(Passwords::new()),
        throttle: Arc::default(),
        sign_ins: Arc::default(),
        logins: Arc::default(),
        emergency: Arc::default(),
        account_table: AccountTable(database.clone()),
        break_glass_table: BreakGlassTable(database.clone()),
        link_table: LinkTable(database.clone()),
        passkey_table: PasskeyTable(database.clone()),
    };
    let step_up = StepUp {
        core: Arc::clone(&access.core),
        access: access.clone(),
        sign_in: sign_in.clone(),
        challenges: Arc::default(),
        rules: Arc::default(),
        link_table: LinkTable(database.clone()),
        passkey_table: PasskeyTable(database.clone()),
    };
    let accounts = Accounts {
        core: Arc::clone(&access.core),
        access: access.clone(),
        step_up: step_up.clone(),
        account_table: AccountTable(database.clone()),
        link_table: LinkTable(database.clone()),
        passkey_table: PasskeyTable(database.clone()),
        token_table: TokenTable(database.clone()),
    };
    (accounts, sign_in, step_up)
}

/// What [`Control`](crate::Control) needs to start.
pub struct Settings {
    pub data_dir: PathBuf,
    /// `None`: the start takes it, or fails.
    pub lock: Option<ServerLock>,
    pub read_only: bool,
    pub clusters: Vec<ClusterSetup>,
    /// The DNS server for the names of hosts; `None`: the system's.
    pub resolver: Option<Arc<dyn NameResolver>>,
    pub version: String,
    /// Idle and absolute lifetime of a session.
    pub session_idle: Duration,
    pub session_absolute: Duration,
    /// Which changes need approval by other people.
    pub approvals: ApprovalPolicy,
    /// Where snapshots can be stored.
    pub storage: Vec<StorageSettings>,
    pub schedules: Vec<SnapshotSchedule>,
    pub defragmentation: Vec<DefragmentSchedule>,
    /// Roles of users without a local account; `None` if everyone has one.
    pub role_mapping: Option<RoleMapping>,
    /// Start of the digest of the configuration in use, for the audit log; `None` if there is none.
    pub configuration: Option<String>,
}

impl Settings {
    /// For commands on Quorate's own machine: without clusters.
    pub(crate) fn offline(data_dir: PathBuf) -> Self {
        Self {
            data_dir,
            lock: None,
            read_only: false,
            clusters: Vec::new(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            session_idle: Duration::from_secs(30 * 60),
            session_absolute: Duration::from_secs(8 * 60 * 60),
            approvals: ApprovalPolicy::default(),
            storage: Vec::new(),
            schedules: Vec::new(),
            defragmentation: Vec::new(),
            role_mapping: None,
            resolver: None,
            configuration: None,
        }
    }
}
