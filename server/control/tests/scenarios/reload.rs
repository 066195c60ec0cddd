//! A new configuration while Quorate runs.

use std::sync::Arc;

use quorate_control::{ControlError, Reload, Reloaded, SnapshotLimits};
use quorate_driver_api::Driver;
use quorate_model::{
    AccessRole, Action, ChangeState, ClusterSelector, Grant, IssueCode, PlanState, Policy,
    PolicyMode, audit::Outcome,
};
use quorate_simulated::{Fault, SimulatedCluster};
use quorate_test_base::wait;

use crate::{
    approvals::{approver, because, rule},
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, granted, promote, settings_with},
    installations::{save, saved_directories, set_unit},
    maintenance::{grant, request},
    notifications::{N2_SILENT, N4_SILENT, Receiver, notify},
    plans::{NEW_NODE, complete, replace, submit, wait_for_state, with_account},
    snapshots::{schedule, storage},
};

struct Reloading {
    fixture: Fixture,
    driver: Arc<dyn Driver>,
}

impl Reloading {
    async fn start() -> Self {
        let cluster = SimulatedCluster::healthy(3, 1);
        let driver: Arc<dyn Driver> = cluster.driver();
        let fixture = Fixture::with(cluster, |settings| {
            settings.clusters[0].driver = driver.clone()
        })
        .await;
        let fixture = with_account(fixture).await;
        Self { fixture, driver }
    }

    /// Reloads the configuration of the start, with these edits.
    async fn reload(&self, edit: impl FnOnce(&mut Reload)) -> Result<(), ControlError> {
        let settings = settings_with(self.fixture.directory.path(), self.driver.clone());
        let mut reload = Reload {
            clusters: settings.clusters,
            approvals: settings.approvals,
            storage: Vec::new(),
            schedules: Vec::new(),
            snapshots: SnapshotLimits::default(),
            defragmentation: Vec::new(),
            receivers: Vec::new(),
            version: "1234".to_owned(),
            summary: Reloaded::default(),
        };
        reload.clusters[0].polling.idle = reload.clusters[0].polling.active;
        edit(&mut reload);
        self.fixture.control.reload(reload).await
    }

    async fn assert_kept(&self, work: &str) {
        let removed = self.reload(|reload| reload.clusters.clear()).await;
        let other = self.fixture.cluster.driver();
        let redirected = self
            .reload(|reload| reload.clusters[0].driver = other)
            .await;
        for refused in [removed, redirected] {
            let refused = refused.unwrap_err().to_string();
            assert!(refused.contains(work), "{refused}");
        }
    }
}

#[tokio::test]
async fn removed_cluster_returns_with_its_activity() {
    let test = Reloading::start().await;
    let fixture = &test.fixture;
    let monitor = &test.fixture.control.monitor;
    fixture.done(&promote("n4")).await;
    let before = monitor.events(&fixture.ada, Some(CLUSTER), 20).await;
    let before = before.unwrap();
    test.reload(|reload| reload.clusters.clear()).await.unwrap();
    assert_eq!(monitor.fleet(&fixture.ada, None).count(), 0);

    test.reload(|_| {}).await.unwrap();
    assert_eq!(fixture.settled().await.quorum.voters, 4);
    let after = monitor.events(&fixture.ada, Some(CLUSTER), 20).await;
    assert!(!before.is_empty() && after.unwrap().ends_with(&before));
    let outcomes: Vec<_> = fixture
        .entries()
        .await
        .into_iter()
        .filter(|entry| entry.action == "configuration_reloaded")
        .map(|entry| entry.outcome)
        .collect();
    assert_eq!(outcomes, [Some(Outcome::Succeeded); 2]);
}

