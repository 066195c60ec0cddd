//! The contract on a real Vault cluster, as far as the free edition supports it.

use std::{path::Path, sync::Arc};

use quorate_driver_api::{Driver, PollContext, Writes};
use quorate_drivers::connect;
use quorate_model::{Action, Answer, Kind, NodeReport, Note, Role, Secret};
use quorate_test_base::tools;
use quorate_test_support::{
    contract::{
        checks,
        checks::{DEADLINE, apply_until_accepted, claims, observe_until, report, role},
        replay::connection,
        vault::{assert_is_vault, assert_members_and_leader, assert_rejects_unsupported_verbs},
    },
    openbao::{Cluster, Seal, Shape},
};

const VERSION: &str = "2.0.1";

#[tokio::test]
async fn detects_real_vault_and_its_capabilities() {
    // Vault has no static seal and no learners, and does not start without a choice about mlock.
    let shape = Shape {
        program: Some(tools::path("vault")),
        learners: 0,
        seal: Seal::Shamir,
        options: "disable_mlock = true\n".to_owned(),
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let driver = connect_to_standby(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let all = observe_until(
        &driver,
        "all three answer by themselves",
        60,
        |observation| {
            let own = |id| {
                let status = report(observation, id).says.as_ref();
                status.is_some_and(|status| status.last_index.is_some())
            };
            claims(observation) == ["n1"] && ["n1", "n2", "n3"].into_iter().all(own)
        },
    );
    assert_is_vault(&all.await, VERSION);
    assert_members_and_leader(&driver.observe(DEADLINE).await, &["n1", "n2", "n3"], "n1");
    assert_check_passes(&driver).await;
    checks::assert_proves(&driver, Writes::Forbidden, 3).await;
    assert_rejects_unsupported_verbs(&driver, dir.path()).await;
    autopilot_promotes_new_member(&mut cluster, &driver).await;
    run_verbs(&cluster, &driver, dir.path()).await;
    assert_reports_silent_members(&cluster, &driver).await;
}

/// Connects to a standby, registered as OpenBao.
fn connect_to_standby(cluster: &Cluster) -> Arc<dyn Driver> {
    let mut connection = connection(Kind::Openbao, vec![cluster.node("n2").api.clone()]);
    connection.token = Some(Secret::new(cluster.operator.clone()));
    connect(connection).unwrap()
}

async fn assert_check_passes(driver: &Arc<dyn Driver>) {
    let lines = driver.diagnose(&PollContext::default()).await;
    for code in ["other-kind", "permissions"] {
        let found = |line: &&quorate_driver_api::Diagnosis| line.ok && line.code == code;
        assert!(lines.iter().any(|line| found(&line)), "{code}: {lines:#?}");
    }
}

/// A node that joins first has no vote; then autopilot promotes it.
async fn autopilot_promotes_new_member(cluster: &mut Cluster, driver: &Arc<dyn Driver>) {
    cluster.fresh("n4").await;
    cluster.unseal("n4").await;
    observe_until(driver, "the new member votes", 60, |observation| {
        role(observation, "n4") == Some(Role::Voter) && report(observation, "n4").answered()
    })
    .await;
}

async fn run_verbs(cluster: &Cluster, driver: &Arc<dyn Driver>, dir: &Path) {
    let receipt = apply_until_accepted(driver, Action::Snapshot, dir).await;
    let snapshot = receipt.snapshot.unwrap();
    assert!(snapshot.sha256.is_some() && snapshot.index.is_some());

    let before = cluster.leader().await.unwrap();
    apply_until_accepted(driver, Action::Transfer { member: None }, dir).await;
    let observation = observe_until(
        driver,
        "another leads",
        60,
        |observation| matches!(claims(observation)[..], [leader] if leader != before),
    )
    .await;
    let now = claims(&observation)[0].to_owned();
    assert_eq!(cluster.leader().await, Some(now.clone()));

    let victim = if now == "n4" { before } else { "n4".to_owned() };
    // Quorate finds a removed node in this list, which a new leader fills within seconds.
    let is_listed = async |cluster: &Cluster| {
        let (_, status) = cluster.get(&now, "sys/ha-status").await;
        status.to_string().contains(&cluster.node(&victim).api)
    };
    cluster.until("the leader lists it", 60, is_listed).await;
    let member = victim.as_str().into();
    apply_until_accepted(driver, Action::Remove { member }, dir).await;
    let observation = observe_until(driver, "it is gone and runs on", 60, |observation| {
        let runs = |note: &Note| matches!(note, Note::RemovedStillRunning { member, .. } if member.as_str() == victim);
        role(observation, &victim).is_none() && observation.notes.iter().any(runs)
    })
    .await;
    assert_eq!(observation.membership.unwrap().members.len(), 3);
    let reported = cluster.members(&now).await;
    assert!(reported.iter().all(|(id, votes)| *id != victim && *votes));
}

async fn assert_reports_silent_members(cluster: &Cluster, driver: &Arc<dyn Driver>) {
    let leader = cluster.leader().await.unwrap();
    let members = cluster.members(&leader).await;
    let others: Vec<&str> = members
        .iter()
        .map(|(id, _)| id.as_str())
        .filter(|id| *id != leader)
        .collect();
    cluster.node(others[0]).freeze();
    checks::assert_only_failed_member_is_silent(driver, others[0]).await;
    // Two of three are silent: there is no leader. The last member responds and may still name the
    // old one.
    cluster.node(&leader).freeze();
    assert_reports_last_member(driver, others[1]).await;
    cluster.node(&leader).thaw();
    cluster.node(others[0]).thaw();
    observe_until(driver, "all answer again", 60, |observation| {
        let answered = |id: &str| report(observation, id).answered();
        claims(observation).len() == 1 && members.iter().all(|(id, _)| answered(id))
    })
    .await;
}

async fn assert_reports_last_member(driver: &Arc<dyn Driver>, last: &str) {
    let observation = observe_until(driver, "one is left, without a leader", 60, |observation| {
        let silent = |node: &&NodeReport| matches!(node.answer, Answer::Silent(_));
        report(observation, last).answered()
            && claims(observation).is_empty()
            && observation.nodes.iter().filter(silent).count() == 2
    })
    .await;
    assert!(report(&observation, last).says.is_some() && observation.membership_remembered);
    assert_eq!(observation.membership.as_ref().unwrap().members.len(), 3);
}
