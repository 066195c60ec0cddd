//! `quorate ctl replace --host` on two simulated clusters that share their hosts.

use quorate_control::ClusterSetup;
use quorate_domain::text::hosts::filled_command;
use quorate_model::{HostAliases, Registration};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;
use quorate_test_console::console::{CLUSTER, Running};

use crate::{ctl::Ctl, plans::with_admin};

const REPLACE: &str = "replace --host 10.0.0.3 --with 10.0.0.5 --reason x --yes";

async fn start(other: &SimulatedCluster, allows_joins: bool) -> (Running, Ctl) {
    let console = Running::with(|settings| {
        let first = &mut settings.clusters[0];
        first.registration.hosts.aliases =
            HostAliases::new([["db-3", "10.0.0.3"].map(str::to_owned).to_vec()]);
        let second = ClusterSetup {
            registration: Registration {
                name: "two".into(),
                ..first.registration.clone()
            },
            driver: other.driver(),
            seeds: Vec::new(),
            join_allowed: if allows_joins {
                first.join_allowed.clone()
            } else {
                Vec::new()
            },
            polling: first.polling,
        };
        settings.clusters.push(second);
    });
    with_admin(console.await).await
}

async fn count_plans(ctl: &Ctl) -> usize {
    ctl.json("plans").await["items"].as_array().unwrap().len()
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_command_finishes_all_clusters() {
    let other = SimulatedCluster::healthy(3, 1);
    let (console, ctl) = start(&other, true).await;
    let previews = ctl.json(&format!("{REPLACE} --dry-run")).await;
    assert_eq!(previews["items"][1]["cluster"], "two");
    assert_eq!(count_plans(&ctl).await, 0);

    let clusters = [&console.cluster, &other];
    clusters.iter().for_each(|cluster| cluster.kill("n3"));
    // Each cluster has its own polls. The steps differ for a dead member, so an earlier preview
    // would be refused as outdated.
    for name in [CLUSTER, "two"] {
        wait::until("n3 is unreachable", wait::DEFAULT, async || {
            ctl.issue_of(name, "member-unreachable").await.is_some()
        })
        .await;
    }
    let started = ctl.json(REPLACE).await;
    let second = started["items"][1]["id"].as_str().unwrap();
    ctl.expect(0, &format!("plan pause {second}")).await;
    for cluster in clusters {
        cluster.spare("n5");
    }
    ctl.expect(0, &format!("{REPLACE} --wait --timeout 1m"))
        .await;
    for cluster in clusters {
        let voters = cluster
            .members()
            .into_iter()
            .filter_map(|(id, votes)| votes.then_some(id));
        assert_eq!(voters.collect::<Vec<_>>(), ["n1", "n2", "n5"]);
    }
    assert!(ctl.expect(0, REPLACE).await.contains("two is done"));
    assert_eq!(count_plans(&ctl).await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn any_refusal_starts_no_plan() {
    let (_console, ctl) = start(&SimulatedCluster::healthy(3, 1), false).await;
    for (code, arguments, cause) in [
        (3, "--host 10.0.0.3", "no plan for two"),
        (2, "--host db-3", "add --host 10.0.0.3"),
        (2, "--host 10.0.0.2 --host 10.0.0.3", "several members"),
        (1, "--host 10.0.0.9", "no member is on"),
        (2, "--host 10.0.0.3 --with 10.0.0.6", "one host"),
        (2, "sim n3 --host 10.0.0.3", "cannot be used with"),
    ] {
        let printed = ctl
            .expect(
                code,
                &format!("replace {arguments} --with 10.0.0.5 --reason x --yes"),
            )
            .await;
        assert!(printed.contains(cause), "{printed}");
    }
    assert_eq!(count_plans(&ctl).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn command_of_the_issue_replaces_a_dead_host() {
    let other = SimulatedCluster::healthy(3, 1);
    let (console, ctl) = start(&other, true).await;
    for cluster in [&console.cluster, &other] {
        cluster.kill("n3");
        cluster.hide("n3");
        cluster.spare("n5");
    }
    let printed = wait::for_some("the host is an issue", wait::DEFAULT, async || {
        Some(ctl.expect(0, "hosts").await)
            .filter(|printed| printed.contains("Host db-3 is unreachable."))
    })
    .await;
    let command = printed
        .lines()
        .map(str::trim)
        .find(|line| line.starts_with("quorate ctl replace"));
    let command = filled_command(command.unwrap(), "10.0.0.5", "broken board");
    let printed = ctl.expect(0, &format!("{command} --yes")).await;
    assert!(printed.contains("Replace n3 in two"), "{printed}");
    let hosts = ctl.expect(0, "hosts").await;
    assert!(
        hosts.contains("sim/n5, two/n5") && !hosts.contains("db-3"),
        "{hosts}"
    );
}