#[tokio::test]
async fn open_work_keeps_its_cluster() {
    let test = Reloading::start().await;
    let fixture = &test.fixture;
    let plan = submit(fixture, &replace("n3")).await;
    test.assert_kept(&plan.id).await;
    let retag = |reload: &mut Reload| reload.clusters[0].registration.tags.clear();
    test.reload(retag).await.unwrap();
    complete(fixture, &plan).await;

    fixture.cluster.next_change(Fault::Held);
    let change = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    test.assert_kept(&change.id.0).await;
    test.reload(|_| {}).await.unwrap();
    fixture.cluster.carry_out();
    assert_eq!(fixture.ended(&change).await.state, ChangeState::Succeeded);

    let maintenance = grant(fixture, &request("n2")).await;
    test.assert_kept(&maintenance.id).await;
}

#[tokio::test]
async fn change_and_removal_never_both_succeed() {
    for pause_ms in [0, 2, 5, 10, 20, 30] {
        let test = Reloading::start().await;
        let fixture = &test.fixture;
        let action = promote("n4");
        fixture.cluster.next_change(Fault::Held);
        let request = fixture.decided(&fixture.ada, &action).await;
        let pause = std::time::Duration::from_millis(pause_ms);
        let (change, removal) = tokio::join!(fixture.submit(&action, &request), async {
            tokio::time::sleep(pause).await;
            test.reload(|reload| reload.clusters.clear()).await
        });
        assert_ne!(change.is_ok(), removal.is_ok(), "{change:?} {removal:?}");
    }
}

#[tokio::test]
async fn tags_and_approvals_apply_at_once() {
    let test = Reloading::start().await;
    let fixture = &test.fixture;
    let monitor = &test.fixture.control.monitor;
    let of_tag = Grant {
        role: AccessRole::Viewer,
        selector: ClusterSelector::new(&["*"], &["test"]),
    };
    let viewer = granted("bob", vec![of_tag]);
    assert!(monitor.view_now(&viewer, CLUSTER).is_ok());
    let edit = |reload: &mut Reload| {
        reload.clusters[0].registration.tags = vec!["prod".to_owned()];
        let mut rule = rule(1);
        rule.selector.tags = vec!["prod".to_owned()];
        reload.approvals.rules = vec![rule];
    };
    test.reload(edit).await.unwrap();
    assert!(monitor.view_now(&viewer, CLUSTER).is_err());
    assert_eq!(monitor.rows(&fixture.ada)[0].tags, ["prod"]);
    let change = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    assert_eq!(change.state, ChangeState::AwaitingApproval);
}

#[tokio::test]
async fn added_policy_proposes_and_removed_one_withdraws() {
    let test = Reloading::start().await;
    let control = &test.fixture.control;
    let ada = &test.fixture.ada;
    let with_policy = |reload: &mut Reload| {
        reload.clusters[0].registration.policy = Some(Policy {
            replace_after_ms: 1_000,
            ..Policy::new(PolicyMode::Propose)
        });
    };
    test.fixture.cluster.kill("n3");
    let removals: [fn(&mut Reload); 2] = [|_| {}, |reload| reload.clusters.clear()];
    for removal in removals {
        test.reload(with_policy).await.unwrap();
        let proposal = wait::for_some("a proposal", WAIT_LIMIT, async || {
            control.plans.open(ada).pop()
        })
        .await;
        test.reload(removal).await.unwrap();
        let ended = wait_for_state(&test.fixture, &proposal, PlanState::Cancelled).await;
        assert!(ended.is_withdrawn);
        assert_eq!(control.policies.list(ada), []);
    }
}

#[tokio::test]
async fn added_schedule_runs_into_added_storage() {
    let test = Reloading::start().await;
    let folder = tempfile::tempdir().unwrap();
    let fixture = &test.fixture;
    let schedules = &test.fixture.control.schedules;
    let edit = |reload: &mut Reload| {
        reload.storage = vec![storage("backups", folder.path())];
        reload.schedules = vec![schedule("nightly", "backups")];
    };
    test.reload(edit).await.unwrap();
    schedules.make_due_for_tests().await;
    wait::for_some("the schedule runs", WAIT_LIMIT, async || {
        fixture.snapshots().await.pop()
    })
    .await;
    fixture.until_idle().await;
    let stored = std::fs::read_dir(folder.path().join("snapshots").join(CLUSTER));
    assert_eq!(stored.unwrap().count(), 2, "a snapshot and its manifest");

    test.reload(|_| {}).await.unwrap();
    assert_eq!(schedules.list(&fixture.ada).await.unwrap(), []);
    let outcome = fixture.done(&Action::Snapshot).await.outcome.unwrap();
    assert!(!outcome.contains("backups"), "{outcome}");
}

