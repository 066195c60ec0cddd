//! A simulated Raft cluster in memory with scripted faults, for tests and load. Never for real
//! data. It is a driver like those in `quorate-drivers`, for clusters of `kind = "simulated"`.
//!
//! [`SimulatedCluster`] kills, freezes and isolates members and makes them lie; [`SimulatedCluster::driver`] returns
//! what Quorate uses. Time comes from tokio, so tests can pause the clock. Elections work as in
//! Raft: a leader without a majority steps down after an election timeout, voters that reach each
//! other elect the most advanced of them after another one, and isolated members continue to name
//! their last leader.

mod change;
mod membership;
mod node;
mod poll;
mod raft;
mod seeds;
mod traffic;

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock},
    time::Duration,
};

use async_trait::async_trait;
use node::{Node, Running};
use quorate_domain::groups::GroupTable;
use quorate_driver_api::{
    Applied, Depth, Diagnosis, Driver, LockError, LockReading, PollContext, RestartTest,
    SnapshotTarget, Writes, following,
};
use quorate_model::{
    LockRecord, MemberId, NodeProbe, NodeState, Observation, PortState, Role, Step, Timestamp,
    TrafficReport,
};
use raft::World;
use tokio::sync::watch;

/// What happens to the next change that is sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The backend refuses.
    Refuse { code: String, text: String },
    /// The change is made, but the response is lost.
    LoseAnswer,
    /// The request is lost, but Quorate cannot know that.
    LoseRequest,
    /// The change is accepted but never made, as OpenBao does with a demoted leader.
    Forget,
    /// The response is delayed by this time.
    Slow(Duration),
    /// The response arrives after a call of [`SimulatedCluster::carry_out`].
    Held,
}

/// A handle to a simulated cluster. Clones refer to the same cluster.
#[derive(Clone)]
pub struct SimulatedCluster {
    world: Arc<Mutex<World>>,
    pushed: Arc<watch::Sender<u64>>,
}

impl SimulatedCluster {
    /// Voters `n1`…, then learners, at `10.0.0.1:7000`…; `n1` leads in term 1.
    #[must_use]
    pub fn healthy(voters: usize, learners: usize) -> Self {
        let role = |number| {
            if number <= voters {
                Role::Voter
            } else {
                Role::Learner
            }
        };
        let numbers = 1..=voters + learners;
        Self::of_members(numbers.map(|number| (MemberId(format!("n{number}")), role(number))))
    }

    /// Healthy members with these names; the first one leads in term 1.
    fn of_members(members: impl IntoIterator<Item = (MemberId, Role)>) -> Self {
        Self {
            world: Arc::new(Mutex::new(World::new(members))),
            pushed: Arc::new(watch::Sender::new(0)),
        }
    }

    /// The driver for this cluster.
    #[must_use]
    pub fn driver(&self) -> Arc<dyn Driver> {
        self.driver_with(DriverHooks::default())
    }

    /// A driver whose results a test changes.
    #[must_use]
    pub fn driver_with(&self, hooks: DriverHooks) -> Arc<dyn Driver> {
        Arc::new(Simulated {
            cluster: self.clone(),
            hooks,
        })
    }

    // Faults of members.

    /// Ends the process: the member refuses connections.
    pub fn kill(&self, id: &str) {
        self.with(|world| world.set_running(id, Running::Killed));
    }

    /// Freezes the process: the member accepts connections but never answers.
    pub fn freeze(&self, id: &str) {
        self.with(|world| world.set_running(id, Running::Frozen));
    }

    /// Seals the member: it runs but does not take part.
    pub fn seal(&self, id: &str) {
        self.with(|world| world.set_running(id, Running::Sealed));
    }

    /// Starts the member again after any of these faults. After a kill it has a new instance ID.
    pub fn revive(&self, id: &str) {
        self.with(|world| world.revive(id));
    }

    /// Ends the process and starts it again, so fast that no poll misses it.
    pub fn restart(&self, id: &str) {
        self.with(|world| {
            world.set_running(id, Running::Killed);
            world.revive(id);
        });
    }

    /// Makes the member report this version. Default: "1.0". For an upgrade, also restart it.
    pub fn set_version(&self, id: &str, version: &str) {
        self.with(|world| world.node(id, |node| version.clone_into(&mut node.version)));
    }

    /// Separates these members from all others. Quorate still reaches all of them.
    pub fn partition(&self, ids: &[&str]) {
        self.with(|world| world.partition(ids));
    }

    /// Removes all partitions.
    pub fn heal(&self) {
        self.with(World::heal);
    }

