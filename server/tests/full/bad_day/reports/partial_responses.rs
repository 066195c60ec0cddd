//! Members that respond to some requests late or not at all, while their Raft works.

use std::time::{Duration, Instant};

use quorate_model::Kind;
use quorate_test_base::{process::Process, wait};
use quorate_test_console::console::watching::{Console, driver};
use quorate_test_support::{etcd, openbao};
use serde_json::{Value, json};
use tokio::{io::AsyncWriteExt, net::TcpStream};

use super::{
    Expected,
    etcd::{shape, watch},
    explanation, list, post_plan, shell, start_plan, wait_until_ok,
};
use crate::bad_day::{self, codes, text};

/// After the unseal with `-migrate`, `sys/health` of a standby fails until a new leader has migrated.
#[tokio::test(flavor = "multi_thread")]
async fn rolling_restart_migrates_the_seal() {
    let mut cluster = openbao::Cluster::start(openbao::Shape {
        learners: 0,
        seal: openbao::Seal::Shamir,
        ..Default::default()
    })
    .await;
    let console = bad_day::watch(Kind::Openbao, &cluster).await;
    let key = cluster.unseal_key.clone().unwrap();
    let path = start_plan(&console, json!({ "goal": "restart" })).await;
    let current = |plan: &Value| {
        list(&plan["steps"])
            .iter()
            .find(|step| step["state"] == "current")
            .cloned()
            .unwrap_or_default()
    };
    let next_manual = async |task: &str| {
        let is_due =
            |plan: &Value| plan["state"] == "waiting" && current(plan)["task"]["task"] == task;
        current(&wait::for_value(task, 60, || console.get(&path), is_due).await)
    };
    for is_standby in [true, true, false] {
        let id = text(&next_manual("restart").await["member"]).to_owned();
        if !is_standby {
            // The guide says to wait for the migration before the former leader restarts.
            let is_migrated = async |cluster: &openbao::Cluster| {
                cluster
                    .nodes
                    .iter()
                    .any(|node| node.log().contains("seal migration complete"))
            };
            cluster
                .until("the new leader has migrated", 30, is_migrated)
                .await;
        }
        let node = cluster.node_mut(&id);
        node.stop().await;
        node.options += &format!(
            "seal \"static\" {{\ncurrent_key_id = \"a\"\ncurrent_key = \"{:064}\"\n}}\n",
            1
        );
        node.start();
        if is_standby {
            let step = next_manual("await_return").await;
            assert_ne!(cluster.get(&id, "sys/leader").await.0, 200, "not sealed");
            let (has_succeeded, output) = shell(&format!("{} {key}", text(&step["command"]))).await;
            // OpenBao responds to an unseal with its seal status, which may fail already.
            assert!(
                has_succeeded || output.contains("does not match loaded type"),
                "{step}: {output}"
            );
            assert_eq!(cluster.get(&id, "sys/leader").await.0, 200, "{output}");
            let expected = Expected {
                verdict: "at_risk",
                code: "backend-error",
                words: &[&id, "sys/seal-status", "seal type"],
                wrong_words: &["unreachable", "Unexpected response"],
            };
            explanation(&console, expected).await;
            assert_eq!(cluster.health(&id).await, Some(500));
        }
    }
    wait::for_value(
        "the end",
        60,
        || console.get(&path),
        |plan| plan["state"] == "succeeded",
    )
    .await;
    for node in &cluster.nodes {
        let (_, seal) = cluster.get(&node.id, "sys/seal-status").await;
        assert!(
            seal["type"] == "static" && seal["sealed"] == false,
            "{seal}"
        );
    }
    console.running.stop().await;
}

