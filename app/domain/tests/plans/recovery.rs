//! Recoveries of the model cluster: what is planned, which commands are printed, and which results the
//! executor accepts.

use quorate_domain::{health, health::ClusterState, recovery, recovery::RecoverySituation, view};
use quorate_model::{
    Check, ClusterView, CommandTemplates, Deployment, Goal, Kind, Plan, PlanStep,
    RecoveryStep as Step, RestorableSnapshot, SnapshotOrigin, Task, Timestamp,
};

use crate::{
    cluster::{
        Cluster, NEW_VERSION, Node,
        Process::{self, Running, Stopped},
    },
    poll::{self, COMMIT_INDEX},
    run::initial_state,
};

mod executor;
mod outside;
mod planner;
mod scripts;
mod undo;

const KINDS: [Kind; 4] = [Kind::Agent, Kind::Etcd, Kind::Openbao, Kind::Vault];
const MAJORITY_LOST: [Process; 3] = [Running, Stopped, Stopped];
const NOW: Timestamp = Timestamp::from_unix_ms(1_800_000_000_000);
const CLUSTER_ID: &str = "original";
const REVISION: u64 = 5_000;
/// The cluster's own snapshots, newest first, and how many entries each lacks.
const SNAPSHOTS: [(&str, u64); 2] = [("new", 35), ("old", 500)];

/// A cluster that Quorate has observed healthy, and then as it is now.
#[derive(Clone)]
struct Scene {
    cluster: Cluster,
    state: ClusterState,
    view: ClusterView,
    snapshots: Vec<RestorableSnapshot>,
}

impl Scene {
    fn new(kind: Kind, voters: &[Process], learners: &[Process]) -> Self {
        let node = |(at, process): (usize, &Process)| Node {
            is_member: true,
            votes: at < voters.len(),
            process: *process,
            version: NEW_VERSION,
            ..Node::empty(at + 1)
        };
        let nodes = voters.iter().chain(learners).enumerate().map(node);
        Self::of(kind, nodes.collect())
    }

    fn of(kind: Kind, nodes: Vec<Node>) -> Self {
        let mut cluster = Cluster {
            kind,
            nodes,
            leader: None,
            term: 1,
        };
        let mut healthy = cluster.clone();
        healthy
            .nodes
            .iter_mut()
            .for_each(|node| node.process = Running);
        healthy.hold_election();
        cluster.term = healthy.term;
        cluster.hold_election();
        let mut state = initial_state(&cluster);
        *templates(&mut state) = CommandTemplates {
            data_dir: Some("/var/lib/{name}".to_owned()),
            stop: Some("systemctl stop {name}".to_owned()),
            start: Some("systemctl start {name}".to_owned()),
            recover: Some("kv recover --id {name}".to_owned()),
            join: None,
        };
        observe(&mut state, &healthy, NOW.minus_ms(60_000));
        observe(&mut state, &cluster, NOW);
        state.memory.lineage.cluster_id = Some(CLUSTER_ID.to_owned());
        let mut snapshots = vec![snapshot(kind, "foreign", 1)];
        snapshots[0].origin.cluster_id = Some("another".to_owned());
        snapshots.extend(SNAPSHOTS.map(|(id, lacks)| snapshot(kind, id, lacks)));
        Self {
            view: view::render(&state, NOW),
            cluster,
            state,
            snapshots,
        }
    }

    fn edited(mut self, edit: impl FnOnce(&mut ClusterState)) -> Self {
        edit(&mut self.state);
        self.view = view::render(&self.state, NOW);
        self
    }

    fn situation(&self) -> RecoverySituation<'_> {
        RecoverySituation {
            view: &self.view,
            state: &self.state,
            group_table: None,
            snapshots: &self.snapshots,
            credential_created_at: None,
            ended_plans: &[],
            has_server: true,
            now: NOW,
        }
    }

    fn preview(&self, goal: &Goal) -> Result<Plan, Vec<Check>> {
        recovery::plan(goal, &self.situation())
    }

    fn plan(&self, goal: &Goal) -> Plan {
        self.preview(goal)
            .unwrap_or_else(|checks| panic!("{goal:?} on {:?}: {checks:?}", self.cluster))
    }
}