    /// Makes the member unreachable for Quorate, but not for the cluster.
    pub fn hide(&self, id: &str) {
        self.with(|world| world.node(id, |node| node.hidden = true));
    }

    /// Makes the member reachable again.
    pub fn show(&self, id: &str) {
        self.with(|world| world.node(id, |node| node.hidden = false));
    }

    /// Makes the member claim leadership in `term`.
    pub fn lie(&self, id: &str, term: u64) {
        self.with(|world| world.node(id, |node| node.lie = Some(term)));
    }

    /// Ends lies, invalid responses, denied access and faults.
    pub fn behave(&self, id: &str) {
        self.with(|world| world.node(id, Node::behave));
    }

    /// Makes the member return invalid responses.
    pub fn misread(&self, id: &str, why: &str) {
        self.with(|world| world.node(id, |node| node.misread = Some(why.to_owned())));
    }

    /// Makes the member deny access.
    pub fn deny(&self, id: &str, why: &str) {
        self.with(|world| world.node(id, |node| node.denied = Some(why.to_owned())));
    }

    /// Makes the member report a fault of its own.
    pub fn fault(&self, id: &str, why: &str) {
        self.with(|world| world.node(id, |node| node.fault = Some(why.to_owned())));
    }

    /// Keeps the member `entries` behind the leader. 0 lets it catch up.
    pub fn lag(&self, id: &str, entries: u64) {
        self.with(|world| world.node(id, |node| node.behind = entries));
    }

    // Events of the whole cluster.

    /// The leader appends `entries`.
    pub fn write(&self, entries: u64) {
        self.with(|world| world.write(entries));
    }

    /// The leader appends this many entries each second from now on.
    pub fn write_steadily(&self, per_second: u64) {
        self.with(|world| world.write_rate = per_second);
    }

    /// Makes `id` the leader in the next term, if a majority can follow it.
    pub fn elect(&self, id: &str) {
        self.with(|world| world.elect(&MemberId::from(id)));
    }

    /// Restarts the member as the only voter, as an offline recovery does.
    pub fn recover_alone(&self, id: &str) {
        self.with(|world| world.recover_alone(id));
    }

    /// Starts a process that is not a member yet, and returns its address.
    pub fn spare(&self, id: &str) -> String {
        self.with(|world| world.spare(id))
    }

    /// Sets the duration of an election, after which also a leader without a majority steps down.
    /// Default: 1 s.
    pub fn election_timeout(&self, timeout: Duration) {
        self.with(|world| world.election_timeout = timeout);
    }

    /// Delays accepted changes by this time. Default: 0.
    pub fn apply_after(&self, delay: Duration) {
        self.with(|world| world.apply_after = delay);
    }

    /// Applies all accepted changes now, releases held responses, and ends all delays.
    pub fn carry_out(&self) {
        self.with(World::release_all);
    }

    /// Sets the timeout of a status call. Default: 1 s.
    pub fn status_timeout(&self, timeout: Duration) {
        self.with(|world| world.status_timeout = timeout);
    }

    /// Queues a fault for one of the next changes, in the order of the calls.
    pub fn next_change(&self, fault: Fault) {
        self.with(|world| world.faults.push_back(fault));
    }

    /// Ignores the target of leadership transfers, as OpenBao does.
    pub fn backend_chooses_leader(&self) {
        self.with(|world| world.chooses_leader = true);
    }

    /// Sends Quorate an event at each call of this handle from now on.
    pub fn push_changes(&self) {
        self.with(|world| world.pushes = true);
    }

    // Queries for tests.

    /// Every step that was sent, including lost ones.
    #[must_use]
    pub fn sent(&self) -> Vec<Step> {
        self.lock().sent.clone()
    }

    /// The real leader, which has a majority.
    #[must_use]
    pub fn leader(&self) -> Option<MemberId> {
        self.with(|world| world.leader())
    }

    /// The members according to the leader or the most advanced voter: (id, votes).
    #[must_use]
    pub fn members(&self) -> Vec<(String, bool)> {
        self.with(|world| {
            let members = world.membership();
            members
                .iter()
                .map(|member| (member.id.0.clone(), member.role.votes()))
                .collect()
        })
    }

    /// How often Quorate has polled.
    #[must_use]
    pub fn poll_count(&self) -> u64 {
        self.lock().polls
    }

    fn with<T>(&self, act: impl FnOnce(&mut World) -> T) -> T {
        let mut world = self.lock();
        world.advance();
        let outcome = act(&mut world);
        world.advance();
        let pushes = world.pushes;
        drop(world);
        if pushes {
            self.pushed.send_modify(|count| *count += 1);
        }
        outcome
    }