/// A client has used up the connections of two members.
///
/// <https://github.com/etcd-io/etcd/issues/2928>
#[tokio::test(flavor = "multi_thread")]
async fn unreachable_majority_is_no_lost_quorum() {
    let mut cluster = etcd::start(shape(3)).await;
    // etcd keeps 150 of its files for itself, and gives clients the rest.
    let limited = cluster.dir().join("limited-etcd");
    let program = cluster.shape.version.program();
    std::fs::write(
        &limited,
        format!("#!/bin/sh\nulimit -n 256\nexec {program:?} \"$@\"\n"),
    )
    .unwrap();
    assert!(shell(&format!("chmod +x {limited:?}")).await.0);
    for name in ["n2", "n3"] {
        let node = cluster.node_mut(name);
        node.process.stop().await;
        node.process = Process::new(&limited, limited.with_extension(name));
        cluster.restart(name);
        cluster.settled_leader().await;
    }
    let mut connections = Vec::new();
    for name in ["n2", "n3"] {
        for _ in 0..130 {
            let address = cluster.node(name).client.trim_start_matches("http://");
            let mut connection = TcpStream::connect(address).await.unwrap();
            connection
                .write_all(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n")
                .await
                .unwrap();
            connections.push(connection);
        }
    }
    let driver = driver(Kind::Etcd, vec![cluster.node("n1").client.clone()], "");
    let console = Console::start_without_waiting(Kind::Etcd, driver, |_| {}).await;
    let expected = Expected {
        verdict: "unknown",
        code: "majority-unreachable",
        words: &["the cluster works", "connections"],
        wrong_words: &["recover", "remove it", "Writes fail"],
    };
    explanation(&console, expected).await;
    assert_eq!(cluster.put("n1", "probe", 1).await.0, 200);
    let refusal = post_plan(
        &console,
        &json!({ "goal": "recover", "from": "n1", "dry_run": true }),
    )
    .await;
    let is_refusal = |check: &Value| {
        check["level"] == "refuse" && text(&check["text"]).contains("the cluster works")
    };
    assert!(
        refusal["checks"]
            .as_array()
            .is_some_and(|checks| checks.iter().any(is_refusal)),
        "{refusal}"
    );

    drop(connections);
    wait_until_ok(&console).await;

    // The same silence, but now the quorum is lost.
    cluster.node("n2").process.freeze();
    cluster.node("n3").process.freeze();
    let is_lost = |view: &Value| {
        assert!(!codes(view).contains(&"majority-unreachable"), "{view}");
        view["verdict"] == "no_quorum"
    };
    console.wait_for_view("the loss", 30, is_lost).await;
    console.running.stop().await;
}

mod needs_root {
    use quorate_test_console::console::watching::{act, issue};

    use super::*;
    use crate::{advice::wait_until_resolved, bad_day::reports::offered_changes};

    /// Changes these system calls of a member until the result is stopped.
    async fn inject(cluster: &etcd::Cluster, name: &str, calls: &str, effect: &str) -> Process {
        let pid = cluster.node(name).process.pid().unwrap();
        let mut tracer = Process::new("strace".as_ref(), cluster.dir().join("strace.log"));
        let options =
            format!("-f -o /dev/null -p {pid} -e trace={calls} -e inject={calls}:{effect}");
        tracer.start_with(|command| command.args(options.split(' ')));
        wait::until("it is traced", 10, async || {
            tracer.log().contains("attached")
        })
        .await;
        tracer
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn slow_leader_keeps_leading_and_hands_over() {
        let options = ["--election-timeout=5000", "--heartbeat-interval=500"]
            .map(str::to_owned)
            .to_vec();
        let cluster = etcd::start(etcd::Shape {
            options,
            ..shape(3)
        })
        .await;
        let console = watch(&cluster).await;
        let slow = cluster.settled_leader().await;
        let follower = cluster.follower().await;
        let id = cluster.id(&slow);
        let mut tracer = inject(&cluster, &slow, "fdatasync", "delay_enter=1500000").await;
        let writes = async {
            loop {
                cluster.put(&follower, "probe", 1).await;
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        };
        let repair = async {
            let began = Instant::now();
            let is_named = |view: &Value| {
                assert!(
                    view["leader"]["member"] == id && view["quorum"]["participating"] == 3,
                    "{view}"
                );
                began.elapsed().as_secs() >= 15 && codes(view) == ["disk-slow"]
            };
            let view = console.wait_for_view("the slow disk", 60, is_named).await;
            let slow_disk = issue(&view, "disk-slow", &id).unwrap();
            let outcome = console.done(offered_changes(slow_disk)[0]).await;
            assert!(!outcome.contains("No response"), "{outcome}");
            assert_ne!(cluster.settled_leader().await, slow);
            assert!(
                console
                    .refused(&act("transfer", &id))
                    .await
                    .contains(&"open-issue".to_owned())
            );
            // Without the other follower, each write would wait for that disk.
            let leader = cluster.settled_leader().await;
            let mut others = cluster.nodes.iter();
            let fast = others.find(|node| node.name != slow && node.name != leader);
            let refusal = console.request_stop(&fast.unwrap().id, json!({})).await;
            let refusal = refusal.unwrap_err().to_string();
            assert!(refusal.contains("every write would need"), "{refusal}");

            tracer.stop().await;
            wait_until_resolved(&console, "disk-slow", None).await;
        };
        futures::future::select(Box::pin(repair), Box::pin(writes)).await;
        console.running.stop().await;
    }

    /// <https://github.com/etcd-io/etcd/issues/8260>
    #[tokio::test(flavor = "multi_thread")]
    async fn defragmenting_member_is_not_unreachable() {
        let cluster = etcd::start(shape(3)).await;
        let console = watch(&cluster).await;
        let leader = cluster.settled_leader().await;
        let busy = cluster.follower().await;
        let mut tracer = inject(&cluster, &busy, "/^rename", "delay_enter=90000000").await;
        let (has_finished, _) = shell(&format!(
            "etcdctl --endpoints={} --command-timeout=2s defrag",
            cluster.node(&busy).client
        ))
        .await;
        assert!(!has_finished);
        let expected = Expected {
            verdict: "at_risk",
            code: "member-not-serving",
            words: &[&format!("{busy} is defragmenting")],
            wrong_words: &["unreachable", "remove it"],
        };
        explanation(&console, expected).await;
        console.refused(&act("transfer", &cluster.id(&busy))).await;
        console
            .refused(&act("defragment", &cluster.id(&leader)))
            .await;

        tracer.kill();
        wait_until_ok(&console).await;
        console.running.stop().await;
    }

    /// A small disk for each of three members.
    struct SmallDisks(tempfile::TempDir);

    impl SmallDisks {
        const MEMBERS: [&str; 3] = ["n1", "n2", "n3"];

        async fn mount() -> Self {
            let disks = Self(tempfile::tempdir().unwrap());
            for name in Self::MEMBERS {
                let disk = disks.0.path().join(name);
                let script =
                    format!("mkdir {disk:?} && mount -t tmpfs -o size=200m tmpfs {disk:?}");
                assert!(shell(&script).await.0, "{script}");
            }
            disks
        }

        async fn run(&self, name: &str, script: &str) -> bool {
            let disk = self.0.path().join(name);
            shell(&format!("cd {disk:?} && {script}")).await.0
        }
    }

    impl Drop for SmallDisks {
        fn drop(&mut self) {
            let _ = std::process::Command::new("umount")
                .arg("-l")
                .args(Self::MEMBERS.map(|name| self.0.path().join(name)))
                .status();
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn defragmentation_without_room_has_failed() {
        let disks = SmallDisks::mount().await;
        let mut cluster = etcd::start(etcd::Shape {
            disks: Some(disks.0.path().to_owned()),
            ..shape(3)
        })
        .await;
        cluster.fill(20, 200_000).await;
        let console = watch(&cluster).await;
        wait_until_ok(&console).await;
        // The stores are written a moment after the log.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let fill = "fallocate -l $(($(df -B1 --output=avail . | tail -1) - 1000000)) other";
        for name in SmallDisks::MEMBERS {
            assert!(disks.run(name, fill).await);
        }

        let path = start_plan(&console, json!({ "goal": "defragment" })).await;
        let plan = wait::for_value(
            "the end",
            60,
            || console.get(&path),
            |plan| plan["state"] != "running",
        )
        .await;
        assert_eq!(plan["state"], "stopped", "{plan}");
        let is_named =
            |size: &u32| text(&plan["outcome"]).contains(&format!("needs at least {size} MB"));
        let megabytes = (5..=8).find(is_named).unwrap_or_else(|| panic!("{plan}"));
        let mut full = Vec::new();
        for name in SmallDisks::MEMBERS {
            if disks.run(name, "ls data/member/snap/db.tmp.*").await {
                full.push(name);
            }
        }
        let [full] = full[..] else {
            panic!("defragmented: {full:?}")
        };

        // One megabyte is free already.
        let more = megabytes - 1;
        let advice = format!("rm data/member/snap/db.tmp.* && truncate -s -{more}MB other");
        assert!(disks.run(full, &advice).await);
        // The release of the lock is a write too, and may have ended the member.
        tokio::time::sleep(Duration::from_secs(1)).await;
        if !cluster.runs(full) {
            cluster.restart(full);
            wait_until_ok(&console).await;
        }
        let defragment = act("defragment", &cluster.id(full));
        console.done(&defragment).await;

        // Again, with a client. Its writes end the member when the store has no free pages left.
        for name in SmallDisks::MEMBERS {
            assert!(disks.run(name, "rm other").await);
        }
        assert!(disks.run(full, fill).await);
        let (status, _) = cluster
            .call(full, "maintenance/defragment", json!({}))
            .await;
        assert_ne!(status, 200);
        let leader = cluster.settled_leader().await;
        for number in 0.. {
            let (status, response) = cluster.put(&leader, &format!("w{number}"), 20_000).await;
            assert_eq!(status, 200, "{response}");
            if !cluster.runs(full) {
                break;
            }
            assert!(number < 200, "{full} still runs");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        assert!(disks.run(full, "rm data/member/snap/db.tmp.* other").await);
        cluster.restart(full);
        cluster.wait_until_applied(&leader).await;
        wait_until_ok(&console).await;
        console.done(&defragment).await;
        console.running.stop().await;
    }
}
