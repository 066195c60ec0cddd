//! Test fixture: Quorate with one simulated cluster named `blue`, and its users.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use quorate_control::{
    ChangeParameters, ClusterSetup, Control, ControlError, Operator, PollIntervals, SessionRecord,
    Settings, Snapshot,
};
use quorate_driver_api::Driver;
use quorate_model::{
    AccessRole, Action, Actor, AuthMethod, Change, ChangeState, ClusterHosts, ClusterName,
    ClusterView, Grant, Kind, LeaderStatus, Registration, Source, Thresholds,
    audit::{Entry, EntryKind, Filter},
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

pub const CLUSTER: &str = "blue";
/// Generous, because the machine may be slow and busy.
pub const WAIT_LIMIT: wait::Limit = wait::seconds(90).every_ms(20);

pub struct Fixture {
    pub control: Control,
    pub cluster: SimulatedCluster,
    pub directory: tempfile::TempDir,
    pub ada: Operator,
}

impl Fixture {
    /// Three voters and a learner, polled and in sync.
    pub async fn small() -> Self {
        Self::of(SimulatedCluster::healthy(3, 1)).await
    }

    pub async fn of(cluster: SimulatedCluster) -> Self {
        Self::with(cluster, |_| {}).await
    }

    /// With other settings than usual.
    pub async fn with(cluster: SimulatedCluster, change: impl FnOnce(&mut Settings)) -> Self {
        cluster.status_timeout(Duration::from_millis(300));
        let directory = tempfile::tempdir().unwrap();
        let mut settings = settings(directory.path(), &cluster);
        change(&mut settings);
        let control = Control::start(settings).await.unwrap();
        let fixture = Self {
            control,
            cluster,
            directory,
            ada: person("ada", AccessRole::Admin),
        };
        fixture.settled().await;
        fixture
    }

    /// Restarts Quorate in the directory of a stopped one, once that has released its files.
    pub async fn again(directory: tempfile::TempDir, cluster: SimulatedCluster) -> Self {
        Self::again_with(directory, cluster, |_| {}).await
    }

    /// Restarts it with other settings than usual.
    pub async fn again_with(
        directory: tempfile::TempDir,
        cluster: SimulatedCluster,
        change: impl Fn(&mut Settings),
    ) -> Self {
        let control = wait::for_some(
            "the former console let go of its files",
            WAIT_LIMIT,
            async || {
                let mut settings = settings(directory.path(), &cluster);
                change(&mut settings);
                match Control::start(settings).await {
                    Ok(control) => Some(control),
                    Err(ControlError::AlreadyRunning { .. }) => None,
                    Err(other) => panic!("{other}"),
                }
            },
        )
        .await;
        Self {
            control,
            cluster,
            directory,
            ada: person("ada", AccessRole::Admin),
        }
    }

    pub async fn settled(&self) -> ClusterView {
        self.wait_for_view(|view| view.leader.status == LeaderStatus::Agreed)
            .await
    }

    /// Stops Quorate; another one can start with its files.
    pub async fn stop(self) -> (tempfile::TempDir, SimulatedCluster) {
        self.control.stop().await;
        (self.directory, self.cluster)
    }

    pub async fn wait_for_leader(&self, id: &str) {
        let leads = |view: &ClusterView| {
            let leader = view.leader.member.as_ref();
            leader.is_some_and(|leader| leader.as_str() == id)
        };
        self.wait_for_view(leads).await;
    }

    /// Waits until the view matches `wanted`.
    pub async fn wait_for_view(&self, wanted: impl Fn(&ClusterView) -> bool) -> ClusterView {
        let read = || async { self.control.monitor.view(&self.ada, CLUSTER).await.unwrap() };
        wait::for_value("the view shows it", WAIT_LIMIT, read, wanted).await
    }

    /// Works like the dialog: previews the action, then submits it with the previewed state.
    pub async fn ask(&self, operator: &Operator, action: &Action) -> Result<Change, ControlError> {
        let request = self.decided(operator, action).await;
        self.control
            .changes
            .submit(operator, CLUSTER, action, &request)
            .await
    }

    /// Submits this request on behalf of ada.
    pub async fn submit(
        &self,
        action: &Action,
        request: &ChangeParameters,
    ) -> Result<Change, ControlError> {
        self.control
            .changes
            .submit(&self.ada, CLUSTER, action, request)
            .await
    }

    /// Waits until the cluster has received a change.
    pub async fn wait_until_sent(&self) {
        let count = || async { self.cluster.sent().len() };
        wait::for_value("a change was sent", WAIT_LIMIT, count, |count| *count > 0).await;
    }

    /// A request based on the current preview.
    pub async fn decided(&self, operator: &Operator, action: &Action) -> ChangeParameters {
        let preview = self
            .control
            .changes
            .preview(operator, CLUSTER, action)
            .await
            .unwrap();
        ChangeParameters {
            revision: None,
            fingerprint: Some(preview.fingerprint),
            reason: "capacity for the new region".to_owned(),
            ticket: Some("OPS-7".to_owned()),
            idempotency_key: None,
            group: None,
            storage: None,
        }
    }

    pub async fn ended(&self, change: &Change) -> Change {
        let changes = &self.control.changes;
        let id = &change.id.0;
        let read = || async move { changes.get(&self.ada, id).await.unwrap() };
        wait::for_value("the change ends", WAIT_LIMIT, read, |now| {
            now.state.is_final()
        })
        .await
    }

    /// Waits until no change runs. That of a schedule may still run when an issue reports its failure.
    pub async fn until_idle(&self) {
        wait::for_some("no change runs", WAIT_LIMIT, async || {
            (self.control.changes.running(&self.ada) == 0).then_some(())
        })
        .await;
    }

    /// Submits the action and waits for the end of the change.
    pub async fn done(&self, action: &Action) -> Change {
        let change = self.ask(&self.ada, action).await.unwrap();
        self.ended(&change).await
    }

    /// All snapshots, newest first.
    pub async fn snapshots(&self) -> Vec<Snapshot> {
        self.control
            .snapshots
            .list(&self.ada, None, None, 1_000)
            .await
            .unwrap()
            .items
    }

    /// All entries of the audit log.
    pub async fn entries(&self) -> Vec<Entry> {
        let everything = Filter::default();
        // Use the command line's operator: reading by a user would add an entry.
        self.control
            .audit_log
            .entries(
                &self.control.access.command_line_operator(),
                &everything,
                0,
                1_000,
            )
            .await
            .unwrap()
            .items
    }

    /// The entries about changes, without starts and sign-ins.
    pub async fn story(&self) -> Vec<Entry> {
        let recorded = [EntryKind::Intent, EntryKind::Outcome, EntryKind::Refusal];
        self.entries()
            .await
            .into_iter()
            .filter(|entry| recorded.contains(&entry.kind))
            .collect()
    }
}

pub fn settings(directory: &std::path::Path, cluster: &SimulatedCluster) -> Settings {
    settings_with(directory, cluster.driver())
}

pub fn settings_with(directory: &std::path::Path, driver: Arc<dyn Driver>) -> Settings {
    quorate_test_base::postgres::attach_if_selected(directory);
    Settings {
        data_dir: directory.to_owned(),
        read_only: false,
        clusters: vec![ClusterSetup {
            registration: Registration {
                config_file: None,
                cluster_file: None,
                policy: None,
                name: ClusterName::from(CLUSTER),
                kind: Kind::Simulated,
                tags: vec!["test".to_owned()],
                zones: std::collections::BTreeMap::new(),
                thresholds: Thresholds::default(),
                read_only: false,
                ca_file: None,
                tls_server_name: None,
                hosts: ClusterHosts::default(),
            },
            driver,
            seeds: Vec::new(),
            join_allowed: vec!["10.0.0.0/16:7000".to_owned()],
            polling: PollIntervals::default(),
        }],
        version: "0.0.0-test".to_owned(),
        session_idle: Duration::from_secs(30 * 60),
        session_absolute: Duration::from_secs(8 * 60 * 60),
        approvals: quorate_control::ApprovalPolicy::default(),
        storage: Vec::new(),
        schedules: Vec::new(),
        defragmentation: Vec::new(),
        role_mapping: None,
        resolver: None,
        configuration: None,
        lock: None,
    }
}

/// A signed-in user with a role on every cluster.
pub fn person(name: &str, role: AccessRole) -> Operator {
    granted(name, vec![Grant::everywhere(role)])
}

pub fn granted(name: &str, grants: Vec<Grant>) -> Operator {
    Operator {
        actor: Actor {
            issuer: "local".to_owned(),
            subject: format!("account-{name}"),
            name: name.to_owned(),
            means: AuthMethod::Password,
        },
        grants,
        source: source("10.0.9.9"),
        session: None,
    }
}

pub fn source(peer: &str) -> Source {
    Source {
        peer: Some(peer.to_owned()),
        user_agent: Some("stories".to_owned()),
        ..Source::default()
    }
}

/// A session of this account, for an hour.
pub fn session_of(control: &Control, account: &str) -> SessionRecord {
    SessionRecord {
        account: Some(account.to_owned()),
        data: BTreeMap::new(),
        expires_at: control.now().plus_ms(3_600_000),
        peer: None,
        user_agent: None,
    }
}

pub fn promote(member: &str) -> Action {
    Action::Promote {
        member: member.into(),
    }
}

pub fn demote(member: &str) -> Action {
    Action::Demote {
        member: member.into(),
    }
}

pub fn remove(member: &str) -> Action {
    Action::Remove {
        member: member.into(),
    }
}

pub fn transfer(member: &str) -> Action {
    Action::Transfer {
        member: Some(member.into()),
    }
}

/// Expects that the change ended as `state`, with an outcome that contains `words`.
#[track_caller]
pub fn assert_ended(change: &Change, state: ChangeState, words: &[&str]) {
    let outcome = change.outcome.clone().unwrap_or_default();
    assert_eq!(change.state, state, "{outcome}");
    for word in words {
        assert!(outcome.contains(word), "`{word}` is missing in: {outcome}");
    }
}