fn templates(state: &mut ClusterState) -> &mut CommandTemplates {
    match &mut state.registration.hosts.deployment {
        Deployment::Custom(templates) => templates,
        _ => panic!("it has no templates"),
    }
}

fn use_systemd(state: &mut ClusterState) {
    if let Some(unit) = state.registration.kind.packaged_unit() {
        state.registration.hosts.deployment = Deployment::Systemd {
            unit: unit.to_owned(),
        };
    }
}

/// Without a leader, every node lacks another number of entries, in an order that varies.
fn lag(cluster: &Cluster, node: &Node) -> u64 {
    match cluster.leader {
        Some(_) => 0,
        None => u64::try_from((node.number * 3 + cluster.nodes.len()) % 7 * 10).unwrap(),
    }
}

fn observe(state: &mut ClusterState, cluster: &Cluster, now: Timestamp) {
    let mut observation = poll::observe(cluster, now);
    observation
        .capabilities
        .iter_mut()
        .for_each(|capability| capability.supported = true);
    for (report, node) in observation.nodes.iter_mut().zip(&cluster.nodes) {
        if let Some(own) = &mut report.says {
            let index = Some(COMMIT_INDEX - lag(cluster, node));
            (own.last_index, own.commit_index, own.applied_index) = (index, index, index);
            own.data_revision = (cluster.kind == Kind::Etcd).then_some(REVISION);
            own.recovery_command = published_command(cluster.kind).unwrap_or_default();
        }
    }
    let memory = std::mem::take(&mut state.memory);
    state.memory = health::remember(memory, &state.registration, &observation, &state.work, now);
    state.observation = Some(observation);
}

fn published_command(kind: Kind) -> Option<Vec<String>> {
    (kind == Kind::Agent).then(|| vec!["kv".to_owned(), "recover".to_owned()])
}

fn snapshot(kind: Kind, id: &str, lacks: u64) -> RestorableSnapshot {
    RestorableSnapshot {
        trusted_keys: Vec::new(),
        id: id.to_owned(),
        at: NOW.minus_ms(60_000 + lacks * 1_000),
        index: Some(COMMIT_INDEX - lacks),
        sha256: format!("{lacks:064x}"),
        size_bytes: 4_096,
        origin: SnapshotOrigin {
            kind: Some(kind),
            cluster_id: Some(CLUSTER_ID.to_owned()),
            recovery_command: published_command(kind).map(|command| ("n1".into(), command)),
            revision: (kind == Kind::Etcd).then_some(REVISION - lacks),
            ..SnapshotOrigin::default()
        },
        is_encrypted: false,
        test: None,
    }
}

fn goal(from: Option<&str>, from_snapshot: Option<&str>) -> Goal {
    Goal::Recover {
        from: from.map(str::to_owned),
        from_snapshot: from_snapshot.map(str::to_owned),
        undo: None,
        with: Vec::new(),
    }
}

/// From the first member, and from the newest snapshot.
fn both_goals() -> [Goal; 2] {
    [goal(Some("n1"), None), goal(None, Some("latest"))]
}

const fn has_seal(kind: Kind) -> bool {
    matches!(kind, Kind::Openbao | Kind::Vault)
}

fn is_one_of(step: &PlanStep, wanted: &[Step]) -> bool {
    matches!(&step.task, Task::Recover { step, .. } if wanted.contains(step))
}

fn positions(plan: &Plan, wanted: &[Step]) -> Vec<usize> {
    (0..plan.steps.len())
        .filter(|at| is_one_of(&plan.steps[*at], wanted))
        .collect()
}

/// The names of the members that have such a step.
fn members_at<'a>(plan: &'a Plan, wanted: &[Step]) -> Vec<&'a str> {
    let steps = plan.steps.iter().filter(|step| is_one_of(step, wanted));
    let mut names: Vec<&str> = steps.filter_map(|step| step.member.as_deref()).collect();
    names.sort_unstable();
    names
}