    fn lock(&self) -> MutexGuard<'_, World> {
        self.world.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Receives the input of a call, and may change its result.
type Hook<Input, Output> = Box<dyn Fn(&Input, &mut Output) + Send + Sync>;

/// Changes the results of a driver, for what the simulation itself cannot show.
pub struct DriverHooks {
    pub after_poll: Hook<PollContext, Observation>,
    pub after_apply: Hook<SnapshotTarget, Applied>,
    /// Also decides whether the address accepts connections.
    pub after_probe: Hook<str, NodeProbe>,
    /// The result is whether the next poll has news.
    pub after_restart_test: Hook<RestartTest, bool>,
}

impl Default for DriverHooks {
    fn default() -> Self {
        Self {
            after_poll: Box::new(|_, _| {}),
            after_apply: Box::new(|_, _| {}),
            after_probe: Box::new(|_, _| {}),
            after_restart_test: Box::new(|_, _| {}),
        }
    }
}

struct Simulated {
    cluster: SimulatedCluster,
    hooks: DriverHooks,
}

impl Simulated {
    async fn observe(&self, deadline: Duration) -> Observation {
        let wait = {
            let mut world = self.cluster.lock();
            world.polls += 1;
            world.advance();
            world.wait_for_silent_members().min(deadline)
        };
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        let mut world = self.cluster.lock();
        world.advance();
        poll::build_observation(&world)
    }

    fn node_at(&self, address: &str) -> NodeProbe {
        let mut probe = poll::probe(&self.cluster.lock(), address);
        (self.hooks.after_probe)(address, &mut probe);
        probe
    }
}

/// Creates the cluster that `seeds` describe, and its driver.
#[must_use]
pub fn connect(seeds: &[String], status_timeout: Duration) -> Arc<dyn Driver> {
    let cluster = seeds::cluster(seeds);
    cluster.status_timeout(status_timeout);
    cluster.write_steadily(20);
    for (id, _) in cluster.members() {
        cluster.read_steadily(&id, 40);
    }
    cluster.driver()
}

#[async_trait]
impl Driver for Simulated {
    async fn poll(&self, _depth: Depth, context: &PollContext, deadline: Duration) -> Observation {
        let mut observation = self.observe(deadline).await;
        (self.hooks.after_poll)(context, &mut observation);
        observation
    }

    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        let mut applied = change::apply(&self.cluster, step, target).await;
        (self.hooks.after_apply)(target, &mut applied);
        applied
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        self.cluster
            .lock()
            .pushes
            .then(|| self.cluster.pushed.subscribe())
    }

    async fn confirm_replication(
        &self,
        _members: &[MemberId],
        _writes: Writes,
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        Some(following(&self.observe(deadline).await))
    }

    async fn instance(&self, member: &MemberId, _deadline: Duration) -> Option<String> {
        poll::instance(&self.cluster.lock(), member)
    }

    async fn traffic(&self, _deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        traffic::reports(&self.cluster.lock())
    }

    async fn is_listening(&self, address: &str, _deadline: Duration) -> bool {
        self.node_at(address).state != NodeState::Stopped
    }

    async fn port_state(&self, address: &str, _deadline: Duration) -> Option<PortState> {
        poll::port_state(&self.cluster.lock(), address)
    }

    async fn probe(&self, api_address: &str, _deadline: Duration) -> NodeProbe {
        self.cluster.lock().advance();
        self.node_at(api_address)
    }

    async fn test_restart(&self, test: RestartTest) -> bool {
        let mut has_news = false;
        (self.hooks.after_restart_test)(&test, &mut has_news);
        has_news
    }

    fn admit(&self, _nodes: &quorate_driver_api::RecoveryNodes) {}

    async fn read_lock(&self) -> Result<LockReading, LockError> {
        Err(LockError::Unavailable)
    }

    async fn write_lock(
        &self,
        _last: &LockReading,
        _record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        Err(LockError::Unavailable)
    }

    async fn log_in_at(&self, _api_address: &str, _deadline: Duration) {}

    fn credential_created_at(&self) -> Option<Timestamp> {
        None
    }

    fn cluster_id(&self) -> Option<String> {
        None
    }

    fn groups(&self) -> Option<Arc<RwLock<GroupTable>>> {
        None
    }

    fn group(&self, _group: &str) -> Option<Arc<dyn Driver>> {
        None
    }

    async fn diagnose(&self, _context: &PollContext) -> Vec<Diagnosis> {
        vec![Diagnosis {
            ok: true,
            code: "simulated".to_owned(),
            text: "This cluster is simulated.".to_owned(),
            hint: None,
            seed: None,
        }]
    }
}

#[cfg(test)]
mod tests;