#[tokio::test]
async fn receiver_continues_and_learns_of_removal() {
    let test = Reloading::start().await;
    let first = Receiver::new();
    let second = Receiver::new();
    notify(&test.fixture, &first).await;
    test.fixture.cluster.kill("n2");
    first.wait_for_reports(N2_SILENT, 1, 0).await;

    let with_second = |reload: &mut Reload| reload.receivers = vec![second.clone()];
    test.reload(with_second).await.unwrap();
    test.fixture.cluster.kill("n4");
    second.wait_for_reports(N4_SILENT, 1, 0).await;
    let sent = [
        first.severities_of(N2_SILENT),
        second.severities_of(N2_SILENT),
    ]
    .concat();
    assert!(
        sent.is_sorted_by(|earlier, later| earlier < later),
        "only a rise is sent again: {sent:?}"
    );
    assert_eq!(first.reports_about(N4_SILENT), (0, 0));

    let without_cluster = |reload: &mut Reload| {
        with_second(reload);
        reload.clusters.clear();
    };
    test.reload(without_cluster).await.unwrap();
    let has_ended = async || second.reports_about(N2_SILENT).1 == 1;
    wait::until("its end is reported", WAIT_LIMIT, has_ended).await;
}

#[tokio::test]
async fn rejection_is_recorded_and_an_issue_until_corrected() {
    let test = Reloading::start().await;
    let control = &test.fixture.control;
    let ada = &test.fixture.ada;
    let codes = || -> Vec<_> {
        control
            .monitor
            .console_issues(ada)
            .into_iter()
            .map(|issue| issue.code)
            .collect()
    };
    control.reject_configuration("line 3: not valid TOML").await;
    assert_eq!(codes(), [IssueCode::ConfigurationRejected]);
    let entry = test.fixture.entries().await.pop().unwrap();
    assert_eq!(entry.outcome, Some(Outcome::Refused));
    assert!(entry.text.contains("line 3"), "{}", entry.text);
    test.reload(|_| {}).await.unwrap();
    assert_eq!(codes(), []);
}

#[tokio::test]
async fn running_snapshot_keeps_removed_keys() {
    const KEY: &str = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";
    let test = Reloading::start().await;
    let folder = tempfile::tempdir().unwrap();
    let fixture = &test.fixture;
    let with_storage =
        |reload: &mut Reload| reload.storage = vec![storage("backups", folder.path())];
    let with_keys = |reload: &mut Reload| {
        with_storage(reload);
        reload.schedules = vec![schedule("nightly", "backups")];
        reload.schedules[0].encrypt_to = vec![KEY.to_owned()];
    };
    test.reload(with_keys).await.unwrap();
    fixture.cluster.next_change(Fault::Held);
    let change = fixture.ask(&fixture.ada, &Action::Snapshot).await.unwrap();
    wait::for_some("the request is sent", WAIT_LIMIT, async || {
        fixture.cluster.sent().pop()
    })
    .await;
    test.reload(with_storage).await.unwrap();
    fixture.cluster.carry_out();
    let outcome = fixture.ended(&change).await.outcome.unwrap();
    assert!(outcome.contains("backups (encrypted)"), "{outcome}");
}

#[tokio::test]
async fn stricter_rule_cancels_plan_that_awaits_approval() {
    let test = Reloading::start().await;
    let fixture = &test.fixture;
    test.reload(|reload| reload.approvals.rules = vec![rule(1)])
        .await
        .unwrap();
    let plan = submit(fixture, &replace("n3")).await;
    test.reload(|reload| reload.approvals.rules = vec![rule(2)])
        .await
        .unwrap();
    let bob = approver("bob");
    let reason = because("checked");
    fixture
        .control
        .plans
        .approve(&bob, &plan.id, &reason)
        .await
        .unwrap();
    let outcome = wait_for_state(fixture, &plan, PlanState::Cancelled)
        .await
        .outcome
        .unwrap();
    assert!(outcome.contains("require 2 approvals"), "{outcome}");
}

