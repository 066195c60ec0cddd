//! Starts and stops Quorate's services.

use std::{path::PathBuf, sync::Arc, time::Duration};

use quorate_audit_log::{Log, clock::Clock};
use tokio::sync::watch::Sender;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    Access, Accounts, ApprovalPolicy, AuditAdministration, AuditLog, Changes, Control, Core,
    Monitor, Notifications, Result, Schedules, Services, Sessions, Settings, SignIn, Snapshots,
    StepUp, approvals,
    change_cache::ChangeCache,
    clock, clusters,
    events::{self, EventLog},
    housekeeping, jobs, passwords, problems, refusals, restored, schedules,
    snapshots::{self, SnapshotPlan},
    store::{self, Store},
    watch,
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
    /// `AlreadyRunning`, `File`, `Store`, `AuditUnavailable`, and `Invalid` for a `join_allowed`
    /// entry that is neither an address nor a network.
    pub async fn start(settings: Settings) -> Result<Self> {
        let lock = store::lock(&settings.data_dir)?;
        let configuration = settings.configuration.clone();
        let (control, events) = Self::open(settings, Some(lock)).await?;
        let core = &control.core;
        let before = core.log.before().await?;
        core.compare_store_with_log(&control.store, before.generation)
            .await?;
        control.start_loops(events);
        jobs::resume(&control.changes).await?;
        let (now, generation) = (control.now(), core.next_generation().await);
        let this = (control.version.as_str(), configuration.as_deref());
        if let Err(error) = core.log.started(this, generation, &before, now).await {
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
    /// `File`, `Store`, `AuditUnavailable`.
    pub async fn offline(data_dir: PathBuf) -> Result<Self> {
        let (control, _no_events) = Self::open(Settings::offline(data_dir), None).await?;
        Ok(control)
    }

    async fn open(
        settings: Settings,
        lock: Option<std::fs::File>,
    ) -> Result<(Self, events::StoreQueue)> {
        let (clock, stopping) = (Arc::new(Clock::new()), CancellationToken::new());
        let store = Store::open(&settings.data_dir).await?;
        let is_offline = lock.is_none();
        let reserve = Arc::clone(&store.reserve);
        let log = Log::open(
            &settings.data_dir,
            Arc::clone(&clock),
            reserve,
            stopping.clone(),
            is_offline,
        )
        .await?;
        if let Some(checkpoint) = store.anchor.read().await?.checkpoint {
            log.verify_saved_checkpoint(&checkpoint).await?;
        }
        snapshots::prepare(&settings.data_dir)?;
        if !is_offline {
            snapshots::remove_partial(&settings.data_dir);
        }
        let (setups, read_only) = (settings.clusters, settings.read_only);
        let plan = SnapshotPlan {
            storages: settings.storage,
            schedules: settings.schedules,
            states: store.schedules.load().await?.into(),
        };
        let clusters = clusters::load_monitors(setups, read_only, &store.clusters).await?;
        snapshots::load_times(&store.snapshots, &clusters).await?;
        let (events, waiting) = EventLog::load(store.events.clone(), clusters.keys()).await?;
        let newest = store.changes.newest(ChangeCache::max_ended()).await?;
        let core = Arc::new(Core {
            clock,
            log,
            anchor: store.anchor.clone(),
            data_dir: settings.data_dir,
            refusals: refusals::Refusals::default(),
            tick: Sender::new(0),
            stopping,
            loops: TaskTracker::new(),
            _lock: lock,
        });
        let sessions = Sessions {
            core: Arc::clone(&core),
            table: store.sessions.clone(),
            rotations: Arc::default(),
            idle: settings.session_idle,
            absolute: settings.session_absolute,
        };
        let access = Access {
            core: Arc::clone(&core),
            clusters: Arc::new(clusters),
            role_mapping: settings.role_mapping.map(Arc::new),
            sessions,
            account_table: store.accounts.clone(),
            external_user_table: store.external_users.clone(),
            token_table: store.tokens.clone(),
        };
        let cache = ChangeCache::load(newest);
        let services = Services {
            read_only,
            version: settings.version,
            ..Services::new(
                core,
                store,
                access,
                events,
                (cache, settings.approvals),
                plan,
            )
        };
        Ok((Self(Arc::new(services)), waiting))
    }

    fn start_loops(&self, events: events::StoreQueue) {
        let (core, monitor) = (&self.core, &self.monitor);
        let event_log = Arc::downgrade(&monitor.events);
        tokio::spawn(events::write_queued(event_log, events));
        for cluster in self.access.clusters.values() {
            let polling = watch::run(monitor.clone(), Arc::clone(cluster));
            core.loops.spawn(polling);
        }
        core.loops.spawn(housekeeping::run(self.clone()));
        core.loops.spawn(approvals::run(self.changes.clone()));
        core.loops.spawn(problems::watch(monitor.clone()));
        core.loops.spawn(refusals::summarize(Arc::clone(core)));
        core.loops
            .spawn(restored::save_checkpoints(Arc::clone(core)));
        core.loops.spawn(clock::watch(Arc::clone(core)));
        core.loops.spawn(housekeeping::check_log(Arc::clone(core)));
        core.loops.spawn(self.snapshots.clone().repeat_copies());
        core.loops.spawn(schedules::run(self.schedules.clone()));
    }

    /// Stops polling and waits until the outcomes of running steps are recorded. Changes that are
    /// still open then are resumed after the next start.
    pub async fn stop(&self) {
        let (core, events, jobs) = (&self.core, &self.monitor.events, &self.changes.jobs);
        core.stopping.cancel();
        jobs.close();
        if tokio::time::timeout(STOP_WAIT, jobs.wait()).await.is_err() {
            tracing::warn!("changes are still open; the next start resumes them");
        }
        let unsaved = events.flush(EVENTS_WAIT).await;
        core.summarize_refusals(true).await;
        let generation = core.next_generation().await;
        let stopped = core.log.stopped(&self.version, generation, unsaved);
        if let Err(error) = stopped.await {
            tracing::error!(%error, "cannot record the stop");
        }
        if let Err(error) = core.log.sign().await {
            tracing::error!(%error, "cannot sign the audit log");
        }
        core.save_checkpoint().await;
        core.log.end_tasks().await;
        core.loops.close();
        core.loops.wait().await;
        // Events of the last polls, which ended after the stop was recorded.
        let last = events.flush(EVENTS_WAIT).await.saturating_sub(unsaved);
        if last > 0 {
            tracing::warn!(events = last, "cannot store the last events");
        }
        if let Err(error) = core.log.move_into_file().await {
            tracing::warn!(%error, "the audit log still has a write-ahead file");
        }
        self.store.close().await;
    }
}

impl Services {
    fn new(
        core: Arc<Core>,
        store: Store,
        access: Access,
        events: EventLog,
        (cache, policy): (ChangeCache, ApprovalPolicy),
        plan: SnapshotPlan,
    ) -> Self {
        let sign_in = SignIn {
            core: Arc::clone(&core),
            access: access.clone(),
            passwords: Arc::new(passwords::Passwords::new()),
            throttle: Arc::default(),
            sign_ins: Arc::default(),
            emergency: Arc::default(),
            account_table: store.accounts.clone(),
            break_glass_table: store.break_glass.clone(),
            link_table: store.links.clone(),
            passkey_table: store.passkeys.clone(),
        };
        let step_up = StepUp {
            core: Arc::clone(&core),
            access: access.clone(),
            sign_in: sign_in.clone(),
            challenges: Arc::default(),
            rules: Arc::default(),
            link_table: store.links.clone(),
            passkey_table: store.passkeys.clone(),
        };
        let monitor = Monitor {
            core: Arc::clone(&core),
            access: access.clone(),
            events: Arc::new(events),
            cluster_table: store.clusters.clone(),
            poll_slots: Arc::default(),
            known_problems: Arc::default(),
            failing_receivers: Arc::default(),
            reserve: Arc::clone(&store.reserve),
        };
        let snapshots = Snapshots {
            core: Arc::clone(&core),
            access: access.clone(),
            retention: Arc::default(),
            snapshot_table: store.snapshots.clone(),
            plan: Arc::new(plan),
        };
        let changes = Changes {
            core: Arc::clone(&core),
            access: access.clone(),
            step_up: step_up.clone(),
            monitor: monitor.clone(),
            snapshots: snapshots.clone(),
            change_table: store.changes.clone(),
            cache: Arc::new(cache),
            policy: Arc::new(policy),
            jobs: TaskTracker::new(),
            #[cfg(feature = "test-hooks")]
            timeout_override: Arc::default(),
        };
        Self {
            accounts: Accounts {
                core: Arc::clone(&core),
                access: access.clone(),
                step_up: step_up.clone(),
                account_table: store.accounts.clone(),
                link_table: store.links.clone(),
                passkey_table: store.passkeys.clone(),
                token_table: store.tokens.clone(),
            },
            audit_administration: AuditAdministration {
                core: Arc::clone(&core),
                access: access.clone(),
                step_up: step_up.clone(),
            },
            audit_log: AuditLog {
                core: Arc::clone(&core),
                access: access.clone(),
            },
            schedules: Schedules {
                changes: changes.clone(),
                table: store.schedules.clone(),
                saving: Arc::default(),
                running: Arc::default(),
            },
            notifications: Notifications {
                core: Arc::clone(&core),
                monitor: monitor.clone(),
                table: store.notifications.clone(),
            },
            changes,
            sessions: access.sessions.clone(),
            access,
            monitor,
            sign_in,
            snapshots,
            step_up,
            core,
            store,
            read_only: false,
            version: String::new(),
        }
    }
}