#[tokio::test]
async fn started_plan_waits_for_newly_required_approval() {
    for is_paused in [false, true] {
        let test = Reloading::start().await;
        let fixture = &test.fixture;
        let reason = because("checked");
        let plans = &fixture.control.plans;
        let ada = &fixture.ada;
        let plan = submit(fixture, &replace("n3")).await;
        wait_for_state(fixture, &plan, PlanState::Waiting).await;
        if is_paused {
            plans.pause(ada, &plan.id, &reason).await.unwrap();
        }
        test.reload(|new| new.approvals.rules = vec![rule(1)])
            .await
            .unwrap();
        fixture.cluster.spare(NEW_NODE);
        if is_paused {
            plans.resume(ada, &plan.id, &reason).await.unwrap();
        }
        wait_for_state(fixture, &plan, PlanState::AwaitingApproval).await;
        assert!(fixture.cluster.sent().is_empty());
        plans
            .approve(&approver("bob"), &plan.id, &reason)
            .await
            .unwrap();
        complete(fixture, &plan).await;
        let story = fixture.story().await;
        let removal = story.iter().find(|entry| entry.action == "remove").unwrap();
        assert_eq!(removal.approvals[0].by.name, "bob");
    }
}

#[tokio::test]
async fn started_plan_pauses_if_no_approval_comes() {
    let test = Reloading::start().await;
    let fixture = &test.fixture;
    let reason = because("checked");
    let plan = submit(fixture, &replace("n3")).await;
    wait_for_state(fixture, &plan, PlanState::Waiting).await;
    let mut brief = rule(1);
    brief.expires_after_ms = 500;
    test.reload(|new| new.approvals.rules = vec![brief])
        .await
        .unwrap();
    wait_for_state(fixture, &plan, PlanState::Paused).await;
    test.reload(|new| new.approvals.rules = vec![rule(1)])
        .await
        .unwrap();
    let plans = &fixture.control.plans;
    plans.resume(&fixture.ada, &plan.id, &reason).await.unwrap();
    let denied = plans
        .deny(&approver("bob"), &plan.id, &reason)
        .await
        .unwrap();
    assert_eq!(denied.state, PlanState::Denied);
    assert!(!denied.next_steps.is_empty());
}

#[tokio::test]
async fn read_only_does_not_hand_open_work_to_another_name() {
    let test = Reloading::start().await;
    let plan = submit(&test.fixture, &replace("n3")).await;
    let brake = |reload: &mut Reload| reload.clusters[0].registration.read_only = true;
    let second_name = |reload: &mut Reload| {
        let directory = test.fixture.directory.path();
        let driver = test.fixture.cluster.driver();
        reload
            .clusters
            .extend(settings_with(directory, driver).clusters);
        reload.clusters[1].registration.name = "green".into();
        brake(reload);
    };
    // In one reload, and then in two.
    for _ in 0..2 {
        let refused = test.reload(second_name).await.unwrap_err().to_string();
        assert!(refused.contains(&plan.id), "{refused}");
        test.reload(brake).await.unwrap();
    }
    test.reload(|_| {}).await.unwrap();
}

#[tokio::test]
async fn installations_apply_only_to_their_unit() {
    let reloading = Reloading::start().await;
    reloading
        .reload(|reload| set_unit(&mut reload.clusters, "etcd"))
        .await
        .unwrap();
    save(&reloading.fixture, "h1", "/data").await;
    for (unit, count) in [("etcd", 1), ("other", 0), ("etcd", 1)] {
        reloading
            .reload(|reload| set_unit(&mut reload.clusters, unit))
            .await
            .unwrap();
        assert_eq!(saved_directories(&reloading.fixture).len(), count);
    }
}
